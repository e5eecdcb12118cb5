package archive

import (
	"errors"
	"slices"
	"testing"

	"nodedb.internal/services/testkit/length"
)

// Keys that span several chunks stay intact when the backup and the restore are interrupted in the
// middle of them.
func TestKeysInPieces(t *testing.T) {
	length.Long(t)
	d := start(t)
	d.exec(`CREATE COLLECTION k TYPE KEYSPACE SPREAD`,
		`INSERT INTO k (key, value, expires) SELECT repeat('k', i), repeat('v', 1000)::bytea, '2100-01-01' FROM generate_series(0, 200) i`,
		`INSERT INTO k (key, value) SELECT 'string', string_agg(lpad(i::text, 1000), '')::bytea FROM generate_series(1, 4000) i`,
		`INSERT INTO k (key, kind, items) SELECT 'list', 'list', jsonb_agg(lpad(i::text, 1000)) FROM generate_series(1, 4000) i`,
		`INSERT INTO k (key, kind, items) SELECT 'hash', 'hash', jsonb_object_agg(i, lpad('', 1000)) FROM generate_series(1, 3000) i`)
	const sums = `SELECT count(*), md5(string_agg(md5(k::text), '' ORDER BY key)) FROM k`
	store := &interrupted{directory: directory(t.TempDir())}
	var m *Manifest
	for m == nil {
		store.most = store.puts.Load() + 6
		b := &saver{store: store, server: d.server(), report: quiet, average: 64 << 10, every: saveEvery}
		var err error
		if m, err = b.run(t.Context()); err != nil && !errors.Is(err, errInterrupted) {
			t.Fatal(err)
		}
	}
	chunks := m.Tables[0].Chunks
	within := slices.IndexFunc(chunks, func(k Chunk) bool { return k.Open })
	if within < 0 || chunks[len(chunks)-1].Open {
		t.Fatalf("got chunks %+v, want open ones before the last", chunks)
	}

	to := start(t)
	store.most = int64(within + 2)
	if err := to.restore(store, ""); !errors.Is(err, errInterrupted) {
		t.Fatal(err)
	}
	store.most = 0
	if err := to.restore(store, ""); err != nil {
		t.Fatal(err)
	}
	if got, want := to.rows(sums), d.rows(sums); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
