package planner

import (
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/trigger"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// foldOrFire decides how the triggers of an INSERT or UPDATE take effect. It returns either the values
// that they assign, in terms of the result of rows, or the triggers to fire. Both are nil if there are
// no triggers.
func (b *binder) foldOrFire(c *catalog.Collection, event catalog.TriggerEvents, assigned []uint32, rows func() trigger.Rows) (map[uint32]expr.Expr, *trigger.Set, error) {
	selected := trigger.Select(c, event, assigned, b.Replica)
	if selected == nil {
		return nil, nil, nil
	}
	f := &foldBinder{own: newBinder(new(*b.Context), ""), table: c, event: event, path: b.SearchPath}
	folded, ok := trigger.Fold(b.Snapshot, c, selected, rows(), f)
	if ok && (event == catalog.InsertEvent || !repeatsAssignedValues(c) || allRepeatable(folded)) && !f.own.callsOnce && !f.own.callsVolatile() {
		for _, n := range f.own.needs {
			b.findOrAddNeed(n)
		}
		return folded, nil, nil
	}
	s, err := b.triggersToFire(c, event, assigned)
	return nil, s, err
}

// repeatsAssignedValues reports whether an update by the shards may evaluate an assigned value again,
// for a generated column or a row policy.
func repeatsAssignedValues(c *catalog.Collection) bool {
	return c.RowSecurity || slices.ContainsFunc(c.Columns, func(col catalog.Column) bool { return col.Generated != nil })
}

func allRepeatable(values map[uint32]expr.Expr) bool {
	for _, x := range values {
		if !logical.IsRepeatable(x) {
			return false
		}
	}
	return true
}

// foldBinder implements trigger.Binder. It has a binder of its own, so that an attempt that fails
// leaves no trace in the statement's plan.
type foldBinder struct {
	own   *binder
	table *catalog.Collection
	event catalog.TriggerEvents
	path  []string // the session's search path
}

// BindExpr binds an expression that uses no variable except for OLD, NEW and TG_OP.
func (f *foldBinder) BindExpr(r *catalog.Routine, text string, e ast.Expr) expr.Expr {
	b := f.own
	b.text, b.near, b.runes, b.SearchPath = text, 0, 0, f.path
	for _, s := range r.Settings {
		if !strings.EqualFold(s.Name, "search_path") || b.PathOf == nil {
			return nil
		}
		b.SearchPath = b.PathOf(s.Value)
	}
	s := oldAndNewScope(f.table)
	for _, it := range s.items {
		it.byBareName = false
	}
	op := &expr.Const{Value: value.NewText(f.event.String()), Typ: textType}
	s.items = append(s.items, &scopeItem{byBareName: true, cols: []scopeCol{{name: "tg_op", typ: textType, merged: op}}})
	x, err := b.bindStorable(s, e, "a trigger function")
	if err != nil || r.Settings != nil && mayReadSearchPath(x) {
		return nil
	}
	return x
}

// mayReadSearchPath reports whether the value of x may depend on the search path when it is evaluated.
// It assumes so for everything that is not immutable and does not yield a date or a time.
func mayReadSearchPath(x expr.Expr) (may bool) {
	expr.Walk(x, func(x expr.Expr) bool {
		switch x.Type().Kind {
		case value.Date, value.Time, value.TimeTZ, value.Timestamp, value.Timestamptz:
			return true
		}
		switch x := x.(type) {
		case *expr.Call:
			may = may || expr.Lookup(x.Func).Volatility != expr.Immutable
		case *expr.Cast:
			may = may || expr.VolatilityOf(&expr.Cast{X: &expr.Column{Typ: x.X.Type()}, To: x.To}) != expr.Immutable
		}
		return !may
	})
	return may
}

func (f *foldBinder) Assign(col *catalog.Column, x expr.Expr) expr.Expr {
	x, err := f.own.coerceForAssignment(col, x, -1)
	if err == nil {
		x, err = f.own.withDomainChecks(col, x)
	}
	if err != nil {
		return nil
	}
	return x
}

func (f *foldBinder) UseCondition(x expr.Expr)      { f.own.useStoredCondition(x) }
func (f *foldBinder) IsRepeatable(x expr.Expr) bool { return logical.IsRepeatable(x) }
