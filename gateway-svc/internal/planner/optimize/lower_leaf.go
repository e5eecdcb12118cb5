package optimize

import (
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

func (lo *Lowerer) lowerValues(r *logical.Values) (Lowered, error) {
	n := &physical.Values{}
	var cols Layout
	for _, c := range r.Out {
		n.Out = append(n.Out, c.Type)
		cols = append(cols, c.ID)
	}
	for _, row := range r.Rows {
		cs := make([]exec.Compiled, len(row))
		for i, e := range row {
			c, _, err := lo.Compile(e, nil)
			if err != nil {
				return Lowered{}, err
			}
			cs[i] = *c
		}
		n.Rows = append(n.Rows, cs)
	}
	return Lowered{Node: n, cols: cols}, nil
}

func (lo *Lowerer) lowerSource(r *logical.Source) (Lowered, error) {
	args, err := lo.compileAll(r.Args, nil)
	if err != nil {
		return Lowered{}, err
	}
	l := Lowered{Node: r.Node(args)}
	for _, c := range r.Out {
		l.cols = append(l.cols, c.ID)
	}
	return l, nil
}

func (lo *Lowerer) lowerSetFunc(r *logical.SetFunc, need logical.ColumnSet) (Lowered, error) {
	var args []expr.Expr
	for _, c := range r.Calls {
		args = append(args, c)
	}
	in, err := lo.lowerAndClose(r.Input, lo.withUsedColumns(need, args...))
	if err != nil {
		return Lowered{}, err
	}
	cols, keep := in.cols.keepColumns(need)
	n := &physical.SetFunc{Input: in.Node, Keep: keep, Ordinality: r.Ordinality, Out: physical.KeptTypes(in.Node, keep)}
	for _, c := range r.Calls {
		x, err := lo.LowerExpr(c, in.cols)
		if err != nil {
			return Lowered{}, err
		}
		call, ok := x.(*expr.Call)
		if !ok {
			return Lowered{}, unsupportedError("set-returning function is not supported here")
		}
		sc, err := exec.CompileSet(call)
		if err != nil {
			return Lowered{}, err
		}
		n.Calls = append(n.Calls, sc)
		n.Names = append(n.Names, expr.Format(x))
		n.Out = append(n.Out, sc.Types...)
	}
	for _, c := range r.Added {
		cols = append(cols, c.ID)
	}
	if r.Ordinality {
		n.Out = append(n.Out, value.Of(value.Int8))
	}
	return Lowered{Node: n, cols: cols}, nil
}

func (lo *Lowerer) LowerCTE(r *logical.CTERead, need logical.ColumnSet) (Lowered, error) {
	if r.CTE.IsInlined() && (r.CTE.Uses == 1 || lo.isCloneable(r.CTE.Rel)) {
		return lo.lower(logical.InlineCTE(r), need)
	}
	if r.CTE.Number < 0 {
		if r.CTE.Correlated {
			return Lowered{}, unsupportedError("WITH query \"%s\" that refers to an outer query and is used several times is not supported", r.CTE.Name)
		}
		inner := &Lowerer{opt: lo.opt, Plan: lo.Plan}
		l, err := inner.lowerAndClose(r.CTE.Rel, inner.allColumns(r.CTE.Rel))
		if err != nil {
			return Lowered{}, err
		}
		if l, err = inner.arrangeColumns(l, r.CTE.Rel.Columns()); err != nil {
			return Lowered{}, err
		}
		lo.Reads += inner.Reads
		r.CTE.Number = len(lo.Plan.CTEs)
		lo.Plan.CTEs = append(lo.Plan.CTEs, l.Node)
	}
	n := &physical.CTERead{Number: r.CTE.Number, Name: r.CTE.Name, Lazy: r.CTE.Lazy}
	var cols Layout
	for _, c := range r.Out {
		n.Out = append(n.Out, c.Type)
		cols = append(cols, c.ID)
	}
	return Lowered{Node: n, cols: cols}, nil
}

// lowerRecursive lowers WITH RECURSIVE.
func (lo *Lowerer) lowerRecursive(r *logical.Recursive) (Lowered, error) {
	r.Slot = lo.Plan.Slots
	lo.Plan.Slots++
	n := &physical.Recursive{Slot: r.Slot, Name: r.Name, All: r.All, Out: logical.TypesOf(r.Out)}
	for i, in := range []logical.Rel{r.First, r.Step} {
		l, err := lo.lowerAndClose(in, lo.allColumns(in))
		if err != nil {
			return Lowered{}, err
		}
		if l, err = lo.arrangeColumns(l, in.Columns()); err != nil {
			return Lowered{}, err
		}
		if i == 0 {
			n.First = l.Node
		} else {
			n.Step = l.Node
		}
	}
	if lo.Reads > 0 {
		lo.Reads += 2 // the step may read any number of times
	}
	var cols Layout
	for _, c := range r.Out {
		cols = append(cols, c.ID)
	}
	return Lowered{Node: n, cols: cols}, nil
}

// isCloneable reports whether an operator may be lowered more than once. It is always false: lowering
// does not modify operators, but pushing conditions into them would.
func (lo *Lowerer) isCloneable(logical.Rel) bool { return false }

func (lo *Lowerer) lowerVirtualScan(r *logical.VirtualScan, need logical.ColumnSet) (Lowered, error) {
	n := &physical.VirtualRead{Table: r.Table, Name: r.Name}
	var all, cols Layout
	for _, c := range r.Out {
		all = append(all, c.ID)
		n.All = append(n.All, c.Type)
	}
	for i, c := range r.Out {
		if need.Has(c.ID) {
			n.Columns = append(n.Columns, i)
			n.Out = append(n.Out, c.Type)
			cols = append(cols, c.ID)
		}
	}
	var conds []expr.Expr
	for _, c := range r.Conds {
		x, err := lo.LowerExpr(c, all)
		if err != nil {
			return Lowered{}, err
		}
		conds = append(conds, x)
		if err := lo.virtualEqual(n, x); err != nil {
			return Lowered{}, err
		}
	}
	if x := logical.Conjunction(conds); x != nil {
		c, err := exec.Compile(x)
		if err != nil {
			return Lowered{}, err
		}
		n.Filter, n.Text = &c, expr.Format(x)
	}
	return Lowered{Node: n, cols: cols}, nil
}

// virtualEqual records a condition of the form column = value, which the virtual table can use to
// look at fewer objects.
func (lo *Lowerer) virtualEqual(n *physical.VirtualRead, x expr.Expr) error {
	c, ok := x.(*expr.Call)
	if !ok || len(c.Args) != 2 || expr.Comparison(c.Func) != expr.EQ {
		return nil
	}
	for i := range c.Args {
		col, ok := c.Args[i].(*expr.Column)
		other := c.Args[1-i]
		if !ok || hasColumn(other) || logical.HasSubquery(other) || other.Type().Kind != col.Typ.Kind {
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
