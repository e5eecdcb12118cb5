package optimize

import (
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planmem"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
)

// Lowerer turns logical operators into physical nodes. It assigns positions to columns, chooses
// access paths and pushes work down to the shards.
type Lowerer struct {
	opt  *Optimizer
	Plan *physical.Prepared
	// outer holds the layouts of the rows of the enclosing queries, innermost last.
	outer []Layout
	Reads int
}

// Layout lists the column IDs of a batch, by position.
type Layout []int

func (l Layout) indexOf(id int) int {
	for i, c := range l {
		if c == id {
			return i
		}
	}
	return -1
}

// keepColumns returns the columns of l that are in need, and their positions in l, which are never nil. An
// operator that repeats its input rows uses it to leave out wide columns that nothing above reads.
func (l Layout) keepColumns(need logical.ColumnSet) (kept Layout, positions []int) {
	positions = []int{}
	for i, id := range l {
		if need.Has(id) {
			kept, positions = append(kept, id), append(positions, i)
		}
	}
	return kept, positions
}

// Lowered is the result of lowering an operator. For a read that can still accept pushed-down work,
// only Open is set, and close later sets Node and cols.
type Lowered struct {
	Node physical.Node
	cols Layout
	Open *OpenRead
}

// lower lowers r. need holds the columns that the operators above r use.
func (lo *Lowerer) lower(r logical.Rel, need logical.ColumnSet) (Lowered, error) {
	r = lo.orderJoins(r)
	lo.opt.noteIgnoredDuplicates(r)
	l, err := lo.lowerAsIs(r, need)
	if _, scan := r.(*logical.Scan); scan && l.Open != nil {
		lo.recordEstimate(l.Open.Read, r)
	}
	lo.recordEstimate(l.Node, r)
	return l, err
}

func (lo *Lowerer) lowerAsIs(r logical.Rel, need logical.ColumnSet) (Lowered, error) {
	switch r := r.(type) {
	case logical.OneRow:
		return Lowered{Node: physical.OneRow{}}, nil
	case *logical.Scan:
		return lo.LowerScan(r, need)
	case *logical.VirtualScan:
		return lo.lowerVirtualScan(r, need)
	case *logical.Values:
		return lo.lowerValues(r)
	case *logical.Source:
		return lo.lowerSource(r)
	case *logical.SetFunc:
		return lo.lowerSetFunc(r, need)
	case *logical.Project:
		return lo.lowerProject(r, need)
	case *logical.Filter:
		return lo.lowerFilter(r, need)
	case *logical.Join:
		return lo.lowerJoin(r, need)
	case *logical.Group:
		return lo.lowerGroup(r, need)
	case *logical.Window:
		return lo.lowerWindow(r, need)
	case *logical.Sort:
		return lo.lowerSort(r, need, nil)
	case *logical.TopN:
		return lo.lowerTopN(r, need)
	case *logical.Lock:
		return lo.lowerLock(r, need)
	case *logical.Limit:
		return lo.lowerLimit(r, need)
	case *logical.Fuse:
		return lo.lowerFuse(r, need)
	case *logical.Distinct:
		return lo.lowerDistinct(r, need)
	case *logical.SetOp:
		return lo.lowerSetOp(r)
	case *logical.CTERead:
		return lo.LowerCTE(r, need)
	case *logical.Recursive:
		return lo.lowerRecursive(r)
	case *logical.Traversal:
		return lo.lowerTraversal(r, need)
	case *logical.WorkRead:
		n := &physical.WorkRead{Slot: r.Recursive.Slot, Name: r.Recursive.Name, Out: logical.TypesOf(r.Out)}
		var cols Layout
		for _, c := range r.Out {
			cols = append(cols, c.ID)
		}
		return Lowered{Node: n, cols: cols}, nil
	}
	return Lowered{}, unsupportedError("query is not supported")
}

// lowerAndClose lowers r to a finished node, into which no more work can be pushed.
func (lo *Lowerer) lowerAndClose(r logical.Rel, need logical.ColumnSet) (Lowered, error) {
	l, err := lo.lower(r, need)
	if err != nil {
		return Lowered{}, err
	}
	return lo.closeRead(l, need)
}

// withUsedColumns returns a copy of set extended by the columns that es refer to.
func (lo *Lowerer) withUsedColumns(set logical.ColumnSet, es ...expr.Expr) logical.ColumnSet {
	out := set.Clone()
	for _, e := range es {
		if e != nil {
			lo.opt.AddUsedColumns(&out, e)
		}
	}
	return out
}

// LowerExpr replaces the column IDs in e with positions in cols or in an outer row. It also lowers
// subqueries, for which cols is the innermost outer row.
func (lo *Lowerer) LowerExpr(e expr.Expr, cols Layout) (expr.Expr, error) {
	if e == nil {
		return nil, nil
	}
	out, err := expr.Rewrite(e, func(x expr.Expr) (expr.Expr, error) {
		if err := lo.opt.Meter.Add(planmem.NodeSize); err != nil {
			return nil, err
		}
		switch x := x.(type) {
		case *expr.Column:
			return lo.lowerColumn(x, cols)
		case *expr.Subquery:
			return lo.lowerSubquery(x, cols)
		}
		return x, nil
	})
	if err != nil {
		return nil, err
	}
	out, added, err := expr.FoldAndMeasure(out)
	if err != nil {
		return nil, err
	}
	return out, lo.opt.Meter.Add(added)
}

func (lo *Lowerer) lowerColumn(c *expr.Column, cols Layout) (expr.Expr, error) {
	if i := cols.indexOf(c.Index); i >= 0 {
		return &expr.Column{Index: i, Typ: c.Typ, Name: c.Name}, nil
	}
	for d := len(lo.outer) - 1; d >= 0; d-- {
		if i := lo.outer[d].indexOf(c.Index); i >= 0 {
			return &expr.OuterRef{Depth: len(lo.outer) - d, Index: i, Typ: c.Typ, Name: c.Name}, nil
		}
	}
	return nil, unsupportedError("column \"%s\" cannot be referenced here", c.Name).At(lo.opt.Text.ColumnPosition(c))
}

// maxCopies limits how many times one subquery may be lowered. A subquery that serves both to find
// rows and to filter them is lowered twice, and so is everything nested in it.
const maxCopies = 4096

func (lo *Lowerer) lowerSubquery(q *expr.Subquery, cols Layout) (expr.Expr, error) {
	sub := lo.opt.Subqueries[q.ID]
	if sub.plan > 0 && !q.Correlated { // conditions are evaluated twice when rows are locked
		c := *q
		c.ID = sub.plan - 1
		return &c, nil
	}
	if sub.copies++; sub.copies > maxCopies {
		return nil, dberr.New(dberr.StatementTooComplex, "subqueries are nested too deeply")
	}
	if lo.opt.HasTraversals && (q.Kind == expr.Exists || q.Kind == expr.InAny || q.Kind == expr.InAll) {
		logical.IgnoreDuplicates(sub.Rel)
	}
	inner := &Lowerer{opt: lo.opt, Plan: lo.Plan, outer: append(append([]Layout(nil), lo.outer...), cols)}
	l, err := inner.lowerAndClose(sub.Rel, inner.allColumns(sub.Rel))
	if err != nil {
		return nil, err
	}
	if l, err = inner.arrangeColumns(l, sub.Rel.Columns()); err != nil {
		return nil, err
	}
	c := *q
	c.ID = len(lo.Plan.Subplans)
	lo.Plan.Subplans = append(lo.Plan.Subplans, &physical.Subplan{Root: l.Node, Correlated: q.Correlated})
	sub.plan = len(lo.Plan.Subplans)
	lo.Reads += inner.Reads
	if q.Correlated && inner.Reads > 0 {
		lo.Reads += 2
	}
	return &c, nil
}

// allColumns returns the set of all columns of r.
func (lo *Lowerer) allColumns(r logical.Rel) logical.ColumnSet { return logical.ColumnsOf(r) }

// arrangeColumns projects a finished node to exactly the given columns, in that order.
func (lo *Lowerer) arrangeColumns(l Lowered, cols []logical.Column) (Lowered, error) {
	same := len(l.cols) == len(cols)
	for i := range cols {
		same = same && l.cols[i] == cols[i].ID
	}
	if same {
		return l, nil
	}
	es := make([]expr.Expr, len(cols))
	out := make(Layout, len(cols))
	for i := range cols {
		out[i] = cols[i].ID
		x, err := lo.lowerColumn(cols[i].Ref(), l.cols)
		if err != nil {
			return Lowered{}, err
		}
		es[i] = x
	}
	return lo.Project(l.Node, es, out)
}

// Project adds a physical.Project on top of n.
func (lo *Lowerer) Project(n physical.Node, es []expr.Expr, cols Layout) (Lowered, error) {
	p, err := exec.NewProjection(es)
	if err != nil {
		return Lowered{}, err
	}
	return Lowered{Node: &physical.Project{Input: n, Projection: p}, cols: cols}, nil
}

// Compile lowers and compiles an expression.
func (lo *Lowerer) Compile(e expr.Expr, cols Layout) (*exec.Compiled, expr.Expr, error) {
	if e == nil {
		return nil, nil, nil
	}
	x, err := lo.LowerExpr(e, cols)
	if err != nil {
		return nil, nil, err
	}
	c, err := exec.Compile(x)
	if err != nil {
		return nil, nil, err
	}
	return &c, x, nil
}

func (lo *Lowerer) compileAll(es []expr.Expr, cols Layout) (all []exec.Compiled, err error) {
	for _, e := range es {
		c, _, err := lo.Compile(e, cols)
		if err != nil {
			return nil, err
		}
		all = append(all, *c)
	}
	return all, nil
}

func (lo *Lowerer) lowerProject(r *logical.Project, need logical.ColumnSet) (Lowered, error) {
	if p := lo.unnestProjection(r, need); p != nil {
		r = p
	}
	var es []expr.Expr
	need = need.Clone()
	for i, e := range r.Exprs {
		if expr.IsVolatile(e) {
			need.Add(r.Out[i].ID) // evaluated for its side effects, as with nextval or pg_sleep
		}
		if need.Has(r.Out[i].ID) {
			es = append(es, e)
		}
	}
	in, err := lo.lower(r.Input, lo.withUsedColumns(nil, es...))
	if err != nil {
		return Lowered{}, err
	}
	if in.Open != nil && lo.pushProject(in.Open, r, need) {
		return in, nil
	}
	if in, err = lo.closeRead(in, lo.withUsedColumns(nil, es...)); err != nil {
		return Lowered{}, err
	}
	var xs []expr.Expr
	var cols Layout
	for i, e := range r.Exprs {
		if !need.Has(r.Out[i].ID) || cols.indexOf(r.Out[i].ID) >= 0 {
			continue
		}
		x, err := lo.LowerExpr(e, in.cols)
		if err != nil {
			return Lowered{}, err
		}
		xs = append(xs, x)
		cols = append(cols, r.Out[i].ID)
	}
	return lo.Project(in.Node, xs, cols)
}

func (lo *Lowerer) lowerFilter(r *logical.Filter, need logical.ColumnSet) (Lowered, error) {
	in, err := lo.lowerAndClose(r.Input, lo.withUsedColumns(need, r.Conds...))
	if err != nil {
		return Lowered{}, err
	}
	return lo.addFilter(in, r.Conds)
}

func (lo *Lowerer) addFilter(in Lowered, conds []expr.Expr) (Lowered, error) {
	if len(conds) == 0 { // all of them became join conditions
		return in, nil
	}
	c, x, err := lo.Compile(logical.Conjunction(conds), in.cols)
	if err != nil {
		return Lowered{}, err
	}
	return Lowered{Node: &physical.Filter{Input: in.Node, Cond: *c, Text: expr.Format(x)}, cols: in.cols}, nil
}

func (lo *Lowerer) lowerSetOp(r *logical.SetOp) (Lowered, error) {
	var nodes []physical.Node
	for _, in := range []logical.Rel{r.Left, r.Right} {
		if s, ok := in.(*logical.SetOp); ok && s.Kind == logical.Union && s.All && r.Kind == logical.Union && len(nodes) == 0 {
			// A chain of UNIONs becomes a single concatenation.
			l, err := lo.lowerSetOp(s)
			if err != nil {
				return Lowered{}, err
			}
			if u, ok := l.Node.(*physical.Union); ok {
				nodes = append(nodes, u.Inputs...)
				continue
			}
		}
		l, err := lo.lowerAndClose(in, lo.allColumns(in))
		if err != nil {
			return Lowered{}, err
		}
		if l, err = lo.arrangeColumns(l, in.Columns()); err != nil {
			return Lowered{}, err
		}
		nodes = append(nodes, l.Node)
	}
	var cols Layout
	for _, c := range r.Out {
		cols = append(cols, c.ID)
	}
	var n physical.Node = &physical.Union{Inputs: nodes}
	if r.Kind != logical.Union {
		n = &physical.SetOp{Left: nodes[0], Right: nodes[1], Except: r.Kind == logical.Except, All: r.All}
	} else if !r.All {
		n = &physical.Distinct{Input: n}
	}
	return Lowered{Node: n, cols: cols}, nil
}

func hasColumn(e expr.Expr) bool {
	found := false
	expr.Columns(e, func(*expr.Column) { found = true })
	return found
}

// LowerRoot lowers the outermost operator of a plan.
func (lo *Lowerer) LowerRoot(r logical.Rel) (physical.Node, error) {
	l, err := lo.lowerAndClose(r, lo.allColumns(r))
	if err != nil {
		return nil, err
	}
	if l, err = lo.arrangeColumns(l, r.Columns()); err != nil {
		return nil, err
	}
	return l.Node, nil
}
