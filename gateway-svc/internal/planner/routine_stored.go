package planner

import (
	"bytes"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/usertype"
	"nodedb.internal/services/sql/expr"
)

// withCurrentRoutines prepares the calls in a stored expression for a statement. They get the current
// attributes of their functions, and are inlined if possible.
func (b *binder) withCurrentRoutines(e expr.Expr) (expr.Expr, error) {
	if !expr.HasInvoke(e) {
		return e, nil
	}
	return expr.Rewrite(e, func(x expr.Expr) (expr.Expr, error) {
		if expr.InvokeOf(x) == nil {
			return x, nil
		}
		call := x.(*expr.Call)
		r, target := b.Snapshot.Routine(catalog.ID(call.Invoke.Routine)), *call.Invoke
		if r == nil {
			return nil, errNoRoutine(catalog.ID(target.Routine))
		}
		target.Name = r.Name
		return b.invokeOrInline(r, expr.NewInvoke(&target, traitsOf(r), call.Args, 0), false), nil
	})
}

// expandForJob inlines the calls in an expression that a schema change evaluates for the existing rows,
// and checks that the current user may execute their functions.
func (b *binder) expandForJob(e expr.Expr) (expr.Expr, error) {
	own := newBinder(b.Context, "")
	e, err := own.withCurrentRoutines(e)
	if err == nil && b.Privileges != nil {
		err = own.checkNeeds()
	}
	return e, err
}

// loadStored decodes a stored expression that the statement evaluates.
func (b *binder) loadStored(s *catalog.Expr) (e expr.Expr, err error) {
	if e, err = decodeStored(s); err == nil {
		e, err = b.withCurrentRoutines(e)
	}
	b.needCalls(e)
	return e, err
}

// toExpandedExpr is toStoredExpr for an index or a generated column, which shards evaluate. It stores the
// bodies of user-defined functions in place of their calls. what names the expression in errors.
func (b *binder) toExpandedExpr(x expr.Expr, e ast.Expr, what string) (*catalog.Expr, error) {
	stored := b.toStoredExpr(x, e)
	if !expr.HasInvoke(x) {
		return stored, nil
	}
	expanded, err := b.withCurrentRoutines(x)
	if err != nil {
		return nil, err
	}
	if !isRepeatable(expanded) {
		return nil, b.unsupportedError(startOffset(e), "a user-defined function in %s must be a single expression of immutable built-in functions", what).
			WithHint("Write the function in SQL as SELECT expression, or store its result in a column that a trigger maintains.")
	}
	stored.Written, stored.Bound = stored.Bound, expr.Append(nil, expanded)
	return stored, nil
}

// checkExpansionsUnchanged refuses a new version of a function that would compute other values than those
// that an index or a generated column stores.
func (b *binder) checkExpansionsUnchanged(r *catalog.Routine) error {
	changed := *b.Context
	changed.Snapshot = catalog.Edit(b.Snapshot).Put(catalog.Routines.Put(r)).Snapshot(b.Snapshot.Version)
	before, after := newBinder(b.Context, ""), newBinder(&changed, "")
	expansion := func(in *binder, stored *catalog.Expr) []byte {
		x, err := in.loadStored(&catalog.Expr{Bound: stored.Written})
		if err != nil || !isRepeatable(x) {
			return nil
		}
		return expr.Append(nil, x)
	}
	differs := func(stored *catalog.Expr) bool {
		return stored != nil && stored.Written != nil && !bytes.Equal(expansion(before, stored), expansion(after, stored))
	}
	for _, u := range usertype.AllCalls(b.Snapshot) {
		if u.Column != nil && differs(u.Column.Generated) ||
			u.Index != nil && (differs(u.Index.Where) || slices.ContainsFunc(u.Index.Parts, func(p catalog.IndexPart) bool { return differs(p.Expr) })) {
			return b.errorf(-1, dberr.DependentObjectsStillExist, "cannot change what function %s computes because %s stores its results", b.displayRoutine(r), &u).
				WithHint("Drop %s first, and create it again afterwards.", &u)
		}
	}
	return nil
}

// CheckExistingRows plans the validation of a CHECK constraint that shards cannot evaluate. Row policies
// do not apply.
func CheckExistingRows(c *Context, table *catalog.Collection, check *catalog.Check) (*physical.Prepared, error) {
	b, p := newBinder(c, ""), &physical.Prepared{}
	scan := b.newScan(table)
	b.addDependency(table)
	x, err := b.loadOverScan(&check.Expr, scan)
	if err != nil {
		return nil, err
	}
	if err := b.planResult(p, &logical.Project{Input: b.opt.Filter(scan, []expr.Expr{&expr.Not{X: x}})}); err != nil {
		return nil, err
	}
	violation := dberr.New(dberr.CheckViolation, "check constraint \"%s\" of relation \"%s\" is violated by some row", check.Name, table.Name).On(table.Schema, table.Name)
	violation.Constraint = check.Name
	p.Root, p.Columns, p.Counted = &physical.CheckRows{Input: p.Root, Violation: violation}, nil, false
	return b.finishPlan(p)
}

// FillColumn plans to give the existing rows their values in a new column, if shards cannot compute those.
// Row policies do not apply, and triggers do not fire.
func FillColumn(c *Context, table *catalog.Collection, column string, fill *catalog.Fill) (*physical.Prepared, error) {
	b, p := newBinder(c, ""), &physical.Prepared{}
	w := &writeState{coll: table, scan: b.newScan(table), s: &scope{}, direct: true}
	if w.in = w.scan; table.HiddenKey {
		w.scan.RowKey = b.opt.NewColumn("", int8Type).ID
	}
	b.addDependency(table)
	b.requirePrivilege(b.newRelationUse(table), 0)
	x, err := b.storedDefault(&catalog.Expr{Bound: fill.Bound})
	if err == nil {
		err = b.planRewrite(p, b.opt.NewLowerer(p), w, []assignment{{col: table.ColumnNamed(column), x: x}}, nil)
	}
	if err != nil {
		return nil, err
	}
	return b.finishPlan(p)
}

// loadOverScan returns a stored expression in terms of the columns of a scan.
func (b *binder) loadOverScan(stored *catalog.Expr, scan *logical.Scan) (expr.Expr, error) {
	x, err := b.loadStored(stored)
	ids := map[int]int{}
	for _, c := range scan.Out {
		ids[int(c.Attr)] = c.ID
	}
	return expr.MapColumns(x, func(attr int) int { return ids[attr] }), err
}
