package planner

import (
	"slices"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// lookup is the right side of a join, read by the keys of a batch of left rows. Each key is a
// condition on it, a probe, that sinks and spreads like any other: through projections, groups and
// joins. A probe only finds rows, and is dropped where no index takes it: the join judges them.
type lookup struct {
	keys []expr.Expr // of the right side
	rel  rel         // with the probes
	est  estimate    // for one key
	slot int         // where an execution has the batch's keys
}

// probe is one of a lookup's keys.
type probe struct {
	*lookup
	key int
}

// maxLookedUp is of how many rels a side may consist that is looked up: it is planned twice.
const maxLookedUp = 16

// work is what one key costs.
func (l *lookup) work() float64 { return l.est.work + l.est.rows*keepCost }

var one = &expr.Const{Value: value.NewInt(value.Int8, 1), Typ: int8Type}

// lookup returns the lookup of r by some keys, for which one row each may be enough; nil if they
// find no rows.
func (lo *lowerer) lookup(r rel, keys []expr.Expr, first bool) *lookup {
	if size := 0; lo.b.LookupKeys < 0 || !lo.b.rereadable(r, &size) {
		return nil
	}
	l := &lookup{keys: keys}
	var probes []expr.Expr
	for i, key := range keys {
		c := lo.b.newCol("", key.Type())
		lo.b.memo().probes[c.id] = probe{l, i}
		if x := (&term{op: expr.EQ, x: c.column()}).about(key); x != nil {
			probes = append(probes, x)
		}
	}
	if l.rel = lo.b.narrow(r, probes); first {
		l.rel = &topRel{in: l.rel, by: keys, count: one, loose: true}
	}
	if l.est = lo.estimate(l.rel); !slices.Contains(l.est.lookups, l) {
		return nil
	}
	return l
}

// rereadable reports whether r is small, and may be read any number of times, or in part.
func (b *binder) rereadable(r rel, size *int) bool {
	if *size++; *size > maxLookedUp {
		return false
	}
	below, ok := inputs(r), true
	switch r := r.(type) {
	case *scanRel:
		ok = r.free() || r.lock == plan.NoLock && r.coll.Engine.Has(catalog.Objects)
	case *lockRel, *limitRel: // a limit may leave other rows each time
		ok = false
	case *distinctRel:
		ok = r.on == nil
	case *cteRel:
		below, ok = []rel{r.cte.rel}, r.cte.transparent()
	}
	_ = mapOwn(r, func(x expr.Expr) (expr.Expr, error) {
		ok = ok && !expr.IsVolatile(x)
		expr.Walk(x, func(x expr.Expr) bool {
			if q, is := x.(*expr.Subquery); is {
				below = append(below, b.subs[q.ID].rel)
			}
			return true
		})
		return x, nil
	})
	return ok && !slices.ContainsFunc(below, func(in rel) bool { return !b.rereadable(in, size) })
}

// probeOf returns the key that an expression stands for; none if it is a value.
func (b *binder) probeOf(x expr.Expr) probe {
	if c, ok := x.(*expr.Column); ok && b.learnt != nil {
		return b.learnt.probes[c.Index]
	}
	return probe{}
}

func (b *binder) isProbe(cond expr.Expr) bool {
	c, ok := cond.(*expr.Call)
	return ok && len(c.Args) == 2 && b.probeOf(c.Args[1]).lookup != nil
}
