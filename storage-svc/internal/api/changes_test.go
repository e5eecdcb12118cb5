package api

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/tso"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/seed"
	"nodedb.internal/storage-svc/internal/shard"
)

// capturedNode starts a node on which accounts is captured.
func capturedNode(t *testing.T, tune func(*shard.Config)) *node {
	n := start(t, vfs.NewMem(), &oracle{}, tune).capture()
	t.Cleanup(n.stop)
	return n
}

// neighbor returns the ID of the next row that is stored in the same shard as row id.
func (n *node) neighbor(id int64) int64 {
	snap := n.catalog.Current()
	for other := id + 1; ; other++ {
		if snap.ShardOf(key(other).VShard).ID == snap.ShardOf(key(id).VShard).ID {
			return other
		}
	}
}

func (n *node) put(id, v int64, more ...func(*wire.ExecuteRequest)) *wire.ExecuteReply {
	n.t.Helper()
	return n.must(key(id).VShard, upsert(id, v), more...)
}

// prepareWrite prepares a transaction that writes one row. Its primary shard is another one.
func (n *node) prepareWrite(id, v int64) wire.Txn {
	n.t.Helper()
	tx := begin(n.elsewhere(id))
	n.put(id, v, in(tx))
	n.must(key(id).VShard, &plan.Prepare{Txn: tx.ID, Primary: tx.Primary, Statements: 1})
	return tx
}

// decide records the outcome of the transaction of prepareWrite, and resolves it as a gateway does.
func (n *node) decide(tx wire.Txn, id int64, commit uint64) {
	n.t.Helper()
	prepared := []uint16{key(id).VShard}
	n.must(tx.Primary, &plan.Decide{Txn: tx.ID, Primary: tx.Primary, Commit: commit, Participants: prepared})
	n.must(prepared[0], &plan.Resolve{Lazy: true, Outcomes: []plan.Outcome{{Txn: tx.ID, Primary: tx.Primary, Commit: commit, PreparedVShards: prepared}}})
}

// wantHeld checks that a read delivers nothing, and returns the resolved timestamp that stops it.
func (c *consumer) wantHeld() uint64 {
	c.t.Helper()
	c.records = nil
	upTo := c.oracle.now()
	if _, err := c.round(upTo); err != nil || len(c.records) > 0 || c.after >= change.End(upTo) {
		c.t.Fatalf("a read up to %d reached %v with %d records: %v", upTo, c.after, len(c.records), err)
	}
	return c.after.Timestamp()
}

// startAwait sends an AwaitChanges, and returns when it waits. The result waits for the ready watches.
func (n *node) startAwait(vshard uint16, op *plan.AwaitChanges) (wait func() []change.Watch) {
	n.t.Helper()
	var reply *wire.ExecuteReply
	done := make(chan error, 1)
	go func() {
		var err error
		reply, err = n.send(vshard, op)
		done <- err
	}()
	for !slices.ContainsFunc(n.api.Shards(), func(s *shard.Shard) bool { return s.Waiting() > 0 }) {
		select {
		case err := <-done:
			n.t.Fatalf("AwaitChanges has returned before anything happened: %+v, %v", reply, err)
		case <-time.After(time.Millisecond):
		}
	}
	return func() []change.Watch {
		n.t.Helper()
		if err := <-done; err != nil {
			n.t.Fatal(err)
		}
		ready, err := change.DecodeWatches(reply.Data)
		if err != nil {
			n.t.Fatal(err)
		}
		return ready
	}
}

func TestPreparedCommitArrivesBeforeALaterWrite(t *testing.T) {
	n := capturedNode(t, patient)
	c, later := n.consumer(accountsLog), n.neighbor(1)
	tx := n.prepareWrite(1, 10)
	commit := n.oracle.now()
	n.put(later, 20)
	c.wantHeld()
	if pages, err := n.consumer(quietLog).round(commit); err != nil || slices.ContainsFunc(pages, func(p *change.Page) bool { return p.Resolved != commit }) {
		t.Errorf("the transaction holds back a log that it has not written: %v", err)
	}
	n.decide(tx, 1, commit)
	c.wantNext("1: >10", fmt.Sprintf("%d: >20", later))
	if got := c.records[0].Position.Timestamp(); got != commit {
		t.Errorf("the record has the timestamp %d, want %d", got, commit)
	}
}

func TestOpenTransactionDoesNotHoldBackChanges(t *testing.T) {
	n := capturedNode(t, early)
	c, tx, later := n.consumer(accountsLog), begin(1), n.neighbor(1)
	n.put(1, 10, in(tx))
	n.put(later, 20)
	c.wantNext(fmt.Sprintf("%d: >20", later))
	n.must(tx.Primary, &plan.Commit{Txn: tx.ID, Primary: tx.Primary, Statements: 1})
	c.wantNext("1: >10")
}

func TestFrontierResumesWhenAGatewayDies(t *testing.T) {
	length.Long(t)
	n := capturedNode(t, func(c *shard.Config) { c.RecoverAfter = 40 * time.Millisecond })
	c, later := n.consumer(accountsLog), n.neighbor(1)
	n.prepareWrite(1, 10)
	n.put(later, 20)
	c.wantNext(fmt.Sprintf("%d: >20", later))
}

// The shard with the prepared transaction gets no record, so only the abort can wake the reader.
func TestAbortWakesAReaderThatItHeldBack(t *testing.T) {
	for name, tune := range map[string]func(*shard.Config){"in memory": patient, "spilled": early} {
		t.Run(name, func(t *testing.T) {
			n := capturedNode(t, func(c *shard.Config) { tune(c); c.RecoverAfter = time.Minute })
			c, other := n.consumer(accountsLog, quietLog), n.elsewhere(1)
			tx := n.prepareWrite(1, 10)
			n.put(other, 20)
			op := c.awaitOp(c.wantHeld(), true)
			brief := &plan.AwaitChanges{Watches: op.Watches, Wait: time.Millisecond}
			if ready, err := change.DecodeWatches(n.must(key(1).VShard, brief).Data); err != nil || len(ready) > 0 {
				t.Errorf("the watches %v are ready before the abort: %v", ready, err)
			}
			wait := n.startAwait(key(1).VShard, op)
			n.decide(tx, 1, 0)
			if ready := wait(); len(ready) != 2 {
				t.Errorf("the ready watches are %v", ready)
			}
			c.wantNext(fmt.Sprintf("%d: >20", other))
		})
	}
}

func TestAwaitReturnsForNewRecordsOfItsLogs(t *testing.T) {
	n := capturedNode(t, nil)
	c, vshard := n.consumer(accountsLog, jobsTopic.ID), key(1).VShard
	first := n.put(1, 1).CommitTS
	wait := n.startAwait(vshard, c.awaitOp(first, false))
	n.must(vshard, &plan.PointInsert{Write: plan.Write{Table: quietTable, Rows: []plan.Row{row(1, 1, "")}}})
	second := n.put(1, 2).CommitTS
	if got, want := wait(), []change.Watch{{Log: accountsLog, After: second}}; !slices.Equal(got, want) {
		t.Errorf("the ready watches are %v, want %v", got, want)
	}
}

func TestIdleReadersAndTrimsWriteNothing(t *testing.T) {
	n := capturedNode(t, nil)
	c := n.consumer(accountsLog, change.SchemaLog)
	n.put(1, 1)
	c.next()
	applied := func() (sum uint64) {
		for _, s := range n.api.Shards() {
			sum += s.Group().CommitIndex()
		}
		return sum
	}
	before := applied()
	c.wantNext()
	for _, d := range c.shards {
		op := c.awaitOp(c.after.Timestamp(), false)
		op.Wait = time.Millisecond
		if ready, err := change.DecodeWatches(n.must(d.First, op).Data); err != nil || len(ready) > 0 {
			t.Errorf("the ready watches are %v: %v", ready, err)
		}
		n.must(d.First, &plan.TrimChanges{Log: quietLog, UpTo: math.MaxUint64})
	}
	n.limitLogs()
	if after := applied(); after != before {
		t.Errorf("the shards have committed %d entries", after-before)
	}
}

func TestWriterWithAnOldTimestampCommitsAboveTheFrontier(t *testing.T) {
	n := capturedNode(t, nil)
	c, newest := n.consumer(accountsLog), uint64(0)
	// The writer's timestamp is issued before the reader's, but reaches the shard after the read.
	overtake := func() {
		n.oracle.hold.Store(nil)
		old := n.oracle.now()
		c.wantNext()
		newest = n.oracle.last.Swap(old - tso.Step)
	}
	n.oracle.hold.Store(&overtake)
	if commit := n.put(1, 10).CommitTS; commit <= c.after.Timestamp() {
		t.Errorf("a write has committed at %d, below the frontier %d", commit, c.after.Timestamp())
	}
	n.oracle.last.Store(newest + tso.Step)
	c.wantNext("1: >10")
}

func TestPagesCutInsideOneTimestampHaveNoGapOrRepeat(t *testing.T) {
	n := capturedNode(t, nil)
	c, other := n.consumer(accountsLog), n.elsewhere(1)
	c.maxBytes = 1
	want, shared := map[int64]int64{}, n.oracle.now()
	for _, id := range []int64{1, other} {
		op := &plan.BatchInsert{Write: plan.Write{Table: table}}
		for ; len(op.Rows) < 10; id = n.neighbor(id) {
			op.Rows, want[id] = append(op.Rows, row(id, id, "")), id
		}
		n.oracle.last.Store(shared) // Both shards get the same timestamp.
		if commit := n.must(op.Rows[0].VShard, op).CommitTS; commit != shared+tso.Step {
			t.Fatalf("a shard has committed at %d, want %d", commit, shared+tso.Step)
		}
	}
	if pages, err := n.consumer(accountsLog).round(n.oracle.now()); err != nil || slices.ContainsFunc(pages, (*change.Page).Cut) {
		t.Errorf("a small page of the default size is cut: %v", err)
	}
	if _, err := c.round(n.oracle.now()); err != nil || len(c.records) != 1 || c.after.IsEnd() {
		t.Fatalf("the first round has ended at %v with %d records: %v", c.after, len(c.records), err)
	}
	c.next()
	c.wantRows(want)
}

func TestTransactionLeavesItsNetChange(t *testing.T) {
	remove := &plan.PointDelete{Source: source(nil), Keys: []plan.Key{key(1)}}
	rollBackTo := func(statement uint32) plan.Op { return &plan.Release{From: statement} }
	for name, tune := range map[string]func(*shard.Config){"in memory": patient, "spilled": early} {
		t.Run(name, func(t *testing.T) {
			n := capturedNode(t, tune)
			c := n.consumer(accountsLog)
			for _, step := range []struct {
				ops  []plan.Op
				want []string
			}{
				{[]plan.Op{upsert(1, 1), remove}, nil},
				{[]plan.Op{upsert(1, 1), remove, upsert(1, 2), upsert(1, 3)}, []string{"1: >3"}},
				{[]plan.Op{upsert(1, 4), upsert(1, 5), upsert(1, 6)}, []string{"1: 3>6"}},
				{[]plan.Op{remove, upsert(1, 7)}, []string{"1: 6>7"}},
				{[]plan.Op{upsert(1, 8), remove, upsert(1, 9), rollBackTo(2)}, []string{"1: 7>8"}},
				{[]plan.Op{upsert(1, 9), upsert(1, 10), rollBackTo(2), remove}, []string{"1: 8>"}},
				{[]plan.Op{upsert(1, 11), remove, rollBackTo(2)}, []string{"1: >11"}},
			} {
				tx := begin(1)
				for _, op := range step.ops {
					if release, ok := op.(*plan.Release); ok {
						release.Txn, tx.Statement = tx.ID, release.From
						n.must(tx.Primary, op)
						continue
					}
					n.must(tx.Primary, op, in(tx))
					tx.Statement++
				}
				n.must(tx.Primary, &plan.Commit{Txn: tx.ID, Primary: tx.Primary, Statements: tx.Statement - 1})
				c.wantNext(step.want...)
			}
		})
	}
}

// Random transactions have savepoints, failed statements, aborts, several shards and restarts. After each
// one, the replayed log equals the table, and the transaction has at most one record per row.
func TestReplayedChangesEqualTheTable(t *testing.T) {
	for s := range seed.Each(t, seed.First(length.Of(2, 4, 200))...) {
		tune := []func(*shard.Config){patient, early}[s%2]
		p := &player{node: start(t, vfs.NewMem(), &oracle{}, tune), tune: tune, rng: rand.New(rand.NewPCG(s, 5)), rows: map[int64]int64{}}
		c := p.capture().consumer(accountsLog)
		c.maxBytes = 100
		for i := range 30 {
			if err := p.play(); err != nil {
				t.Fatalf("transaction %d: %v", i, err)
			}
			c.send = p.capture().send // The node may have restarted.
			changed := map[int64]bool{}
			for _, r := range c.next() {
				if changed[rowID(r)] || r.Position.Timestamp() != c.records[0].Position.Timestamp() {
					t.Fatalf("transaction %d has a second record or timestamp: %s", i, describe(r))
				}
				changed[rowID(r)] = true
			}
			c.wantRows(p.rows)
		}
		p.stop()
	}
}

func TestBothImagesOfTheLargestRowArrive(t *testing.T) {
	length.Long(t)
	n := capturedNode(t, nil)
	c := n.consumer(quietLog)
	var rows []plan.Row
	for i, letter := range []string{"a", "b"} {
		rows = append(rows, row(1, int64(i), strings.Repeat(letter, wire.MaxRow-100)))
		n.must(key(1).VShard, &plan.PointUpsert{Write: plan.Write{Table: quietTable, Rows: rows[i:], Overwrite: true}})
	}
	got := c.next()
	if len(got) != 2 || !bytes.Equal(got[1].Before, rows[0].Tuple) || !bytes.Equal(got[1].After, rows[1].Tuple) {
		t.Errorf("got %d records, or wrong images", len(got))
	}
}

func TestGarbageCollectionKeepsChanges(t *testing.T) {
	n := capturedNode(t, nil)
	n.put(1, 1)
	n.put(1, 2)
	for _, s := range n.api.Shards() {
		horizon, err := s.RaiseHorizon(t.Context(), n.oracle.now())
		if err == nil {
			err = s.Collect(t.Context(), horizon)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	n.consumer(accountsLog).wantNext("1: >1", "1: 1>2")
}

func TestMarkerPrecedesTheRowsOfItsCommit(t *testing.T) {
	n := capturedNode(t, patient)
	c := n.consumer(accountsLog, change.SchemaLog)
	id := int64(1)
	for n.catalog.Current().ShardOf(key(id).VShard).First != 0 {
		id++
	}
	tx := begin(id)
	marker := change.Marker{Log: accountsLog, Draft: catalog.DraftID(tx.ID), Catalog: 7}
	n.put(id, 1, in(tx), func(r *wire.ExecuteRequest) { r.TriggerDepth = 3 })
	tx.Statement++
	n.must(change.SchemaVShard, &plan.WriteMarkers{Markers: []change.Marker{marker}}, in(tx))
	c.wantNext()
	commit := n.must(tx.Primary, &plan.Commit{Txn: tx.ID, Primary: tx.Primary, Statements: 2}).CommitTS
	got := c.next()
	if len(got) != 2 || got[0].Position.Timestamp() != commit || got[1].Position.Timestamp() != commit || got[1].Depth != 3 {
		t.Fatalf("got the records %+v for a commit at %d", got, commit)
	}
	if m, err := got[0].Marker(); err != nil || m != marker || got[0].Log != change.SchemaLog {
		t.Errorf("got the marker %+v, want %+v: %v", m, marker, err)
	}
}

func TestInvalidChangeRequestsAreRefused(t *testing.T) {
	n := capturedNode(t, nil)
	logs := []catalog.ID{accountsLog}
	n.must(0, &plan.Floor{Collection: quietTable.ID, Version: 2})
	for name, c := range map[string]struct {
		vshard uint16
		op     plan.Op
		want   dberr.Code
	}{
		"a read of system keys":     {0, &plan.ReadChanges{Logs: []catalog.ID{0}}, dberr.ProtocolViolation},
		"a trim of system keys":     {0, &plan.TrimChanges{UpTo: math.MaxUint64}, dberr.ProtocolViolation},
		"too many logs":             {0, &plan.ReadChanges{Logs: slices.Repeat(logs, plan.MaxLogs+1)}, dberr.ProtocolViolation},
		"a read of the future":      {0, &plan.ReadChanges{Logs: logs, UpTo: math.MaxUint64}, dberr.InvalidParameterValue},
		"an outdated descriptor":    {0, &plan.ReadChanges{Logs: logs, Tables: []plan.Table{quietTable}}, dberr.SchemaChanged},
		"a marker in another shard": {1023, &plan.WriteMarkers{}, dberr.ProtocolViolation},
		"a message for a table":     {0, &plan.Publish{Table: table}, dberr.WrongObjectType},
		"a row for a topic":         {0, &plan.PointInsert{Write: plan.Write{Table: jobsTopic}}, dberr.WrongObjectType},
	} {
		if _, err := n.send(c.vshard, c.op); dberr.CodeOf(err) != c.want {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}
