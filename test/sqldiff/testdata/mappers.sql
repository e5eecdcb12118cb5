-- What object mappers rely on (test/e2e/orms).

-- Rows come back in the order of VALUES, whichever shards have them.
CREATE TABLE mo (id serial PRIMARY KEY, v text);
INSERT INTO mo (v) VALUES ('a'), ('b'), ('c'), ('d'), ('e'), ('f'), ('g'), ('h') ON CONFLICT DO NOTHING RETURNING id, v;
INSERT INTO mo VALUES (20, 'a'), (3, 'b'), (19, 'c'), (1, 'd'), (18, 'e'), (7, 'f'), (17, 'g') ON CONFLICT (id) DO UPDATE SET v = mo.v || excluded.v RETURNING v;
INSERT INTO mo VALUES (33, 'a'), (3, 'b'), (32, 'c'), (31, 'd'), (33, 'e'), (30, 'f'), (34, 'g') ON CONFLICT DO NOTHING RETURNING *;
INSERT INTO mo VALUES (1, 'a'), (2, 'b') ON CONFLICT DO NOTHING RETURNING *;
INSERT INTO mo SELECT g, 'x' FROM generate_series(1, 2500) g ORDER BY g DESC ON CONFLICT DO NOTHING RETURNING id;
CREATE TABLE mp (a numeric, b text, PRIMARY KEY (b, a));
INSERT INTO mp VALUES (1.0, 'x'), (2.0, 'x');
INSERT INTO mp VALUES (5, 'y'), (2.00, 'x'), (4, 'z'), (1, 'x'), (3, 'x'), (9, 'a') ON CONFLICT DO NOTHING RETURNING *;
CREATE TABLE mh (v int);
INSERT INTO mh VALUES (8), (7), (6), (5), (4), (3), (2), (1) ON CONFLICT DO NOTHING RETURNING v;
DROP TABLE mo, mp, mh;

-- Types change with a USING that only casts.
CREATE TABLE mt (id int PRIMARY KEY, v varchar(5) UNIQUE, n numeric(4,1), d text DEFAULT 'default', gone int);
INSERT INTO mt VALUES (1, 'äöüß', 1.5, 'a'), (2, NULL, NULL, 'b  ');
ALTER TABLE mt ALTER v TYPE varchar(9) USING v::varchar(9), ALTER n TYPE numeric(4,1) USING CAST(n AS numeric(4,1));
ALTER TABLE mt ALTER v TYPE text USING mt.v, ALTER v SET DEFAULT 'longer than nine';
ALTER TABLE mt ALTER v TYPE text USING nope::text;
ALTER TABLE mt ALTER v TYPE text USING v::nope;
ALTER TABLE mt ALTER v TYPE text USING lower(v);

-- Text gets shorter if the rows fit; its default need not.
ALTER TABLE mt ALTER v TYPE varchar(3);
INSERT INTO mt (id) VALUES (3) RETURNING *;
DELETE FROM mt WHERE id = 3;
ALTER TABLE mt ALTER v DROP DEFAULT, ALTER v TYPE varchar(4) USING v::varchar(4), ALTER d TYPE varchar(3), DROP gone;
INSERT INTO mt (id) VALUES (3);
INSERT INTO mt (id, d) VALUES (3, 'c') RETURNING *;
INSERT INTO mt VALUES (4, 'abcde', 1, 'd');
INSERT INTO mt VALUES (4, 'äöüß', 1, 'd');
SELECT * FROM mt WHERE v = 'äöüß';
SELECT conname FROM pg_constraint WHERE conrelid = 'mt'::regclass;
ALTER TABLE mt ALTER d TYPE text;
INSERT INTO mt (id) VALUES (5) RETURNING *;
DELETE FROM mt WHERE id = 5;

-- Old rows get the value that a stable default has when its column is added.
ALTER TABLE mt ADD at timestamp(3) NOT NULL DEFAULT CURRENT_TIMESTAMP, ADD who text DEFAULT current_user;
SELECT count(DISTINCT at), bool_and(at > now() - interval '1 hour'), min(who) FROM mt;
SET application_name = 'then';
ALTER TABLE mt ADD app text DEFAULT current_setting('application_name');
SET application_name = 'now';
INSERT INTO mt (id, d) VALUES (6, 'f');
SELECT id, app FROM mt;
RESET application_name;

-- Nothing is cut off.
ALTER TABLE mt ALTER d TYPE varchar(1);
ALTER TABLE mt ALTER v TYPE varchar(1) USING v::varchar(1);
DROP TABLE mt;

-- Checks are shown as mappers keep them in their dumps.
CREATE TABLE mc (v varchar(8) CHECK (v IN ('a', 'b')), w varchar CHECK (w NOT IN ('a', 'b')), t text CHECK (t IN ('a', 'b')), n int CHECK (n BETWEEN 0 AND 5));
SELECT pg_get_constraintdef(oid), pg_get_constraintdef(oid, true) FROM pg_constraint WHERE conrelid = 'mc'::regclass;
DROP TABLE mc;

-- Functions are looked up by the types of their arguments.
SELECT ARRAY['text'::regtype, 'int4']::oidvector::text, ARRAY[1, 2]::int2vector::text;
SELECT proname FROM pg_proc JOIN pg_cast ON ARRAY[casttarget]::oidvector = proargtypes WHERE proname = 'lower' AND castsource = 'varchar'::regtype;
SELECT '{25}'::oid[]::oidvector;

--! cleanup
CREATE EXTENSION IF NOT EXISTS "plpgsql";
