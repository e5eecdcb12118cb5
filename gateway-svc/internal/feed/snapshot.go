package feed

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/router"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// SnapshotAt returns the position before the rows that tables have at timestamp ts. A reader that starts
// there receives those rows, table by table in key order, and then the changes above ts.
func SnapshotAt(ts uint64) change.Position { return change.NewPosition(ts, 0, change.Snapshot, nil) }

// IsSnapshot reports whether a position is inside a snapshot.
func IsSnapshot(p change.Position) bool { return p.IsRecord() && p.Class() == change.Snapshot }

// tableScan is the scan of one table's rows in a snapshot.
type tableScan struct {
	*merger
	table  *catalog.Collection
	layout *Layout
	last   bool // no other table of the snapshot follows
}

// newSnapshotScan returns the scan of the table that a snapshot's position is in, or of the next one. It
// returns nil if the snapshot has no more tables.
func (f *Feed) newSnapshotScan(sel *physical.ChangeSelection, after change.Position, limit int, budget *exec.Budget) (*tableScan, error) {
	ts := after.Timestamp()
	var tables []*catalog.Collection
	for _, t := range sel.Tables {
		switch c := t.Table; {
		case c == nil || t.Start > ts:
		case c.Since > ts || c.Life != catalog.InUse:
			return nil, errLost("Table \"" + c.Name + "\" was truncated or rewritten before its snapshot was read completely.")
		case c.ID >= after.Collection():
			tables = append(tables, c)
		}
	}
	if len(tables) == 0 {
		return nil, nil
	}
	table := slices.MinFunc(tables, func(a, b *catalog.Collection) int { return cmp.Compare(a.ID, b.ID) })
	layout, err := newLayout(table)
	if err != nil {
		return nil, err
	}
	clear(layout.missing) // The shards have filled in these values.
	after = max(after, change.NewPosition(ts, table.ID, change.Snapshot, nil))
	shards := sel.Snapshot.Shards()
	m := f.newMerger(shards, after, ts, &rowPages{f, sel.Snapshot, layout, ts}, firstPageBytes(limit, len(shards)), budget)
	return &tableScan{merger: m, table: table, layout: layout, last: len(tables) == 1}, nil
}

func (s *tableScan) position() change.Position {
	if s.done() && !s.last {
		return change.NewPosition(s.end.Timestamp(), s.table.ID+1, change.Snapshot, nil)
	}
	return s.through
}

func (s *tableScan) next(ctx context.Context) ([]Change, error) {
	records, err := s.merger.next(ctx)
	changes := make([]Change, len(records))
	for i, r := range records {
		changes[i] = Change{Record: r, Op: Read, Layout: s.layout}
	}
	return changes, err
}

// rowPages is the pageSource for the rows that a table has at a timestamp. It presents them as records,
// so that they are merged and filtered as changes are.
type rowPages struct {
	f      *Feed
	snap   *catalog.Snapshot
	layout *Layout
	ts     uint64
}

// errPageFull stops a shard that has sent enough rows.
var errPageFull = errors.New("the page is full")

func (p *rowPages) readPage(ctx context.Context, shard catalog.Shard, after change.Position, maxBytes int) (*change.Page, error) {
	const typicalRow = 128
	table := p.layout.Table
	op := &plan.RangeScan{Source: plan.Source{
		Table: plan.Table{ID: table.ID, Version: table.Version}, Columns: p.layout.ids, Types: p.layout.types, Limit: int64(maxBytes / typicalRow),
	}}
	if table.HiddenKey {
		op.Source.Columns = append([]uint32{catalog.RowID}, op.Source.Columns...)
		op.Source.Types = append([]value.Type{table.KeyType(catalog.RowID)}, op.Source.Types...)
	}
	if key := after.Key(); len(key) > 0 {
		op.Span.Lower = append(key, 0)
	}
	// The reader's privileges and row policies are applied afterwards, as they are to changes.
	req := &wire.ExecuteRequest{ReadTS: p.ts, By: wire.Principal{User: table.Owner, Enforcement: true, Catalog: p.snap.Version}}
	page, size := &change.Page{Resolved: p.ts, Through: change.End(p.ts)}, 0
	_, err := p.f.deps.Shards.Send(ctx, &router.Part{Shard: shard, Op: op, VShard: shard.First}, req, func(b *value.Batch) error {
		if size += p.appendRecords(page, op.Source.Columns, b); size >= maxBytes {
			return errPageFull
		}
		return nil
	})
	switch n := len(page.Records); {
	case n > 0 && (err != nil || int64(n) == op.Source.Limit): // The next request meets any real error again.
		page.Through = page.Records[n-1].Position
	case dberr.CodeOf(err) == dberr.SnapshotTooOld:
		return nil, errLost("The row versions of the snapshot have been garbage collected.")
	case err != nil:
		return nil, err
	}
	return page, nil
}

// appendRecords adds rows with the given columns to a page, and returns their size.
func (p *rowPages) appendRecords(page *change.Page, columns []uint32, b *value.Batch) int {
	table := p.layout.Table
	data := make([]byte, 0, b.Bytes())
	var row []value.Value
	var key []byte
	appendKey := func(ids []uint32) []byte {
		key = key[:0]
		for _, id := range ids {
			key = value.AppendKey(key, row[slices.Index(columns, id)], false, false)
		}
		return key
	}
	for i := range b.N {
		row = b.Row(row[:0], i)
		start := len(data)
		data = value.AppendTuple(data, p.layout.ids, row[len(row)-len(p.layout.ids):])
		body := change.Body{Class: change.Snapshot, Hash: change.HashKey(appendKey(table.Partition())), After: data[start:len(data):len(data)]}
		position := change.NewPosition(p.ts, table.ID, change.Snapshot, appendKey(table.PrimaryKey))
		page.Records = append(page.Records, change.Record{Log: table.Log, Position: position, Body: body})
	}
	return len(data)
}

// awaitResolved is never needed, because a shard answers a scan only when its timestamp is resolved.
func (*rowPages) awaitResolved(context.Context, catalog.Shard, uint64) error { return nil }

// awaitNewerCatalog is called when a shard has refused the descriptor of a snapshot's table with err. It
// waits for a catalog that is newer than snap, and returns err if none arrives.
func (f *Feed) awaitNewerCatalog(ctx context.Context, snap *catalog.Snapshot, err error) error {
	const timeout = 10 * time.Second
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if _, late := f.deps.Catalog.Newer(limited, snap.Version); late != nil {
		return cmp.Or(ctx.Err(), err)
	}
	return nil
}
