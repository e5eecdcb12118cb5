package keyspaces

import (
	"os/exec"
	"strings"
	"testing"

	"nodedb.internal/services/testkit/peer"
	"nodedb.internal/test/cluster"
)

func run(t *testing.T, input, program string, args ...string) string {
	t.Helper()
	var out, said strings.Builder
	c := exec.CommandContext(t.Context(), program, args...)
	c.Stdin, c.Stdout, c.Stderr = strings.NewReader(input), &out, &said
	if err := c.Run(); err != nil {
		t.Fatalf("%s: %v\n%s", program, err, &said)
	}
	return out.String()
}

func TestKeyspacesAreCarriedOver(t *testing.T) {
	from := start(t)
	from.sql(t).do(`CREATE COLLECTION wide TYPE KEYSPACE SPREAD WITH (events = 'K$')`)
	for _, name := range []string{"0", "wide"} {
		fill(from.redis(t, name))
	}
	check := func(t *testing.T, to node) {
		for _, name := range []string{"0", "wide"} {
			wantSameKeys(to.redis(t, name), from.redis(t, name))
		}
		to.sql(t).want(`SELECT conname FROM pg_constraint WHERE conname LIKE 'nodedb%' ORDER BY 1`, "nodedb_keyspace; nodedb_keyspace_spread_events_$K")
	}
	t.Run("by pg_dump", func(t *testing.T) {
		peer.SkipUnlessLivePostgres(t)
		dump, to := run(t, "", peer.Find(t, "pg_dump"), "-d", from.DSN()), start(t)
		if described := run(t, dump+`\d public.wide`, peer.Find(t, "psql"), "-Xq", "-v", "ON_ERROR_STOP=1", "-d", to.DSN()); !strings.Contains(described, "jsonb") {
			t.Errorf(`\d shows %s`, described)
		}
		check(t, to)
	})
	t.Run("by a backup", func(t *testing.T) {
		nodedb, err := cluster.Binary()
		if err != nil {
			t.Fatal(err)
		}
		dir, to := t.TempDir(), start(t)
		run(t, "", nodedb, "backup", dir, "--url", from.DSN())
		run(t, "", nodedb, "restore", dir, "--url", to.DSN())
		check(t, to)
	})
}
