package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// openRead is a read of one collection while work is pushed down to it.
type openRead struct {
	read *physical.Read
	scan *scanRel
	path *path
	// cols are the columns of Source.Columns.
	cols layout
	// out are the columns to return, as expressions over cols.
	out []outCol
	// above holds conditions that shards cannot evaluate, over column IDs.
	above []expr.Expr
	// merged are the keys that rows come in the order of.
	merged []expr.SortKey
	closed bool // nothing may be pushed any more
}

type outCol struct {
	id int
	x  expr.Expr // lowered, over Source.Columns
}

// pushable reports whether shards can evaluate e, which is lowered, and whether
// parts of it must be replaced by values for each execution first.
func pushable(e expr.Expr) (ok, dynamic bool) {
	ok = true
	var visit func(e expr.Expr) (columns bool)
	visit = func(e expr.Expr) bool {
		columns := false
		for _, c := range expr.Children(nil, e) {
			columns = visit(c) || columns
		}
		switch e := e.(type) {
		case *expr.Column:
			return true
		case *expr.OuterRef:
			dynamic = true
		case *expr.Subquery:
			ok = false
		case *expr.RowCtor:
			ok = ok && e.Names == nil // they do not travel
		case *expr.Call:
			f := expr.Lookup(e.Func)
			switch {
			case expr.IsGuarded(e):
				return true
			case f == nil || f.Volatility == expr.Volatile || f.RetSet:
				ok = false
			case f.Volatility == expr.Stable && columns:
				ok = false
			case f.Volatility == expr.Stable:
				dynamic = true
			}
		case *expr.Cast:
			if expr.VolatilityOf(&expr.Cast{X: &expr.Column{Typ: e.X.Type()}, To: e.To, Explicit: e.Explicit}) != expr.Immutable {
				if columns {
					ok = false
				} else {
					dynamic = true
				}
			}
		}
		return columns
	}
	visit(e)
	return ok, dynamic
}

// never reports that a condition is false whatever the row.
func (lo *lowerer) never(conds []expr.Expr) bool {
	for _, c := range conds {
		if hasColumn(c) || hasSubquery(c) {
			continue
		}
		if x, err := expr.Fold(c); err == nil {
			if k, ok := x.(*expr.Const); ok && !k.Value.IsTrue() {
				return true
			}
		}
	}
	return false
}

// scan opens a read of a collection.
func (lo *lowerer) scan(r *scanRel, need colset) (low, error) {
	if r = r.whole(); r.coll.Engine.Has(catalog.Entries) {
		return lo.kvScan(r, need)
	}
	if r.coll.Engine.Has(catalog.Objects) {
		return lo.keyspaceScan(r, need)
	}
	if lo.never(r.conds) {
		n := &physical.Values{Out: typesOf(r.out)}
		var cols layout
		for _, c := range r.out {
			cols = append(cols, c.id)
		}
		if r.rowKey >= 0 {
			n.Out, cols = append(n.Out, int8Type), append(cols, r.rowKey)
		}
		return low{node: n, cols: cols}, nil
	}
	lo.reads++
	a, p, err := lo.choose(r)
	if err != nil {
		return low{}, err
	}
	l, err := lo.scanBy(r, need, a, p)
	if err == nil && len(lo.outer) > 0 {
		l.open.read.Gate, err = lo.gate(r)
	}
	if err == nil && p.kind != physical.ByKey && p.ranges != nil && (r.want == nil || r.want.limit == nil) {
		t, _ := lo.table(r.coll)
		l.open.read.Many = t != nil && lo.pathCost(r, p).rows > wire.SmallRows
	}
	return l, err
}

// gate returns the conditions of a scan that are about outer rows alone; nil if there are none.
func (lo *lowerer) gate(r *scanRel) (*exec.Compiled, error) {
	own := colsOf(r)
	c, _, err := lo.compiled(conjunction(slices.DeleteFunc(slices.Clone(r.conds), func(c expr.Expr) bool {
		return !repeatable(c) || lo.b.touches(c, own) || lo.b.isProbe(c)
	})), nil)
	return c, err
}

// scanBy opens a read that finds its rows by a, which is made of p.
func (lo *lowerer) scanBy(r *scanRel, need colset, a physical.Access, p *path) (low, error) {
	done := p.exact()
	o := &openRead{scan: r, path: p, read: &physical.Read{Coll: r.coll, Access: a}}
	var rest []expr.Expr
	used, policy := need.clone(), 0
	for i, c := range r.conds {
		if done[i] || lo.b.isProbe(c) {
			continue
		}
		if rest = append(rest, c); i < r.policyConds {
			policy++
		}
		lo.b.uses(&used, c)
	}
	lo.sourceColumns(o, used)
	src := &o.read.Source
	src.Table = plan.Table{ID: r.coll.ID, Version: r.coll.Version}
	src.Lock, src.LockWait = r.lock, r.wait
	if err := lo.divide(o, rest, policy); err != nil {
		return low{}, err
	}
	for _, c := range r.out {
		if i := o.cols.index(c.id); i >= 0 {
			o.out = append(o.out, outCol{c.id, &expr.Column{Index: i, Typ: c.typ, Name: c.name}})
		}
	}
	if r.rowKey >= 0 {
		if i := o.cols.index(r.rowKey); i >= 0 {
			o.out = append(o.out, outCol{r.rowKey, &expr.Column{Index: i, Typ: int8Type}})
		}
	}
	return low{open: o}, nil
}

// divide gives conditions to the shards as far as they can evaluate them. The first are a policy's.
func (lo *lowerer) divide(o *openRead, conds []expr.Expr, policy int) error {
	var filters []expr.Expr
	policyAbove := 0
	for i, c := range conds {
		if !hasSubquery(c) {
			x, err := lo.expr(c, o.cols)
			if err != nil {
				return err
			}
			if ok, dynamic := pushable(x); ok && (i < policy || policyAbove == 0 || infallible(x)) {
				o.read.Dynamic, filters = o.read.Dynamic || dynamic, append(filters, x)
				continue
			}
		}
		if o.above = append(o.above, c); i < policy {
			policyAbove++
			lo.b.security.AtGateway = true
		}
	}
	o.read.Source.Filter, o.above = conjunction(behind(filters, policy-policyAbove)), behind(o.above, policyAbove)
	return nil
}

// sourceColumns sets the columns that the read decodes, ascending by ID.
func (lo *lowerer) sourceColumns(o *openRead, used colset) {
	type src struct {
		attr uint32
		id   int
		typ  value.Type
	}
	cs := make([]src, 0, 16)
	for _, c := range o.scan.out {
		if used.has(c.id) {
			cs = append(cs, src{c.attr, c.id, c.typ})
		}
	}
	if k := o.scan.rowKey; k >= 0 && used.has(k) {
		cs = append(cs, src{catalog.RowID, k, int8Type})
	}
	slices.SortFunc(cs, func(a, b src) int { return int(a.attr) - int(b.attr) })
	source := &o.read.Source
	o.cols, o.out = slices.Grow(o.cols, len(cs)), slices.Grow(o.out, len(cs))
	source.Columns, source.Types = slices.Grow(source.Columns, len(cs)), slices.Grow(source.Types, len(cs))
	for _, c := range cs {
		o.cols = append(o.cols, c.id)
		source.Columns = append(source.Columns, c.attr)
		source.Types = append(source.Types, c.typ)
	}
}

// substitute replaces the columns that an open read returns by what they are
// over its source; false if e names others than these and outer ones.
func (lo *lowerer) substitute(o *openRead, e expr.Expr) (expr.Expr, bool) {
	if hasSubquery(e) {
		return nil, false
	}
	x, err := expr.Rewrite(e, func(x expr.Expr) (expr.Expr, error) {
		c, ok := x.(*expr.Column)
		if !ok {
			return x, nil
		}
		for i := range o.out {
			if o.out[i].id == c.Index {
				return o.out[i].x, nil
			}
		}
		return lo.column(c, nil)
	})
	if err != nil || swollen(e, x) {
		return nil, false
	}
	ok, dynamic := pushable(x)
	if !ok {
		return nil, false
	}
	o.read.Dynamic = o.read.Dynamic || dynamic
	if x, err = expr.Fold(x); err != nil {
		return nil, false
	}
	return x, true
}

// pushProject makes the read return the projection's columns.
func (lo *lowerer) pushProject(o *openRead, r *projectRel, need colset) bool {
	if o.closed || len(o.above) > 0 || o.merged != nil {
		return false
	}
	var out []outCol
	for i, e := range r.exprs {
		if !need.has(r.out[i].id) {
			continue
		}
		x, ok := lo.substitute(o, e)
		if !ok {
			return false
		}
		out = append(out, outCol{r.out[i].id, x})
	}
	o.out = out
	return true
}

// pushSort makes the shards return rows in order, to be merged.
func (lo *lowerer) pushSort(o *openRead, keys []expr.SortKey, l *limitRel) (bool, error) {
	if o.closed || len(o.above) > 0 || o.merged != nil || o.read.Access.Kind == physical.ByKey || o.read.Source.Lock != plan.NoLock {
		return false, nil
	}
	subst := make([]expr.SortKey, len(keys))
	for i, k := range keys {
		x, ok := lo.substitute(o, k.X)
		if !ok {
			return false, nil
		}
		subst[i] = k
		subst[i].X = x
	}
	if l != nil {
		if err := lo.limits(o, l); err != nil {
			return false, err
		}
	}
	if o.path.sorted < len(keys) {
		o.read.Source.OrderBy, o.read.Source.Sorted = subst, o.path.sorted
	}
	o.merged = keys
	return true, nil
}

func (lo *lowerer) limits(o *openRead, l *limitRel) error {
	if l.count == nil {
		return nil
	}
	var err error
	if o.read.Limit, _, err = lo.compiled(l.count, nil); err != nil {
		return err
	}
	o.read.Offset, _, err = lo.compiled(l.offset, nil)
	return err
}

// pushLimit bounds what each shard returns.
func (lo *lowerer) pushLimit(o *openRead, l *limitRel) error {
	if o.closed || len(o.above) > 0 {
		return nil
	}
	o.closed = true
	return lo.limits(o, l)
}

// pushGroup makes the shards aggregate their rows in part. The returned
// aggregate is what they do.
func (lo *lowerer) pushGroup(o *openRead, r *groupRel) (*plan.Aggregate, bool, error) {
	if o.closed || len(o.above) > 0 || o.merged != nil || o.read.Source.Lock != plan.NoLock {
		return nil, false, nil
	}
	agg := &plan.Aggregate{}
	for _, e := range r.by {
		x, ok := lo.substitute(o, e)
		if !ok {
			return nil, false, nil
		}
		agg.GroupBy = append(agg.GroupBy, x)
	}
	for i := range r.calls {
		if !expr.Splittable(&r.calls[i]) {
			return nil, false, nil
		}
		ok := true
		c, err := lo.aggCall(&r.calls[i], func(e expr.Expr) (expr.Expr, error) {
			x, can := lo.substitute(o, e)
			ok = ok && can
			return x, nil
		})
		if err != nil {
			return nil, false, err
		}
		if !ok {
			return nil, false, nil
		}
		agg.Calls = append(agg.Calls, c)
	}
	o.read.Source.Aggregate = agg
	o.closed = true
	if r.limit == nil || o.path.sorted < len(r.by) {
		return agg, true, nil
	}
	o.read.Source.Sorted = len(r.by)
	return agg, true, lo.limits(o, r.limit)
}

// aggregated finishes a read that returns partial aggregates.
func (o *openRead) aggregated() physical.Node {
	a := o.read.Source.Aggregate
	for _, g := range a.GroupBy {
		o.read.Out = append(o.read.Out, g.Type())
	}
	for i := range a.Calls {
		o.read.Out = append(o.read.Out, expr.PartialTypes(&a.Calls[i])...)
	}
	return o.read
}

// pushDistinct makes each shard return distinct rows only.
func (lo *lowerer) pushDistinct(o *openRead) {
	if o.closed || len(o.above) > 0 || o.merged != nil || len(o.out) == 0 || o.read.Access.Kind == physical.ByKey ||
		o.read.Source.Lock != plan.NoLock {
		return
	}
	agg := &plan.Aggregate{}
	for i := range o.out {
		if !value.Orderable(o.out[i].x.Type()) {
			return
		}
		agg.GroupBy = append(agg.GroupBy, o.out[i].x)
	}
	o.read.Source.Aggregate = agg
	o.closed = true
}

// close finishes an open read: it returns the columns of need at least.
func (lo *lowerer) close(l low, need colset) (low, error) {
	o := l.open
	if o == nil {
		return l, nil
	}
	want := need
	for _, c := range o.above {
		want = lo.needed(want, c)
	}
	for _, k := range o.merged {
		want = lo.needed(want, k.X)
	}
	var cols layout
	var project []expr.Expr
	plain := true
	for _, c := range o.out {
		if !want.has(c.id) || cols.index(c.id) >= 0 {
			continue
		}
		if col, ok := c.x.(*expr.Column); !ok || col.Index != len(cols) {
			plain = false
		}
		cols = append(cols, c.id)
		project = append(project, c.x)
	}
	r := o.read
	switch {
	case r.Source.Aggregate != nil: // distinct: all of out, in order
		cols = nil
		for i, g := range r.Source.Aggregate.GroupBy {
			cols = append(cols, o.out[i].id)
			r.Out = append(r.Out, g.Type())
		}
	default:
		if len(project) == 0 && len(r.Source.Columns) > 0 {
			// An empty list would mean all columns.
			plain = false
			cols, project = layout{-1}, []expr.Expr{&expr.Const{Typ: boolType}}
		}
		for _, x := range project {
			r.Out = append(r.Out, x.Type())
		}
		if !plain || len(cols) != len(r.Source.Columns) {
			r.Source.Project = project
		}
	}
	out := low{node: r, cols: cols}
	if o.merged != nil {
		keys := make([]expr.SortKey, len(o.merged))
		for i, k := range o.merged {
			keys[i] = k
			x, err := lo.expr(k.X, cols)
			if err != nil {
				return low{}, err
			}
			keys[i].X = x
		}
		var err error
		if r.Merge, err = exec.CompileKeys(keys); err != nil {
			return low{}, err
		}
	}
	if len(o.above) > 0 {
		return lo.filtered(out, o.above)
	}
	return out, nil
}
