-- What routines return: sets, output parameters, cursors and the transactions of procedures.
CREATE TABLE job (id int PRIMARY KEY, state text NOT NULL DEFAULT 'new');
INSERT INTO job SELECT generate_series(1, 5);

-- Sets and output parameters.
CREATE FUNCTION numbers(n int) RETURNS SETOF int LANGUAGE plpgsql STRICT AS $$
BEGIN
  FOR i IN 1..n LOOP RETURN NEXT i; END LOOP;
  RETURN QUERY SELECT id * 10 FROM job WHERE id <= n ORDER BY id;
  IF NOT found THEN RETURN; END IF;
  RETURN QUERY EXECUTE 'SELECT $1' USING -n;
END $$;
SELECT * FROM numbers(2) WITH ORDINALITY;
SELECT numbers(0), numbers(NULL);
SELECT id, n FROM job, numbers(id) n WHERE id < 3 ORDER BY 1, 2;
CREATE FUNCTION jobs() RETURNS SETOF job LANGUAGE plpgsql STABLE AS $$
DECLARE j job;
BEGIN
  FOR j IN SELECT * FROM job WHERE id < 3 ORDER BY id LOOP j.state := 'seen'; RETURN NEXT j; END LOOP;
  RETURN NEXT NULL;
  RETURN QUERY SELECT * FROM job WHERE id = 5;
END $$;
SELECT * FROM jobs();
SELECT jobs();
CREATE FUNCTION squares(n int) RETURNS TABLE (i int, square bigint) LANGUAGE plpgsql AS $$
BEGIN
  FOR k IN 1..n LOOP i := k; square := k * k; RETURN NEXT; END LOOP;
  IF n = 0 THEN RETURN QUERY SELECT 1, 1; END IF;
END $$;
SELECT * FROM squares(3);
SELECT * FROM squares(0);
CREATE FUNCTION divide(a int, INOUT b int, OUT rest int) LANGUAGE plpgsql AS $$ BEGIN rest := a % b; b := a / b; END $$;
SELECT divide(7, 2), (divide(9, 4)).rest, d.* FROM divide(1, 1) d;
CREATE FUNCTION anonymous() RETURNS SETOF record LANGUAGE plpgsql AS $$ BEGIN RETURN NEXT (1, 'a'::text); RETURN QUERY SELECT 2, 'b'::text; END $$;
SELECT * FROM anonymous() AS t (n int, s text);
SELECT * FROM anonymous() AS t (n int, s int);
CREATE FUNCTION twice(x anyelement) RETURNS anyarray LANGUAGE plpgsql AS $$
DECLARE y x%TYPE := x; result ALIAS FOR $0;
BEGIN result := ARRAY[x, y]; RETURN result; END $$;
SELECT twice(1), twice('a'::text), twice(1.5);

-- SQL bodies.
CREATE FUNCTION claim(state text) RETURNS job LANGUAGE sql AS $$
  UPDATE job SET state = 'idle' WHERE state = claim.state;
  UPDATE job SET state = $1 WHERE id = (SELECT min(id) FROM job WHERE state = 'new') RETURNING *;
$$;
SELECT * FROM claim('running');
SELECT claim('running');
CREATE FUNCTION first_in(wanted text) RETURNS bigint LANGUAGE sql STABLE AS $$ SELECT id FROM job WHERE state = wanted ORDER BY id $$;
SELECT first_in('new'), first_in('none');
CREATE FUNCTION whole_rows() RETURNS SETOF job LANGUAGE sql AS $$ SELECT job FROM job WHERE id > 3 ORDER BY id $$;
SELECT * FROM whole_rows();
CREATE FUNCTION state_of(j job) RETURNS text LANGUAGE sql AS $$ SELECT 1; SELECT j.state || $1.id $$;
SELECT state_of(job) FROM job ORDER BY id;
CREATE FUNCTION factorial_of(n int) RETURNS numeric LANGUAGE sql AS $$ SELECT CASE WHEN n < 2 THEN 1 ELSE n * factorial_of(n - 1) END $$;
SELECT factorial_of(20);
CREATE FUNCTION reset_jobs() RETURNS void LANGUAGE sql AS $$ UPDATE job SET state = 'new' $$;
SELECT reset_jobs();

-- Cursors.
CREATE FUNCTION walk() RETURNS text LANGUAGE plpgsql AS $$
DECLARE
  between_ids SCROLL CURSOR (low int, high int) FOR SELECT id FROM job WHERE id BETWEEN low AND high ORDER BY id;
  loose refcursor;
  n int;
  s text := '';
BEGIN
  FOR r IN between_ids(high := 3, low := 2) LOOP s := s || r.id; END LOOP;
  OPEN between_ids(1, 5);
  FETCH LAST FROM between_ids INTO n; s := s || ' ' || n;
  FETCH PRIOR FROM between_ids INTO n; s := s || ' ' || n;
  FETCH RELATIVE -2 FROM between_ids INTO n; s := s || ' ' || n;
  MOVE FORWARD ALL IN between_ids;
  GET DIAGNOSTICS n = ROW_COUNT; s := s || ' ' || n;
  MOVE BACKWARD 2 IN between_ids;
  FETCH between_ids INTO n; s := s || ' ' || n;
  FETCH between_ids INTO n; s := concat_ws(' ', s, n, found);
  FETCH ABSOLUTE 2 FROM between_ids INTO n; s := s || ' ' || n;
  CLOSE between_ids;
  OPEN loose FOR EXECUTE 'SELECT $1 + 1' USING n;
  FETCH loose INTO n;
  CLOSE loose;
  RETURN s || ' ' || n;
END $$;
SELECT walk();
DO $$ DECLARE c CURSOR FOR SELECT 1; BEGIN OPEN c; OPEN c; END $$;
DO $$ DECLARE c refcursor; n int; BEGIN FETCH c INTO n; END $$;
DO $$ DECLARE c refcursor := 'gone'; BEGIN CLOSE c; END $$;
DO $$ DECLARE c NO SCROLL CURSOR FOR SELECT 1; BEGIN OPEN c; MOVE c; MOVE PRIOR FROM c; END $$;
DO $$ DECLARE c CURSOR (a int) FOR SELECT a; BEGIN OPEN c; END $$;
DO $$ DECLARE c CURSOR FOR SELECT 1; BEGIN FOR r IN c LOOP CLOSE c; END LOOP; END $$;
CREATE FUNCTION open_jobs(c refcursor) RETURNS refcursor LANGUAGE plpgsql AS $$
BEGIN OPEN c SCROLL FOR SELECT * FROM job ORDER BY id; RETURN c; END $$;
BEGIN;
SELECT open_jobs('kept');
DELETE FROM job WHERE id = 2;
FETCH 2 FROM kept;
MOVE kept;
FETCH BACKWARD ALL FROM kept;
SAVEPOINT s;
SELECT open_jobs('undone');
ROLLBACK TO s;
FETCH ALL FROM kept;
CLOSE undone;
ROLLBACK;
CLOSE kept;

-- Procedures.
CREATE PROCEDURE add_one(INOUT n int, OUT note text, step int DEFAULT 1) LANGUAGE plpgsql AS $$ BEGIN n := n + step; note := 'now ' || n; END $$;
CALL add_one(1, NULL);
--! bind int4=5
CALL add_one($1, NULL, step => 10);
DO $$ DECLARE a bigint := 1; b int := 1; t text; BEGIN CALL add_one(b, t); CALL add_one(note => t, n => b); ASSERT (b, t) = (3, 'now 3'); END $$;
DO $$ DECLARE t text; BEGIN CALL add_one(1, t); END $$;
CREATE PROCEDURE count_jobs(OUT n bigint) LANGUAGE sql AS $$ SELECT count(*) FROM job $$;
CALL count_jobs(NULL);
CREATE PROCEDURE in_batches(fail bool) LANGUAGE plpgsql AS $$
DECLARE r record;
BEGIN
  FOR r IN SELECT id FROM job ORDER BY id LOOP
    UPDATE job SET state = 'batch ' || fail WHERE id = r.id;
    IF r.id = 2 THEN ROLLBACK; ELSIF r.id = 4 AND fail THEN RAISE 'stopped'; ELSE COMMIT; END IF;
  END LOOP;
END $$;
CALL in_batches(false);
DO $$ BEGIN CALL in_batches(true); END $$;
SELECT * FROM job ORDER BY id;
BEGIN;
CALL in_batches(false);
ROLLBACK;
DO $$ BEGIN EXECUTE 'CALL in_batches(false)'; END $$;
DO $$ BEGIN COMMIT; EXCEPTION WHEN division_by_zero THEN NULL; END $$;
CREATE FUNCTION commits() RETURNS void LANGUAGE plpgsql AS $$ BEGIN COMMIT; END $$;
SELECT commits();
DO $$ BEGIN PERFORM commits(); END $$;
DO $$
BEGIN
  COMMIT;
  SET TRANSACTION ISOLATION LEVEL REPEATABLE READ;
  COMMIT AND CHAIN;
  ASSERT current_setting('transaction_isolation') = 'repeatable read';
  ROLLBACK;
  ASSERT current_setting('transaction_isolation') = 'read committed';
END $$;

-- SET clauses.
CREATE FUNCTION with_zone(command text) RETURNS text LANGUAGE plpgsql SET timezone = 'Asia/Tokyo' AS $$
BEGIN EXECUTE command; RETURN '2024-01-01 00:00Z'::timestamptz::text; END $$;
SET timezone = 'UTC';
SELECT with_zone(''), current_setting('timezone');
BEGIN;
SELECT with_zone('SET LOCAL timezone = ''Europe/Paris''');
SHOW timezone;
SELECT with_zone('SET timezone = ''Europe/Rome''');
SHOW timezone;
ROLLBACK;
SHOW timezone;
SELECT with_zone('SELECT 1/0');
SHOW timezone;
