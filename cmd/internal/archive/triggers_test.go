package archive

import (
	"testing"

	"nodedb.internal/services/testkit/length"
)

// Triggers are restored although their functions get different IDs, and the restored rows fire none.
func TestTriggers(t *testing.T) {
	length.Long(t)
	d := start(t)
	d.exec(
		`CREATE TABLE t (gone int, id int)`, `CREATE TABLE log (id int)`, `CREATE VIEW v AS SELECT count(*) FROM t`,
		`CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO log VALUES (NEW.id); RETURN NULL; END'`,
		`CREATE FUNCTION wanted(int) RETURNS bool LANGUAGE plpgsql AS 'DECLARE n int := $1; BEGIN RETURN n > 1; END'`,
		`CREATE TRIGGER a AFTER INSERT OR UPDATE OF id ON t FOR EACH ROW WHEN (wanted(NEW.id)) EXECUTE FUNCTION note()`,
		`CREATE CONSTRAINT TRIGGER b AFTER INSERT ON t INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION note('x')`,
		`CREATE TRIGGER c BEFORE UPDATE ON t FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger()`,
		`CREATE TRIGGER d INSTEAD OF DELETE ON v FOR EACH ROW EXECUTE FUNCTION note()`,
		`COMMENT ON TRIGGER a ON t IS 'noted'`, `ALTER TABLE t DROP gone, DISABLE TRIGGER b`, `TRUNCATE t`, `INSERT INTO t VALUES (1), (2)`,
	)
	store := directory(t.TempDir())
	m, _, err := d.save(t.Context(), store, 4<<10, quiet)
	if err != nil {
		t.Fatal(err)
	}
	to := start(t)
	if err := to.restore(store, m.Name()); err != nil {
		t.Fatal(err)
	}
	for _, sql := range []string{
		`SELECT pg_get_triggerdef(oid), tgenabled::text, obj_description(oid, 'pg_trigger') FROM pg_trigger ORDER BY tgname`,
		`INSERT INTO t VALUES (0), (3) RETURNING id`, `SELECT id FROM log ORDER BY id`,
	} {
		if got, want := to.rows(sql), d.rows(sql); got != want || got == "" {
			t.Errorf("%s: got\n%s\nwant\n%s", sql, got, want)
		}
	}
}
