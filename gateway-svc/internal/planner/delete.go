package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/engine"
	"nodedb.internal/gateway-svc/internal/engine/engines"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// planDelete plans DELETE.
func (b *binder) planDelete(p *physical.Prepared, q *ast.Delete) error {
	w, err := b.bindWriteTarget(deleting, q.With, &q.Table, q.Using, q.Where)
	if err != nil {
		return err
	}
	p.Command, p.Counted = "DELETE", true
	b.needToWrite(w.coll, catalog.DeletePrivilege, nil)
	if err := b.secureWrite(w, catalog.DeletePrivilege, nil, q.Returning); err != nil {
		return err
	}
	if err := b.prepareDeleteTriggers(w); err != nil {
		return err
	}
	lo := b.opt.NewLowerer(p)
	m, err := b.newRowMaker(w.coll, nil)
	if err != nil {
		return err
	}
	if e, ok := engines.Of(w.coll).(engine.Deleter); ok {
		return b.planEngineDelete(lo, p, e, w, m, q.Returning)
	}
	if e, ok := engines.Of(w.coll).(engine.Selector); ok {
		return planSelectorDelete(lo, p, e, w, q.Returning != nil)
	}
	if w.shardsFindRows() && !w.triggers.NeedsRows() {
		l, err := lo.LowerScan(w.scan, nil)
		if err != nil {
			return err
		}
		if o := l.Open; o != nil && len(o.GatewayConds) == 0 {
			n := &physical.BulkDelete{Coll: w.coll, Source: o.Read.Source, Access: o.Read.Access, Dynamic: o.Read.Dynamic}
			p.Root = withStatementTriggers(n, w.triggers)
			p.Shape = physical.Shape{Writes: physical.One}
			lo.Reads = 0
			if q.Returning == nil {
				return nil
			}
			n.Returning, n.Out = m.AllColumns(), m.Types
			return b.bindReturning(p, q.Returning, w.coll, m, w.item.name, w.s.ctes, nil, lo)
		}
		lo.Reads = 0
	}
	var extra []logical.Column // the columns of USING that RETURNING may refer to
	if q.Returning != nil {
		extra = b.fromColumns(w.s.items[1:])
	}
	in, err := b.lockTargetRows(lo, w, plan.ForUpdate)
	if err != nil {
		return err
	}
	key := w.rowKey()
	cols := append([]logical.Column(nil), key...)
	n := &physical.DeleteKeys{Coll: w.coll, KeyTypes: logical.TypesOf(key)}
	if b.goesRowByRow(w.coll, w.triggers) {
		n.RowByRow, n.Triggers, n.Visible, cols = true, w.triggers, len(w.scan.Out), append(cols, w.scan.Out...)
	}
	top := &logical.Project{Input: in}
	if first := len(cols); q.Returning != nil {
		for i := range m.Columns {
			for _, c := range w.scan.Out {
				if c.Attr == m.IDs[i] {
					cols = append(cols, c)
				}
			}
		}
		cols = append(cols, extra...)
		n.Out = logical.TypesOf(cols[first:])
	}
	for _, c := range cols {
		top.Exprs = append(top.Exprs, c.Ref())
		top.Out = append(top.Out, b.opt.NewColumn(c.Name, c.Type))
	}
	if n.Input, err = lo.LowerRoot(top); err != nil {
		return err
	}
	p.Root = withStatementTriggers(engines.Of(w.coll).PlanDeleteKeys(n), w.triggers)
	p.Shape = physical.Shape{Reads: requestCount(lo.Reads), Writes: physical.One, Locks: true}
	if q.Returning == nil {
		return nil
	}
	return b.bindReturning(p, q.Returning, w.coll, m, w.item.name, w.s.ctes, &returningSources{items: w.s.items[1:], cols: extra}, lo)
}

// planTruncate plans TRUNCATE. In autocommit mode, new empty collections replace the old ones. In a
// transaction that may be rolled back, or with triggers, the rows are deleted instead. A captured
// table is always replaced, so that its change log gets one marker and not every row.
func (b *binder) planTruncate(p *physical.Prepared, q *ast.Truncate) error {
	p.Command = "TRUNCATE TABLE"
	n := &physical.Truncate{}
	for i := range q.Tables {
		c, err := b.findObject(&q.Tables[i].Name)
		if err != nil {
			return err
		}
		if c.Kind() != "table" {
			return b.errorf(-1, dberr.WrongObjectType, "\"%s\" is not a table", c.Name)
		}
		n.Colls = append(n.Colls, c)
	}
	var err error
	if n.Colls, err = b.tablesToTruncate(p, n.Colls, q.Cascade); err != nil {
		return err
	}
	if err := b.mayTruncate(n, q.RestartIdentity); err != nil {
		return err
	}
	if err := b.prepareTruncateTriggers(n); err != nil {
		return err
	}
	// Only a transaction block can undo the restart of sequences if the replacement does not commit.
	captured := slices.ContainsFunc(n.Colls, func(c *catalog.Collection) bool { return c.Log != 0 })
	if b.Autocommit && n.Triggers == nil && !(captured && q.RestartIdentity) {
		empty := &catalog.EmptyCollections{Restart: q.RestartIdentity}
		for _, c := range n.Colls {
			if empty.IDs = append(empty.IDs, c.ID); c.TriggerEvents()&catalog.TruncateEvent == 0 {
				empty.Untriggered = append(empty.Untriggered, c.ID)
			}
		}
		p.Changes = []*catalog.Change{{EmptyCollections: empty}}
		return nil
	}
	n.Instead = map[catalog.ID]plan.Op{}
	for _, c := range n.Colls {
		if err := engines.Of(c).CheckUse(c, engine.TruncateInTransaction); err != nil {
			return err
		}
		if c.Log != 0 || captured && c.Engine.Has(catalog.Constraints) { // Foreign keys may connect it to a captured table.
			n.Replaced = append(n.Replaced, c.ID)
		} else if e, ok := engines.Of(c).(engine.Selector); ok {
			n.Instead[c.ID] = e.DeleteAll(c)
		}
	}
	b.needToTruncate(n.Colls)
	p.Root = n
	p.Shape.Writes, p.Shape.Empties = requestCount(len(n.Colls)), true
	return nil
}
