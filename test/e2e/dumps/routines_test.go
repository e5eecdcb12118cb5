package dumps

import (
	"testing"

	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/peer"
)

// Routines and the objects that call them survive a copy to PostgreSQL and back, and psql describes them
// identically everywhere.
func TestRoutines(t *testing.T) {
	length.Long(t)
	const look = `
		\df public.*
		\df z.*
		\da public.*
		\sf z.label
		\sf spread
		\sf restock
		\d items
		SELECT obj_description('fold'::regproc, 'pg_proc'), proacl IS NULL FROM pg_proc WHERE proname = 'fold';
		SELECT has_function_privilege('public', 'restock(int, int)', 'EXECUTE');
		BEGIN;
		CALL restock(1);
		INSERT INTO items (id, name) VALUES (3, 'Nut');
		SELECT * FROM labels ORDER BY 1;
		SELECT * FROM spread(1, 2), stocked() ORDER BY 1, 3;
		SELECT product(stock), largest() FROM items;
		ROLLBACK;`
	ours, theirs, again := nodedb(t), peer.StartPostgres(t, "fsync=off").DSN(), nodedb(t)
	psql(t, ours, `
		CREATE SCHEMA z;
		CREATE FUNCTION fold(text) RETURNS text LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE RETURN lower($1);
		CREATE FUNCTION initial() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN 2; END';
		CREATE FUNCTION valid(n int) RETURNS bool LANGUAGE plpgsql IMMUTABLE AS 'BEGIN IF n < 0 THEN RETURN false; END IF; RETURN true; END';
		CREATE DOMAIN amount AS int CHECK (valid(VALUE));
		CREATE TABLE items (id int PRIMARY KEY CHECK (valid(id)), name text, stock amount DEFAULT initial(), folded text GENERATED ALWAYS AS (fold(name)) STORED);
		CREATE UNIQUE INDEX ON items (fold(name));
		CREATE FUNCTION label(i items, prefix text DEFAULT '#') RETURNS text LANGUAGE sql STABLE SECURITY DEFINER COST 7 SET search_path = public, pg_temp
			AS 'SELECT prefix || i.name';
		CREATE FUNCTION spread(VARIADIC ns int[]) RETURNS TABLE (n int, twice int) LANGUAGE sql ROWS 5 AS 'SELECT n, 2 * n FROM unnest(ns) n';
		CREATE FUNCTION stocked() RETURNS SETOF items LANGUAGE sql AS 'TABLE items';
		CREATE FUNCTION largest() RETURNS int LANGUAGE sql BEGIN ATOMIC SELECT max(id) FROM items; END;
		CREATE PROCEDURE restock(item int, INOUT n int DEFAULT 5) LANGUAGE sql AS 'UPDATE items SET stock = stock + n WHERE id = item RETURNING stock::int';
		CREATE FUNCTION times(bigint, int) RETURNS bigint LANGUAGE sql STRICT AS 'SELECT $1 * $2';
		CREATE AGGREGATE product(int) (sfunc = times, stype = bigint, initcond = '1');
		CREATE VIEW labels AS SELECT label(i), fold(i.name) FROM items i;
		INSERT INTO items (id, name) VALUES (1, 'Bolt'), (2, 'Screw');
		ALTER FUNCTION label SET SCHEMA z;
		REVOKE EXECUTE ON PROCEDURE restock FROM PUBLIC;
		COMMENT ON FUNCTION fold IS 'ignores case';
		\df+ z.*`)
	same(t, copyDatabase(t, ours, theirs, plain)+copyDatabase(t, theirs, again, custom), "")
	want := psql(t, theirs, look)
	same(t, psql(t, ours, look), want)
	same(t, psql(t, again, look), want)
}
