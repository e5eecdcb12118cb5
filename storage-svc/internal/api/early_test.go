package api

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/seed"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/shard"
)

// early makes transactions spill every write.
func early(c *shard.Config) { c.WriteOutAt, c.RenewWithin = 1, time.Minute }

// leftover waits for spill areas to be cleaned up and returns their remaining keys.
func (n *node) leftover() (keys []string) {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	for _, s := range n.api.Shards() {
		if err := s.AwaitSpillAreas(ctx); err != nil {
			n.t.Fatal(err)
		}
		lower := mvcc.AppendBare(nil, mvcc.AppendSystem(nil, s.ID(), mvcc.SysSpillArea))
		upper := mvcc.AppendBare(nil, mvcc.AppendSystem(nil, s.ID(), mvcc.SysSpilled+1))
		it, err := n.state.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
		if err != nil {
			n.t.Fatal(err)
		}
		for ok := it.First(); ok; ok = it.Next() {
			if k := fmt.Sprintf("%x", it.Key()); len(keys) < 10 {
				keys = append(keys, k[:min(len(k), 100)])
			}
		}
		if err := it.Close(); err != nil {
			n.t.Fatal(err)
		}
	}
	return keys
}

// largeTxn is the model of a transaction. It holds the rows that the transaction should see on each
// shard after each statement.
type largeTxn struct {
	txn    wire.Txn
	shards map[uint32][]map[int64]int64 // Element 0 is the committed state at its start.
}

// player runs transactions on a few rows, one at a time, and compares what all readers see with a
// model.
type player struct {
	*node
	tune func(*shard.Config) // for restarts
	rng  *rand.Rand
	rows map[int64]int64 // committed
}

const playRows = 40

// of returns those of the given rows that belong to a shard.
func (p *player) of(shard uint32, rows map[int64]int64) map[int64]int64 {
	m := map[int64]int64{}
	for id, v := range rows {
		if p.catalog.Current().ShardOf(key(id).VShard).ID == shard {
			m[id] = v
		}
	}
	return m
}

// statement runs one random statement of tx on a shard. Some of the statements are expected to
// fail.
func (p *player) statement(tx *largeTxn, d uint32, first uint16) error {
	if tx.shards[d] == nil {
		tx.shards[d] = []map[int64]int64{p.of(d, p.rows)}
	}
	was := tx.shards[d][len(tx.shards[d])-1]
	now := maps.Clone(was)
	t := tx.txn
	t.Statement = uint32(len(tx.shards[d]))
	var ids []int64
	for id := range int64(playRows) {
		if p.catalog.Current().ShardOf(key(id).VShard).ID == d {
			ids = append(ids, id)
		}
	}
	p.rng.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	ids = ids[:1+p.rng.IntN(4)]
	var op plan.Op
	want := error(nil)
	switch p.rng.IntN(5) {
	case 0:
		var rows []plan.Row
		for _, id := range ids {
			now[id] = p.rng.Int64N(100)
			rows = append(rows, row(id, now[id], "x"))
		}
		op = &plan.BatchInsert{Write: plan.Write{Table: table, Rows: rows, Overwrite: true}}
	case 1: // This fails at the first existing row, after writing the earlier ones.
		var rows []plan.Row
		for _, id := range ids {
			if _, ok := now[id]; ok {
				want = dberr.UniqueViolation
			}
			now[id] = p.rng.Int64N(100)
			rows = append(rows, row(id, now[id], "x"))
		}
		op = &plan.BatchInsert{Write: plan.Write{Table: table, Rows: rows}}
	case 2:
		var keys []plan.Key
		for _, id := range ids {
			delete(now, id)
			keys = append(keys, key(id))
		}
		op = &plan.PointDelete{Source: source(nil), Keys: keys}
	case 3:
		limit := p.rng.Int64N(100)
		for id, v := range now {
			if v < limit {
				now[id] = v + 7
			}
		}
		op = &plan.BulkUpdate{Update: plan.Update{Source: source(below(limit)), Set: plus(7)}}
	case 4: // This fails, because ON CONFLICT cannot affect a row twice.
		id := ids[0]
		set := plan.Write{Table: table, Rows: []plan.Row{row(id, 1, "x"), row(id, 2, "x")},
			Conflict: &plan.Conflict{Set: plus(1), Columns: []uint32{1, 2, 3}}}
		op, want = &plan.BatchInsert{Write: set}, dberr.CardinalityViolation
	}
	_, _, err := p.do(first, op, in(t))
	if want != nil {
		if !errors.Is(err, want) {
			return fmt.Errorf("%T ended with %v, want %v", op, err, want)
		}
		return nil
	}
	if err == nil {
		tx.shards[d] = append(tx.shards[d], now)
	}
	return err
}

// sees compares what tx sees on a shard with the model. If tx is nil, it checks what other readers
// see.
func (p *player) sees(tx *largeTxn, d uint32, first uint16) error {
	want := p.of(d, p.rows)
	var more []func(*wire.ExecuteRequest)
	switch {
	case tx != nil && len(tx.shards[d]) > 1:
		t := tx.txn
		t.Statement = uint32(len(tx.shards[d]) - 1)
		want, more = tx.shards[d][t.Statement], append(more, in(t))
	case p.rng.IntN(2) == 0:
		ts, _ := p.oracle.Fetch(context.Background())
		more = append(more, at(ts))
	}
	for _, op := range []plan.Op{
		&plan.Scan{Source: source(nil)}, &plan.RangeScan{Source: source(nil), Reverse: true}, &plan.IndexLookup{Source: source(nil), Index: 20001},
	} {
		_, rows, err := p.do(first, op, more...)
		if err != nil {
			return err
		}
		got := map[int64]int64{}
		for _, r := range rows {
			got[r[0].Int()] = r[1].Int()
		}
		if len(got) != len(rows) || !maps.Equal(got, want) {
			return fmt.Errorf("%T saw %v, want %v", op, rows, want)
		}
	}
	id := p.rng.Int64N(playRows)
	if k := key(id); p.catalog.Current().ShardOf(k.VShard).ID == d {
		_, rows, err := p.do(first, &plan.PointGet{Source: source(nil), Keys: []plan.Key{k}}, more...)
		v, ok := want[id]
		if err != nil || ok != (len(rows) == 1) || ok && rows[0][1].Int() != v {
			return fmt.Errorf("row %d is %v, %v; want %d, %v", id, rows, err, v, ok)
		}
	}
	return nil
}

// play runs one transaction to a random end.
func (p *player) play() error {
	tx := &largeTxn{txn: wire.Txn{ID: txnID(), StartTime: time.Now().UnixMicro()}, shards: map[uint32][]map[int64]int64{}}
	shards := p.catalog.Current().Shards()
	if p.rng.IntN(2) == 0 {
		k := p.rng.IntN(len(shards))
		shards = shards[k : k+1]
	}
	tx.txn.Primary = shards[0].First
	for range 1 + p.rng.IntN(12) {
		d := shards[p.rng.IntN(len(shards))]
		if err := p.statement(tx, d.ID, d.First); err != nil {
			return err
		}
		if s := tx.shards[d.ID]; len(s) > 2 && p.rng.IntN(4) == 0 {
			from := 2 + p.rng.IntN(len(s)-2)
			if _, _, err := p.do(d.First, &plan.Release{Txn: tx.txn.ID, From: uint32(from)}); err != nil {
				return err
			}
			tx.shards[d.ID] = s[:from]
		}
		if err := errors.Join(p.sees(tx, d.ID, d.First), p.sees(nil, d.ID, d.First)); err != nil {
			return err
		}
	}
	return p.end(tx)
}

// end commits tx, aborts it, or restarts the node so that it is lost.
func (p *player) end(tx *largeTxn) error {
	ids := slices.Sorted(maps.Keys(tx.shards))
	ids = slices.DeleteFunc(ids, func(d uint32) bool { return len(tx.shards[d]) < 2 })
	first := map[uint32]uint16{}
	for _, d := range p.catalog.Current().Shards() {
		first[d.ID] = d.First
	}
	how := p.rng.IntN(10)
	for d := range tx.shards { // Shards without a successful statement are released at once.
		if how == 0 || len(tx.shards[d]) < 2 {
			if _, _, err := p.do(first[d], &plan.Release{Txn: tx.txn.ID}); err != nil {
				return err
			}
		}
	}
	if len(ids) == 0 || how == 0 {
		return nil
	}
	if how == 1 {
		return p.again()
	}
	if len(ids) == 1 && how < 6 {
		d := ids[0]
		if _, _, err := p.do(first[d], &plan.Commit{Txn: tx.txn.ID, Primary: first[d], Statements: uint32(len(tx.shards[d]) - 1)}); err != nil {
			return err
		}
		p.committed(tx, ids)
		return p.sees(nil, d, first[d])
	}
	var marks []uint16
	for _, d := range ids {
		r, _, err := p.do(first[d], &plan.Prepare{Txn: tx.txn.ID, Primary: tx.txn.Primary, Statements: uint32(len(tx.shards[d]) - 1)})
		if err != nil {
			return err
		}
		marks = append(marks, r.PreparedVShards...)
	}
	if p.rng.IntN(4) == 0 { // Intents must survive a restart.
		if err := p.again(); err != nil {
			return err
		}
	}
	commit := uint64(0)
	if p.rng.IntN(4) > 0 {
		commit, _ = p.oracle.Fetch(context.Background())
	}
	if _, _, err := p.do(tx.txn.Primary, &plan.Decide{Txn: tx.txn.ID, Primary: tx.txn.Primary, Commit: commit, Participants: marks}); err != nil {
		return err
	}
	if commit != 0 {
		p.committed(tx, ids)
	}
	for _, d := range p.catalog.Current().Shards() {
		if err := p.sees(nil, d.ID, d.First); err != nil {
			return err
		}
	}
	return nil
}

func (p *player) committed(tx *largeTxn, ids []uint32) {
	for _, d := range ids {
		for id := range p.of(d, p.rows) {
			delete(p.rows, id)
		}
		maps.Copy(p.rows, tx.shards[d][len(tx.shards[d])-1])
	}
}

// again crashes or cleanly stops the node, and restarts it.
func (p *player) again() error {
	if p.rng.IntN(2) == 0 {
		p.abandon()
	} else {
		p.stop()
	}
	n, err := open(p.t, p.fs, p.oracle, p.tune)
	if err == nil {
		p.node = n
	}
	return err
}

// Spilling does not change what anyone sees: the transaction itself (also after rollbacks to
// savepoints and failed statements), other readers, or a restarted node. No spill area remains at
// the end.
func TestEarlyWritesAgreeWithModel(t *testing.T) {
	seeds := length.Of(6, 6, 200)
	if testing.Short() {
		seeds = 2
	}
	for s := range seed.Each(t, seed.First(seeds)...) {
		p := &player{node: start(t, vfs.NewMem(), &oracle{}, early), tune: early, rng: rand.New(rand.NewPCG(s, 3)), rows: map[int64]int64{}}
		for i := range 30 {
			if err := p.play(); err != nil {
				t.Fatalf("transaction %d: %v", i, err)
			}
		}
		if left := p.leftover(); len(left) > 0 {
			t.Errorf("left behind: %v", left)
		}
		if t.Failed() {
			return
		}
		p.stop()
	}
}

// A spilled row stays locked in exactly the same mode.
func TestLocksOfEarlyWrites(t *testing.T) {
	n := start(t, vfs.NewMem(), &oracle{}, early)
	defer n.stop()
	for id := range int64(3) {
		if err := n.insert(id, 0); err != nil {
			t.Fatal(err)
		}
	}
	short := func(r *wire.ExecuteRequest) { r.LockTimeoutMS = 50 }
	tx := begin(1)
	if err := n.add(1, 1, in(tx)); err != nil {
		t.Fatal(err)
	}
	home := key(1).VShard
	// The spilled write is applied by the time a later entry of the shard is.
	if err := n.insertAt(home, 77_000); err != nil {
		t.Fatal(err)
	}
	wantCode(t, n.add(1, 1, short), dberr.LockNotAvailable)
	other := begin(1)
	read := func(mode plan.LockMode, wait plan.LockWait, tx wire.Txn) (int, error) {
		src := source(nil)
		src.Lock, src.LockWait = mode, wait
		_, rows, err := n.do(home, &plan.PointGet{Source: src, Keys: []plan.Key{key(1)}}, in(tx), short)
		return len(rows), err
	}
	if k, err := read(plan.ForShare, plan.SkipLocked, begin(1)); err != nil || k != 0 {
		t.Fatalf("%d rows past a lock, %v", k, err)
	}
	_, err := read(plan.ForShare, plan.NoWait, begin(1))
	wantCode(t, err, dberr.LockNotAvailable)
	if k, err := read(plan.ForKeyShare, 0, other); err != nil || k != 1 {
		t.Fatalf("a KEY SHARE read of an updated row returned %d rows, %v", k, err)
	}
	// A delete conflicts with the KEY SHARE lock and waits for it.
	del := &plan.PointDelete{Source: source(nil), Keys: []plan.Key{key(1)}}
	second := tx
	second.Statement = 2
	_, _, err = n.do(home, del, in(second), short)
	wantCode(t, err, dberr.LockNotAvailable)
	if _, _, err := n.do(home, &plan.Release{Txn: other.ID}); err != nil {
		t.Fatal(err)
	}
	// A waiting statement continues when the transaction ends, and sees its write.
	waiter := begin(1)
	done := n.queued(waiter, 1)
	if _, _, err := n.do(home, &plan.Commit{Txn: tx.ID, Primary: tx.Primary, Statements: 1}); err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	if _, _, err := n.do(home, &plan.Commit{Txn: waiter.ID, Primary: waiter.Primary, Statements: 1}); err != nil {
		t.Fatal(err)
	}
	if v, _ := n.get(1); v != 2 {
		t.Fatalf("got %d, want 2", v)
	}
}

// insertAt inserts a row into the shard that owns a vshard.
func (n *node) insertAt(vshard uint16, id int64) error {
	for n.catalog.Current().ShardOf(key(id).VShard) != n.catalog.Current().ShardOf(vshard) {
		id++
	}
	return n.insert(id, 0)
}

// A row that was locked before it was written stays locked when the write is rolled back. A row
// that was only written does not.
func TestLocksBehindASavepointOfEarlyWrites(t *testing.T) {
	n := start(t, vfs.NewMem(), &oracle{}, early)
	defer n.stop()
	home := key(1).VShard
	ids := []int64{1}
	for id := int64(2); len(ids) < 3; id++ {
		if n.catalog.Current().ShardOf(key(id).VShard) == n.catalog.Current().ShardOf(home) {
			ids = append(ids, id)
		}
	}
	for _, id := range ids {
		if err := n.insert(id, 0); err != nil {
			t.Fatal(err)
		}
	}
	tx := begin(1)
	src := source(nil)
	src.Lock = plan.ForUpdate
	if _, _, err := n.do(home, &plan.PointGet{Source: src, Keys: []plan.Key{key(ids[0])}}, in(tx)); err != nil {
		t.Fatal(err)
	}
	tx.Statement = 2
	for _, id := range ids[:2] {
		if err := n.add(id, 1, in(tx)); err != nil {
			t.Fatal(err)
		}
		tx.Statement++
	}
	if err := n.insertAt(home, 77_000); err != nil { // This waits until the spilled writes are applied.
		t.Fatal(err)
	}
	if _, _, err := n.do(home, &plan.Release{Txn: tx.ID, From: 2}); err != nil {
		t.Fatal(err)
	}
	short := func(r *wire.ExecuteRequest) { r.LockTimeoutMS = 50 }
	wantCode(t, n.add(ids[0], 1, short), dberr.LockNotAvailable)
	if err := n.add(ids[1], 1, short); err != nil {
		t.Fatalf("a row whose update was rolled back: %v", err)
	}
	if _, _, err := n.do(home, &plan.Commit{Txn: tx.ID, Primary: tx.Primary, Statements: 1}); err != nil {
		t.Fatal(err)
	}
	if left := n.leftover(); len(left) > 0 {
		t.Fatalf("left behind: %v", left)
	}
}

// The size limit of a transaction counts all its writes, not only those in memory.
func TestLimitOfEarlyWrites(t *testing.T) {
	n := start(t, vfs.NewMem(), &oracle{}, func(c *shard.Config) { early(c); c.MaxTransaction = 200 << 10 })
	defer n.stop()
	tx := begin(1)
	rows := n.wideRows(400)
	var err error
	for len(rows) > 0 && err == nil {
		_, _, err = n.do(key(1).VShard, &plan.BatchInsert{Write: plan.Write{Table: table, Rows: rows[:20]}}, in(tx))
		rows = rows[20:]
		tx.Statement++
	}
	wantCode(t, err, dberr.ProgramLimitExceeded)
	if len(rows) == 0 || len(rows) > 380 {
		t.Fatalf("refused with %d rows to go", len(rows))
	}
	if _, _, err := n.do(key(1).VShard, &plan.Release{Txn: tx.ID}); err != nil {
		t.Fatal(err)
	}
	if left := n.leftover(); len(left) > 0 {
		t.Fatalf("left behind: %v", left)
	}
}

// Concurrent readers and writers see all of a committed transaction while its spill area is being
// converted, and older readers still see the old versions.
func TestReadersBesideAMove(t *testing.T) {
	n := start(t, vfs.NewMem(), &oracle{}, early)
	defer n.stop()
	rows := n.wideRows(800) // several portions
	home := key(1).VShard
	if _, _, err := n.do(home, &plan.BatchInsert{Write: plan.Write{Table: table, Rows: rows}}); err != nil {
		t.Fatal(err)
	}
	before, _ := n.oracle.Fetch(context.Background())
	sum := func(more ...func(*wire.ExecuteRequest)) (s int64) {
		_, got, err := n.do(home, &plan.Scan{Source: source(nil)}, more...)
		if err != nil || len(got) != len(rows) {
			t.Errorf("%d rows, %v", len(got), err)
		}
		for _, r := range got {
			s += r[1].Int()
		}
		return s
	}
	want := sum(at(before))
	for range 3 {
		tx := begin(1)
		if _, _, err := n.do(home, &plan.BulkUpdate{Update: plan.Update{Source: source(nil), Set: plus(1)}}, in(tx)); err != nil {
			t.Fatal(err)
		}
		done := make(chan error, 1)
		go func() {
			_, _, err := n.do(home, &plan.Commit{Txn: tx.ID, Primary: tx.Primary, Statements: 1})
			done <- err
		}()
		for ended := false; !ended; {
			select {
			case err := <-done:
				if err != nil {
					t.Fatal(err)
				}
				ended = true
			default:
			}
			if s := sum(); s != want && s != want+int64(len(rows)) || ended && s == want {
				t.Fatalf("the sum is %d, and was %d", s, want)
			}
		}
		want += int64(len(rows))
		for range 4 {
			if err := n.add(1, 1); err != nil {
				t.Fatal(err)
			}
			want++
			ts, _ := n.oracle.Fetch(context.Background())
			if s := sum(at(ts)); s != want {
				t.Fatalf("the sum is %d, want %d", s, want)
			}
		}
	}
	if left := n.leftover(); len(left) > 0 {
		t.Fatalf("left behind: %v", left)
	}
	if s := sum(); s != want {
		t.Fatalf("the sum is %d, want %d", s, want)
	}
	if v := sum(at(before)); v != want-3*int64(len(rows))-12 {
		t.Fatalf("the sum was %d, want %d", v, want-3*int64(len(rows))-12)
	}
}
