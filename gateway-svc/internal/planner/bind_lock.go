package planner

import (
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/planner/optimize"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/lock"
	"nodedb.internal/services/sql/value"
)

var lockModes = [...]plan.LockMode{
	ast.LockForKeyShare: plan.ForKeyShare, ast.LockForShare: plan.ForShare,
	ast.LockForNoKeyUpdate: plan.ForNoKeyUpdate, ast.LockForUpdate: plan.ForUpdate,
}

func lockName(s ast.LockStrength) string {
	return [...]string{"", "FOR KEY SHARE", "FOR SHARE", "FOR NO KEY UPDATE", "FOR UPDATE"}[s]
}

// lockTable records the table lock mode that the statement needs because it writes to the table or
// locks its rows.
func (b *binder) lockTable(c *catalog.Collection, m lock.Mode) {
	if b.addDependency(c); b.modes == nil {
		b.modes = map[catalog.ID]lock.Mode{}
	}
	b.modes[c.ID] = max(b.modes[c.ID], m)
}

// bindLocking applies the locking clauses of a query, such as FOR UPDATE, to its scans.
func (b *binder) bindLocking(s *scope, q *ast.Select, r logical.Rel) error {
	what := lockName(q.Locking[0].Strength)
	switch {
	case q.Distinct || len(q.DistinctOn) > 0:
		return b.unsupportedError(-1, "%s is not allowed with DISTINCT clause", what)
	case len(q.GroupBy) > 0:
		return b.unsupportedError(-1, "%s is not allowed with GROUP BY clause", what)
	case q.Having != nil:
		return b.unsupportedError(-1, "%s is not allowed with HAVING clause", what)
	case s.group.grouped:
		return b.unsupportedError(-1, "%s is not allowed with aggregate functions", what)
	case len(s.windows.rels) > 0:
		return b.unsupportedError(-1, "%s is not allowed with window functions", what)
	}
	for i := range q.Locking {
		l := &q.Locking[i]
		if len(l.Of) == 0 {
			if err := b.lockScans(r, nil, l); err != nil {
				return err
			}
			continue
		}
		for _, n := range l.Of {
			it, level, err := b.findItem(s, n.Schema, n.Name, n.Pos())
			if err != nil {
				return err
			}
			if it == nil || level != s {
				return b.errorf(n.Pos(), dberr.UndefinedTable, "relation \"%s\" in %s clause not found in FROM clause", n.Name, what)
			}
			var ids logical.ColumnSet
			for j := range it.cols {
				ids.Add(it.cols[j].id)
			}
			if err := b.lockScans(r, ids, l); err != nil {
				return err
			}
		}
	}
	return b.checkLockable(r)
}

// checkLockable returns an error if r locks rows of a materialized view.
func (b *binder) checkLockable(r logical.Rel) error {
	if s, ok := r.(*logical.Scan); ok && s.Lock != plan.NoLock && s.Collection.View != nil && b.defining == nil {
		return b.errorf(-1, dberr.WrongObjectType, "cannot lock rows in materialized view \"%s\"", s.Collection.Name)
	}
	for _, in := range logical.Inputs(r) {
		if err := b.checkLockable(in); err != nil {
			return err
		}
	}
	return nil
}

// lockScans applies a locking clause to the scans below r. If ids is not nil, it applies only to
// scans that provide one of those columns.
func (b *binder) lockScans(r logical.Rel, ids logical.ColumnSet, l *ast.Locking) error {
	switch r := r.(type) {
	case *logical.Scan:
		if ids != nil && !optimize.Overlap(ids, logical.ColumnsOf(r)) {
			return nil
		}
		if m := lockModes[l.Strength]; m > r.Lock {
			r.Lock = m
		}
		if w := plan.LockWait(l.Wait); w > r.Wait {
			r.Wait = w
		}
		b.lockedReads = true
		b.lockTable(r.Collection, lock.RowShare)
		for u := r.Use; u != nil && u != b.within; u = u.Within {
			b.requirePrivilege(u, catalog.UpdatePrivilege)
		}
		return b.restrictRead(r, catalog.UpdatePrivilege)
	case *logical.Filter:
		return b.lockScans(r.Input, ids, l)
	case *logical.Join:
		if err := b.lockScans(r.Left, ids, l); err != nil {
			return err
		}
		if !r.IsFilter() && r.Kind != exec.AntiJoin { // the right side of these joins is a subquery in WHERE
			return b.lockScans(r.Right, ids, l)
		}
	case *logical.Project:
		if ids == nil || optimize.Overlap(ids, logical.ColumnsOf(r)) {
			return b.lockScans(r.Input, nil, l)
		}
	case *logical.Sort:
		return b.lockScans(r.Input, ids, l)
	case *logical.Limit:
		return b.lockScans(r.Input, ids, l)
	case *logical.SetFunc:
		return b.lockScans(r.Input, ids, l)
	case *logical.Traversal:
		if ids == nil || optimize.Overlap(ids, logical.ColumnsOf(r)) {
			return b.unsupportedError(-1, "%s is not supported with a graph traversal", lockName(l.Strength))
		}
	case *logical.Group, *logical.Distinct, *logical.Window, *logical.SetOp:
		if ids == nil || optimize.Overlap(ids, logical.ColumnsOf(r)) {
			return b.unsupportedError(-1, "%s is not allowed with a subquery or view that uses grouping, DISTINCT, window functions or set operations", lockName(l.Strength))
		}
	}
	return nil
}

// bindAsOf binds the argument of AS OF SYSTEM TIME. It may be a time, an interval relative to now, or
// text for either, which is parsed when the statement runs.
func (b *binder) bindAsOf(e ast.Expr) (*exec.Compiled, error) {
	x, err := b.bindExpr(&scope{}, e)
	if err != nil {
		return nil, err
	}
	if x, err = b.defaultToText(x, startOffset(e)); err != nil {
		return nil, err
	}
	switch x.Type().Kind {
	case value.Text, value.Timestamp, value.Timestamptz, value.Interval, value.Date:
	default:
		return nil, b.errorf(startOffset(e), dberr.DatatypeMismatch, "argument of AS OF SYSTEM TIME must be a time or an interval, not type %s", value.FormatType(x.Type()))
	}
	c, err := exec.Compile(x)
	if err != nil {
		return nil, err
	}
	return &c, nil
}
