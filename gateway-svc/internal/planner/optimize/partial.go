package optimize

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// indexCoversScan reports whether an index has entries for all rows that the scan needs. A partial
// index does if each conjunct of its predicate is a condition of the scan or is implied by one. The
// guards describe the parameter values for which the implications hold.
func (lo *Lowerer) indexCoversScan(r *logical.Scan, ix *catalog.Index, terms []term) (guards []physical.Guard, ok bool) {
	if ix.Where == nil {
		return nil, true
	}
	w, err := lo.decodeStoredExpr(r, ix.Where)
	if err != nil {
		return nil, false
	}
	for _, c := range logical.Conjuncts(nil, w) {
		if logical.ContainsExpr(r.Conds, c) {
			continue
		}
		wants := lo.extractTerms([]expr.Expr{c}, logical.ColumnsOf(r))
		if len(wants) == 0 {
			return nil, false
		}
		follows := findTerm(terms, wants[0].of, func(have *term) bool {
			holds, varies := implicationTest(have, &wants[0])
			ok := holds(lo.opt.Params)
			switch {
			case varies && ok:
				guards = append(guards, physical.Guard{Holds: holds, Exact: true})
			case varies: // parameter values that can use the index deserve a new plan
				lo.addGuard(have, ix, func(params []value.Value) bool { return !holds(params) })
			}
			return ok
		})
		if follows == nil {
			return nil, false
		}
	}
	return guards, true
}

// implicationTest returns a function that reports whether the term have implies the term want, which is
// on the same column. varies reports whether the answer depends on parameters.
func implicationTest(have, want *term) (holds func(params []value.Value) bool, varies bool) {
	if isNotNull(want) { // every term implies IS NOT NULL
		return func([]value.Value) bool { return true }, false
	}
	has, wants := knownValues(have), knownValues(want)
	if has == nil || wants == nil || !(isEquality(have) || isLowerBound(have) && isLowerBound(want) || isUpperBound(have) && isUpperBound(want)) {
		return func([]value.Value) bool { return false }, false
	}
	op, open := want.op, have.op == expr.LT || have.op == expr.GT
	return func(params []value.Value) bool {
		for _, h := range has {
			v := h.valueFor(params)
			passes := func(w known) bool {
				if w.constant.IsNull() {
					return false
				}
				switch c := value.Compare(v, w.constant); {
				case c < 0:
					return op == expr.LT || op == expr.LE
				case c > 0:
					return op == expr.GT || op == expr.GE
				}
				return open || op != expr.LT && op != expr.GT
			}
			if v.IsNull() || !slices.ContainsFunc(wants, passes) {
				return false
			}
		}
		return true
	}, slices.ContainsFunc(has, known.isParam)
}
