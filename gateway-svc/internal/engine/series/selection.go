package series

import (
	"math"
	"strings"

	"nodedb.internal/gateway-svc/internal/engine"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/series"
)

// ColumnKind presents each series as a group that is ordered by time.
func (Engine) ColumnKind(col *catalog.Column) engine.ColumnKind {
	switch col.SeriesRole {
	case catalog.TagRole:
		return engine.GroupColumn
	case catalog.TimeRole:
		return engine.RangeColumn
	}
	return engine.RowColumn
}

// allRows returns the selection of every row.
func allRows() plan.SeriesSelection {
	return plan.SeriesSelection{From: math.MinInt64, To: math.MaxInt64}
}

// bindSelection returns s with the values of one execution. empty means that no row can be selected.
func bindSelection(x *physical.Execution, s *engine.Selection) (bound plan.SeriesSelection, empty bool, err error) {
	bound = allRows()
	for _, b := range s.Bounds {
		v, err := b.Value.Eval(x.C, nil, 0)
		if err != nil || v.IsNull() {
			return bound, true, err
		}
		narrowRange(&bound, b.Op, v.Int())
	}
	if bound.From >= bound.To {
		return bound, true, nil
	}
	if bound.Policy, err = bindAll(x, s.Policy); err == nil {
		bound.Tags, err = bindAll(x, s.Groups)
	}
	return bound, false, err
}

// allOf returns the conjunction of some conditions, or nil if there are none.
func allOf(conds []expr.Expr) expr.Expr {
	switch len(conds) {
	case 0:
		return nil
	case 1:
		return conds[0]
	}
	return &expr.And{Args: conds}
}

// bindAll is allOf with the values of one execution.
func bindAll(x *physical.Execution, conds []expr.Expr) (expr.Expr, error) {
	if len(conds) == 0 {
		return nil, nil
	}
	return physical.Bind(x.C, allOf(conds))
}

// narrowRange restricts the range of s to the times that satisfy "time op timestamp" in SQL. A SQL
// timestamp is equal to all 1,000 nanoseconds of its microsecond.
func narrowRange(s *plan.SeriesSelection, op expr.CompareOp, timestamp int64) {
	first, inRange := series.FromSQL(timestamp)
	end := first
	if inRange {
		end += 1000
	}
	switch op {
	case expr.EQ:
		s.From, s.To = max(s.From, first), min(s.To, end)
	case expr.GE:
		s.From = max(s.From, first)
	case expr.GT:
		s.From = max(s.From, end)
	case expr.LE:
		s.To = min(s.To, end)
	case expr.LT:
		s.To = min(s.To, first)
	}
}

// explainSelection adds the conditions of s to a node of EXPLAIN.
func explainSelection(n *physical.ExplainNode, s *engine.Selection) *physical.ExplainNode {
	var bounds []string
	for _, b := range s.Bounds {
		bounds = append(bounds, b.Text)
	}
	n.Add("policy", physical.ExprText(allOf(s.Policy))).Add("tags", physical.ExprText(allOf(s.Groups)))
	return n.Add("time range", strings.Join(bounds, " AND "))
}
