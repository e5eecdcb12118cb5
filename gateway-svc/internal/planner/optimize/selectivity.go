package optimize

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/stats"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// Default estimates, used when there are no statistics.
const (
	defaultRows        = 100_000 // rows in a table
	defaultDistinct    = 1000    // distinct values in a column
	defaultElements    = 10      // elements in an array
	defaultSelectivity = 0.3     // selectivity of an arbitrary condition
	boundSelectivity   = 0.1     // selectivity of one range bound; two bounds give its square
)

// origin identifies the table column from which a column of the statement takes its values.
type origin struct {
	coll *catalog.Collection
	attr uint32
}

// tableStats returns a collection's statistics, which may be nil, and its estimated number of rows.
func (lo *Lowerer) tableStats(c *catalog.Collection) (*stats.Table, float64) {
	if lo.opt.Stats != nil {
		if t := lo.opt.Stats(c); t != nil {
			return t, max(1, t.Rows)
		}
	}
	return nil, defaultRows
}

// distribution describes the distribution of the values of an expression.
type distribution struct {
	column         *stats.Column // nil if there are no statistics
	distinct, rows float64       // 0 if the expression is not a table column
}

func (lo *Lowerer) distributionOf(x expr.Expr) (s distribution) {
	c, ok := StripRelabel(x).(*expr.Column)
	if !ok {
		return s
	}
	o, ok := lo.opt.memo().origins[c.Index]
	if !ok {
		return s
	}
	t, rows := lo.tableStats(o.coll)
	s = distribution{distinct: min(rows, defaultDistinct), rows: rows}
	if t != nil {
		s.column = t.Column(o.attr)
	}
	key := []uint32{o.attr}
	if slices.Equal(o.coll.PrimaryKey, key) || slices.ContainsFunc(o.coll.Indexes, func(x catalog.Index) bool { return slices.Equal(x.Referable(), key) }) {
		s.distinct = rows
	} else if s.column != nil {
		s.distinct = max(1, s.column.Distinct)
	}
	return s
}

// known is a value that is available at planning time: a constant or a parameter.
type known struct {
	constant value.Value
	param    int // 1-based parameter number, or 0 for a constant
}

func (k known) isParam() bool { return k.param > 0 }

// valueFor returns the value, or NULL if it is not available.
func (k known) valueFor(params []value.Value) value.Value {
	if k.param > 0 && k.param <= len(params) {
		return params[k.param-1]
	}
	return k.constant
}

func knownValue(x expr.Expr) (known, bool) {
	if x == nil {
		return known{}, false
	}
	if c, ok := x.(*expr.Cast); ok && logical.IsWideningCast(c) {
		x = c.X
	}
	x, _ = expr.Fold(x) // an error is reported later, when x is lowered
	switch x := x.(type) {
	case *expr.Const:
		return known{constant: x.Value}, true
	case *expr.Param:
		return known{param: x.Index + 1}, true
	}
	return known{}, false
}

// maxKnown is the maximum length of a list whose values are examined individually.
const maxKnown = 32

// knownValues returns the values that a term compares with. It returns nil unless all of them are
// known.
func knownValues(t *term) (all []known) {
	if len(t.list) > maxKnown {
		return nil
	}
	for _, x := range t.values() {
		k, ok := knownValue(x)
		if !ok {
			return nil
		}
		all = append(all, k)
	}
	return all
}

// estimateSelectivity estimates the fraction of rows that satisfy conditions on the columns in own.
func (lo *Lowerer) estimateSelectivity(conds []expr.Expr, own logical.ColumnSet) float64 {
	terms := lo.extractTerms(conds, own)
	all, done := make([]*term, len(terms)), make([]bool, len(conds))
	for i := range terms {
		all[i], done[terms[i].cond] = &terms[i], true
	}
	share := lo.termSelectivity(all)
	for i, c := range conds {
		if !done[i] {
			share *= lo.otherSelectivity(c, own)
		}
	}
	return share
}

// otherSelectivity estimates the selectivity of a condition that is not a term.
func (lo *Lowerer) otherSelectivity(c expr.Expr, own logical.ColumnSet) float64 {
	switch c := c.(type) {
	case *expr.Or:
		sum := 0.0
		for _, side := range c.Args {
			sum += lo.estimateSelectivity(logical.Conjuncts(nil, side), own)
		}
		return min(1, sum)
	case *expr.Not:
		return 1 - lo.estimateSelectivity(logical.Conjuncts(nil, c.X), own)
	case *expr.IsNull:
		if s := lo.distributionOf(c.X); s.column != nil && !c.Negate {
			return s.column.Nulls
		}
	case *expr.Call:
		if expr.Comparison(c.Func) == expr.NE {
			return 1 - boundSelectivity
		}
	}
	if !lo.opt.UsesAny(c, own) {
		return 1
	}
	return defaultSelectivity
}

// termSelectivity estimates the selectivity of terms. It assumes that columns are independent.
func (lo *Lowerer) termSelectivity(terms []*term) float64 {
	share := 1.0
	for terms = slices.Clone(terms); len(terms) > 0; {
		var about []term
		of := terms[0].of
		terms = slices.DeleteFunc(terms, func(t *term) bool {
			same := logical.SameExpr(t.of, of)
			if same {
				about = append(about, *t)
			}
			return same
		})
		share *= lo.columnSelectivity(about, of)
	}
	return share
}

// A cached plan suits new parameter values if the terms on a column select at most guardFactor
// times more or fewer rows than it was planned for. Row counts below fewRows are treated as equal.
const (
	guardFactor = 8
	fewRows     = 16
)

// columnSelectivity estimates the selectivity of the terms that are on the column of.
func (lo *Lowerer) columnSelectivity(terms []term, of expr.Expr) float64 {
	s := lo.distributionOf(of)
	var f func([]value.Value) float64
	var vals []known
	t, low, high := valuesOf(terms, of), findTerm(terms, of, isLowerBound), findTerm(terms, of, isUpperBound)
	switch {
	case t != nil:
		f, vals = s.equalitySelectivity(t)
	case low != nil || high != nil:
		if t = low; t == nil {
			t = high
		}
		f, vals = s.rangeSelectivity(low, high)
	case s.column != nil && findTerm(terms, of, isNotNull) != nil:
		return 1 - s.column.Nulls
	default:
		return 1
	}
	share := f(lo.opt.Params)
	if slices.ContainsFunc(vals, known.isParam) {
		was := max(fewRows, share*s.rows)
		lo.addGuard(t, s.column, func(params []value.Value) bool {
			now := max(fewRows, f(params)*s.rows)
			return now <= was*guardFactor && was <= now*guardFactor
		})
	}
	return share
}

// equalitySelectivity returns a function that computes the selectivity of an equality term from the parameters,
// and the values on which the selectivity depends.
func (s distribution) equalitySelectivity(t *term) (func([]value.Value) float64, []known) {
	each, n := 1.0/defaultDistinct, float64(max(1, len(t.list)))
	if s.distinct > 0 {
		each = 1 / s.distinct
	}
	if t.array != nil {
		array, _ := knownValue(t.array)
		return func(params []value.Value) float64 { return min(1, estimateArrayLength(array.valueFor(params))*each) }, []known{array}
	}
	vals := knownValues(t)
	if s.column == nil || vals == nil || s.distinct == s.rows {
		return func([]value.Value) float64 { return min(1, n*each) }, nil
	}
	return func(params []value.Value) (sum float64) {
		for _, k := range vals {
			if v := k.valueFor(params); v.IsNull() {
				sum += each
			} else {
				sum += s.column.Equal(v)
			}
		}
		return min(1, sum)
	}, vals
}

func estimateArrayLength(array value.Value) float64 {
	if array.IsNull() {
		return defaultElements
	}
	return float64(value.ArrayLen(array))
}

// rangeSelectivity is like equal for a range. One of the bounds may be nil.
func (s distribution) rangeSelectivity(low, high *term) (func([]value.Value) float64, []known) {
	guess, bounds := 1.0, make([]known, 2)
	for i, t := range []*term{low, high} {
		if t == nil {
			continue
		}
		if guess *= boundSelectivity; s.column != nil {
			bounds[i], _ = knownValue(t.x)
		}
	}
	return func(params []value.Value) float64 {
		from, to := bounds[0].valueFor(params), bounds[1].valueFor(params)
		if low != nil && from.IsNull() || high != nil && to.IsNull() {
			return guess
		}
		share := 1 - s.column.Nulls
		if high != nil {
			share = s.fractionBelow(to, high.op == expr.LE)
		}
		if low != nil {
			share -= s.fractionBelow(from, low.op == expr.GT)
		}
		return min(1, max(share, 1/s.rows))
	}, bounds
}

func (s distribution) fractionBelow(v value.Value, orEqual bool) float64 {
	if orEqual {
		return s.column.Below(v) + s.column.Equal(v)
	}
	return s.column.Below(v)
}

// maxGuards limits the number of guards that each execution of a cached plan checks.
const maxGuards = 16

// addGuard records the parameter values for which the plan is efficient. It adds at most one guard for
// each pair of t and about.
func (lo *Lowerer) addGuard(t *term, about any, holds func([]value.Value) bool) {
	key, m := [3]any{t.values()[0], t.array, about}, lo.opt.memo()
	if m.guarded[key] || len(m.guarded) >= maxGuards {
		return
	}
	if m.guarded[key] = true; lo.opt.Params == nil {
		holds = func([]value.Value) bool { return false }
	}
	lo.Plan.Guards = append(lo.Plan.Guards, physical.Guard{Holds: holds})
}
