-- Composite types, and the row types of tables.
CREATE TYPE currency AS ENUM ('eur', 'usd');
CREATE DOMAIN amount AS numeric(8, 2) NOT NULL CHECK (VALUE >= 0);
CREATE TYPE price AS (amount amount, currency currency);
CREATE TYPE offer AS (name varchar(10), price price, until date, tags text[]);
CREATE TYPE wrong AS (a int, a int);
CREATE TYPE wrong AS (a record);
CREATE TABLE price (id int);
SELECT ROW(1.005, 'eur')::price, '(2,usd)'::price, NULL::price, ('a b', (1, 'usd'), '2030-01-02', '{x,y}')::offer, pg_typeof(NULL::price[])::text;
SELECT ROW(1)::price;
SELECT ROW(1, 'eur', 2)::price;
SELECT ROW(true, 'eur')::price;
SELECT ROW(1, 'yen')::price;
SELECT ROW(-1, 'eur')::price;
SELECT ROW(NULL, NULL)::price;
SELECT '(1,eur'::price;
SELECT 1::price;
SELECT ('(1,eur)'::price).*, ('(1,eur)'::text::price).currency, '(1,eur)'::price::text;
SELECT ('(1,eur)'::price).nothing;

CREATE TABLE shop (id int PRIMARY KEY, o offer, least_price price DEFAULT ROW(0, 'eur') CHECK ((least_price).currency = 'eur'), history price[]);
CREATE INDEX ON shop (((o).name));
CREATE UNIQUE INDEX ON shop (least_price);
INSERT INTO shop VALUES (1, ROW('tea', ROW(3, 'eur'), '2030-01-01', NULL), DEFAULT, ARRAY[(1, 'eur'), (2, 'usd')]::price[]),
  (2, '(milk,"(1.5,usd)",,{a})', '(1,eur)', '{"(4,usd)",NULL}'), (3, NULL, NULL, NULL), (4, '(,,,)', (2, 'eur'), '{}') RETURNING *;
INSERT INTO shop (id) VALUES (5);
INSERT INTO shop VALUES (5, NULL, (1, 'usd'));
INSERT INTO shop VALUES (5, ('x', (-1, 'eur'), NULL, NULL), NULL);
--! bind =rye =2031-02-03 =(7,eur)
INSERT INTO shop VALUES (5, ROW($1, NULL, $2, NULL), $3) RETURNING *;
COPY shop FROM STDIN;
6	(oil,"(9,eur)",2030-05-05,)	\N	{"(1,eur)"}
\.
COPY shop TO STDOUT;
SELECT id, (o).name, (o).price.amount, (shop.o).price, history[1].currency, o IS NULL, o IS NOT NULL, to_json(o), to_jsonb(history) FROM shop;
SELECT (o).* FROM shop WHERE (o).name = 'tea';
SELECT id FROM shop WHERE least_price > '(0,eur)'::price ORDER BY least_price DESC;
SELECT id FROM shop WHERE least_price = '(1,eur)'::price OR '(4,usd)'::price = ANY (history);
SELECT (o).price, count(*), array_agg(least_price ORDER BY id) FROM shop GROUP BY 1;
SELECT id, h.* FROM shop, unnest(history) WITH ORDINALITY h;
SELECT (unnest(history)).amount FROM shop;
UPDATE shop SET o.name = 'chai', o.price.amount = (o).price.amount * 2 WHERE id = 1 RETURNING o;
UPDATE shop SET o.name = 'new' WHERE id = 3 RETURNING o;
UPDATE shop SET o.price.amount = -1 WHERE id = 1;
UPDATE shop SET o.nothing = 1;
INSERT INTO shop (id, least_price) VALUES (2, (8, 'eur')) ON CONFLICT (id) DO UPDATE SET least_price = excluded.least_price RETURNING *;
SELECT * FROM json_populate_record(NULL::offer, '{"name": "j", "price": {"amount": 1, "currency": "usd"}, "tags": ["a"], "more": 1}');
SELECT jsonb_populate_record(o, '{"until": null, "price": {"amount": 2}}') FROM shop WHERE id = 1;

-- Each table has a row type.
CREATE TABLE c12 (id int PRIMARY KEY, t text);
SELECT ROW(1, 'a')::c12, NULL::c12, ('(2,b)'::c12).t;
INSERT INTO c12 SELECT * FROM jsonb_populate_recordset(NULL::c12, '[{"id": 1, "t": "a"}, {"id": 2}]');
INSERT INTO c12 SELECT * FROM unnest('{"(3,c)"}'::c12[]);
SELECT c::c12, pg_typeof(c)::text, c = '(1,a)'::c12 FROM shop LEFT JOIN c12 c USING (id) WHERE id IN (1, 4);
SELECT jsonb_populate_record(c, '{"t": "z"}') FROM c12 c;
ALTER TABLE c12 ADD n int;
SELECT ROW(1, 'a')::c12, NULL::c12, ('(2,b)'::c12).t;
CREATE TYPE c12 AS (a int);
ALTER TYPE c12 RENAME TO c13;

COMMENT ON COLUMN price.amount IS 'net';
SELECT typname, typtype, typcategory, typlen, typalign, typarray::regtype::text, relkind, relnatts, reltype = t.oid
  FROM pg_type t JOIN pg_class c ON c.oid = typrelid WHERE typname IN ('price', 'c12');
SELECT attname, format_type(atttypid, atttypmod), col_description(attrelid, attnum) FROM pg_attribute WHERE attrelid = 'price'::regclass;
SELECT attribute_name, ordinal_position, data_type, attribute_udt_name FROM information_schema.attributes WHERE udt_name = 'offer';
SELECT user_defined_type_name FROM information_schema.user_defined_types WHERE user_defined_type_schema = 'public';
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'shop'::regclass;
SELECT indexdef FROM pg_indexes WHERE tablename = 'shop';
ALTER TYPE offer ALTER ATTRIBUTE name TYPE text;
DROP TABLE shop, c12;
ALTER TYPE offer ADD ATTRIBUTE n int, DROP ATTRIBUTE tags, ALTER ATTRIBUTE name TYPE text, DROP ATTRIBUTE IF EXISTS nothing;
ALTER TYPE offer RENAME ATTRIBUTE until TO ends;
ALTER TYPE offer ADD ATTRIBUTE n int;
ALTER TYPE offer ADD ATTRIBUTE self offer[];
DROP TYPE price;
DROP TYPE price CASCADE;
SELECT to_json('(a,,1)'::offer);
DROP TYPE offer, currency, amount;
