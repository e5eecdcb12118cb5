package optimize

import (
	"math"

	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// countBuckets estimates the distinct values of time_bucket or date_bin from the range of its timestamp
// column. It returns false for other expressions, and if the width or the range is unknown.
func (lo *Lowerer) countBuckets(x expr.Expr) (float64, bool) {
	call, ok := x.(*expr.Call)
	if !ok || len(call.Args) < 2 {
		return 0, false
	}
	if f := expr.Lookup(call.Func); f == nil || f.Name != "time_bucket" && f.Name != "date_bin" {
		return 0, false
	}
	width, _ := knownValue(call.Args[0])
	times := lo.distributionOf(call.Args[1])
	if width.constant.Kind() != value.Interval || times.column == nil {
		return 0, false
	}
	const microsPerDay = 86400e6
	months, days, micros := value.IntervalParts(width.constant)
	length := (30*float64(months)+float64(days))*microsPerDay + float64(micros)
	first, last := times.column.Bounds()
	if length <= 0 || first.Kind() != value.Timestamp && first.Kind() != value.Timestamptz {
		return 0, false
	}
	return min(times.distinct, math.Floor((float64(last.Int())-float64(first.Int()))/length)+1), true
}
