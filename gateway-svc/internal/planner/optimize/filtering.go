package optimize

import (
	"cmp"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index"
	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/expr/relevance"
	"nodedb.internal/services/sql/value"
)

// This file plans the conditions that a kind.Filtering index serves, such as containment and text
// matches. The index finds a superset of the rows, so all conditions stay in the filter.

const (
	// shadowCost is the cost of intersecting posting lists, in microseconds.
	shadowCost = 10
	// maxIndexCalls limits the operators in one use of an index. Each needs at most two terms of a search.
	maxIndexCalls = plan.MaxSearchTerms / 2
)

// filtering is the use of an index for some conditions of a scan.
type filtering struct {
	index    *catalog.Index
	cols     []keyColumn
	cond     indexCond
	guards   []physical.Guard // the conditions on parameters under which a partial index can be used
	shadowed bool
}

// indexCond is an operator that an index serves, or it combines the conditions in of.
type indexCond struct {
	indexCall
	of          []indexCond
	any         bool
	calls       int
	selectivity float64
}

// condMatcher finds the conditions of a scan that one index serves.
type condMatcher struct {
	lo    *Lowerer
	scan  *logical.Scan
	index *catalog.Index
	kind  kind.Filtering
	cols  []keyColumn
}

// condMatchers returns a matcher for each readable index of the scan that serves operators.
func (lo *Lowerer) condMatchers(r *logical.Scan) (all []condMatcher) {
	for i := range r.Collection.Indexes {
		ix := &r.Collection.Indexes[i]
		if k, ok := index.As[kind.Filtering](ix); ok && ix.Readable(lo.opt.ReadAt) {
			all = append(all, condMatcher{lo, r, ix, k, lo.indexColumns(r, ix)})
		}
	}
	return all
}

// match returns a condition that the index serves and that e implies.
func (m *condMatcher) match(e expr.Expr) (c indexCond, ok bool) {
	switch e := e.(type) {
	case *expr.And:
		return m.matchAll(e.Args)
	case *expr.Or:
		return m.matchAny(e.Args)
	case *expr.In:
		if e.Negate || len(e.List) > maxIndexCalls {
			return c, false
		}
		calls := make([]expr.Expr, len(e.List))
		for i, x := range e.List {
			calls[i] = &expr.Call{Func: e.Eq, Args: []expr.Expr{e.X, x}, Typ: value.Of(value.Bool)}
		}
		return m.matchAny(calls)
	}
	if c.indexCall, ok = m.lo.matchCall(cmp.Or(positiveScore(e), e), m.cols, m.scan); ok {
		c.calls = 1
		c.selectivity, ok = m.kind.Filters(m.index, c.op)
	}
	return c, ok
}

func (m *condMatcher) matchAll(es []expr.Expr) (all indexCond, ok bool) {
	all.selectivity = 1
	for _, e := range es {
		if c, ok := m.match(e); ok && all.calls+c.calls <= maxIndexCalls {
			all.of, all.calls, all.selectivity = append(all.of, c), all.calls+c.calls, all.selectivity*c.selectivity
		}
	}
	return all.simplified(), all.of != nil
}

func (m *condMatcher) matchAny(es []expr.Expr) (all indexCond, ok bool) {
	all.any = true
	for _, e := range es {
		c, ok := m.match(e)
		if all.calls += c.calls; !ok || all.calls > maxIndexCalls {
			return all, false
		}
		all.of, all.selectivity = append(all.of, c), all.selectivity+(1-all.selectivity)*c.selectivity
	}
	return all.simplified(), all.of != nil
}

func (c indexCond) simplified() indexCond {
	if len(c.of) == 1 {
		return c.of[0]
	}
	return c
}

// positiveScore returns the score that a comparison such as search(body, $1) > 0 requires to be
// positive, or nil for any other condition.
func positiveScore(e expr.Expr) expr.Expr {
	c, ok := e.(*expr.Call)
	if !ok || len(c.Args) != 2 {
		return nil
	}
	op, score, bound := expr.Comparison(c.Func), c.Args[0], c.Args[1]
	if !isScore(score) {
		op, score, bound = commuteComparison(op), bound, score
	}
	if !isScore(score) {
		return nil
	}
	bound, _ = expr.Fold(bound) // an error is reported later, when e is lowered
	k, ok := bound.(*expr.Const)
	if !ok || k.Value.IsNull() {
		return nil
	}
	if f := k.Value.Float(); op == expr.GT && f >= 0 || op == expr.GE && f > 0 || op == expr.NE && f == 0 {
		return score
	}
	return nil
}

func isScore(e expr.Expr) bool {
	c, ok := e.(*expr.Call)
	return ok && c.Func == relevance.Score
}

// withFilteredPaths adds a path for each index that serves some conditions of a scan.
func (lo *Lowerer) withFilteredPaths(r *logical.Scan, terms []term, all []*AccessPath) []*AccessPath {
	var searches []*filtering
	for _, m := range lo.condMatchers(r) {
		f := &filtering{index: m.index, cols: m.cols, shadowed: kind.ShadowedBy(m.kind, m.index) != nil}
		var matches, covers bool
		f.cond, matches = m.matchAll(r.Conds)
		switch f.guards, covers = lo.indexCoversScan(r, m.index, terms); {
		case !matches || !covers:
		case !f.shadowed:
			all = append(all, &AccessPath{kind: physical.ByIndex, index: f.index, partition: all[0].fixedPartition(), guards: f.guards, filter: f})
		case r.Use != nil && r.Lock == plan.NoLock: // Writes and locking reads cannot use a shadow.
			searches = append(searches, f)
		}
	}
	if searches == nil {
		return all
	}
	alternative, least := AccessPath{}, 0.0
	for _, p := range all {
		if e := lo.pathCost(r.WithGoal(logical.Goal{}), p); e.Lookups == nil && (least == 0 || e.Total() < least) {
			alternative, least = *p, e.Total()
		}
	}
	alternative.sorted, alternative.reverse = 0, false
	for _, f := range searches {
		p := alternative
		p.search = f
		all = append(all, &p)
	}
	return all
}

// fixedPartition returns the partition terms of a path, unless they depend on the keys of a lookup.
func (p *AccessPath) fixedPartition() []*term {
	if slices.ContainsFunc(p.partition, func(t *term) bool { return t.probe.Lookup != nil }) {
		return nil
	}
	return p.partition
}

// filteredCost estimates the cost of a scan whose rows are found by f.
func (lo *Lowerer) filteredCost(r *logical.Scan, f *filtering) (e logical.Estimate) {
	_, all := lo.tableStats(r.Collection)
	shards := float64(max(1, len(lo.opt.Snapshot.Shards())))
	read := max(1, all*f.cond.selectivity*lo.estimateSelectivity(lo.indexPredicate(r, &AccessPath{index: f.index}), logical.ColumnsOf(r)))
	e.Rows = min(read, max(1, all*lo.scanSelectivity(r, slices.DeleteFunc(slices.Clone(r.Conds), lo.opt.isProbe))))
	e.Trips, e.Work = tripCost+shardCost*shards, float64(f.cond.calls)*shards*seekCost
	if f.shadowed {
		e.Work = shadowCost
	}
	returned := e.Rows
	if g := r.Goal; g != nil {
		if g.Rows > 0 && g.PerGroup == nil && !slices.ContainsFunc(r.Conds, IsGatewayOnly) {
			returned = min(returned, g.Rows*shards)
		}
		if len(g.Keys) > 0 {
			e.Work += e.Rows * keepCost
		} else {
			read *= returned / e.Rows
		}
	}
	e.Work += read*entryCost + returned*returnCost
	return e
}

// scanSelectivity is like estimateSelectivity for conditions of a scan, but it takes the estimates of
// operators from the indexes that serve them. All paths of the scan then expect the same rows.
func (lo *Lowerer) scanSelectivity(r *logical.Scan, conds []expr.Expr) float64 {
	share := 1.0
	for _, m := range lo.condMatchers(r) {
		conds = slices.DeleteFunc(slices.Clone(conds), func(e expr.Expr) bool {
			c, ok := m.match(e)
			if ok = ok && (c.of != nil || expr.Comparison(c.op.Func) != expr.EQ); ok { // Column statistics know more about equality.
				share *= c.selectivity
			}
			return ok
		})
	}
	return share * lo.estimateSelectivity(conds, logical.ColumnsOf(r))
}

// compileItems compiles the condition of an index with stored items.
func (lo *Lowerer) compileItems(f *filtering, c *indexCond) (out physical.ItemCond, err error) {
	if c.of == nil {
		name := expr.Lookup(c.op.Func).Name
		if op := expr.OperatorOf(c.op.Func); op != nil {
			name = op.Name
		}
		if out.Operator, out.Text = c.op, f.cols[c.op.Part].def.Name+" "+name; c.op.Arg > 0 {
			out.Text = name + " " + f.cols[c.op.Part].def.Name
		}
		out.Operand, _, err = lo.Compile(c.operands[0], nil)
		return out, err
	}
	out.Any, out.Of = c.any, make([]physical.ItemCond, len(c.of))
	for i := 0; i < len(c.of) && err == nil; i++ {
		out.Of[i], err = lo.compileItems(f, &c.of[i])
	}
	return out, err
}

// useSearch makes a read find its rows through the shadow of f.
func (lo *Lowerer) useSearch(read *physical.Read, f *filtering) error {
	read.Search = &physical.Search{Index: f.index}
	lo.Plan.Guards = append(lo.Plan.Guards, f.guards...)
	return lo.addSearchTerms(read.Search, &f.cond)
}

// addSearchTerms adds the terms that kind.ParseConditions reads.
func (lo *Lowerer) addSearchTerms(s *physical.Search, c *indexCond) error {
	t := physical.SearchTerm{Part: c.op.Part, Operator: c.op.Code()}
	if c.of != nil {
		t.Args = []expr.Expr{&expr.Const{Value: value.NewInt(value.Int4, int64(len(c.of))), Typ: value.Of(value.Int4)}}
		if t.Operator = kind.AllOfCode; c.any {
			t.Operator = kind.AnyOfCode
		}
	}
	for _, x := range c.operands {
		x, err := lo.LowerExpr(x, nil)
		if err != nil {
			return err
		}
		t.Args = append(t.Args, x)
	}
	s.Terms = append(s.Terms, t)
	for i := range c.of {
		if err := lo.addSearchTerms(s, &c.of[i]); err != nil {
			return err
		}
	}
	return nil
}

// withoutOwnScore returns the scan without the conditions that require its first sort key, a score, to
// be positive, and reports whether it had any. The rows that a ranking finds satisfy them.
func (lo *Lowerer) withoutOwnScore(r *logical.Scan) (rest *logical.Scan, found bool) {
	key := r.Goal.Keys[0].X
	if !isScore(key) {
		return r, false
	}
	rest = new(*r)
	rest.Conds = slices.Clone(r.Conds)
	for i, c := range r.Conds {
		if score := positiveScore(c); score != nil && (logical.SameExpr(score, key) || lo.haveEqualQueries(score, key)) {
			rest.Conds[i], found = &expr.Const{Value: value.NewBool(true), Typ: value.Of(value.Bool)}, true
		}
	}
	return rest, found
}

// haveEqualQueries reports whether two scores of one text have different parameters with the same value
// as their queries. Drivers with unnumbered placeholders repeat a value in that way. It adds a guard
// for its result.
func (lo *Lowerer) haveEqualQueries(a, b expr.Expr) bool {
	var params [2]int
	for i, score := range [...]expr.Expr{a, b} {
		query := score.(*expr.Call).Args[1].(*expr.Call)
		p, ok := StripRelabel(query.Args[1]).(*expr.Param)
		if !ok {
			return false
		}
		params[i] = p.Index
	}
	x, y := a.(*expr.Call), b.(*expr.Call)
	if !logical.SameExpr(x.Args[0], y.Args[0]) || !logical.SameExpr(x.Args[1].(*expr.Call).Args[0], y.Args[1].(*expr.Call).Args[0]) {
		return false
	}
	equalIn := func(vals []value.Value) bool { return vals[params[0]].Str() == vals[params[1]].Str() }
	known := len(lo.opt.Params) > max(params[0], params[1])
	equal := known && equalIn(lo.opt.Params)
	if key, m := [3]any{params}, lo.opt.memo(); !m.guarded[key] {
		m.guarded[key] = true
		holds := func(vals []value.Value) bool { return known && equalIn(vals) == equal }
		lo.Plan.Guards = append(lo.Plan.Guards, physical.Guard{Holds: holds, Exact: equal})
	}
	return equal
}
