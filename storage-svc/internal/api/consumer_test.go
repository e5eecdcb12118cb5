package api

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// accountsLog is below the ID of the table, so a spill area's records are converted before its rows.
const accountsLog catalog.ID = 19000

var (
	// quietTable is a second captured table with the columns of accounts.
	quietTable = plan.Table{ID: 21000, Version: 1}
	jobsTopic  = plan.Table{ID: 22000, Version: 1}
)

const quietLog catalog.ID = 21001

// withCapture returns a catalog in which accounts is captured, and which has quietTable and jobsTopic.
func withCapture(snap *catalog.Snapshot) *catalog.Snapshot {
	captured, quiet := accounts(), accounts()
	captured.Log = accountsLog
	quiet.ID, quiet.Name, quiet.Indexes, quiet.Log = quietTable.ID, "quiet", nil, quietLog
	jobs := &catalog.Collection{ID: jobsTopic.ID, Version: 1, Schema: "public", Name: "jobs", Engine: catalog.Topic}
	return catalog.Edit(snap).PutCollection(captured).PutCollection(quiet).PutCollection(jobs).Snapshot(snap.Version + 1)
}

func (n *node) capture() *node {
	n.catalog.Put(withCapture(n.catalog.Current()))
	return n
}

func (c *cluster) capture() {
	c.snap = withCapture(c.snap)
	for _, name := range c.names {
		c.node(name).api.catalog.Put(c.snap)
	}
}

// consumer merges the shards' logs as a gateway does, and replays the records.
type consumer struct {
	t      testing.TB
	send   func(vshard uint16, op plan.Op) (*wire.ExecuteReply, error)
	shards []catalog.Shard
	oracle *oracle
	logs   []catalog.ID
	// maxBytes is the page size, or 0 for the default.
	maxBytes uint32

	after   change.Position
	records []change.Record
	rows    map[int64]int64 // column v by ID, as of after
}

func (n *node) consumer(logs ...catalog.ID) *consumer {
	return &consumer{t: n.t, send: n.send, shards: n.catalog.Current().Shards(), oracle: n.oracle, logs: logs, rows: map[int64]int64{}}
}

func (c *cluster) consumer(logs ...catalog.ID) *consumer {
	cl := &client{c: c}
	return &consumer{t: c.t, shards: c.shards, oracle: c.oracle, logs: logs, rows: map[int64]int64{},
		send: func(vshard uint16, op plan.Op) (*wire.ExecuteReply, error) {
			reply, _, err := cl.do(vshard, op, true)
			return reply, err
		}}
}

func (n *node) send(vshard uint16, op plan.Op) (*wire.ExecuteReply, error) {
	reply, _, err := n.do(vshard, op)
	return reply, err
}

// must sends an operation that has to succeed.
func (n *node) must(vshard uint16, op plan.Op, more ...func(*wire.ExecuteRequest)) *wire.ExecuteReply {
	n.t.Helper()
	reply, _, err := n.do(vshard, op, more...)
	if err != nil {
		n.t.Fatalf("%T: %v", op, err)
	}
	return reply
}

func (o *oracle) now() uint64 {
	ts, _ := o.Fetch(context.Background())
	return ts
}

// round reads one page from each shard, and replays the records that all pages cover.
func (c *consumer) round(upTo uint64) ([]*change.Page, error) {
	var pages []*change.Page
	var merged []change.Record
	through := change.End(upTo)
	for _, d := range c.shards {
		reply, err := c.send(d.First, &plan.ReadChanges{Logs: c.logs, After: c.after, UpTo: upTo, MaxBytes: c.maxBytes})
		if err != nil {
			return nil, err
		}
		page, err := change.DecodePage(reply.Data)
		if err != nil {
			return nil, err
		}
		pages, merged, through = append(pages, page), append(merged, page.Records...), min(through, page.Through)
	}
	slices.SortFunc(merged, func(a, b change.Record) int { return cmp.Compare(a.Position, b.Position) })
	for _, r := range merged {
		if r.Position > through {
			break
		}
		if err := c.replay(r); err != nil {
			return nil, err
		}
	}
	c.after = through
	return pages, nil
}

// replay applies a record after checking that it continues the state so far.
func (c *consumer) replay(r change.Record) error {
	if r.Position <= c.after {
		return fmt.Errorf("position %v follows %v", r.Position, c.after)
	}
	c.after, c.records = r.Position, append(c.records, r)
	if !r.HasBefore() && !r.HasAfter() {
		return nil
	}
	id := rowID(r)
	if v, exists := c.rows[id]; exists != r.HasBefore() || exists && v != columnV(r.Before) {
		return fmt.Errorf("%s follows the value %d (exists: %v)", describe(r), v, exists)
	}
	if delete(c.rows, id); r.HasAfter() {
		c.rows[id] = columnV(r.After)
	}
	return nil
}

// readAll reads up to a fresh timestamp, and waits for the shards that hold it back.
func (c *consumer) readAll() error {
	for upTo := c.oracle.now(); c.after < change.End(upTo); {
		pages, err := c.round(upTo)
		if err != nil {
			return err
		}
		for i, page := range pages {
			if page.Resolved < upTo && c.after >= change.End(page.Resolved) {
				if _, err := c.send(c.shards[i].First, c.awaitOp(page.Resolved, true)); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (c *consumer) awaitOp(after uint64, held bool) *plan.AwaitChanges {
	op := &plan.AwaitChanges{}
	for _, log := range c.logs {
		op.Watches = append(op.Watches, change.Watch{Log: log, After: after, Held: held})
	}
	return op
}

// next reads everything that is committed, and returns the new records.
func (c *consumer) next() []change.Record {
	c.t.Helper()
	c.records = nil
	if err := c.readAll(); err != nil {
		c.t.Fatal(err)
	}
	return c.records
}

// wantNext checks the descriptions of the new records.
func (c *consumer) wantNext(want ...string) {
	c.t.Helper()
	var got []string
	for _, r := range c.next() {
		got = append(got, describe(r))
	}
	if !slices.Equal(got, want) {
		c.t.Errorf("got the records %q, want %q", got, want)
	}
}

func (c *consumer) wantRows(want map[int64]int64) {
	c.t.Helper()
	if !maps.Equal(c.rows, want) {
		c.t.Fatalf("the replay has %d rows, want %d:\n%.1000s\n%.1000s", len(c.rows), len(want), fmt.Sprint(c.rows), fmt.Sprint(want))
	}
}

func rowID(r change.Record) int64 {
	id, _, err := value.DecodeKey(value.Of(value.Int8), r.Position.Key(), false, false)
	if err != nil {
		panic(err)
	}
	return id.Int()
}

func columnV(tuple []byte) int64 {
	v := make([]value.Value, 1)
	if err := value.DecodeTuple(tuple, []uint32{2}, []value.Type{value.Of(value.Int8)}, v); err != nil {
		panic(err)
	}
	return v[0].Int()
}

// describe returns "id: before>after" for a row, with an empty string for a missing image, and the
// payload for a message.
func describe(r change.Record) string {
	if r.Class == change.Message {
		return string(r.After)
	}
	var b strings.Builder
	if fmt.Fprintf(&b, "%d: ", rowID(r)); r.HasBefore() {
		fmt.Fprint(&b, columnV(r.Before))
	}
	if b.WriteByte('>'); r.HasAfter() {
		fmt.Fprint(&b, columnV(r.After))
	}
	return b.String()
}
