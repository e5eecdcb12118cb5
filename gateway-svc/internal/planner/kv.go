package planner

import (
	"cmp"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/planner/optimize"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// entryShape is that of a write which first locks and reads entries of a key-value collection.
var entryShape = physical.Shape{Reads: physical.Many, Writes: physical.Many, Locks: true}

// plainEntries gives a key-value collection the columns that it has unless others are declared.
func plainEntries(c *catalog.Collection) {
	c.Columns = []catalog.Column{
		{ID: 1, Name: "key", Type: textType, NotNull: true, State: catalog.Public},
		{ID: 2, Name: "value", Type: value.Of(value.Bytea), State: catalog.Public},
	}
	c.NextColumn, c.PrimaryKey = 3, []uint32{1}
}

// deleteKV plans the removal of keys from a key-value collection.
func (b *binder) deleteKV(p *physical.Prepared, lo *optimize.Lowerer, w *written, m *physical.RowMaker, returning []ast.Target) error {
	if !w.solo || w.in != logical.Rel(w.scan) || returning != nil {
		return b.unsupported(-1, "this form of DELETE is not supported on key-value collections")
	}
	shown := logical.Conjunction(w.scan.Policy)
	w.scan.Policy = nil
	a, by, err := lo.ChooseAccess(w.scan)
	if err != nil {
		return err
	}
	if a.Kind != physical.ByKey || len(by.ExactConds()) != len(w.scan.Conds) {
		return b.unsupported(-1, "rows of key-value collection \"%s\" can be deleted by key only", w.coll.Name)
	}
	n := &physical.BulkDelete{Coll: w.coll, Access: a}
	p.Root = n
	p.Shape = physical.Shape{Writes: physical.Many}
	if len(a.Parts) == 1 && len(a.Parts[0].Vals) == 1 && a.Parts[0].Array == nil {
		p.Shape.Writes = physical.One
	}
	if shown != nil {
		p.Shape, n.Entries, b.security.AtGateway = entryShape, m, true
		n.Shown, err = overRows(lo, m, shown, w.scan.Out)
	}
	return err
}

// copyEntries plans COPY TO of a key-value collection, which no query can scan.
func (b *binder) copyEntries(p *physical.Prepared, c *catalog.Collection, cols []*catalog.Column) error {
	if t, err := b.secured(c, b.as); t != nil || err != nil {
		return cmp.Or(err, physical.NotListed(c))
	}
	n := &physical.KVList{Coll: c}
	for _, col := range cols {
		n.Columns, n.Out = append(n.Columns, col.ID), append(n.Out, col.Type)
		p.Columns = append(p.Columns, rpcclient.Column{Name: col.Name, Type: col.Type})
	}
	if !slices.IsSorted(n.Columns) {
		return b.unsupported(-1, "columns of key-value collection \"%s\" are copied in their own order only", c.Name)
	}
	if c.TTL > 0 {
		warning(p, dberr.Warning, "entries of \"%s\" are copied without the time at which they expire", c.Name)
	}
	b.depend(c)
	b.need(b.use(c), catalog.SelectRight, n.Columns...)
	p.Command, p.Counted, p.ReadOnly, p.Root, p.Shape.Reads = "COPY", true, true, n, physical.Many
	return nil
}
