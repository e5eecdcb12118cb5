package optimize

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/engine"
	"nodedb.internal/gateway-svc/internal/engine/engines"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// OpenRead is a read of one collection that can still accept pushed-down work.
type OpenRead struct {
	Read *physical.Read
	scan *logical.Scan
	path *AccessPath
	// Columns holds the column IDs that correspond to Read.Source.Columns.
	Columns Layout
	// out holds the columns to return, as expressions over Columns.
	out []outCol
	// GatewayConds holds the conditions that shards cannot evaluate. They refer to columns by ID.
	GatewayConds []expr.Expr
	// Selection has the conditions that an engine.Selector takes over. It is nil for other engines.
	Selection *engine.Selection
	// merged holds the sort keys by which the shards order their rows.
	merged []expr.SortKey
	closed bool // no more work may be pushed down
}

type outCol struct {
	id int
	x  expr.Expr // lowered; refers to positions in Source.Columns
}

// CanPushDown reports whether shards can evaluate the lowered expression e. dynamic reports whether
// parts of e must first be replaced with their values on each execution.
func CanPushDown(e expr.Expr) (ok, dynamic bool) {
	ok = true
	branches := 0 // the number of enclosing expressions that may skip the current one
	var visit func(e expr.Expr) (columns bool)
	visit = func(e expr.Expr) bool {
		columns := false
		for i, c := range expr.Children(nil, e) {
			branch := i > 0 && isChoice(e)
			if branch {
				branches++
			}
			if columns = visit(c) || columns; branch {
				branches--
			}
		}
		switch e := e.(type) {
		case *expr.Column:
			return true
		case *expr.OuterRef:
			dynamic = true
		case *expr.Subquery:
			ok = false
		case *expr.RowCtor:
			ok = ok && e.Names == nil // field names are not sent to shards
		case *expr.Call:
			f := expr.Lookup(e.Func)
			switch {
			case expr.IsGuarded(e):
				return true
			case f == nil || f.Volatility == expr.Volatile || f.RetSet:
				ok = false
			case e.Invoke != nil: // The gateway calls it once, so it must not be one that the statement may skip.
				ok, dynamic = ok && !columns && branches == 0, true
			case f.Volatility == expr.Stable && columns && !shiftsByFixedTime(e):
				ok = false
			case f.Volatility == expr.Stable:
				dynamic = true
			case !columns && (e.Typ.Kind == value.TSQuery || e.Typ.Kind == value.TSVector): // too slow to repeat for each row
				dynamic = true
			}
		case *expr.Quantified:
			if f := expr.Lookup(e.Op); f != nil && f.Volatility == expr.Stable {
				ok, dynamic = ok && !columns, true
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

// shiftsByFixedTime reports whether a call adds or subtracts a constant interval without days or months
// to or from a timestamptz. The result then does not depend on the time zone.
func shiftsByFixedTime(e *expr.Call) bool {
	if name := expr.Lookup(e.Func).Name; name != "timestamptz_pl_interval" && name != "timestamptz_mi_interval" {
		return false
	}
	by, err := expr.Fold(e.Args[1])
	k, ok := by.(*expr.Const)
	if err != nil || !ok || k.Value.IsNull() {
		return false
	}
	months, days, _ := value.IntervalParts(k.Value)
	return months == 0 && days == 0
}

// isChoice reports whether e evaluates the operands after its first one only under a condition.
func isChoice(e expr.Expr) bool {
	switch e.(type) {
	case *expr.Case, *expr.Coalesce:
		return true
	}
	return false
}

// alwaysFalse reports whether one of the conditions is a constant that is not true.
func (lo *Lowerer) alwaysFalse(conds []expr.Expr) bool {
	for _, c := range conds {
		if hasColumn(c) || logical.HasSubquery(c) {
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

// LowerScan opens a read of a collection.
func (lo *Lowerer) LowerScan(r *logical.Scan, need logical.ColumnSet) (Lowered, error) {
	r = r.WithPolicy()
	if e, ok := engines.Of(r.Collection).(engine.Scanner); ok {
		return lo.engineScan(e, r, need)
	}
	if e, ok := engines.Of(r.Collection).(engine.Selector); ok {
		return lo.selectorScan(e, r, need)
	}
	if lo.alwaysFalse(r.Conds) {
		n := &physical.Values{Out: logical.TypesOf(r.Out)}
		var cols Layout
		for _, c := range r.Out {
			cols = append(cols, c.ID)
		}
		if r.RowKey >= 0 {
			n.Out, cols = append(n.Out, value.Of(value.Int8)), append(cols, r.RowKey)
		}
		return Lowered{Node: n, cols: cols}, nil
	}
	lo.Reads++
	a, p, err := lo.ChooseAccess(r)
	if err != nil {
		return Lowered{}, err
	}
	if r.Goal != nil && r.Goal.Streamed {
		for _, k := range r.Goal.Keys {
			need = lo.withUsedColumns(need, k.X)
		}
	}
	l, err := lo.scanBy(r, need, a, p)
	if err == nil && p.search != nil {
		err = lo.useSearch(l.Open.Read, p.search)
	}
	if err == nil && len(lo.outer) > 0 {
		l.Open.Read.Gate, err = lo.compileGate(r)
	}
	if err == nil && r.Goal != nil && r.Goal.Streamed {
		return lo.streamInOrder(l, need)
	}
	if err == nil && p.kind != physical.ByKey && p.ranges != nil && (r.Goal == nil || r.Goal.Limit == nil) {
		t, _ := lo.tableStats(r.Collection)
		l.Open.Read.Many = t != nil && lo.pathCost(r, p).Rows > wire.SmallRows
	}
	return l, err
}

// compileGate compiles the conditions of a scan that depend only on outer rows. It returns nil if there
// are none.
func (lo *Lowerer) compileGate(r *logical.Scan) (*exec.Compiled, error) {
	own := logical.ColumnsOf(r)
	c, _, err := lo.Compile(logical.Conjunction(slices.DeleteFunc(slices.Clone(r.Conds), func(c expr.Expr) bool {
		return !logical.IsRepeatable(c) || lo.opt.UsesAny(c, own) || lo.opt.isProbe(c)
	})), nil)
	return c, err
}

// scanBy opens a read that uses the access a, which was compiled from the path p.
func (lo *Lowerer) scanBy(r *logical.Scan, need logical.ColumnSet, a physical.Access, p *AccessPath) (Lowered, error) {
	done := p.ExactConds()
	o := &OpenRead{scan: r, path: p, Read: &physical.Read{Coll: r.Collection, Access: a}}
	var rest []expr.Expr
	used, policy := need.Clone(), 0
	for i, c := range r.Conds {
		if done[i] || lo.opt.isProbe(c) {
			continue
		}
		if rest = append(rest, c); i < r.PolicyConds {
			policy++
		}
		lo.opt.AddUsedColumns(&used, c)
	}
	lo.sourceColumns(o, used)
	src := &o.Read.Source
	src.Table = plan.Table{ID: r.Collection.ID, Version: r.Collection.Version}
	src.Lock, src.LockWait = r.Lock, r.Wait
	if err := lo.divideConds(o, rest, policy); err != nil {
		return Lowered{}, err
	}
	for _, c := range r.Out {
		if i := o.Columns.indexOf(c.ID); i >= 0 {
			o.out = append(o.out, outCol{c.ID, &expr.Column{Index: i, Typ: c.Type, Name: c.Name}})
		}
	}
	if r.RowKey >= 0 {
		if i := o.Columns.indexOf(r.RowKey); i >= 0 {
			o.out = append(o.out, outCol{r.RowKey, &expr.Column{Index: i, Typ: value.Of(value.Int8)}})
		}
	}
	return Lowered{Open: o}, nil
}

// divideConds assigns each condition to the shards if they can evaluate it, and to the gateway
// otherwise. The first policy conditions come from row policies.
func (lo *Lowerer) divideConds(o *OpenRead, conds []expr.Expr, policy int) error {
	var filters []expr.Expr
	policyAbove := 0
	for i, c := range conds {
		if !logical.HasSubquery(c) {
			x, err := lo.LowerExpr(c, o.Columns)
			if err != nil {
				return err
			}
			if ok, dynamic := CanPushDown(x); ok && (i < policy || policyAbove == 0 || cannotFail(x)) {
				o.Read.Dynamic, filters = o.Read.Dynamic || dynamic, append(filters, x)
				continue
			}
		}
		if o.GatewayConds = append(o.GatewayConds, c); i < policy {
			policyAbove++
			lo.opt.Security.AtGateway = true
		}
	}
	o.GatewayConds = guardByPolicy(o.GatewayConds, policyAbove)
	if e, ok := engines.Of(o.Read.Coll).(engine.Selector); ok {
		return o.selectGroups(e, filters, policy-policyAbove)
	}
	o.Read.Source.Filter = logical.Conjunction(guardByPolicy(filters, policy-policyAbove))
	return nil
}

// sourceColumns sets the columns that the read decodes, in ascending order of their IDs in the
// collection.
func (lo *Lowerer) sourceColumns(o *OpenRead, used logical.ColumnSet) {
	type src struct {
		attr uint32
		id   int
		typ  value.Type
	}
	cs := make([]src, 0, 16)
	for _, c := range o.scan.Out {
		if used.Has(c.ID) {
			cs = append(cs, src{c.Attr, c.ID, c.Type})
		}
	}
	if k := o.scan.RowKey; k >= 0 && used.Has(k) {
		cs = append(cs, src{catalog.RowID, k, value.Of(value.Int8)})
	}
	slices.SortFunc(cs, func(a, b src) int { return int(a.attr) - int(b.attr) })
	source := &o.Read.Source
	o.Columns, o.out = slices.Grow(o.Columns, len(cs)), slices.Grow(o.out, len(cs))
	source.Columns, source.Types = slices.Grow(source.Columns, len(cs)), slices.Grow(source.Types, len(cs))
	for _, c := range cs {
		o.Columns = append(o.Columns, c.id)
		source.Columns = append(source.Columns, c.attr)
		source.Types = append(source.Types, c.typ)
	}
}

// substituteSourceColumns rewrites e, which refers to the output columns of an open read, in terms of the read's
// source columns. It returns false if e refers to other columns than these and those of outer
// queries, or if shards cannot evaluate it.
func (lo *Lowerer) substituteSourceColumns(o *OpenRead, e expr.Expr) (expr.Expr, bool) {
	if logical.HasSubquery(e) {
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
		return lo.lowerColumn(c, nil)
	})
	if err != nil || logical.GrewTooMuch(e, x) {
		return nil, false
	}
	ok, dynamic := CanPushDown(x)
	if !ok {
		return nil, false
	}
	o.Read.Dynamic = o.Read.Dynamic || dynamic
	x, added, err := expr.FoldAndMeasure(x)
	if err == nil {
		// If the meter fails, lowering e at the gateway reports the error.
		err = lo.opt.Meter.Add(added)
	}
	if err != nil {
		return nil, false
	}
	return x, true
}

// pushProject makes the read return the projection's columns.
func (lo *Lowerer) pushProject(o *OpenRead, r *logical.Project, need logical.ColumnSet) bool {
	if o.closed || len(o.GatewayConds) > 0 || o.merged != nil {
		return false
	}
	var out []outCol
	for i, e := range r.Exprs {
		if !need.Has(r.Out[i].ID) {
			continue
		}
		x, ok := lo.substituteSourceColumns(o, e)
		if !ok {
			return false
		}
		out = append(out, outCol{r.Out[i].ID, x})
	}
	o.out = out
	return true
}

// pushSort makes the shards return sorted rows, which the gateway merges.
func (lo *Lowerer) pushSort(o *OpenRead, keys []expr.SortKey, l *logical.Limit) (bool, error) {
	if o.closed || len(o.GatewayConds) > 0 || o.merged != nil || o.Read.Access.Kind == physical.ByKey || o.Read.Source.Lock != plan.NoLock {
		return false, nil
	}
	subst := make([]expr.SortKey, len(keys))
	for i, k := range keys {
		x, ok := lo.substituteSourceColumns(o, k.X)
		if !ok {
			return false, nil
		}
		subst[i] = k
		subst[i].X = x
	}
	if l != nil {
		if err := lo.setReadLimit(o, l); err != nil {
			return false, err
		}
	}
	if o.path.sorted < len(keys) {
		o.Read.Source.OrderBy, o.Read.Source.Sorted = subst, o.path.sorted
	}
	o.merged = keys
	if o.path.rank != nil && l != nil && l.Count != nil {
		return true, lo.useRanking(o)
	}
	return true, nil
}

func (lo *Lowerer) setReadLimit(o *OpenRead, l *logical.Limit) error {
	if l.Count == nil {
		return nil
	}
	var err error
	if o.Read.Limit, _, err = lo.Compile(l.Count, nil); err != nil {
		return err
	}
	o.Read.Offset, _, err = lo.Compile(l.Offset, nil)
	return err
}

// pushLimit limits the number of rows that each shard returns.
func (lo *Lowerer) pushLimit(o *OpenRead, l *logical.Limit) error {
	if o.closed || len(o.GatewayConds) > 0 {
		return nil
	}
	o.closed = true
	return lo.setReadLimit(o, l)
}

// pushGroup makes the shards compute partial aggregates. It returns the aggregation that the shards
// perform.
func (lo *Lowerer) pushGroup(o *OpenRead, r *logical.Group) (*plan.Aggregate, bool, error) {
	if o.closed || len(o.GatewayConds) > 0 || o.merged != nil || o.Read.Source.Lock != plan.NoLock {
		return nil, false, nil
	}
	agg := &plan.Aggregate{}
	for _, e := range r.By {
		x, ok := lo.substituteSourceColumns(o, e)
		if !ok {
			return nil, false, nil
		}
		agg.GroupBy = append(agg.GroupBy, x)
	}
	for i := range r.Calls {
		if !expr.Splittable(&r.Calls[i]) {
			return nil, false, nil
		}
		ok := true
		c, err := lo.mapAggCall(&r.Calls[i], func(e expr.Expr) (expr.Expr, error) {
			x, can := lo.substituteSourceColumns(o, e)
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
	o.Read.Source.Aggregate = agg
	o.closed = true
	if r.Limit == nil || o.path.sorted < len(r.By) {
		return agg, true, nil
	}
	o.Read.Source.Sorted = len(r.By)
	return agg, true, lo.setReadLimit(o, r.Limit)
}

// finishPartialAggregate finishes a read that returns partial aggregates.
func (o *OpenRead) finishPartialAggregate() physical.Node {
	a := o.Read.Source.Aggregate
	for _, g := range a.GroupBy {
		o.Read.Out = append(o.Read.Out, g.Type())
	}
	for i := range a.Calls {
		o.Read.Out = append(o.Read.Out, expr.PartialTypes(&a.Calls[i])...)
	}
	return o.Read
}

// pushDistinct makes each shard remove duplicates from its rows.
func (lo *Lowerer) pushDistinct(o *OpenRead) {
	if o.closed || len(o.GatewayConds) > 0 || o.merged != nil || len(o.out) == 0 || o.Read.Access.Kind == physical.ByKey ||
		o.Read.Source.Lock != plan.NoLock {
		return
	}
	agg := &plan.Aggregate{}
	for i := range o.out {
		if !value.Orderable(o.out[i].x.Type()) {
			return
		}
		agg.GroupBy = append(agg.GroupBy, o.out[i].x)
	}
	o.Read.Source.Aggregate = agg
	o.closed = true
}

// closeRead finishes an open read. The resulting node returns at least the columns in need.
func (lo *Lowerer) closeRead(l Lowered, need logical.ColumnSet) (Lowered, error) {
	o := l.Open
	if o == nil {
		return l, nil
	}
	want := need
	for _, c := range o.GatewayConds {
		want = lo.withUsedColumns(want, c)
	}
	for _, k := range o.merged {
		want = lo.withUsedColumns(want, k.X)
	}
	var cols Layout
	var project []expr.Expr
	plain := true
	for _, c := range o.out {
		if !want.Has(c.id) || cols.indexOf(c.id) >= 0 {
			continue
		}
		if col, ok := c.x.(*expr.Column); !ok || col.Index != len(cols) {
			plain = false
		}
		cols = append(cols, c.id)
		project = append(project, c.x)
	}
	r := o.Read
	switch {
	case r.Source.Aggregate != nil: // a pushed-down DISTINCT returns all of o.out, in order
		cols = nil
		for i, g := range r.Source.Aggregate.GroupBy {
			cols = append(cols, o.out[i].id)
			r.Out = append(r.Out, g.Type())
		}
	default:
		if len(project) == 0 && len(r.Source.Columns) > 0 {
			// An empty projection would return all columns, so project a dummy constant instead.
			plain = false
			cols, project = Layout{-1}, []expr.Expr{&expr.Const{Typ: value.Of(value.Bool)}}
		}
		for _, x := range project {
			r.Out = append(r.Out, x.Type())
		}
		if !plain || len(cols) != len(r.Source.Columns) {
			r.Source.Project = project
		}
	}
	out := Lowered{Node: r, cols: cols}
	if o.merged != nil {
		keys := make([]expr.SortKey, len(o.merged))
		for i, k := range o.merged {
			keys[i] = k
			x, err := lo.LowerExpr(k.X, cols)
			if err != nil {
				return Lowered{}, err
			}
			keys[i].X = x
		}
		var err error
		if r.Merge, err = exec.CompileKeys(keys); err != nil {
			return Lowered{}, err
		}
	}
	if len(o.GatewayConds) > 0 {
		return lo.addFilter(out, o.GatewayConds)
	}
	return out, nil
}
