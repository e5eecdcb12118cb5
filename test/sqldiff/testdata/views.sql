-- Views mean what they meant when they were made.
CREATE SCHEMA views;
SET search_path = views;
CREATE TABLE a (id int PRIMARY KEY, n int, s varchar(9), spare int);
CREATE TABLE b (id bigint, m int);
INSERT INTO a VALUES (1, 10, 'x', 0), (2, 20, 'y', 0), (3, NULL, 'x', 0);
INSERT INTO b VALUES (1, 5), (1, 6), (4, 7);
CREATE SEQUENCE q;
CREATE VIEW plain AS SELECT id, n, s FROM a WHERE n > 10;
CREATE VIEW star AS TABLE b;
CREATE VIEW listed (m, k) AS SELECT id, m FROM b ORDER BY m DESC LIMIT 2;
CREATE VIEW nat AS SELECT * FROM b NATURAL FULL JOIN plain;
CREATE VIEW used AS SELECT id, n, m FROM a JOIN b USING (id);
CREATE VIEW crossed AS SELECT * FROM b NATURAL JOIN (VALUES (1)) v (extra);
CREATE VIEW aliased AS SELECT j.k, j.n, j.m FROM (a JOIN b x (k) ON k = a.id) j;
CREATE VIEW nested AS SELECT n, (SELECT sum(m + n) FROM b a WHERE id = 1), EXISTS (SELECT * FROM b WHERE b.id = a.id) FROM a;
CREATE VIEW grouped AS SELECT upper(s) AS extra, count(*), grouping(upper(s)) FROM a GROUP BY ROLLUP (extra);
CREATE VIEW keyed AS SELECT a.id, n, count(m) FROM a LEFT JOIN b ON a.id = b.id GROUP BY a.id;
CREATE VIEW unioned AS SELECT id, 'a' AS side FROM a UNION ALL SELECT id, NULL FROM b ORDER BY id;
CREATE VIEW withed AS WITH c AS (SELECT id FROM a) SELECT c.id, rank() OVER w FROM c JOIN b ON m > c.id + 4 WINDOW w AS (PARTITION BY c.id ORDER BY m);
CREATE VIEW funcs (a, b, c, d) AS SELECT * FROM generate_series(1, 2) g, unnest(ARRAY[g], ARRAY['z']), LATERAL (SELECT max(g) FROM generate_series(1, g) g) l;
CREATE VIEW vals (x, y) AS VALUES (1, 'a'), (2, 'b');
CREATE VIEW whole AS SELECT to_jsonb(b) AS doc FROM b;
CREATE VIEW firsts AS SELECT DISTINCT ON (s) s, id FROM a ORDER BY s, n;
CREATE VIEW drawn AS SELECT nextval('q') AS one, nextval('q'::regclass) AS two;
CREATE VIEW system AS SELECT relname FROM pg_class WHERE oid = 'b'::regclass;
CREATE VIEW forms AS SELECT char 'abc' AS c, ((ARRAY[1, 2, 3])[2:3])[1] AS e, -2 ^ 2 AS p, 'a\b''' AS "Q""", interval '1' day, 1 + 1, NULL AS z;
CREATE RECURSIVE VIEW counted (i) AS VALUES (1) UNION ALL SELECT i + 1 FROM counted WHERE i < 3;
SET TimeZone = 'Asia/Tokyo';
CREATE VIEW moment AS SELECT '2020-01-01'::timestamptz AS at;
RESET TimeZone;
PREPARE kept AS SELECT * FROM plain;
EXECUTE kept;
SELECT pg_get_viewdef('plain', true), pg_get_viewdef('star'), pg_get_viewdef('used', true) LIKE '%USING (id)%', pg_get_viewdef('a');

ALTER TABLE a DROP COLUMN spare;
ALTER TABLE a RENAME id TO key;
ALTER TABLE a RENAME n TO id;
ALTER TABLE a ADD extra int DEFAULT 8, ADD m int;
ALTER TABLE b ADD n int DEFAULT 1, ADD extra int;
ALTER TABLE b ADD PRIMARY KEY (m);
ALTER TABLE b RENAME TO c;
CREATE TABLE b (other int);
ALTER SEQUENCE q RENAME TO r;
ALTER VIEW unioned RENAME COLUMN id TO number;
ALTER VIEW plain RENAME s TO t;
ALTER VIEW firsts RENAME s TO t;
SELECT pg_get_viewdef('plain', true), pg_get_viewdef('star');
TABLE plain;
TABLE star;
TABLE listed;
TABLE nat;
TABLE used;
TABLE crossed;
TABLE aliased;
TABLE nested;
TABLE grouped;
TABLE keyed;
TABLE unioned;
TABLE withed;
TABLE funcs;
TABLE vals;
TABLE whole;
TABLE firsts;
TABLE drawn;
TABLE system;
TABLE forms;
TABLE counted;
TABLE moment;
SELECT * FROM unioned WHERE number = 1 AND side IS NULL;
SELECT * FROM withed WHERE id = 1 AND rank > 1;
SELECT * FROM firsts WHERE t = 'x' AND id = 3;
SELECT p.id, to_json(o) FROM star p LEFT JOIN plain o ON o.id = p.id + 1;
WITH a AS (SELECT 1) SELECT * FROM plain FOR UPDATE;
SELECT id, n FROM plain GROUP BY id;
TRUNCATE c;
TABLE star;

-- OR REPLACE, and plans that are kept.
PREPARE counting AS SELECT count(*) FROM nat WHERE id > $1;
EXECUTE counting(0);
EXECUTE counting(0);
CREATE OR REPLACE VIEW plain AS SELECT key AS id, id AS n, s AS t, m FROM a;
EXECUTE counting(0);
TABLE nat;
CREATE OR REPLACE VIEW plain AS SELECT 1 AS id;
CREATE OR REPLACE VIEW vals AS SELECT 1 AS x, 'a' AS z;
CREATE OR REPLACE VIEW vals AS SELECT 1 AS x, 2 AS y;
CREATE OR REPLACE VIEW a AS SELECT 1;
CREATE VIEW plain AS SELECT 1;
CREATE VIEW bad AS SELECT 1, 2;
CREATE VIEW bad (x, y) AS SELECT 1;
CREATE VIEW bad AS SELECT ROW(1, 2);
CREATE VIEW bad AS SELECT nope FROM a;
CREATE VIEW bad AS SELECT nextval('nope');
CREATE VIEW bad AS WITH d AS (DELETE FROM b RETURNING *) TABLE d;
CREATE VIEW bad WITH (fillfactor = 1) AS SELECT 1;
CREATE VIEW bad AS SELECT interval 'soon';
CREATE UNLOGGED VIEW bad AS SELECT 1;
CREATE VIEW fenced WITH (security_barrier) AS SELECT key FROM a WHERE key > 1;
SELECT * FROM fenced WHERE 1 / (key - 1) = 1;

-- Tables are replaced, several at once and in blocks.
CREATE TABLE l (n int, o int);
CREATE TABLE k (n int);
CREATE VIEW pairs AS SELECT n FROM l FULL JOIN k USING (n);
TRUNCATE l, k;
INSERT INTO l VALUES (1);
BEGIN;
CREATE VIEW fresh AS SELECT n FROM l;
ALTER TABLE l ALTER o TYPE text;
INSERT INTO fresh VALUES (2);
TABLE pairs;
ROLLBACK;
TABLE pairs;
ALTER TABLE l ALTER n TYPE bigint;
BEGIN;
DROP VIEW pairs;
ALTER TABLE l ALTER n TYPE bigint;
CREATE VIEW pairs AS TABLE l;
CREATE MATERIALIZED VIEW copied AS TABLE pairs;
CREATE UNIQUE INDEX ON copied (n);
INSERT INTO pairs VALUES (3);
REFRESH MATERIALIZED VIEW CONCURRENTLY copied;
COMMIT;
TABLE copied;
ALTER TABLE l DROP n CASCADE, DROP o CASCADE;

-- Schemas.
CREATE SCHEMA viewed;
CREATE TABLE viewed.b (other int);
CREATE VIEW viewed.both AS SELECT views.b.other, viewed.b.other AS second FROM b FULL JOIN viewed.b USING (other);
CREATE VIEW across AS TABLE viewed.both;
INSERT INTO b VALUES (1);
CREATE TEMP TABLE b (other text);
CREATE VIEW passing AS TABLE b;
CREATE TEMP VIEW views.bad AS TABLE b;
CREATE TEMP VIEW brief AS TABLE across;
ALTER SCHEMA viewed RENAME TO moved;
ALTER VIEW across SET SCHEMA moved;
SET search_path = '';
SELECT *, pg_get_viewdef('brief') FROM brief;
SET search_path = views;
DROP SCHEMA moved CASCADE;
DISCARD TEMP;
TABLE passing;

-- Types and extensions.
CREATE TYPE mood AS ENUM ('sad', 'glad');
CREATE TYPE pair AS (m mood, n int);
CREATE DOMAIN small AS int CHECK (VALUE < 9);
CREATE TABLE felt (m mood, p pair, s small);
CREATE VIEW typed AS SELECT m::text, (p).n, s, 1::small + 1 AS two, mood 'sad' < m AS better FROM felt
    WHERE m = 'sad' OR m IN ('sad', 'glad') AND m = ANY ('{sad,glad}') OR p = '(sad,1)'::pair;
CREATE VIEW spread AS SELECT (p).* FROM felt;
CREATE VIEW unnested AS SELECT u.* FROM felt, unnest(ARRAY[p]) u;
CREATE VIEW lone AS SELECT 'sad'::mood::text;
INSERT INTO felt VALUES ('sad', '(glad,2)', 1);
INSERT INTO typed (s) VALUES (10);
ALTER TYPE mood RENAME VALUE 'sad' TO 'low';
ALTER TYPE mood RENAME TO temper;
ALTER DOMAIN small RENAME TO tiny;
SELECT *, (SELECT m::text FROM spread), (SELECT n FROM unnested) FROM typed, lone;
DROP TABLE felt CASCADE;
DROP TYPE pair;
DROP TYPE temper;
DROP TYPE temper CASCADE;
CREATE EXTENSION "uuid-ossp";
CREATE VIEW extended AS SELECT uuid_nil();
TABLE extended;
DROP EXTENSION "uuid-ossp";
DROP EXTENSION "uuid-ossp" CASCADE;

-- What is for tables only.
CREATE INDEX ON plain (id);
TRUNCATE plain;
ALTER TABLE plain ADD x int;
ALTER TABLE plain ADD UNIQUE (id);
ALTER VIEW a RENAME TO z;
ALTER VIEW IF EXISTS nope RENAME TO z;
CREATE TABLE child (id int REFERENCES plain (id));
COPY plain TO STDOUT;
DROP TABLE plain;
DROP VIEW a;

-- The catalogs.
SELECT relkind, relnatts, relhasrules, relam, reloptions FROM pg_class WHERE oid IN ('plain'::regclass, 'fenced'::regclass);
SELECT viewname FROM pg_views WHERE schemaname = current_schema;
SELECT tablename FROM pg_tables WHERE schemaname = current_schema;
SELECT table_name::text, table_type::text, is_insertable_into::text FROM information_schema.tables WHERE table_schema = current_schema
    AND table_name <> 'system';
SELECT table_name::text, is_updatable::text, check_option::text FROM information_schema.views WHERE table_schema = current_schema
    AND table_name <> 'system';
SELECT view_name::text, table_name::text, column_name::text FROM information_schema.view_column_usage WHERE view_name IN ('nat', 'keyed', 'whole', 'used');
SELECT rulename, ev_type, refobjid::regclass::text, refobjsubid FROM pg_rewrite r JOIN pg_depend d ON d.objid = r.oid AND classid = 'pg_rewrite'::regclass
    WHERE ev_class = 'used'::regclass AND refobjid <> ev_class;

-- What views use stays.
DROP TABLE a;
DROP VIEW plain;
DROP SEQUENCE r;
ALTER TABLE a DROP COLUMN m;
ALTER TABLE a ALTER s TYPE text;
ALTER TABLE a DROP COLUMN m CASCADE;
DROP SEQUENCE r CASCADE;
DROP VIEW IF EXISTS nat, vals, funcs;
DROP TABLE a, c CASCADE;
SELECT viewname FROM pg_views WHERE schemaname = current_schema;
DEALLOCATE ALL;
DROP SCHEMA views CASCADE;
RESET search_path;
-- Rows that are made of several cannot be locked.
CREATE TABLE vlock (id int PRIMARY KEY, n int);
INSERT INTO vlock VALUES (1, 1);
CREATE VIEW vlock_sums AS SELECT n, count(*) FROM vlock GROUP BY n;
SELECT * FROM vlock_sums FOR UPDATE;
SELECT * FROM (SELECT DISTINCT n FROM vlock) s FOR SHARE;
SELECT * FROM vlock JOIN vlock_sums USING (n) FOR UPDATE OF vlock;
SELECT *, (SELECT max(n) FROM vlock o WHERE o.id = v.id) FROM vlock v
  WHERE n IN (SELECT n FROM vlock_sums) AND n = (SELECT min(n) FROM vlock o WHERE o.id = v.id) FOR UPDATE;
SELECT * FROM (SELECT id, (SELECT max(n) FROM vlock o WHERE o.id = v.id) FROM vlock v) s FOR UPDATE;
SELECT * FROM vlock, (SELECT 1 UNION ALL SELECT 2) s FOR UPDATE;
DROP TABLE vlock CASCADE;
CREATE VIEW depends_on_schema AS SELECT 1 AS one;
SELECT count(*) FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = 'depends_on_schema'::regclass AND refclassid = 'pg_namespace'::regclass;
DROP VIEW depends_on_schema;
