package aggregate

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// RateID identifies rate(value, time).
const RateID fn.ID = 20030

// rate computes the average increase per second of each series' counter, from its first to its
// last row in the group, and adds up the results. A value below its predecessor is a counter
// reset, so that whole value counts as an increase. A series with only one time contributes nothing.
//
// The scan of a time-series collection passes the series ID as a third argument, and delivers the rows
// of each series in time order. Nothing else can do so, and so Add fails without that argument.
// All rows of a series are on one shard, which is why the partial state can be just the sum.
type rate struct {
	counters []counter // in order of arrival, so that the sum is rounded the same way each time
	index    map[int64]int
	current  int // the position of the counter that received the last row

	merged    float64
	hasMerged bool
}

type counter struct {
	series              int64
	firstTime, lastTime int64
	first, last         float64
	lost                float64 // the sum of the values just before resets
}

func newRate(fn.Aggregation) fn.Aggregate { return &rate{} }

// RateNotPushedDownError returns the error for a call of rate that no time-series scan can evaluate.
func RateNotPushedDownError() *dberr.Error {
	return dberr.New(dberr.FeatureNotSupported, "rate is not supported in this query").
		WithDetail("rate works on each series separately, so the shards of a time-series collection must compute it.").
		WithHint("Call rate in a subquery that reads one time-series collection, without joins, DISTINCT or ordered aggregates.")
}

func (r *rate) Add(_ *fn.Ctx, args []value.Value) error {
	if len(args) < 3 {
		return RateNotPushedDownError()
	}
	if args[0].IsNull() || args[1].IsNull() {
		return nil
	}
	v, at, series := args[0].Float(), args[1].Int(), args[2].Int()
	if len(r.counters) == 0 || r.counters[r.current].series != series {
		var known bool
		if r.current, known = r.index[series]; !known {
			r.addCounter(counter{series: series, firstTime: at, lastTime: at, first: v, last: v})
			return nil
		}
	}
	c := &r.counters[r.current]
	if at < c.lastTime {
		return dberr.New(dberr.InvalidParameterValue, "the second argument of rate must be the time column of the collection")
	}
	if v < c.last {
		c.lost += c.last
	}
	c.last, c.lastTime = v, at
	return nil
}

func (r *rate) addCounter(c counter) {
	// Most groups have a single series, and need no index.
	if len(r.counters) == 1 {
		r.index = map[int64]int{r.counters[0].series: 0}
	}
	if r.current = len(r.counters); r.current > 0 {
		r.index[c.series] = r.current
	}
	r.counters = append(r.counters, c)
}

func (r *rate) totalRate() value.Value {
	total, found := r.merged, r.hasMerged
	for i := range r.counters {
		if c := &r.counters[i]; c.lastTime > c.firstTime {
			total += (c.last - c.first + c.lost) / (float64(c.lastTime-c.firstTime) / 1e6)
			found = true
		}
	}
	if !found {
		return null
	}
	return fn.Float8(total)
}

func (r *rate) PartialTypes() []value.Type                    { return fn.Types(value.Float8) }
func (r *rate) AppendPartial(dst []value.Value) []value.Value { return append(dst, r.totalRate()) }
func (r *rate) Final(*fn.Ctx) (value.Value, error)            { return r.totalRate(), nil }
func (r *rate) Size() int                                     { return 64 + 48*cap(r.counters) + 32*len(r.index) }
func (r *rate) Grows()                                        {}

func (r *rate) Merge(p []value.Value) error {
	if !p[0].IsNull() {
		r.merged, r.hasMerged = r.merged+p[0].Float(), true
	}
	return nil
}
