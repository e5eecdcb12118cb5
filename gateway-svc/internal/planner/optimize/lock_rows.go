package optimize

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/engine"
	"nodedb.internal/gateway-svc/internal/engine/engines"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// recheckConds appends to conds the conditions, other than those of s itself, that a row of s must
// satisfy to stay in r while it is joined with the same rows. They are re-evaluated for a row that
// has changed, as in PostgreSQL's EvalPlanQual.
//
// It returns false unless r consists of scans, filters, sorts, locks, inner joins, and left joins,
// semijoins and antijoins that have s on their left side. In other plans, rows are locked before
// they are joined.
func recheckConds(conds []expr.Expr, r logical.Rel, s *logical.Scan) ([]expr.Expr, bool) {
	switch r := r.(type) {
	case *logical.Scan:
		return conds, r == s
	case *logical.Filter:
		return recheckConds(append(conds, r.Conds...), r.Input, s)
	case *logical.Sort:
		return recheckConds(conds, r.Input, s)
	case *logical.Lock:
		return recheckConds(conds, r.Input, s)
	case *logical.Join:
		switch r.Kind {
		case exec.SemiJoin, exec.AntiJoin: // joined on an unchanging key, or there is no matching row
			return recheckConds(conds, r.Left, s)
		case exec.LeftJoin: // see recheckLeftJoins
			return recheckConds(conds, r.Left, s)
		case exec.FirstJoin:
			return recheckConds(append(conds, r.On...), r.Left, s)
		case exec.InnerJoin:
			if conds = append(conds, r.On...); logical.ContainsScan(r.Left, s) {
				return recheckConds(conds, r.Left, s)
			}
			if !r.Lateral {
				return recheckConds(conds, r.Right, s)
			}
		}
	}
	return nil, false
}

// recheckLeftJoins returns expressions for the right-side columns of the left joins above s, to be
// evaluated after a row of s has changed. Each is NULL if the ON condition no longer holds.
func (opt *Optimizer) recheckLeftJoins(r logical.Rel, s *logical.Scan) map[int]expr.Expr {
	at := slices.IndexFunc(logical.Inputs(r), func(in logical.Rel) bool { return logical.ContainsScan(in, s) })
	if at < 0 {
		return map[int]expr.Expr{}
	}
	now := opt.recheckLeftJoins(logical.Inputs(r)[at], s)
	j, ok := r.(*logical.Join)
	if !ok || j.Kind != exec.LeftJoin || len(j.On) == 0 {
		return now
	}
	on := logical.ReplaceColumns(logical.Conjunction(j.On), func(id int) expr.Expr { return now[id] })
	if opt.UsesAny(on, logical.ColumnsOf(s)) && logical.IsRepeatable(on) {
		for _, c := range j.Right.Columns() {
			now[c.ID] = &expr.Case{Whens: []expr.When{{Cond: on, Then: c.Ref()}}, Else: &expr.Const{Typ: c.Type}, Typ: c.Type}
		}
	}
	return now
}

// LockScan wraps r, which contains s, in an operator that locks the rows of s that r produces. It
// returns false if that is not possible.
func (opt *Optimizer) LockScan(r logical.Rel, s *logical.Scan, mode plan.LockMode, wait plan.LockWait) (*logical.Lock, bool) {
	if _, ok := recheckConds(nil, r, s); !ok || !IsLockable(s.Collection) {
		return nil, false
	}
	if s.Collection.HiddenKey && s.RowKey < 0 {
		s.RowKey = opt.NewColumn("", value.Of(value.Int8)).ID
	}
	opt.keepSemiJoinMatches(r, s)
	return &logical.Lock{Input: r, Scan: s, Mode: mode, Wait: wait}, true
}

// IsLockable reports whether rows of c can be locked and replaced by their latest versions.
func IsLockable(c *catalog.Collection) bool {
	return !c.Engine.Lacks(catalog.RowLocks)
}

// keepSemiJoinMatches makes the semijoins above s return the matching row, so that their conditions
// can be re-evaluated. That is unnecessary for a semijoin on the primary key of s, which does not
// change.
func (opt *Optimizer) keepSemiJoinMatches(r logical.Rel, s *logical.Scan) {
	if j, ok := r.(*logical.Join); ok && j.Kind == exec.SemiJoin && logical.ContainsScan(j.Left, s) && !opt.joinsOnKey(j, s) {
		j.Kind = exec.FirstJoin
	}
	for _, in := range logical.Inputs(r) {
		if logical.ContainsScan(in, s) {
			opt.keepSemiJoinMatches(in, s)
		}
	}
}

// joinsOnKey reports whether all conditions of a join are equalities with primary key columns of s.
func (opt *Optimizer) joinsOnKey(j *logical.Join, s *logical.Scan) bool {
	eqs := opt.joinEqualities(j.On, logical.ColumnsOf(j.Left), logical.ColumnsOf(j.Right))
	return len(eqs) == len(j.On) && !slices.ContainsFunc(eqs, func(e equality) bool {
		return !slices.ContainsFunc(s.Key(), func(c logical.Column) bool { return logical.SameExpr(StripRelabel(e.l), c.Ref()) })
	})
}

// SortAndLock sorts the rows of r and then locks them, below the projection of a view or subquery.
// It returns r and false if no scan can be locked that late.
func (opt *Optimizer) SortAndLock(r logical.Rel, keys []expr.SortKey) (logical.Rel, bool) {
	switch r := r.(type) {
	case *logical.Sort:
		if len(keys) > 0 { // PostgreSQL locks all rows of a subquery whose result is sorted again.
			return r, false
		}
		if out, locked := opt.SortAndLock(r.Input, r.Keys); locked {
			return out, true
		}
		return r, false
	case *logical.Project:
		keys = slices.Clone(keys)
		for i := range keys {
			if keys[i].X = logical.Substitute(keys[i].X, r.Out, r.Exprs); keys[i].X == nil {
				return r, false
			}
		}
		var locked bool
		r.Input, locked = opt.SortAndLock(r.Input, keys)
		return r, locked
	}
	var scans []*logical.Scan
	var collect func(r logical.Rel)
	collect = func(r logical.Rel) {
		if s, ok := r.(*logical.Scan); ok && s.Lock != plan.NoLock {
			scans = append(scans, s)
		}
		for _, in := range logical.Inputs(r) {
			collect(in)
		}
	}
	collect(r)
	out := r
	if len(keys) > 0 {
		out = &logical.Sort{Input: r, Keys: keys}
	}
	locked := false
	for _, s := range scans {
		l, ok := opt.LockScan(out, s, s.Lock, s.Wait)
		if !ok {
			continue
		}
		s.Lock, s.Wait = plan.NoLock, 0
		out, locked = l, true
	}
	if !locked {
		return r, false
	}
	return out, true
}

// lockOnDemand makes r lock its rows one at a time, as they are requested. It is called for the
// input of a limit, and stops at any operator that reads its whole input.
func (opt *Optimizer) lockOnDemand(r logical.Rel) {
	switch r := r.(type) {
	case *logical.Project:
		if s, ok := r.Input.(*logical.Scan); ok && s.Lock != plan.NoLock {
			if l, ok := opt.LockScan(s, s, s.Lock, s.Wait); ok {
				s.Lock, s.Wait, r.Input = plan.NoLock, 0, l
			}
		}
		opt.lockOnDemand(r.Input)
	case *logical.Filter:
		opt.lockOnDemand(r.Input)
	case *logical.SetFunc:
		opt.lockOnDemand(r.Input)
	case *logical.Limit:
		opt.lockOnDemand(r.Input)
	case *logical.Lock:
		r.OneAtATime = true
		if s, ok := r.Input.(*logical.Sort); ok {
			s.ExpectedRows = defaultElements
		}
		opt.lockOnDemand(r.Input)
	case *logical.CTERead:
		if r.CTE.Uses == 1 && r.CTE.Locks && r.CTE.Correlated {
			r.CTE.Materialized = false // a correlated query cannot be shared
		}
		// A CTE that has already been lowered either has a reader that consumes all of it or is
		// already lazy.
		if r.CTE.Locks && r.CTE.Number < 0 {
			r.CTE.Lazy = true
			opt.lockOnDemand(r.CTE.Rel)
		}
	}
}

// lowerLock lowers a logical.Lock.
func (lo *Lowerer) lowerLock(r *logical.Lock, need logical.ColumnSet) (Lowered, error) {
	s := r.Scan.WithPolicy()
	if lo.alwaysFalse(s.Conds) {
		return lo.lowerAndClose(r.Input, need)
	}
	conds, _ := recheckConds(nil, r.Input, r.Scan)
	now := lo.opt.recheckLeftJoins(r.Input, r.Scan)
	if r.On != nil {
		conds, now = []expr.Expr{r.On}, nil
	}
	need = lo.withUsedColumns(lo.withUsedColumns(need, conds...), s.Conds...)
	for _, x := range now {
		need = lo.withUsedColumns(need, x.(*expr.Case).Whens[0].Cond)
	}
	key := s.Key()
	need.AddColumns(key)
	in, err := lo.lowerAndClose(r.Input, need)
	if err != nil {
		return Lowered{}, err
	}
	var cols []logical.Column
	for i, id := range in.cols {
		if need.Has(id) && in.cols.indexOf(id) == i {
			cols = append(cols, logical.Column{ID: id, Type: in.Node.Types()[i]})
		}
	}
	if in, err = lo.arrangeColumns(in, cols); err != nil {
		return Lowered{}, err
	}
	n := &physical.LockRows{Input: in.Node, KeyTypes: logical.TypesOf(key), One: r.OneAtATime, Outer: r.On != nil, On: s.Collection.Name}
	// Plan the read that locks the rows by key and returns their latest versions.
	var own logical.ColumnSet
	for _, c := range append(append([]logical.Column(nil), s.Out...), logical.Column{ID: s.RowKey}) {
		if c.ID >= 0 && in.cols.indexOf(c.ID) >= 0 {
			own.Add(c.ID)
		}
	}
	fresh, conds, err := lo.planLockingRead(n, r, own, conds)
	if err != nil {
		return Lowered{}, err
	}
	for _, c := range key {
		n.Key = append(n.Key, in.cols.indexOf(c.ID))
		n.RowsKey = append(n.RowsKey, fresh.indexOf(c.ID))
	}
	for i, id := range fresh {
		n.From, n.To = append(n.From, i), append(n.To, in.cols.indexOf(id))
	}
	for i, id := range in.cols {
		if x, _, err := lo.Compile(now[id], in.cols); err != nil {
			return Lowered{}, err
		} else if x != nil {
			n.Joined, n.Rejoin = append(n.Joined, i), append(n.Rejoin, *x)
		}
	}
	lo.Reads += 2
	n.Recheck, _, err = lo.Compile(logical.Conjunction(conds), in.cols)
	return Lowered{Node: n, cols: in.cols}, err
}

// planLockingRead sets up n to lock rows by key and read the columns in own. It returns the layout of
// those columns, and conds extended by the conditions that this read does not evaluate.
func (lo *Lowerer) planLockingRead(n *physical.LockRows, r *logical.Lock, own logical.ColumnSet, conds []expr.Expr) (cols Layout, _ []expr.Expr, _ error) {
	s := r.Scan.WithPolicy()
	if e, ok := engines.Of(s.Collection).(engine.Locker); ok {
		scan, cols := describeScan(s, own)
		scan.Lock, scan.Wait = r.Mode, r.Wait
		keys, err := e.PlanLock(scan)
		n.Keys = keys
		return cols, slices.Concat(s.Conds, conds), err
	}
	locked := *s
	locked.Lock, locked.Wait = r.Mode, r.Wait
	fresh, err := lo.scanBy(&locked, own, physical.Access{}, &AccessPath{})
	if err != nil {
		return nil, nil, err
	}
	if above := fresh.Open.GatewayConds; HasGatewayPolicy(r.Scan) {
		conds = guardByPolicy(append(above, conds...), len(above))
	} else {
		conds = append(conds, above...)
	}
	fresh.Open.GatewayConds = nil
	if fresh, err = lo.closeRead(fresh, own); err != nil {
		return nil, nil, err
	}
	n.Rows = fresh.Node.(*physical.Read)
	return fresh.cols, conds, nil
}
