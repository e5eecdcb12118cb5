package sqldiff

import (
	"strconv"
	"testing"

	"nodedb.internal/embedded"
	"nodedb.internal/services/testkit/peer"
	"nodedb.internal/test/cluster"
)

// servers starts PostgreSQL and NodeDB and returns their connection strings.
func servers(t *testing.T) (postgres, nodedb string) {
	t.Helper()
	return startPostgres(t).DSN(), startNodeDB(t)
}

func startPostgres(t *testing.T) *peer.Postgres {
	t.Helper()
	return peer.StartPostgres(t, "lc_messages=C", "fsync=off", "jit=off", "autovacuum=off")
}

// startNodeDB starts a NodeDB with four shards and returns its connection string.
func startNodeDB(t *testing.T) string {
	t.Helper()
	return cluster.Open(t, embedded.Config{Shards: 4}).DSN()
}

// connectPair connects to both servers until the test ends.
func connectPair(t *testing.T, postgres, nodedb string) *Pair {
	t.Helper()
	p, err := Connect(t.Context(), postgres, nodedb)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	return p
}

// serverVersion returns the server_version_num of a server.
func serverVersion(t *testing.T, dsn string) int {
	t.Helper()
	c, err := Dial(t.Context(), dsn, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	o := c.Run(t.Context(), &Statement{SQL: "SHOW server_version_num"}, Simple)
	if o.Err != nil || o.Lost != nil {
		t.Fatal(o)
	}
	version, err := strconv.Atoi(string(o.Results[0].Rows[0][0]))
	if err != nil {
		t.Fatal(err)
	}
	return version
}

// resetPostgres replaces the database with an empty one and drops the roles that tests created.
// That is much faster than starting another server.
func resetPostgres(t *testing.T, postgres *peer.Postgres) {
	t.Helper()
	admin := *postgres
	admin.Database = "postgres"
	c, err := Dial(t.Context(), admin.DSN(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, sql := range []string{
		"DROP DATABASE " + postgres.Database + " WITH (FORCE)",
		"CREATE DATABASE " + postgres.Database,
		"ALTER ROLE CURRENT_USER RESET ALL",
		`DO $$ DECLARE r name; BEGIN
			FOR r IN SELECT rolname FROM pg_roles WHERE oid >= 16384 LOOP EXECUTE format('DROP ROLE %I', r); END LOOP;
		END $$`,
	} {
		if o := c.exec(t.Context(), sql); o.Err != nil || o.Lost != nil {
			t.Fatalf("%s: %v", sql, o)
		}
	}
}
