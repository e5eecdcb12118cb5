-- Temporary tables.
SELECT pg_my_temp_schema() = 0;
CREATE TABLE tt (id int PRIMARY KEY, v text);
INSERT INTO tt VALUES (1, 'lasting');
PREPARE which AS SELECT v FROM tt WHERE id = $1;
EXECUTE which(1);
BEGIN;
CREATE TEMP TABLE tt (id int, v text);
EXECUTE which(1);
ROLLBACK;
EXECUTE which(1);
CREATE TEMP TABLE tt (id serial PRIMARY KEY, v text UNIQUE, up int REFERENCES tt);
CREATE TEMP TABLE tt (a int);
CREATE TEMP TABLE IF NOT EXISTS tt (a int);
INSERT INTO tt (v) VALUES ('temporary');
EXECUTE which(1);
SELECT a.v, b.v FROM pg_temp.tt a, public.tt b;
SELECT 'pg_temp.tt'::regclass::text, 'public.tt'::regclass::text, currval('tt_id_seq');
SELECT current_schema(), current_schemas(false), (current_schemas(true))[2:], (current_schemas(true))[1] LIKE 'pg_temp_%';
SELECT relname, relpersistence, pg_table_is_visible(oid), pg_is_other_temp_schema(relnamespace) FROM pg_class WHERE relnamespace = pg_my_temp_schema() ORDER BY 1;
SELECT table_type::text FROM information_schema.tables WHERE table_name = 'tt' ORDER BY 1;
SET search_path = public, pg_temp;
EXECUTE which(1);
SET search_path = pg_temp, public;
CREATE TABLE tpath (a int);
RESET search_path;
CREATE TABLE pg_temp.tnamed (a int);
CREATE TEMP SEQUENCE tseq;
SELECT relname, relpersistence FROM pg_class WHERE relname IN ('tpath', 'tnamed', 'tseq') ORDER BY 1;
CREATE TEMPORARY TABLE public.twrong (a int);
CREATE TEMP TABLE twrong (a int REFERENCES public.tt);
CREATE TABLE twrong (a int REFERENCES pg_temp.tt);
CREATE TABLE twrong (a int) ON COMMIT DROP;
ALTER TABLE tnamed SET SCHEMA public;
ALTER TABLE public.tt SET SCHEMA pg_temp;
ALTER TABLE tnamed ADD PRIMARY KEY (a);
CREATE INDEX tnamed_a ON tnamed (a DESC);
DROP INDEX pg_temp.tnamed_a;
TRUNCATE tnamed;
COPY tnamed FROM STDIN;
1
\.
COPY pg_temp.tnamed TO STDOUT;

-- ON COMMIT.
CREATE TEMP TABLE tgone (a int) ON COMMIT DROP;
SELECT * FROM tgone;
BEGIN;
CREATE TEMP TABLE tgone ON COMMIT DROP AS SELECT 1 AS a;
SELECT * FROM tgone;
COMMIT;
SELECT * FROM tgone;
CREATE TEMP TABLE tempty (a serial PRIMARY KEY, b int UNIQUE) ON COMMIT DELETE ROWS;
--! simple
CREATE TEMP TABLE twrong (a int REFERENCES tempty);
CREATE TEMP TABLE tchild (a int REFERENCES tempty) ON COMMIT DELETE ROWS;
INSERT INTO tempty (b) VALUES (1) RETURNING a;
SELECT * FROM tempty;
BEGIN;
INSERT INTO tempty (b) VALUES (1), (2);
INSERT INTO tchild VALUES (2);
SELECT * FROM tempty ORDER BY 1;
CREATE TEMP TABLE tgone (a int) ON COMMIT DROP;
COMMIT AND CHAIN;
SELECT (SELECT count(*) FROM tempty), (SELECT count(*) FROM tchild), to_regclass('tgone')::text;
COMMIT;
--! multi
INSERT INTO tempty (b) VALUES (1); SELECT b FROM tempty;
--! end
SELECT * FROM tempty;

BEGIN;
DISCARD TEMP;
EXECUTE which(1);
ROLLBACK;
SELECT v FROM tt;
DISCARD TEMPORARY;
EXECUTE which(1);
SELECT count(*) FROM pg_class WHERE relnamespace = pg_my_temp_schema();
CREATE TEMP TABLE tt (a int);
DISCARD ALL;
SELECT * FROM tt;
