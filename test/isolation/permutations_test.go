package isolation

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"nodedb.internal/embedded"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/peer"
	"nodedb.internal/services/testkit/seed"
	"nodedb.internal/test/cluster"
)

var serial atomic.Int64

// In many interleavings of two or three sessions, NodeDB returns the same rows and errors as
// PostgreSQL, and blocks in the same places.
func TestPermutations(t *testing.T) {
	pg := newPool(t, peer.StartPostgres(t, "fsync=off", "deadlock_timeout=10ms", "max_connections=200", "autovacuum=off").DSN())
	nodedb := newPool(t, cluster.Open(t, embedded.Config{Shards: 4}).DSN())
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("no scripts", err)
	}
	most := length.Setting(t, "NODEDB_TEST_PERMUTATIONS", length.Of(2, 8, 200))
	var played, parted atomic.Int64
	var all sync.WaitGroup
	turns := make(chan struct{}, 4) // scripts mostly wait, so the limit may exceed the number of cores
	defer func() {
		all.Wait()
		t.Logf("%d orders were played; %d parted: another victim of a deadlock, another order of waiters", played.Load(), parted.Load())
	}()
	for _, file := range files {
		scripts, err := parseFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, sc := range scripts {
			for _, placement := range sc.keys {
				name := strings.TrimSuffix(filepath.Base(file), ".txt") + "/" + sc.name + "/" + placement
				turns <- struct{}{}
				all.Go(func() {
					defer func() { <-turns }()
					t.Run(strings.ReplaceAll(name, " ", "_"), func(t *testing.T) {
						rng := rand.New(rand.NewPCG(seed.Of(t, 1), 0))
						permute(t, pg, nodedb, sc, placement, rng, most, &played, &parted)
					})
				})
			}
		}
	}
}

// The comparison detects a different result, a missing or unexpected wait, and a different final
// state.
func TestDifferencesAreFound(t *testing.T) {
	pg := peer.StartPostgres(t, "fsync=off", "deadlock_timeout=10ms").DSN()
	nodedb := cluster.Open(t, embedded.Config{Shards: 4}).DSN()
	ctx := t.Context()
	open := func(dsn string) (out []*conn) {
		for range 3 {
			c, err := dial(ctx, dsn)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { c.c.Close(context.Background()) })
			out = append(out, c)
		}
		return out
	}
	want, got := open(pg), open(nodedb)
	sc := &script{sessions: []session{
		{name: "a", steps: []step{{sql: "BEGIN"}, {sql: "UPDATE t SET v = 1 WHERE id = 1"}, {sql: "COMMIT"}}},
		{name: "b", steps: []step{{sql: "UPDATE t SET v = v + 1 WHERE id = 1 RETURNING v"}}},
	}}
	for _, c := range []*conn{want[2], got[2]} {
		if err := c.runAll(ctx, []string{"CREATE TABLE t (id int PRIMARY KEY, v int)", "INSERT INTO t VALUES (1, 0), (2, 0)"}); err != nil {
			t.Fatal(err)
		}
	}
	order := []int{0, 0, 1, 0}
	for _, flaw := range []struct{ old, new, finds string }{
		{"v + 1", "v + 2", "want UPDATE 1; 2"},
		{"v + 1 WHERE id = 1", "v + 1 WHERE id = 2", "does not wait"},
		{"COMMIT", "SAVEPOINT s", "got SAVEPOINT, want COMMIT"},
		{"RETURNING v", "RETURNING v / 0", "got 22012"},
	} {
		st, err := playOnPostgres(ctx, want[:2], sc, order, waitsFor(want[2]))
		if err != nil {
			t.Fatal(err)
		}
		for i := range st {
			st[i].sql = strings.ReplaceAll(st[i].sql, flaw.old, flaw.new)
		}
		difference, _ := replayOnNodeDB(ctx, got[:2], sc, st)
		if !strings.Contains(difference, flaw.finds) {
			t.Errorf("%s instead of %s: got %q, want %q", flaw.new, flaw.old, difference, flaw.finds)
		}
		if err := errors.Join(abortAll(ctx, want[:2]), abortAll(ctx, got[:2])); err != nil {
			t.Fatal(err)
		}
		for _, c := range []*conn{want[2], got[2]} {
			if err := c.runAll(ctx, []string{"UPDATE t SET v = 0"}); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// waitsFor returns a function that asks PostgreSQL, over c, whether a session is blocked.
func waitsFor(c *conn) waiting {
	return func(ctx context.Context, of *conn) (bool, error) {
		a := c.run(ctx, fmt.Sprintf("SELECT cardinality(pg_blocking_pids(%d)) > 0", of.pid))
		if a.code != "" {
			return false, errors.New(a.String())
		}
		return a.rows[0] == "t", nil
	}
}

// permute runs one script.
func permute(t *testing.T, pg, nodedb *pool, sc *script, placement string, rng *rand.Rand, most int, played, parted *atomic.Int64) {
	ctx := t.Context()
	want, got := pg.take(t, len(sc.sessions)+1), nodedb.take(t, len(sc.sessions)+1) // the last session runs the setup and the checks
	wantSetup, gotSetup := want[len(want)-1], got[len(got)-1]
	want, got = want[:len(want)-1], got[:len(got)-1]
	id := serial.Add(1)
	for _, table := range sc.tables {
		sc = sc.replacePlaceholder(table, fmt.Sprintf("%s_%d", table, id))
	}
	if err := errors.Join(wantSetup.runAll(ctx, sc.setup), gotSetup.runAll(ctx, sc.setup)); err != nil {
		t.Fatal(err)
	}
	keys, err := choose(ctx, gotSetup, fmt.Sprintf("%s_%d", sc.tables[0], id), placement)
	if err != nil {
		t.Fatal(err)
	}
	for i, k := range keys {
		sc = sc.replacePlaceholder(fmt.Sprintf("k%d", i+1), strconv.Itoa(k))
	}
	var clear []string
	for i := len(sc.tables) - 1; i >= 0; i-- {
		clear = append(clear, fmt.Sprintf("DELETE FROM %s_%d", sc.tables[i], id))
	}
	var n []int
	for _, s := range sc.sessions {
		n = append(n, len(s.steps))
	}
	if sc.sample > 0 && most > 0 {
		most = sc.sample
	}
	bad := 0
	for _, order := range sc.list(rng, n, most) {
		if err := errors.Join(wantSetup.runAll(ctx, clear), wantSetup.runAll(ctx, sc.fill), gotSetup.runAll(ctx, clear), gotSetup.runAll(ctx, sc.fill)); err != nil {
			t.Fatal(err)
		}
		st, err := playOnPostgres(ctx, want, sc, order, waitsFor(wantSetup))
		if err != nil {
			t.Fatal(err)
		}
		played.Add(1)
		difference, stopped := replayOnNodeDB(ctx, got, sc, st)
		if err := errors.Join(abortAll(ctx, want), abortAll(ctx, got)); err != nil {
			t.Fatal(err)
		}
		switch {
		case difference != "":
			t.Errorf("%s: %s", placement, difference)
			if bad++; bad >= 3 {
				t.Fatal("and perhaps more")
			}
			continue
		case stopped:
			parted.Add(1)
			continue
		}
		for _, sql := range sc.check {
			if w, g := wantSetup.run(ctx, sql), gotSetup.run(ctx, sql); !w.sameAs(g) {
				t.Errorf("%s: in the end there is %s, want %s\n%s", placement, g, w, st.formatUpTo(sc.sessions, len(st)))
			}
		}
	}
}

// list returns the interleavings to run: those that the script lists, or else a sample.
func (s *script) list(rng *rand.Rand, n []int, most int) [][]int {
	if len(s.orders) == 0 {
		return interleavings(rng, n, most)
	}
	var out [][]int
	for _, names := range s.orders {
		var o []int
		for _, name := range names {
			for i := range s.sessions {
				if s.sessions[i].name == name {
					o = append(o, i)
				}
			}
		}
		out = append(out, o)
	}
	return out
}

// choose returns four ascending keys of a table that are all on one shard, each on a different
// shard, or anywhere.
func choose(ctx context.Context, c *conn, table, placement string) ([]int, error) {
	if placement == "anywhere" {
		return []int{1, 2, 3, 4}, nil
	}
	var keys []int
	seen := map[string]bool{}
	for k := 1; k < 1000 && len(keys) < 4; k++ {
		a := c.run(ctx, fmt.Sprintf("EXPLAIN SELECT * FROM %s WHERE id = %d", table, k))
		shard := ""
		for _, row := range a.rows {
			if s, ok := strings.CutPrefix(strings.TrimSpace(row), "shards: "); ok {
				shard = s
			}
		}
		if shard == "" {
			return nil, fmt.Errorf("EXPLAIN does not name a shard: %s", a)
		}
		if len(keys) == 0 || seen[shard] == (placement == "together") {
			seen[shard] = true
			keys = append(keys, k)
		}
	}
	if len(keys) < 4 {
		return nil, errors.New("found no keys")
	}
	return keys, nil
}
