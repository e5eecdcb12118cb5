-- Foreign keys to unique keys, and keys that change.
CREATE TABLE rp (id int PRIMARY KEY, code text UNIQUE, n int);
CREATE TABLE rc (id int PRIMARY KEY, code varchar(5) REFERENCES rp (code));
INSERT INTO rp VALUES (1, 'a', 0), (2, 'b', 0), (3, NULL, 0), (4, 'd', 0);
INSERT INTO rc VALUES (1, 'a'), (2, 'b'), (3, NULL);
INSERT INTO rc VALUES (4, 'c');
UPDATE rp SET n = 1, code = code;
UPDATE rp SET code = 'c' WHERE id = 1;
UPDATE rp SET code = NULL WHERE id = 1;
UPDATE rp SET id = id + 10;
INSERT INTO rc VALUES (4, 'a');
UPDATE rp SET id = 1, code = 'z' WHERE id = 11;
INSERT INTO rp VALUES (11, 'q', 0) ON CONFLICT (id) DO UPDATE SET code = excluded.code;
DELETE FROM rp WHERE id = 12;
DELETE FROM rp WHERE id > 12;
BEGIN;
INSERT INTO rp VALUES (5, 'e', 0);
INSERT INTO rc VALUES (5, 'e');
COMMIT;
ALTER TABLE rp DROP CONSTRAINT rp_code_key;
ALTER TABLE rp DROP COLUMN code;
SELECT pg_get_constraintdef(oid), conindid::regclass::text, confkey FROM pg_constraint WHERE conname = 'rc_code_fkey';
SELECT unique_constraint_name::text FROM information_schema.referential_constraints WHERE constraint_name = 'rc_code_fkey';
TRUNCATE rp, rc;
INSERT INTO rc VALUES (1, 'a');
INSERT INTO rp VALUES (1, 'a', 0);
INSERT INTO rc VALUES (1, 'a');
DELETE FROM rp;
ALTER TABLE rp DROP CONSTRAINT rp_code_key CASCADE;
INSERT INTO rc VALUES (2, 'x');
CREATE UNIQUE INDEX rp_code ON rp (code DESC);
ALTER TABLE rc ADD FOREIGN KEY (code) REFERENCES rp (code);
DELETE FROM rc WHERE id = 2;
ALTER TABLE rc ADD FOREIGN KEY (code) REFERENCES rp (code) ON UPDATE CASCADE;
SELECT unique_constraint_name::text FROM information_schema.referential_constraints WHERE constraint_name = 'rc_code_fkey';
UPDATE rp SET code = 'too long';
UPDATE rp SET code = 'short' RETURNING *;
SELECT * FROM rc;
UPDATE rp SET code = NULL;
SELECT * FROM rc;
DROP INDEX rp_code;
DROP INDEX rp_code CASCADE;
ALTER TABLE rp ADD UNIQUE (code);
ALTER TABLE rc ADD FOREIGN KEY (code) REFERENCES rp (code), ADD FOREIGN KEY (code) REFERENCES rp (code);
ALTER TABLE rp DROP COLUMN code CASCADE;
INSERT INTO rc VALUES (2, 'x');
DROP TABLE rp, rc;

-- What cannot be referred to.
CREATE TABLE rp (a int, b int UNIQUE DEFERRABLE, c int, d int UNIQUE);
CREATE UNIQUE INDEX ON rp (a) WHERE a > 0;
CREATE UNIQUE INDEX ON rp ((c + 1));
CREATE TABLE rc (a int REFERENCES rp (a));
CREATE TABLE rc (a int REFERENCES rp (b));
CREATE TABLE rc (a int REFERENCES rp (c));
CREATE TABLE rc (a text REFERENCES rp (d));
CREATE TABLE rc (a int, b int, FOREIGN KEY (a, b) REFERENCES rp (d, d));
CREATE TABLE rc (a int, g int GENERATED ALWAYS AS (a) STORED REFERENCES rp (d) ON DELETE SET NULL);

-- A parent without a primary key gets one.
CREATE TABLE rc (a int REFERENCES rp (d) ON DELETE CASCADE ON UPDATE CASCADE);
INSERT INTO rp SELECT g, g, g, g FROM generate_series(1, 9) g;
INSERT INTO rc SELECT g FROM generate_series(1, 9) g;
DELETE FROM rp WHERE a < 3;
UPDATE rp SET d = d + 100;
ALTER TABLE rp ADD PRIMARY KEY (d);
INSERT INTO rc VALUES (109);
INSERT INTO rc VALUES (9);
DELETE FROM rp WHERE a < 6;
UPDATE rp SET d = d + 100;
SELECT * FROM rc ORDER BY a;
DROP TABLE rp, rc;

-- Columns in another order than the key's, which has the primary key in it.
CREATE TABLE rp (id bigint PRIMARY KEY, kind text, UNIQUE (kind, id));
CREATE TABLE rc (p smallint, kind text, FOREIGN KEY (p, kind) REFERENCES rp (id, kind) ON UPDATE CASCADE);
CREATE INDEX ON rc (p, kind);
INSERT INTO rp SELECT g, 'k' FROM generate_series(1, 9) g;
INSERT INTO rc SELECT g, 'k' FROM generate_series(1, 9) g;
INSERT INTO rc VALUES (1, 'l');
INSERT INTO rc VALUES (1, NULL);
UPDATE rp SET kind = 'm' WHERE id > 6;
UPDATE rp SET id = 100000 WHERE id = 2;
DELETE FROM rp WHERE id = 9;
SELECT * FROM rc ORDER BY p, kind;
SELECT pg_get_constraintdef(oid), conkey, confkey FROM pg_constraint WHERE conrelid = 'rc'::regclass;
SELECT column_name::text, position_in_unique_constraint::int FROM information_schema.key_column_usage WHERE table_name = 'rc' ORDER BY ordinal_position;
ALTER TABLE rc ADD FOREIGN KEY (p, kind) REFERENCES rp (id, kind) MATCH FULL;
DROP TABLE rp, rc;

-- ON UPDATE through primary keys, over three generations.
CREATE TABLE rp (id int PRIMARY KEY);
CREATE TABLE rc (a int REFERENCES rp ON UPDATE CASCADE ON DELETE CASCADE, b int REFERENCES rp ON UPDATE CASCADE, PRIMARY KEY (a, b));
CREATE TABLE rg (id int PRIMARY KEY, a int CHECK (a < 5000), b int, s int GENERATED ALWAYS AS (a + b) STORED UNIQUE,
    FOREIGN KEY (a, b) REFERENCES rc ON UPDATE CASCADE ON DELETE SET NULL);
INSERT INTO rp SELECT generate_series(1, 600);
INSERT INTO rc SELECT g, g FROM generate_series(1, 600) g;
INSERT INTO rg SELECT g, g, g FROM generate_series(1, 600, 50) g;
UPDATE rp SET id = id - 1;
UPDATE rp SET id = 1000 WHERE id = 50;
UPDATE rp SET id = 5000 WHERE id = 100;
DELETE FROM rp WHERE id = 150;
SELECT count(*), sum(a), sum(b) FROM rc WHERE a = b;
SELECT * FROM rg ORDER BY id;
DROP TABLE rp CASCADE;
DROP TABLE rc, rg;

-- The other actions; a key that another row takes over satisfies NO ACTION alone.
CREATE TABLE rp (id int PRIMARY KEY);
CREATE TABLE rc (n int REFERENCES rp ON UPDATE SET NULL, d int DEFAULT 9 REFERENCES rp ON UPDATE SET DEFAULT,
    a int REFERENCES rp, r int REFERENCES rp ON UPDATE RESTRICT);
INSERT INTO rp VALUES (1), (2), (3), (9);
INSERT INTO rc VALUES (2, 2, 2, 2);
UPDATE rp SET id = id - 1 WHERE id < 9;
UPDATE rc SET r = NULL;
UPDATE rp SET id = id - 1 WHERE id < 9;
SELECT * FROM rc;
UPDATE rp SET id = 10 WHERE id = 9;
DROP TABLE rc;
CREATE TABLE rc (id serial PRIMARY KEY REFERENCES rp ON DELETE SET DEFAULT);
INSERT INTO rc VALUES (9);
DELETE FROM rp WHERE id = 9;
SELECT * FROM rc WHERE id = 1;
DROP TABLE rp, rc;

-- A tree is numbered anew.
CREATE TABLE rt (id int PRIMARY KEY, up int REFERENCES rt ON UPDATE CASCADE, name text UNIQUE, boss text REFERENCES rt (name) ON UPDATE CASCADE);
INSERT INTO rt SELECT g, greatest(g / 2, 1), 'n' || g, 'n' || (g + 1) / 2 FROM generate_series(1, 7) g;
UPDATE rt SET id = id + 100, name = upper(name);
UPDATE rt SET id = 1, up = 2 WHERE id = 107;
SELECT * FROM rt ORDER BY id;
ALTER TABLE rt DROP COLUMN name CASCADE;
ALTER TABLE rt ADD tag int, ADD UNIQUE (tag), ADD other int REFERENCES rt (tag);
UPDATE rt SET tag = id, other = 101;
UPDATE rt SET other = 1 WHERE id = 101;
DROP TABLE rt;

-- Deferred: a parent that is put back will do, but not for RESTRICT.
CREATE TABLE rp (id int PRIMARY KEY, code text UNIQUE);
CREATE TABLE rc (code text CONSTRAINT later REFERENCES rp (code), id int REFERENCES rp ON DELETE RESTRICT DEFERRABLE INITIALLY DEFERRED);
ALTER TABLE rc ALTER CONSTRAINT later DEFERRABLE INITIALLY DEFERRED;
ALTER TABLE rc ALTER CONSTRAINT nobody DEFERRABLE;
ALTER TABLE rp ALTER CONSTRAINT rp_code_key DEFERRABLE;
BEGIN;
INSERT INTO rc VALUES ('a', 2);
INSERT INTO rp VALUES (1, 'a'), (2, 'b');
COMMIT;
BEGIN;
DELETE FROM rp WHERE id = 1;
INSERT INTO rp VALUES (3, 'a');
COMMIT;
BEGIN;
UPDATE rp SET code = 'c' WHERE id = 3;
COMMIT;
BEGIN;
DELETE FROM rp WHERE id = 2;
ROLLBACK;
SELECT * FROM rp ORDER BY id;
DROP TABLE rp, rc;

-- A new key that the child's type rounds or cuts to the old one. PostgreSQL notices that only in rows
-- which the transaction has written before, and leaves others without a parent.
CREATE TABLE rp (n numeric PRIMARY KEY, code text UNIQUE);
CREATE TABLE rc (n numeric(4, 1) REFERENCES rp ON UPDATE CASCADE, code varchar(2) REFERENCES rp (code) ON UPDATE CASCADE);
INSERT INTO rp VALUES (1, 'ab');
INSERT INTO rc VALUES (1, 'ab');
BEGIN;
UPDATE rc SET n = n;
UPDATE rp SET n = 1.04;
ROLLBACK;
BEGIN;
UPDATE rc SET n = n;
UPDATE rp SET code = 'ab ';
ROLLBACK;
UPDATE rp SET n = 1.5, code = 'cd';
SELECT * FROM rc;
DROP TABLE rp, rc;
