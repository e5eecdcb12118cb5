package dumps

import (
	"testing"

	"nodedb.internal/services/testkit/peer"
)

// Types survive a copy to PostgreSQL and back, and psql describes them identically everywhere.
// Their names sort in the opposite order of their dependencies.
func TestTypes(t *testing.T) {
	const look = `
		\dT public.*
		\dD
		\d a_day
		\d diary
		SELECT enum_range(NULL::z."Mood");
		SELECT * FROM diary ORDER BY m;
		SELECT * FROM bad_days;`
	ours, theirs, again := nodedb(t), peer.StartPostgres(t, "fsync=off").DSN(), nodedb(t)
	psql(t, ours, `
		CREATE SCHEMA z;
		CREATE TYPE mood AS ENUM ('sad', 'ok');
		CREATE DOMAIN good AS mood NOT NULL DEFAULT 'ok' CHECK (VALUE <> 'sad');
		CREATE DOMAIN code AS varchar(4) COLLATE "C" DEFAULT 'none';
		CREATE TYPE a_day AS (g good, c code, ms mood[]);
		CREATE TABLE diary (m mood PRIMARY KEY DEFAULT 'ok' CHECK (m IN ('ok', 'sad')), c code, d a_day);
		CREATE INDEX ON diary (c) WHERE m = 'ok';
		CREATE VIEW bad_days AS SELECT m, (d).g, 'ok'::mood AS hope FROM diary WHERE m < 'ok';
		INSERT INTO diary VALUES ('sad', '', ('ok', 'x', '{ok,sad}')), ('ok', 'a', NULL);
		ALTER DOMAIN good DROP NOT NULL;
		ALTER DOMAIN code ADD CHECK (VALUE <> '') NOT VALID;
		ALTER TYPE mood ADD VALUE 'meh' AFTER 'sad';
		ALTER TYPE mood RENAME VALUE 'ok' TO 'it''s ok';
		ALTER TYPE mood RENAME TO "Mood";
		ALTER TYPE "Mood" SET SCHEMA z;
		COMMENT ON TYPE a_day IS 'of a diary';
		\dT+ z.*
		\dD+`)
	same(t, copyDatabase(t, ours, theirs, plain)+copyDatabase(t, theirs, again, custom), "")
	want := psql(t, theirs, look)
	same(t, psql(t, ours, look), want)
	same(t, psql(t, again, look), want)
}
