package scan

import (
	"slices"

	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/series"
	"nodedb.internal/services/sql/value"
)

// buckets divides time into intervals of one width. Both fields are in the microseconds of SQL timestamps.
type buckets struct{ origin, width int64 }

const (
	microsPerDay = 86_400_000_000
	// maxBucketDays keeps the arithmetic on buckets far from overflow.
	maxBucketDays = 100 * 365
)

// fixedBuckets are time_bucket with and without an origin, and date_bin, all for timestamptz.
// The overloads with a time zone are absent, because their buckets differ in width.
var fixedBuckets = []expr.FuncID{20001, 20004, 6178}

// recognizeBuckets recognizes time_bucket and date_bin of the time column with a fixed width.
func (l *layout) recognizeBuckets(e expr.Expr, c *expr.Ctx) (buckets, bool) {
	call, ok := e.(*expr.Call)
	if !ok || !slices.Contains(fixedBuckets, call.Func) || len(call.Args) < 2 || !l.hasRole(call.Args[1], timeRole) {
		return buckets{}, false
	}
	width, ok := evalConstant(call.Args[0], c)
	if !ok || width.Kind() != value.Interval {
		return buckets{}, false
	}
	months, days, micros := value.IntervalParts(width)
	if months != 0 || days < 0 || days > maxBucketDays || micros < 0 || micros > maxBucketDays*microsPerDay || days == 0 && micros == 0 {
		return buckets{}, false
	}
	// The function itself says where one bucket starts, so its default origin is not repeated here.
	probe := *call
	probe.Args = append([]expr.Expr{call.Args[0], &expr.Const{Value: value.NewInt(value.Timestamptz, 0), Typ: call.Args[1].Type()}}, call.Args[2:]...)
	origin, ok := evalConstant(&probe, c)
	if !ok {
		return buckets{}, false
	}
	return buckets{origin: origin.Int(), width: int64(days)*microsPerDay + micros}, true
}

// evalConstant evaluates an expression that is the same in all rows. It returns false for
// other expressions, for NULL and for errors, which are left to the general operators.
func evalConstant(e expr.Expr, c *expr.Ctx) (value.Value, bool) {
	constant := !expr.IsVolatile(e)
	expr.Columns(e, func(*expr.Column) { constant = false })
	if !constant {
		return value.Value{}, false
	}
	eval, err := expr.Compile(e)
	if err != nil {
		return value.Value{}, false
	}
	v, err := eval(c, &value.Batch{N: 1}, 0)
	return v, err == nil && !v.IsNull()
}

// bucketBounds returns the timestamp at which the bucket of a time starts, and the first nanosecond after the bucket.
func (b buckets) bucketBounds(nanos int64) (start, end int64) {
	timestamp := series.ToSQL(nanos)
	offset := (timestamp - b.origin) % b.width
	if offset < 0 {
		offset += b.width
	}
	start = timestamp - offset
	end, _ = series.FromSQL(start + b.width)
	return start, end
}
