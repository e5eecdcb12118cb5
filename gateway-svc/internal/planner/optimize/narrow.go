package optimize

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/sql/expr"
)

// withConds returns r with additional conditions, pushed down as far as possible. It does not modify
// r.
func (opt *Optimizer) withConds(r logical.Rel, conds []expr.Expr) logical.Rel {
	if len(conds) == 0 {
		return r
	}
	var up []expr.Expr
	// sink pushes into in the conditions that below can translate, and collects the others in up.
	sink := func(in logical.Rel, below func(expr.Expr) expr.Expr) logical.Rel {
		var down []expr.Expr
		for _, c := range conds {
			if x := below(c); x != nil && !logical.HasSubquery(c) && !expr.IsVolatile(c) {
				down = append(down, x)
			} else {
				up = append(up, c)
			}
		}
		return opt.withConds(in, down)
	}
	switch x := r.(type) {
	case *logical.Scan:
		s := *x
		s.Conds = slices.Concat(s.Conds, conds)
		return &s
	case *logical.VirtualScan:
		v := *x
		v.Conds = slices.DeleteFunc(slices.Concat(v.Conds, conds), opt.isProbe)
		return &v
	case *logical.CTERead:
		if x.CTE.IsTransparent() {
			return opt.withConds(logical.InlineCTE(x), conds)
		}
		up = conds
	case *logical.Filter:
		f := *x
		f.Input, r = sink(f.Input, ifSafeToEvaluate), &f
	case *logical.Project:
		p := *x
		p.Input, r = sink(p.Input, p.Below), &p
	case *logical.Group:
		g := *x
		g.Input, r = sink(g.Input, g.Below), &g
	case *logical.TopN:
		t := *x
		t.Input, r = sink(t.Input, t.Below), &t
	case *logical.Sort:
		s := *x
		s.Input, r = sink(s.Input, ifSafeToEvaluate), &s
	case *logical.Distinct:
		d := *x
		if d.On == nil {
			d.Input, r = sink(d.Input, ifSafeToEvaluate), &d
		} else {
			d.Input, r = sink(d.Input, (&logical.TopN{Input: x, By: d.On}).Below), &d
		}
	case *logical.Window:
		if x.FillsGaps() && len(x.By) == 0 {
			up = conds // It produces rows even if its input is empty.
			break
		}
		w := *x
		w.Input, r = sink(w.Input, (&logical.TopN{Input: x, By: w.By}).Below), &w
	case *logical.Traversal:
		r, up = opt.narrowTraversal(x, conds)
	case *logical.SetOp:
		s := *x
		conds = slices.DeleteFunc(slices.Clone(conds), opt.isProbe) // one input may be unable to use the probes
		s.Left = sink(s.Left, s.Below(s.Left))
		up = nil // both inputs reject the same conditions
		s.Right, r = sink(s.Right, s.Below(s.Right)), &s
	default:
		if isJoinBlock(r) {
			return &logical.Filter{Input: r, Conds: conds}
		}
		up = conds
	}
	if up = slices.DeleteFunc(slices.Clone(up), opt.isProbe); len(up) == 0 {
		return r
	}
	return &logical.Filter{Input: r, Conds: up, Planned: true}
}

func ifSafeToEvaluate(c expr.Expr) expr.Expr {
	if logical.IsSafeToEvaluate(c) {
		return c
	}
	return nil
}

// neverNull reports whether x is a column of r that cannot be NULL.
func neverNull(r logical.Rel, x expr.Expr) bool {
	switch r := r.(type) {
	case *logical.Project:
		x = r.Below(x)
		return x != nil && neverNull(r.Input, x)
	case *logical.Scan:
		col, ok := StripRelabel(x).(*expr.Column)
		return ok && slices.ContainsFunc(r.Out, func(c logical.Column) bool {
			return c.ID == col.Index && (r.Collection.IsKey(c.Attr) || r.Collection.Column(c.Attr).NotNull)
		})
	}
	return false
}
