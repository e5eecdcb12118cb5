-- How triggers are defined, shown and dropped, and which privileges they need.
CREATE FUNCTION pass() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN NEW; END $$;
CREATE FUNCTION plain() RETURNS int LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION is_big(int) RETURNS bool LANGUAGE plpgsql AS $$ DECLARE n int := $1; BEGIN RETURN n > 9; END $$;
CREATE TYPE mood AS ENUM ('sad', 'glad');
CREATE TABLE t (id int PRIMARY KEY, a int, "B" text, g int GENERATED ALWAYS AS (a + 1) STORED);
CREATE VIEW v AS SELECT id FROM t;
CREATE MATERIALIZED VIEW m AS SELECT 1 AS one;

-- What is refused.
CREATE TRIGGER x AFTER INSERT ON nothing EXECUTE FUNCTION pass();
CREATE TRIGGER x AFTER INSERT ON m EXECUTE FUNCTION pass();
CREATE TRIGGER x AFTER INSERT ON t EXECUTE FUNCTION nothing();
CREATE TRIGGER x AFTER INSERT ON t EXECUTE FUNCTION plain();
CREATE TRIGGER x AFTER INSERT OR INSERT ON t EXECUTE FUNCTION pass();
CREATE TRIGGER x AFTER UPDATE OF nothing ON t EXECUTE FUNCTION pass();
CREATE TRIGGER x AFTER UPDATE OF a, a ON t EXECUTE FUNCTION pass();
CREATE TRIGGER x AFTER TRUNCATE ON t FOR EACH ROW EXECUTE FUNCTION pass();
CREATE TRIGGER x INSTEAD OF INSERT ON t FOR EACH ROW EXECUTE FUNCTION pass();
CREATE TRIGGER x BEFORE INSERT ON v FOR EACH ROW EXECUTE FUNCTION pass();
CREATE TRIGGER x BEFORE TRUNCATE ON v EXECUTE FUNCTION pass();
CREATE TRIGGER x INSTEAD OF INSERT ON v EXECUTE FUNCTION pass();
CREATE TRIGGER x INSTEAD OF UPDATE OF id ON v FOR EACH ROW EXECUTE FUNCTION pass();
CREATE TRIGGER x INSTEAD OF UPDATE ON v FOR EACH ROW WHEN (true) EXECUTE FUNCTION pass();
CREATE TRIGGER x AFTER INSERT ON t FOR EACH ROW WHEN (OLD.a > 0) EXECUTE FUNCTION pass();
CREATE TRIGGER x AFTER DELETE ON t FOR EACH ROW WHEN (NEW.a > 0) EXECUTE FUNCTION pass();
CREATE TRIGGER x AFTER UPDATE ON t WHEN (NEW.a > 0) EXECUTE FUNCTION pass();
CREATE TRIGGER x AFTER UPDATE ON t FOR EACH ROW WHEN (a > 0) EXECUTE FUNCTION pass();
CREATE TRIGGER x AFTER UPDATE ON t FOR EACH ROW WHEN (NEW.a) EXECUTE FUNCTION pass();
CREATE TRIGGER x AFTER UPDATE ON t FOR EACH ROW WHEN (EXISTS (SELECT)) EXECUTE FUNCTION pass();
CREATE TRIGGER x AFTER UPDATE ON t FOR EACH ROW WHEN (count(*) > 0) EXECUTE FUNCTION pass();
CREATE TRIGGER x BEFORE UPDATE ON t FOR EACH ROW WHEN (NEW.g > 0) EXECUTE FUNCTION pass();
CREATE TRIGGER x BEFORE UPDATE ON t FOR EACH ROW WHEN (NEW IS NOT NULL) EXECUTE FUNCTION pass();
CREATE TRIGGER x BEFORE INSERT ON t REFERENCING NEW TABLE n EXECUTE FUNCTION pass();
CREATE TRIGGER x AFTER INSERT ON t REFERENCING OLD TABLE o EXECUTE FUNCTION pass();
CREATE TRIGGER x AFTER INSERT ON t REFERENCING NEW ROW n EXECUTE FUNCTION pass();
CREATE TRIGGER x AFTER INSERT OR UPDATE ON t REFERENCING NEW TABLE n EXECUTE FUNCTION pass();
CREATE TRIGGER x AFTER UPDATE ON t REFERENCING NEW TABLE n OLD TABLE n EXECUTE FUNCTION pass();
CREATE CONSTRAINT TRIGGER x BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION pass();
CREATE OR REPLACE CONSTRAINT TRIGGER x AFTER INSERT ON t FOR EACH ROW EXECUTE FUNCTION pass();
ALTER TRIGGER x ON t RENAME TO y;
ALTER TABLE t DISABLE TRIGGER x;
COMMENT ON TRIGGER x ON t IS 'none';
DROP TRIGGER x ON t;
DROP TRIGGER IF EXISTS x ON t;
DROP TRIGGER IF EXISTS x ON nothing;

-- The catalogs follow renames.
CREATE TRIGGER one BEFORE INSERT OR UPDATE OF "B", a OR DELETE ON t FOR EACH ROW EXECUTE FUNCTION pass(1, 2.5, 'it''s', word, select);
CREATE TRIGGER "Two" AFTER UPDATE ON t FOR EACH ROW WHEN (OLD.a <> NEW.a AND is_big(NEW.a) OR NEW."B" = 'glad'::mood::text) EXECUTE FUNCTION pass();
CREATE TRIGGER three AFTER UPDATE ON t FOR EACH ROW WHEN (OLD.* IS DISTINCT FROM NEW.*) EXECUTE FUNCTION pass();
CREATE TRIGGER four AFTER UPDATE ON t REFERENCING NEW TABLE n OLD TABLE "O" EXECUTE FUNCTION pass();
CREATE CONSTRAINT TRIGGER five AFTER DELETE ON t INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION pass();
CREATE TRIGGER six BEFORE TRUNCATE ON t EXECUTE FUNCTION pass();
CREATE TRIGGER seven INSTEAD OF UPDATE ON v FOR EACH ROW EXECUTE FUNCTION pass();
CREATE TRIGGER one AFTER INSERT ON t EXECUTE FUNCTION pass();
CREATE OR REPLACE TRIGGER five AFTER INSERT ON t EXECUTE FUNCTION pass();
ALTER TABLE t ADD CONSTRAINT five CHECK (true);
ALTER TABLE t DROP CONSTRAINT five;
ALTER TRIGGER six ON t RENAME TO one;
ALTER TRIGGER six ON t RENAME TO last;
COMMENT ON TRIGGER last ON t IS 'the last one';
ALTER TABLE t RENAME a TO amount;
ALTER TABLE t ENABLE REPLICA TRIGGER four;
ALTER FUNCTION pass RENAME TO go_on;
ALTER TABLE t ADD COLUMN serial serial;
SELECT tgname, tgrelid::regclass::text, tgfoid::regproc::text, tgtype, tgenabled, tgisinternal, tgconstraint <> 0, tgdeferrable, tginitdeferred,
  tgnargs, tgattr, tgargs, tgqual IS NULL, tgoldtable, tgnewtable, obj_description(oid, 'pg_trigger')
FROM pg_trigger ORDER BY tgname;
SELECT pg_get_triggerdef(oid), pg_get_triggerdef(oid, true) FROM pg_trigger ORDER BY tgname;
SELECT conname, contype, condeferrable, condeferred, pg_get_constraintdef(oid) FROM pg_constraint WHERE contype = 't';
SELECT relname, relhastriggers FROM pg_class WHERE relname IN ('t', 'v', 'm') ORDER BY relname;
SELECT trigger_name::text, event_manipulation::text, event_object_table::text, action_order::int, action_condition::text, action_statement::text,
  action_orientation::text, action_timing::text, action_reference_old_table::text, action_reference_new_table::text
FROM information_schema.triggers ORDER BY 1, 2;
SELECT trigger_name::text, event_object_column::text FROM information_schema.triggered_update_columns ORDER BY 1, 2;

-- Dependencies.
ALTER TABLE t ALTER "B" TYPE varchar(5);
ALTER TABLE t DROP "B";
DROP TYPE mood;
DROP FUNCTION is_big;
DROP FUNCTION go_on;
BEGIN;
DROP TYPE mood CASCADE;
ROLLBACK;
DROP FUNCTION is_big CASCADE;
ALTER TABLE t DROP "B" CASCADE;
SELECT tgname FROM pg_trigger ORDER BY tgname;
DROP FUNCTION go_on CASCADE;
SELECT count(*) FROM pg_trigger;
DROP VIEW v;
DROP MATERIALIZED VIEW m;
DROP TABLE t;
DROP TYPE mood;
DROP FUNCTION plain;

-- Creating a trigger needs TRIGGER and EXECUTE. Firing it needs neither.
CREATE ROLE tg_owner;
CREATE ROLE tg_user;
CREATE SCHEMA tg AUTHORIZATION tg_owner;
GRANT ALL ON SCHEMA tg TO PUBLIC;
SET search_path = tg;
CREATE TABLE vault (secret text);
SET ROLE tg_owner;
CREATE TABLE parent (id int PRIMARY KEY);
CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES parent ON DELETE CASCADE);
INSERT INTO parent VALUES (1), (2), (3);
INSERT INTO child VALUES (1, 1), (2, 2), (3, 3);
GRANT SELECT, DELETE ON parent TO tg_user;
CREATE FUNCTION who() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE NOTICE '% as %', TG_WHEN, current_user; RETURN OLD; END $$;
CREATE FUNCTION peek() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM FROM vault; RETURN OLD; END $$;
REVOKE EXECUTE ON FUNCTION who FROM PUBLIC;
SET ROLE tg_user;
CREATE TRIGGER x BEFORE DELETE ON parent EXECUTE FUNCTION peek();
SET ROLE tg_owner;
GRANT TRIGGER ON parent TO tg_user;
SET ROLE tg_user;
CREATE TRIGGER x BEFORE INSERT ON parent EXECUTE FUNCTION who();
CREATE TRIGGER x BEFORE INSERT ON parent EXECUTE FUNCTION peek();
ALTER TRIGGER x ON parent RENAME TO y;
ALTER TABLE parent DISABLE TRIGGER x;
DROP TRIGGER x ON parent;
SET session_replication_role = replica;

-- The BEFORE triggers of a cascade run as the child's owner, with no more than that role's privileges.
SET ROLE tg_owner;
CREATE TRIGGER a BEFORE DELETE ON child FOR EACH ROW EXECUTE FUNCTION who();
CREATE TRIGGER b AFTER DELETE ON child FOR EACH ROW EXECUTE FUNCTION who();
SET ROLE tg_user;
DELETE FROM parent WHERE id = 1;
SET ROLE tg_owner;
CREATE TRIGGER c BEFORE DELETE ON child FOR EACH ROW EXECUTE FUNCTION peek();
SET ROLE tg_user;
DELETE FROM parent WHERE id = 2;
RESET ROLE;
GRANT SELECT ON vault TO tg_owner;
SET ROLE tg_user;
DELETE FROM parent WHERE id = 2;
SET ROLE tg_owner;
CREATE OR REPLACE TRIGGER c AFTER DELETE ON child FOR EACH ROW EXECUTE FUNCTION peek();
SET ROLE tg_user;
DELETE FROM parent WHERE id = 3;

-- A trigger sees no row that a policy hides, and policies check the row that the triggers have made.
SET ROLE tg_owner;
CREATE TABLE notes (id int PRIMARY KEY, author text, body text, edits int DEFAULT 0);
INSERT INTO notes VALUES (1, 'tg_owner', 'secret'), (2, 'tg_user', 'open');
ALTER TABLE notes ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON notes USING (author = current_user);
GRANT SELECT, INSERT, DELETE, UPDATE (body) ON notes TO tg_user;
CREATE FUNCTION sign() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN IF NEW.body = 'give' THEN NEW.author := 'tg_owner'; END IF; NEW.edits := NEW.edits + 1; RETURN NEW; END $$;
CREATE FUNCTION tell() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE NOTICE 'old body: %', OLD.body; RETURN coalesce(NEW, OLD); END $$;
CREATE TRIGGER sign BEFORE INSERT OR UPDATE ON notes FOR EACH ROW EXECUTE FUNCTION sign();
SET ROLE tg_user;
UPDATE notes SET body = 'new' RETURNING *;
UPDATE notes SET body = 'give';
INSERT INTO notes VALUES (3, 'tg_user', 'give');
SET ROLE tg_owner;
CREATE TRIGGER tell BEFORE UPDATE OR DELETE ON notes FOR EACH ROW EXECUTE FUNCTION tell();
SET ROLE tg_user;
UPDATE notes SET body = 'newer' RETURNING *;
UPDATE notes SET body = 'give';
INSERT INTO notes VALUES (1, 'tg_user', 'mine') ON CONFLICT (id) DO UPDATE SET body = excluded.body;
INSERT INTO notes VALUES (2, 'tg_user', 'mine') ON CONFLICT (id) DO UPDATE SET body = excluded.body RETURNING *;
INSERT INTO notes VALUES (2, 'tg_user', 'mine') ON CONFLICT (id) DO UPDATE SET body = 'give';
DELETE FROM notes;
RESET ROLE;
RESET search_path;
SET client_min_messages = warning;
DROP SCHEMA tg CASCADE;
RESET client_min_messages;
DROP ROLE tg_owner, tg_user;
