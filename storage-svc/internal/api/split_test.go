package api

import (
	"errors"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/shard"
)

// Replicas receive a snapshot of a shard during its split, or after it if they missed the cut.
// Regardless of which replicas do and which one is the leader, each has the new shards with the
// same rows once it has applied the cut.
func TestSplitWhileReplicasAreSentTheState(t *testing.T) {
	length.Long(t)
	for name, c := range map[string]struct {
		sent   []string
		leader string
		away   string
	}{
		"one follower":                 {[]string{"n2"}, "n1", ""},
		"all followers":                {[]string{"n2", "n3"}, "n1", ""},
		"the one that leads next":      {[]string{"n2"}, "n2", ""},
		"all, one after the others":    {[]string{"n2", "n3", "n1"}, "n2", ""},
		"one that misses the cut":      {nil, "n1", "n3"},
		"one follower after the other": {[]string{"n2"}, "n1", "n3"},
	} {
		if testing.Short() && name != "one follower after the other" {
			continue
		}
		t.Run(name, func(t *testing.T) { testSplit(t, c.sent, c.leader, c.away) })
	}
}

func testSplit(t *testing.T, sent []string, leader, away string) {
	c := newCluster(t, 1, func(cfg *shard.Config) { cfg.TrailingBytes = 1 }, "n1", "n2", "n3")
	defer c.stop()
	cl, next := &client{c: c}, int64(1000)
	fill := func(n int) {
		t.Helper()
		for range n {
			next++
			r := row(next, 1, strings.Repeat("p", 20_000))
			if _, _, err := cl.do(r.VShard, &plan.PointUpsert{Write: plan.Write{Table: table, Rows: []plan.Row{r}, Overwrite: true}}, true); err != nil {
				t.Fatal(err)
			}
		}
	}
	fill(40) // 800 kB: two portions
	c.elect(1, "n1")
	into := catalog.Split{At: 512, Lower: 2, Upper: 3}
	steps, full := 0, dberr.New(dberr.DiskFull, "the test interrupts the split")
	half := func() error {
		if steps++; steps > 2 {
			return full
		}
		return nil
	}
	c.space.Store(&half)
	if err := c.shard(1, "n1").Split(t.Context(), into); !errors.Is(err, error(full)) {
		t.Fatalf("the split is not interrupted: %v", err)
	}
	c.space.Store(nil)
	for _, name := range sent {
		leads := "n1"
		if name == leads {
			leads = sent[0]
		}
		before := c.counted("snapshots_installed_total")
		c.crash(name)
		c.elect(1, leads)
		fill(2)
		c.truncate(1, leads)
		c.start(name)
		c.await(name+" receives a snapshot", func() bool {
			fill(1) // An idle leader rarely contacts its followers.
			return c.counted("snapshots_installed_total") > before
		})
		c.agree()
	}
	before := c.counted("snapshots_installed_total")
	if away != "" {
		c.crash(away)
	}
	c.elect(1, leader)
	for {
		err := c.shard(1, leader).Split(t.Context(), into)
		if err == nil {
			break
		}
		if dberr.CodeOf(err).Safety() == dberr.Final {
			t.Fatal(err)
		}
		c.elect(1, leader) // It may have lost leadership briefly.
	}
	if away != "" {
		c.truncate(1, leader)
		c.start(away)
		c.await(away+" receives a snapshot", func() bool {
			_ = c.shard(1, leader).Group().Barrier(t.Context()) // An idle leader rarely contacts its followers.
			return c.counted("snapshots_installed_total") > before
		})
	}
	for _, name := range c.names {
		c.await(name+" has applied the cut", func() bool { return c.shard(1, name).Status().Epoch == 2 })
		rows := 0
		for _, id := range []uint32{into.Lower, into.Upper} {
			first, err := c.node(name).state.Applied(id)
			if err != nil {
				t.Fatal(err)
			}
			if !first.Founded() {
				t.Errorf("%s has applied the cut and lacks shard %d: its position is %+v", name, id, first)
			}
			rows += c.node(name).versions(t, id)
		}
		if want := c.node(name).versions(t, 1); rows != want || rows < 40 {
			t.Errorf("%s has %d versions in the new shards, %d in the old one", name, rows, want)
		}
	}
}

// versions counts the row versions that a replica stores for a shard.
func (r *replica) versions(t *testing.T, id uint32) (n int) {
	t.Helper()
	lower, upper := mvcc.CollectionSpan(id, table.ID)
	it, err := r.state.NewIter(&pebble.IterOptions{LowerBound: mvcc.AppendBare(nil, lower), UpperBound: mvcc.AppendBare(nil, upper)})
	if err != nil {
		t.Fatal(err)
	}
	defer it.Close()
	for ok := it.First(); ok; ok = it.Next() {
		n++
	}
	return n
}
