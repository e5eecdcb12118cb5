package feed

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"testing"

	"nodedb.internal/gateway-svc/internal/router"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// The test cluster has one captured table with one column.
const (
	testLog   catalog.ID = 20000
	testTable catalog.ID = 20001
)

var testLayout = &catalog.Collection{
	Schema: "public", Name: "t", PrimaryKey: []uint32{1}, Columns: []catalog.Column{{ID: 1, Name: "id", Type: value.Of(value.Int8), State: catalog.Public}},
}

// cluster stands for the shards, the oracle and the catalog. Its gateway's catalog changes only when a test
// says so, and its shards cut every page after pageRecords records.
type cluster struct {
	*Feed
	catalog     catalog.Follower
	pageRecords int

	mu       sync.Mutex
	changed  chan struct{} // closed and replaced when records or prepared change
	now      uint64
	records  []storedRecord    // in order
	prepared map[uint32]uint64 // the resolved timestamps of the shards that are held back
	trimmed  uint64
	requests int
	fetches  int
	held     map[uint64]int
}

type storedRecord struct {
	change.Record
	vshard uint16
}

// newCluster returns a cluster whose Feed runs until the test ends.
func newCluster(t *testing.T, shards int) *cluster {
	c := &cluster{pageRecords: 1000, changed: make(chan struct{}), now: 10, prepared: map[uint32]uint64{}, held: map[uint64]int{}}
	c.Feed = New(Deps{Shards: c, Timestamps: c, Catalog: &c.catalog})
	c.editCatalog(func(b *catalog.Builder) { b.SetShards(catalog.EvenShards(shards, "n1")).Put(logWith()) })
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = c.Run(ctx) })
	t.Cleanup(func() {
		stop()
		running.Wait()
	})
	return c
}

// logWith returns the catalog record of the log, with more markers after the first.
func logWith(markers ...catalog.Marker) catalog.Record {
	start := catalog.Marker{At: 1, Kind: catalog.StartMarker, Collection: testTable}
	return catalog.ChangeLogs.Put(&catalog.ChangeLog{ID: testLog, Table: testTable, Markers: append([]catalog.Marker{start}, markers...), Layouts: []*catalog.Collection{testLayout}})
}

func (c *cluster) editCatalog(edit func(*catalog.Builder)) {
	snap := c.catalog.Current()
	b := catalog.Edit(snap)
	edit(b)
	_ = c.catalog.Put(b.Snapshot(snap.Version + 1)) // Put never fails.
}

// update changes the cluster's state, and wakes the requests that wait.
func (c *cluster) update(do func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	do()
	slices.SortFunc(c.records, func(a, b storedRecord) int { return cmp.Compare(a.Position, b.Position) })
	close(c.changed)
	c.changed = make(chan struct{})
}

func (c *cluster) count(n *int) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return *n
}

// insert commits rows at a timestamp. The ID of a row is also its vshard.
func (c *cluster) insert(ts uint64, collection catalog.ID, ids ...int64) {
	c.update(func() {
		c.now = max(c.now, ts)
		for _, id := range ids {
			v := value.NewInt(value.Int8, id)
			c.records = append(c.records, storedRecord{change.Record{
				Log: testLog, Position: change.NewPosition(ts, collection, change.Insert, value.AppendKey(nil, v, false, false)),
				Body: change.Body{Class: change.Insert, After: value.AppendTuple(nil, []uint32{1}, []value.Value{v})},
			}, uint16(id % catalog.VShards)})
		}
	})
}

func (c *cluster) Timestamp(context.Context) (uint64, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now++
	c.fetches++
	return c.now, nil
}

func (c *cluster) Hold(ts uint64) func() {
	c.update(func() { c.held[ts]++ })
	return func() { c.update(func() { c.held[ts]-- }) }
}

func (c *cluster) Send(ctx context.Context, p *router.Part, _ *wire.ExecuteRequest, _ func(*value.Batch) error) (*wire.ExecuteReply, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requests++
	for {
		if c.catalog.Current().ShardOf(p.VShard).ID != p.Shard.ID {
			return nil, dberr.New(dberr.ShardMoved, "shard %d was split", p.Shard.ID)
		}
		if read, ok := p.Op.(*plan.ReadChanges); ok {
			return c.readChanges(p.Shard, read)
		}
		if ready := c.readyWatches(p.Shard, p.Op.(*plan.AwaitChanges)); ready != nil {
			return &wire.ExecuteReply{Data: change.AppendWatches(nil, ready)}, nil
		}
		changed := c.changed
		c.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		}
		if c.mu.Lock(); ctx.Err() != nil {
			return nil, ctx.Err()
		}
	}
}

// resolvedRecords returns a shard's records of some logs, after a position and up to its resolved timestamp.
func (c *cluster) resolvedRecords(shard catalog.Shard, logs []catalog.ID, after change.Position, upTo uint64) (all []change.Record, resolved uint64) {
	resolved = min(upTo, cmp.Or(c.prepared[shard.ID], upTo))
	for _, r := range c.records {
		if shard.First <= r.vshard && r.vshard <= shard.Last && slices.Contains(logs, r.Log) && after < r.Position && r.Position < change.End(resolved) {
			all = append(all, r.Record)
		}
	}
	return all, resolved
}

func (c *cluster) readChanges(shard catalog.Shard, op *plan.ReadChanges) (*wire.ExecuteReply, error) {
	records, resolved := c.resolvedRecords(shard, op.Logs, op.After, op.UpTo)
	page := change.Page{Resolved: resolved, Through: max(op.After, change.End(resolved))}
	if slices.Contains(op.Logs, testLog) && shard.First > 0 { // The first shard has trimmed nothing.
		if page.Trimmed = c.trimmed; op.After != change.Beginning && op.After < change.End(c.trimmed) {
			return nil, dberr.New(dberr.SnapshotTooOld, "trimmed")
		}
	}
	if len(records) > c.pageRecords {
		records = records[:c.pageRecords]
		page.Through = records[len(records)-1].Position
	}
	var data []byte
	for _, r := range records {
		data = change.AppendRecord(data, r.Log, []byte(r.Position), r.Body.Append(nil))
	}
	return &wire.ExecuteReply{Data: page.AppendEnd(data)}, nil
}

func (c *cluster) readyWatches(shard catalog.Shard, op *plan.AwaitChanges) (ready []change.Watch) {
	for _, w := range op.Watches {
		records, resolved := c.resolvedRecords(shard, []catalog.ID{w.Log}, change.End(w.After), c.now)
		if len(records) > 0 {
			ready = append(ready, change.Watch{Log: w.Log, After: records[len(records)-1].Position.Timestamp()})
		} else if w.Held && resolved > w.After {
			ready = append(ready, w)
		}
	}
	return ready
}
