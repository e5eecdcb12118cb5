package host

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/testkit"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/state"
)

// half describes how the tests split shard 1.
var half = catalog.Split{At: 512, Lower: 2, Upper: 3}

// split makes a leader split shard 1, and then updates the catalog.
func (w *world) split(leader *node) {
	w.t.Helper()
	leader.again(w.t, func() error {
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
		defer cancel()
		st, err := leader.api.Shard(ctx, &wire.ShardRequest{Shard: 1, Action: wire.ShardSplit, Split: half})
		if err == nil && st.Epoch != 2 {
			return dberr.New(dberr.NoLeader, "it goes on")
		}
		return err
	})
	old := w.catalog.Current()
	d := old.Shards()[0]
	lower, upper := d, d
	lower.ID, lower.Parent, lower.Epoch, lower.Last = half.Lower, 1, 2, half.At-1
	upper.ID, upper.Parent, upper.Epoch, upper.First = half.Upper, 1, 2, half.At
	w.catalog.Put(catalog.Edit(old).SetShards([]catalog.Shard{lower, upper}).Snapshot(old.Version + 1))
}

// at executes an operation on row i in the shard that owns it. Like a gateway, it retries while
// that is safe.
func (w *world) at(i int, op func(plan.Table, plan.Key) plan.Op) (rows int, err error) {
	vshard := uint16(i * 37 % catalog.VShards)
	k := plan.Key{VShard: vshard, Key: value.AppendKey(nil, value.NewInt(value.Int8, int64(i)), false, false)}
	for deadline := time.Now().Add(20 * time.Second); time.Now().Before(deadline); <-time.After(2 * time.Millisecond) {
		d := w.catalog.Current().ShardOf(vshard)
		for _, name := range d.Replicas {
			rows = 0
			_, err = w.Storage(name).Execute(context.Background(), &wire.ExecuteRequest{
				Shard: d.ID, Epoch: d.Epoch, TimeoutMS: 10_000, Op: op(plan.Table{ID: 20000, Version: 1}, k),
			}, func(b *value.Batch) error { rows += b.N; return nil })
			if err == nil || dberr.CodeOf(err).Safety() != dberr.Safe {
				return rows, err
			}
		}
	}
	return 0, err
}

func put(t plan.Table, k plan.Key) plan.Op {
	return &plan.KVPut{Table: t, Key: k, Value: make([]byte, 1000)}
}

func get(t plan.Table, k plan.Key) plan.Op { return &plan.KVGet{Table: t, Key: k} }

func remove(t plan.Table, k plan.Key) plan.Op { return &plan.KVDelete{Table: t, Key: k} }

// A shard is split while rows are written and deleted. The new shards hold every acknowledged
// write, each holds only its own vshards, and nothing remains of the old shard. This also holds if
// a replica was unreachable.
func TestSplit(t *testing.T) {
	length.Long(t)
	for _, away := range []bool{false, true} {
		t.Run(fmt.Sprintf("a replica is away: %v", away), func(t *testing.T) {
			w := newWorld(t, "n1", "n2", "n3")
			var all []*node
			for _, name := range []string{"n1", "n2", "n3"} {
				all = append(all, w.start(name, vfs.NewMem()))
			}
			defer func() {
				for _, n := range all {
					n.close()
				}
			}()
			w.lead(all[0], 1)
			const before, during = 600, 300
			for i := range before {
				if _, err := w.at(i, put); err != nil {
					t.Fatal(err)
				}
			}
			if away {
				w.wires.Refuse(true)
				w.wires.Isolate("n3", "n1", "n2")
			}
			var wg sync.WaitGroup
			defer wg.Wait()
			wg.Go(func() {
				for i := 0; i < during && !t.Failed(); i++ {
					if _, err := w.at(before+i, put); err != nil {
						t.Errorf("put: %v", err)
					}
					if _, err := w.at(i, remove); err != nil {
						t.Errorf("delete: %v", err)
					}
				}
			})
			w.split(all[0])
			wg.Wait()
			w.wires.Heal()
			if snap := w.catalog.Current(); !WasSplit(snap, 1) || WasSplit(snap, half.Lower) {
				t.Error("a start would wait for a leader of the old shard, or for none of a new one")
			}
			for i := range before + during {
				want := 1
				if i < during {
					want = 0
				}
				if got, err := w.at(i, get); err != nil || got != want {
					t.Errorf("row %d: got %d, %v; want %d", i, got, err, want)
				}
			}
			for _, n := range all {
				w.await(n.name+" has the new shards, and nothing of the old one", func() bool {
					a, err := n.state.Applied(1)
					return n.shard(2) != nil && n.shard(3) != nil && n.shard(1) == nil && err == nil && a == (state.Applied{}) &&
						n.same(all[0], 2) && n.same(all[0], 3)
				})
				rows := 0
				for _, d := range w.catalog.Current().Shards() {
					got := n.vshards(d.ID)
					rows += len(got)
					for _, v := range got {
						if v < d.First || v > d.Last {
							t.Errorf("%s: shard %d has a row of vshard %d", n.name, d.ID, v)
						}
					}
				}
				if rows != before {
					t.Errorf("%s has %d rows, want %d", n.name, rows, before)
				}
			}
		})
	}
}

// Only one replica of a new shard has its state. The other two are a majority and start elections
// first, but cannot become the leader. They elect the replica that has the state and receive it
// from there.
func TestOnlyWhoHasItsStateLeadsANewShard(t *testing.T) {
	w := newWorld(t, "n1", "n2", "n3")
	w.place(func(d *catalog.Shard) { d.ID, d.Parent, d.Epoch = half.Lower, d.ID, 2 })
	fs := vfs.NewMem()
	db, err := state.Open("state", state.Options{FS: fs, CacheBytes: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	const rows = 20
	err = db.Set(mvcc.AppendBare(nil, mvcc.AppendSystem(nil, half.Lower, mvcc.SysApplied)), state.Founding(2, 1).Append(nil), pebble.NoSync)
	for i := range uint16(rows) {
		k := mvcc.AppendRow(nil, half.Lower, 20000, value.AppendKey(nil, value.NewInt(value.Int8, int64(i)), false, false))
		err = errors.Join(err, db.Set(mvcc.AppendVersion(nil, k, 0), mvcc.AppendValue(nil, i, []byte("x")), pebble.NoSync))
	}
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	n2, n3 := w.start("n2", vfs.NewMem()), w.start("n3", vfs.NewMem())
	for _, n := range []*node{n2, n3} {
		w.await(n.name+" hosts the new shard", func() bool { return n.shard(half.Lower) != nil })
		if _, err := n.net.Handle(t.Context(), "test", wire.RaftTimeoutNow, wire.AppendNumber(nil, uint64(half.Lower)), nil); err != nil {
			t.Fatal(err)
		}
	}
	n1 := w.start("n1", fs)
	all := []*node{n1, n2, n3}
	defer func() {
		for _, n := range all {
			n.close()
		}
	}()
	w.lead(n1, half.Lower)
	for _, n := range all {
		w.await(n.name+" has the rows", func() bool {
			if _, err := w.at(0, put); err != nil { // An idle leader rarely contacts its followers.
				t.Fatal(err)
			}
			return len(n.vshards(half.Lower)) == rows
		})
	}
}

// A replica that applied the start of a split but not its end discards the partial new shards. It
// receives their state from the other replicas and keeps it.
func TestSplitThatWasNotFinishedHere(t *testing.T) {
	w := newWorld(t, "n1", "n2", "n3")
	old := w.catalog.Current()
	lower := old.Shards()[0]
	lower.ID, lower.Parent, lower.Epoch, lower.Last = half.Lower, 1, 2, half.At-1
	upper := lower
	upper.ID, upper.First, upper.Last = half.Upper, half.At, catalog.VShards-1
	w.catalog.Put(catalog.Edit(old).SetShards([]catalog.Shard{lower, upper}).Snapshot(old.Version + 1))

	const rows = 20
	var all []*node
	for _, name := range []string{"n1", "n2", "n3"} {
		fs := vfs.NewMem()
		db, err := state.Open("state", state.Options{FS: fs, CacheBytes: 1 << 20})
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range []catalog.Shard{lower, upper} {
			if name == "n3" {
				// This is the progress record of shard.Split: version, cut, at, and the two new shards.
				mark := binary.BigEndian.AppendUint16([]byte{1, 0}, half.At)
				mark = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(mark, half.Lower), half.Upper)
				err = errors.Join(err, db.Set(mvcc.AppendBare(nil, mvcc.AppendSystem(nil, d.ID, mvcc.SysSplit)), mark, pebble.NoSync))
				continue
			}
			err = errors.Join(err, db.Set(mvcc.AppendBare(nil, mvcc.AppendSystem(nil, d.ID, mvcc.SysApplied)), state.Founding(2, 1).Append(nil), pebble.NoSync))
			for i := range uint16(rows) {
				k := mvcc.AppendRow(nil, d.ID, 20000, value.AppendKey(nil, value.NewInt(value.Int8, int64(i)), false, false))
				err = errors.Join(err, db.Set(mvcc.AppendVersion(nil, k, 0), mvcc.AppendValue(nil, d.First+i, []byte("x")), pebble.NoSync))
			}
		}
		if err := errors.Join(err, db.Close()); err != nil {
			t.Fatal(err)
		}
		all = append(all, w.start(name, fs))
	}
	defer func() {
		for _, n := range all {
			n.close()
		}
	}()
	n3 := all[2]
	w.await("n3 has received both", func() bool {
		for i := range 2 { // An idle leader rarely contacts its followers.
			if _, err := w.at(i*16, put); err != nil {
				t.Fatal(err)
			}
		}
		return n3.received(half.Lower) && n3.received(half.Upper)
	})
	for _, id := range []uint32{half.Lower, half.Upper} {
		if got := len(n3.vshards(id)); got != rows {
			t.Errorf("n3 has %d rows of shard %d, want %d", got, id, rows)
		}
	}
}

// Two of five nodes have lost the applied split after the others removed their replicas of the old
// shard. The old log cannot advance any more, so the two nodes receive snapshots of the new shards.
func TestSplitThatAMinorityCannotFinish(t *testing.T) {
	names := []string{"n1", "n2", "n3", "n4", "n5"}
	before := newWorld(t, names...)
	disks := map[string]vfs.FS{}
	var behind []*node
	for _, name := range names[3:] {
		disks[name] = vfs.NewMem()
		behind = append(behind, before.start(name, disks[name]))
	}
	for _, n := range behind {
		n.close()
	}
	w := newWorld(t, names...)
	w.place(func(d *catalog.Shard) { d.ID, d.Parent, d.Epoch = half.Lower, d.ID, 2 })
	for _, name := range names[:3] {
		disks[name] = vfs.NewMem()
		db, err := state.Open("state", state.Options{FS: disks[name], CacheBytes: 1 << 20})
		if err != nil {
			t.Fatal(err)
		}
		err = db.Set(mvcc.AppendBare(nil, mvcc.AppendSystem(nil, half.Lower, mvcc.SysApplied)), state.Founding(2, 1).Append(nil), pebble.NoSync)
		if err := errors.Join(err, db.Close()); err != nil {
			t.Fatal(err)
		}
	}
	var all []*node
	for _, name := range names {
		n := w.start(name, disks[name])
		defer n.close()
		all = append(all, n)
	}
	for _, n := range all[3:] {
		w.await(n.name+" has the new shard, and not the old one", func() bool {
			if _, err := w.at(0, put); err != nil { // An idle leader rarely contacts its followers.
				t.Fatal(err)
			}
			return n.received(half.Lower) && n.shard(1) == nil
		})
	}
}

// After a power failure at any step of a split, the process either continues the split or has
// finished it. Every written row exists exactly once.
func TestSplitOutlivesCrashes(t *testing.T) {
	const rows = 60
	steps := 0
	for _, percent := range []int{0, 50, 100} {
		for step := 1; step == 1 || step <= steps; step += 1 + steps/25 {
			disk := testkit.NewDisk(uint64(step))
			w := newWorld(t, "n1")
			n := w.start("n1", disk.FS())
			for i := range rows {
				if _, err := w.at(i, put); err != nil {
					t.Fatal(err)
				}
			}
			var mu sync.Mutex // guards the variables below
			var crashed *testkit.Disk
			var split, count = false, 0
			disk.OnOp(func(int, testkit.Op) {
				mu.Lock()
				defer mu.Unlock()
				if count++; count == step {
					split = w.catalog.Current().Version > 2 // The disk copy is at least as new as this.
					crashed = disk.Crash(percent)
				}
			})
			w.split(n)
			w.await("the new shards are there", func() bool { return n.leads(2) && n.leads(3) && n.shard(1) == nil })
			disk.OnOp(nil)
			mu.Lock()
			if steps = max(steps, count); crashed == nil {
				crashed, split = disk.Crash(0), true
			}
			mu.Unlock()
			n.close()

			again := newWorld(t, "n1")
			if split {
				again.catalog.Put(w.catalog.Current())
			}
			n = again.start("n1", crashed.FS())
			if !split {
				again.await("the shard is led again", func() bool { return n.leads(1) })
				again.split(n)
			}
			for i := range rows {
				if got, err := again.at(i, get); err != nil || got != 1 {
					t.Fatalf("crash at step %d of %d with %d %%: row %d: got %d, %v", step, steps, percent, i, got, err)
				}
			}
			again.await("nothing is left of the old shard", func() bool { return n.shard(1) == nil })
			if got := len(n.vshards(2)) + len(n.vshards(3)); got != rows {
				t.Fatalf("crash at step %d of %d with %d %%: %d rows, want %d", step, steps, percent, got, rows)
			}
			n.close()
		}
	}
}

// received reports whether a node's replica has any state.
func (n *node) received(id uint32) bool {
	s := n.shard(id)
	return s != nil && s.Group().AppliedIndex() > 0
}

// same reports whether two nodes' replicas have the same applied index.
func (n *node) same(as *node, id uint32) bool {
	a, b := n.shard(id), as.shard(id)
	return a != nil && b != nil && a.Group().AppliedIndex() > 1 && a.Group().AppliedIndex() == b.Group().AppliedIndex()
}

// vshards returns the vshard of each row that a replica stores.
func (n *node) vshards(id uint32) (all []uint16) {
	n.w.t.Helper()
	lower, upper := mvcc.CollectionSpan(id, 20000)
	it, err := n.state.NewIter(&pebble.IterOptions{LowerBound: mvcc.AppendBare(nil, lower), UpperBound: mvcc.AppendBare(nil, upper)})
	if err != nil {
		n.w.t.Fatal(err)
	}
	defer it.Close()
	for ok := it.First(); ok; ok = it.Next() {
		all = append(all, mvcc.Version{Value: it.Value()}.VShard())
	}
	return all
}
