CREATE SCHEMA "Far";
CREATE TYPE state AS ENUM ('new', 'paid');
CREATE TABLE "Far".people (id int PRIMARY KEY, name varchar(9));
CREATE TABLE orders (id bigint, total numeric(6, 2), state state, at timestamptz);
INSERT INTO "Far".people VALUES (1, 'Ada'), (2, 'Bob');
INSERT INTO orders VALUES (1, 5, 'new', '2020-01-01'), (1, 7, 'paid', '2021-01-01'), (3, 1, 'new', NULL);

CREATE VIEW open WITH (security_barrier) AS SELECT id, total FROM orders WHERE id > 0 WITH LOCAL CHECK OPTION;
ALTER VIEW open ALTER id SET DEFAULT 1;
COMMENT ON VIEW open IS 'a view';
CREATE VIEW joined AS SELECT * FROM "Far".people NATURAL FULL JOIN orders WHERE state = 'new' OR 'paid'::state IS NULL;
CREATE VIEW keyed AS SELECT p.*, count(o.*) FROM "Far".people p LEFT JOIN orders o USING (id) GROUP BY p.id;
CREATE VIEW rolled (year, sum) AS SELECT extract(year FROM at) AS y, sum(total), rank() OVER (ORDER BY sum(total))
    FROM orders WHERE at > '2019-01-01' GROUP BY ROLLUP (y) ORDER BY y LIMIT 5;
CREATE VIEW listed (a, b) AS VALUES (1, 'it''s') UNION SELECT id, name FROM "Far".people WHERE name IN ('Ada', 'x');
CREATE VIEW whole AS SELECT to_json(p), g, 'orders'::regclass::text FROM "Far".people p, generate_series(1, id) g;
CREATE RECURSIVE VIEW counted (i) AS SELECT 1 UNION ALL SELECT i + 1 FROM counted WHERE i < 3;
CREATE MATERIALIZED VIEW sums AS SELECT id, sum(total) FROM open GROUP BY id;
CREATE UNIQUE INDEX ON sums (id);
CREATE VIEW middle AS TABLE sums;
CREATE MATERIALIZED VIEW a_top AS SELECT max(sum) FROM middle;
CREATE MATERIALIZED VIEW unfilled AS TABLE sums WITH NO DATA;

ALTER TABLE orders RENAME TO bills;
ALTER TABLE bills RENAME total TO amount;
ALTER TABLE bills ADD name text;
ALTER TYPE state RENAME VALUE 'new' TO 'fresh';
ALTER TYPE state RENAME TO phase;
