package expr

import (
	"nodedb.internal/services/sql/expr/aggregate"
	"nodedb.internal/services/sql/expr/datetime"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// The names of the functions that fill gaps in time series.
const (
	GapfillName     = "time_bucket_gapfill"
	LOCFName        = "locf"
	InterpolateName = "interpolate"
)

// IsRate reports whether call is rate(value, time). The scan of a time-series collection evaluates
// such a call by appending the series ID to its arguments, as an int8. Anywhere else it fails.
func IsRate(call *AggCall) bool { return call.Func == aggregate.RateID }

// Grows reports whether the state of a call can grow large even though the call is Splittable.
func Grows(call *AggCall) bool {
	state, _ := NewAggregate(call)
	_, grows := state.(fn.Growing)
	return grows
}

// BucketsBetween returns the buckets that time_bucket_gapfill fills; see datetime.BucketsBetween.
func BucketsBetween(c *Ctx, width, zone, start, finish value.Value, limit int) ([]int64, error) {
	return datetime.BucketsBetween(c, width, zone, start, finish, limit)
}
