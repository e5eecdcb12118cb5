package planner

import (
	"slices"
	"sort"
	"time"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/series"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/calendar"
)

// This file plans continuous aggregates, which are streaming views over a time-series collection.

// Buckets is the time_bucket call of a continuous aggregate. A later time never has an earlier bucket,
// except where the clocks of its zone are set back to the previous day.
type Buckets struct {
	time   logical.Column  // the collection's time column
	column *catalog.Column // the column of the view that shows the bucket
	call   exec.Compiled   // evaluated over a row that has only the time
	zone   *time.Location  // nil if the call has no time zone
}

// TimeRange is the times from From up to but not including To, as SQL timestamps.
type TimeRange struct{ From, To int64 }

// AllTimes contains the time of every row of a time-series collection.
var AllTimes = TimeRange{From: series.ToSQL(series.MinTime), To: series.ToSQL(series.MaxTime) + 1}

// findBuckets finds the time_bucket call that the query groups by and returns.
func (q *streamingQuery) findBuckets() (*Buckets, error) {
	scan := q.scans[0]
	timeColumn := scan.Out[slices.IndexFunc(scan.Out, func(c logical.Column) bool { return c.Attr == scan.Collection.TimeColumn().ID })]
	for i := 0; q.group != nil && i < len(q.group.By); i++ {
		call, ok := q.group.By[i].(*expr.Call)
		if !ok || call.Invoke != nil || expr.Lookup(call.Func).Name != "time_bucket" || !logical.SameExpr(call.Args[1], timeColumn.Ref()) {
			continue
		}
		shown := slices.IndexFunc(q.output.Exprs, func(x expr.Expr) bool { return logical.SameExpr(x, q.group.Out[i].Ref()) })
		if shown < 0 {
			continue
		}
		zone, err := q.checkBucketArguments(call)
		if err != nil {
			return nil, err
		}
		compiled, err := exec.Compile(expr.MapColumns(call, func(int) int { return 0 }))
		if err != nil {
			return nil, err
		}
		b := &Buckets{time: timeColumn, column: &q.view.Columns[shown], call: compiled, zone: zone}
		_, err = b.Cover(AllTimes) // This rejects invalid widths and time zones.
		return b, err
	}
	return nil, dberr.New(dberr.FeatureNotSupported, "a streaming materialized view over time-series collection \"%s\" must group by time_bucket of column \"%s\"", scan.Collection.Name, timeColumn.Name).
		WithHint("Put the same time_bucket call into GROUP BY and into the select list.")
}

// checkBucketArguments rejects the calls of time_bucket that can put a later time into an earlier bucket.
// It returns the time zone of the call, or nil.
func (q *streamingQuery) checkBucketArguments(call *expr.Call) (*time.Location, error) {
	var args []value.Value
	for _, x := range slices.Concat(call.Args[:1], call.Args[2:]) {
		if q.opt.UsesAny(x, logical.ColumnsOf(q.scans[0])) || expr.InvokeOf(x) != nil {
			return nil, notStreamable("time_bucket with a width, time zone, origin or offset that is not constant")
		}
		compiled, err := exec.Compile(x)
		if err != nil {
			return nil, err
		}
		v, err := compiled.Eval(&expr.Ctx{Env: &value.Env{}}, nil, 0)
		if err != nil {
			return nil, err
		}
		args = append(args, v)
	}
	switch {
	case args[0].IsNull() || len(args) > 1 && args[1].IsNull():
		return nil, dberr.New(dberr.NullValueNotAllowed, "the arguments of time_bucket must not be NULL")
	case len(args) == 1:
	case args[1].Kind() == value.Interval:
		if months, _, _ := value.IntervalParts(args[1]); months != 0 {
			return nil, notStreamable("time_bucket with an offset of months")
		}
	case args[1].Kind() == value.Text: // Local times repeat when daylight saving time ends.
		if _, _, micros := value.IntervalParts(args[0]); micros != 0 || slices.ContainsFunc(args[2:], func(v value.Value) bool { return !v.IsNull() }) {
			return nil, notStreamable("time_bucket with a time zone and buckets that do not begin at midnight")
		}
		return calendar.LoadZone(args[1].Str())
	}
	return nil, nil
}

// bucketOf returns the bucket of a time.
func (b *Buckets) bucketOf(at int64) (int64, error) {
	row := value.NewBatch([]value.Type{b.time.Type}, 1)
	row.AppendRow([]value.Value{value.NewInt(b.time.Type.Kind, at)})
	bucket, err := b.call.Eval(&expr.Ctx{Env: &value.Env{}}, row, 0)
	return bucket.Int(), err
}

// firstTimeAfter returns the first time whose bucket is later than the given one, or AllTimes.To.
// A search works for every kind of bucket, including months and the days of a time zone.
func (b *Buckets) firstTimeAfter(bucket int64) (_ int64, err error) {
	offset := sort.Search(int(AllTimes.To-AllTimes.From), func(i int) bool {
		other, failed := b.bucketOf(AllTimes.From + int64(i))
		if failed != nil {
			err = failed
		}
		return other > bucket
	})
	return AllTimes.From + int64(offset), err
}

// endBuckets returns the first and the last bucket that a range touches. The range must not be empty.
func (b *Buckets) endBuckets(r TimeRange) (first, last int64, err error) {
	if first, err = b.bucketOf(r.From); err == nil {
		last, err = b.bucketOf(r.To - 1)
	}
	return first, last, err
}

// Cover extends a range, which must not be empty, to whole buckets. No single time separates two buckets
// that overlap, so it includes either both or neither.
func (b *Buckets) Cover(r TimeRange) (TimeRange, error) {
	for {
		r = b.avoidOverlaps(r)
		first, last, err := b.endBuckets(r)
		if err == nil {
			r.From, err = b.firstTimeAfter(first - 1)
		}
		if err == nil {
			r.To, err = b.firstTimeAfter(last)
		}
		if err != nil || b.avoidOverlaps(r) == r {
			return r, err
		}
	}
}

// overlapMargin is how far the ends of a range keep away from buckets that overlap.
const overlapMargin = 48 * time.Hour

// avoidOverlaps extends a range until neither end is near buckets that overlap.
func (b *Buckets) avoidOverlaps(r TimeRange) TimeRange {
	for r.From > AllTimes.From && b.isNearOverlap(r.From) {
		r.From = max(r.From-overlapMargin.Microseconds(), AllTimes.From)
	}
	for r.To < AllTimes.To && b.isNearOverlap(r.To) {
		r.To = min(r.To+overlapMargin.Microseconds(), AllTimes.To)
	}
	return r
}

// isNearOverlap reports whether the clocks are set back to the previous day at about the given time. Until
// 2010, for example, summer time in Newfoundland ended at one minute past midnight.
func (b *Buckets) isNearOverlap(at int64) bool {
	if b.zone == nil {
		return false
	}
	t, _ := value.ToTime(value.NewInt(value.Timestamptz, at))
	for from := t.Add(-overlapMargin).In(b.zone); ; {
		_, end := from.ZoneBounds()
		if !end.After(from) || end.Sub(t) > overlapMargin {
			return false
		}
		if end.Format(time.DateOnly) < end.Add(-time.Second).Format(time.DateOnly) {
			return true
		}
		from = end
	}
}

// DeleteBuckets plans deleting the rows of a continuous aggregate for a range of whole buckets.
func (v StreamingView) DeleteBuckets(buckets *Buckets, r TimeRange) Planning {
	return v.planWrite(func(q *streamingQuery, p *physical.Prepared) error {
		first, last, err := buckets.endBuckets(r)
		if err != nil {
			return err
		}
		scan := q.newScan(q.view)
		if err := q.restrictTimes(scan, buckets.column.ID, TimeRange{From: first, To: last + 1}); err != nil {
			return err
		}
		return q.planDeleteScanned(p, scan)
	})
}

// FillBuckets plans inserting the rows of a continuous aggregate for a range of whole buckets.
func (v StreamingView) FillBuckets(buckets *Buckets, r TimeRange) Planning {
	return v.planWrite(func(q *streamingQuery, p *physical.Prepared) error {
		if err := q.restrictTimes(q.scans[0], buckets.time.Attr, r); err != nil {
			return err
		}
		return q.fillViewFrom(p, q.view, q.output)
	})
}

// restrictTimes limits a scan to the rows in which a timestamp column is within a range.
func (b *binder) restrictTimes(scan *logical.Scan, id uint32, r TimeRange) error {
	column := &scan.Out[slices.IndexFunc(scan.Out, func(c logical.Column) bool { return c.Attr == id })]
	for _, bound := range []struct {
		operator string
		time     int64
	}{{">=", r.From}, {"<", r.To}} {
		cond, err := b.bindInfix(bound.operator, column.Ref(), &expr.Const{Value: value.NewInt(column.Type.Kind, bound.time), Typ: column.Type.Bare()}, -1)
		if err != nil {
			return err
		}
		scan.Conds = append(scan.Conds, cond)
	}
	return nil
}
