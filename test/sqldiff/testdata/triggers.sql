-- When triggers fire, and which rows they see. Statements that raise notices write one row, or the
-- rows of a VALUES list, because the order of a scan differs between the servers.
CREATE FUNCTION say() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  RAISE NOTICE '% % % % on %: % -> %', TG_NAME, TG_WHEN, TG_OP, TG_LEVEL, TG_TABLE_NAME, OLD, NEW;
  RETURN CASE WHEN TG_OP = 'DELETE' THEN OLD ELSE NEW END;
END $$;
CREATE FUNCTION skip() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN NULL; END $$;
CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE EXCEPTION 'refused by %', TG_NAME; END $$;
CREATE TABLE t (id int PRIMARY KEY, a int DEFAULT 7, u text UNIQUE, twice int GENERATED ALWAYS AS (a * 2) STORED CHECK (twice < 1000));
CREATE TRIGGER s1 BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON t EXECUTE FUNCTION say();
CREATE TRIGGER r1 BEFORE INSERT OR UPDATE OR DELETE ON t FOR EACH ROW EXECUTE FUNCTION say();
CREATE TRIGGER r2 AFTER INSERT OR UPDATE OR DELETE ON t FOR EACH ROW EXECUTE FUNCTION say();
CREATE TRIGGER s2 AFTER INSERT OR UPDATE OR DELETE OR TRUNCATE ON t FOR EACH STATEMENT EXECUTE PROCEDURE say();
INSERT INTO t (id, u) VALUES (1, 'a'), (2, 'b') RETURNING *;
UPDATE t SET a = a + 1 WHERE id = 1 RETURNING *;
UPDATE t SET id = 10 WHERE u = 'b';
UPDATE t SET a = 0 WHERE id = -1;
UPDATE t SET a = 900 WHERE id = 1;
UPDATE t SET a = v.n FROM (VALUES (1, 20)) v (id, n) WHERE t.id = v.id RETURNING v.n, t.twice;
DELETE FROM t USING (VALUES (10, 'x')) v (id, w) WHERE t.id = v.id RETURNING t.*, w;

-- Upserts.
INSERT INTO t (id, u) VALUES (1, 'x') ON CONFLICT DO NOTHING;
INSERT INTO t (id, u) VALUES (5, 'a'), (6, 'f') ON CONFLICT (u) DO NOTHING RETURNING id;
INSERT INTO t (id, a) VALUES (1, 3), (3, 3) ON CONFLICT (id) DO UPDATE SET a = t.a + excluded.twice RETURNING *;
INSERT INTO t (id, u) VALUES (9, 'a') ON CONFLICT (u) DO UPDATE SET u = 'z' RETURNING *;
INSERT INTO t (id, u) VALUES (9, 'z') ON CONFLICT (u) DO UPDATE SET a = 0 WHERE t.a < 0;
INSERT INTO t (id, u) VALUES (20, 'z'), (21, 'z') ON CONFLICT (u) DO UPDATE SET u = 'y';
INSERT INTO t (id) VALUES (30), (30) ON CONFLICT (id) DO UPDATE SET a = 1;
INSERT INTO t (id) VALUES (1) ON CONFLICT (id) DO UPDATE SET u = 'f';

-- MERGE, writes in WITH, COPY and TRUNCATE.
MERGE INTO t USING (VALUES (3, 'delete'), (6, 'update'), (7, 'insert')) v (id, what) ON t.id = v.id
WHEN MATCHED AND what = 'delete' THEN DO NOTHING
WHEN MATCHED AND what = 'never' THEN DELETE
WHEN MATCHED THEN UPDATE SET a = 1
WHEN NOT MATCHED AND what = 'never' THEN INSERT (id) VALUES (v.id);
MERGE INTO t USING (VALUES (3)) v (id) ON t.id = v.id WHEN MATCHED THEN DELETE;
MERGE INTO t USING (VALUES (3)) v (id) ON t.id = v.id WHEN NOT MATCHED THEN INSERT (id) VALUES (v.id);
WITH w AS (INSERT INTO t (id) VALUES (40) RETURNING id) INSERT INTO t (id) SELECT id + 1 FROM w;
WITH w AS (DELETE FROM t WHERE id = 40 RETURNING id) SELECT * FROM w;
COPY t (id, a) FROM STDIN;
50	1
51	2
\.
SELECT * FROM t ORDER BY id;
TRUNCATE t;
BEGIN;
TRUNCATE t RESTART IDENTITY;
ROLLBACK;
DROP TABLE t;

-- A BEFORE trigger can skip a row, and an AFTER trigger that fails leaves no row.
CREATE TABLE t (id int, a int, b text);
CREATE TRIGGER a_skip BEFORE INSERT OR UPDATE ON t FOR EACH ROW WHEN (NEW.a < 0) EXECUTE FUNCTION skip();
CREATE TRIGGER a_keep BEFORE DELETE ON t FOR EACH ROW WHEN (OLD.id = 1) EXECUTE FUNCTION skip();
CREATE TRIGGER b_refuse AFTER INSERT ON t FOR EACH ROW WHEN (NEW.a = 13) EXECUTE FUNCTION refuse();
CREATE TRIGGER c_say AFTER UPDATE OF a ON t FOR EACH ROW EXECUTE FUNCTION say();
CREATE TRIGGER d_say AFTER UPDATE ON t FOR EACH ROW WHEN (OLD.* IS DISTINCT FROM NEW.*) EXECUTE FUNCTION say();
INSERT INTO t VALUES (1, 1), (2, -2), (3, 3) RETURNING id;
INSERT INTO t VALUES (4, 13);
INSERT INTO t VALUES (4, 13) RETURNING id;
UPDATE t SET a = -1;
UPDATE t SET a = a WHERE id = 1;
UPDATE t SET b = 'x' WHERE id = 1;
ALTER TABLE t ADD COLUMN later int;
UPDATE t SET later = 1 WHERE id = 1;
DELETE FROM t RETURNING id;
SELECT * FROM t;

-- ENABLE, DISABLE and session_replication_role.
ALTER TABLE t DISABLE TRIGGER c_say;
UPDATE t SET a = 2;
ALTER TABLE t ENABLE REPLICA TRIGGER c_say, ENABLE ALWAYS TRIGGER d_say;
UPDATE t SET a = 2;
SET session_replication_role = replica;
UPDATE t SET a = 2;
UPDATE t SET a = -2;
RESET session_replication_role;
UPDATE t SET a = -3;
ALTER TABLE t DISABLE TRIGGER USER;
UPDATE t SET a = -3;
ALTER TABLE t ENABLE TRIGGER ALL;
UPDATE t SET a = 3;
DROP TABLE t;

-- A BEFORE trigger sees the earlier rows of its statement, also after it has caught an error.
CREATE TABLE t (id int PRIMARY KEY, seen int, u int UNIQUE);
CREATE FUNCTION count_rows() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  BEGIN
    IF pg_trigger_depth() = 1 THEN
      INSERT INTO t (id, u) VALUES (-NEW.id, 1);
      RAISE EXCEPTION 'undo';
    END IF;
  EXCEPTION WHEN unique_violation OR raise_exception THEN
    RAISE NOTICE '% caught %', NEW.id, SQLSTATE;
  END;
  SELECT count(*) INTO NEW.seen FROM t;
  RETURN NEW;
END $$;
CREATE TRIGGER count_rows BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION count_rows();
INSERT INTO t (id, u) VALUES (1, 1), (2, 2), (3, 3);
INSERT INTO t (id, u) VALUES (4, 4), (5, 4), (6, 6);
INSERT INTO t (id, u) SELECT id + 10, u + 10 FROM t ORDER BY id;
SELECT * FROM t ORDER BY id;
DROP TRIGGER count_rows ON t;
CREATE FUNCTION next_id() RETURNS int LANGUAGE plpgsql AS $$ BEGIN RETURN (SELECT max(id) + 1 FROM t); END $$;
INSERT INTO t (id) VALUES (next_id()), (next_id()) RETURNING id;
INSERT INTO t (id) SELECT next_id() FROM generate_series(1, 3) RETURNING id;
INSERT INTO t (id) VALUES (1), (2) ON CONFLICT (id) DO UPDATE SET seen = next_id() RETURNING seen;
DROP TABLE t;

-- A trigger or a function changes a row that its statement has yet to write.
CREATE TABLE t (id int PRIMARY KEY, a int);
INSERT INTO t VALUES (1, 0), (2, 0);
CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF pg_trigger_depth() = 1 THEN
    UPDATE t SET a = a + 100 WHERE (id = OLD.id) = (TG_ARGV[0] = 'own');
  END IF;
  RETURN coalesce(NEW, OLD);
END $$;
CREATE TRIGGER touch BEFORE UPDATE OR DELETE ON t FOR EACH ROW EXECUTE FUNCTION touch(other);
UPDATE t SET a = a + 1;
DELETE FROM t;
UPDATE t SET a = a + 1 WHERE id = 1;
CREATE OR REPLACE TRIGGER touch BEFORE UPDATE OR DELETE ON t FOR EACH ROW EXECUTE FUNCTION touch(own);
UPDATE t SET a = a + 1 WHERE id = 1;
DELETE FROM t WHERE id = 1;
CREATE OR REPLACE TRIGGER touch AFTER UPDATE ON t FOR EACH ROW EXECUTE FUNCTION touch(other);
UPDATE t SET a = a + 1;
DROP TRIGGER touch ON t;
CREATE FUNCTION bump_other(int) RETURNS int LANGUAGE plpgsql AS $$ BEGIN UPDATE t SET a = a + 1 WHERE id <> $1; RETURN 5; END $$;
UPDATE t SET a = bump_other(id);
SELECT * FROM t ORDER BY id;

-- A statement does not see the rows that its BEFORE STATEMENT trigger adds.
CREATE FUNCTION add_row() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO t SELECT max(id) + 1, 0 FROM t; RETURN NULL; END $$;
CREATE TRIGGER add_row BEFORE UPDATE OR DELETE ON t EXECUTE FUNCTION add_row();
UPDATE t SET a = -1;
SELECT * FROM t ORDER BY id;
DELETE FROM t;
SELECT * FROM t ORDER BY id;

-- A table that is in use cannot be altered.
CREATE FUNCTION run_argument() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN EXECUTE TG_ARGV[0]; RETURN NEW; END $$;
CREATE TRIGGER ddl BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION run_argument('ALTER TABLE t ADD b int');
INSERT INTO t VALUES (9, 9);
CREATE OR REPLACE TRIGGER ddl AFTER INSERT ON t FOR EACH ROW EXECUTE FUNCTION run_argument('TRUNCATE t');
INSERT INTO t VALUES (9, 9);
CREATE OR REPLACE TRIGGER ddl AFTER INSERT ON t EXECUTE FUNCTION run_argument('DROP TABLE t');
INSERT INTO t VALUES (9, 9);
DROP TABLE t;

-- An AFTER TRUNCATE trigger gets the values of a restarted sequence.
CREATE TABLE t (id serial PRIMARY KEY);
INSERT INTO t VALUES (DEFAULT), (DEFAULT);
CREATE TRIGGER refill AFTER TRUNCATE ON t EXECUTE FUNCTION run_argument('INSERT INTO t DEFAULT VALUES');
TRUNCATE t RESTART IDENTITY;
INSERT INTO t DEFAULT VALUES;
SELECT * FROM t ORDER BY id;
DROP TABLE t;

-- pg_trigger_depth() stops a recursion.
CREATE TABLE t (depth int);
CREATE FUNCTION deeper() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO t VALUES (pg_trigger_depth()); RETURN NULL; END $$;
CREATE TRIGGER deeper AFTER INSERT ON t FOR EACH ROW WHEN (pg_trigger_depth() < 3) EXECUTE FUNCTION deeper();
INSERT INTO t VALUES (pg_trigger_depth());
SELECT * FROM t ORDER BY depth;
DROP TABLE t;

-- Referential actions fire the triggers of the tables that they reach, also for a cached statement.
CREATE TABLE parent (id int PRIMARY KEY);
CREATE TABLE child (id int PRIMARY KEY, parent int UNIQUE REFERENCES parent ON DELETE CASCADE ON UPDATE CASCADE);
CREATE TABLE grandchild (id int, child int REFERENCES child ON DELETE SET NULL);
INSERT INTO parent SELECT generate_series(1, 9);
INSERT INTO child SELECT id, id FROM parent;
INSERT INTO grandchild SELECT id, id FROM parent;
PREPARE remove AS DELETE FROM parent WHERE id = $1;
EXECUTE remove(1);
EXECUTE remove(2);
CREATE TRIGGER g BEFORE UPDATE OF child ON grandchild FOR EACH ROW EXECUTE FUNCTION say();
EXECUTE remove(3);
CREATE TRIGGER c1 BEFORE UPDATE OR DELETE ON child EXECUTE FUNCTION say();
CREATE TRIGGER c2 AFTER UPDATE OR DELETE ON child FOR EACH ROW EXECUTE FUNCTION say();
CREATE TRIGGER c3 AFTER UPDATE OR DELETE ON child EXECUTE FUNCTION say();
CREATE TRIGGER p AFTER UPDATE OR DELETE ON parent FOR EACH ROW EXECUTE FUNCTION say();
EXECUTE remove(4);
UPDATE parent SET id = 50 WHERE id = 5;
INSERT INTO child VALUES (60, 99);
CREATE TRIGGER stop AFTER UPDATE ON grandchild FOR EACH ROW EXECUTE FUNCTION refuse();
EXECUTE remove(6);
SELECT * FROM child ORDER BY id;
SELECT * FROM grandchild ORDER BY id;
DEALLOCATE remove;

-- Transition tables hold the rows of all parts of a statement, and of its referential actions.
DROP TRIGGER stop ON grandchild;
DROP TRIGGER g ON grandchild;
DROP TRIGGER c2 ON child;
DROP TRIGGER p ON parent;
CREATE FUNCTION list() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF TG_OP <> 'INSERT' THEN RAISE NOTICE '% old: %', TG_OP, (SELECT string_agg(o::text, ' ' ORDER BY o.id) FROM o); END IF;
  IF TG_OP <> 'DELETE' THEN RAISE NOTICE '% new: %', TG_OP, (SELECT string_agg(n::text, ' ' ORDER BY n.id) FROM n); END IF;
  RETURN NULL;
END $$;
CREATE TRIGGER ti AFTER INSERT ON child REFERENCING NEW TABLE n EXECUTE FUNCTION list();
CREATE TRIGGER tu AFTER UPDATE ON child REFERENCING OLD TABLE AS o NEW TABLE AS n EXECUTE FUNCTION list();
CREATE TRIGGER td AFTER DELETE ON child REFERENCING OLD TABLE o FOR EACH ROW EXECUTE FUNCTION list();
WITH w AS (INSERT INTO child VALUES (20, NULL)) INSERT INTO child VALUES (21, NULL), (22, NULL);
INSERT INTO child VALUES (20, NULL), (23, NULL) ON CONFLICT (id) DO UPDATE SET parent = NULL;
UPDATE child SET parent = NULL WHERE false;
UPDATE parent SET id = id + 100 WHERE id IN (6, 7);
DELETE FROM parent WHERE id IN (8, 9);
DROP TABLE grandchild, child, parent;

-- Deferred constraint triggers.
CREATE TABLE t (id int PRIMARY KEY, a int);
CREATE CONSTRAINT TRIGGER late AFTER INSERT OR UPDATE ON t DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION say();
CREATE CONSTRAINT TRIGGER early AFTER INSERT ON t DEFERRABLE FOR EACH ROW WHEN (NEW.a = 13) EXECUTE FUNCTION refuse();
CREATE CONSTRAINT TRIGGER fixed AFTER DELETE ON t FOR EACH ROW EXECUTE FUNCTION say();
INSERT INTO t VALUES (1, 1);
BEGIN;
INSERT INTO t VALUES (2, 2);
SAVEPOINT s;
INSERT INTO t VALUES (3, 3);
SET CONSTRAINTS late IMMEDIATE;
INSERT INTO t VALUES (4, 4);
ROLLBACK TO s;
UPDATE t SET a = 5 WHERE id = 2;
COMMIT;
BEGIN;
SET CONSTRAINTS ALL DEFERRED;
INSERT INTO t VALUES (6, 13);
DELETE FROM t WHERE id = 1;
COMMIT;
BEGIN;
SET CONSTRAINTS early DEFERRED;
SAVEPOINT s;
INSERT INTO t VALUES (6, 13);
ROLLBACK TO s;
INSERT INTO t VALUES (7, 7);
SAVEPOINT s;
ALTER TABLE t ADD b int;
ROLLBACK TO s;
TRUNCATE t;
ROLLBACK TO s;
SET CONSTRAINTS fixed DEFERRED;
ROLLBACK TO s;
COMMIT;
SELECT * FROM t ORDER BY id;
DROP TABLE t;

-- INSTEAD OF triggers.
CREATE TABLE t (id int PRIMARY KEY, a int);
CREATE VIEW v AS SELECT id, sum(a) AS total FROM t GROUP BY id;
CREATE VIEW above AS SELECT total AS amount, id FROM v WHERE total < 100 WITH CHECK OPTION;
ALTER VIEW v ALTER total SET DEFAULT 42;
INSERT INTO v VALUES (1, 1);
CREATE FUNCTION write_through() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF NEW.total < 0 THEN RETURN NULL; END IF;
  DELETE FROM t WHERE id = OLD.id;
  IF TG_OP = 'DELETE' THEN RETURN OLD; END IF;
  NEW.total := NEW.total + 1;
  INSERT INTO t VALUES (NEW.id, NEW.total);
  RETURN NEW;
END $$;
CREATE TRIGGER w INSTEAD OF INSERT OR UPDATE OR DELETE ON v FOR EACH ROW EXECUTE FUNCTION write_through();
CREATE TRIGGER s AFTER INSERT OR UPDATE OR DELETE ON v EXECUTE FUNCTION say();
INSERT INTO v VALUES (1, 1), (2, -2), (3, DEFAULT) RETURNING *;
INSERT INTO v VALUES (4, 4) ON CONFLICT DO NOTHING;
INSERT INTO v VALUES (4, 4) ON CONFLICT (id) DO NOTHING;
UPDATE v SET total = total * 2, id = id + 10 WHERE id < 4 RETURNING *;
UPDATE v SET total = n FROM (VALUES (4, 9)) w (id, n) WHERE v.id = w.id RETURNING n, total;
DELETE FROM v WHERE total > 50 RETURNING *;
INSERT INTO above VALUES (5, 5) RETURNING *;
INSERT INTO above VALUES (99, 6);
UPDATE above SET amount = 7 WHERE id = 5 RETURNING *;
DELETE FROM above WHERE id = 4 RETURNING *;
COPY v FROM STDIN;
8	8
\.
SELECT * FROM t ORDER BY id;
SELECT is_updatable, is_trigger_updatable, is_trigger_deletable, is_trigger_insertable_into FROM information_schema.views WHERE table_name = 'v';
DROP TABLE t CASCADE;

-- Triggers that only assign columns of NEW.
CREATE TABLE t (id serial PRIMARY KEY, code varchar(4), n int CHECK (n < 100), edits int DEFAULT 0, tenfold int GENERATED ALWAYS AS (n * 10) STORED);
CREATE FUNCTION tidy() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  NEW.code := coalesce(upper(NEW.code), 'C' || NEW.id);
  IF NEW.n < 0 THEN RETURN NEW; ELSIF NEW.n = 0 THEN NEW.n := NEW.id; END IF;
  NEW.n := NEW.n * 2;
  RETURN NEW;
END $$;
CREATE FUNCTION count_edit() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.edits = OLD.edits + 1; RETURN NEW; END $$;
CREATE TRIGGER a BEFORE INSERT OR UPDATE OF n ON t FOR EACH ROW EXECUTE FUNCTION tidy();
CREATE TRIGGER b BEFORE UPDATE ON t FOR EACH ROW WHEN (OLD.n IS DISTINCT FROM NEW.n) EXECUTE FUNCTION count_edit();
INSERT INTO t (code, n) VALUES ('ab', 1), (NULL, 0), (NULL, -1) RETURNING *;
INSERT INTO t (n) VALUES (60);
INSERT INTO t (id) VALUES (12345);
UPDATE t SET n = n + 1 WHERE id = 1 RETURNING *;
UPDATE t SET code = 'low' WHERE id = 1 RETURNING *;
UPDATE t SET n = 3 WHERE id = 1 RETURNING *;
UPDATE t SET n = 1, edits = 1 / (id - 1) WHERE id = 1;
UPDATE t SET n = 50;
INSERT INTO t (id, n) VALUES (2, 5) ON CONFLICT (id) DO UPDATE SET n = excluded.n + t.n RETURNING *;
SELECT * FROM t ORDER BY id;
DROP TABLE t;

-- Built-in trigger functions.
CREATE EXTENSION moddatetime;
CREATE TABLE t (id int PRIMARY KEY, title text, body varchar, words tsvector, changed timestamptz, local timestamp);
CREATE TRIGGER a BEFORE UPDATE ON t FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger();
CREATE TRIGGER b BEFORE INSERT OR UPDATE ON t FOR EACH ROW EXECUTE FUNCTION tsvector_update_trigger(words, 'pg_catalog.english', title, body);
CREATE TRIGGER c BEFORE UPDATE ON t FOR EACH ROW EXECUTE FUNCTION moddatetime(changed);
CREATE TRIGGER d BEFORE UPDATE ON t FOR EACH ROW EXECUTE FUNCTION moddatetime('local');
INSERT INTO t VALUES (1, 'The foxes', 'jumped over the dogs'), (2, NULL, NULL) RETURNING words, changed;
UPDATE t SET title = title;
UPDATE t SET title = 'Cats' WHERE id = 1 RETURNING words, changed = now(), local = localtimestamp;
ALTER TABLE t DISABLE TRIGGER a, DISABLE TRIGGER b;
UPDATE t SET title = title RETURNING changed = now(), local = localtimestamp;
CREATE OR REPLACE TRIGGER d BEFORE UPDATE ON t FOR EACH ROW EXECUTE FUNCTION moddatetime(title);
UPDATE t SET title = title;
CREATE TRIGGER e AFTER INSERT ON t FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger();
INSERT INTO t VALUES (3);
SELECT suppress_redundant_updates_trigger();
DROP EXTENSION moddatetime;
DROP EXTENSION moddatetime CASCADE;
DROP TABLE t;
DROP FUNCTION say, skip, refuse, count_rows, next_id, touch, bump_other, add_row, run_argument, deeper, list, write_through, tidy, count_edit;
