package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/planner/optimize"
	"nodedb.internal/gateway-svc/internal/viewdef"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

func isBarrier(view *catalog.Collection) bool {
	on, _ := value.Parse(boolType, viewdef.Option(view.View, "security_barrier"), nil)
	return on.IsTrue()
}

// guardByBarriers returns the conjuncts of cond, a condition of a write to c through views. above
// is the number of those views that are below the condition. The conjuncts are wrapped so that they
// are never evaluated for a row that a security barrier hides, wherever the optimizer moves them.
func (b *binder) guardByBarriers(c *catalog.Collection, row scopeItem, above int, cond expr.Expr) ([]expr.Expr, error) {
	conds, t := logical.Conjuncts(nil, cond), b.viewChains[c]
	for above > 0 && !isBarrier(t.views[len(t.views)-above]) {
		above--
	}
	for i, x := range conds {
		if above == 0 || isLeakproofEquality(x) {
			continue
		}
		shown, err := b.exposeViewColumns(c, new(row)) // bind the conditions again, because a subquery can appear only once in a plan
		if err != nil {
			return nil, err
		}
		for _, visible := range slices.Backward(shown[:above]) {
			if visible != nil {
				conds[i] = &expr.Case{Whens: []expr.When{{Cond: visible, Then: conds[i]}}, Else: &expr.Const{Typ: boolType}, Typ: boolType}
			}
		}
	}
	return conds, nil
}

// isLeakproofEquality reports whether x is an equality that applies no computation to a column, so
// that no error can reveal a row.
func isLeakproofEquality(x expr.Expr) bool {
	bare := func(x expr.Expr) bool {
		_, column := optimize.StripRelabel(x).(*expr.Column)
		fixed := !logical.HasSubquery(x) && !expr.IsVolatile(x)
		expr.Columns(x, func(*expr.Column) { fixed = false })
		return column || fixed
	}
	l, r, ok := optimize.EqualityOperands(x)
	return ok && bare(l) && bare(r)
}
