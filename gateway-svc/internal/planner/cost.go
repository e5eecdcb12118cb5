package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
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

// estimate is what a rel is expected to yield and to cost; under a lookup, for one key.
type estimate struct {
	rows float64
	// trips is what requests cost however many keys they have; work is the rest.
	trips, work float64
	lookups     []*lookup // whose keys find rows
}

func (e estimate) total() float64 { return e.trips + e.work }

// memo is what optimizing has found out about a statement.
type memo struct {
	origins   map[int]origin // by column
	probes    map[int]probe  // by the column that stands for a key
	estimates map[rel]estimate
	blocks    map[rel]rel // as they are joined
	guarded   map[[3]any]bool
}

func (b *binder) memo() *memo {
	if b.learnt == nil {
		b.learnt = &memo{map[int]origin{}, map[int]probe{}, map[rel]estimate{}, map[rel]rel{}, map[[3]any]bool{}}
	}
	return b.learnt
}

// pathCost estimates a scan that goes by a path.
func (lo *lowerer) pathCost(r *scanRel, p *path) (e estimate) {
	r = r.whole()
	for _, c := range r.out {
		lo.b.memo().origins[c.id] = origin{r.coll, c.attr}
	}
	_, all := lo.table(r.coll)
	read, spans := lo.entries(r, p)
	for i := range p.ranges {
		for _, t := range p.ranges[i].parts {
			if t.probe.lookup != nil {
				e.lookups = append(e.lookups, t.probe.lookup)
			}
		}
	}
	rest, pushed := p.rest(lo, r)
	filter := lo.share(rest, colsOf(r))
	shards, each := float64(max(1, len(lo.b.Snapshot.Shards()))), scanCost
	if p.partition != nil || p.kind == physical.ByKey {
		shards = min(shards, max(1, spans))
	}
	if p.kind == physical.ByIndex {
		each = entryCost
	}
	e.rows, e.trips = max(1, min(read, all)*filter), tripCost+shardCost*shards
	if p.kind == physical.ByKey {
		e.work = spans*seekCost + e.rows*returnCost
		return e
	}
	returned := e.rows
	if g := r.want; g != nil {
		if g.rows > 0 && pushed && (g.each == nil || p.tops(g)) {
			returned = min(returned, g.rows*shards)
			read = min(read, lo.untilEnough(g, p, returned, filter, all))
		}
		if p.sorted < len(g.keys) {
			e.work = read * filter * keepCost
		}
	}
	e.work += spans*shards*seekCost + read*each + returned*returnCost
	return e
}

// untilEnough estimates how many of all rows a path reads until it has the first ones.
func (lo *lowerer) untilEnough(g *goal, p *path, wanted, filter, all float64) float64 {
	if filter < 1 {
		wanted *= farEnd / max(filter, 1/all)
	}
	switch {
	case p.sorted == len(g.keys):
		return wanted
	case p.sorted > 0: // and those that are equal to the last so far
		if s := lo.spreadOf(g.keys[p.sorted-1].X); s.distinct > 0 {
			return wanted + all/s.distinct
		}
	}
	return max(all, leastScan)
}

// rest returns the conditions that leave out rows which the path finds, and whether shards judge
// all of them.
func (p *path) rest(lo *lowerer, r *scanRel) (rest []expr.Expr, pushed bool) {
	used, exact := map[int]bool{}, p.exact()
	for i := range p.ranges {
		for _, t := range p.ranges[i].terms() {
			used[t.cond] = true
		}
	}
	pushed, given := true, lo.predicate(r, p)
	for i, c := range r.conds {
		ok, _ := pushable(c)
		pushed = pushed && (ok || exact[i])
		if !used[i] && !lo.b.isProbe(c) && !containsExpr(given, c) {
			rest = append(rest, c)
		}
	}
	return rest, pushed
}

// predicate returns the conditions of a path's partial index.
func (lo *lowerer) predicate(r *scanRel, p *path) []expr.Expr {
	if p.index == nil || p.index.Where == nil {
		return nil
	}
	w, _ := lo.stored(r, p.index.Where) // covers has read it
	return conjuncts(nil, w)
}

// entries estimates how many rows a path looks at, and in how many spans or keys.
func (lo *lowerer) entries(r *scanRel, p *path) (rows, spans float64) {
	t, all := lo.table(r.coll)
	part := lo.share(lo.predicate(r, p), colsOf(r))
	if p.ranges == nil {
		return max(all, leastScan) * part, 1
	}
	for i := range p.ranges {
		kr, n := &p.ranges[i], 1.0
		for _, t := range kr.parts {
			if n *= float64(max(1, len(t.list))); t.array != nil {
				array, _ := knownValue(t.array)
				n *= elements(array.of(lo.b.Params))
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
func (lo *lowerer) estimate(r rel) estimate {
	r = lo.optimized(r)
	e, ok := lo.b.memo().estimates[r]
	if !ok {
		e = lo.estimateAnew(r)
		lo.b.memo().estimates[r] = e
	}
	return e
}

func (lo *lowerer) estimateAnew(r rel) (e estimate) {
	switch r := r.(type) {
	case oneRel:
		return estimate{rows: 1}
	case *scanRel:
		return lo.pathCost(r, lo.bestPath(r))
	case *virtualRel:
		return estimate{rows: max(1, leastScan*lo.share(r.conds, colsOf(r))), work: leastScan * entryCost}
	case *valuesRel:
		return estimate{rows: float64(len(r.rows))}
	case *workRel:
		return estimate{rows: someElements}
	case *cteRel:
		if e = lo.estimate(inlined(r)); !r.cte.inline() {
			e.trips, e.work = 0, e.rows*rowCost
		}
		return e
	case *limitRel:
		in, g := r.in, lo.goalOf(r)
		if s, ok := in.(*sortRel); ok {
			in, g.keys = s.in, s.keys
		}
		in, _ = lo.wanting(in, g)
		if e = lo.estimate(in); g.rows > 0 {
			e.rows = min(e.rows, g.rows)
		}
		return e
	case *topRel:
		in, g := lo.topOf(r)
		if e = lo.estimate(in); e.lookups != nil {
			e.rows = min(e.rows, g.rows)
		} else if !r.loose {
			e.work += e.rows * 5 * keepCost
			e.rows = min(e.rows, g.rows*lo.groups(r.by, e.rows))
		}
		return e
	}
	for _, in := range inputs(r) {
		x := lo.estimate(in)
		e = estimate{e.rows + x.rows, e.trips + x.trips, e.work + x.work + x.rows*rowCost, slices.Concat(e.lookups, x.lookups)}
	}
	switch r := r.(type) {
	case *projectRel:
		lo.inherit(r.out, r.exprs)
	case *filterRel:
		e.rows = max(1, e.rows*lo.share(r.conds, colsOf(r)))
	case *groupRel:
		lo.inherit(r.out, r.by)
		e.rows = lo.groups(r.by, e.rows)
	case *distinctRel:
		if r.on != nil {
			e.rows = lo.groups(r.on, e.rows)
		}
	case *setFuncRel, *recursiveRel:
		e.rows *= someElements * someElements
	}
	return e
}

// inherit notes where the columns come from that are other columns.
func (lo *lowerer) inherit(out []relCol, from []expr.Expr) {
	origins := lo.b.memo().origins
	for i, x := range from {
		if c, ok := stripRelabel(x).(*expr.Column); ok && origins[c.Index].coll != nil {
			origins[out[i].id] = origins[c.Index]
		}
	}
}

// groups estimates how many distinct values so many rows have.
func (lo *lowerer) groups(by []expr.Expr, rows float64) float64 {
	n := 1.0
	for _, x := range by {
		if d := lo.spreadOf(x).distinct; d > 0 {
			n *= d
		} else {
			n *= rows
		}
	}
	return min(n, rows)
}

// note keeps the estimate of a node for EXPLAIN.
func (lo *lowerer) note(n physical.Node, r rel) {
	if lo.p.Estimates == nil || n == nil {
		return
	}
	e := lo.estimate(r)
	lo.p.Estimates[n] = physical.Estimate{Start: e.trips, Cost: e.total(), Rows: e.rows, Width: lo.width(r)}
}

// width estimates the bytes of a row: each column has its share of its table's.
func (lo *lowerer) width(r rel) (bytes int) {
	for _, c := range r.cols() {
		n := 8
		if o := lo.b.memo().origins[c.id]; o.coll != nil {
			if t, rows := lo.table(o.coll); t != nil {
				n = max(1, int(t.Bytes/rows)/len(o.coll.Columns))
			}
		}
		bytes += n
	}
	return bytes
}
