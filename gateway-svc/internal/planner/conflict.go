package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/planner/optimize"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/trigger"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
)

var errNoArbiter = dberr.New(dberr.InvalidColumnReference, "there is no unique or exclusion constraint matching the ON CONFLICT specification")

// bindOnConflict binds ON CONFLICT. For DO UPDATE, prepareUpsert completes the result.
func (b *binder) bindOnConflict(n *physical.Insert, ins *insertion, s *scope) error {
	oc, c := ins.stmt.OnConflict, ins.coll
	if ins.stmt.Upsert {
		return b.errorf(oc.Pos(), dberr.SyntaxError, "UPSERT cannot have an ON CONFLICT clause")
	}
	if c.IsView() { // A view has no constraints, so its INSTEAD OF triggers receive every row.
		if oc.DoNothing && len(oc.Columns) == 0 && oc.Constraint == "" {
			return nil
		}
		return errNoArbiter
	}
	if err := b.findArbiters(n, ins.stmt, b.visibleTarget(c)); err != nil {
		return err
	}
	if len(oc.Columns) == 0 && oc.Constraint == "" && !oc.DoNothing {
		return b.errorf(oc.Pos(), dberr.SyntaxError, "ON CONFLICT DO UPDATE requires inference specification or constraint name").
			WithHint("For example, ON CONFLICT (column_name).")
	}
	n.Conflict = &plan.Conflict{}
	if len(oc.Columns) > 0 || oc.Constraint != "" {
		b.needArbiters(c, n)
	}
	if oc.DoNothing {
		return nil
	}
	if !optimize.IsLockable(c) {
		return b.unsupportedError(oc.Pos(), "ON CONFLICT DO UPDATE is not supported on %s collections; use UPSERT", c.Engine.Noun())
	}
	// The expressions see all columns of the existing row, followed by all columns of EXCLUDED.
	m := n.Maker
	var existing, excluded []logical.Column
	var cols optimize.Layout
	for i := range m.Columns {
		col := m.Columns[i].Column
		rc := b.opt.NewColumn(col.Name, col.Type)
		rc.Table, rc.Attr = c.ID, col.ID
		existing = append(existing, rc)
	}
	for i := range m.Columns {
		excluded = append(excluded, b.opt.NewColumn(m.Columns[i].Column.Name, m.Columns[i].Column.Type))
		excluded[i].Attr = m.IDs[i]
	}
	for _, rc := range append(append([]logical.Column(nil), existing...), excluded...) {
		cols = append(cols, rc.ID)
	}
	ti, ei := itemOf(insertedAs(ins.stmt), c.Schema, existing), itemOf("excluded", "", excluded)
	if c.Schemaless {
		if i := indexCol(ti, "doc"); i >= 0 {
			ti.doc, ei.doc = &ti.cols[i], &ei.cols[i]
		}
	}
	for _, it := range []*scopeItem{ti, ei} {
		if _, err := b.exposeViewColumns(c, it); err != nil {
			return err
		}
	}
	cs := &scope{items: []*scopeItem{ti, ei}, clause: clauseUpdate, ctes: s.ctes}
	set, err := b.bindAssignments(cs, c, oc.Set, ti)
	if err != nil {
		return err
	}
	b.given = slices.DeleteFunc(b.given, func(o catalog.ColumnRef) bool { return o.Collection == c.ID }) // an error must not show values of the existing row
	b.needToAssign(c, oc.Set)
	lo := b.opt.NewLowerer(nil)
	place := func(x expr.Expr) (expr.Expr, error) {
		if logical.HasSubquery(x) {
			return nil, b.unsupportedError(oc.Pos(), "subqueries are not supported in ON CONFLICT DO UPDATE")
		}
		return lo.LowerExpr(x, cols)
	}
	k := n.Conflict
	k.Columns = m.IDs
	for _, a := range set {
		if c.IsKey(a.col.ID) {
			return b.unsupportedError(a.offset, "ON CONFLICT DO UPDATE cannot change the primary key column \"%s\"", a.col.Name)
		}
		x, err := place(a.x)
		if err != nil {
			return err
		}
		k.Set = append(k.Set, plan.Assign{Column: a.col.ID, Value: x})
	}
	if oc.Where != nil {
		cs.clause = clauseWhere
		w, err := b.bindCondition(cs, oc.Where, "WHERE")
		if err != nil {
			return err
		}
		if k.Where, err = place(w); err != nil {
			return err
		}
	}
	return nil
}

// placeConflictUpdate decides whether the shards or the gateway compute the rows of ON CONFLICT DO
// UPDATE. For the shards, it adds the generated columns and the checks to n.Conflict.
func (b *binder) placeConflictUpdate(n *physical.Insert, q *ast.Insert, triggers *trigger.Set) (err error) {
	c, k := n.Maker.Coll, n.Conflict
	if k.Checks, err = b.rowChecks(c, k.Columns); err != nil {
		return err
	}
	pushable := checksArePushable(k.Checks)
	n.Dynamic = slices.ContainsFunc(k.Checks, isDynamic)
	push := func(x expr.Expr) {
		ok, dynamic := optimize.CanPushDown(x)
		pushable, n.Dynamic = pushable && ok, n.Dynamic || dynamic
	}
	values, assignsKey := map[uint32]expr.Expr{}, false
	for _, a := range k.Set {
		push(a.Value)
		values[a.Column], assignsKey = a.Value, assignsKey || c.IsKey(a.Column)
	}
	if k.Where != nil {
		push(k.Where)
	}
	switch {
	case pushable && !assignsKey && !n.RowByRow && !triggers.NeedsRows():
		return b.assignGeneratedColumns(c, k.Columns, values, &k.Set)
	case c.Engine.Lacks(catalog.Updates):
		return b.unsupportedError(q.OnConflict.Pos(), "ON CONFLICT DO UPDATE uses a function that is not supported in that clause on %s collections", c.Engine.Noun())
	}
	return b.planGatewayUpsert(n, triggers)
}

// findArbiters finds the arbiter constraints of ON CONFLICT: those on the listed columns, the one with
// the given name, or all of them if there is no conflict target.
func (b *binder) findArbiters(n *physical.Insert, q *ast.Insert, c *catalog.Collection) error {
	oc := q.OnConflict
	if oc.Constraint != "" {
		if n.KeyArbiter = !c.HiddenKey && oc.Constraint == c.PrimaryKeyName; n.KeyArbiter {
			return nil
		}
		if ix := c.IndexNamed(oc.Constraint); ix != nil && ix.Constraint && ix.Enforced() {
			return b.addArbiter(n, ix)
		}
		return b.errorf(-1, dberr.UndefinedObject, "constraint \"%s\" for table \"%s\" does not exist", oc.Constraint, c.Name)
	}
	named := map[uint32]bool{}
	var exprs []expr.Expr
	s := b.rowScope(c, clauseIndex)
	if q.Alias.Name != "" {
		s.items[0].name, s.items[0].schema, s.items[0].table = q.Alias.Name, "", c.Name
	}
	for i := range oc.Columns {
		t := &oc.Columns[i]
		col := c.ColumnNamed(t.Column)
		switch {
		case t.Expr != nil:
			x, err := b.bindConflictTarget(s, t.Expr)
			if err != nil {
				return err
			}
			exprs = append(exprs, x)
		case col == nil:
			return b.errorf(oc.TargetAt.Pos(), dberr.UndefinedColumn, "column \"%s\" does not exist", t.Column)
		default:
			named[col.ID] = true
		}
	}
	var where expr.Expr
	if oc.IndexWhere != nil {
		s.clause = clauseIndexPredicate
		x, err := b.bindConflictTarget(s, oc.IndexWhere)
		if err != nil {
			return err
		}
		if where, err = b.coerceToBool(x, "WHERE", startOffset(oc.IndexWhere)); err != nil {
			return err
		}
	}
	all := len(oc.Columns) == 0
	n.KeyArbiter = all || !c.HiddenKey && len(exprs) == 0 && len(named) == len(c.PrimaryKey)
	for _, id := range c.PrimaryKey {
		n.KeyArbiter = n.KeyArbiter && (all || named[id])
	}
	for i := range c.Indexes {
		ix := &c.Indexes[i]
		if !ix.Enforced() && !(all && ix.Claimed()) { // an index that is being built already rejects duplicates
			continue
		}
		fits := all
		if !all {
			var err error
			if fits, err = matchesConflictTarget(ix, named, exprs, where); err != nil {
				return err
			}
		}
		if fits {
			if err := b.addArbiter(n, ix); err != nil {
				return err
			}
		}
	}
	if !n.KeyArbiter && len(n.Arbiters) == 0 {
		return errNoArbiter
	}
	return nil
}

// bindConflictTarget binds an index expression or the index predicate of ON CONFLICT.
func (b *binder) bindConflictTarget(s *scope, e ast.Expr) (expr.Expr, error) {
	x, err := b.bindExpr(s, e)
	if err != nil {
		return nil, err
	}
	if logical.HasSubquery(x) {
		return nil, dberr.New(dberr.FeatureNotSupported, "cannot use subquery in ON CONFLICT").At(subqueryPos(x))
	}
	return expr.Fold(x)
}

func (b *binder) addArbiter(n *physical.Insert, ix *catalog.Index) error {
	if ix.Deferrable {
		return b.errorf(-1, dberr.ObjectNotInPrerequisiteState, "ON CONFLICT does not support deferrable unique constraints/exclusion constraints as arbiters")
	}
	n.Arbiters = append(n.Arbiters, ix.ID)
	return nil
}

// matchesConflictTarget reports whether an index has exactly the columns and expressions of the
// conflict target and, if it is partial, whether the target's WHERE clause implies its predicate.
func matchesConflictTarget(ix *catalog.Index, named map[uint32]bool, exprs []expr.Expr, where expr.Expr) (bool, error) {
	columns, left := 0, slices.Clone(exprs)
	for i := range ix.Parts {
		p := &ix.Parts[i]
		if p.Expr == nil {
			if !named[p.Column] {
				return false, nil
			}
			columns++
			continue
		}
		x, err := decodeFolded(p.Expr)
		if err != nil {
			return false, err
		}
		at := slices.IndexFunc(left, func(o expr.Expr) bool { return logical.SameExpr(o, x) })
		if at < 0 {
			return false, nil
		}
		left = slices.Delete(left, at, at+1)
	}
	if columns != len(named) || len(left) > 0 || ix.Where == nil {
		return columns == len(named) && len(left) == 0, nil
	}
	if where == nil {
		return false, nil
	}
	predicate, err := decodeFolded(ix.Where)
	return err == nil && implies(where, predicate), err
}

// decodeFolded decodes a stored expression and evaluates its constant parts.
func decodeFolded(s *catalog.Expr) (expr.Expr, error) {
	x, err := decodeStored(s)
	if err != nil {
		return nil, err
	}
	return expr.Fold(x)
}

// rowChecks returns the constraints that shards check on an updated row. ids lists the columns of
// the row that the expressions are evaluated over.
func (b *binder) rowChecks(c *catalog.Collection, ids []uint32) ([]plan.RowCheck, error) {
	pos := map[int]int{}
	for i, id := range ids {
		pos[int(id)] = i
	}
	var out []plan.RowCheck
	for i := range c.Columns {
		if col := &c.Columns[i]; isWritable(col) && (col.NotNull || col.NotNullState != "") {
			out = append(out, plan.RowCheck{NotNull: col.ID})
		}
	}
	for i := range c.Checks {
		e, err := b.loadStored(&c.Checks[i].Expr)
		if err != nil {
			return nil, err
		}
		out = append(out, plan.RowCheck{Name: c.Checks[i].Name, Expr: expr.MapColumns(e, func(id int) int { return pos[id] })})
	}
	return out, nil
}

// isDynamic reports whether parts of a check must be replaced by values for each execution.
func isDynamic(k plan.RowCheck) (dynamic bool) {
	if k.Expr != nil {
		_, dynamic = optimize.CanPushDown(k.Expr)
	}
	return dynamic
}

// checksArePushable reports whether shards can evaluate all checks, which they cannot if one calls a
// user-defined function for each row.
func checksArePushable(checks []plan.RowCheck) bool {
	return !slices.ContainsFunc(checks, func(k plan.RowCheck) bool { return k.Expr != nil && expr.HasInvoke(k.Expr) })
}
