package planner

import (
	"cmp"
	"fmt"
	"slices"

	"nodedb.internal/gateway-svc/internal/engine"
	"nodedb.internal/gateway-svc/internal/engine/engines"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/planner/optimize"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// securedTarget is secured for the table that is written.
func (b *binder) securedTarget(c *catalog.Collection) (*secured, error) {
	if t := b.through[c]; t != nil {
		return b.secured(c, t.uses[len(t.views)].As)
	}
	return b.secured(c, b.as)
}

// commands returns those whose policies apply to a write: who reads the rows is bound as SELECT is, too.
func commands(write catalog.Privileges, reads bool) []catalog.Privileges {
	if reads {
		return []catalog.Privileges{write, catalog.SelectRight}
	}
	return []catalog.Privileges{write}
}

// violation has PostgreSQL's words for a row that fails a policy, with a place for its name.
type violation string

const (
	newRow      violation = "new row violates row-level security policy%s"
	conflictRow violation = "new row violates row-level security policy%s (USING expression)"
	targetRow   violation = "target row violates row-level security policy%s (USING expression)"
)

// demand returns the condition that is true if a row meets the policies for some commands, and else fails.
func (b *binder) demand(t *secured, v violation, row []logical.Column, commands ...catalog.Privileges) (expr.Expr, error) {
	var all []expr.Expr
	for _, command := range commands {
		clause := using
		if v == newRow && command != catalog.SelectRight {
			clause = withCheck
		}
		conds, err := b.policyConds(t, command, clause, row)
		if err != nil {
			return nil, err
		}
		for _, c := range conds {
			if c.name != "" {
				c.name = ` "` + c.name + `"`
			}
			all = append(all, expr.Demand(c.x, fmt.Sprintf(string(v), c.name)+` for table "`+t.table.Name+`"`))
		}
	}
	return logical.Conjunction(all), nil
}

// returnsRow reports whether a RETURNING over s names a column of row.
func (b *binder) returnsRow(s scope, list []ast.Target, row []logical.Column) (bool, error) {
	s.clause = clauseReturning
	targets, err := b.targets(&s, list)
	var own logical.ColumnSet
	own.AddColumns(row)
	return slices.ContainsFunc(targets, func(t target) bool { return b.opt.UsesAny(t.x, own) }), err
}

// secureWrite applies the policies to UPDATE or DELETE, once all but its RETURNING is bound.
func (b *binder) secureWrite(w *written, command catalog.Privileges, set []assignment, returning []ast.Target) error {
	t, err := b.securedTarget(w.coll)
	if t == nil {
		return err
	}
	reads, err := b.returnsRow(*w.s, returning, w.scan.Out)
	if err != nil {
		return err
	}
	own := logical.ColumnsOf(w.scan)
	reads = reads || w.where != nil && b.opt.UsesAny(w.where, own) || slices.ContainsFunc(set, func(a assignment) bool { return b.opt.UsesAny(a.x, own) })
	if err := b.restrict(w.scan, t, commands(command, reads)...); err != nil || command == catalog.DeleteRight {
		return err
	}
	w.check, err = b.demand(t, newRow, w.scan.Out, commands(command, reads)...)
	return err
}

// secureMerge has a WHEN of MERGE fail at a row that it may not change, where own tells that it is its turn.
func (b *binder) secureMerge(m *merging, action ast.MergeAction, own expr.Expr) (_ expr.Expr, err error) {
	command := catalog.DeleteRight
	switch {
	case m.secured == nil || action == ast.MergeInsert:
		return own, nil
	case action == ast.MergeUpdate:
		command = catalog.UpdateRight
		if m.check, err = b.demand(m.secured, newRow, m.scan.Out, command, catalog.SelectRight); err != nil {
			return nil, err
		}
	}
	allowed, err := b.demand(m.secured, targetRow, m.scan.Out, command)
	if err != nil {
		return nil, err
	}
	return optimize.OnlyIf(own, allowed, optimize.FalseConst), nil
}

// madeAs returns where a maker's rows have the columns of row.
func madeAs(m *physical.RowMaker, row []logical.Column) optimize.Layout {
	cols := make(optimize.Layout, len(m.IDs))
	for i, attr := range m.IDs {
		cols[i] = -1
		if at := slices.IndexFunc(row, func(c logical.Column) bool { return c.Attr == attr }); at >= 0 {
			cols[i] = row[at].ID
		}
	}
	return cols
}

// overRows compiles a condition on row, which may be nil, for the rows of a maker.
func overRows(lo *optimize.Lowerer, m *physical.RowMaker, x expr.Expr, row []logical.Column) (*exec.Compiled, error) {
	if x == nil {
		return nil, nil
	}
	if logical.HasSubquery(x) {
		lo.Plan.Shape = partsShape // whose reads do not see what the statement writes
	}
	c, _, err := lo.Compile(x, madeAs(m, row))
	return c, err
}

// checkNew has a maker refuse the rows that may not be inserted.
func (b *binder) checkNew(lo *optimize.Lowerer, t *secured, m *physical.RowMaker, reads bool) error {
	if t == nil {
		return nil
	}
	row := b.scan(t.table).Out
	x, err := b.demand(t, newRow, row, commands(catalog.InsertRight, reads)...)
	if err == nil {
		m.Policy, err = overRows(lo, m, x, row)
	}
	return err
}

// secureInsert applies row policies and the conditions of views to INSERT or UPSERT, whose plan has its shape.
func (b *binder) secureInsert(lo *optimize.Lowerer, n *physical.Insert, ins *insertion, ctes *cteScope) error {
	q := ins.stmt
	t, err := b.securedTarget(ins.coll)
	if err != nil || t == nil && (b.through[ins.coll] == nil || !updatesOnConflict(n)) {
		return err
	}
	row := b.scan(ins.coll).Out
	it := rowItem(ins.coll, insertedAs(q), row)
	shown, err := b.seenThrough(ins.coll, it)
	if err != nil {
		return err
	}
	if t == nil {
		return b.secureConflict(lo, n, b.through[ins.coll].demandVisible(nil, shown), nil, madeAs(n.Maker, row))
	}
	reads, err := b.returnsRow(scope{items: []*scopeItem{it}, ctes: ctes}, q.Returning, row)
	if err != nil {
		return err
	}
	reads = reads || q.OnConflict != nil && (len(q.OnConflict.Columns) > 0 || q.OnConflict.Constraint != "")
	if err := b.checkNew(lo, t, n.Maker, reads); err != nil {
		return err
	}
	if n.Overwrite && t.table.Engine.Has(catalog.Updates) {
		overwriteByConflict(n)
	}
	if !(n.Overwrite && t.table.Engine.Lacks(catalog.RowLocks)) && !updatesOnConflict(n) {
		return nil
	}
	old, err := b.demand(t, conflictRow, row, commands(catalog.UpdateRight, reads)...)
	if err != nil {
		return err
	}
	changed, err := b.demand(t, newRow, row, commands(catalog.UpdateRight, reads)...)
	if err != nil {
		return err
	}
	if n.Conflict != nil {
		return b.secureConflict(lo, n, b.through[ins.coll].demandVisible(old, shown), changed, madeAs(n.Maker, row))
	}
	lo.Plan.Shape = physical.Shape{Reads: physical.Many, Writes: physical.Many, Locks: true} // The engine locks and reads each row first.
	if n.Replaced, err = overRows(lo, n.Maker, old, row); err == nil {
		n.Replacing, err = overRows(lo, n.Maker, changed, row)
	}
	return err
}

func updatesOnConflict(n *physical.Insert) bool { return n.Conflict != nil && len(n.Conflict.Set) > 0 }

// overwriteByConflict makes UPSERT an ON CONFLICT DO UPDATE, which sees the row that is there. It
// stays where no row can be changed: all columns are the key, or that is hidden.
func overwriteByConflict(n *physical.Insert) {
	m := n.Maker
	k := &plan.Conflict{Columns: m.IDs}
	for i, id := range m.IDs {
		if !m.Coll.IsKey(id) {
			k.Set = append(k.Set, plan.Assign{Column: id, Value: &expr.Column{Index: len(m.IDs) + i, Typ: m.Types[i]}})
		}
	}
	if len(k.Set) > 0 && !m.Coll.HiddenKey {
		n.Overwrite, n.Conflict, n.KeyArbiter = false, k, true
	}
}

// secureConflict makes ON CONFLICT DO UPDATE check the existing row with old before anything is
// computed from it, and the updated row with changed. Either may be nil. Shards evaluate the checks
// if they can, and the gateway does otherwise.
func (b *binder) secureConflict(lo *optimize.Lowerer, n *physical.Insert, old, changed expr.Expr, cols optimize.Layout) (err error) {
	if old == nil && changed == nil {
		return nil
	}
	always := &expr.Const{Value: value.NewBool(true), Typ: boolType}
	old, changed = cmp.Or[expr.Expr](old, always), cmp.Or[expr.Expr](changed, always)
	if logical.HasSubquery(old) || logical.HasSubquery(changed) {
		lo.Plan.Shape = partsShape
	}
	if old, err = lo.LowerExpr(old, cols); err != nil {
		return err
	}
	if changed, err = lo.LowerExpr(changed, cols); err != nil {
		return err
	}
	k, where, check := n.Conflict, forShards(lo, old), forShards(lo, changed)
	if where == nil || check == nil {
		if err := engines.Of(n.Maker.Coll).CheckUse(n.Maker.Coll, engine.ConflictCheckAtGateway); err != nil {
			return err
		}
		lo.Plan.Shape = partsShape
		n.Replaced, n.Replacing = new(exec.Compiled), new(exec.Compiled)
		if *n.Replaced, err = exec.Compile(old); err == nil {
			*n.Replacing, err = exec.Compile(changed)
		}
		return err
	}
	if k.Where != nil {
		where = optimize.OnlyIf(where, k.Where, optimize.FalseConst)
	}
	k.Where, n.Dynamic = where, true
	checkSet(k.Set, k.Columns, check)
	return nil
}

// forShards returns a lowered condition of ON CONFLICT as shards get it, with subqueries that become
// values when it is bound; nil if they cannot evaluate it.
func forShards(lo *optimize.Lowerer, x expr.Expr) expr.Expr {
	x, _ = expr.Rewrite(x, func(x expr.Expr) (expr.Expr, error) { return asArray(lo, x), nil })
	bound, _ := expr.Rewrite(x, func(x expr.Expr) (expr.Expr, error) {
		if physical.Constant(x) {
			return &expr.Param{Typ: x.Type()}, nil
		}
		return x, nil
	})
	if ok, _ := optimize.CanPushDown(bound); !ok {
		return nil
	}
	return x
}

// asArray turns x IN (query), which is lowered, into x = ANY (ARRAY(query)) where the query is
// the same for all rows.
func asArray(lo *optimize.Lowerer, x expr.Expr) expr.Expr {
	q, ok := x.(*expr.Subquery)
	if !ok || q.Correlated || len(q.Left) != 1 {
		return x
	}
	elem := lo.Plan.Subplans[q.ID].Root.Types()[0]
	if elem.Elem != 0 {
		return x
	}
	x = &expr.Quantified{X: q.Left[0], Op: q.Ops[0], All: q.Kind == expr.InAll, Array: &expr.Subquery{ID: q.ID, Kind: expr.ArrayOfQ, Typ: elem.ArrayType()}}
	if q.Negate {
		return &expr.Not{X: x}
	}
	return x
}

// checkSet has shards evaluate check over what set makes of a row, whose columns are ids.
func checkSet(set []plan.Assign, ids []uint32, check expr.Expr) {
	check = logical.ReplaceColumns(check, func(at int) expr.Expr {
		if i := slices.IndexFunc(set, func(a plan.Assign) bool { return a.Column == ids[at] }); i >= 0 {
			return set[i].Value
		}
		return nil
	})
	if len(set) > 0 {
		set[0].Value = optimize.OnlyIf(check, set[0].Value, &expr.Const{Typ: set[0].Value.Type()})
	}
}
