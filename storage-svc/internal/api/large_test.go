package api

import (
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/shard"
)

// wideRows returns rows of about 1 kB in the same shard as row 1.
func (n *node) wideRows(count int) (rows []plan.Row) {
	home := n.catalog.Current().ShardOf(key(1).VShard).ID
	for id := int64(1); len(rows) < count; id++ {
		if n.catalog.Current().ShardOf(key(id).VShard).ID == home {
			rows = append(rows, row(id, id, strings.Repeat("x", 1000)))
		}
	}
	return rows
}

// A write that exceeds one log entry is still atomic and survives a restart, whether it is an
// autocommit insert, a bulk update or a transaction. Other transactions on the shard are not
// affected.
func TestWritesLargerThanALogEntry(t *testing.T) {
	fs, o := vfs.NewMem(), &oracle{}
	n := start(t, fs, o, func(c *shard.Config) { c.RenewWithin, c.WriteOutAt = time.Minute, 200<<10 })
	rows := n.wideRows(800)
	if size := n.log.MaxEntry(); size > len(rows)*1000/10 {
		t.Fatalf("the log takes %d bytes in one entry: the test is too small", size)
	}
	home := key(1).VShard
	other := begin(1)
	beside := row(-1, 0, "x")
	for id := int64(-1); n.catalog.Current().ShardOf(beside.VShard) != n.catalog.Current().ShardOf(home); id-- {
		beside = row(id, 0, "x")
	}
	if _, _, err := n.do(home, &plan.PointInsert{Write: plan.Write{Table: table, Rows: []plan.Row{beside}}}, in(other)); err != nil {
		t.Fatal(err)
	}
	if _, _, err := n.do(home, &plan.BatchInsert{Write: plan.Write{Table: table, Rows: rows}}); err != nil {
		t.Fatal(err)
	}
	reply, _, err := n.do(home, &plan.BulkUpdate{Update: plan.Update{Source: source(nil), Set: plus(1)}})
	if err != nil {
		t.Fatal(err)
	}
	if reply.Affected != int64(len(rows)) {
		t.Fatalf("%d rows updated, want %d", reply.Affected, len(rows))
	}
	tx := begin(1)
	if _, _, err := n.do(home, &plan.BulkUpdate{Update: plan.Update{Source: source(nil), Set: plus(1)}}, in(tx)); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		prepared, _, err := n.do(home, &plan.Prepare{Txn: tx.ID, Primary: tx.Primary, Statements: 1})
		if err != nil {
			t.Fatal(err)
		}
		if prepared.MinCommit == 0 {
			t.Fatal("prepared without a timestamp")
		}
	}
	commit, _ := o.Fetch(t.Context())
	if _, _, err := n.do(home, &plan.Decide{Txn: tx.ID, Primary: tx.Primary, Commit: commit}); err != nil {
		t.Fatal(err)
	}
	if _, _, err := n.do(home, &plan.Commit{Txn: other.ID, Primary: other.Primary, Statements: 1}); err != nil {
		t.Fatalf("a transaction concurrent with the large ones: %v", err)
	}
	n.abandon() // Unflushed writes must be replayed from the log.
	n = start(t, fs, o, nil)
	defer n.stop()
	_, got, err := n.do(home, &plan.Scan{Source: source(nil)})
	if err != nil {
		t.Fatal(err)
	}
	sum, want := int64(0), int64(0)
	for _, r := range got {
		sum += r[1].Int()
	}
	for _, r := range rows {
		id, _, _ := value.DecodeKey(value.Of(value.Int8), r.Key, false, false)
		want += id.Int() + 2
	}
	if len(got) != len(rows)+1 || sum != want {
		t.Fatalf("%d rows with the sum %d, want %d with %d", len(got), sum, len(rows)+1, want)
	}
}
