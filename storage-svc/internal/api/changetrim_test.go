package api

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/shard"
)

// logLimit is each shard's share of the limit that smallLogs sets.
const logLimit = 64 << 10

func smallLogs(c *shard.Config) { patient(c); c.MaxChangeLog = shardCount * logLimit }

// limitLogs makes all shards measure and trim their logs, as a garbage collection does.
func (n *node) limitLogs() {
	n.t.Helper()
	for _, s := range n.api.Shards() {
		if err := s.LimitChangeLogs(n.t.Context()); err != nil {
			n.t.Fatal(err)
		}
	}
}

func (n *node) logBytes(log catalog.ID) (sum int64) {
	rows, _ := n.everywhere(&plan.Size{Collection: log, Index: change.Index})
	for _, r := range rows {
		sum += r[0].Int()
	}
	return sum
}

func wideUpsert(id, v int64) *plan.PointUpsert {
	return &plan.PointUpsert{Write: plan.Write{Table: table, Rows: []plan.Row{row(id, v, strings.Repeat("w", 1000))}, Overwrite: true}}
}

func publish(id int, payload string) *plan.Publish {
	return &plan.Publish{Table: jobsTopic, VShard: key(1).VShard, Messages: []plan.Message{{ID: fmt.Appendf(nil, "%06d", id), Tuple: []byte(payload)}}}
}

func TestTrimLosesOnlyConsumersThatNeedItsRecords(t *testing.T) {
	n := capturedNode(t, patient)
	vshard, slow, idle := key(1).VShard, n.consumer(accountsLog), n.consumer(accountsLog)
	n.put(1, 1)
	slow.next()
	second := n.put(1, 2).CommitTS
	idle.after = idle.next()[1].Position // A consumer may store the position of its last event.

	// A trim stops at the resolved timestamp, because the prepared transaction commits below the last write.
	other := n.neighbor(1)
	tx := n.prepareWrite(other, 10)
	commit := n.oracle.now()
	n.put(1, 3)
	for _, upTo := range []uint64{math.MaxUint64, 1} {
		if got := n.must(vshard, &plan.TrimChanges{Log: accountsLog, UpTo: upTo}).CommitTS; got != second {
			t.Errorf("after a trim up to %d, the trim point is %d, want %d", upTo, got, second)
		}
	}
	n.decide(tx, other, commit)

	wantCode(t, slow.readAll(), dberr.SnapshotTooOld)
	idle.wantNext(fmt.Sprintf("%d: >10", other), "1: 2>3")
	page, err := change.DecodePage(n.must(vshard, &plan.ReadChanges{Logs: idle.logs, UpTo: n.oracle.now()}).Data)
	if err != nil || page.Trimmed != second || len(page.Records) != 2 {
		t.Errorf("a read from the beginning returns %+v: %v", page, err)
	}
	n.must(vshard, &plan.TrimChanges{Log: accountsLog, UpTo: math.MaxUint64})
	if idle.wantNext(); n.logBytes(accountsLog) > 100 {
		t.Errorf("a purged log has %d bytes", n.logBytes(accountsLog))
	}
}

func TestForgottenConsumerCannotFillTheDisk(t *testing.T) {
	n := capturedNode(t, smallLogs)
	vshard := key(1).VShard
	forgotten, active, idle := n.consumer(accountsLog), n.consumer(accountsLog), n.consumer(quietLog)
	forgotten.next()
	idle.next()
	n.must(vshard, &plan.PointInsert{Write: plan.Write{Table: quietTable, Rows: []plan.Row{row(1, 5, "")}}})
	// The leader trims by itself as the log grows. It does so in the background, so the writes go on
	// until the consumer is lost.
	var err error
	for v := int64(0); err == nil && v < 100_000; v++ {
		n.must(vshard, wideUpsert(1, v))
		active.next()
		_, err = n.send(vshard, &plan.ReadChanges{Logs: forgotten.logs, After: forgotten.after})
	}
	wantCode(t, err, dberr.SnapshotTooOld)
	for v := range int64(100) {
		n.must(vshard, wideUpsert(1, v))
		active.next()
	}
	if n.limitLogs(); n.logBytes(accountsLog) > logLimit || n.logBytes(accountsLog) < logLimit/2 {
		t.Errorf("the log has %d bytes at a limit of %d", n.logBytes(accountsLog), logLimit)
	}
	active.wantRows(map[int64]int64{1: 99})
	idle.wantNext("1: >5")
}

func TestLogsDoNotGrowWhileTheDiskIsFull(t *testing.T) {
	c := newCluster(t, 1, nil, "n1")
	defer c.stop()
	c.capture()
	reader, cl := c.consumer(accountsLog), &client{c: c}
	size := func() int64 {
		_, rows, err := cl.do(0, &plan.Size{Collection: accountsLog, Index: change.Index}, true)
		if err != nil {
			t.Fatal(err)
		}
		return rows[0][0].Int()
	}
	run := func(op plan.Op) {
		if _, _, err := cl.do(0, op, false); err != nil {
			t.Fatal(err)
		}
		reader.next()
		if err := c.shard(1, "n1").LimitChangeLogs(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	for id := range int64(20) {
		run(wideUpsert(id, id))
	}
	before, full := size(), func() error { return dberr.New(dberr.DiskFull, "the disk is full") }
	c.space.Store(&full)
	for id := range int64(10) {
		run(&plan.PointDelete{Source: source(nil), Keys: []plan.Key{key(id)}})
	}
	if after := size(); after > before+100 || after < before/4 || len(reader.rows) != 10 {
		t.Errorf("the log had %d bytes and has %d, and the replay has %d rows", before, after, len(reader.rows))
	}
}

func TestFullTopicRefusesMessagesAndTrimsNothing(t *testing.T) {
	n := capturedNode(t, smallLogs)
	vshard, changes, messages := key(1).VShard, n.consumer(accountsLog), n.consumer(jobsTopic.ID)
	changes.next()
	messages.next()
	for v := range int64(20) { // two thirds of the limit
		n.must(vshard, wideUpsert(1, v))
	}
	var err error
	published := 0
	for ; published < 1000; published++ {
		if _, err = n.send(vshard, publish(published, strings.Repeat("m", 1000))); err != nil {
			break
		}
	}
	wantCode(t, err, dberr.ConfigurationLimitExceeded)
	if n.limitLogs(); published < 55 || published > 70 {
		t.Errorf("%d messages of 1 kB fit into %d bytes", published, logLimit)
	}
	n.put(1, 20)
	if got := len(changes.next()); got != 21 {
		t.Errorf("the table's log has %d records, want 21", got)
	}
	if got := len(messages.next()); got != published {
		t.Errorf("the topic has %d messages, want %d", got, published)
	}
	n.must(vshard, &plan.TrimChanges{Log: jobsTopic.ID, UpTo: messages.records[9].Position.Timestamp()})
	n.must(vshard, publish(published, "again"))
	messages.wantNext("again")
}

func TestMessagesCommitWithTheirTransaction(t *testing.T) {
	for name, tune := range map[string]func(*shard.Config){"in memory": patient, "spilled": early} {
		t.Run(name, func(t *testing.T) {
			n := capturedNode(t, tune)
			c, tx, old := n.consumer(jobsTopic.ID), begin(1), n.oracle.now()
			restored := publish(9, "restored")
			restored.Messages[0].At = old
			for _, op := range []plan.Op{publish(1, "first"), publish(2, "second"), restored, publish(3, "rolled back")} {
				n.must(tx.Primary, op, in(tx))
				tx.Statement++
			}
			n.must(tx.Primary, &plan.Release{Txn: tx.ID, From: 4})
			n.consumer(jobsTopic.ID).wantNext()
			n.must(tx.Primary, &plan.Commit{Txn: tx.ID, Primary: tx.Primary, Statements: 3})
			n.consumer(jobsTopic.ID).next() // A restore waits for the frontier before anyone reads.
			c.wantNext("restored", "first", "second")
			if got, want := c.records[0].Position, change.NewPosition(old, 0, change.Message, restored.Messages[0].ID); got != want {
				t.Errorf("the restored message has the position %v, want %v", got, want)
			}
		})
	}
}
