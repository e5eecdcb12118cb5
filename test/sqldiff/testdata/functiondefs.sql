-- Defining, changing and dropping functions, procedures and aggregates, and what the catalog shows.
CREATE FUNCTION plus(a int, b int DEFAULT 1) RETURNS int LANGUAGE sql IMMUTABLE STRICT AS 'SELECT a + b';
CREATE FUNCTION plus(a int, b int) RETURNS int LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION wrong() RETURNS int AS 'SELECT 1';
CREATE FUNCTION wrong() RETURNS int LANGUAGE sql;
CREATE FUNCTION wrong() LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION wrong() RETURNS int LANGUAGE sql AS 'SELECT 1', 'b';
CREATE FUNCTION wrong() RETURNS int LANGUAGE sql AS 'SELECT 1' RETURN 1;
CREATE FUNCTION wrong() RETURNS int LANGUAGE plpgsql RETURN 1;
CREATE FUNCTION wrong() RETURNS int LANGUAGE cobol AS '';
CREATE FUNCTION wrong() RETURNS int LANGUAGE sql STABLE IMMUTABLE AS 'SELECT 1';
CREATE FUNCTION wrong() RETURNS int LANGUAGE sql COST 0 AS 'SELECT 1';
CREATE FUNCTION wrong() RETURNS int LANGUAGE sql ROWS 5 AS 'SELECT 1';
CREATE FUNCTION wrong() RETURNS int LANGUAGE sql PARALLEL maybe AS 'SELECT 1';
CREATE FUNCTION wrong() RETURNS int LANGUAGE sql SET no_such = 1 AS 'SELECT 1';
CREATE FUNCTION wrong(a nothing) RETURNS int LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION wrong(a int, a int) RETURNS int LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION wrong(a int DEFAULT 1, b int) RETURNS int LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION wrong(OUT a int DEFAULT 1) LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION wrong(a int DEFAULT now()) RETURNS int LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION wrong(VARIADIC a int) RETURNS int LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION wrong(VARIADIC a int[], b int) RETURNS int LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION wrong(SETOF int) RETURNS int LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION wrong(OUT a int) RETURNS text LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION wrong(OUT a int) RETURNS TABLE (b int) LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION wrong(int) RETURNS anyelement LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION wrong(anyelement) RETURNS anycompatible LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION wrong(x anyelement) RETURNS int RETURN 1;
CREATE FUNCTION wrong() RETURNS trigger LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION wrong(record) RETURNS int LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION wrong() RETURNS int RETURN nothing;
CREATE PROCEDURE wrong() LANGUAGE sql STRICT AS 'SELECT 1';
CREATE FUNCTION nowhere.wrong() RETURNS int LANGUAGE sql AS 'SELECT 1';

-- A replacement must keep what callers depend on.
CREATE OR REPLACE FUNCTION plus(a int, b int DEFAULT 1) RETURNS bigint LANGUAGE sql AS 'SELECT 1';
CREATE OR REPLACE FUNCTION plus(x int, b int DEFAULT 1) RETURNS int LANGUAGE sql AS 'SELECT 1';
CREATE OR REPLACE FUNCTION plus(a int, b int) RETURNS int LANGUAGE sql AS 'SELECT 1';
CREATE OR REPLACE PROCEDURE plus(a int, b int DEFAULT 1) LANGUAGE sql AS 'SELECT 1';
COMMENT ON FUNCTION plus(int, int) IS 'adds';
PREPARE adding AS SELECT plus(1);
EXECUTE adding;
CREATE OR REPLACE FUNCTION plus(a int, b int DEFAULT 2) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT a + 10 * b';
EXECUTE adding;
BEGIN;
CREATE OR REPLACE FUNCTION plus(a int, b int DEFAULT 2) RETURNS int LANGUAGE sql AS 'SELECT 0';
EXECUTE adding;
ROLLBACK;
EXECUTE adding;
DEALLOCATE adding;
SELECT obj_description('plus'::regproc, 'pg_proc');

CREATE TYPE mood AS ENUM ('sad', 'ok');
CREATE DOMAIN positive AS int CHECK (VALUE > 0);
CREATE TABLE person (id int PRIMARY KEY, name varchar(20), feels mood);
INSERT INTO person VALUES (1, 'ann', 'ok'), (2, 'bob', 'sad');
CREATE FUNCTION everything(p positive, INOUT m mood, OUT n text, t text DEFAULT 'x', q int DEFAULT NULL, VARIADIC rest numeric[] DEFAULT '{}')
LANGUAGE sql STABLE SECURITY DEFINER PARALLEL SAFE COST 7 SET search_path = public, pg_temp SET work_mem = '8MB' AS $$ SELECT m, t $$;
CREATE FUNCTION people(least_id person.id%TYPE) RETURNS SETOF person LANGUAGE sql STABLE ROWS 5 AS 'SELECT * FROM person WHERE id >= least_id';
CREATE FUNCTION pairs(double precision, timestamp with time zone) RETURNS TABLE (k int, "V" text) LANGUAGE plpgsql AS $f$ BEGIN RETURN; END -- $function$
$f$;
CREATE PROCEDURE renames(who int, INOUT name text, OUT found bool) LANGUAGE sql AS 'SELECT name, true';
CREATE FUNCTION twice(n int) RETURNS int IMMUTABLE RETURN n * 2;
CREATE AGGREGATE total(int) (SFUNC = plus, STYPE = int, INITCOND = 0, FINALFUNC = twice);
SELECT oid::regprocedure::text, oid::regproc::text, prokind, provolatile, proparallel, proisstrict, prosecdef, proretset, procost, prorows, pronargs,
  pronargdefaults, prorettype::regtype::text, provariadic::regtype::text, proargmodes, proargnames, proconfig, prosrc, pg_function_is_visible(oid),
  (SELECT lanname FROM pg_language l WHERE l.oid = prolang)
FROM pg_proc WHERE pronamespace = 'public'::regnamespace ORDER BY proname;
SELECT proname, pg_get_function_arguments(oid), pg_get_function_identity_arguments(oid), pg_get_function_result(oid), pg_get_function_arg_default(oid, 2)
FROM pg_proc WHERE pronamespace = 'public'::regnamespace ORDER BY proname;
SELECT pg_get_functiondef(oid) FROM pg_proc WHERE pronamespace = 'public'::regnamespace AND prokind <> 'a' AND proname <> 'twice' ORDER BY proname;
SELECT translate(pg_get_functiondef('twice'::regproc), '()', '');
SELECT aggfnoid::text, aggtransfn::text, aggfinalfn::text, aggtranstype::regtype::text, agginitval FROM pg_aggregate WHERE aggfnoid = 'total'::regproc;
SELECT routine_name::text, routine_type::text, data_type::text, type_udt_name::text, routine_body::text, external_language::text, is_deterministic::text, security_type::text
FROM information_schema.routines WHERE routine_schema = 'public' ORDER BY 1;
SELECT ordinal_position::int, parameter_mode::text, parameter_name::text, data_type::text, udt_name::text, parameter_default::text
FROM information_schema.parameters WHERE specific_name LIKE 'everything%' AND ordinal_position > 1 ORDER BY 1;
SELECT to_regprocedure('plus(int, int)')::text, to_regprocedure('plus(int)')::text, to_regproc('public.twice')::text, 'people(integer)'::regprocedure::text;

-- ALTER.
CREATE SCHEMA elsewhere;
ALTER FUNCTION plus(int, int) STRICT COST 3 SET work_mem = '1MB' RESTRICT;
ALTER FUNCTION everything(positive, mood, OUT text, text, int, numeric[]) RESET work_mem SECURITY INVOKER;
SELECT proname, proisstrict, procost, proconfig, prosecdef FROM pg_proc WHERE proname IN ('plus', 'everything') ORDER BY 1;
ALTER FUNCTION plus RESET ALL;
ALTER FUNCTION twice RENAME TO doubled;
ALTER ROUTINE doubled(int) SET SCHEMA elsewhere;
SELECT 'elsewhere.doubled'::regproc::text, 'elsewhere.doubled(int)'::regprocedure::text, total(id) FROM person;
ALTER FUNCTION people(int) RENAME TO total;
ALTER FUNCTION total(int) STRICT;
ALTER PROCEDURE plus(int, int) RENAME TO minus;
ALTER FUNCTION renames(int, text) RENAME TO other;
ALTER PROCEDURE renames(int, text, bool) STRICT;
ALTER AGGREGATE plus(int, int) RENAME TO other;
ALTER FUNCTION nothing() STRICT;
ALTER FUNCTION nothing STRICT;

-- A body in the standard syntax follows renamed objects and depends on what it uses.
CREATE FUNCTION adopt(who int, called text) RETURNS bigint BEGIN ATOMIC INSERT INTO person VALUES (who, called, 'ok'::mood); SELECT count(person.name) + plus(0, 0) FROM person; END;
CREATE FUNCTION idle() RETURNS void BEGIN ATOMIC END;
CREATE FUNCTION wrong() RETURNS void BEGIN ATOMIC CREATE TABLE x (); END;
SELECT adopt(3, 'cy'), idle() IS NULL;
ALTER TABLE person RENAME TO human;
ALTER FUNCTION plus RENAME TO add;
SET search_path = '';
SELECT public.adopt(4, 'di');
RESET search_path;
ALTER TABLE human RENAME TO person;
ALTER TABLE person DROP COLUMN name;
ALTER TABLE person ALTER COLUMN name TYPE text;
SELECT table_name::text, column_name::text FROM information_schema.routine_column_usage WHERE routine_name = 'adopt' AND column_name = 'name';

-- A table keeps its functions when it is replaced by an empty or rewritten one.
TRUNCATE person;
SELECT adopt(5, 'ed');
SELECT * FROM people(0);

-- DROP.
DROP FUNCTION nothing();
DROP FUNCTION nothing;
DROP FUNCTION IF EXISTS nothing(int, text[]), nowhere.nothing(), add(nothing);
DROP FUNCTION total(int);
DROP FUNCTION renames(int, text);
DROP PROCEDURE idle();
DROP AGGREGATE idle(*);
DROP FUNCTION lower(text);
DROP FUNCTION add;
DROP TABLE person;
DROP TYPE mood;
DROP SCHEMA elsewhere;
DROP PROCEDURE renames(int, text, bool);
DROP SCHEMA elsewhere CASCADE;
DROP TABLE person CASCADE;
DROP DOMAIN positive CASCADE;
SELECT proname FROM pg_proc WHERE pronamespace = 'public'::regnamespace ORDER BY 1;
DROP ROUTINE add, pairs, idle();
DROP TYPE mood;

-- A temporary function needs its schema in every call.
CREATE FUNCTION pg_temp.scratch() RETURNS int LANGUAGE sql AS 'SELECT 1';
SELECT pg_temp.scratch();
SELECT scratch();
DISCARD TEMP;
SELECT count(*) FROM pg_proc WHERE proname = 'scratch';
