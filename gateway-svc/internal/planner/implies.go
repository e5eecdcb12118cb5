package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// Limits of a proof. A proof that exceeds one fails, which is always safe.
const (
	maxProofSteps = 100_000
	maxProofList  = 100 // longer IN lists are compared as a whole, as in PostgreSQL
)

// implies reports whether want is true for every row for which have is true. Both conditions are
// folded. It returns false whenever it cannot prove the implication.
func implies(have, want expr.Expr) bool {
	p := prover{steps: maxProofSteps}
	return p.proves(normalizeCondition(have), normalizeCondition(want))
}

type prover struct {
	steps int // how many are left
}

// proves takes AND and OR apart until single conditions are left.
func (p *prover) proves(have, want expr.Expr) bool {
	if p.steps--; p.steps < 0 {
		return false
	}
	from := func(h expr.Expr) bool { return p.proves(h, want) }
	to := func(w expr.Expr) bool { return p.proves(have, w) }
	if w, ok := want.(*expr.And); ok {
		return allOf(w.Args, to)
	}
	if h, ok := have.(*expr.Or); ok {
		return allOf(h.Args, from)
	}
	if w, ok := want.(*expr.Or); ok && slices.ContainsFunc(w.Args, to) {
		return true
	}
	if h, ok := have.(*expr.And); ok {
		return slices.ContainsFunc(h.Args, from)
	}
	if w, ok := want.(*expr.IsNull); ok && w.Negate && w.X.Type().Kind != value.Record && nullWith(have, w.X) {
		return true
	}
	return logical.SameExpr(have, want) || comparisonImplies(have, want)
}

func allOf(xs []expr.Expr, holds func(expr.Expr) bool) bool {
	return !slices.ContainsFunc(xs, func(x expr.Expr) bool { return !holds(x) })
}

// nullWith reports whether e is NULL whenever x is, because only strict operations lie between them.
func nullWith(e, x expr.Expr) bool {
	if logical.SameExpr(e, x) {
		return true
	}
	switch e := e.(type) {
	case *expr.Call:
		return expr.Lookup(e.Func).Strict && slices.ContainsFunc(e.Args, func(arg expr.Expr) bool { return nullWith(arg, x) })
	case *expr.Cast:
		return nullWith(e.X, x)
	case *expr.Not:
		return nullWith(e.X, x)
	case *expr.In:
		return nullWith(e.X, x)
	}
	return false
}

// outcomes is a set of the possible results of comparing a value with a constant.
type outcomes uint8

const (
	isLess outcomes = 1 << iota
	isEqual
	isGreater
)

var outcomesOf = map[expr.CompareOp]outcomes{
	expr.LT: isLess, expr.LE: isLess | isEqual, expr.EQ: isEqual, expr.NE: isLess | isGreater, expr.GE: isEqual | isGreater, expr.GT: isGreater,
}

// constantComparison takes apart a comparison of x with a constant that is not NULL. The comparison is
// true for the outcomes that it returns; there are none if e has another form.
func constantComparison(e expr.Expr) (x expr.Expr, accepts outcomes, constant value.Value) {
	c, ok := e.(*expr.Call)
	if !ok || len(c.Args) != 2 {
		return nil, 0, constant
	}
	accepts = outcomesOf[expr.Comparison(c.Func)]
	if k, ok := c.Args[1].(*expr.Const); ok && !k.Value.IsNull() {
		return c.Args[0], accepts, k.Value
	}
	if k, ok := c.Args[0].(*expr.Const); ok && !k.Value.IsNull() {
		return c.Args[1], accepts&isEqual | accepts&isLess<<2 | accepts&isGreater>>2, k.Value
	}
	return nil, 0, constant
}

// comparisonImplies proves one comparison with a constant from another one of the same expression.
func comparisonImplies(have, want expr.Expr) bool {
	x, has, h := constantComparison(have)
	y, wants, w := constantComparison(want)
	if has == 0 || wants == 0 || !logical.SameExpr(x, y) || !logical.IsKeyComparable(h.Type(), w.Type()) || !logical.IsKeyComparable(x.Type(), h.Type()) {
		return false
	}
	possible := isLess | isEqual | isGreater // for x compared with w
	switch order := value.Compare(h, w); {
	case order == 0:
		possible = has
	case order < 0 && has&isGreater == 0:
		possible = isLess
	case order > 0 && has&isLess == 0:
		possible = isGreater
	}
	return possible&^wants == 0
}

// normalizeCondition rewrites forms of a condition that mean the same to one of them. Lists become AND
// and OR, and a comparison of a boolean with a constant becomes the boolean or its negation.
func normalizeCondition(e expr.Expr) expr.Expr {
	e, _ = expr.Rewrite(e, func(e expr.Expr) (expr.Expr, error) {
		switch e := e.(type) {
		case *expr.In:
			if len(e.List) <= maxProofList {
				return expandList(e.X, e.Eq, e.List, false, e.Negate), nil
			}
		case *expr.Quantified:
			if list := constantElements(e.Array); list != nil && len(list) <= maxProofList {
				return expandList(e.X, e.Op, list, e.All, false), nil
			}
		case *expr.Not:
			return negateCondition(e.X), nil
		}
		switch x, accepts, k := constantComparison(e); {
		case accepts != isEqual && accepts != isLess|isGreater || k.Kind() != value.Bool:
			return e, nil
		case k.Bool() == (accepts == isEqual):
			return x, nil
		default:
			return negateCondition(x), nil
		}
	})
	return e
}

// constantElements returns the elements of a constant array, or nil if x is not one or is empty.
func constantElements(x expr.Expr) (list []expr.Expr) {
	if k, ok := x.(*expr.Const); ok && k.Typ.Kind == value.Array && !k.Value.IsNull() {
		for _, v := range value.ArrayElems(k.Value, nil) {
			list = append(list, &expr.Const{Value: v, Typ: k.Typ.ElemType()})
		}
	}
	return list
}

// expandList compares x with each element of list, and joins the comparisons with AND or OR.
func expandList(x expr.Expr, op expr.FuncID, list []expr.Expr, all, negate bool) expr.Expr {
	parts := make([]expr.Expr, len(list))
	for i, elem := range list {
		parts[i] = &expr.Call{Func: op, Args: []expr.Expr{x, elem}, Typ: boolType}
	}
	switch {
	case all:
		return &expr.And{Args: parts}
	case negate:
		return negateCondition(&expr.Or{Args: parts})
	}
	return &expr.Or{Args: parts}
}

var negatedComparisons = map[expr.CompareOp]expr.CompareOp{
	expr.LT: expr.GE, expr.LE: expr.GT, expr.EQ: expr.NE, expr.NE: expr.EQ, expr.GE: expr.LT, expr.GT: expr.LE,
}

// negateCondition returns NOT e, with the negation moved as far down as it goes.
func negateCondition(e expr.Expr) expr.Expr {
	each := func(args []expr.Expr) (negated []expr.Expr) {
		for _, x := range args {
			negated = append(negated, negateCondition(x))
		}
		return negated
	}
	switch e := e.(type) {
	case *expr.Not:
		return e.X
	case *expr.And:
		return &expr.Or{Args: each(e.Args)}
	case *expr.Or:
		return &expr.And{Args: each(e.Args)}
	case *expr.IsNull:
		if e.X.Type().Kind != value.Record { // a row can be neither NULL nor NOT NULL
			return &expr.IsNull{X: e.X, Negate: !e.Negate}
		}
	case *expr.Call:
		if op, ok := negatedComparisons[expr.Comparison(e.Func)]; ok {
			if f, ok := expr.CompareFunc(op, e.Args[0].Type(), e.Args[1].Type()); ok {
				return &expr.Call{Func: f, Args: e.Args, Typ: boolType}
			}
		}
	}
	return &expr.Not{X: e}
}
