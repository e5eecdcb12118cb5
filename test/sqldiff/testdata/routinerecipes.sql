-- Idioms that applications commonly use in their functions and triggers.
CREATE SCHEMA recipes;
SET search_path = recipes;
CREATE TABLE people (id int PRIMARY KEY, name varchar(8), tags text[]);
CREATE TABLE former (LIKE people);
INSERT INTO people VALUES (1, 'Ada', '{x}'), (2, 'Bob', NULL);

-- An argument can be a CASE without ELSE.
CREATE FUNCTION same(x int) RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN x; END';
SELECT same(CASE WHEN id = 1 THEN id END), pg_typeof(CASE WHEN id = 1 THEN id END) FROM people ORDER BY id;
SELECT same(coalesce(CASE id WHEN 1 THEN 5 END, 0)) FROM people ORDER BY id;

-- The whole row of a table can pass through an array, a window function or a subquery.
CREATE FUNCTION name_of(p people) RETURNS text LANGUAGE sql AS 'SELECT p.name';
CREATE FUNCTION names_of(list people[]) RETURNS text LANGUAGE sql AS $$ SELECT string_agg(name, ',' ORDER BY id) FROM unnest(list) $$;
CREATE FUNCTION everyone() RETURNS people[] LANGUAGE sql AS 'SELECT array_agg(p ORDER BY id) FROM people p';
SELECT names_of(array_agg(p)) FROM people p;
SELECT names_of(ARRAY(SELECT p FROM people p)), everyone()::text;
SELECT name_of(CASE WHEN id = 1 THEN p END), name_of(lag(p) OVER (ORDER BY id)), names_of(ARRAY[p]) FROM people p ORDER BY id;
SELECT * FROM unnest(ARRAY(SELECT p FROM people p)::people[]) ORDER BY id;
SELECT id FROM people p WHERE (ARRAY[p]::people[])[1].name = 'Bob' AND (coalesce(p, NULL)::people).id = 2;
CREATE FUNCTION accepts_other_rows() RETURNS bool LANGUAGE plpgsql AS $$
BEGIN
  RETURN (SELECT count(coalesce(x, NULL)::people) > 0 FROM (SELECT id, tags FROM people) x);
EXCEPTION WHEN cannot_coerce THEN
  RETURN false;
END $$;
SELECT accepts_other_rows();
CREATE FUNCTION last_name() RETURNS text LANGUAGE plpgsql AS $$
DECLARE
  list people[];
BEGIN
  SELECT array_agg(p ORDER BY id) INTO list FROM people p;
  RETURN list[cardinality(list)].name;
END $$;
SELECT last_name();

-- A star in VALUES stands for the fields of its row.
CREATE FUNCTION keep_history() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  EXECUTE format('INSERT INTO %I VALUES ($1.*)', TG_ARGV[0]) USING OLD;
  INSERT INTO former VALUES ((NEW).*), (OLD.*);
  RETURN NULL;
END $$;
CREATE TRIGGER history AFTER UPDATE ON people FOR EACH ROW EXECUTE FUNCTION keep_history(former);
UPDATE people SET name = 'Eve' WHERE id = 1;
CREATE FUNCTION retire(people) RETURNS int LANGUAGE sql AS 'INSERT INTO former VALUES ($1.*) RETURNING id';
SELECT retire((3, 'Cy', NULL));
--! multi
CREATE FUNCTION retire_twice(p people) RETURNS int LANGUAGE sql
BEGIN ATOMIC INSERT INTO former SELECT p.*; INSERT INTO former VALUES (p.*) RETURNING id; END;
--! end
SELECT retire_twice((4, 'Di', NULL));
MERGE INTO former f USING people p ON f.id = p.id WHEN NOT MATCHED THEN INSERT VALUES (p.*);
SELECT * FROM former ORDER BY id, name;
SELECT v.* FROM people p, LATERAL (VALUES (0, p.*)) v ORDER BY 2;
INSERT INTO former VALUES (nobody.*);

-- An audit trigger records the client's statement.
CREATE TABLE audit (statement text);
CREATE FUNCTION record_statement() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  INSERT INTO audit VALUES (rtrim(current_query(), ';'));
  RETURN NULL;
END $$;
CREATE TRIGGER audit AFTER DELETE ON former EXECUTE FUNCTION record_statement();
DELETE FROM former WHERE id = 2;
DELETE FROM former WHERE id = 3;
SELECT * FROM audit ORDER BY 1;

-- TRUNCATE runs no actions of foreign keys, so it fires no DELETE or UPDATE triggers.
CREATE TABLE teams (id int PRIMARY KEY, parent int REFERENCES teams ON DELETE SET NULL);
CREATE TABLE members (id int PRIMARY KEY, team int REFERENCES teams ON DELETE CASCADE);
CREATE TRIGGER audit AFTER UPDATE ON teams EXECUTE FUNCTION record_statement();
CREATE TRIGGER audit AFTER DELETE ON members EXECUTE FUNCTION record_statement();
INSERT INTO teams VALUES (1, NULL), (2, 1);
INSERT INTO members VALUES (1, 1);
BEGIN;
TRUNCATE teams, members, audit;
SELECT (SELECT count(*) FROM members), count(*) FROM audit;
ROLLBACK;
CREATE TRIGGER emptied AFTER TRUNCATE ON members EXECUTE FUNCTION record_statement();
TRUNCATE members, teams, audit;
SELECT * FROM audit;

-- The keys of a large table are not checked against a table that TRUNCATE has yet to empty.
CREATE TABLE badges (team int REFERENCES teams);
INSERT INTO teams SELECT generate_series(1, 4200);
INSERT INTO badges VALUES (1);
TRUNCATE teams, members, badges;

-- hashtext turns a name into the key of an advisory lock.
SELECT pg_try_advisory_xact_lock(hashtext('jobs')), hashtext('größe'), hashtext(NULL);
SELECT hashtext(s), hashtextextended(s, 0), hashtextextended(s, -5000000000)
FROM generate_series(0, 25) n, left('abcdefghijklmnopqrstuvwxyz', n) s ORDER BY n;

RESET search_path;
SET client_min_messages = warning;
DROP SCHEMA recipes CASCADE;
RESET client_min_messages;
