package optimize

import (
	"math"
	"slices"

	"nodedb.internal/gateway-svc/internal/joinorder"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
)

// estimateSelectivities estimates the selectivity of each join condition and attaches the condition
// to the items that it involves. It also determines which semijoins can come first.
func (k *joinBlock) estimateSelectivities() {
	for _, c := range k.conds {
		if c.of[0] != 0 && c.of[1] != 0 {
			c.selectivity = 1 / max(1, k.estimateDistinct(c, 0), k.estimateDistinct(c, 1))
		} else {
			c.selectivity = k.lo.estimateSelectivity([]expr.Expr{c.x}, k.cols)
		}
		for i, it := range k.items {
			if joinorder.Of(i).Within(c.items) {
				it.conds = append(it.conds, c)
			}
		}
	}
	for i, it := range k.items {
		if !it.IsFilter() || it.lateral {
			continue
		}
		for _, c := range it.conds {
			side := c.operandOfItem(i)
			if side < 0 || c.on != it {
				it.distinctKeys = nil
				break
			}
			it.distinctKeys = append(it.distinctKeys, c.sides[side])
		}
	}
}

// estimateDistinct estimates the number of distinct values of one operand of an equality, after the
// terms on that operand are applied.
func (k *joinBlock) estimateDistinct(c *cond, side int) float64 {
	m, i := k.equalityMember(c, side), c.of[side].Only()
	if d := k.lo.distributionOf(c.sides[side]).distinct; d > 0 && m.item != nil {
		return d * k.lo.columnSelectivity(k.termsOf(m), StripRelabel(m.x))
	}
	if i < 0 {
		return 1
	}
	return k.items[i].est.Rows
}

// operandOfItem returns the index of the operand of an equality that involves only item i, provided that the
// other operand involves only other items. It returns -1 if there is none.
func (c *cond) operandOfItem(i int) int {
	for side := range 2 {
		if other := c.of[1-side]; c.of[side] == joinorder.Of(i) && other != 0 && other&joinorder.Of(i) == 0 {
			return side
		}
	}
	return -1
}

// search is one search for the join order of a block's items.
type search struct {
	*joinBlock
	// first, if not nil, is the item that must come first and whose row order must be preserved.
	// head is the plan that reads it.
	first *item
	head  logical.Rel
	est   logical.Estimate // the estimate for head
	// streamed is set if head returns its rows only approximately in order.
	streamed bool
}

// step describes how one item is joined to the preceding items.
type step struct {
	joinorder.Joined
	trips  float64 // the part of the cost that is due to round trips
	lookup *logical.Lookup
	hashed float64 // the cost of reading the whole item into a hash table
	swap   bool    // the hash table is built from the preceding items instead
}

// eachReadyCond calls f for each condition of the item that can be evaluated once the items in set are
// joined. Only the first condition of each equivalence class counts toward the selectivity, and
// derived conditions of that class after it are skipped.
func (it *item) eachReadyCond(set joinorder.Set, f func(n int, c *cond, counts bool)) {
	var seen [maxMembers + 2]bool
	for n, c := range it.conds {
		if c.items.Within(set) && !(c.derived && seen[c.class]) {
			f(n, c, !seen[c.class])
			seen[c.class] = c.class != 0
		}
	}
}

// isJoinCond reports whether c is a join condition of the item. Other conditions filter the result of
// the join.
func (it *item) isJoinCond(c *cond) bool { return it.Kind == exec.InnerJoin || c.on == it }

// firstStep returns the step that starts a join order with item i.
func (s *search) firstStep(i int) (st step, ok bool) {
	it, e := s.items[i], s.items[i].est
	switch {
	case s.first != nil:
		e, ok = s.est, it == s.first
	case it.distinctKeys != nil:
		e.Work += e.Rows * keepCost
		e.Rows, ok = s.lo.estimateGroups(it.distinctKeys, e.Rows), true
	default:
		ok = it.Kind == exec.InnerJoin && it.needs == 0
	}
	return step{Joined: joinorder.Joined{Set: joinorder.Of(i), Rows: e.Rows, Cost: e.Total()}, trips: e.Trips}, ok
}

// manyRows caps row estimates, so that the estimates of large cross products stay finite.
const manyRows = 1e30

// cheapestStep returns the cheapest way to join item i to the items in to.
func (s *search) cheapestStep(to joinorder.Joined, i int) (st step, ok bool) {
	it := s.items[i]
	switch {
	case s.lo.opt.WrittenOrder && to.Set != joinorder.Below(i):
		return st, false
	case to.Set == 0:
		return s.firstStep(i)
	case !it.needs.Within(to.Set):
		return st, false
	}
	st.Set = to.Set | joinorder.Of(i)
	equal, least, other, after, keys := 1.0, 1.0, 1.0, 1.0, uint64(0)
	it.eachReadyCond(st.Set, func(n int, c *cond, counts bool) {
		switch {
		case !counts:
		case !it.isJoinCond(c):
			after *= c.selectivity
		case c.operandOfItem(i) < 0:
			other *= c.selectivity
		default:
			equal, least, keys = equal*c.selectivity, min(least, c.selectivity), keys|1<<min(n, 63)
		}
	})
	e := it.est
	partners := e.Rows * other * max(equal, min(least, 1/max(e.Rows, to.Rows))) // the columns of a composite key are correlated
	st.Rows = min(manyRows, max(1, to.Rows*rowsPerLeftRow(it.JoinSpec, partners)*after))
	st.trips, st.hashed = e.Trips, e.Work+e.Rows*keepCost
	work := st.hashed
	switch {
	case it.lateral:
		st.trips, work = 0, to.Rows*e.Total()
	case keys == 0:
		work += to.Rows * e.Rows * keepCost
	default:
		if st.lookup = s.lookupBy(i, keys); st.lookup != nil {
			if by := to.Rows * workPerKey(st.lookup); by < work || s.lo.opt.LookupKeys > 0 {
				st.trips, work = st.lookup.Estimate.Trips, min(by, work)
			}
		} else if st.swap = s.first == nil && it.CanSwap() && e.Rows > max(minScanRows, 2*to.Rows); st.swap {
			work = e.Work + to.Rows*keepCost + e.Rows*rowCost
		}
	}
	st.Cost = to.Cost + st.trips + work + (to.Rows+st.Rows)*rowCost
	return st, true
}

// rowsPerLeftRow estimates how many rows a join produces for a left row that has the given number
// of matches.
func rowsPerLeftRow(j logical.JoinSpec, partners float64) float64 {
	switch {
	case j.Scalar:
		return 1
	case j.IsFilter():
		return min(1, partners)
	case j.Kind == exec.LeftJoin:
		return max(1, partners)
	case j.Kind == exec.AntiJoin:
		return max(boundSelectivity, 1-partners)
	}
	return partners
}

// lookupBy returns a lookup of item i that uses the conditions in the bit set conds as keys. It
// returns nil if no access path can use them.
func (k *joinBlock) lookupBy(i int, conds uint64) *logical.Lookup {
	it := k.items[i]
	l, ok := it.lookups[conds]
	if ok || it.NotIn {
		return l
	}
	var keys []expr.Expr
	only := it.IsFilter() || it.Kind == exec.AntiJoin // one row per key is enough
	for n, c := range it.conds {
		if n < 63 && conds&(1<<n) != 0 {
			keys = append(keys, c.sides[c.operandOfItem(i)])
		} else {
			only = only && !it.isJoinCond(c)
		}
	}
	for _, same := range it.lookups {
		if same != nil && slices.EqualFunc(same.Keys, keys, logical.SameExpr) {
			l = same
		}
	}
	if l == nil {
		l = k.lo.planLookup(it.rel, keys, only)
	}
	if it.lookups == nil {
		it.lookups = map[uint64]*logical.Lookup{}
	}
	it.lookups[conds] = l
	return l
}

func (s *search) bestOrder() ([]int, joinorder.Joined) {
	return joinorder.Best(len(s.items), func(to joinorder.Joined, i int) (joinorder.Joined, bool) {
		st, ok := s.cheapestStep(to, i)
		return st.Joined, ok
	})
}

// planJoins returns r, from which the block was built, with its items in the cheapest order. It also
// reports whether the rows come in the order that g requires. g may be nil.
func (k *joinBlock) planJoins(r logical.Rel, g *logical.Goal) (out logical.Rel, ordered bool) {
	s := &search{joinBlock: k}
	order, all := s.bestOrder()
	if g == nil {
		return k.restoreProjection(r, s.buildTree(order)), false
	}
	if len(k.items) == 1 {
		return k.lo.planForGoal(k.restoreProjection(r, s.buildTree(order)), *g)
	}
	if early := k.fastStartSearch(*g, order[0], all.Rows); early != nil {
		if o, some := early.bestOrder(); o != nil && some.Cost < all.Cost+all.Rows*keepCost {
			if !early.streamed {
				return k.restoreProjection(r, early.buildTree(o)), true
			}
			if !k.lo.opt.CallsVolatile(r) { // Both plans may run.
				return k.restoreProjection(r, firstCandidates(early.buildTree(o), s.buildTree(order), g.Limit)), false
			}
		}
	}
	return k.restoreProjection(r, s.buildTree(order)), false
}

// fastStartSearch returns a search for a plan that produces the first rows of the goal without
// reading all of its input. Such a plan starts with the item that provides the goal's order. rows
// is the estimated size of the whole join. early returns nil if there is no such plan.
func (k *joinBlock) fastStartSearch(g logical.Goal, first int, rows float64) *search {
	g.Keys = slices.Clone(g.Keys)
	var cols logical.ColumnSet
	for i := range g.Keys {
		g.Keys[i].X = k.substituteInlined(g.Keys[i].X)
		k.lo.opt.AddUsedColumns(&cols, g.Keys[i].X)
	}
	if len(g.Keys) > 0 {
		first = k.itemsOf(cols).Only()
	}
	if first < 0 || g.Rows == 0 || k.inlineFailed {
		return nil
	}
	it := k.items[first]
	scan, ok := it.rel.(*logical.Scan)
	if !ok || it.Kind != exec.InnerJoin || !scan.CanReorder() {
		return nil
	}
	s := &search{joinBlock: k, first: it, head: scan}
	keeps := g.Limit != nil && // every row of the item appears in the result of the join
		!slices.ContainsFunc(k.items, func(o *item) bool { return o != it && o.Kind != exec.LeftJoin }) &&
		!slices.ContainsFunc(k.conds, func(c *cond) bool { return c.on == nil })
	if !keeps {
		if g.Rows *= it.est.Rows / rows; 2*rows < it.est.Rows {
			g.Rows *= farEndPenalty
		}
		g.Rows = max(g.Rows, physical.FirstLookups)
	}
	wanted := scan.WithGoal(g)
	p := k.lo.bestPath(wanted)
	if !keeps && p.sorted < len(g.Keys) {
		if wanted = k.lo.streamedScan(scan, g); wanted == nil {
			return nil
		}
		s.head, s.est, s.streamed = wanted, k.lo.estimate(wanted), true
		s.est.Rows = min(s.est.Rows, g.Rows)
		return s
	}
	s.est = k.lo.pathCost(wanted, p)
	s.est.Rows = min(s.est.Rows, g.Rows)
	if len(g.Keys) > 0 {
		s.head = &logical.Sort{Input: scan, Keys: g.Keys, ExpectedRows: g.Rows}
	}
	if keeps {
		s.head = &logical.Limit{Input: s.head, Count: g.Limit.Count, Offset: g.Limit.Offset, KeepsOffset: true}
	}
	return s
}

// buildTree builds the tree of joins for the given order of items.
func (s *search) buildTree(order []int) (out logical.Rel) {
	var st step
	var e logical.Estimate
	for _, i := range order {
		it, left := s.items[i], st.Joined
		st, _ = s.cheapestStep(left, i)
		e = logical.Estimate{Rows: st.Rows, Trips: e.Trips + st.trips, Work: st.Cost - e.Trips - st.trips, Lookups: slices.Concat(e.Lookups, it.est.Lookups)}
		switch {
		case out != nil:
			out = s.buildJoin(out, it, st, left.Rows, e)
		case s.first != nil:
			out = s.head
		case it.distinctKeys != nil:
			out = &logical.Distinct{Input: it.rel, On: it.distinctKeys}
		default:
			out = it.rel
		}
	}
	return out
}

// buildJoin builds the join for one step. rows is the estimated size of its left side.
func (s *search) buildJoin(left logical.Rel, it *item, st step, rows float64, e logical.Estimate) logical.Rel {
	j := &logical.Join{JoinSpec: it.JoinSpec, Left: left, Right: it.rel, Lateral: it.lateral, Planned: true, Lookup: st.lookup}
	after := &logical.Filter{Input: j, Planned: true}
	it.eachReadyCond(st.Set, func(_ int, c *cond, _ bool) {
		if it.isJoinCond(c) {
			j.On = append(j.On, c.x)
		} else {
			after.Conds = append(after.Conds, c.x)
		}
	})
	switch forced := s.lo.opt.LookupKeys; {
	case st.swap:
		if j.Left, j.Right = j.Right, j.Left; j.Kind == exec.LeftJoin {
			j.Kind = exec.RightJoin
		}
	case j.Lookup == nil:
	case forced > 0:
		j.MaxLookups = float64(forced)
	default:
		j.MaxLookups = max(1, math.Ceil(st.hashed/workPerKey(j.Lookup)))
		j.ByHash = rows > j.MaxLookups
	}
	known := s.lo.opt.memo().estimates
	if known[j], known[after] = e, e; after.Conds == nil {
		return j
	}
	return after
}
