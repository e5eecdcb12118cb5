package optimize

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
)

// AddUsedColumns adds to set the columns that e refers to, including those in its correlated
// subqueries.
func (opt *Optimizer) AddUsedColumns(set *logical.ColumnSet, e expr.Expr) {
	expr.Walk(e, func(x expr.Expr) bool {
		switch x := x.(type) {
		case *expr.Column:
			set.Add(x.Index)
		case *expr.Subquery:
			if sub := opt.Subqueries[x.ID]; sub.Correlated {
				*set = set.With(opt.mentionedColumns(sub.Rel))
			}
		}
		return true
	})
}

// mentionedColumns returns the columns that the expressions in r refer to, including columns of outer
// queries.
func (opt *Optimizer) mentionedColumns(r logical.Rel) (set logical.ColumnSet) {
	_ = logical.MapOwnExprs(r, func(e expr.Expr) (expr.Expr, error) {
		opt.AddUsedColumns(&set, e)
		return e, nil
	})
	if c, ok := r.(*logical.CTERead); ok && c.CTE.Correlated {
		if c.CTE.MentionedColumns == nil { // cached, because nested CTEs could make the walk exponential
			c.CTE.MentionedColumns = append(opt.mentionedColumns(c.CTE.Rel), 0)
		}
		return c.CTE.MentionedColumns
	}
	for _, in := range logical.Inputs(r) {
		set = set.With(opt.mentionedColumns(in))
	}
	return set
}

// refersTo reports whether any expression in r refers to a column of set.
func (opt *Optimizer) refersTo(r logical.Rel, set logical.ColumnSet) bool {
	return len(set) > 0 && Overlap(opt.mentionedColumns(r), set)
}

// UsesAny reports whether e refers to a column of set.
func (opt *Optimizer) UsesAny(e expr.Expr, set logical.ColumnSet) bool {
	var u logical.ColumnSet
	opt.AddUsedColumns(&u, e)
	return Overlap(u, set)
}

func Overlap(a, b logical.ColumnSet) bool {
	for i := range a {
		if i < len(b) && a[i]&b[i] != 0 {
			return true
		}
	}
	return false
}

// Filter applies conditions to r, and pushes them down as far as possible. It may modify r.
func (opt *Optimizer) Filter(r logical.Rel, conds []expr.Expr) logical.Rel {
	if len(conds) == 0 {
		return r
	}
	var rest []expr.Expr
	for _, c := range conds {
		if logical.HasSubquery(c) {
			if j := (&Lowerer{opt: opt}).semiJoin(c, logical.ColumnsOf(r), nil); j != nil {
				j.Left, r = r, j
				continue
			}
		}
		rest = append(rest, c)
	}
	return opt.pushConds(r, rest)
}

func (opt *Optimizer) pushConds(r logical.Rel, conds []expr.Expr) logical.Rel {
	if len(conds) == 0 {
		return r
	}
	switch r := r.(type) {
	case *logical.Scan:
		r.Conds = append(r.Conds, conds...)
		return r
	case *logical.VirtualScan:
		r.Conds = append(r.Conds, conds...)
		return r
	case *logical.Filter:
		r.Conds = append(r.Conds, conds...)
		return r
	case *logical.Join:
		return opt.pushJoin(r, conds)
	case *logical.Project:
		return opt.pushProject(r, conds)
	}
	return &logical.Filter{Input: r, Conds: conds}
}

// pushProject moves conditions below a projection by substituting its expressions for its columns.
func (opt *Optimizer) pushProject(r *logical.Project, conds []expr.Expr) logical.Rel {
	if _, ok := r.Input.(logical.OneRow); ok {
		return &logical.Filter{Input: r, Conds: conds}
	}
	var down, up []expr.Expr
	for _, c := range conds {
		if logical.HasSubquery(c) {
			up = append(up, c)
			continue
		}
		ok := true
		x, _ := expr.Rewrite(c, func(e expr.Expr) (expr.Expr, error) {
			col, is := e.(*expr.Column)
			if !is {
				return e, nil
			}
			for i := range r.Out {
				if r.Out[i].ID == col.Index {
					if logical.HasSubquery(r.Exprs[i]) || expr.IsVolatile(r.Exprs[i]) {
						ok = false
					}
					return r.Exprs[i], nil
				}
			}
			return e, nil
		})
		if ok && !logical.GrewTooMuch(c, x) {
			down = append(down, x)
		} else {
			up = append(up, c)
		}
	}
	r.Input = opt.pushConds(r.Input, down)
	if len(up) == 0 {
		return r
	}
	return &logical.Filter{Input: r, Conds: up}
}

// pushJoin pushes each condition into one side of a join, adds it to the join conditions, or keeps
// it above the join.
func (opt *Optimizer) pushJoin(j *logical.Join, conds []expr.Expr) logical.Rel {
	lset, rset := logical.ColumnsOf(j.Left), logical.ColumnsOf(j.Right)
	if j.Kind == exec.LeftJoin {
		// A condition that rejects NULLs of the right side turns the left join into an inner join.
		for _, c := range conds {
			if rejectsNull(c, rset) {
				j.Kind = exec.InnerJoin
				break
			}
		}
	}
	var left, right, up []expr.Expr
	for _, c := range conds {
		inL, inR := opt.UsesAny(c, lset), opt.UsesAny(c, rset)
		switch {
		case inL && !inR && j.Kind != exec.RightJoin && j.Kind != exec.FullJoin:
			left = append(left, c)
		case inR && !inL && (j.Kind == exec.InnerJoin || j.Kind == exec.RightJoin):
			right = append(right, c)
		case j.Kind == exec.InnerJoin && (inL || inR):
			j.On = append(j.On, c)
		default:
			up = append(up, c)
		}
	}
	j.Left = opt.pushConds(j.Left, left)
	j.Right = opt.pushConds(j.Right, right)
	if len(up) == 0 {
		return j
	}
	return &logical.Filter{Input: j, Conds: up}
}

// PushJoinConds pushes each ON condition that involves only one side into that side, if the kind of
// join allows it.
func (opt *Optimizer) PushJoinConds(j *logical.Join) {
	on := j.On
	j.On = nil
	if j.Kind == exec.InnerJoin {
		if f, ok := opt.pushConds(j, on).(*logical.Filter); ok {
			j.On = append(j.On, f.Conds...)
		}
		return
	}
	lset, rset := logical.ColumnsOf(j.Left), logical.ColumnsOf(j.Right)
	for _, c := range on {
		inL, inR := opt.UsesAny(c, lset), opt.UsesAny(c, rset)
		switch {
		case inR && !inL && j.Kind == exec.LeftJoin:
			j.Right = opt.pushConds(j.Right, []expr.Expr{c})
		case inL && !inR && j.Kind == exec.RightJoin:
			j.Left = opt.pushConds(j.Left, []expr.Expr{c})
		default:
			j.On = append(j.On, c)
		}
	}
}

// rejectsNull reports whether e cannot be true when all columns of set are NULL. It recognizes
// strict functions, IN and IS NOT NULL applied directly to such a column.
func rejectsNull(e expr.Expr, set logical.ColumnSet) bool {
	switch e := e.(type) {
	case *expr.Call:
		f := expr.Lookup(e.Func)
		if f == nil || !f.Strict {
			return false
		}
		for _, a := range e.Args {
			if c, ok := a.(*expr.Column); ok && set.Has(c.Index) {
				return true
			}
		}
	case *expr.IsNull:
		c, ok := e.X.(*expr.Column)
		return ok && e.Negate && set.Has(c.Index)
	case *expr.In:
		c, ok := e.X.(*expr.Column)
		return ok && set.Has(c.Index)
	}
	return false
}

// CallsVolatile reports whether evaluating r calls a volatile function, directly or in a subquery.
func (opt *Optimizer) CallsVolatile(r logical.Rel) bool {
	if c, ok := r.(*logical.CTERead); ok {
		return c.CTE.Volatile
	}
	return logical.AnyExpr(r, opt.HasVolatile) || slices.ContainsFunc(logical.Inputs(r), opt.CallsVolatile)
}

// HasVolatile is like CallsVolatile for an expression.
func (opt *Optimizer) HasVolatile(x expr.Expr) bool {
	found := expr.IsVolatile(x)
	expr.Walk(x, func(x expr.Expr) bool {
		q, ok := x.(*expr.Subquery)
		found = found || ok && opt.Subqueries[q.ID].Volatile
		return !found
	})
	return found
}
