package host

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

const capturedLog catalog.ID = 20001

// onAllShards sends an operation to each shard of a node, and starts again if one was split meanwhile.
func (n *node) onAllShards(op plan.Op) (replies []*wire.ExecuteReply, err error) {
	n.w.await("all shards respond", func() bool {
		replies = nil
		for _, d := range n.w.catalog.Current().Shards() {
			var reply *wire.ExecuteReply
			if reply, err = n.api.Execute(context.Background(), &wire.ExecuteRequest{Shard: d.ID, Epoch: d.Epoch, Op: op}, nil); err != nil {
				return dberr.CodeOf(err).Safety() != dberr.Safe
			}
			replies = append(replies, reply)
		}
		return true
	})
	return replies, err
}

// readChanges returns the next records that all shards cover, and the position after them.
func (n *node) readChanges(after change.Position) (records []change.Record, through change.Position, err error) {
	upTo, _ := n.w.Fetch(context.Background())
	replies, err := n.onAllShards(&plan.ReadChanges{Logs: []catalog.ID{capturedLog}, After: after, UpTo: upTo, MaxBytes: 4000})
	if err != nil {
		return nil, "", err
	}
	through = change.End(upTo)
	for _, reply := range replies {
		page, err := change.DecodePage(reply.Data)
		if err != nil {
			return nil, "", err
		}
		records, through = append(records, page.Records...), min(through, page.Through)
	}
	slices.SortFunc(records, func(a, b change.Record) int { return cmp.Compare(a.Position, b.Position) })
	return slices.DeleteFunc(records, func(r change.Record) bool { return r.Position > through }), through, nil
}

// A shard is split while one client writes, and another reads the log and trims what it has read. The
// reader gets each row once and in order, and both halves know the trim point.
func TestSplitDuringReadsAndTrimsOfAChangeLog(t *testing.T) {
	w := newWorld(t, "n1")
	w.catalog.Put(catalog.Edit(w.catalog.Current()).PutCollection(&catalog.Collection{
		ID: 20000, Version: 1, Schema: "public", Name: "kv", Engine: catalog.Document, Log: capturedLog, NextColumn: 2, PrimaryKey: []uint32{1},
		Columns: []catalog.Column{{ID: 1, Name: "id", Type: value.Of(value.Int8), State: catalog.Public}},
	}).Snapshot(3))
	n := w.start("n1", vfs.NewMem())
	defer n.close()
	write := func(i int) {
		if _, err := w.at(i, func(t plan.Table, k plan.Key) plan.Op {
			return &plan.PointInsert{Write: plan.Write{Table: t, Rows: []plan.Row{{VShard: k.VShard, Key: k.Key, Tuple: make([]byte, 1000)}}}}
		}); err != nil {
			t.Errorf("row %d: %v", i, err)
		}
	}
	_, start, err := n.readChanges(change.Beginning)
	if err != nil {
		t.Fatal(err)
	}
	written, received, after := 0, 0, start
	for ; written < 600; written++ { // more than one portion of the copy
		write(written)
	}
	consume := func() (count int) {
		records, through, err := n.readChanges(after)
		for _, r := range records {
			if want := value.AppendKey(nil, value.NewInt(value.Int8, int64(received)), false, false); !slices.Equal(r.Position.Key(), want) {
				t.Errorf("record %d has the key %x, want %x", received, r.Position.Key(), want)
			}
			received++
		}
		if after = through; err == nil {
			_, err = n.onAllShards(&plan.TrimChanges{Log: capturedLog, UpTo: after.Completed()})
		}
		if err != nil {
			t.Error(err)
		}
		return len(records)
	}
	consume()
	consume()
	var stop atomic.Bool
	var wg sync.WaitGroup
	wg.Go(func() {
		for ; !stop.Load() && !t.Failed(); written++ {
			write(written)
		}
	})
	wg.Go(func() {
		for !stop.Load() && !t.Failed() && received < 500 { // The rest is read from the new shards.
			consume()
		}
	})
	w.split(n)
	stop.Store(true)
	wg.Wait()
	for _, d := range w.catalog.Current().Shards() {
		w.lead(n, d.ID)
		op := &plan.ReadChanges{Logs: []catalog.ID{capturedLog}, After: start}
		if _, err := n.api.Execute(t.Context(), &wire.ExecuteRequest{Shard: d.ID, Epoch: d.Epoch, Op: op}, nil); dberr.CodeOf(err) != dberr.SnapshotTooOld {
			t.Errorf("shard %d answers a read of trimmed records with %v", d.ID, err)
		}
	}
	write(written)
	for written++; !t.Failed() && consume() > 0; {
	}
	if received != written {
		t.Errorf("%d rows were written and %d received", written, received)
	}
}
