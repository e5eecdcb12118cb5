package optimize

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// probe identifies one key of a lookup.
type probe struct {
	*logical.Lookup
	key int
}

// maxLookupOperators is the maximum number of operators in the right side of a lookup join. The limit
// exists because that side is planned twice.
const maxLookupOperators = 16

// workPerKey returns the estimated cost of looking up one key.
func workPerKey(l *logical.Lookup) float64 { return l.Estimate.Work + l.Estimate.Rows*keepCost }

var one = &expr.Const{Value: value.NewInt(value.Int8, 1), Typ: value.Of(value.Int8)}

// planLookup plans a lookup of r by keys. If first is set, one row per key is enough. It returns nil if
// no access path can use the keys.
func (lo *Lowerer) planLookup(r logical.Rel, keys []expr.Expr, first bool) *logical.Lookup {
	if size := 0; lo.opt.LookupKeys < 0 || !lo.opt.isRereadable(r, &size) {
		return nil
	}
	l := &logical.Lookup{Keys: keys}
	var probes []expr.Expr
	for i, key := range keys {
		c := lo.opt.NewColumn("", key.Type())
		lo.opt.memo().probes[c.ID] = probe{l, i}
		if x := (&term{op: expr.EQ, x: c.Ref()}).applyTo(key); x != nil {
			probes = append(probes, x)
		}
	}
	if l.Rel = lo.opt.withConds(r, probes); first {
		l.Rel = &logical.TopN{Input: l.Rel, By: keys, Count: one, Loose: true}
	}
	if l.Estimate = lo.estimate(l.Rel); !slices.Contains(l.Estimate.Lookups, l) {
		return nil
	}
	return l
}

// isRereadable reports whether r is small and can safely be read partially or any number of times.
func (opt *Optimizer) isRereadable(r logical.Rel, size *int) bool {
	if *size++; *size > maxLookupOperators {
		return false
	}
	below, ok := logical.Inputs(r), true
	switch r := r.(type) {
	case *logical.Scan:
		ok = r.Lock == plan.NoLock && r.Collection.Engine.Has(catalog.Lookups)
	case *logical.Lock, *logical.Limit, *logical.Source: // a limit or a source may return different rows each time
		ok = false
	case *logical.Traversal: // Its inputs do not count, because they are not planned again for each join order.
		below, ok = nil, !opt.CallsVolatile(r)
	case *logical.Distinct:
		ok = r.On == nil
	case *logical.CTERead:
		below, ok = []logical.Rel{r.CTE.Rel}, r.CTE.IsTransparent()
	}
	_ = logical.MapOwnExprs(r, func(x expr.Expr) (expr.Expr, error) {
		ok = ok && !expr.IsVolatile(x)
		expr.Walk(x, func(x expr.Expr) bool {
			if q, is := x.(*expr.Subquery); is {
				below = append(below, opt.Subqueries[q.ID].Rel)
			}
			return true
		})
		return x, nil
	})
	return ok && !slices.ContainsFunc(below, func(in logical.Rel) bool { return !opt.isRereadable(in, size) })
}

// probeOf returns the lookup key for which x is the placeholder, or the zero probe for any other
// expression.
func (opt *Optimizer) probeOf(x expr.Expr) probe {
	if c, ok := x.(*expr.Column); ok && opt.cache != nil {
		return opt.cache.probes[c.Index]
	}
	return probe{}
}

func (opt *Optimizer) isProbe(cond expr.Expr) bool {
	c, ok := cond.(*expr.Call)
	return ok && len(c.Args) == 2 && opt.probeOf(c.Args[1]).Lookup != nil
}
