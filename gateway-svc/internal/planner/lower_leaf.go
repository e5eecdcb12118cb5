package planner

import (
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
)

func (lo *lowerer) values(r *valuesRel) (low, error) {
	n := &physical.Values{}
	var cols layout
	for _, c := range r.out {
		n.Out = append(n.Out, c.typ)
		cols = append(cols, c.id)
	}
	for _, row := range r.rows {
		cs := make([]exec.Compiled, len(row))
		for i, e := range row {
			c, _, err := lo.compiled(e, nil)
			if err != nil {
				return low{}, err
			}
			cs[i] = *c
		}
		n.Rows = append(n.Rows, cs)
	}
	return low{node: n, cols: cols}, nil
}

func (lo *lowerer) setFunc(r *setFuncRel, need colset) (low, error) {
	var args []expr.Expr
	for _, c := range r.calls {
		args = append(args, c)
	}
	in, err := lo.closed(r.in, lo.needed(need, args...))
	if err != nil {
		return low{}, err
	}
	n := &physical.SetFunc{Input: in.node, Ordinality: r.ordinality}
	n.Out = append(n.Out, in.node.Types()...)
	for _, c := range r.calls {
		x, err := lo.expr(c, in.cols)
		if err != nil {
			return low{}, err
		}
		call, ok := x.(*expr.Call)
		if !ok {
			return low{}, lo.b.unsupported(-1, "set-returning function is not supported here")
		}
		sc, err := exec.CompileSet(call)
		if err != nil {
			return low{}, err
		}
		n.Calls = append(n.Calls, sc)
		n.Names = append(n.Names, expr.Format(x))
		n.Out = append(n.Out, sc.Types...)
	}
	cols := append(layout(nil), in.cols...)
	for _, c := range r.added {
		cols = append(cols, c.id)
	}
	if r.ordinality {
		n.Out = append(n.Out, int8Type)
	}
	return low{node: n, cols: cols}, nil
}

// inline tells that the CTE's only user reads its query itself.
func (c *cte) inline() bool { return (c.uses == 1 && !c.always) || c.never }

// transparent tells that what its user wants may go into the CTE's query.
func (c *cte) transparent() bool { return c.uses == 1 && c.inline() && !c.volatile }

// inlined is the CTE's query under the columns of its use.
func inlined(r *cteRel) rel {
	p := &projectRel{in: r.cte.rel, out: r.out}
	cols := r.cte.rel.cols()
	for i := range cols {
		p.exprs = append(p.exprs, cols[i].column())
	}
	return p
}

func (lo *lowerer) cte(r *cteRel, need colset) (low, error) {
	if r.cte.inline() && (r.cte.uses == 1 || lo.cloneable(r.cte.rel)) {
		return lo.lower(inlined(r), need)
	}
	if r.cte.number < 0 {
		if r.cte.correlated {
			return low{}, lo.b.unsupported(-1, "WITH query \"%s\" that refers to an outer query and is used several times is not supported", r.cte.name)
		}
		inner := &lowerer{b: lo.b, p: lo.p}
		l, err := inner.closed(r.cte.rel, inner.wanted(r.cte.rel))
		if err != nil {
			return low{}, err
		}
		if l, err = inner.arrange(l, r.cte.rel.cols()); err != nil {
			return low{}, err
		}
		lo.reads += inner.reads
		r.cte.number = len(lo.p.CTEs)
		lo.p.CTEs = append(lo.p.CTEs, l.node)
	}
	n := &physical.CTERead{Number: r.cte.number, Name: r.cte.name, Lazy: r.cte.lazy}
	var cols layout
	for _, c := range r.out {
		n.Out = append(n.Out, c.typ)
		cols = append(cols, c.id)
	}
	return low{node: n, cols: cols}, nil
}

// recursive lowers WITH RECURSIVE.
func (lo *lowerer) recursive(r *recursiveRel) (low, error) {
	r.slot = lo.p.Slots
	lo.p.Slots++
	n := &physical.Recursive{Slot: r.slot, Name: r.name, All: r.all, Out: typesOf(r.out)}
	for i, in := range []rel{r.first, r.step} {
		l, err := lo.closed(in, lo.wanted(in))
		if err != nil {
			return low{}, err
		}
		if l, err = lo.arrange(l, in.cols()); err != nil {
			return low{}, err
		}
		if i == 0 {
			n.First = l.node
		} else {
			n.Step = l.node
		}
	}
	if lo.reads > 0 {
		lo.reads += 2 // the step may read any number of times
	}
	var cols layout
	for _, c := range r.out {
		cols = append(cols, c.id)
	}
	return low{node: n, cols: cols}, nil
}

// cloneable reports whether a rel may be lowered more than once: lowering does
// not change rels, but conditions pushed into them would.
func (lo *lowerer) cloneable(rel) bool { return false }

func (lo *lowerer) virtual(r *virtualRel, need colset) (low, error) {
	n := &physical.VirtualRead{Table: r.table, Name: r.name}
	var all, cols layout
	for _, c := range r.out {
		all = append(all, c.id)
		n.All = append(n.All, c.typ)
	}
	for i, c := range r.out {
		if need.has(c.id) {
			n.Columns = append(n.Columns, i)
			n.Out = append(n.Out, c.typ)
			cols = append(cols, c.id)
		}
	}
	var conds []expr.Expr
	for _, c := range r.conds {
		x, err := lo.expr(c, all)
		if err != nil {
			return low{}, err
		}
		conds = append(conds, x)
		if err := lo.virtualEqual(n, x); err != nil {
			return low{}, err
		}
	}
	if x := conjunction(conds); x != nil {
		c, err := exec.Compile(x)
		if err != nil {
			return low{}, err
		}
		n.Filter, n.Text = &c, expr.Format(x)
	}
	return low{node: n, cols: cols}, nil
}

// virtualEqual notes column = value for the table's own use.
func (lo *lowerer) virtualEqual(n *physical.VirtualRead, x expr.Expr) error {
	c, ok := x.(*expr.Call)
	if !ok || len(c.Args) != 2 || expr.Comparison(c.Func) != expr.EQ {
		return nil
	}
	for i := range c.Args {
		col, ok := c.Args[i].(*expr.Column)
		other := c.Args[1-i]
		if !ok || hasColumn(other) || hasSubquery(other) || other.Type().Kind != col.Typ.Kind {
			continue
		}
		v, err := exec.Compile(other)
		if err != nil {
			return err
		}
		if n.Equal == nil {
			n.Equal = map[int]exec.Compiled{}
		}
		n.Equal[col.Index] = v
	}
	return nil
}
