package series

import (
	"fmt"
	"math"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/series"
)

// activeSeries counts the series whose time range has not ended. Only these count towards
// max_series, so series that are replaced over time do not use up the limit.
type activeSeries struct {
	now    int32
	total  int64
	ending map[int32]int64 // by the minute at which their range ends, which is after now
}

// add counts n more series whose range ends at a minute. n may be negative.
func (a *activeSeries) add(end int32, n int64) {
	if end <= a.now {
		return
	}
	if a.ending == nil {
		a.ending = map[int32]int64{}
	}
	a.total += n
	if a.ending[end] += n; a.ending[end] == 0 {
		delete(a.ending, end)
	}
}

// advance stops counting the series whose range has ended by now.
func (a *activeSeries) advance(now int32) {
	if now <= a.now {
		return
	}
	a.now = now
	for end, n := range a.ending {
		if end <= now {
			a.total -= n
			delete(a.ending, end)
		}
	}
}

// shardLimit returns how many active series a shard with the given number of vshards accepts. Hashing
// spreads series unevenly, so the limit is five standard deviations above the shard's expected share.
// A collection can then reach max_series before any of its shards refuses a series.
func shardLimit(maxSeries int64, vshards int) int64 {
	if maxSeries <= 0 {
		return math.MaxInt64
	}
	part := float64(vshards) / catalog.VShards
	expected := float64(maxSeries) * part
	if limit := math.Ceil(expected + 5*math.Sqrt(expected*(1-part))); limit < float64(maxSeries) {
		return int64(limit)
	}
	return maxSeries
}

// culprit caches the tag that has the most values, because a client that has reached the limit keeps sending.
type culprit struct {
	column uint32
	minute int32 // when it was determined
}

// tagWithMostValues estimates, from a sample of the index and of a request's series, which tag has
// the most distinct values. It returns 0 if no series has a tag.
func (x *index) tagWithMostValues(requested []series.Tags) uint32 {
	if x.culprit.minute == x.active.now {
		return x.culprit.column
	}
	const sampleSize = 8192
	type tag struct {
		column uint32
		value  string
	}
	seen, counts, most := map[tag]bool{}, map[uint32]int{}, uint32(0)
	sample := func(n int, at func(i int) series.Tags) {
		for i := 0; i < n; i += 1 + n/sampleSize {
			for column, value := range at(i).All() {
				if t := (tag{column, value}); !seen[t] {
					seen[t] = true
					if counts[column]++; counts[column] > counts[most] {
						most = column
					}
				}
			}
		}
	}
	sample(len(x.records), func(i int) series.Tags { return x.records[i].Tags })
	sample(len(requested), func(i int) series.Tags { return requested[i] })
	x.culprit = culprit{most, x.active.now}
	return most
}

// errTooManySeries explains why new series are refused. With row-level security the error does not
// name a tag, because that would tell a role something about series that it cannot see.
func (x *index) errTooManySeries(desc *catalog.Collection, requested []series.Tags) *dberr.Error {
	reason := ""
	if column := desc.Column(x.tagWithMostValues(requested)); column != nil && column.SeriesRole == catalog.TagRole && !desc.RowSecurity {
		reason = fmt.Sprintf("; tag %q has the most values", column.Name)
	}
	return dberr.New(dberr.ProgramLimitExceeded, "time-series collection %q has reached its limit of %d active series%s", desc.Name, desc.Series.MaxSeries, reason).
		WithHint("Store values that rarely repeat in a field instead of a tag, or raise max_series.")
}
