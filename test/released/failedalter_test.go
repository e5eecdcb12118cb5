package released

import "testing"

// Release 0655f96 crashed while it rolled back the ALTER below, and again at every start. The archive is
// the data directory after the first crash, with the job still in its catalog.
//
//	CREATE ROLE reader SUPERUSER LOGIN PASSWORD 'reader';
//	CREATE TABLE crates (weight int);
//	INSERT INTO crates VALUES (1);
//	ALTER TABLE crates ADD COLUMN serial_no int NOT NULL, ALTER COLUMN serial_no ADD GENERATED ALWAYS AS IDENTITY;
func TestDirectoryWithACrashingJobOpens(t *testing.T) {
	dir := open(t, "testdata/0655f96/failed-alter/crashed.tgz")
	runSteps(t, dir, "", []step{
		{`ALTER TABLE crates ADD COLUMN label text`, "ALTER TABLE"}, // It waits for the old job's rollback.
		{`SELECT * FROM crates`, "weight | label\n1 |\n(1 row)"},
		{`SELECT count(*) FROM pg_sequences`, "count\n0\n"},
	})
	runSteps(t, dir, "", []step{{`CHECK CATALOG`, "(0 rows)"}})
}
