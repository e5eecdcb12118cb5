package optimize

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index"
	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/sql/expr"
)

// AccessPath is a way to find the rows of a scan.
type AccessPath struct {
	kind   physical.AccessKind
	index  *catalog.Index
	cols   []keyColumn
	ranges []keyRange // the ranges of the index to read; nil means the whole index
	// partition holds the terms that determine which shards have the rows. If it is nil, any shard
	// may have them.
	partition []*term
	// sorted is the number of leading sort keys of the goal that the path's order satisfies.
	sorted  int
	reverse bool
	// guards are the conditions on parameters under which a partial index can be used.
	guards []physical.Guard
	// rank, if not nil, finds the first rows of the goal. The path itself is then only the alternative
	// that shards fall back on.
	rank *ranking
	// filter replaces the ranges if index has stored items.
	filter *filtering
	// search, if not nil, finds the rows through a shadow. As with rank, the path is the alternative.
	search *filtering
}

// keyColumn is a column of a key or an index.
type keyColumn struct {
	of  expr.Expr
	def physical.PartDef
}

// keyRange is a range of an index, given by terms: equalities on its leading columns and bounds on
// the next column.
type keyRange struct {
	parts                 []*term
	lower, upper, notNull *term
}

func (r *keyRange) terms() []*term {
	all := slices.Clip(r.parts)
	for _, t := range []*term{r.lower, r.upper, r.notNull} {
		if t != nil {
			all = append(all, t)
		}
	}
	return all
}

// ExactConds returns the indexes of the conditions that the path guarantees, and that therefore
// need no filter. A path with several spans guarantees none, because the whole index is read if
// there turn out to be too many spans.
func (p *AccessPath) ExactConds() map[int]bool {
	if p.rank != nil || p.search != nil || len(p.ranges) != 1 || p.kind != physical.ByKey && slices.ContainsFunc(p.ranges[0].parts, isMultiValue) {
		return nil
	}
	done := map[int]bool{}
	for _, t := range p.ranges[0].terms() {
		done[t.cond] = true
	}
	return done
}

// bestPath returns the cheapest access path for a scan.
func (lo *Lowerer) bestPath(r *logical.Scan) *AccessPath {
	r = r.WithPolicy()
	all := lo.withRankedPaths(r, lo.accessPaths(r))
	if len(all) == 1 {
		return all[0] // there is no choice, so statistics are not needed
	}
	best, least := all[0], lo.pathCost(r, all[0]).Total()
	for _, p := range all[1:] {
		if c := lo.pathCost(r, p).Total(); c < least {
			best, least = p, c
		}
	}
	return best
}

// accessPaths lists the access paths of a scan: each usable index, with and without the keys of lookups.
func (lo *Lowerer) accessPaths(r *logical.Scan) (all []*AccessPath) {
	terms := lo.extractTerms(r.Conds, logical.ColumnsOf(r))
	key := lo.keyColumns(r)
	choices := termSets(terms)
	for i, terms := range choices {
		if parts := equalityTerms(key, terms); parts != nil {
			all = append(all, &AccessPath{kind: physical.ByKey, cols: key, ranges: []keyRange{{parts: parts}}})
			if i == 0 {
				return all
			}
		}
	}
	if r.Collection.Engine.Lacks(catalog.KeyOrder) {
		return append(all, &AccessPath{})
	}
	var partition []keyColumn
	for _, id := range r.Collection.Partition() {
		partition = append(partition, lo.columnOf(r, id))
	}
	ors := lo.orBranchTerms(r, terms)
	add := func(p AccessPath) {
		for _, terms := range choices {
			p.partition = equalityTerms(partition, terms)
			for _, p.ranges = range matchIndex(p.index, p.cols, terms, ors) {
				lo.matchOrder(&p, r, terms)
				if found := p; p.ranges != nil || p.sorted > 0 || p.index.Where != nil {
					all = append(all, &found)
				} else if p.kind == physical.ByKeyRange {
					all = append(all, &AccessPath{partition: p.partition})
				}
			}
		}
	}
	add(AccessPath{kind: physical.ByKeyRange, index: index.Primary(r.Collection), cols: key})
	for i := range r.Collection.Indexes {
		ix := &r.Collection.Indexes[i]
		guards, ok := lo.indexCoversScan(r, ix, terms)
		if !ok || !ix.Readable(lo.opt.ReadAt) {
			continue
		}
		if _, ranged := index.As[kind.Ranged](ix); ranged {
			add(AccessPath{kind: physical.ByIndex, index: ix, cols: lo.indexColumns(r, ix), guards: guards})
		}
	}
	return lo.withFilteredPaths(r, terms, all)
}

// termSets returns the sets of terms that a path may use together. The first set has all terms
// except the keys of lookups. Each further set has the keys of one lookup and no value lists, which
// would multiply the number of keys.
func termSets(terms []term) [][]term {
	all := [][]term{terms}
	var seen []*logical.Lookup
	for i := range terms {
		by := terms[i].probe.Lookup
		if by == nil || slices.Contains(seen, by) {
			continue
		}
		seen = append(seen, by)
		all[0] = slices.DeleteFunc(slices.Clone(all[0]), func(t term) bool { return t.probe.Lookup == by })
		if findTerm(terms, terms[i].of, func(t *term) bool { return t.list != nil && len(t.list) <= maxKnown }) != nil {
			continue // a short list can be read without waiting for the other side of the join
		}
		all = append(all, slices.DeleteFunc(slices.Clone(terms), func(t term) bool { return isMultiValue(&t) && t.probe.Lookup != by }))
	}
	return all
}

// maxListKeys is the maximum number of keys that value lists may produce. Above it, a scan is
// chosen.
const maxListKeys = 100_000

// equalityTerms returns an equality term for each column in cols. It returns nil if a column has
// none, or if the terms produce too many keys.
func equalityTerms(cols []keyColumn, terms []term) (parts []*term) {
	n := 1
	for i := range cols {
		t := valuesOf(terms, cols[i].of)
		if t == nil {
			return nil
		}
		if n *= max(1, len(t.list)); n > maxListKeys {
			return nil
		}
		parts = append(parts, t)
	}
	return parts
}

// maxAlternatives is the maximum number of branches of an OR that is read as index ranges.
const maxAlternatives = 1024

// maxOrs is the maximum number of OR conditions of a scan that are tried as index ranges.
const maxOrs = 16

// orBranchTerms returns the terms of each branch of each OR condition that is not simply a value
// list. Row comparisons are included, because (a, b) > (x, y) is bound as a > x OR a = x AND b > y.
func (lo *Lowerer) orBranchTerms(r *logical.Scan, terms []term) (ors [][][]term) {
	for i, c := range r.Conds {
		or, ok := c.(*expr.Or)
		if !ok || len(ors) == maxOrs || len(or.Args) > maxAlternatives || slices.ContainsFunc(terms, func(t term) bool { return t.cond == i }) {
			continue
		}
		sides := make([][]term, len(or.Args))
		for k, side := range or.Args {
			sides[k] = slices.DeleteFunc(lo.extractTerms(logical.Conjuncts(nil, side), logical.ColumnsOf(r)), func(t term) bool { return isMultiValue(&t) || !logical.IsStatementConstant(t.x) })
			for n := range sides[k] {
				sides[k][n].cond = i
			}
		}
		ors = append(ors, sides)
	}
	return ors
}

// matchIndex returns the ways to read an index. The first uses only terms, and is nil if they do not
// restrict the index. There is one more for each OR whose branches all restrict the index further.
func matchIndex(ix *catalog.Index, cols []keyColumn, terms []term, ors [][][]term) [][]keyRange {
	ways := [][]keyRange{nil}
	if r, ok := matchRange(ix, cols, terms); ok {
		ways[0] = []keyRange{r}
	}
	for _, sides := range ors {
		var ranges []keyRange
		for _, side := range sides {
			r, ok := matchRange(ix, cols, slices.Concat(side, terms))
			if !ok || len(side) == 0 || !slices.ContainsFunc(r.terms(), func(t *term) bool { return t.cond == side[0].cond }) {
				break
			}
			ranges = append(ranges, r)
		}
		if len(ranges) == len(sides) && len(ranges) > 1 {
			ways = append(ways, ranges)
		}
	}
	return ways
}

// matchRange asks the index's access method which terms it can use. It returns false for an access
// method that does not read ranges.
func matchRange(ix *catalog.Index, cols []keyColumn, terms []term) (r keyRange, ok bool) {
	k, ok := index.As[kind.Ranged](ix)
	if !ok {
		return r, false
	}
	q := kind.Query{Conds: make([]kind.Conds, len(cols))}
	for i := range cols {
		has := func(want func(*term) bool) bool { return findTerm(terms, cols[i].of, want) != nil }
		q.Conds[i] = kind.Conds{Equal: has(isEquality), Lower: has(isLowerBound) || has(isNotNull), Upper: has(isUpperBound)}
	}
	a, ok := k.Match(ix, &q)
	if !ok {
		return r, false
	}
	for i := range a.Equal {
		r.parts = append(r.parts, valuesOf(terms, cols[i].of))
	}
	if a.Lower {
		r.lower, r.notNull = findTerm(terms, cols[a.Equal].of, isLowerBound), findTerm(terms, cols[a.Equal].of, isNotNull)
	}
	if a.Upper {
		r.upper = findTerm(terms, cols[a.Equal].of, isUpperBound)
	}
	return r, true
}

// matchOrder determines how much of the goal's order a path provides, and sets p.sorted and p.reverse.
// If the goal asks for the first rows of each group, only the order within each span matters.
func (lo *Lowerer) matchOrder(p *AccessPath, r *logical.Scan, terms []term) {
	p.sorted, p.reverse = 0, false
	k, ok := index.As[kind.Ranged](p.index)
	if r.Goal == nil || !ok {
		return
	}
	fixed := func(x expr.Expr) bool { return findTerm(terms, x, isSingleValue) != nil }
	if r.Goal.PerGroup != nil {
		fixed = p.isFixedPerSpan
	}
	q := kind.Query{Conds: make([]kind.Conds, len(p.cols))}
	for i := range p.cols {
		q.Conds[i].Equal = fixed(p.cols[i].of)
	}
	for i, key := range r.Goal.Keys {
		x := StripRelabel(key.X)
		if !fixed(x) {
			part := slices.IndexFunc(p.cols, func(c keyColumn) bool { return logical.SameExpr(c.of, x) })
			if part < 0 {
				return
			}
			q.Order = append(q.Order, kind.Order{
				Part: part, Desc: key.Desc, NullsFirst: key.NullsFirst, NotNull: neverNull(r, x) || findTerm(terms, x, func(t *term) bool { return t.probe.Lookup == nil }) != nil,
			})
			a, ok := k.Match(p.index, &q)
			if !ok {
				return
			}
			p.reverse = a.Reverse
		}
		if q.Order != nil || i == len(r.Goal.Keys)-1 {
			p.sorted = i + 1
		}
	}
}

// isFixedPerSpan reports whether x is constant within each span of the path.
func (p *AccessPath) isFixedPerSpan(x expr.Expr) bool {
	return len(p.ranges) == 1 && slices.ContainsFunc(p.ranges[0].parts, func(t *term) bool { return logical.SameExpr(t.of, StripRelabel(x)) })
}

// canLimitPerSpan reports whether the first rows of each span include all rows that the goal needs.
func (p *AccessPath) canLimitPerSpan(g *logical.Goal) bool {
	return g != nil && g.PerGroup != nil && p.kind != physical.ByKey && p.sorted == len(g.Keys) &&
		!slices.ContainsFunc(g.PerGroup, func(x expr.Expr) bool { return !p.isFixedPerSpan(x) })
}
