-- Tables that are made of queries and of other tables.
CREATE TABLE model (
  gone int, id int GENERATED ALWAYS AS IDENTITY (START 10 INCREMENT 5) PRIMARY KEY, n serial,
  name varchar(10) COLLATE "C" NOT NULL DEFAULT 'x' UNIQUE, price numeric(6,2) CHECK (price > 0),
  twice numeric GENERATED ALWAYS AS (price * 2) STORED);
ALTER TABLE model DROP gone;
CREATE INDEX ON model (lower(name), price DESC) WHERE price > 1;
COMMENT ON COLUMN model.name IS 'what it is called';
INSERT INTO model (name, price) VALUES ('a', 1.5), ('b', 2);

CREATE TABLE made AS SELECT *, 'text' AS literal, NULL AS nothing FROM model;
SELECT * FROM made ORDER BY id;
SELECT attname, format_type(atttypid, atttypmod), attnotnull, atthasdef, attcollation FROM pg_attribute WHERE attrelid = 'made'::regclass AND attnum > 0 ORDER BY attnum;
CREATE TABLE made AS SELECT 1;
CREATE TABLE IF NOT EXISTS made AS SELECT 1;
CREATE TABLE made2 (a, b) AS VALUES (1, 'x', true), (2.5, 'y', NULL);
SELECT * FROM made2 ORDER BY 1;
CREATE TABLE made3 AS TABLE model WITH NO DATA;
SELECT * FROM made3;
CREATE TABLE failed (a, b) AS SELECT 1;
CREATE TABLE failed AS SELECT 1 a, 2 a;
CREATE TABLE failed AS SELECT ROW(1, 2);
CREATE TABLE failed AS SELECT nothing FROM model;
CREATE TABLE failed AS SELECT 1 / (n - 2) FROM model;
SELECT * FROM failed;
CREATE TABLE made4 AS WITH gone AS (DELETE FROM made2 RETURNING a) SELECT sum(a) FROM gone;
SELECT *, (SELECT count(*) FROM made2) FROM made4;
--! bind int4=3 =x
CREATE TABLE made5 AS SELECT g, $2::text FROM generate_series(1, $1) g;
PREPARE some_rows (int) AS SELECT name FROM model WHERE n > $1;
CREATE TABLE made6 AS EXECUTE some_rows(1);
SELECT * FROM made6;
DEALLOCATE some_rows;
CREATE TEMP TABLE made6 AS SELECT upper(name) FROM made6;
SELECT * FROM made6;
DROP TABLE made6;
SELECT n INTO selected FROM model WHERE n = 1;
DROP TABLE selected;
SELECT n INTO selected FROM model WHERE n = 2;
SELECT n INTO TEMP selected FROM selected UNION SELECT 7 ORDER BY 1;
SELECT * FROM selected ORDER BY 1;
DROP TABLE selected, public.selected;
BEGIN;
INSERT INTO model (name) VALUES ('c');
CREATE TABLE failed AS SELECT name FROM model;
ROLLBACK;
SELECT * FROM failed;

CREATE TABLE plain (first int, LIKE model, last int DEFAULT 1 CHECK (last > price));
CREATE TABLE whole (first int, second int, LIKE model INCLUDING ALL);
CREATE TABLE most (LIKE model INCLUDING ALL EXCLUDING INDEXES EXCLUDING IDENTITY, LIKE made2, PRIMARY KEY (n, a));
SELECT attrelid::regclass::text, attname, format_type(atttypid, atttypmod), attnotnull, attidentity, attgenerated, attcollation,
  pg_get_expr(adbin, adrelid), col_description(attrelid, attnum)
FROM pg_attribute LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum)
WHERE attrelid IN ('plain'::regclass, 'whole'::regclass, 'most'::regclass) AND attnum > 0 ORDER BY 1, attnum;
SELECT conrelid::regclass::text, conname, pg_get_constraintdef(oid) FROM pg_constraint
WHERE conrelid IN ('plain'::regclass, 'whole'::regclass, 'most'::regclass) ORDER BY 1, 2;
SELECT indexdef FROM pg_indexes WHERE tablename IN ('plain', 'whole', 'most') ORDER BY 1;
INSERT INTO whole (price) VALUES (3) RETURNING *;
INSERT INTO whole (price) VALUES (4);
INSERT INTO whole (name, price) VALUES ('y', -1);
SELECT id FROM whole WHERE lower(name) = 'x' AND price > 1;
CREATE TYPE like_pair AS (a int, b varchar(3));
CREATE TABLE paired (LIKE like_pair INCLUDING ALL);
DROP TYPE like_pair;
SELECT * FROM paired;
CREATE TABLE failed (LIKE model, n int);
CREATE TABLE failed (k int PRIMARY KEY, LIKE model INCLUDING INDEXES);
CREATE TABLE failed (LIKE nothing);
CREATE TABLE failed (LIKE model_n_seq);
DROP TABLE model;
