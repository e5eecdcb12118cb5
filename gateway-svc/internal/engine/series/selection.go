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
	if s.Policy != nil {
		bound.Policy, err = physical.Bind(x.C, s.Policy)
	}
	if s.Groups != nil && err == nil {
		bound.Tags, err = physical.Bind(x.C, s.Groups)
	}
	return bound, false, err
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
	return n.Add("policy", physical.ExprText(s.Policy)).Add("tags", physical.ExprText(s.Groups)).Add("time range", strings.Join(bounds, " AND "))
}
