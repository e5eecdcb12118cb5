package api

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/idempotency"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/shard"
)

func txnID() (id plan.TxnID) {
	rand.Read(id[:])
	return id
}

func begin(anchor int64) wire.Txn {
	return wire.Txn{ID: txnID(), Primary: key(anchor).VShard, StartTime: time.Now().UnixMicro(), Statement: 1}
}

// elsewhere returns the ID of a row that is stored in a different shard than row id.
func (n *node) elsewhere(id int64) int64 {
	snap := n.catalog.Current()
	home := snap.ShardOf(key(id).VShard).ID
	for other := id + 1; ; other++ {
		if snap.ShardOf(key(other).VShard).ID != home {
			return other
		}
	}
}

func wantCode(t *testing.T, err error, code dberr.Code) {
	t.Helper()
	if !errors.Is(err, code) {
		t.Fatalf("got error %v, want %v", err, code)
	}
}

func TestRowsSurviveARestart(t *testing.T) {
	fs, o := vfs.NewMem(), &oracle{}
	n := start(t, fs, o, nil)
	for id := range int64(100) {
		if err := n.insert(id, id*10); err != nil {
			t.Fatal(err)
		}
	}
	wantCode(t, n.insert(7, 1), dberr.UniqueViolation)
	if err := n.add(7, 5); err != nil {
		t.Fatal(err)
	}
	n.stop()
	n = start(t, fs, o, nil)
	defer n.stop()
	for id := range int64(100) {
		want := id * 10
		if id == 7 {
			want += 5
		}
		if v, ok := n.get(id); !ok || v != want {
			t.Fatalf("row %d = %d, %v; want %d", id, v, ok, want)
		}
	}
	var found []int64
	for _, d := range n.catalog.Current().Shards() {
		lo := value.AppendKey(nil, value.NewInt(value.Int8, 70), false, false)
		hi := value.AppendKey(nil, value.NewInt(value.Int8, 101), false, false)
		_, rows, err := n.do(d.First, &plan.IndexLookup{Source: source(nil), Index: 20001, Span: plan.Span{Lower: lo, Upper: hi}})
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range rows {
			found = append(found, r[1].Int())
		}
	}
	slices.Sort(found)
	if want := []int64{75, 80, 90, 100}; !slices.Equal(found, want) {
		t.Fatalf("by the index: %v, want %v", found, want)
	}
}

// Concurrent updates of one row share log entries, and no increment is lost.
func TestAHotRowKeepsEveryAddition(t *testing.T) {
	n := start(t, vfs.NewMem(), &oracle{}, nil)
	defer n.stop()
	if err := n.insert(1, 0); err != nil {
		t.Fatal(err)
	}
	const writers, each = 16, 50
	var wg sync.WaitGroup
	for range writers {
		wg.Go(func() {
			for range each {
				if err := n.add(1, 1); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	if v, _ := n.get(1); v != writers*each {
		t.Fatalf("got %d, want %d", v, writers*each)
	}
}

// A transaction sees its own writes, other readers do not see them before the commit, and a second
// writer of the row waits for the transaction to end.
func TestTransactionOnOneShard(t *testing.T) {
	n := start(t, vfs.NewMem(), &oracle{}, nil)
	defer n.stop()
	if err := n.insert(1, 10); err != nil {
		t.Fatal(err)
	}
	tx := begin(1)
	if err := n.add(1, 5, in(tx)); err != nil {
		t.Fatal(err)
	}
	if v, _ := n.get(1, in(tx)); v != 15 {
		t.Fatalf("the transaction reads %d, want 15", v)
	}
	if v, _ := n.get(1); v != 10 {
		t.Fatalf("others read %d, want 10", v)
	}
	other := make(chan error, 1)
	go func() { other <- n.add(1, 100) }()
	select {
	case err := <-other:
		t.Fatalf("a writer did not wait for the lock: %v", err)
	case <-time.After(20 * time.Millisecond):
	}
	k := key(1)
	reply, _, err := n.do(k.VShard, &plan.Commit{Txn: tx.ID, Primary: tx.Primary, Statements: 1})
	if err != nil || reply.Outcome != wire.Committed {
		t.Fatalf("commit: %v, %v", reply, err)
	}
	if err := <-other; err != nil {
		t.Fatal(err)
	}
	if v, _ := n.get(1); v != 115 {
		t.Fatalf("got %d, want 115", v)
	}
	again, _, err := n.do(k.VShard, &plan.Commit{Txn: tx.ID, Primary: tx.Primary, Statements: 1})
	if err != nil || again.Outcome != wire.Committed || again.CommitTS != reply.CommitTS {
		t.Fatalf("a repeated COMMIT answers %+v, %v; want the outcome", again, err)
	}
}

// transfer prepares and commits a transfer between two rows.
func (n *node) transfer(from, to, amount int64) error {
	tx := begin(from)
	// Statements are numbered per shard, so that a shard that has lost the first one does not
	// mistake the second for the first.
	snap := n.catalog.Current()
	statements := map[uint32]uint32{}
	for _, step := range []struct{ id, by int64 }{{from, -amount}, {to, amount}} {
		d := snap.ShardOf(key(step.id).VShard).ID
		statements[d]++
		tx.Statement = statements[d]
		if err := n.add(step.id, step.by, in(tx)); err != nil {
			n.abort(tx, key(from).VShard, key(to).VShard)
			return err
		}
	}
	var marks []uint16
	for _, id := range []int64{from, to} {
		d := snap.ShardOf(key(id).VShard).ID
		if statements[d] == 0 {
			continue // This shard is already prepared.
		}
		reply, _, err := n.do(key(id).VShard, &plan.Prepare{Txn: tx.ID, Primary: tx.Primary, Statements: statements[d]})
		statements[d] = 0
		if err != nil {
			n.abort(tx, key(from).VShard, key(to).VShard)
			return err
		}
		marks = append(marks, reply.PreparedVShards...)
	}
	c, _ := n.oracle.Fetch(context.Background())
	reply, _, err := n.do(tx.Primary, &plan.Decide{Txn: tx.ID, Primary: tx.Primary, Commit: c, Participants: marks})
	if err != nil {
		return err
	}
	for _, id := range []int64{from, to} {
		o := plan.Outcome{Txn: tx.ID, Primary: tx.Primary, Commit: reply.CommitTS, PreparedVShards: []uint16{key(id).VShard}}
		if _, _, err := n.do(key(id).VShard, &plan.Resolve{Outcomes: []plan.Outcome{o}}); err != nil {
			return err
		}
	}
	return nil
}

// abort aborts a transaction at the shards that own the given vshards, as a gateway does.
func (n *node) abort(tx wire.Txn, vshards ...uint16) {
	n.do(tx.Primary, &plan.Decide{Txn: tx.ID, Primary: tx.Primary})
	for _, v := range vshards {
		n.do(v, &plan.Release{Txn: tx.ID})
		n.do(v, &plan.Resolve{Outcomes: []plan.Outcome{{Txn: tx.ID, Primary: tx.Primary, PreparedVShards: []uint16{v}}}})
	}
}

// Transfers between shards run concurrently with readers that each use one timestamp. Every reader
// must see the same total.
func TestTransfersKeepTheSum(t *testing.T) {
	n := start(t, vfs.NewMem(), &oracle{}, nil)
	defer n.stop()
	const rows = 8
	for id := range int64(rows) {
		if err := n.insert(id, 100); err != nil {
			t.Fatal(err)
		}
	}
	stop := make(chan struct{})
	var wg, readers sync.WaitGroup
	for w := range int64(6) {
		wg.Go(func() {
			for i := range int64(40) {
				from, to := (w+i)%rows, (w*3+i*5+1)%rows
				if from == to {
					continue
				}
				err := n.transfer(from, to, 1)
				if err != nil && !errors.Is(err, dberr.DeadlockDetected) && !errors.Is(err, dberr.SerializationFailure) {
					t.Errorf("transfer %d to %d: %v", from, to, err)
				}
			}
		})
	}
	readers.Go(func() {
		for {
			select {
			case <-stop:
				return
			default:
			}
			ts, _ := n.oracle.Fetch(context.Background())
			sum := int64(0)
			for id := range int64(rows) {
				v, _ := n.get(id, at(ts))
				sum += v
			}
			if sum != 100*rows {
				t.Errorf("sum at %d is %d", ts, sum)
				return
			}
		}
	})
	wg.Wait()
	close(stop)
	readers.Wait()
	sum := int64(0)
	for id := range int64(rows) {
		v, _ := n.get(id)
		sum += v
	}
	if sum != 100*rows {
		t.Fatalf("sum is %d", sum)
	}
}

// A transaction whose gateway disappears after Prepare is aborted by its primary shard, and its
// rows become writable again.
func TestAbandonedTransactionIsRecovered(t *testing.T) {
	n := start(t, vfs.NewMem(), &oracle{}, func(c *shard.Config) { c.RecoverAfter = 50 * time.Millisecond })
	defer n.stop()
	a := int64(1)
	b := n.elsewhere(a)
	for _, id := range []int64{a, b} {
		if err := n.insert(id, 1); err != nil {
			t.Fatal(err)
		}
	}
	tx := begin(a)
	for _, id := range []int64{a, b} {
		if err := n.add(id, 1, in(tx)); err != nil {
			t.Fatal(err)
		}
		if _, _, err := n.do(key(id).VShard, &plan.Prepare{Txn: tx.ID, Primary: tx.Primary, Statements: 1}); err != nil {
			t.Fatal(err)
		}
	}
	if err := n.add(b, 10); err != nil {
		t.Fatal(err)
	}
	if v, _ := n.get(b); v != 11 {
		t.Fatalf("got %d, want 11", v)
	}
	c, _ := n.oracle.Fetch(context.Background())
	reply, _, err := n.do(tx.Primary, &plan.Decide{Txn: tx.ID, Primary: tx.Primary, Commit: c})
	if err != nil || reply.Outcome != wire.Aborted {
		t.Fatalf("a late commit is answered %+v, %v; want aborted", reply, err)
	}
}

// Intents survive a restart, and a transaction that was decided before the restart is resolved
// after it.
func TestPreparedTransactionSurvivesARestart(t *testing.T) {
	fs, o := vfs.NewMem(), &oracle{}
	n := start(t, fs, o, nil)
	a := int64(1)
	b := n.elsewhere(a)
	for _, id := range []int64{a, b} {
		if err := n.insert(id, 1); err != nil {
			t.Fatal(err)
		}
	}
	tx := begin(a)
	var marks []uint16
	for _, id := range []int64{a, b} {
		if err := n.add(id, 1, in(tx)); err != nil {
			t.Fatal(err)
		}
		r, _, err := n.do(key(id).VShard, &plan.Prepare{Txn: tx.ID, Primary: tx.Primary, Statements: 1})
		if err != nil {
			t.Fatal(err)
		}
		marks = append(marks, r.PreparedVShards...)
	}
	c, _ := o.Fetch(context.Background())
	if _, _, err := n.do(tx.Primary, &plan.Decide{Txn: tx.ID, Primary: tx.Primary, Commit: c, Participants: marks}); err != nil {
		t.Fatal(err)
	}
	n.stop()
	n = start(t, fs, o, nil)
	defer n.stop()
	for _, id := range []int64{a, b} {
		if v, _ := n.get(id); v != 2 {
			t.Fatalf("row %d = %d, want 2", id, v)
		}
	}
}

// When two transactions wait for each other's row, the younger one is aborted.
func TestDeadlock(t *testing.T) {
	n := start(t, vfs.NewMem(), &oracle{}, nil)
	defer n.stop()
	a := int64(1)
	b := n.elsewhere(a)
	for _, id := range []int64{a, b} {
		if err := n.insert(id, 1); err != nil {
			t.Fatal(err)
		}
	}
	old, young := begin(a), begin(b)
	young.StartTime = old.StartTime + 1
	if err := n.add(a, 1, in(old)); err != nil {
		t.Fatal(err)
	}
	if err := n.add(b, 1, in(young)); err != nil {
		t.Fatal(err)
	}
	waits := make(chan error, 1)
	go func() { waits <- n.add(b, 1, in(old)) }()
	err := n.add(a, 1, in(young))
	wantCode(t, err, dberr.DeadlockDetected)
	n.abort(young, key(a).VShard, key(b).VShard)
	if err := <-waits; err != nil {
		t.Fatalf("the older transaction: %v", err)
	}
	n.abort(old, key(a).VShard, key(b).VShard)
}

func BenchmarkPointUpdate(b *testing.B) {
	b.Run("plain", func(b *testing.B) { benchmarkPointUpdate(b, false) })
	b.Run("keyed", func(b *testing.B) { benchmarkPointUpdate(b, true) })
}

func benchmarkPointUpdate(b *testing.B, keyed bool) {
	lanes := idempotency.New()
	n := start(b, vfs.NewMem(), &oracle{}, nil)
	defer n.stop()
	for id := range int64(1000) {
		if err := n.insert(id, 0); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportAllocs()
	b.SetParallelism(32)
	var next sync.Mutex
	id := int64(0)
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			next.Lock()
			id++
			mine := id % 1000
			next.Unlock()
			if !keyed {
				if err := n.add(mine, 1); err != nil {
					b.Error(err)
				}
				continue
			}
			k := lanes.Take()
			if err := n.add(mine, 1, under(k)); err != nil {
				b.Error(err)
			}
			lanes.Free(k)
		}
	})
}

func BenchmarkPointGet(b *testing.B) {
	n := start(b, vfs.NewMem(), &oracle{}, nil)
	defer n.stop()
	for id := range int64(1000) {
		if err := n.insert(id, 0); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportAllocs()
	i := int64(0)
	for b.Loop() {
		i++
		n.get(i % 1000)
	}
}
