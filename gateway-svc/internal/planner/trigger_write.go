package planner

import (
	"maps"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/planner/optimize"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/trigger"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
)

// This file adds triggers to the plans of writes. It leaves the plan for a table without triggers as it is.

// triggersToFire returns the triggers that an event fires on c, or nil if there are none. assigned
// lists the columns that an UPDATE sets.
func (b *binder) triggersToFire(c *catalog.Collection, event catalog.TriggerEvents, assigned []uint32) (*trigger.Set, error) {
	s, err := trigger.NewSet(c, event, trigger.Select(c, event, assigned, b.Replica), b.useStoredCondition)
	b.firesTriggers = b.firesTriggers || s != nil
	return s, err
}

// useStoredCondition records what the plan needs in order to evaluate a WHEN condition.
func (b *binder) useStoredCondition(x expr.Expr) {
	b.needCalls(x)
	b.noteOnceCalls(x)
}

// withStatementTriggers returns a write together with the statement triggers in sets, of which any
// may be nil.
func withStatementTriggers(write physical.Node, sets ...*trigger.Set) physical.Node {
	if sets = slices.DeleteFunc(sets, func(s *trigger.Set) bool { return s == nil }); len(sets) == 0 {
		return write
	}
	return &physical.Triggered{Input: write, Sets: sets}
}

// goesRowByRow reports whether a write to c must let triggers or functions run between its rows.
func (b *binder) goesRowByRow(c *catalog.Collection, s *trigger.Set) bool {
	return c.IsView() || s.NeedsRows() || b.callsVolatile() && c.Engine.Has(catalog.Triggers)
}

var verbEvents = map[verb]catalog.TriggerEvents{inserting: catalog.InsertEvent, updating: catalog.UpdateEvent, deleting: catalog.DeleteEvent}

// assignedColumns returns the columns of c that a SET clause names, and the generated columns that are
// computed from them.
func (b *binder) assignedColumns(c *catalog.Collection, list []ast.Assign) (ids []uint32) {
	if len(c.Triggers) == 0 && !c.Referenced {
		return nil
	}
	for i := range list {
		for _, t := range list[i].Columns {
			if col := b.visibleTarget(c).ColumnNamed(t.Name); col != nil {
				ids = append(ids, col.ID)
			} else if c.Schemaless {
				ids = append(ids, c.ColumnNamed("doc").ID)
			}
		}
	}
	return withGeneratedColumns(c, ids)
}

func withGeneratedColumns(c *catalog.Collection, ids []uint32) []uint32 {
	for i := range c.Columns {
		col := &c.Columns[i]
		if slices.ContainsFunc(columnsOf(col.Generated), func(id uint32) bool { return slices.Contains(ids, id) }) {
			ids = append(slices.Clip(ids), col.ID)
		}
	}
	return ids
}

// noteCascade records that a write can set off referential actions. An UPDATE can only if it changes
// a key that other rows may refer to.
func (b *binder) noteCascade(c *catalog.Collection, event catalog.TriggerEvents, changed []uint32, s *trigger.Set) {
	if !c.Referenced {
		return
	}
	changed = withGeneratedColumns(c, changed)
	changesKey := slices.ContainsFunc(changed, c.IsKey) || slices.ContainsFunc(c.Indexes, func(ix catalog.Index) bool {
		return ix.Referenced && slices.ContainsFunc(ix.Parts, func(p catalog.IndexPart) bool { return slices.Contains(changed, p.Column) })
	})
	if event == catalog.DeleteEvent || changesKey || s.HasBeforeRow() {
		b.cascades = append(b.cascades, physical.Cascade{Table: c.ID, Event: event})
	}
}

// prepareDeleteTriggers sets w.triggers for a DELETE.
func (b *binder) prepareDeleteTriggers(w *writeState) (err error) {
	w.triggers, err = b.triggersToFire(w.coll, catalog.DeleteEvent, nil)
	b.noteCascade(w.coll, catalog.DeleteEvent, nil, w.triggers)
	return err
}

// prepareUpdateTriggers sets w.triggers for an UPDATE of the columns in assigned. If the triggers can be
// folded, it adds their assignments to set instead.
func (b *binder) prepareUpdateTriggers(w *writeState, set []assignment, assigned []uint32) (_ []assignment, err error) {
	var folded map[uint32]expr.Expr
	folded, w.triggers, err = b.foldOrFire(w.coll, catalog.UpdateEvent, assigned, func() trigger.Rows {
		rows := trigger.Rows{Old: map[uint32]expr.Expr{}}
		for _, c := range w.scan.Out {
			rows.Old[c.Attr] = c.Ref()
		}
		rows.New = maps.Clone(rows.Old)
		for _, a := range set {
			rows.New[a.col.ID] = a.x
		}
		return rows
	})
	for _, id := range slices.Sorted(maps.Keys(folded)) {
		set = slices.DeleteFunc(set, func(a assignment) bool { return a.col.ID == id })
		set, assigned = append(set, assignment{w.coll.Column(id), folded[id], -1}), append(slices.Clip(assigned), id)
	}
	b.noteCascade(w.coll, catalog.UpdateEvent, assigned, w.triggers)
	return set, err
}

// makerRow returns a reference to each public column in the rows of a RowMaker.
func makerRow(m *physical.RowMaker) map[uint32]expr.Expr {
	row := map[uint32]expr.Expr{}
	for i := range m.Columns {
		if col := m.Columns[i].Column; col.State == catalog.Public {
			row[col.ID] = &expr.Column{Index: i, Typ: col.Type, Name: col.Name}
		}
	}
	return row
}

// lowerFolded lowers an expression whose columns are already positions in a row of the given width.
func (b *binder) lowerFolded(x expr.Expr, width int) (expr.Expr, error) {
	positions := make(optimize.Layout, width)
	for i := range positions {
		positions[i] = i
	}
	return b.opt.NewLowerer(nil).LowerExpr(x, positions)
}

// prepareInsertTriggers makes n fire the INSERT triggers of its table, or folds them into its RowMaker.
func (b *binder) prepareInsertTriggers(n *physical.Insert) (err error) {
	m := n.Maker
	var folded map[uint32]expr.Expr
	folded, n.Triggers, err = b.foldOrFire(m.Coll, catalog.InsertEvent, nil, func() trigger.Rows { return trigger.Rows{New: makerRow(m)} })
	for _, id := range slices.Sorted(maps.Keys(folded)) {
		x, err := b.lowerFolded(folded[id], len(m.IDs))
		if err != nil {
			return err
		}
		compiled, err := exec.Compile(x)
		if err != nil {
			return err
		}
		m.Folded = append(m.Folded, physical.FoldedColumn{At: slices.Index(m.IDs, id), Value: compiled})
	}
	n.RowByRow = b.goesRowByRow(m.Coll, n.Triggers)
	return err
}

// prepareUpsert completes the update that UPSERT or ON CONFLICT DO UPDATE applies to an existing row. It
// returns the UPDATE triggers that remain to be fired.
func (b *binder) prepareUpsert(n *physical.Insert, q *ast.Insert) (*trigger.Set, error) {
	c := n.Maker.Coll
	var assigned []uint32
	switch {
	case n.Overwrite && !c.HiddenKey:
		assigned = slices.DeleteFunc(slices.Clone(n.Maker.IDs), c.IsKey)
		if !n.RowByRow && trigger.Select(c, catalog.UpdateEvent, assigned, b.Replica) == nil {
			b.noteCascade(c, catalog.UpdateEvent, assigned, nil)
			return nil, nil
		}
		replaceByConflict(n)
	case q.OnConflict != nil && !q.OnConflict.DoNothing:
		assigned = b.assignedColumns(c, q.OnConflict.Set)
	default:
		return nil, nil
	}
	k := n.Conflict
	folded, triggers, err := b.foldOrFire(c, catalog.UpdateEvent, assigned, func() trigger.Rows {
		rows := trigger.Rows{Old: makerRow(n.Maker)}
		rows.New = maps.Clone(rows.Old)
		for _, a := range k.Set {
			rows.New[a.Column] = a.Value
		}
		return rows
	})
	if err != nil {
		return nil, err
	}
	for _, id := range slices.Sorted(maps.Keys(folded)) {
		x, err := b.lowerFolded(folded[id], 2*len(k.Columns))
		if err != nil {
			return nil, err
		}
		k.Set = slices.DeleteFunc(k.Set, func(a plan.Assign) bool { return a.Column == id })
		k.Set, assigned = append(k.Set, plan.Assign{Column: id, Value: x}), append(assigned, id)
	}
	b.noteCascade(c, catalog.UpdateEvent, assigned, triggers)
	return triggers, b.placeConflictUpdate(n, q, triggers)
}

// replaceByConflict turns an UPSERT into an ON CONFLICT DO UPDATE, which can tell an insert from an
// update. If the table has only key columns, they are assigned, because DO UPDATE needs an assignment.
func replaceByConflict(n *physical.Insert) {
	m := n.Maker
	k := &plan.Conflict{Columns: m.IDs}
	onlyKeys := !slices.ContainsFunc(m.Columns, func(c physical.RowColumn) bool { return c.Generated == nil && !m.Coll.IsKey(c.Column.ID) })
	for i, id := range m.IDs {
		if m.Columns[i].Generated == nil && (onlyKeys || !m.Coll.IsKey(id)) {
			k.Set = append(k.Set, plan.Assign{Column: id, Value: &expr.Column{Index: len(m.IDs) + i, Typ: m.Types[i]}})
		}
	}
	n.Overwrite, n.Conflict, n.KeyArbiter = false, k, true
}

// planGatewayUpsert makes the gateway compute the rows of ON CONFLICT DO UPDATE.
func (b *binder) planGatewayUpsert(n *physical.Insert, triggers *trigger.Set) (err error) {
	k, u := n.Conflict, &physical.ConflictUpdate{Triggers: triggers}
	input := map[uint32]int{}
	for i, id := range k.Columns {
		input[id] = i
	}
	if u.Maker, err = b.newRowMaker(n.Maker.Coll, input); err != nil {
		return err
	}
	for _, a := range k.Set {
		set, err := exec.Compile(a.Value)
		if err != nil {
			return err
		}
		u.Set, u.At = append(u.Set, set), append(u.At, input[a.Column])
	}
	if k.Where != nil {
		u.Where = new(exec.Compiled)
		*u.Where, err = exec.Compile(k.Where)
	}
	n.Update, n.RowByRow = u, true
	return err
}

// prepareTruncateTriggers makes n fire the TRUNCATE triggers of its tables.
func (b *binder) prepareTruncateTriggers(n *physical.Truncate) error {
	for i := 0; i < len(n.Colls) && !b.TempCleanup; i++ {
		switch s, err := b.triggersToFire(n.Colls[i], catalog.TruncateEvent, nil); {
		case err != nil:
			return err
		case s != nil:
			n.Triggers = append(n.Triggers, s)
		}
	}
	return nil
}

// readViewTarget binds a view with INSTEAD OF triggers as the source of an UPDATE or DELETE. It
// returns the rows of the view, and a placeholder for the scan that only has their columns.
func (b *binder) readViewTarget(c *catalog.Collection) (logical.Rel, *logical.Scan, error) {
	use := b.newRelationUse(c)
	if t := b.viewChains[c]; t != nil {
		use = t.uses[len(t.views)]
	}
	r, cols, err := b.readView(use)
	return r, &logical.Scan{Collection: c, RowKey: -1, Out: cols}, err
}
