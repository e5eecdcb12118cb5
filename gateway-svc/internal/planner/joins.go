package planner

import (
	"math"
	"slices"

	"nodedb.internal/gateway-svc/internal/joinorder"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
)

// weigh gives the conditions between items their shares, and the items their conditions.
func (k *block) weigh() {
	for _, c := range k.conds {
		if c.of[0] != 0 && c.of[1] != 0 {
			c.share = 1 / max(1, k.distinct(c, 0), k.distinct(c, 1))
		} else {
			c.share = k.lo.share([]expr.Expr{c.x}, k.cols)
		}
		for i, it := range k.items {
			if joinorder.Of(i).Within(c.items) {
				it.conds = append(it.conds, c)
			}
		}
	}
	for i, it := range k.items {
		if !it.filters() || it.lateral {
			continue
		}
		for _, c := range it.conds {
			side := c.side(i)
			if side < 0 || c.on != it {
				it.drives = nil
				break
			}
			it.drives = append(it.drives, c.sides[side])
		}
	}
}

// distinct estimates how many values a side of an equality has, of those that its terms leave.
func (k *block) distinct(c *cond, side int) float64 {
	m, i := k.member(c, side), c.of[side].Only()
	if d := k.lo.spreadOf(c.sides[side]).distinct; d > 0 && m.item != nil {
		return d * k.lo.columnShare(k.termsOf(m), stripRelabel(m.x))
	}
	if i < 0 {
		return 1
	}
	return k.items[i].est.rows
}

// side returns the side of an equality that is about item i alone, while the other is about other
// items; -1 if there is none.
func (c *cond) side(i int) int {
	for side := range 2 {
		if other := c.of[1-side]; c.of[side] == joinorder.Of(i) && other != 0 && other&joinorder.Of(i) == 0 {
			return side
		}
	}
	return -1
}

// search is one search for the order of a block's items.
type search struct {
	*block
	// first, if not nil, has to come first, as head, and its order has to stay.
	first *item
	head  rel
	est   estimate // of head
}

// step is how an item is joined to others.
type step struct {
	joinorder.Joined
	trips  float64 // of its cost
	lookup *lookup
	hashed float64 // the work of reading all of the item into a hash table
	swap   bool    // the others go into the hash table
}

// due calls f with the conditions that can be judged once item i has joined a set. Of one class only
// the first counts, and derived ones are not needed beside it.
func (it *item) due(set joinorder.Set, f func(n int, c *cond, counts bool)) {
	var seen [maxMembers + 2]bool
	for n, c := range it.conds {
		if c.items.Within(set) && !(c.derived && seen[c.class]) {
			f(n, c, !seen[c.class])
			seen[c.class] = c.class != 0
		}
	}
}

// joins reports whether a condition decides which rows of the item are joined; others judge what
// comes of the join.
func (it *item) joins(c *cond) bool { return it.kind == exec.InnerJoin || c.on == it }

// begin makes item i the first.
func (s *search) begin(i int) (st step, ok bool) {
	it, e := s.items[i], s.items[i].est
	switch {
	case s.first != nil:
		e, ok = s.est, it == s.first
	case it.drives != nil:
		e.work += e.rows * keepCost
		e.rows, ok = s.lo.groups(it.drives, e.rows), true
	default:
		ok = it.kind == exec.InnerJoin && it.needs == 0
	}
	return step{Joined: joinorder.Joined{Set: joinorder.Of(i), Rows: e.rows, Cost: e.total()}, trips: e.trips}, ok
}

// manyRows keeps the estimates of large products finite.
const manyRows = 1e30

// step joins item i to others in the cheapest way.
func (s *search) step(to joinorder.Joined, i int) (st step, ok bool) {
	it := s.items[i]
	switch {
	case s.lo.b.WrittenOrder && to.Set != joinorder.Below(i):
		return st, false
	case to.Set == 0:
		return s.begin(i)
	case !it.needs.Within(to.Set):
		return st, false
	}
	st.Set = to.Set | joinorder.Of(i)
	equal, least, other, after, keys := 1.0, 1.0, 1.0, 1.0, uint64(0)
	it.due(st.Set, func(n int, c *cond, counts bool) {
		switch {
		case !counts:
		case !it.joins(c):
			after *= c.share
		case c.side(i) < 0:
			other *= c.share
		default:
			equal, least, keys = equal*c.share, min(least, c.share), keys|1<<min(n, 63)
		}
	})
	e := it.est
	partners := e.rows * other * max(equal, min(least, 1/max(e.rows, to.Rows))) // columns of one key depend on each other
	st.Rows = min(manyRows, max(1, to.Rows*it.yield(partners)*after))
	st.trips, st.hashed = e.trips, e.work+e.rows*keepCost
	work := st.hashed
	switch {
	case it.lateral:
		st.trips, work = 0, to.Rows*e.total()
	case keys == 0:
		work += to.Rows * e.rows * keepCost
	default:
		if st.lookup = s.lookupBy(i, keys); st.lookup != nil {
			if by := to.Rows * st.lookup.work(); by < work || s.lo.b.LookupKeys > 0 {
				st.trips, work = st.lookup.est.trips, min(by, work)
			}
		} else if st.swap = s.first == nil && it.swaps() && e.rows > max(leastScan, 2*to.Rows); st.swap {
			work = e.work + to.Rows*keepCost + e.rows*rowCost
		}
	}
	st.Cost = to.Cost + st.trips + work + (to.Rows+st.Rows)*rowCost
	return st, true
}

// yield estimates how many rows a join makes of one that has so many partners.
func (j joining) yield(partners float64) float64 {
	switch {
	case j.scalar:
		return 1
	case j.filters():
		return min(1, partners)
	case j.kind == exec.LeftJoin:
		return max(1, partners)
	case j.kind == exec.AntiJoin:
		return max(oneBound, 1-partners)
	}
	return partners
}

// lookupBy returns the lookup of item i by some of its conditions; nil if they find no rows.
func (k *block) lookupBy(i int, conds uint64) *lookup {
	it := k.items[i]
	l, ok := it.lookups[conds]
	if ok || it.notIn {
		return l
	}
	var keys []expr.Expr
	only := it.filters() || it.kind == exec.AntiJoin // one row of each key will do
	for n, c := range it.conds {
		if n < 63 && conds&(1<<n) != 0 {
			keys = append(keys, c.sides[c.side(i)])
		} else {
			only = only && !it.joins(c)
		}
	}
	for _, same := range it.lookups {
		if same != nil && slices.EqualFunc(same.keys, keys, sameExpr) {
			l = same
		}
	}
	if l == nil {
		l = k.lo.lookup(it.rel, keys, only)
	}
	if it.lookups == nil {
		it.lookups = map[uint64]*lookup{}
	}
	it.lookups[conds] = l
	return l
}

func (s *search) best() ([]int, joinorder.Joined) {
	return joinorder.Best(len(s.items), func(to joinorder.Joined, i int) (joinorder.Joined, bool) {
		st, ok := s.step(to, i)
		return st.Joined, ok
	})
}

// join returns r, of which the block was made, with its items in the cheapest order, and whether
// its rows come in the order of a goal, which may be nil.
func (k *block) join(r rel, g *goal) (out rel, ordered bool) {
	s := &search{block: k}
	order, all := s.best()
	if g == nil {
		return k.restored(r, s.tree(order)), false
	}
	if len(k.items) == 1 {
		return k.lo.wanting(k.restored(r, s.tree(order)), *g)
	}
	if early := k.early(*g, order[0], all.Rows); early != nil {
		if o, some := early.best(); o != nil && some.Cost < all.Cost+all.Rows*keepCost {
			return k.restored(r, early.tree(o)), true
		}
	}
	return k.restored(r, s.tree(order)), false
}

// early returns the search for a join that has the first rows of a goal, of so many, before it has
// read all: it begins with the item that gives their order. It is nil if there is none.
func (k *block) early(g goal, first int, rows float64) *search {
	g.keys = slices.Clone(g.keys)
	var cols colset
	for i := range g.keys {
		g.keys[i].X = k.resolve(g.keys[i].X)
		k.lo.b.uses(&cols, g.keys[i].X)
	}
	if len(g.keys) > 0 {
		first = k.itemsOf(cols).Only()
	}
	if first < 0 || g.rows == 0 || k.stuck {
		return nil
	}
	it := k.items[first]
	scan, ok := it.rel.(*scanRel)
	if !ok || it.kind != exec.InnerJoin || !scan.free() {
		return nil
	}
	s := &search{block: k, first: it, head: scan}
	keeps := g.limit != nil && // every row of the item comes out of the join
		!slices.ContainsFunc(k.items, func(o *item) bool { return o != it && o.kind != exec.LeftJoin }) &&
		!slices.ContainsFunc(k.conds, func(c *cond) bool { return c.on == nil })
	if !keeps {
		if g.rows *= it.est.rows / rows; 2*rows < it.est.rows {
			g.rows *= farEnd
		}
		g.rows = max(g.rows, physical.FirstLookups)
	}
	wanted := scan.wanting(g)
	p := k.lo.bestPath(wanted)
	if !keeps && p.sorted < len(g.keys) {
		return nil
	}
	s.est = k.lo.pathCost(wanted, p)
	s.est.rows = min(s.est.rows, g.rows)
	if len(g.keys) > 0 {
		s.head = &sortRel{in: scan, keys: g.keys, few: g.rows}
	}
	if keeps {
		s.head = &limitRel{in: s.head, count: g.limit.count, offset: g.limit.offset, head: true}
	}
	return s
}

// tree joins the items in an order.
func (s *search) tree(order []int) (out rel) {
	var st step
	var e estimate
	for _, i := range order {
		it, left := s.items[i], st.Joined
		st, _ = s.step(left, i)
		e = estimate{st.Rows, e.trips + st.trips, st.Cost - e.trips - st.trips, slices.Concat(e.lookups, it.est.lookups)}
		switch {
		case out != nil:
			out = s.joined(out, it, st, left.Rows, e)
		case s.first != nil:
			out = s.head
		case it.drives != nil:
			out = &distinctRel{in: it.rel, on: it.drives}
		default:
			out = it.rel
		}
	}
	return out
}

// joined carries a step out, whose left side has so many rows.
func (s *search) joined(left rel, it *item, st step, rows float64, e estimate) rel {
	j := &joinRel{joining: it.joining, l: left, r: it.rel, lateral: it.lateral, planned: true, lookup: st.lookup}
	after := &filterRel{in: j, planned: true}
	it.due(st.Set, func(_ int, c *cond, _ bool) {
		if it.joins(c) {
			j.on = append(j.on, c.x)
		} else {
			after.conds = append(after.conds, c.x)
		}
	})
	switch forced := s.lo.b.LookupKeys; {
	case st.swap:
		if j.l, j.r = j.r, j.l; j.kind == exec.LeftJoin {
			j.kind = exec.RightJoin
		}
	case j.lookup == nil:
	case forced > 0:
		j.most = float64(forced)
	default:
		j.most = max(1, math.Ceil(st.hashed/j.lookup.work()))
		j.byHash = rows > j.most
	}
	known := s.lo.b.memo().estimates
	if known[j], known[after] = e, e; after.conds == nil {
		return j
	}
	return after
}
