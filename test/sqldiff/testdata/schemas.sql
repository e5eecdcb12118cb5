-- Schemas and the search path.
CREATE SCHEMA IF NOT EXISTS public;
CREATE SCHEMA sa;
CREATE SCHEMA sa;
CREATE SCHEMA IF NOT EXISTS sa;
CREATE SCHEMA pg_mine;
CREATE SCHEMA information_schema;
CREATE SCHEMA sx AUTHORIZATION nobody;
CREATE SCHEMA "S b" AUTHORIZATION CURRENT_USER;
SELECT nspname, pg_get_userbyid(nspowner) FROM pg_namespace WHERE nspname IN ('sa', 'S b') ORDER BY 1;
SELECT schema_name::text, schema_owner::text FROM information_schema.schemata WHERE schema_name = 'sa';
CREATE TABLE sa.st (id serial PRIMARY KEY, v text UNIQUE);
CREATE TABLE st (id serial PRIMARY KEY, v text UNIQUE);
CREATE TABLE "S b".st (id int REFERENCES st, other int REFERENCES sa.st);
CREATE TABLE nowhere.st (a int);
INSERT INTO sa.st (v) VALUES ('in sa'), ('more');
INSERT INTO st (v) VALUES ('in public');
INSERT INTO "S b".st VALUES (2, 2);
INSERT INTO "S b".st VALUES (1, 2);
SELECT sa.st.v, public.st.v FROM sa.st JOIN public.st ON sa.st.id = public.st.id;
SELECT st.v FROM sa.st, public.st;
SELECT nodedb.sa.st.v FROM nodedb.sa.st ORDER BY 1;
UPDATE sa.st SET v = upper(sa.st.v) WHERE sa.st.id = 2 RETURNING sa.st.*;
SELECT * FROM nowhere.st;
DROP TABLE nowhere.st;
DROP TABLE IF EXISTS nowhere.st;
ALTER TABLE nowhere.st ADD b int;
SELECT 'sa.st'::regclass::text, 'public.st'::regclass::text, '"S b".st'::regclass::text, to_regclass('nowhere.st')::text;
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = '"S b".st'::regclass ORDER BY 1;
SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = 'sa.st'::regclass;
SELECT pg_get_serial_sequence('sa.st', 'id'), nextval('sa.st_id_seq'), pg_get_indexdef('sa.st_v_key'::regclass);

-- A plan follows the path, and what comes to lie on it.
PREPARE which AS SELECT v FROM st WHERE id = $1;
EXECUTE which(1);
SET search_path = later, sa, public, sa;
EXECUTE which(1);
SELECT current_schema(), current_schemas(false), current_schemas(true), 'public.st'::regclass::text;
CREATE SCHEMA later;
CREATE TABLE st (id int, v text);
EXECUTE which(1);
DROP SCHEMA later;
DROP SCHEMA later CASCADE;
EXECUTE which(1);
SET search_path = '';
SELECT current_schema(), current_schemas(true);
CREATE TABLE st (a int);
SET search_path = pg_catalog, public;
CREATE TABLE snew (a int);
RESET search_path;
EXECUTE which(1);
CREATE SCHEMA AUTHORIZATION nodedb CREATE INDEX ON st (v) CREATE TABLE st (id int DEFAULT nextval('sq'), v text) CREATE SEQUENCE sq;
INSERT INTO st (v) VALUES ('of the user');
EXECUTE which(1);
SHOW search_path;
DROP SCHEMA nodedb CASCADE;
DEALLOCATE which;
CREATE SCHEMA sx CREATE TABLE sa.wrong (a int);
SELECT to_regnamespace('sx')::text;

-- Names change; what refers to them follows.
ALTER SCHEMA sa RENAME TO public;
ALTER SCHEMA sa RENAME TO pg_a;
ALTER SCHEMA nowhere RENAME TO sc;
ALTER SCHEMA sa RENAME TO sc;
ALTER SCHEMA sc OWNER TO nodedb;
ALTER SCHEMA sc OWNER TO nobody;
SELECT * FROM sa.st;
INSERT INTO sc.st (v) VALUES ('renamed') RETURNING id;
ALTER TABLE sc.st SET SCHEMA public;
ALTER TABLE sc.st SET SCHEMA nowhere;
ALTER TABLE sc.st SET SCHEMA sc;
ALTER TABLE IF EXISTS sc.nothing SET SCHEMA public;
ALTER SEQUENCE sc.st_id_seq SET SCHEMA public;
ALTER TABLE sc.st RENAME TO moved;
ALTER TABLE sc.moved SET SCHEMA public;
ALTER TABLE sc.moved SET SCHEMA "S b";
SELECT relname, relkind FROM pg_class WHERE relnamespace = '"S b"'::regnamespace ORDER BY 1;
INSERT INTO "S b".moved (v) VALUES ('moved') RETURNING id;
CREATE SEQUENCE sc.loose;
ALTER SEQUENCE sc.loose OWNED BY st.id;
ALTER SEQUENCE sc.loose SET SCHEMA "S b";

CREATE TABLE sc.late (a int CONSTRAINT st_v_key UNIQUE DEFERRABLE);
BEGIN;
SET CONSTRAINTS sc.st_v_key DEFERRED;
SET CONSTRAINTS st_v_key DEFERRED;
ROLLBACK;
DROP TABLE sc.late;

-- Comments.
COMMENT ON SCHEMA sc IS 'it''s empty';
COMMENT ON SCHEMA nowhere IS 'x';
SELECT obj_description('sc'::regnamespace, 'pg_namespace'), obj_description('public'::regnamespace, 'pg_namespace');
SELECT description FROM pg_description WHERE objoid = 'sc'::regnamespace AND classoid = 'pg_namespace'::regclass;
COMMENT ON SEQUENCE st IS 'x';
COMMENT ON VIEW st IS 'x';
COMMENT ON TABLE st_id_seq IS 'x';
COMMENT ON ROLE nodedb IS 'the first';
COMMENT ON ROLE nobody IS 'x';
COMMENT ON DATABASE nodedb IS 'the only';
COMMENT ON DATABASE another IS 'x';
SELECT shobj_description(oid, 'pg_authid') FROM pg_roles WHERE rolname = 'nodedb';
SELECT description FROM pg_shdescription JOIN pg_database d ON d.oid = objoid WHERE datname = 'nodedb';
COMMENT ON ROLE nodedb IS NULL;
COMMENT ON DATABASE nodedb IS NULL;

-- All of it belongs to its block.
BEGIN;
ALTER SCHEMA "S b" RENAME TO sd;
CREATE SCHEMA "S b";
ALTER TABLE sd.moved SET SCHEMA "S b";
DROP SCHEMA sd, sc CASCADE;
SELECT count(*) FROM "S b".moved;
ROLLBACK;
SELECT * FROM "S b".st;

-- What lies elsewhere loses what it needed.
CREATE TABLE sout (id int REFERENCES "S b".moved, n int DEFAULT nextval('"S b".loose'));
CREATE VIEW sview AS SELECT v FROM "S b".moved;
DROP SCHEMA sc, "S b";
DROP SCHEMA pg_catalog;
DROP SCHEMA nowhere;
DROP SCHEMA IF EXISTS nowhere, sc, "S b" CASCADE;
INSERT INTO sout (id) VALUES (77) RETURNING *;
SELECT * FROM sview;
