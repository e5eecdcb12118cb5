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

// securedTarget returns the row policies that apply to the target table of a write.
func (b *binder) securedTarget(c *catalog.Collection) (*tablePolicies, error) {
	if t := b.viewChains[c]; t != nil {
		return b.applicablePolicies(c, t.uses[len(t.views)].As)
	}
	return b.applicablePolicies(c, b.as)
}

// policyCommandsFor returns the commands whose policies apply to a write. If the statement also
// reads the rows, that includes SELECT.
func policyCommandsFor(write catalog.Privileges, reads bool) []catalog.Privileges {
	if reads {
		return []catalog.Privileges{write, catalog.SelectPrivilege}
	}
	return []catalog.Privileges{write}
}

// violation is PostgreSQL's message format for a row that violates a policy. The verb is for the
// policy's name.
type violation string

const (
	newRow      violation = "new row violates row-level security policy%s"
	conflictRow violation = "new row violates row-level security policy%s (USING expression)"
	targetRow   violation = "target row violates row-level security policy%s (USING expression)"
)

// policyCheck returns a condition that is true if a row satisfies the policies for the given commands,
// and raises an error otherwise.
func (b *binder) policyCheck(t *tablePolicies, v violation, row []logical.Column, commands ...catalog.Privileges) (expr.Expr, error) {
	var all []expr.Expr
	for _, command := range commands {
		clause := usingCondition
		if v == newRow && command != catalog.SelectPrivilege {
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

// returnsRow reports whether a RETURNING list, bound in s, refers to a column of row.
func (b *binder) returnsRow(s scope, list []ast.Target, row []logical.Column) (bool, error) {
	s.clause = clauseReturning
	targets, err := b.bindTargets(&s, list)
	var own logical.ColumnSet
	own.AddColumns(row)
	return slices.ContainsFunc(targets, func(t target) bool { return b.opt.UsesAny(t.x, own) }), err
}

// secureWrite applies row policies to an UPDATE or DELETE. It is called after everything except
// RETURNING is bound.
func (b *binder) secureWrite(w *writeState, command catalog.Privileges, set []assignment, returning []ast.Target) error {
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
	if err := b.restrictScan(w.scan, t, policyCommandsFor(command, reads)...); err != nil || command == catalog.DeletePrivilege {
		return err
	}
	w.check, err = b.policyCheck(t, newRow, w.scan.Out, policyCommandsFor(command, reads)...)
	return err
}

// secureMerge applies row policies to one WHEN clause of MERGE. own is the condition that selects
// the rows of this clause. The returned condition also raises an error for a selected row that may
// not be changed.
func (b *binder) secureMerge(m *mergeState, action ast.MergeAction, own expr.Expr) (_ expr.Expr, err error) {
	command := catalog.DeletePrivilege
	switch {
	case m.secured == nil || action == ast.MergeInsert:
		return own, nil
	case action == ast.MergeUpdate:
		command = catalog.UpdatePrivilege
		if m.check, err = b.policyCheck(m.secured, newRow, m.scan.Out, command, catalog.SelectPrivilege); err != nil {
			return nil, err
		}
	}
	allowed, err := b.policyCheck(m.secured, targetRow, m.scan.Out, command)
	if err != nil {
		return nil, err
	}
	return optimize.OnlyIf(own, allowed, optimize.FalseConst), nil
}

// makerLayout returns the layout of a RowMaker's rows in terms of the column IDs of row.
func makerLayout(m *physical.RowMaker, row []logical.Column) optimize.Layout {
	cols := make(optimize.Layout, len(m.IDs))
	for i, attr := range m.IDs {
		cols[i] = -1
		if at := slices.IndexFunc(row, func(c logical.Column) bool { return c.Attr == attr }); at >= 0 {
			cols[i] = row[at].ID
		}
	}
	return cols
}

// compileRowCheck compiles x, a condition on the columns of row, for evaluation over the rows of a
// RowMaker. x may be nil.
func compileRowCheck(lo *optimize.Lowerer, m *physical.RowMaker, x expr.Expr, row []logical.Column) (*exec.Compiled, error) {
	if x == nil {
		return nil, nil
	}
	if logical.HasSubquery(x) {
		lo.Plan.Shape = partsShape // so that the subquery does not see the statement's own writes
	}
	c, _, err := lo.Compile(x, makerLayout(m, row))
	return c, err
}

// applyInsertPolicies makes a RowMaker reject the rows that the INSERT policies do not allow.
func (b *binder) applyInsertPolicies(lo *optimize.Lowerer, t *tablePolicies, m *physical.RowMaker, reads bool) error {
	if t == nil {
		return nil
	}
	row := b.newScan(t.table).Out
	x, err := b.policyCheck(t, newRow, row, policyCommandsFor(catalog.InsertPrivilege, reads)...)
	if err == nil {
		m.Policy, err = compileRowCheck(lo, m, x, row)
	}
	return err
}

// secureInsert applies row policies and the conditions of views to an INSERT or UPSERT. The plan's
// shape must already be set.
func (b *binder) secureInsert(lo *optimize.Lowerer, n *physical.Insert, ins *insertion, ctes *cteScope) error {
	q := ins.stmt
	t, err := b.securedTarget(ins.coll)
	if err != nil || t == nil && (b.viewChains[ins.coll] == nil || !updatesOnConflict(n)) {
		return err
	}
	row := b.newScan(ins.coll).Out
	it := rowItem(ins.coll, insertedAs(q), row)
	shown, err := b.exposeViewColumns(ins.coll, it)
	if err != nil {
		return err
	}
	if t == nil {
		return b.secureConflict(lo, n, b.viewChains[ins.coll].demandVisible(nil, shown), nil, makerLayout(n.Maker, row))
	}
	reads, err := b.returnsRow(scope{items: []*scopeItem{it}, ctes: ctes}, q.Returning, row)
	if err != nil {
		return err
	}
	reads = reads || q.OnConflict != nil && (len(q.OnConflict.Columns) > 0 || q.OnConflict.Constraint != "")
	if err := b.applyInsertPolicies(lo, t, n.Maker, reads); err != nil {
		return err
	}
	if n.Overwrite && t.table.Engine.Has(catalog.Updates) {
		overwriteByConflict(n)
	}
	if !(n.Overwrite && t.table.Engine.Lacks(catalog.RowLocks)) && !updatesOnConflict(n) {
		return nil
	}
	old, err := b.policyCheck(t, conflictRow, row, policyCommandsFor(catalog.UpdatePrivilege, reads)...)
	if err != nil {
		return err
	}
	changed, err := b.policyCheck(t, newRow, row, policyCommandsFor(catalog.UpdatePrivilege, reads)...)
	if err != nil {
		return err
	}
	if n.Conflict != nil {
		return b.secureConflict(lo, n, b.viewChains[ins.coll].demandVisible(old, shown), changed, makerLayout(n.Maker, row))
	}
	lo.Plan.Shape = physical.Shape{Reads: physical.Many, Writes: physical.Many, Locks: true} // The engine locks and reads each row first.
	if n.Replaced, err = compileRowCheck(lo, n.Maker, old, row); err == nil {
		n.Replacing, err = compileRowCheck(lo, n.Maker, changed, row)
	}
	return err
}

func updatesOnConflict(n *physical.Insert) bool {
	return n.Update != nil || n.Conflict != nil && len(n.Conflict.Set) > 0
}

// overwriteByConflict turns an UPSERT into ON CONFLICT DO UPDATE, which can check the existing row.
// It leaves the UPSERT unchanged if no row can be modified, because all columns are in the primary
// key or the key is hidden.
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
	if where == nil || check == nil || n.Update != nil {
		if err := engines.Of(n.Maker.Coll).CheckUse(n.Maker.Coll, engine.ConflictCheckAtGateway); err != nil {
			return err
		}
		lo.Plan.Shape = partsShape
		n.Replaced, n.Replacing = new(exec.Compiled), new(exec.Compiled)
		if *n.Replaced, err = exec.Compile(old); err == nil {
			*n.Replacing, err = exec.Compile(changed)
		}
		if n.Update != nil {
			n.Update.Maker.Policy = n.Replacing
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

// forShards returns a lowered ON CONFLICT condition in the form that is sent to shards, or nil if
// they cannot evaluate it. Its subqueries are replaced with their values when the plan runs.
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

// asArray turns a lowered x IN (query) into x = ANY (ARRAY(query)), if the query is uncorrelated.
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

// checkSet makes shards evaluate check over the row that results from the assignments in set. ids
// lists the columns of that row.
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
