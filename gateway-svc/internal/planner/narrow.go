package planner

import (
	"slices"

	"nodedb.internal/services/sql/expr"
)

// narrow returns r with more conditions, as far down as they may go. r stays as it is.
func (b *binder) narrow(r rel, conds []expr.Expr) rel {
	if len(conds) == 0 {
		return r
	}
	var up []expr.Expr
	// sink returns in with the conditions that below puts into its terms; the others go up.
	sink := func(in rel, below func(expr.Expr) expr.Expr) rel {
		var down []expr.Expr
		for _, c := range conds {
			if x := below(c); x != nil && !hasSubquery(c) && !expr.IsVolatile(c) {
				down = append(down, x)
			} else {
				up = append(up, c)
			}
		}
		return b.narrow(in, down)
	}
	switch x := r.(type) {
	case *scanRel:
		s := *x
		s.conds = slices.Concat(s.conds, conds)
		return &s
	case *virtualRel:
		v := *x
		v.conds = slices.DeleteFunc(slices.Concat(v.conds, conds), b.isProbe)
		return &v
	case *cteRel:
		if x.cte.transparent() {
			return b.narrow(inlined(x), conds)
		}
		up = conds
	case *filterRel:
		f := *x
		f.in, r = sink(f.in, ifHarmless), &f
	case *projectRel:
		p := *x
		p.in, r = sink(p.in, p.below), &p
	case *groupRel:
		g := *x
		g.in, r = sink(g.in, g.below), &g
	case *topRel:
		t := *x
		t.in, r = sink(t.in, t.below), &t
	case *sortRel:
		s := *x
		s.in, r = sink(s.in, ifHarmless), &s
	case *distinctRel:
		d := *x
		if d.on == nil {
			d.in, r = sink(d.in, ifHarmless), &d
		} else {
			d.in, r = sink(d.in, (&topRel{in: x, by: d.on}).below), &d
		}
	case *windowRel:
		w := *x
		w.in, r = sink(w.in, (&topRel{in: x, by: w.by}).below), &w
	case *setRel:
		s := *x
		conds = slices.DeleteFunc(slices.Clone(conds), b.isProbe) // one side may find nothing by them
		s.l = sink(s.l, s.below(s.l))
		up = nil // both sides take the same
		s.r, r = sink(s.r, s.below(s.r)), &s
	default:
		if isBlock(r) {
			return &filterRel{in: r, conds: conds}
		}
		up = conds
	}
	if up = slices.DeleteFunc(slices.Clone(up), b.isProbe); len(up) == 0 {
		return r
	}
	return &filterRel{in: r, conds: up, planned: true}
}

func ifHarmless(c expr.Expr) expr.Expr {
	if harmless(c) {
		return c
	}
	return nil
}

// replace puts expressions in the place of those columns for which by has one.
func replace(x expr.Expr, by func(id int) expr.Expr) expr.Expr {
	x, _ = expr.Rewrite(x, func(x expr.Expr) (expr.Expr, error) {
		if c, ok := x.(*expr.Column); ok {
			if y := by(c.Index); y != nil {
				return y, nil
			}
		}
		return x, nil
	})
	return x
}

// madeOf returns x with the columns out replaced by the expressions that they are made of; nil if
// one has none, or none that may be computed again.
func madeOf(x expr.Expr, out []relCol, exprs []expr.Expr) expr.Expr {
	ok := true
	made := replace(x, func(id int) expr.Expr {
		i := slices.IndexFunc(out, func(c relCol) bool { return c.id == id })
		if i < 0 {
			return nil
		}
		if ok = ok && i < len(exprs) && repeatable(exprs[i]); !ok {
			return nil
		}
		return exprs[i]
	})
	if !ok || swollen(x, made) {
		return nil
	}
	return made
}

// maxGrowth is how many nodes an expression may gain from one projection. Without a limit it
// doubles with each that names a column twice.
const maxGrowth = 4096

// swollen reports whether x has grown too much by getting expressions in the place of its columns.
func swollen(x, made expr.Expr) bool {
	room := maxGrowth
	expr.Walk(x, func(expr.Expr) bool { room++; return true })
	expr.Walk(made, func(expr.Expr) bool { room--; return room >= 0 })
	return room < 0
}

// below returns an expression as it reads below the projection; nil if it cannot go there.
func (r *projectRel) below(x expr.Expr) expr.Expr {
	if _, one := r.in.(oneRel); one || hasSubquery(x) {
		return nil
	}
	return madeOf(x, r.out, r.exprs)
}

// below returns a condition that leaves out whole groups as it reads for their rows.
func (r *groupRel) below(c expr.Expr) expr.Expr {
	if len(r.by) == 0 || r.sets != nil || !harmless(c) {
		return nil
	}
	return madeOf(c, r.out, r.by)
}

// below returns what puts a condition into the terms of one side.
func (r *setRel) below(side rel) func(expr.Expr) expr.Expr {
	cols := keep(side, side.cols()).(*projectRel).exprs
	return func(c expr.Expr) expr.Expr {
		if !harmless(c) {
			return nil
		}
		return madeOf(c, r.out, cols)
	}
}

// below returns a condition if it leaves out whole groups.
func (r *topRel) below(c expr.Expr) expr.Expr {
	own, ok := colsOf(r), harmless(c)
	expr.Walk(c, func(x expr.Expr) bool {
		if containsExpr(r.by, x) {
			return false
		}
		col, is := x.(*expr.Column)
		ok = ok && !(is && own.has(col.Index))
		return ok
	})
	if !ok {
		return nil
	}
	return c
}

// harmless reports whether an expression fails for no row, and says the same of equal values: it
// may be computed for rows that the statement does not ask for.
func harmless(x expr.Expr) bool {
	ok := true
	expr.Walk(x, func(x expr.Expr) bool {
		switch x := x.(type) {
		case *expr.Column, *expr.Const, *expr.Param, *expr.And, *expr.Or, *expr.Not, *expr.IsNull, *expr.IsBool,
			*expr.IsDistinct, *expr.In, *expr.Coalesce, *expr.Case, *expr.RowCtor:
		case *expr.Quantified:
			ok = ok && expr.Comparison(x.Op) != expr.NoCompare
		case *expr.Call:
			ok = ok && (expr.Comparison(x.Func) != expr.NoCompare || plainValue(x))
		case *expr.Cast:
			ok = ok && (widens(x) || plainValue(x))
		default:
			ok = ok && plainValue(x)
		}
		return ok
	})
	return ok
}

// widens reports whether a cast keeps every value as it is.
func widens(c *expr.Cast) bool {
	return (c.To == int8Type || c.To == textType) && keyable(c.To, c.X.Type())
}

// plainValue reports whether x has one value for the whole statement.
func plainValue(x expr.Expr) bool { return x != nil && !hasColumns(x) && !expr.IsVolatile(x) }

// neverNull reports whether x is a column of r that has no NULLs.
func neverNull(r rel, x expr.Expr) bool {
	switch r := r.(type) {
	case *projectRel:
		x = r.below(x)
		return x != nil && neverNull(r.in, x)
	case *scanRel:
		col, ok := stripRelabel(x).(*expr.Column)
		return ok && slices.ContainsFunc(r.out, func(c relCol) bool {
			return c.id == col.Index && (r.coll.IsKey(c.attr) || r.coll.Column(c.attr).NotNull)
		})
	}
	return false
}
