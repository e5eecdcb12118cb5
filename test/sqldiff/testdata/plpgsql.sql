-- The PL/pgSQL language: variables, control flow, records, dynamic SQL and errors.
CREATE TABLE item (id int PRIMARY KEY, name varchar(8) NOT NULL, price numeric(6,2) CHECK (price >= 0));
INSERT INTO item VALUES (1, 'bolt', 0.5), (2, 'nut', 0.25), (3, 'screw', NULL);
CREATE TYPE pair AS (a int, b text);
CREATE DOMAIN positive AS int CHECK (VALUE > 0);

-- Variables, scopes and conversions.
CREATE FUNCTION scopes(n int) RETURNS text LANGUAGE plpgsql AS $$
<<outer_block>>
DECLARE
  x int := n * 2;
  y CONSTANT text NOT NULL DEFAULT 'y' || x;
  first ALIAS FOR $1;
BEGIN
  DECLARE
    x int := x + 1;
    n text = 'inner';
  BEGIN
    outer_block.x := outer_block.x + 100;
    RETURN concat_ws(' ', x, outer_block.x, y, n, scopes.n, first, $1);
  END;
END outer_block $$;
SELECT scopes(4), scopes(NULL);
CREATE FUNCTION conversions() RETURNS text LANGUAGE plpgsql AS $$
DECLARE
  i int := '42'::text;
  r int := 2.6;
  p item.price%TYPE := 1.005;
  q p%TYPE := 7;
  t text := 1.50;
  b bool := 1;
  d date := '2024-02-29';
BEGIN
  RETURN concat_ws(' ', i, r, p, q, t, b, d + 1, pg_typeof(q));
END $$;
SELECT conversions();
DO $$ DECLARE s varchar(3); BEGIN s := 'long'; END $$;
DO $$ DECLARE n int; BEGIN n := 'x'::text; END $$;
DO $$ DECLARE n smallint := 40000; BEGIN END $$;
DO $$ DECLARE n int NOT NULL := 1; BEGIN n := NULL; END $$;
DO $$ DECLARE n positive := 1; BEGIN n := n - 1; END $$;
DO $$ DECLARE n positive := 1; BEGIN RAISE NOTICE '%', pg_typeof(n); END $$;
DO $$ DECLARE n int; BEGIN n := id FROM item; END $$;
DO $$ DECLARE n int; BEGIN n := 1, 2; END $$;

-- Control flow.
CREATE FUNCTION flow(n int) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
  s text := '';
  k int := 0;
  a int[];
BEGIN
  FOR i IN 1..n LOOP s := s || i; END LOOP;
  s := s || ':' || found;
  FOR i IN REVERSE 10..1 BY 4 LOOP s := s || ' ' || i; END LOOP;
  FOR i IN 2147483646..2147483647 LOOP k := k + 1; END LOOP;
  WHILE k < 5 LOOP k := k + 1; CONTINUE WHEN k % 2 = 0; s := s || ' w' || k; END LOOP;
  <<rows>>
  FOR i IN 1..3 LOOP
    LOOP
      CONTINUE rows WHEN i = 1;
      EXIT rows WHEN i = 3;
      s := s || ' r' || i;
      EXIT;
    END LOOP;
  END LOOP rows;
  <<skipped>> BEGIN EXIT skipped; s := 'wrong'; END;
  CASE n WHEN 0, 1 THEN s := s || ' small'; WHEN 2 THEN NULL; ELSE s := s || ' large'; END CASE;
  IF n IS NULL THEN RETURN NULL; ELSIF n > 2 THEN s := s || ' >2'; ELSE s := s || ' <=2'; END IF;
  FOREACH k IN ARRAY ARRAY[[1, 2], [3, NULL]] LOOP s := s || ' e' || coalesce(k, 0); END LOOP;
  FOREACH a SLICE 1 IN ARRAY ARRAY[[1, 2], [3, 4]] LOOP s := s || ' ' || a::text; END LOOP;
  RETURN s;
END $$;
SELECT n, flow(n) FROM generate_series(0, 3) n ORDER BY n;
SELECT flow(NULL);
DO $$ BEGIN CASE WHEN false THEN NULL; END CASE; END $$;
DO $$ BEGIN FOR i IN 1..2 BY 0 LOOP END LOOP; END $$;
DO $$ DECLARE k int; BEGIN FOREACH k IN ARRAY NULL::int[] LOOP END LOOP; END $$;
DO $$ DECLARE k int; BEGIN FOREACH k IN ARRAY 1 LOOP END LOOP; END $$;
DO $$ DECLARE k int[]; BEGIN FOREACH k SLICE 2 IN ARRAY ARRAY[1] LOOP END LOOP; END $$;
CREATE FUNCTION fib(n int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
  IF n < 2 THEN RETURN n; END IF;
  RETURN fib(n - 1) + fib(n - 2);
END $$;
SELECT fib(12);
CREATE FUNCTION no_return() RETURNS int LANGUAGE plpgsql AS $$ BEGIN END $$;
SELECT no_return();

-- Records, rows and arrays.
CREATE FUNCTION records() RETURNS text LANGUAGE plpgsql AS $$
DECLARE
  r record;
  it item%ROWTYPE;
  p pair := ROW(1, 'one');
  ps pair[];
  m int[] := '{{1,2},{3,4}}';
  j jsonb;
  words text[];
  sums bigint[] := '{0}';
  x int;
  y text;
  s text;
BEGIN
  SELECT * INTO it FROM item WHERE id = 1;
  it.price := it.price * 3;
  r := it;
  s := concat_ws(' ', it, r.name, row_to_json(r));
  SELECT 1 AS u, 'v' AS name INTO r;
  r.u := r.u + 1;
  s := concat_ws(' ', s, r, r.name, to_jsonb(r));
  p.b := upper(p.b);
  ps[2] := p;
  ps[3].b := 'three';
  ps[2].a := 20;
  m[2][1] := '30';
  j['k'][0] := '5';
  FOR i IN 1..3 LOOP words := words || ('w' || i); words[i] := upper(words[i]); sums[i + 1] := sums[i] + i; END LOOP;
  sums[1] := -1;
  s := concat_ws(' ', s, words, sums, array_append(sums, NULL) || 7);
  s := concat_ws(' ', s, ps, m, j);
  FOREACH x, y IN ARRAY ps LOOP s := concat_ws(' ', s, x, y); END LOOP;
  SELECT * INTO it FROM item WHERE false;
  SELECT p.* INTO x, y;
  RETURN concat_ws(' ', s, it IS NULL, found, x, y);
END $$;
SELECT records();
DO $$ DECLARE r record; BEGIN RAISE NOTICE '%', r.x; END $$;
DO $$ DECLARE r record; BEGIN SELECT 1 AS x INTO r; r.y := 2; END $$;
DO $$ DECLARE r pg_namespace%ROWTYPE; BEGIN SELECT * INTO r FROM pg_namespace WHERE nspname = 'pg_catalog'; ASSERT r.oid = 11; END $$;
CREATE FUNCTION swap(p pair) RETURNS pair LANGUAGE plpgsql AS $$ BEGIN p.a := -p.a; RETURN p; END $$;
SELECT swap(ROW(1, 'x')), (swap(NULL)).*;
CREATE FUNCTION wrong_row() RETURNS pair LANGUAGE plpgsql AS $$ DECLARE r record; BEGIN SELECT 1, 2 INTO r; RETURN r; END $$;
SELECT wrong_row();

-- Queries and writes.
CREATE FUNCTION writes() RETURNS text LANGUAGE plpgsql AS $$
DECLARE
  it item := ROW(4, 'washer', 0.1);
  n bigint;
  total numeric;
  s text := '';
  r record;
BEGIN
  INSERT INTO item VALUES (it.*) RETURNING price INTO total;
  UPDATE item SET price = price + total WHERE price IS NOT NULL;
  GET DIAGNOSTICS n = ROW_COUNT;
  DELETE FROM item WHERE id = 99;
  s := concat_ws(' ', n, found);
  PERFORM FROM item WHERE id = it.id;
  s := concat_ws(' ', s, found, (SELECT sum(price) FROM item));
  FOR r IN UPDATE item SET name = upper(name) WHERE id = 4 RETURNING * LOOP s := s || ' ' || r.name; END LOOP;
  FOR n, total IN SELECT id, price FROM item ORDER BY id LOOP
    EXIT WHEN total IS NULL;
    s := concat_ws(' ', s, n, total);
  END LOOP;
  RETURN s;
END $$;
SELECT writes();
DO $$ DECLARE n int; BEGIN SELECT id INTO STRICT n FROM item; END $$;
DO $$ DECLARE n int; BEGIN SELECT id INTO STRICT n FROM item WHERE false; END $$;
DO $$ DECLARE n int; BEGIN UPDATE item SET name = name RETURNING id INTO n; END $$;
DO $$ DECLARE n int; BEGIN UPDATE item SET name = name INTO n; END $$;
DO $$ BEGIN SELECT 1; END $$;
DO $$ BEGIN PERFORM missing FROM item; END $$;
DO $$ DECLARE id int := 2; BEGIN PERFORM FROM item WHERE id = 1; END $$;
CREATE FUNCTION prefers_column(id int) RETURNS bigint LANGUAGE plpgsql AS $$
#variable_conflict use_column
BEGIN RETURN (SELECT count(*) FROM item WHERE id >= prefers_column.id); END $$;
CREATE FUNCTION prefers_variable(id int) RETURNS bigint LANGUAGE plpgsql AS $$
#variable_conflict use_variable
BEGIN RETURN (SELECT count(*) FROM item WHERE item.id = id); END $$;
SELECT prefers_column(2), prefers_variable(2);
CREATE VIEW cheap AS SELECT id, name FROM item WHERE price < 0.5;
DO $$ DECLARE price int := 100; BEGIN ASSERT (SELECT count(*) FROM cheap) = 2; END $$;
CREATE FUNCTION stable_write() RETURNS void LANGUAGE plpgsql STABLE AS $$ BEGIN DELETE FROM item; END $$;
SELECT stable_write();

-- Dynamic SQL and DDL.
CREATE FUNCTION dynamic(tbl text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
  n int;
  r record;
  s text;
  low int := 2;
BEGIN
  EXECUTE format('CREATE TABLE %I (k int PRIMARY KEY, v text); INSERT INTO %1$I VALUES (0, NULL)', tbl);
  EXECUTE format('INSERT INTO %I SELECT id, name || $2 FROM item WHERE id > $1', tbl) USING 1, '!';
  GET DIAGNOSTICS n := ROW_COUNT;
  EXECUTE 'SELECT count(*) FROM ' || quote_ident(tbl) INTO s;
  FOR r IN EXECUTE 'SELECT * FROM item WHERE id < $1 ORDER BY id' USING 3 LOOP s := s || ' ' || r.name; END LOOP;
  CREATE TEMP TABLE copied ON COMMIT DROP AS SELECT id FROM item WHERE id > low;
  EXECUTE '';
  RETURN concat_ws(' ', n, s, found, (SELECT count(*) FROM copied));
END $$;
SELECT dynamic('Made');
SELECT * FROM "Made" ORDER BY k;
DO $$ BEGIN EXECUTE NULL; END $$;
DO $$ BEGIN EXECUTE 'SELEC 1'; END $$;
DO $$ BEGIN EXECUTE 'SELECT $2' USING 1; END $$;
DO $$ BEGIN EXECUTE 'COMMIT'; END $$;
DO $$ BEGIN EXECUTE 'SELECT 1 INTO other'; END $$;
DO $$ BEGIN SAVEPOINT s; END $$;
DO $$
DECLARE t text;
BEGIN
  IF NOT EXISTS (SELECT FROM pg_type WHERE typname = 'plpgsql_mood') THEN
    CREATE TYPE plpgsql_mood AS ENUM ('low', 'high');
  END IF;
  ALTER TABLE item ADD COLUMN mood plpgsql_mood;
  UPDATE item SET mood = 'high' WHERE id = 1;
  FOR t IN SELECT tablename FROM pg_tables WHERE tablename = 'Made' AND schemaname = current_schema LOOP
    EXECUTE format('DROP TABLE %I', t);
  END LOOP;
  DROP TABLE IF EXISTS never_made;
END $$;
SELECT id, mood FROM item ORDER BY id;
SELECT * FROM "Made";

-- RAISE, handlers and diagnostics.
DO $$ BEGIN RAISE NOTICE '% is 100%% %', NULL, ARRAY[1]; RAISE WARNING 'w'; RAISE INFO 'i'; RAISE DEBUG 'd'; END $$;
DO $$ BEGIN RAISE 'plain %', 1 USING HINT = 'h', DETAIL = 'd'; END $$;
DO $$ BEGIN RAISE unique_violation; END $$;
DO $$ BEGIN RAISE SQLSTATE '40001' USING MESSAGE = 'not retried'; END $$;
DO $$ BEGIN RAISE USING ERRCODE = 'ZZ123'; END $$;
DO $$ BEGIN RAISE 'a' USING MESSAGE = 'b'; END $$;
DO $$ BEGIN RAISE 'a' USING ERRCODE = 'nonsense'; END $$;
DO $$ BEGIN RAISE; END $$;
DO $$ BEGIN ASSERT 1 > 2, 'wrong'; EXCEPTION WHEN OTHERS THEN NULL; END $$;
CREATE FUNCTION try(command text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
  step int := 0;
  state text; message text; detail text; hint text; tbl text; col text; con text;
BEGIN
  INSERT INTO item VALUES (50, 'undone', 1);
  step := 1;
  EXECUTE command;
  RAISE 'no error';
EXCEPTION
  WHEN division_by_zero OR SQLSTATE '22P02' THEN
    RETURN concat_ws('|', step, SQLSTATE, SQLERRM, (SELECT count(*) FROM item));
  WHEN integrity_constraint_violation OR raise_exception THEN
    GET STACKED DIAGNOSTICS state = RETURNED_SQLSTATE, message = MESSAGE_TEXT, detail = PG_EXCEPTION_DETAIL,
      hint = PG_EXCEPTION_HINT, tbl = TABLE_NAME, col = COLUMN_NAME, con = CONSTRAINT_NAME;
    RETURN concat_ws('|', state, message, detail, hint, tbl, col, con);
  WHEN undefined_table THEN
    RAISE;
END $$;
SELECT try('SELECT 1/0');
SELECT try('SELECT ''x''::int');
SELECT try('INSERT INTO item VALUES (1, ''again'')');
SELECT try('INSERT INTO item VALUES (60, NULL)');
SELECT try('UPDATE item SET price = -1 WHERE id = 1');
SELECT try('CREATE TABLE undone (a int)');
SELECT try('SELECT * FROM undone');
SELECT try('SELECT nothing()');
SELECT count(*) FROM item;
CREATE FUNCTION inner_context() RETURNS text LANGUAGE plpgsql AS $$
DECLARE c text;
BEGIN
  GET DIAGNOSTICS c = PG_CONTEXT;
  RAISE '%', c;
END $$;
CREATE FUNCTION middle_context(int, text) RETURNS text LANGUAGE sql AS $$ SELECT 1; SELECT inner_context() $$;
CREATE FUNCTION outer_context() RETURNS text[] LANGUAGE plpgsql AS $$
DECLARE c text;
BEGIN
  PERFORM middle_context(1, 'x');
EXCEPTION WHEN OTHERS THEN
  GET STACKED DIAGNOSTICS c = PG_EXCEPTION_CONTEXT;
  RETURN ARRAY[SQLERRM, c];
END $$;
SELECT outer_context();
BEGIN;
SELECT try('SELECT 1/0');
SAVEPOINT s;
SELECT try('SELECT nothing()');
ROLLBACK TO s;
SELECT count(*) FROM item;
COMMIT;

-- Additional checks.
SET plpgsql.extra_warnings = 'all';
CREATE FUNCTION sloppy(n int) RETURNS int LANGUAGE plpgsql AS $$ DECLARE n int; BEGIN SELECT id, 0 INTO n FROM item ORDER BY id; RETURN n; END $$;
SELECT sloppy(0);
SET plpgsql.extra_errors = 'too_many_rows, shadowed_variables';
SELECT sloppy(0);
CREATE FUNCTION hides(n int) RETURNS void LANGUAGE plpgsql AS $$ DECLARE n int; BEGIN END $$;
RESET plpgsql.extra_errors;
RESET plpgsql.extra_warnings;
SELECT sloppy(0);

-- Errors in a body are found when it is created.
DO $$ BEGIN x := 1; END $$;
DO $$ BEGIN IF true THEN END; END $$;
DO $$ BEGIN PERFORM 1 +; END $$;
DO $$ DECLARE a int; a text; BEGIN END $$;
DO $$ DECLARE a CONSTANT int := 1; BEGIN a := 2; END $$;
DO $$ DECLARE a int NOT NULL; BEGIN END $$;
DO $$ BEGIN EXIT; END $$;
DO $$ <<b>> BEGIN CONTINUE b; END $$;
DO $$ <<a>> BEGIN END b $$;
DO $$ BEGIN RETURN 1; END $$;
DO $$ BEGIN RETURN NEXT 1; END $$;
DO $$ BEGIN RAISE '% %', 1; END $$;
DO $$ BEGIN EXCEPTION WHEN no_such_condition THEN NULL; END $$;
DO $$ BEGIN FOR r IN SELECT 1 LOOP END LOOP; END $$;
DO $$ DECLARE n int; BEGIN GET DIAGNOSTICS n = MESSAGE_TEXT; END $$;
DO LANGUAGE sql $$ SELECT 1 $$;
CREATE FUNCTION broken() RETURNS int LANGUAGE plpgsql AS $$ DECLARE a no_such_type; BEGIN END $$;
CREATE FUNCTION broken() RETURNS int LANGUAGE plpgsql AS $$ BEGIN RETURN; END $$;
CREATE FUNCTION broken(OUT a int) LANGUAGE plpgsql AS $$ BEGIN RETURN 1; END $$;
CREATE FUNCTION broken() RETURNS int LANGUAGE sql AS $$ SELECT 1; SELECT missing FROM item $$;
CREATE FUNCTION broken() RETURNS int LANGUAGE sql AS $$ SELECT name FROM item $$;
CREATE FUNCTION broken() RETURNS pair LANGUAGE sql AS $$ SELECT 1 $$;
SET check_function_bodies = off;
CREATE FUNCTION broken() RETURNS int LANGUAGE plpgsql AS $$ BEGIN RETURN; END $$;
RESET check_function_bodies;
SELECT broken();
