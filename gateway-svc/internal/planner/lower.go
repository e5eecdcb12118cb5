package planner

import (
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// lowerer turns rels into nodes: it gives columns positions, chooses how rows
// are found, and pushes work down to the shards.
type lowerer struct {
	b *binder
	p *physical.Prepared
	// outer are the columns of the rows of the queries around, nearest last.
	outer []layout
	reads int
}

// layout is the column IDs of a batch, by position.
type layout []int

func (l layout) index(id int) int {
	for i, c := range l {
		if c == id {
			return i
		}
	}
	return -1
}

// low is a lowered rel. A read to which work may still be pushed has open set;
// node and cols are set by close.
type low struct {
	node physical.Node
	cols layout
	open *openRead
}

// lower lowers r; need are the columns that are used above it.
func (lo *lowerer) lower(r rel, need colset) (low, error) {
	r = lo.optimized(r)
	l, err := lo.lowerAsIs(r, need)
	if _, scan := r.(*scanRel); scan && l.open != nil {
		lo.note(l.open.read, r)
	}
	lo.note(l.node, r)
	return l, err
}

func (lo *lowerer) lowerAsIs(r rel, need colset) (low, error) {
	switch r := r.(type) {
	case oneRel:
		return low{node: physical.OneRow{}}, nil
	case *scanRel:
		return lo.scan(r, need)
	case *virtualRel:
		return lo.virtual(r, need)
	case *valuesRel:
		return lo.values(r)
	case *setFuncRel:
		return lo.setFunc(r, need)
	case *projectRel:
		return lo.project(r, need)
	case *filterRel:
		return lo.filter(r, need)
	case *joinRel:
		return lo.join(r, need)
	case *groupRel:
		return lo.group(r, need)
	case *windowRel:
		return lo.window(r, need)
	case *sortRel:
		return lo.sort(r, need, nil)
	case *topRel:
		return lo.top(r, need)
	case *lockRel:
		return lo.lockRows(r, need)
	case *limitRel:
		return lo.limit(r, need)
	case *distinctRel:
		return lo.distinct(r, need)
	case *setRel:
		return lo.setOp(r)
	case *cteRel:
		return lo.cte(r, need)
	case *recursiveRel:
		return lo.recursive(r)
	case *workRel:
		n := &physical.WorkRead{Slot: r.rec.slot, Name: r.rec.name, Out: typesOf(r.out)}
		var cols layout
		for _, c := range r.out {
			cols = append(cols, c.id)
		}
		return low{node: n, cols: cols}, nil
	}
	return low{}, lo.b.unsupported(-1, "query is not supported")
}

// closed lowers r to a finished node.
func (lo *lowerer) closed(r rel, need colset) (low, error) {
	l, err := lo.lower(r, need)
	if err != nil {
		return low{}, err
	}
	return lo.close(l, need)
}

// needed adds the columns that expressions name to a set.
func (lo *lowerer) needed(set colset, es ...expr.Expr) colset {
	out := set.clone()
	for _, e := range es {
		if e != nil {
			lo.b.uses(&out, e)
		}
	}
	return out
}

// expr gives the columns of e their positions in cols, or in outer rows.
// Subqueries are lowered on the way, seeing cols as the nearest outer row.
func (lo *lowerer) expr(e expr.Expr, cols layout) (expr.Expr, error) {
	if e == nil {
		return nil, nil
	}
	out, err := expr.Rewrite(e, func(x expr.Expr) (expr.Expr, error) {
		switch x := x.(type) {
		case *expr.Column:
			return lo.column(x, cols)
		case *expr.Subquery:
			return lo.subquery(x, cols)
		}
		return x, nil
	})
	if err != nil {
		return nil, err
	}
	return expr.Fold(out)
}

func (lo *lowerer) column(c *expr.Column, cols layout) (expr.Expr, error) {
	if i := cols.index(c.Index); i >= 0 {
		return &expr.Column{Index: i, Typ: c.Typ, Name: c.Name}, nil
	}
	for d := len(lo.outer) - 1; d >= 0; d-- {
		if i := lo.outer[d].index(c.Index); i >= 0 {
			return &expr.OuterRef{Depth: len(lo.outer) - d, Index: i, Typ: c.Typ, Name: c.Name}, nil
		}
	}
	return nil, lo.b.unsupported(lo.b.refOffset(c), "column \"%s\" cannot be referenced here", c.Name)
}

// maxCopies is how often a subquery may be lowered. One that both finds and judges rows is lowered
// twice, and so is all within it.
const maxCopies = 4096

func (lo *lowerer) subquery(q *expr.Subquery, cols layout) (expr.Expr, error) {
	sub := lo.b.subs[q.ID]
	if sub.plan > 0 && !q.Correlated { // rows are judged twice where they are locked
		c := *q
		c.ID = sub.plan - 1
		return &c, nil
	}
	if sub.copies++; sub.copies > maxCopies {
		return nil, dberr.New(dberr.StatementTooComplex, "subqueries are nested too deeply")
	}
	inner := &lowerer{b: lo.b, p: lo.p, outer: append(append([]layout(nil), lo.outer...), cols)}
	l, err := inner.closed(sub.rel, inner.wanted(sub.rel))
	if err != nil {
		return nil, err
	}
	if l, err = inner.arrange(l, sub.rel.cols()); err != nil {
		return nil, err
	}
	c := *q
	c.ID = len(lo.p.Subplans)
	lo.p.Subplans = append(lo.p.Subplans, &physical.Subplan{Root: l.node, Correlated: q.Correlated})
	sub.plan = len(lo.p.Subplans)
	lo.reads += inner.reads
	if q.Correlated && inner.reads > 0 {
		lo.reads += 2
	}
	return &c, nil
}

// wanted are all columns of r.
func (lo *lowerer) wanted(r rel) colset { return colsOf(r) }

// arrange projects a closed node to just these columns in this order.
func (lo *lowerer) arrange(l low, cols []relCol) (low, error) {
	same := len(l.cols) == len(cols)
	for i := range cols {
		same = same && l.cols[i] == cols[i].id
	}
	if same {
		return l, nil
	}
	es := make([]expr.Expr, len(cols))
	out := make(layout, len(cols))
	for i := range cols {
		out[i] = cols[i].id
		x, err := lo.column(cols[i].column(), l.cols)
		if err != nil {
			return low{}, err
		}
		es[i] = x
	}
	return lo.projection(l.node, es, out)
}

// projection puts a Project over a node.
func (lo *lowerer) projection(n physical.Node, es []expr.Expr, cols layout) (low, error) {
	p, err := exec.NewProjection(es)
	if err != nil {
		return low{}, err
	}
	return low{node: &physical.Project{Input: n, Projection: p}, cols: cols}, nil
}

// compiled lowers and compiles an expression.
func (lo *lowerer) compiled(e expr.Expr, cols layout) (*exec.Compiled, expr.Expr, error) {
	if e == nil {
		return nil, nil, nil
	}
	x, err := lo.expr(e, cols)
	if err != nil {
		return nil, nil, err
	}
	c, err := exec.Compile(x)
	if err != nil {
		return nil, nil, err
	}
	return &c, x, nil
}

func (lo *lowerer) compiledAll(es []expr.Expr, cols layout) (all []exec.Compiled, err error) {
	for _, e := range es {
		c, _, err := lo.compiled(e, cols)
		if err != nil {
			return nil, err
		}
		all = append(all, *c)
	}
	return all, nil
}

func (lo *lowerer) project(r *projectRel, need colset) (low, error) {
	if p := lo.unnested(r, need); p != nil {
		r = p
	}
	var es []expr.Expr
	need = need.clone()
	for i, e := range r.exprs {
		if expr.IsVolatile(e) {
			need.add(r.out[i].id) // for what it does: nextval, pg_sleep
		}
		if need.has(r.out[i].id) {
			es = append(es, e)
		}
	}
	in, err := lo.lower(r.in, lo.needed(nil, es...))
	if err != nil {
		return low{}, err
	}
	if in.open != nil && lo.pushProject(in.open, r, need) {
		return in, nil
	}
	if in, err = lo.close(in, lo.needed(nil, es...)); err != nil {
		return low{}, err
	}
	var xs []expr.Expr
	var cols layout
	for i, e := range r.exprs {
		if !need.has(r.out[i].id) || cols.index(r.out[i].id) >= 0 {
			continue
		}
		x, err := lo.expr(e, in.cols)
		if err != nil {
			return low{}, err
		}
		xs = append(xs, x)
		cols = append(cols, r.out[i].id)
	}
	return lo.projection(in.node, xs, cols)
}

func (lo *lowerer) filter(r *filterRel, need colset) (low, error) {
	in, err := lo.closed(r.in, lo.needed(need, r.conds...))
	if err != nil {
		return low{}, err
	}
	return lo.filtered(in, r.conds)
}

func (lo *lowerer) filtered(in low, conds []expr.Expr) (low, error) {
	if len(conds) == 0 { // all of them became a join's
		return in, nil
	}
	c, x, err := lo.compiled(conjunction(conds), in.cols)
	if err != nil {
		return low{}, err
	}
	return low{node: &physical.Filter{Input: in.node, Cond: *c, Text: expr.Format(x)}, cols: in.cols}, nil
}

func (lo *lowerer) setOp(r *setRel) (low, error) {
	var nodes []physical.Node
	for _, in := range []rel{r.l, r.r} {
		if s, ok := in.(*setRel); ok && s.kind == unionSet && s.all && r.kind == unionSet && len(nodes) == 0 {
			// A chain of UNIONs is one concatenation.
			l, err := lo.setOp(s)
			if err != nil {
				return low{}, err
			}
			if u, ok := l.node.(*physical.Union); ok {
				nodes = append(nodes, u.Inputs...)
				continue
			}
		}
		l, err := lo.closed(in, lo.wanted(in))
		if err != nil {
			return low{}, err
		}
		if l, err = lo.arrange(l, in.cols()); err != nil {
			return low{}, err
		}
		nodes = append(nodes, l.node)
	}
	var cols layout
	for _, c := range r.out {
		cols = append(cols, c.id)
	}
	var n physical.Node = &physical.Union{Inputs: nodes}
	if r.kind != unionSet {
		n = &physical.SetOp{Left: nodes[0], Right: nodes[1], Except: r.kind == exceptSet, All: r.all}
	} else if !r.all {
		n = &physical.Distinct{Input: n}
	}
	return low{node: n, cols: cols}, nil
}

func hasColumn(e expr.Expr) bool {
	found := false
	expr.Columns(e, func(*expr.Column) { found = true })
	return found
}

func typesOf(cols []relCol) []value.Type {
	ts := make([]value.Type, len(cols))
	for i := range cols {
		ts[i] = cols[i].typ
	}
	return ts
}
