package schemachange_test

import (
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// slow runs transactions that pause between Prepare and Decide. Each inserts two rows on two
// shards, using the descriptor that is current when it begins.
type slow struct {
	*cluster
	table     string
	row       func(i int) []value.Value
	prepared  func() // called between Prepare and Decide
	next      atomic.Int64
	committed atomic.Int64
	aborted   atomic.Int64
}

// ask sends an operation to the shard that owns a vshard.
func (c *cluster) ask(vshard uint16, op plan.Op, txn wire.Txn) (*wire.ExecuteReply, error) {
	sh := c.snapshot(0).ShardOf(vshard)
	return c.d.Storage("n1").Execute(c.t.Context(), &wire.ExecuteRequest{Shard: sh.ID, Epoch: sh.Epoch, Op: op, Txn: txn, TimeoutMS: 30_000, By: wire.Principal{Job: true}}, nil)
}

// run executes one transaction.
func (w *slow) run(rng *mathrand.Rand) error {
	snap := w.snapshot(0)
	t := snap.Lookup("public", w.table)
	txn := wire.Txn{StartTime: time.Now().UnixMicro(), Statement: 1}
	rand.Read(txn.ID[:])
	var marks []uint16
	seen := map[*catalog.Shard]bool{}
	err := func() error {
		for len(seen) < 2 {
			vals := w.row(int(w.next.Add(1)))
			v := t.VShardOf(vals[:1])
			if sh := snap.ShardOf(v); seen[sh] {
				continue
			} else if seen[sh] = true; len(seen) == 1 {
				txn.Primary = v
			}
			marks = append(marks, v)
			if _, err := w.ask(v, &plan.PointInsert{Write: plan.Write{Table: plan.Table{ID: t.ID, Version: t.Version}, Rows: []plan.Row{{
				VShard: v, Key: t.AppendKey(nil, vals[:1]), Tuple: value.AppendTuple(nil, []uint32{1, 2}, vals),
			}}}}, txn); err != nil {
				return err
			}
		}
		for _, v := range marks {
			if _, err := w.ask(v, &plan.Prepare{Txn: txn.ID, Primary: txn.Primary, Statements: 1}, wire.Txn{}); err != nil {
				return err
			}
		}
		return nil
	}()
	commit := uint64(0)
	if err == nil {
		w.prepared()
		<-time.After(time.Duration(rng.IntN(100)) * time.Millisecond)
		if commit, err = w.m.Timestamps(w.t.Context(), 1, 0); err != nil {
			return err
		}
	} else if dberr.CodeOf(err) != dberr.SchemaChanged {
		return err
	}
	reply, err := w.ask(txn.Primary, &plan.Decide{Txn: txn.ID, Primary: txn.Primary, Commit: commit, Participants: marks}, wire.Txn{})
	if err != nil {
		return err
	}
	for _, v := range marks {
		o := plan.Outcome{Txn: txn.ID, Primary: txn.Primary, Commit: reply.CommitTS, PreparedVShards: []uint16{v}}
		if _, err := w.ask(v, &plan.Resolve{Outcomes: []plan.Outcome{o}}, wire.Txn{}); err != nil {
			return err
		}
	}
	if reply.CommitTS != 0 {
		w.committed.Add(1)
	} else {
		w.aborted.Add(1)
	}
	return nil
}

// keys runs op on all shards at a timestamp and returns the sorted values of the first column.
func (c *cluster) keys(ts uint64, op plan.Op) (keys []int64) {
	c.t.Helper()
	for _, sh := range c.snapshot(0).Shards() {
		req := &wire.ExecuteRequest{Shard: sh.ID, Epoch: sh.Epoch, Op: op, ReadTS: ts, TimeoutMS: 30_000, By: wire.Principal{Job: true}}
		if _, err := c.d.Storage("n1").Execute(c.t.Context(), req, func(b *value.Batch) error {
			for i := range b.Len() {
				keys = append(keys, b.Cols[0].At(i).Int())
			}
			return nil
		}); err != nil {
			c.t.Fatal(err)
		}
	}
	slices.Sort(keys)
	return keys
}

// A new index contains every row, including those of transactions that prepared before a build step
// and committed after it.
func TestIndexesBesideSlowTransactions(t *testing.T) {
	c := startCluster(t, t.TempDir())
	defer c.stop()
	ch := hidden("t")
	ch.CreateCollection.Collection.PrimaryKey = []uint32{1}
	c.must(ch)
	w := &slow{cluster: c, table: "t", row: pair, prepared: func() {}}
	stop := make(chan struct{})
	var wg sync.WaitGroup
	for i := range 8 {
		wg.Go(func() {
			rng := mathrand.New(mathrand.NewPCG(1, uint64(i)))
			for {
				select {
				case <-stop:
					return
				default:
				}
				if err := w.run(rng); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	for range 5 {
		tab := c.snapshot(0).Lookup("public", "t")
		tab = c.must(&catalog.Change{CreateIndex: &catalog.CreateIndex{
			Collection: tab.ID, Version: tab.Version,
			Index: catalog.Index{Parts: []catalog.IndexPart{{Column: 2, Type: value.Of(value.Int4)}}},
		}}).Lookup("public", "t")
		ts, err := c.m.Timestamps(t.Context(), 1, 0)
		if err != nil {
			t.Fatal(err)
		}
		rows := c.keys(ts, &plan.Scan{Source: source(tab)})
		for _, x := range tab.Indexes {
			if found := c.keys(ts, &plan.IndexLookup{Source: source(tab), Index: x.ID}); !slices.Equal(found, rows) {
				t.Errorf("index %q has %d of %d rows", x.Name, len(found), len(rows))
			}
		}
	}
	close(stop)
	wg.Wait()
	t.Logf("%d transactions were committed, %d were too old", w.committed.Load(), w.aborted.Load())
	if w.committed.Load() == 0 {
		t.Error("no transaction was committed")
	}
}

// SET NOT NULL detects a NULL that was prepared before the change and committed after validation
// began.
func TestConstraintsBesideSlowTransactions(t *testing.T) {
	c := startCluster(t, t.TempDir())
	defer c.stop()
	for i := range 3 {
		ch := hidden(fmt.Sprint("t", i))
		ch.CreateCollection.Collection.PrimaryKey = []uint32{1}
		tab := c.must(ch).Lookup("public", fmt.Sprint("t", i))
		prepared := make(chan struct{})
		w := &slow{cluster: c, table: tab.Name, prepared: func() { close(prepared) }, row: func(i int) []value.Value {
			return []value.Value{value.NewInt(value.Int4, int64(i)), {}}
		}}
		ended := make(chan error, 1)
		go func() { ended <- w.run(mathrand.New(mathrand.NewPCG(2, uint64(i)))) }()
		<-prepared
		_, err := c.change(alter(tab, catalog.Action{SetNotNull: 2}))
		if err := <-ended; err != nil {
			t.Fatal(err)
		}
		if n := c.rows(c.snapshot(0).Lookup("public", tab.Name)); n != 2 || !errors.Is(err, dberr.NotNullViolation) {
			t.Errorf("SET NOT NULL over %d rows with NULL: got %v, want %v", n, err, dberr.NotNullViolation)
		}
	}
}
