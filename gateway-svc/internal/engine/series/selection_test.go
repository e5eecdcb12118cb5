package series

import (
	"math"
	"testing"

	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/series"
)

// SQL cannot write nanoseconds, so only this test sees the points within a microsecond.
func TestRangeSelectsWhatSQLWouldCompareAsTrue(t *testing.T) {
	holds := map[expr.CompareOp]func(a, b int64) bool{
		expr.EQ: func(a, b int64) bool { return a == b },
		expr.LT: func(a, b int64) bool { return a < b }, expr.LE: func(a, b int64) bool { return a <= b },
		expr.GT: func(a, b int64) bool { return a > b }, expr.GE: func(a, b int64) bool { return a >= b },
	}
	times := []int64{series.MinTime, -1001, -1000, -1, 0, 1, 999, 1000, series.MaxTime - 1, series.MaxTime}
	timestamps := []int64{math.MinInt64, series.ToSQL(series.MinTime) - 1, series.ToSQL(series.MaxTime) + 1, math.MaxInt64}
	for _, nanos := range times {
		timestamps = append(timestamps, series.ToSQL(nanos))
	}
	for op, compare := range holds {
		for _, timestamp := range timestamps {
			s := allRows()
			narrowRange(&s, op, timestamp)
			for _, nanos := range times {
				if got, want := s.From <= nanos && nanos < s.To, compare(series.ToSQL(nanos), timestamp); got != want {
					t.Errorf("time %d, operator %d, timestamp %d: got %v, want %v", nanos, op, timestamp, got, want)
				}
			}
		}
	}
}
