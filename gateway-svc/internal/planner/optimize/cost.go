package optimize

import (
	"cmp"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/sql/expr"
)

// Estimated costs, in microseconds.
const (
	tripCost   = 40   // per read request
	shardCost  = 5    // per shard that a read contacts
	seekCost   = 2    // per key, or per span in one shard
	scanCost   = 0.3  // per row read sequentially
	entryCost  = 1.5  // per row fetched through a secondary index
	returnCost = 0.2  // per row that a shard returns
	keepCost   = 0.2  // per row that is put in a hash table or sorted
	rowCost    = 0.05 // per row that passes through an operator

	// minScanRows is the minimum number of rows assumed for a full scan, because a plan that was made
	// for an empty table must remain acceptable while the table grows.
	minScanRows = 1000
	// farEndPenalty is a penalty factor for an ordered read with a filter. Matching rows are assumed
	// to be this many times rarer than estimated, because they may all be at the far end of the
	// range.
	farEndPenalty = 10
)

// memo caches what the optimizer has computed for a statement.
type memo struct {
	origins   map[int]origin // keyed by column ID
	probes    map[int]probe  // keyed by the ID of the placeholder column for a lookup key
	estimates map[logical.Rel]logical.Estimate
	blocks    map[logical.Rel]logical.Rel // the ordered form of each join block
	guarded   map[[3]any]bool
}

func (opt *Optimizer) memo() *memo {
	if opt.cache == nil {
		opt.cache = &memo{map[int]origin{}, map[int]probe{}, map[logical.Rel]logical.Estimate{}, map[logical.Rel]logical.Rel{}, map[[3]any]bool{}}
	}
	return opt.cache
}

// pathCost estimates the cost of a scan that uses the access path p.
func (lo *Lowerer) pathCost(r *logical.Scan, p *AccessPath) (e logical.Estimate) {
	r = r.WithPolicy()
	if p.rank != nil {
		return lo.rankedCost(r, p)
	}
	for _, c := range r.Out {
		lo.opt.memo().origins[c.ID] = origin{r.Collection, c.Attr}
	}
	if f := cmp.Or(p.search, p.filter); f != nil {
		return lo.filteredCost(r, f)
	}
	_, all := lo.tableStats(r.Collection)
	read, spans := lo.estimateEntries(r, p)
	for i := range p.ranges {
		for _, t := range p.ranges[i].parts {
			if t.probe.Lookup != nil {
				e.Lookups = append(e.Lookups, t.probe.Lookup)
			}
		}
	}
	rest, pushed := p.residualConds(lo, r)
	filter := lo.scanSelectivity(r, rest)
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
		if g.Rows > 0 && pushed && (g.PerGroup == nil || p.canLimitPerSpan(g)) {
			returned = min(returned, g.Rows*shards)
			read = min(read, lo.rowsReadForGoal(g, p, returned, filter, all))
		}
		if p.sorted < len(g.Keys) {
			e.Work = read * filter * keepCost
		}
	}
	e.Work += spans*shards*seekCost + read*each + returned*returnCost
	return e
}

// rowsReadForGoal estimates how many of the table's rows a path reads before it has found the first
// wanted rows.
func (lo *Lowerer) rowsReadForGoal(g *logical.Goal, p *AccessPath, wanted, filter, all float64) float64 {
	if filter < 1 {
		wanted *= farEndPenalty / max(filter, 1/all)
	}
	switch {
	case p.sorted == len(g.Keys):
		return wanted
	case p.sorted > 0: // plus the rows that tie with the last one on the sorted prefix
		if s := lo.distributionOf(g.Keys[p.sorted-1].X); s.distinct > 0 {
			return wanted + all/s.distinct
		}
	}
	return max(all, minScanRows)
}

// residualConds returns the conditions that still filter the rows which the path finds, and whether
// shards can evaluate all of them.
func (p *AccessPath) residualConds(lo *Lowerer, r *logical.Scan) (rest []expr.Expr, pushed bool) {
	used, exact := map[int]bool{}, p.ExactConds()
	for i := range p.ranges {
		for _, t := range p.ranges[i].terms() {
			used[t.cond] = true
		}
	}
	pushed, given := true, lo.indexPredicate(r, p)
	for i, c := range r.Conds {
		ok, _ := CanPushDown(c)
		pushed = pushed && (ok || exact[i])
		if !used[i] && !lo.opt.isProbe(c) && !logical.ContainsExpr(given, c) {
			rest = append(rest, c)
		}
	}
	return rest, pushed
}

// indexPredicate returns the conjuncts of the predicate of the path's index, if it is a partial index.
func (lo *Lowerer) indexPredicate(r *logical.Scan, p *AccessPath) []expr.Expr {
	if p.index == nil || p.index.Where == nil {
		return nil
	}
	w, _ := lo.decodeStoredExpr(r, p.index.Where) // indexCoversScan has already decoded it without error
	return logical.Conjuncts(nil, w)
}

// estimateEntries estimates how many rows a path examines, and how many spans or keys it reads.
func (lo *Lowerer) estimateEntries(r *logical.Scan, p *AccessPath) (rows, spans float64) {
	t, all := lo.tableStats(r.Collection)
	part := lo.estimateSelectivity(lo.indexPredicate(r, p), logical.ColumnsOf(r))
	if p.ranges == nil {
		return max(all, minScanRows) * part, 1
	}
	for i := range p.ranges {
		kr, n := &p.ranges[i], 1.0
		for _, t := range kr.parts {
			if n *= float64(max(1, len(t.list))); t.array != nil {
				array, _ := knownValue(t.array)
				n *= estimateArrayLength(array.valueFor(lo.opt.Params))
			}
		}
		spans += n
		if len(kr.parts) == len(p.cols) && (p.kind != physical.ByIndex || p.index.Unique) {
			rows += n
			continue
		}
		share := lo.termSelectivity(kr.parts)
		if t != nil && len(kr.parts) > 0 && (len(kr.parts) > 1 || lo.distributionOf(kr.parts[0].of).column == nil) {
			id := p.index.ID // index statistics cover expressions and correlated columns
			if p.kind != physical.ByIndex {
				id = 0
			}
			if d := t.Distinct(id, len(kr.parts)); d > 0 && (len(kr.parts) == 1 || n/d > share) {
				share = n / d
			}
		}
		rows += all * part * share * lo.termSelectivity(kr.terms()[len(kr.parts):])
	}
	return min(rows, all), spans
}

// estimate returns the estimated row count and cost of r. The result is cached.
func (lo *Lowerer) estimate(r logical.Rel) logical.Estimate {
	r = lo.orderJoins(r)
	e, ok := lo.opt.memo().estimates[r]
	if !ok {
		e = lo.computeEstimate(r)
		lo.opt.memo().estimates[r] = e
	}
	return e
}

func (lo *Lowerer) computeEstimate(r logical.Rel) (e logical.Estimate) {
	switch r := r.(type) {
	case logical.OneRow:
		return logical.Estimate{Rows: 1}
	case *logical.Scan:
		return lo.pathCost(r, lo.bestPath(r))
	case *logical.VirtualScan:
		rows := float64(cmp.Or(r.KnownRows, minScanRows))
		return logical.Estimate{Rows: max(1, rows*lo.estimateSelectivity(r.Conds, logical.ColumnsOf(r))), Work: rows * entryCost}
	case *logical.Values:
		return logical.Estimate{Rows: float64(len(r.Rows))}
	case *logical.Traversal:
		return r.Plan.Estimate(r, traversalLowerer{lo})
	case *logical.WorkRead, *logical.Source:
		return logical.Estimate{Rows: defaultElements}
	case *logical.CTERead:
		if e = lo.estimate(logical.InlineCTE(r)); !r.CTE.IsInlined() {
			e.Trips, e.Work = 0, e.Rows*rowCost
		}
		return e
	case *logical.Limit:
		in, g := r.Input, lo.goalOf(r)
		if r.Otherwise != nil {
			e = lo.estimate(in)
			e.Rows = min(e.Rows, overfetch*g.Rows)
			return e
		}
		if s, ok := in.(*logical.Sort); ok {
			in, g.Keys = s.Input, s.Keys
		}
		in, _ = lo.planForGoal(in, g)
		if e = lo.estimate(in); g.Rows > 0 {
			e.Rows = min(e.Rows, g.Rows)
		}
		return e
	case *logical.TopN:
		in, g := lo.planTopNInput(r)
		if e = lo.estimate(in); e.Lookups != nil {
			e.Rows = min(e.Rows, g.Rows)
		} else if !r.Loose {
			e.Work += e.Rows * 5 * keepCost
			e.Rows = min(e.Rows, g.Rows*lo.estimateGroups(r.By, e.Rows))
		}
		return e
	}
	for _, in := range logical.Inputs(r) {
		x := lo.estimate(in)
		e = logical.Estimate{Rows: e.Rows + x.Rows, Trips: e.Trips + x.Trips, Work: e.Work + x.Work + x.Rows*rowCost, Lookups: slices.Concat(e.Lookups, x.Lookups)}
	}
	switch r := r.(type) {
	case *logical.Project:
		lo.inheritOrigins(r.Out, r.Exprs)
	case *logical.Filter:
		e.Rows = max(1, e.Rows*lo.estimateSelectivity(r.Conds, logical.ColumnsOf(r)))
	case *logical.Group:
		lo.inheritOrigins(r.Out, r.By)
		e.Rows = lo.estimateGroups(r.By, e.Rows)
	case *logical.Distinct:
		if r.On != nil {
			e.Rows = lo.estimateGroups(r.On, e.Rows)
		}
	case *logical.SetFunc, *logical.Recursive:
		e.Rows *= defaultElements * defaultElements
	}
	return e
}

// inheritOrigins records the origin of each output column that is a plain copy of another column.
func (lo *Lowerer) inheritOrigins(out []logical.Column, from []expr.Expr) {
	origins := lo.opt.memo().origins
	for i, x := range from {
		if c, ok := StripRelabel(x).(*expr.Column); ok && origins[c.Index].coll != nil {
			origins[out[i].ID] = origins[c.Index]
		}
	}
}

// estimateGroups estimates the number of distinct values of by in the given number of rows.
func (lo *Lowerer) estimateGroups(by []expr.Expr, rows float64) float64 {
	n := 1.0
	for _, x := range by {
		if d := lo.distributionOf(x).distinct; d > 0 {
			n *= d
		} else if d, ok := lo.countBuckets(x); ok {
			n *= d
		} else {
			n *= rows
		}
	}
	return min(n, rows)
}

// recordEstimate records the estimate of a node for EXPLAIN.
func (lo *Lowerer) recordEstimate(n physical.Node, r logical.Rel) {
	if lo.Plan.Estimates == nil || n == nil {
		return
	}
	e := lo.estimate(r)
	lo.Plan.Estimates[n] = physical.Estimate{Start: e.Trips, Cost: e.Total(), Rows: e.Rows, Width: lo.estimateWidth(r)}
}

// estimateWidth estimates the size of a row in bytes. It assumes that all columns of a table have
// the same size.
func (lo *Lowerer) estimateWidth(r logical.Rel) (bytes int) {
	for _, c := range r.Columns() {
		n := 8
		if o := lo.opt.memo().origins[c.ID]; o.coll != nil {
			if t, rows := lo.tableStats(o.coll); t != nil {
				n = max(1, int(t.Bytes/rows)/len(o.coll.Columns))
			}
		}
		bytes += n
	}
	return bytes
}
