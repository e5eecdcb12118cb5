package dumps

import (
	"strings"
	"testing"

	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/peer"
)

// Triggers keep their definitions and modes after a dump in either direction, and loading the rows
// fires none of them.
func TestTriggers(t *testing.T) {
	length.Long(t)
	const look = `
		SELECT pg_get_triggerdef(oid), tgenabled, obj_description(oid, 'pg_trigger') FROM pg_trigger ORDER BY tgname;
		\d bills
		\d totals
		BEGIN;
		UPDATE bills SET amount = 20;
		INSERT INTO totals VALUES (1);
		SELECT 'logged', what FROM log ORDER BY what;
		ROLLBACK;
	`
	theirs, ours := peer.StartPostgres(t, "fsync=off").DSN(), nodedb(t)
	psql(t, ours, `
		CREATE EXTENSION moddatetime;
		CREATE TABLE orders (id int PRIMARY KEY, price int, changed timestamptz);
		CREATE TABLE log (what text);
		CREATE VIEW totals AS SELECT sum(price) FROM orders;
		CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO log VALUES (TG_NAME); RETURN NULL; END $$;
		CREATE TRIGGER added AFTER INSERT ON orders REFERENCING NEW TABLE AS fresh EXECUTE FUNCTION note('it''s', 2);
		CREATE TRIGGER raised AFTER UPDATE OF price ON orders FOR EACH ROW WHEN (NEW.price > OLD.price) EXECUTE FUNCTION note();
		CREATE TRIGGER stamp BEFORE UPDATE ON orders FOR EACH ROW WHEN (OLD.* IS DISTINCT FROM NEW.*) EXECUTE FUNCTION moddatetime(changed);
		CREATE CONSTRAINT TRIGGER off AFTER UPDATE ON orders INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION note();
		CREATE TRIGGER through INSTEAD OF INSERT ON totals FOR EACH ROW EXECUTE FUNCTION note();
		INSERT INTO orders VALUES (1, 10);
		ALTER TABLE orders DISABLE TRIGGER off, ENABLE ALWAYS TRIGGER added;
		COMMENT ON TRIGGER raised ON orders IS 'only upwards';
		ALTER TABLE orders RENAME price TO amount;
		ALTER TABLE orders RENAME TO bills;
	`)
	same(t, copyDatabase(t, ours, theirs, plain), "")
	want := psql(t, theirs, look)
	if !strings.HasSuffix(want, "\nlogged|added\nlogged|raised\nlogged|through\n") || strings.Count(want, "logged") != 3 {
		t.Fatalf("PostgreSQL has\n%s", want)
	}
	same(t, psql(t, ours, look), want)
	back := nodedb(t)
	copyDatabase(t, theirs, back, custom)
	same(t, psql(t, back, look), want)
}
