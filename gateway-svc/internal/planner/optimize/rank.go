package optimize

import (
	"cmp"
	"math"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index"
	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// This file plans ORDER BY f(indexed value, constants) LIMIT k for the indexes that rank rows, for
// example by distance or by relevance. Their order can be approximate, so there are two plans:
//
//   - If shards can evaluate all conditions, the limit is pushed down. Each search then returns its
//     best k rows, exactly sorted, and the gateway merges them as for any other sort.
//   - If the gateway can still reject rows, through a condition, a row policy or a join, no limit
//     is known. The searches stream their rows, and the gateway sorts the first 2k that remain. If too
//     few remain, it runs the plan without the index instead, so the conditions must not be volatile.

const (
	// rankCost is the cost of finding the best candidates in an index, in microseconds.
	rankCost = 50
	// overfetch is the number of candidates that are read for each row of the result.
	overfetch = 2
)

// currentSetting is the function current_setting(text).
const currentSetting expr.FuncID = 2077

// ranking is an index that yields rows in the order of a goal's first sort key.
type ranking struct {
	index  *catalog.Index
	call   indexCall
	guards []physical.Guard // the conditions on parameters under which a partial index can be used
}

// findRankings returns the indexes that can find the first rows of the scan's goal.
func (lo *Lowerer) findRankings(r *logical.Scan) (all []*ranking) {
	g := r.Goal
	if g == nil || g.Limit == nil || g.PerGroup != nil || len(g.Keys) == 0 || !r.CanReorder() {
		return nil
	}
	first := g.Keys[0]
	if first.NullsFirst && !first.Desc { // An index has no rows whose value is NULL.
		return nil
	}
	for i := range r.Collection.Indexes {
		ix := &r.Collection.Indexes[i]
		k, ok := index.As[kind.Ordering](ix)
		if !ok || !ix.Readable(lo.opt.ReadAt) {
			continue
		}
		call, ok := lo.matchCall(first.X, lo.indexColumns(r, ix), r)
		if !ok || !k.Orders(ix, call.op, first.Desc) || slices.ContainsFunc(g.Keys, func(k expr.SortKey) bool { return IsGatewayOnly(k.X) }) {
			continue
		}
		if guards, ok := lo.indexCoversScan(r, ix, lo.extractTerms(r.Conds, logical.ColumnsOf(r))); ok {
			all = append(all, &ranking{ix, call, guards})
		}
	}
	return all
}

// withRankedPaths adds a path for each ranking to the other paths of a scan. For a streamed goal, it
// returns only the new paths, if there are any.
func (lo *Lowerer) withRankedPaths(r *logical.Scan, others []*AccessPath) []*AccessPath {
	rankings := lo.findRankings(r)
	if rankings == nil || slices.ContainsFunc(r.Conds, lo.opt.isProbe) || slices.ContainsFunc(others, func(p *AccessPath) bool { return p.kind == physical.ByKey }) {
		return others
	}
	unordered := r.WithGoal(logical.Goal{})
	alternative := *slices.MinFunc(others, func(a, b *AccessPath) int {
		return cmp.Compare(lo.pathCost(unordered, a).Total(), lo.pathCost(unordered, b).Total())
	})
	alternative.sorted, alternative.reverse = 0, false
	var ranked []*AccessPath
	for _, rank := range rankings {
		p := alternative
		p.rank = rank
		ranked = append(ranked, &p)
	}
	switch {
	case r.Goal.Streamed:
		return ranked
	case slices.ContainsFunc(r.Conds, IsGatewayOnly):
		return others // The limit cannot be pushed down.
	}
	return append(others, ranked...)
}

// rankedCost estimates the cost of finding the first rows of the goal with a ranked path. The rarer
// the rows that pass the conditions are, the more candidates must be read.
func (lo *Lowerer) rankedCost(r *logical.Scan, p *AccessPath) logical.Estimate {
	alternative := *p
	alternative.rank = nil
	most := math.Inf(1)
	if rest, onlyHits := lo.withoutOwnScore(r); onlyHits {
		if p.search != nil { // Ranking the matches is always cheaper than reading all of them.
			most = lo.pathCost(r, &alternative).Work - rowCost
		}
		r, alternative.search = rest, nil
	}
	e := lo.pathCost(r.WithGoal(logical.Goal{}), &alternative)
	_, all := lo.tableStats(r.Collection)
	indexed := all * lo.estimateSelectivity(lo.indexPredicate(r, &AccessPath{index: p.rank.index}), logical.ColumnsOf(r))
	candidates := min(indexed, overfetch*r.Goal.Rows*max(1, indexed/e.Rows))
	e.Work = min(most, rankCost+candidates*entryCost+min(e.Rows, r.Goal.Rows)*returnCost)
	return e
}

// useRanking makes a read search the index that its path ranks by.
func (lo *Lowerer) useRanking(o *OpenRead) error {
	rank := o.path.rank
	term := physical.SearchTerm{Part: rank.call.op.Part, Operator: uint32(rank.call.op.Func)}
	for _, x := range rank.call.operands {
		x, err := lo.LowerExpr(x, nil)
		if err != nil {
			return err
		}
		term.Args = append(term.Args, x)
	}
	if k, ok := index.As[kind.Tuned](rank.index); ok {
		text := value.Of(value.Text)
		for _, name := range k.SearchSettings() {
			term.Args = append(term.Args, &expr.Call{Func: currentSetting, Typ: text, Args: []expr.Expr{&expr.Const{Value: value.NewText(name), Typ: text}}})
		}
	}
	_, onlyHits := lo.withoutOwnScore(o.scan)
	o.Read.Search = &physical.Search{Index: rank.index, Terms: []physical.SearchTerm{term}, Ranked: true, OnlyHits: onlyHits}
	lo.Plan.Guards = append(lo.Plan.Guards, rank.guards...)
	return nil
}

// planScanForGoal returns a scan with the goal g. If the gateway has to filter its rows, the result
// is the first candidates of a streamed search, provided that this is cheaper.
func (lo *Lowerer) planScanForGoal(r *logical.Scan, g logical.Goal) logical.Rel {
	whole := r.WithGoal(g)
	if len(g.Keys) == 0 || !slices.ContainsFunc(r.WithPolicy().Conds, IsGatewayOnly) || lo.opt.CallsVolatile(r.WithPolicy()) {
		return whole
	}
	if s := lo.streamedScan(r, g); s != nil && lo.estimate(s).Total() < lo.estimate(whole).Total() {
		return firstCandidates(s, r, g.Limit)
	}
	return whole
}

// streamedScan returns a scan that yields all its rows approximately in the order of g, or nil if no
// index can provide that order.
func (lo *Lowerer) streamedScan(r *logical.Scan, g logical.Goal) *logical.Scan {
	g.Streamed = true
	s := r.WithGoal(g)
	if lo.findRankings(s.WithPolicy()) == nil || lo.bestPath(s).rank == nil {
		return nil
	}
	// Shards evaluate the keys for rows that the gateway rejects later, so the keys must not fail. The
	// first cannot, because the index has accepted every row and validates the operands.
	if slices.ContainsFunc(g.Keys[1:], func(k expr.SortKey) bool { return !cannotFail(k.X) }) {
		return nil
	}
	return s
}

// firstCandidates keeps the rows of an approximately ordered input among which a sort finds the
// rows for the limit l. otherwise produces all the rows of that input in any order.
func firstCandidates(streamed, otherwise logical.Rel, l *logical.Limit) logical.Rel {
	return &logical.Limit{Input: streamed, Otherwise: otherwise, Count: l.Count, Offset: l.Offset, KeepsOffset: true}
}

// lowerCandidates lowers the result of firstCandidates.
func (lo *Lowerer) lowerCandidates(r *logical.Limit, need logical.ColumnSet) (Lowered, error) {
	streamed, err := lo.lowerAndClose(r.Input, need)
	if err != nil {
		return Lowered{}, err
	}
	var cols []logical.Column
	for i, t := range streamed.Node.Types() {
		if id := streamed.cols[i]; id >= 0 && need.Has(id) {
			cols = append(cols, logical.Column{ID: id, Type: t})
		}
	}
	if streamed, err = lo.arrangeColumns(streamed, cols); err != nil {
		return Lowered{}, err
	}
	otherwise, err := lo.lowerAndClose(r.Otherwise, need)
	if err == nil {
		otherwise, err = lo.arrangeColumns(otherwise, cols)
	}
	n := &physical.Candidates{Streamed: streamed.Node, Otherwise: otherwise.Node}
	if err == nil {
		n.Count, _, err = lo.Compile(r.Count, nil)
	}
	if err == nil {
		n.Offset, _, err = lo.Compile(r.Offset, nil)
	}
	return Lowered{Node: n, cols: streamed.cols}, err
}

// A streamed search is abandoned after it has returned minStreamedRows and one in streamedShare of
// the table's rows. The minimum allows for the rows that a lookup join reads ahead.
const (
	minStreamedRows = 6000
	streamedShare   = 25
)

// streamInOrder finishes the open read of a scan whose goal is streamed.
func (lo *Lowerer) streamInOrder(in Lowered, need logical.ColumnSet) (Lowered, error) {
	o := in.Open
	keys, conds := o.scan.Goal.Keys, o.GatewayConds
	o.GatewayConds = nil // They keep the order, and there is no limit that they could falsify.
	pushed, err := lo.pushSort(o, keys, nil)
	if err == nil && pushed && o.path.rank != nil {
		err = lo.useRanking(o)
	}
	if err == nil {
		in, err = lo.closeRead(in, lo.withUsedColumns(need, conds...))
	}
	if err != nil {
		return Lowered{}, err
	}
	lo.recordEstimate(o.Read, o.scan)
	_, rows := lo.tableStats(o.scan.Collection)
	in.Node = &physical.CappedStream{Input: in.Node, Rows: int(max(minStreamedRows, rows/streamedShare))}
	if in, err = lo.addFilter(in, conds); err != nil || pushed {
		return in, err
	}
	return lo.addSort(in, keys, nil)
}

// hoistRankingOperand rewrites ORDER BY f(column, (SELECT ...)) LIMIT k, whose key shards cannot
// evaluate, as a lateral join that first computes the subquery. It returns nil for other queries, and
// if no table below the limit has an index that ranks rows.
func (lo *Lowerer) hoistRankingOperand(r *logical.Limit) logical.Rel {
	s, ok := r.Input.(*logical.Sort)
	if !ok || r.Count == nil || len(s.Keys) == 0 {
		return nil
	}
	p, ok := s.Input.(*logical.Project)
	key, isColumn := s.Keys[0].X.(*expr.Column)
	if !ok || !isColumn || logical.LocksRows(p) {
		return nil
	}
	at := slices.IndexFunc(p.Out, func(c logical.Column) bool { return c.ID == key.Index })
	if at < 0 || !logical.HasSubquery(p.Exprs[at]) || !canRank(p.Input) {
		return nil
	}
	call, ok := p.Exprs[at].(*expr.Call)
	if !ok {
		return nil
	}
	operands, hoisted := &logical.Project{Input: logical.OneRow{}}, *call
	hoisted.Args = slices.Clone(call.Args)
	for i, x := range call.Args {
		if !logical.HasSubquery(x) {
			continue
		}
		if lo.opt.HasVolatile(x) || lo.opt.UsesAny(x, logical.ColumnsOf(p.Input)) {
			return nil
		}
		c := lo.opt.NewColumn("subquery", x.Type())
		operands.Exprs, operands.Out, hoisted.Args[i] = append(operands.Exprs, x), append(operands.Out, c), c.Ref()
	}
	project, sort, limit := *p, *s, *r
	project.Exprs = slices.Clone(p.Exprs)
	project.Exprs[at], sort.Input, limit.Input = &hoisted, &project, &sort
	return &logical.Join{JoinSpec: logical.JoinSpec{Kind: exec.InnerJoin}, Left: operands, Right: &limit, Lateral: true, Planned: true}
}

// canRank reports whether r reads a table that has an index which ranks rows.
func canRank(r logical.Rel) bool {
	s, ok := r.(*logical.Scan)
	if !ok {
		return slices.ContainsFunc(logical.Inputs(r), canRank)
	}
	return slices.ContainsFunc(s.Collection.Indexes, func(ix catalog.Index) bool {
		_, ok := index.As[kind.Ordering](&ix)
		return ok
	})
}
