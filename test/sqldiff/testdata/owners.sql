-- Who may change the schema: owners, CREATE, TEMPORARY, REFERENCES, USAGE on types.
CREATE ROLE ow_ann;
CREATE ROLE ow_bob;
CREATE ROLE ow_team;
CREATE ROLE ow_shy NOINHERIT IN ROLE ow_team;
CREATE SCHEMA ow_a AUTHORIZATION ow_ann;
CREATE SCHEMA ow_b AUTHORIZATION ow_bob;
GRANT USAGE ON SCHEMA ow_a, ow_b TO PUBLIC;
SET search_path = ow_a, ow_b;

-- A new role may create nothing but what is temporary.
SET ROLE ow_bob;
CREATE TABLE public.ow_no (a int);
CREATE TABLE ow_a.no (a int);
CREATE TABLE ow_a.no AS SELECT 1 AS a;
CREATE VIEW ow_a.no AS SELECT 1;
CREATE MATERIALIZED VIEW ow_a.no AS SELECT 1;
CREATE SEQUENCE ow_a.no;
CREATE TYPE ow_a.no AS ENUM ('a');
CREATE DOMAIN ow_a.no AS int;
CREATE SCHEMA ow_no;
CREATE SCHEMA IF NOT EXISTS ow_b;
CREATE EXTENSION pg_stat_statements;
CREATE EXTENSION "uuid-ossp";
CREATE TEMP TABLE ow_temp (a serial PRIMARY KEY);
CREATE INDEX ON ow_temp (a);
SET ROLE ow_ann;
DROP TABLE ow_temp;
DISCARD TEMP;

CREATE TABLE t (id serial PRIMARY KEY, code int UNIQUE, v text CONSTRAINT filled CHECK (v <> ''));
CREATE INDEX t_v ON t (v);
CREATE VIEW v AS SELECT id FROM t;
CREATE MATERIALIZED VIEW m AS SELECT 1 AS one;
CREATE SEQUENCE s;
CREATE TYPE mood AS ENUM ('sad');
CREATE DOMAIN small AS int;
CREATE TYPE pair AS (a int, b int);
GRANT SELECT, INSERT, UPDATE, DELETE ON v TO ow_bob;

-- Only the owner alters, even where nothing would change.
SET ROLE ow_bob;
ALTER TABLE t ADD COLUMN x int;
ALTER TABLE t DROP COLUMN IF EXISTS none;
ALTER TABLE t DROP COLUMN missing;
ALTER TABLE t ALTER id SET NOT NULL;
ALTER TABLE t ALTER v TYPE int USING 1;
ALTER TABLE t ADD UNIQUE (v);
ALTER TABLE t DROP CONSTRAINT filled;
ALTER TABLE t RENAME TO u;
ALTER TABLE t RENAME v TO w;
ALTER TABLE t RENAME CONSTRAINT filled TO other;
ALTER TABLE t OWNER TO ow_bob;
ALTER TABLE t SET SCHEMA ow_b;
CREATE INDEX ON t (code);
CREATE INDEX IF NOT EXISTS t_v ON t (v);
ALTER INDEX t_v RENAME TO other;
DROP INDEX t_v;
DROP INDEX t_pkey;
DROP TABLE t;
DROP TABLE IF EXISTS t CASCADE;
TRUNCATE t;
ALTER VIEW v RENAME TO w;
ALTER VIEW v SET (security_barrier);
DROP VIEW v;
REFRESH MATERIALIZED VIEW m;
DROP MATERIALIZED VIEW m;
ALTER SEQUENCE s RESTART;
ALTER SEQUENCE s INCREMENT 2;
ALTER SEQUENCE s OWNER TO ow_bob;
DROP SEQUENCE s;
ALTER TYPE mood ADD VALUE 'glad';
ALTER TYPE mood ADD VALUE IF NOT EXISTS 'sad';
ALTER TYPE mood RENAME TO temper;
ALTER TYPE mood OWNER TO ow_bob;
ALTER TYPE pair ADD ATTRIBUTE c int;
ALTER DOMAIN small SET NOT NULL;
DROP TYPE mood;
DROP DOMAIN small;
ALTER SCHEMA ow_a RENAME TO ow_c;
ALTER SCHEMA ow_a OWNER TO ow_bob;
DROP SCHEMA ow_a;
DROP SCHEMA ow_a CASCADE;
COMMENT ON TABLE t IS 'x';
COMMENT ON COLUMN t.v IS 'x';
COMMENT ON CONSTRAINT filled ON t IS 'x';
COMMENT ON INDEX t_v IS 'x';
COMMENT ON VIEW v IS 'x';
COMMENT ON SEQUENCE s IS 'x';
COMMENT ON TYPE mood IS 'x';
COMMENT ON SCHEMA ow_a IS 'x';
BEGIN;
TRUNCATE t;
ROLLBACK;

-- What a table of one's own takes of others.
CREATE TABLE ow_b.copy (LIKE t);
CREATE TABLE ow_b.child (id int REFERENCES t);
CREATE TABLE ow_b.child (id int, code int);
INSERT INTO child VALUES (NULL, NULL);
ALTER TABLE child ADD FOREIGN KEY (id) REFERENCES t;
ALTER TABLE child ADD COLUMN n bigint DEFAULT nextval('s');
ALTER TABLE child ALTER code TYPE bigint USING nextval('s');
ALTER TABLE child SET SCHEMA ow_a;
ALTER TABLE child OWNER TO ow_ann;
ALTER SCHEMA ow_b RENAME TO ow_c;
SET ROLE ow_ann;
GRANT REFERENCES (code), SELECT, TRUNCATE ON t TO ow_bob;
GRANT USAGE ON SEQUENCE s TO ow_bob;
REVOKE USAGE ON TYPE mood, small FROM PUBLIC;
SET ROLE ow_bob;
CREATE TABLE ow_b.copy (LIKE t);
TRUNCATE t RESTART IDENTITY;
TRUNCATE t;
ALTER TABLE child ADD FOREIGN KEY (id) REFERENCES t;
ALTER TABLE child ADD FOREIGN KEY (code) REFERENCES t (code);
ALTER TABLE child ADD COLUMN n bigint DEFAULT nextval('s');
CREATE TABLE ow_b.no (a mood);
CREATE TABLE ow_b.no (a mood[]);
CREATE DOMAIN ow_b.no AS small;
CREATE TYPE ow_b.no AS (a small);
ALTER TABLE child ADD COLUMN feels mood;
ALTER TABLE child ALTER id TYPE small;
SET ROLE ow_ann;
GRANT USAGE ON TYPE mood, small TO ow_bob;
SET ROLE ow_bob;
ALTER TABLE child ADD COLUMN feels mood, ADD COLUMN size small DEFAULT 7;
ALTER TABLE child ADD CHECK (size < 100);
CREATE VIEW ow_b.over AS SELECT id FROM v;
CREATE VIEW ow_b.feelings AS SELECT feels FROM child;
CREATE DOMAIN ow_b.tiny AS small;
CREATE TYPE ow_b.holder AS (a mood, b int);
CREATE INDEX sad ON child (id) WHERE feels = 'sad';

-- The owner of a domain has its new constraints held against the rows of others.
SET ROLE ow_ann;
ALTER DOMAIN small ADD CHECK (VALUE < 5);
ALTER DOMAIN small ADD CHECK (VALUE < 10);

-- CASCADE takes along what others own; by name nobody drops that.
DROP VIEW over;
DROP VIEW over CASCADE;
DROP DOMAIN tiny;
ALTER TABLE child DROP COLUMN feels;
ALTER TABLE child ALTER n DROP DEFAULT;
SET client_min_messages = warning;
DROP SEQUENCE s CASCADE;
DROP TYPE mood CASCADE;
DROP DOMAIN small CASCADE;
DROP TABLE t CASCADE;
SET ROLE ow_bob;
SELECT * FROM child;
SELECT (ROW(1)::holder).*;
SELECT to_regclass('over'), to_regclass('feelings'), to_regclass('sad');

-- The owner of a schema drops what is in it, and alters none of it.
GRANT CREATE ON SCHEMA ow_b TO ow_ann;
SET ROLE ow_ann;
CREATE TABLE ow_b.guest (a int);
CREATE INDEX guest_a ON guest (a);
CREATE TYPE ow_b.colour AS ENUM ();
CREATE OR REPLACE VIEW ow_b.sight AS SELECT 1 AS a;
SET ROLE ow_bob;
CREATE OR REPLACE VIEW ow_b.sight AS SELECT 2 AS a;
ALTER TABLE guest ADD COLUMN b int;
DROP INDEX guest_a;
DROP TYPE colour;
REVOKE CREATE ON SCHEMA ow_b FROM ow_ann;
-- Without CREATE the owner gives no new names.
SET ROLE ow_ann;
CREATE INDEX ON guest (a);
ALTER TABLE guest RENAME TO visitor;
ALTER TABLE guest ADD PRIMARY KEY (a);
ALTER TABLE guest ADD COLUMN n serial;
ALTER TABLE guest ADD COLUMN b int;
SET ROLE ow_bob;
DROP TABLE guest;

-- OWNER TO takes membership, and CREATE for the new owner. Members act as owners if they inherit.
RESET ROLE;
GRANT ow_team TO ow_bob;
SET ROLE ow_bob;
ALTER TABLE child OWNER TO ow_team;
ALTER TYPE holder OWNER TO ow_team;
GRANT CREATE ON SCHEMA ow_b TO ow_team;
ALTER TABLE child OWNER TO ow_team;
ALTER TYPE holder OWNER TO ow_team;
ALTER TABLE child ADD COLUMN by_member int;
ALTER TABLE child OWNER TO CURRENT_USER;
ALTER TABLE child OWNER TO ow_team;
ALTER SCHEMA ow_b OWNER TO ow_team;
SET ROLE ow_shy;
ALTER TABLE child ADD COLUMN by_shy int;

-- A transaction's own grants count at once.
RESET ROLE;
BEGIN;
GRANT CREATE ON SCHEMA ow_a TO ow_shy;
SET LOCAL ROLE ow_shy;
CREATE TABLE ow_a.mine (a int);
ALTER TABLE mine ADD COLUMN b int;
ROLLBACK;

SET ROLE ow_bob;
DROP SCHEMA ow_b CASCADE;
SET ROLE ow_ann;
DROP SCHEMA ow_a CASCADE;
RESET ROLE;
DROP ROLE ow_ann, ow_bob, ow_shy, ow_team;
