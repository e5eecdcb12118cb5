package api

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/testkit"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/seed"
	"nodedb.internal/storage-svc/internal/shard"
)

// The crash test runs writers on a disk that loses unsynced data. At random disk operations it
// copies what a power failure would leave, starts a node on the copy, and compares it with the
// writes acknowledged by then. No acknowledged write may be lost, no transaction may be partial,
// and indexes must match the rows.

const (
	crashAccounts = 12  // rows 0..11: transfers between them keep their sum
	crashOpening  = 100 // initial balance of each account
	crashWriters  = 4   // Each writer has its own rows.
	crashRows     = 5   // per writer
)

// history tracks the writes of one writer. A row's v is the sequence number of its last write, and
// the row is absent if that write was a delete.
type history struct {
	mu    sync.Mutex
	acked map[int64]int64 // row -> newest acknowledged sequence, negative for a delete
	begun map[int64][]int64
}

func (h *history) begin(id, seq int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.begun[id] = append(h.begun[id], seq)
}

func (h *history) ack(id, seq int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.acked[id] = seq
}

func (h *history) copyAcked() map[int64]int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	m := map[int64]int64{}
	for k, v := range h.acked {
		m[k] = v
	}
	return m
}

func abs(n int64) int64 { return max(n, -n) }

// crashPoint is a disk as a power failure would leave it, with the writes that were acknowledged
// before.
type crashPoint struct {
	disk  *testkit.Disk
	acked []map[int64]int64
	op    testkit.Op
	seed  uint64
}

// crashRun runs the writers for about ops disk operations and returns the given number of randomly
// placed crash points.
func crashRun(t *testing.T, seed uint64, ops, points int, skip func(testkit.Op) bool) ([]crashPoint, []*history, *oracle) {
	rng := rand.New(rand.NewPCG(seed, 1))
	disk := testkit.NewDisk(seed)
	if skip != nil {
		disk.SkipSync(skip)
	}
	o := &oracle{}
	n := start(t, disk.FS(), o, func(c *shard.Config) {
		c.SnapshotBytes = 12 << 10
		if seed%2 == 1 { // Make large transactions spill.
			c.WriteOutAt = 1 << 10
		}
	})
	if size := n.log.MaxEntry(); size > crashLarge*1000 {
		t.Fatalf("the log takes %d bytes in one entry: the large transactions are too small", size)
	}
	for id := range int64(crashAccounts) {
		if err := n.insert(id, crashOpening); err != nil {
			t.Fatal(err)
		}
	}
	hs := make([]*history, crashWriters)
	for i := range hs {
		hs[i] = &history{acked: map[int64]int64{}, begun: map[int64][]int64{}}
	}
	large := []*history{{acked: map[int64]int64{}, begun: map[int64][]int64{}}, {acked: map[int64]int64{}, begun: map[int64][]int64{}}}
	hs = append(hs, large...)
	at := map[int]bool{}
	for len(at) < points {
		at[1+rng.IntN(ops)] = true
	}
	var mu sync.Mutex
	var found []crashPoint
	var count atomic.Int64
	enough := make(chan struct{})
	disk.OnOp(func(_ int, op testkit.Op) {
		c := int(count.Add(1))
		if c == ops {
			close(enough)
		}
		if !at[c] {
			return
		}
		var acked []map[int64]int64
		for _, h := range hs { // This must precede the copy of the disk.
			acked = append(acked, h.copyAcked())
		}
		percent := []int{0, 0, 50, 90, 100}[c%5]
		d := disk.Crash(percent)
		mu.Lock()
		defer mu.Unlock()
		found = append(found, crashPoint{d, acked, op, seed})
	})
	ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
	defer cancel()
	var wg sync.WaitGroup
	running := func() bool {
		select {
		case <-enough:
			return false
		case <-ctx.Done():
			return false
		default:
			return true
		}
	}
	for w := range crashWriters {
		wg.Go(func() {
			h, rng := hs[w], rand.New(rand.NewPCG(seed, uint64(w)))
			for seq := int64(1); running(); seq++ {
				id := int64(1000*(w+1)) + rng.Int64N(crashRows)
				r := row(id, seq, strings.Repeat("x", rng.IntN(400)))
				var op plan.Op = &plan.PointUpsert{Write: plan.Write{Table: table, Rows: []plan.Row{r}, Overwrite: true}}
				signed := seq
				if rng.IntN(6) == 0 {
					op, signed = &plan.PointDelete{Source: source(nil), Keys: []plan.Key{key(id)}}, -seq
				}
				h.begin(id, signed)
				if _, _, err := n.do(r.VShard, op); err == nil {
					h.ack(id, signed)
				} else if running() {
					t.Errorf("write: %v", err)
				}
			}
		})
	}
	for w := range 3 {
		wg.Go(func() {
			rng := rand.New(rand.NewPCG(seed, uint64(100+w)))
			for running() {
				from := rng.Int64N(crashAccounts)
				to := (from + 1 + rng.Int64N(crashAccounts-1)) % crashAccounts
				err := n.transfer(from, to, 1+rng.Int64N(5))
				if err != nil && !errors.Is(err, dberr.DeadlockDetected) && !errors.Is(err, dberr.SerializationFailure) && running() {
					t.Errorf("transfer: %v", err)
				}
			}
		})
	}
	for i, wide := range []bool{false, true} { // these transactions are larger than a log entry
		wg.Go(func() {
			h := large[i]
			for seq := int64(1); running(); seq++ {
				h.begin(0, seq)
				if err := n.rewrite(i, wide, seq); err == nil {
					h.ack(0, seq)
				} else if !errors.Is(err, errTakenBack) && !errors.Is(err, dberr.SerializationFailure) && running() {
					// 40001 is expected: the test does not renew the transaction, which may expire on a
					// slow machine.
					t.Errorf("large transaction: %v", err)
				}
			}
		})
	}
	wg.Go(func() { // Build an index repeatedly.
		for running() {
			for _, d := range n.catalog.Current().Shards() {
				if err := n.build(d.First); err != nil && running() {
					t.Errorf("backfill: %v", err)
				}
			}
		}
	})
	wg.Wait()
	disk.OnOp(nil)
	stats := n.log.Stats()
	rewritten.Add(int64(stats.Rewritten))
	recycled.Add(int64(stats.Recycled))
	n.abandon()
	return found, hs, o
}

// crashLarge is the number of rows, of about 1 kB each, that a large transaction writes. In one
// shard they exceed the test log's entry size, so the entry is split into parts.
const crashLarge = 40

func largeRow(i int, k int64) int64 { return int64(50_000*(i+1)) + k }

// rewrite sets v = seq in all rows of a large transaction. The rows are in one shard, or in all
// shards if wide is true.
func (n *node) rewrite(i int, wide bool, seq int64) (err error) {
	snap := n.catalog.Current()
	byShard := map[uint32][]plan.Row{}
	id := largeRow(i, 0)
	home := snap.ShardOf(key(id).VShard)
	for k := int64(0); k < crashLarge; k++ {
		r := row(largeRow(i, k), seq, strings.Repeat("L", 1000))
		if !wide { // Move the row to the home shard. Only the vshard decides placement.
			r.VShard = home.First + uint16(k)%(home.Last-home.First+1)
		}
		d := snap.ShardOf(r.VShard)
		byShard[d.ID] = append(byShard[d.ID], r)
	}
	tx := begin(id)
	tx.Primary = home.First
	var marks, shards []uint16
	defer func() {
		if err != nil && !errors.Is(err, errTakenBack) {
			n.abort(tx, shards...) // Otherwise other transactions would wait for its locks to expire.
		}
	}()
	for _, d := range snap.Shards() {
		rows := byShard[d.ID]
		if len(rows) == 0 {
			continue
		}
		shards = append(shards, d.First)
		if _, _, err := n.do(d.First, &plan.BatchInsert{Write: plan.Write{Table: table, Rows: rows, Overwrite: true}}, in(tx)); err != nil {
			return err
		}
		if seq%3 == 0 { // Run a statement and roll it back.
			second := tx
			second.Statement = 2
			var keys []plan.Key
			for _, r := range rows {
				keys = append(keys, plan.Key{VShard: r.VShard, Key: r.Key})
			}
			if _, _, err := n.do(d.First, &plan.PointUpdate{Update: plan.Update{Source: source(nil), Set: plus(1000)}, Keys: keys}, in(second)); err != nil {
				return err
			}
			if _, _, err := n.do(d.First, &plan.Release{Txn: tx.ID, From: 2}); err != nil {
				return err
			}
		}
	}
	if seq%5 == 0 { // Roll back the whole transaction.
		for _, v := range shards {
			if _, _, err := n.do(v, &plan.Release{Txn: tx.ID}); err != nil {
				return err
			}
		}
		return errTakenBack
	}
	if !wide {
		_, _, err := n.do(home.First, &plan.Commit{Txn: tx.ID, Primary: tx.Primary, Statements: 1})
		return err
	}
	for _, v := range shards {
		r, _, err := n.do(v, &plan.Prepare{Txn: tx.ID, Primary: tx.Primary, Statements: 1})
		if err != nil {
			return err
		}
		marks = append(marks, r.PreparedVShards...)
	}
	c, _ := n.oracle.Fetch(context.Background())
	reply, _, err := n.do(tx.Primary, &plan.Decide{Txn: tx.ID, Primary: tx.Primary, Commit: c, Participants: marks})
	if err != nil {
		return err
	}
	for _, v := range shards {
		n.do(v, &plan.Resolve{Outcomes: []plan.Outcome{{Txn: tx.ID, Primary: tx.Primary, Commit: reply.CommitTS, PreparedVShards: marks}}})
	}
	return nil
}

// errTakenBack is the result of a large transaction that was rolled back on purpose.
var errTakenBack = errors.New("rolled back")

// rewritten and recycled count the rewritten bytes and recycled segments of the logs of all runs.
var rewritten, recycled atomic.Int64

// build adds the entries of one shard's rows to the second index.
func (n *node) build(vshard uint16) error {
	var after []byte
	for {
		_, rows, err := n.do(vshard, &plan.BackfillIndex{Table: table, Index: 20002, After: after, Rows: 10})
		if err != nil || rows[0][0].IsNull() {
			return err
		}
		after = []byte(rows[0][0].Str())
	}
}

// abandon stops the node without flushing.
func (n *node) abandon() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	n.api.Close(ctx)
	n.state.Abandon()
	n.log.Close()
}

// verify starts a node on a crash point and returns the first inconsistency that it finds.
func (p *crashPoint) verify(t *testing.T, hs []*history, o *oracle) (err error) {
	n, err := open(t, p.disk.FS(), o, func(c *shard.Config) {
		c.SnapshotBytes = 12 << 10
		c.RecoverAfter = 10 * time.Millisecond // the coordinators are gone
	})
	if err != nil {
		return fmt.Errorf("start: %w", err)
	}
	defer n.abandon()
	n.catalog.Put(catalog.Edit(n.catalog.Current()).PutCollection(accountsWith(catalog.Public)).Snapshot(3))
	for _, d := range n.catalog.Current().Shards() {
		if err := n.build(d.First); err != nil {
			return fmt.Errorf("build the index: %w", err)
		}
	}
	ts, _ := o.Fetch(context.Background())
	rows := map[int64]int64{}
	entries := map[int64]int64{}
	second := map[int64]int64{}
	for _, d := range n.catalog.Current().Shards() {
		_, got, err := n.do(d.First, &plan.Scan{Source: source(nil)}, at(ts))
		if err != nil {
			return fmt.Errorf("scan: %w", err)
		}
		for _, r := range got {
			rows[r[0].Int()] = r[1].Int()
		}
		_, got, err = n.do(d.First, &plan.IndexLookup{Source: source(nil), Index: 20001}, at(ts))
		if err != nil {
			return fmt.Errorf("scan the index: %w", err)
		}
		var last value.Value
		for i, r := range got {
			if i > 0 && value.Compare(last, r[1]) > 0 {
				return fmt.Errorf("index entries out of order: %d after %d", r[1].Int(), last.Int())
			}
			last = r[1]
			if _, twice := entries[r[0].Int()]; twice {
				return fmt.Errorf("row %d has two index entries", r[0].Int())
			}
			entries[r[0].Int()] = r[1].Int()
		}
	}
	for _, d := range n.catalog.Current().Shards() {
		_, got, err := n.do(d.First, &plan.IndexLookup{Source: source(nil), Index: 20002}, at(ts))
		if err != nil {
			return fmt.Errorf("scan the second index: %w", err)
		}
		for _, r := range got {
			if _, twice := second[r[0].Int()]; twice {
				return fmt.Errorf("row %d has two entries in the second index", r[0].Int())
			}
			second[r[0].Int()] = r[1].Int()
		}
	}
	if len(rows) != len(second) {
		return fmt.Errorf("%d rows, but %d entries in the second index", len(rows), len(second))
	}
	if len(rows) != len(entries) {
		return fmt.Errorf("%d rows, but %d index entries", len(rows), len(entries))
	}
	for id, v := range rows {
		if e, ok := entries[id]; !ok || e != v {
			return fmt.Errorf("row %d has v = %d, its index entry %d, %v", id, v, e, ok)
		}
	}
	sum := int64(0)
	for id := range int64(crashAccounts) {
		v, ok := rows[id]
		if !ok {
			return fmt.Errorf("account %d is gone", id)
		}
		sum += v
	}
	if sum != crashAccounts*crashOpening {
		return fmt.Errorf("the accounts' sum is %d, want %d", sum, crashAccounts*crashOpening)
	}
	for i := range 2 {
		h, acked, v := hs[crashWriters+i], p.acked[crashWriters+i][0], int64(-1)
		for k := range int64(crashLarge) {
			now, ok := rows[largeRow(i, k)]
			if !ok {
				now = 0
			}
			if v >= 0 && now != v {
				return fmt.Errorf("large transaction %d is half there: %d and %d", i, v, now)
			}
			v = now
		}
		h.mu.Lock()
		begun := len(h.begun[0])
		h.mu.Unlock()
		if v < acked || v > int64(begun) {
			return fmt.Errorf("large transaction %d is at %d; acknowledged was %d, begun %d", i, v, acked, begun)
		}
	}
	for w, h := range hs[:crashWriters] {
		for i := range int64(crashRows) {
			id := int64(1000*(w+1)) + i
			acked := p.acked[w][id]
			v, ok := rows[id]
			h.mu.Lock()
			begun := slices.Clone(h.begun[id])
			h.mu.Unlock()
			// The row must hold the newest acknowledged write, or one that began after it.
			valid := ok && (v == acked || v > abs(acked) && slices.Contains(begun, v))
			if !ok {
				valid = acked <= 0 || slices.ContainsFunc(begun, func(s int64) bool { return s < 0 && -s > acked })
			}
			if !valid {
				return fmt.Errorf("row %d is %d, %v; acknowledged was %d", id, v, ok, acked)
			}
		}
	}
	if left := n.leftover(); len(left) > 0 {
		return fmt.Errorf("left behind: %v", left)
	}
	// The recovered node must accept writes.
	if err := n.add(0, 0); err != nil {
		return fmt.Errorf("write after the crash: %w", err)
	}
	return nil
}

// crashes returns the number of crash points to test.
func crashes(t *testing.T) int {
	return length.Setting(t, "NODEDB_TEST_CRASHES", length.Of(60, 60, 10_000))
}

func TestCrash(t *testing.T) {
	const (
		perRun   = 30
		together = 4 // concurrent verifications, as a starting node mostly waits
	)
	left := crashes(t)
	for s := range seed.Each(t, seed.First(left)...) {
		points, hs, o := crashRun(t, s, 1500, min(perRun, left), nil)
		if len(points) == 0 {
			t.Fatal("no crash point was reached")
		}
		var wg sync.WaitGroup
		for i := range together {
			wg.Go(func() {
				for ; i < len(points) && !t.Failed(); i += together {
					p := &points[i]
					if err := p.verify(t, hs, o); err != nil {
						t.Errorf("seed %d, crash before %v: %v", p.seed, p.op, err)
					}
				}
			})
		}
		wg.Wait()
		if t.Failed() {
			return
		}
		if left -= len(points); left <= 0 {
			break
		}
	}
	if rewritten.Load() == 0 || recycled.Load() == 0 {
		t.Errorf("no log entry was rewritten (%d bytes), or no segment recycled (%d)", rewritten.Load(), recycled.Load())
	}
}

// The crash test must fail if log batches are not synced, or if the store is not synced before the
// log is truncated. This shows that it can detect such bugs.
func TestCrashTestSeesMissingSyncs(t *testing.T) {
	for name, skip := range map[string]func(testkit.Op) bool{
		"log batches":  func(op testkit.Op) bool { return strings.Contains(op.Site, "writeBatch") },
		"state tables": func(op testkit.Op) bool { return strings.HasSuffix(op.Path, ".sst") },
		"state manifest": func(op testkit.Op) bool {
			return strings.Contains(op.Path, "MANIFEST")
		},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := uint64(1); seed <= 12; seed++ {
				points, hs, o := crashRun(t, seed, 1500, 12, skip)
				for _, p := range points {
					if err := p.verify(t, hs, o); err != nil {
						t.Logf("seen: %v", err)
						return
					}
				}
			}
			t.Fatal("a missing sync was not noticed")
		})
	}
}
