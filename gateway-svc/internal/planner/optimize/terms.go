package optimize

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// term is a condition that an index can use to find rows. Its operand, of, is a column of the scan
// or an expression that may be indexed.
type term struct {
	cond  int // index of the condition
	of    expr.Expr
	op    expr.CompareOp // NoCompare stands for IS NOT NULL
	x     expr.Expr      // the value that the operand is compared with
	list  []expr.Expr    // the values of IN
	array expr.Expr      // the array of = ANY
	probe probe          // the lookup key for which x is the placeholder
}

// extractTerms extracts the terms from conditions. own holds the columns of the scan.
func (lo *Lowerer) extractTerms(conds []expr.Expr, own logical.ColumnSet) []term {
	var out []term
	foreign := func(e expr.Expr) bool { return !lo.opt.UsesAny(e, own) }
	for i, c := range conds {
		if expr.IsVolatile(c) {
			continue
		}
		switch c := c.(type) {
		case *expr.Call:
			op := expr.Comparison(c.Func)
			if op == expr.NoCompare || op == expr.NE || len(c.Args) != 2 {
				continue
			}
			l, r := c.Args[0], c.Args[1]
			switch {
			case lo.opt.UsesAny(l, own) && foreign(r) && logical.IsKeyComparable(StripRelabel(l).Type(), r.Type()):
				out = append(out, term{cond: i, of: StripRelabel(l), op: op, x: r, probe: lo.opt.probeOf(r)})
			case lo.opt.UsesAny(r, own) && foreign(l) && logical.IsKeyComparable(StripRelabel(r).Type(), l.Type()):
				out = append(out, term{cond: i, of: StripRelabel(r), op: commuteComparison(op), x: l})
			}
		case *expr.In:
			if c.Negate || expr.Comparison(c.Eq) != expr.EQ || !lo.opt.UsesAny(c.X, own) {
				continue
			}
			ok := true
			of := StripRelabel(c.X)
			for _, x := range c.List {
				ok = ok && foreign(x) && logical.IsKeyComparable(of.Type(), x.Type())
			}
			if ok {
				out = append(out, term{cond: i, of: of, op: expr.EQ, list: c.List})
			}
		case *expr.Quantified:
			of := StripRelabel(c.X)
			if c.All || expr.Comparison(c.Op) != expr.EQ || !lo.opt.UsesAny(c.X, own) || !foreign(c.Array) {
				continue
			}
			if logical.IsKeyComparable(of.Type(), value.Of(c.Array.Type().Elem)) {
				out = append(out, term{cond: i, of: of, op: expr.EQ, array: c.Array})
			}
		case *expr.Or:
			if t := lo.listOf(c, own); t != nil {
				t.cond = i
				out = append(out, *t)
			}
		case *expr.IsNull:
			if c.Negate && c.X.Type().Kind != value.Record && lo.opt.UsesAny(c.X, own) {
				out = append(out, term{cond: i, of: StripRelabel(c.X), op: expr.NoCompare})
			}
		case *expr.Column:
			if c.Typ.Kind == value.Bool && own.Has(c.Index) {
				out = append(out, term{cond: i, of: c, op: expr.EQ, x: &expr.Const{Value: value.NewBool(true), Typ: value.Of(value.Bool)}})
			}
		}
	}
	return out
}

// listOf converts a = 1 OR a = 2 to a term with a list of values. It returns nil if the condition
// has another form.
func (lo *Lowerer) listOf(or *expr.Or, own logical.ColumnSet) *term {
	out := &term{op: expr.EQ}
	for _, a := range or.Args {
		ts := lo.extractTerms([]expr.Expr{a}, own)
		if len(ts) != 1 || ts[0].op != expr.EQ || ts[0].array != nil {
			return nil
		}
		t := &ts[0]
		if out.of != nil && !logical.SameExpr(out.of, t.of) {
			return nil
		}
		out.of = t.of
		if t.x != nil {
			out.list = append(out.list, t.x)
		}
		out.list = append(out.list, t.list...)
	}
	return out
}

func commuteComparison(op expr.CompareOp) expr.CompareOp {
	switch op {
	case expr.LT:
		return expr.GT
	case expr.LE:
		return expr.GE
	case expr.GT:
		return expr.LT
	case expr.GE:
		return expr.LE
	}
	return op
}

// StripRelabel removes a cast from varchar to text, which does not change the value.
func StripRelabel(e expr.Expr) expr.Expr {
	if c, ok := e.(*expr.Cast); ok && c.To.Kind == value.Text && c.To.Mod == 0 && c.X.Type().Kind == value.Varchar {
		return c.X
	}
	return e
}

func findTerm(terms []term, of expr.Expr, want func(*term) bool) *term {
	if of == nil {
		return nil
	}
	for i := range terms {
		if want(&terms[i]) && logical.SameExpr(terms[i].of, of) {
			return &terms[i]
		}
	}
	return nil
}

func isSingleValue(t *term) bool { return t.op == expr.EQ && t.x != nil && t.probe.Lookup == nil }
func isEquality(t *term) bool    { return t.op == expr.EQ }
func isLowerBound(t *term) bool  { return t.op == expr.GT || t.op == expr.GE }
func isUpperBound(t *term) bool  { return t.op == expr.LT || t.op == expr.LE }
func isMultiValue(t *term) bool  { return isEquality(t) && !isSingleValue(t) }
func isNotNull(t *term) bool     { return t.op == expr.NoCompare }

// valuesOf returns an equality term on a column, preferring one with a single value. It returns nil
// if there is none.
func valuesOf(terms []term, of expr.Expr) *term {
	if t := findTerm(terms, of, isSingleValue); t != nil {
		return t
	}
	return findTerm(terms, of, isEquality)
}

// values returns the term's list of values, or its single value.
func (t *term) values() []expr.Expr {
	if t.list != nil {
		return t.list
	}
	return []expr.Expr{t.x}
}

// applyTo returns the term's condition applied to another expression. It returns nil if there is no
// suitable comparison operator.
func (t *term) applyTo(of expr.Expr) expr.Expr {
	var typ value.Type
	if t.array != nil {
		typ = t.array.Type().ElemType().Bare()
	} else {
		typ = t.values()[0].Type()
	}
	op, ok := expr.CompareFunc(t.op, of.Type(), typ)
	switch {
	case !ok || slices.ContainsFunc(t.list, func(x expr.Expr) bool { return x.Type().Kind != typ.Kind }):
		return nil
	case t.array != nil:
		return &expr.Quantified{X: of, Op: op, Array: t.array}
	case t.list != nil:
		return &expr.In{X: of, List: t.list, Eq: op}
	}
	return &expr.Call{Func: op, Args: []expr.Expr{of, t.x}, Typ: value.Of(value.Bool)}
}
