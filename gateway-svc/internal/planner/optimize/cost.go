package optimize

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/sql/expr"
)

// What things cost, in microseconds.
const (
	tripCost   = 40   // a read
	shardCost  = 5    // each shard that it asks
	seekCost   = 2    // a key, or a span in one shard
	scanCost   = 0.3  // a row that follows another
	entryCost  = 1.5  // a row that an index leads to
	returnCost = 0.2  // a row that a shard returns
	keepCost   = 0.2  // a row in a hash table, or one that is sorted
	rowCost    = 0.05 // a row that passes an operator

	// leastScan is how many rows a scan of everything is reckoned with at least: a plan that was
	// made for an empty table has to do while it grows.
	leastScan = 1000
	// farEnd is how much rarer than they are the matches of an ordered read count: all of them may
	// lie at its far end.
	farEnd = 10
)

// memo is what optimizing has found out about a statement.
type memo struct {
	origins   map[int]origin // by column
	probes    map[int]probe  // by the column that stands for a key
	estimates map[logical.Rel]logical.Estimate
	blocks    map[logical.Rel]logical.Rel // as they are joined
	guarded   map[[3]any]bool
}

func (opt *Optimizer) memo() *memo {
	if opt.learnt == nil {
		opt.learnt = &memo{map[int]origin{}, map[int]probe{}, map[logical.Rel]logical.Estimate{}, map[logical.Rel]logical.Rel{}, map[[3]any]bool{}}
	}
	return opt.learnt
}

// pathCost estimates a scan that goes by a path.
func (lo *Lowerer) pathCost(r *logical.Scan, p *AccessPath) (e logical.Estimate) {
	r = r.WithPolicy()
	for _, c := range r.Out {
		lo.opt.memo().origins[c.ID] = origin{r.Collection, c.Attr}
	}
	_, all := lo.table(r.Collection)
	read, spans := lo.entries(r, p)
	for i := range p.ranges {
		for _, t := range p.ranges[i].parts {
			if t.probe.Lookup != nil {
				e.Lookups = append(e.Lookups, t.probe.Lookup)
			}
		}
	}
	rest, pushed := p.rest(lo, r)
	filter := lo.share(rest, logical.ColumnsOf(r))
	shards, each := float64(max(1, len(lo.opt.Snapshot.Shards()))), scanCost
	if p.partition != nil || p.kind == physical.ByKey {
		shards = min(shards, max(1, spans))
	}
	if p.kind == physical.ByIndex {
		each = entryCost
	}
	e.Rows, e.Trips = max(1, min(read, all)*filter), tripCost+shardCost*shards
	if p.kind == physical.ByKey {
		e.Work = spans*seekCost + e.Rows*returnCost
		return e
	}
	returned := e.Rows
	if g := r.Goal; g != nil {
		if g.Rows > 0 && pushed && (g.Each == nil || p.tops(g)) {
			returned = min(returned, g.Rows*shards)
			read = min(read, lo.untilEnough(g, p, returned, filter, all))
		}
		if p.sorted < len(g.Keys) {
			e.Work = read * filter * keepCost
		}
	}
	e.Work += spans*shards*seekCost + read*each + returned*returnCost
	return e
}

// untilEnough estimates how many of all rows a path reads until it has the first ones.
func (lo *Lowerer) untilEnough(g *logical.Goal, p *AccessPath, wanted, filter, all float64) float64 {
	if filter < 1 {
		wanted *= farEnd / max(filter, 1/all)
	}
	switch {
	case p.sorted == len(g.Keys):
		return wanted
	case p.sorted > 0: // and those that are equal to the last so far
		if s := lo.spreadOf(g.Keys[p.sorted-1].X); s.distinct > 0 {
			return wanted + all/s.distinct
		}
	}
	return max(all, leastScan)
}

// rest returns the conditions that leave out rows which the path finds, and whether shards judge
// all of them.
func (p *AccessPath) rest(lo *Lowerer, r *logical.Scan) (rest []expr.Expr, pushed bool) {
	used, exact := map[int]bool{}, p.ExactConds()
	for i := range p.ranges {
		for _, t := range p.ranges[i].terms() {
			used[t.cond] = true
		}
	}
	pushed, given := true, lo.predicate(r, p)
	for i, c := range r.Conds {
		ok, _ := CanPushDown(c)
		pushed = pushed && (ok || exact[i])
		if !used[i] && !lo.opt.isProbe(c) && !logical.ContainsExpr(given, c) {
			rest = append(rest, c)
		}
	}
	return rest, pushed
}

// predicate returns the conditions of a path's partial index.
func (lo *Lowerer) predicate(r *logical.Scan, p *AccessPath) []expr.Expr {
	if p.index == nil || p.index.Where == nil {
		return nil
	}
	w, _ := lo.stored(r, p.index.Where) // covers has read it
	return logical.Conjuncts(nil, w)
}

// entries estimates how many rows a path looks at, and in how many spans or keys.
func (lo *Lowerer) entries(r *logical.Scan, p *AccessPath) (rows, spans float64) {
	t, all := lo.table(r.Collection)
	part := lo.share(lo.predicate(r, p), logical.ColumnsOf(r))
	if p.ranges == nil {
		return max(all, leastScan) * part, 1
	}
	for i := range p.ranges {
		kr, n := &p.ranges[i], 1.0
		for _, t := range kr.parts {
			if n *= float64(max(1, len(t.list))); t.array != nil {
				array, _ := knownValue(t.array)
				n *= elements(array.of(lo.opt.Params))
			}
		}
		spans += n
		if len(kr.parts) == len(p.cols) && (p.kind != physical.ByIndex || p.index.Unique) {
			rows += n
			continue
		}
		share := lo.termShare(kr.parts)
		if t != nil && len(kr.parts) > 0 && (len(kr.parts) > 1 || lo.spreadOf(kr.parts[0].of).column == nil) {
			id := p.index.ID // which knows of expressions, and of columns that depend on each other
			if p.kind != physical.ByIndex {
				id = 0
			}
			if d := t.Distinct(id, len(kr.parts)); d > 0 && (len(kr.parts) == 1 || n/d > share) {
				share = n / d
			}
		}
		rows += all * part * share * lo.termShare(kr.terms()[len(kr.parts):])
	}
	return min(rows, all), spans
}

// estimate estimates a rel.
func (lo *Lowerer) estimate(r logical.Rel) logical.Estimate {
	r = lo.optimized(r)
	e, ok := lo.opt.memo().estimates[r]
	if !ok {
		e = lo.estimateAnew(r)
		lo.opt.memo().estimates[r] = e
	}
	return e
}

func (lo *Lowerer) estimateAnew(r logical.Rel) (e logical.Estimate) {
	switch r := r.(type) {
	case logical.OneRow:
		return logical.Estimate{Rows: 1}
	case *logical.Scan:
		return lo.pathCost(r, lo.bestPath(r))
	case *logical.VirtualScan:
		return logical.Estimate{Rows: max(1, leastScan*lo.share(r.Conds, logical.ColumnsOf(r))), Work: leastScan * entryCost}
	case *logical.Values:
		return logical.Estimate{Rows: float64(len(r.Rows))}
	case *logical.WorkRead:
		return logical.Estimate{Rows: someElements}
	case *logical.CTERead:
		if e = lo.estimate(logical.InlineCTE(r)); !r.CTE.IsInlined() {
			e.Trips, e.Work = 0, e.Rows*rowCost
		}
		return e
	case *logical.Limit:
		in, g := r.Input, lo.goalOf(r)
		if s, ok := in.(*logical.Sort); ok {
			in, g.Keys = s.Input, s.Keys
		}
		in, _ = lo.wanting(in, g)
		if e = lo.estimate(in); g.Rows > 0 {
			e.Rows = min(e.Rows, g.Rows)
		}
		return e
	case *logical.TopN:
		in, g := lo.topOf(r)
		if e = lo.estimate(in); e.Lookups != nil {
			e.Rows = min(e.Rows, g.Rows)
		} else if !r.Loose {
			e.Work += e.Rows * 5 * keepCost
			e.Rows = min(e.Rows, g.Rows*lo.groups(r.By, e.Rows))
		}
		return e
	}
	for _, in := range logical.Inputs(r) {
		x := lo.estimate(in)
		e = logical.Estimate{Rows: e.Rows + x.Rows, Trips: e.Trips + x.Trips, Work: e.Work + x.Work + x.Rows*rowCost, Lookups: slices.Concat(e.Lookups, x.Lookups)}
	}
	switch r := r.(type) {
	case *logical.Project:
		lo.inherit(r.Out, r.Exprs)
	case *logical.Filter:
		e.Rows = max(1, e.Rows*lo.share(r.Conds, logical.ColumnsOf(r)))
	case *logical.Group:
		lo.inherit(r.Out, r.By)
		e.Rows = lo.groups(r.By, e.Rows)
	case *logical.Distinct:
		if r.On != nil {
			e.Rows = lo.groups(r.On, e.Rows)
		}
	case *logical.SetFunc, *logical.Recursive:
		e.Rows *= someElements * someElements
	}
	return e
}

// inherit notes where the columns come from that are other columns.
func (lo *Lowerer) inherit(out []logical.Column, from []expr.Expr) {
	origins := lo.opt.memo().origins
	for i, x := range from {
		if c, ok := StripRelabel(x).(*expr.Column); ok && origins[c.Index].coll != nil {
			origins[out[i].ID] = origins[c.Index]
		}
	}
}

// groups estimates how many distinct values so many rows have.
func (lo *Lowerer) groups(by []expr.Expr, rows float64) float64 {
	n := 1.0
	for _, x := range by {
		if d := lo.spreadOf(x).distinct; d > 0 {
			n *= d
		} else if d, ok := lo.countBuckets(x); ok {
			n *= d
		} else {
			n *= rows
		}
	}
	return min(n, rows)
}

// note keeps the estimate of a node for EXPLAIN.
func (lo *Lowerer) note(n physical.Node, r logical.Rel) {
	if lo.Plan.Estimates == nil || n == nil {
		return
	}
	e := lo.estimate(r)
	lo.Plan.Estimates[n] = physical.Estimate{Start: e.Trips, Cost: e.Total(), Rows: e.Rows, Width: lo.width(r)}
}

// width estimates the bytes of a row: each column has its share of its table's.
func (lo *Lowerer) width(r logical.Rel) (bytes int) {
	for _, c := range r.Columns() {
		n := 8
		if o := lo.opt.memo().origins[c.ID]; o.coll != nil {
			if t, rows := lo.table(o.coll); t != nil {
				n = max(1, int(t.Bytes/rows)/len(o.coll.Columns))
			}
		}
		bytes += n
	}
	return bytes
}
