package datetime

import (
	"math"
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/temporal"
)

// offsetBucket is time_bucket(width, ts, offset), whose buckets begin later by an interval.
func offsetBucket(c *fn.Ctx, args []value.Value) (value.Value, error) {
	v := args[1]
	if !value.IsFinite(v) {
		return v, nil
	}
	ts, err := originOf(c, v)
	if err == nil {
		ts, err = shiftedBucket(c, args[0], ts, null, args[2])
	}
	if err != nil {
		return null, err
	}
	if v.Kind() == value.Date {
		return temporal.ConvertDatetime(ts, value.Date, c.Env)
	}
	return ts.As(v.Kind()), nil
}

// zoneBucket is time_bucket(width, ts, timezone, origin, offset). It computes the bucket in the zone's
// local time, so a bucket of one day has 23 or 25 hours when daylight saving time begins or ends.
func zoneBucket(c *fn.Ctx, args []value.Value) (value.Value, error) {
	width, ts, zone, origin, offset := args[0], args[1], args[2], args[3], args[4]
	if width.IsNull() || ts.IsNull() || zone.IsNull() {
		return null, nil
	}
	ts, err := temporal.AtTimeZone(ts, zone.Str(), c.Env)
	if err == nil && !origin.IsNull() {
		origin, err = temporal.AtTimeZone(origin, zone.Str(), c.Env)
	}
	if err == nil {
		ts, err = shiftedBucket(c, width, ts, origin, offset)
	}
	if err != nil {
		return null, err
	}
	return temporal.AtTimeZone(ts, zone.Str(), c.Env)
}

// shiftedBucket returns the bucket of a timestamp without time zone. origin and offset may be NULL.
func shiftedBucket(c *fn.Ctx, width, ts, origin, offset value.Value) (_ value.Value, err error) {
	if !offset.IsNull() {
		if ts, err = temporal.AddInterval(ts, offset, -1, c.Env); err != nil {
			return null, err
		}
	}
	args := [...]value.Value{width, ts, origin}
	if origin.IsNull() {
		ts, err = timeBucket(c, args[:2])
	} else {
		ts, err = timeBucket(c, args[:])
	}
	if err != nil || offset.IsNull() {
		return ts, err
	}
	return temporal.AddInterval(ts, offset, 1, c.Env)
}

// offsetBucketInt is time_bucket(width, n, offset) for integers.
func offsetBucketInt(width, v, offset value.Value) (value.Value, error) {
	bucket, err := bucketInt(width, v)
	if err != nil {
		return null, err
	}
	w, start := width.Int(), bucket.Int()
	shift := offset.Int() % w
	if shift < 0 {
		shift += w
	}
	if shift > v.Int()-start {
		if shift -= w; start < math.MinInt64-shift {
			return null, fn.OutOfRange(v.Kind())
		}
	}
	return fn.Int(v.Kind(), start+shift)
}

// ungroupedGapfill is the implementation of time_bucket_gapfill. The planner replaces every valid call.
func ungroupedGapfill(*fn.Ctx, []value.Value) (value.Value, error) {
	return null, dberr.New(dberr.FeatureNotSupported, "time_bucket_gapfill is supported only as an item of GROUP BY")
}

// BucketsBetween returns, in ascending order, the results that time_bucket has for the values from start
// up to but not including finish. zone is the time zone, or NULL. It fails if there are more than limit.
func BucketsBetween(c *fn.Ctx, width, zone, start, finish value.Value, limit int) ([]int64, error) {
	if start.Int() >= finish.Int() {
		return nil, nil
	}
	if width.Kind() != value.Interval {
		return integerBuckets(width, start, finish, limit)
	}
	if !value.IsFinite(start) || !value.IsFinite(finish) {
		return nil, dberr.New(dberr.InvalidParameterValue, "the start and finish of time_bucket_gapfill must be finite")
	}
	// The buckets are stepped through in local time, and each is then converted to the type of start.
	local, err := originOf(c, start)
	convert := func(v value.Value) (value.Value, error) { return v.As(start.Kind()), nil }
	switch {
	case start.Kind() == value.Date:
		convert = func(v value.Value) (value.Value, error) { return temporal.ConvertDatetime(v, value.Date, c.Env) }
	case !zone.IsNull():
		convert = func(v value.Value) (value.Value, error) { return temporal.AtTimeZone(v, zone.Str(), c.Env) }
		local, err = convert(start)
	}
	if err == nil {
		local, err = shiftedBucket(c, width, local, null, null)
	}
	var buckets []int64
	for ; err == nil; local, err = temporal.AddInterval(local, width, 1, c.Env) {
		bucket, err := convert(local)
		switch {
		case err != nil:
			return nil, err
		case bucket.Int() >= finish.Int():
			// Local times that daylight saving time skips repeat the instants that follow them.
			slices.Sort(buckets)
			return slices.Compact(buckets), nil
		case len(buckets) == limit:
			return nil, tooManyBucketsError(limit)
		}
		buckets = append(buckets, bucket.Int())
	}
	return nil, err
}

func integerBuckets(width, start, finish value.Value, limit int) ([]int64, error) {
	first, err := bucketInt(width, start)
	if err != nil {
		return nil, err
	}
	last := (uint64(finish.Int()) - uint64(first.Int()) - 1) / uint64(width.Int())
	if last >= uint64(limit) {
		return nil, tooManyBucketsError(limit)
	}
	buckets := make([]int64, last+1)
	for i := range buckets {
		buckets[i] = first.Int() + int64(i)*width.Int()
	}
	return buckets, nil
}

func tooManyBucketsError(limit int) error {
	return dberr.New(dberr.ProgramLimitExceeded, "time_bucket_gapfill can fill at most %d buckets", limit).
		WithHint("Use wider buckets or a shorter time range.")
}
