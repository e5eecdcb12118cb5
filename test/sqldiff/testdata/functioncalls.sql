-- Resolving calls of user-defined functions, procedures and aggregates.
CREATE SCHEMA calls;
CREATE SCHEMA later;
SET search_path = calls, later;
CREATE TABLE item (id int PRIMARY KEY, name text, price numeric);
INSERT INTO item VALUES (1, 'pen', 1.5), (2, 'ink', 4), (3, NULL, NULL);
CREATE TABLE shelf (id int, place text);
INSERT INTO shelf VALUES (1, 'top');
CREATE DOMAIN positive AS int CHECK (VALUE > 0);
CREATE TYPE mood AS ENUM ('sad', 'ok');

-- Overloads, also together with built-in functions.
CREATE FUNCTION kind(int) RETURNS text LANGUAGE sql AS $$ SELECT 'int' $$;
CREATE FUNCTION kind(numeric) RETURNS text LANGUAGE sql AS $$ SELECT 'numeric' $$;
CREATE FUNCTION kind(text) RETURNS text LANGUAGE sql AS $$ SELECT 'text' $$;
CREATE FUNCTION kind(positive) RETURNS text LANGUAGE sql AS $$ SELECT 'positive' $$;
CREATE FUNCTION kind(item) RETURNS text LANGUAGE sql AS $$ SELECT 'item ' || $1.name $$;
CREATE FUNCTION kind(s shelf) RETURNS text LANGUAGE sql AS $$ SELECT 'shelf ' || s.place $$;
CREATE FUNCTION later.kind(int) RETURNS text LANGUAGE sql AS $$ SELECT 'later' $$;
CREATE FUNCTION later.kind(date) RETURNS text LANGUAGE sql AS $$ SELECT 'date' $$;
SELECT kind(1), kind(1.5), kind('a'), kind(1::bigint), kind(1::positive), kind(current_date), later.kind(1), kind(NULL);
SELECT kind(i), kind(s) FROM item i JOIN shelf s USING (id);
SELECT kind(true);
SELECT later.kind('a'::text);
SELECT kind(1, 2);
CREATE FUNCTION lower(int) RETURNS int LANGUAGE sql AS 'SELECT $1 - 1';
CREATE FUNCTION lower(text) RETURNS text LANGUAGE sql AS $$ SELECT 'mine' $$;
SELECT lower(5), lower('AB'), calls.lower('AB');
SET search_path = calls, pg_catalog, later;
SELECT lower('AB'), pg_catalog.lower('AB');
SET search_path = calls, later;
CREATE FUNCTION max(a int, b int) RETURNS int LANGUAGE sql AS 'SELECT greatest(a, b)';
SELECT max(max(id), 2) FROM item;
SELECT kind(DISTINCT 1);
SELECT kind(1) OVER ();
SELECT kind(1) FILTER (WHERE true);

-- Defaults, names and variadic arguments.
CREATE FUNCTION greet(who text, greeting text DEFAULT 'hello', times int DEFAULT 1) RETURNS text LANGUAGE plpgsql AS $$ BEGIN RETURN repeat(greeting || ' ' || who, times); END $$;
SELECT greet('a'), greet('a', 'hi'), greet('a', times => 2), greet(times := 2, who := 'b');
SELECT greet(times => 2);
SELECT greet('a', who => 'b');
SELECT greet(who => 'a', who => 'b');
SELECT greet(who => 'a', 'b');
CREATE FUNCTION greet(who text) RETURNS text LANGUAGE sql AS 'SELECT who';
SELECT greet('a'::text);
CREATE FUNCTION count_of(label text, VARIADIC xs numeric[] DEFAULT '{}') RETURNS text LANGUAGE sql AS 'SELECT label || cardinality(xs)';
SELECT count_of('a'), count_of('a', 1, 2.5), count_of('a', VARIADIC ARRAY[1, 2, 3]), count_of(label => 'a', VARIADIC xs => ARRAY[1.0]);
SELECT count_of('a', xs => ARRAY[1.0]);
--! bind =a =2
SELECT greet($1, times => $2);

-- Polymorphic types.
CREATE FUNCTION first_of(anyarray) RETURNS anyelement LANGUAGE sql AS 'SELECT $1[1]';
CREATE FUNCTION both_of(a anycompatible, b anycompatible) RETURNS anycompatiblearray LANGUAGE sql AS 'SELECT ARRAY[a, b]';
CREATE FUNCTION smallest(VARIADIC anyarray) RETURNS anyelement LANGUAGE sql AS 'SELECT min(x) FROM unnest($1) x';
CREATE FUNCTION echo(v anyelement DEFAULT 1.5, OUT same anyelement, OUT wrapped anyarray) LANGUAGE sql AS 'SELECT v, ARRAY[v]';
CREATE FUNCTION last_label(anyenum) RETURNS anyenum LANGUAGE sql AS 'SELECT enum_last($1)';
SELECT first_of(ARRAY['x', 'y']), first_of(ARRAY[2.5]), both_of(1, 2.5), smallest(3, 1, 2), last_label('sad'::mood)::text;
SELECT * FROM echo(1);
SELECT echo();
SELECT first_of('{1}');
SELECT first_of(1);
SELECT smallest(1, 2.5);

-- Strictness, domains and the type of the result.
CREATE FUNCTION or_zero(a int, b int) RETURNS int LANGUAGE sql IMMUTABLE STRICT AS 'SELECT coalesce(a, 0)';
CREATE FUNCTION less(n positive) RETURNS positive LANGUAGE sql IMMUTABLE AS 'SELECT n - 1';
CREATE FUNCTION rounded(x numeric) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT x';
CREATE FUNCTION sign_of(x numeric) RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$ BEGIN IF x < 2 THEN RETURN 'low'; ELSIF x < 9 THEN RETURN x; END IF; RETURN NULL; END $$;
CREATE FUNCTION factorial_of(n int) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT CASE WHEN n < 2 THEN 1 ELSE n * factorial_of(n - 1) END';
SELECT or_zero(NULL, 1), or_zero(1, NULL), or_zero(1, 1), less(2), factorial_of(5);
SELECT less(0);
SELECT less(1);
SELECT id, rounded(price), sign_of(price) FROM item WHERE or_zero(id, 1) > 0 ORDER BY id;
SELECT rounded(price), count(*) FROM item GROUP BY rounded(price) ORDER BY 1;

-- Rows and sets.
CREATE FUNCTION dearer(than numeric) RETURNS SETOF item LANGUAGE sql STABLE AS 'SELECT * FROM item WHERE price > than ORDER BY id';
CREATE FUNCTION one_item(wanted int) RETURNS item LANGUAGE sql STABLE STRICT AS 'SELECT * FROM item WHERE id = wanted';
CREATE FUNCTION upto(n int) RETURNS SETOF int LANGUAGE sql AS 'SELECT generate_series(1, n)';
CREATE FUNCTION squares(n int) RETURNS TABLE (root int, square int) LANGUAGE sql AS 'SELECT i, i * i FROM generate_series(1, n) i';
CREATE FUNCTION named(n int, OUT result int) LANGUAGE sql AS 'SELECT n';
CREATE FUNCTION split(n int, OUT int, OUT rest int) LANGUAGE sql AS 'SELECT n / 10, n % 10';
CREATE FUNCTION loose(n int) RETURNS SETOF record LANGUAGE sql AS $$ SELECT n, 'x'::text $$;
SELECT * FROM dearer(1);
SELECT d.name, d.n FROM dearer(2) WITH ORDINALITY AS d(id, name, price, n);
SELECT dearer(2)::text, (dearer(2)).name;
SELECT (one_item(1)).*, (one_item(2)).price, one_item(9) IS NULL;
SELECT * FROM one_item(NULL);
SELECT * FROM upto(2), upto(1) AS u, named(3), named(4) AS n;
SELECT u FROM upto(2) u;
SELECT id, upto(id) FROM item WHERE id < 3 ORDER BY 1, 2;
SELECT id, s.* FROM item, squares(id) s WHERE id < 3 ORDER BY 1, 2;
SELECT id, root FROM item LEFT JOIN LATERAL squares(id - 2) ON true ORDER BY 1, 2;
SELECT squares(2), (squares(2)).square;
SELECT * FROM split(42);
SELECT split(42), (split(42)).rest, (split(42)).*, to_json(split(42));
SELECT (s.pair).rest FROM (SELECT split(id) AS pair FROM item) s ORDER BY 1;
CREATE FUNCTION successor(item) RETURNS int LANGUAGE sql AS 'SELECT $1.id + 1';
SELECT i.successor, item.successor FROM item i JOIN item USING (id) ORDER BY 1;
CREATE FUNCTION same_item(item) RETURNS item LANGUAGE sql AS 'SELECT $1';
SELECT id(same_item(i)) FROM item i ORDER BY 1;
SELECT * FROM ROWS FROM (upto(2), split(42), generate_series(1, 3)) WITH ORDINALITY;
SELECT * FROM loose(1) AS l(a int, b text);
SELECT loose(1);
SELECT * FROM loose(1);
SELECT * FROM loose(1) AS l(a int);
SELECT * FROM split(1) AS l(a int, b int);
SELECT * FROM dearer(1) AS l(a int);
SELECT * FROM upto(1) AS l(a int);
SELECT 1 WHERE upto(1) = 1;

-- Procedures.
CREATE PROCEDURE add_item(name text, OUT made int, INOUT price numeric DEFAULT 9) LANGUAGE sql AS 'INSERT INTO item SELECT max(id) + 1, $1, $2 FROM item RETURNING id, price';
CALL add_item('cap', NULL);
CALL add_item(price => 2, made => NULL, name => 'nib');
CALL add_item('cap');
CALL add_item((SELECT 'cap'), NULL);
CALL kind(1);
CALL nothing();
SELECT add_item('cap');

-- Aggregates.
CREATE FUNCTION joined(text, text) RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$ DECLARE s text := concat_ws(', ', $1, $2); BEGIN RETURN s; END $$;
CREATE AGGREGATE listing(text) (SFUNC = joined, STYPE = text);
CREATE FUNCTION keep_first(anyelement, anyelement) RETURNS anyelement LANGUAGE sql IMMUTABLE STRICT AS 'SELECT $1';
CREATE AGGREGATE first(anyelement) (SFUNC = keep_first, STYPE = anyelement, PARALLEL = SAFE);
CREATE FUNCTION middle(anycompatiblearray) RETURNS anycompatible LANGUAGE sql AS 'SELECT x FROM unnest($1) x ORDER BY 1 OFFSET cardinality($1) / 2 LIMIT 1';
CREATE AGGREGATE median(anycompatible) (SFUNC = array_append, STYPE = anycompatiblearray, INITCOND = '{}', FINALFUNC = middle);
CREATE AGGREGATE product (BASETYPE = numeric, SFUNC = numeric_mul, STYPE = numeric, INITCOND = 1);
CREATE FUNCTION bump(int) RETURNS int LANGUAGE sql STRICT AS 'SELECT $1 + 1';
CREATE AGGREGATE tally(*) (SFUNC = bump, STYPE = int, INITCOND = '0');
CREATE AGGREGATE max(mood) (SFUNC = keep_first, STYPE = mood);
SELECT listing(name ORDER BY id), first(name ORDER BY name DESC), median(id), product(price), tally(*), tally(*) FILTER (WHERE id > 4), max(id) FROM item;
SELECT listing(name), first(id), median(price), product(price), tally(*) FROM item WHERE false;
SELECT id % 2, listing(DISTINCT name) FROM item GROUP BY 1 HAVING tally(*) > 2;
SELECT id, listing(name) OVER (ORDER BY id), product(price) OVER (ORDER BY id ROWS 1 PRECEDING) FROM item ORDER BY id;
SELECT tally() FROM item;
SELECT listing(listing(name)) FROM item;
SELECT id FROM item WHERE tally(*) > 0;
CREATE AGGREGATE wrong(int) (STYPE = int);
CREATE AGGREGATE wrong(int) (SFUNC = bump, STYPE = int);
CREATE AGGREGATE wrong(text) (SFUNC = greet, STYPE = int);
CREATE AGGREGATE wrong(*) (SFUNC = bump, STYPE = int);
CREATE AGGREGATE wrong(*) (SFUNC = bump, STYPE = int, INITCOND = 'x');
DROP FUNCTION joined;
RESET search_path;
SET client_min_messages = warning;
DROP SCHEMA calls, later CASCADE;
RESET client_min_messages;
