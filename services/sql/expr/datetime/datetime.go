package datetime

import (
	"math"
	"strings"
	"time"

	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/calendar"
	"nodedb.internal/services/sql/value/temporal"
)

// swapArgs turns f(a, b) into f(b, a), for operators that commute.
func swapArgs(f any) any {
	switch f := f.(type) {
	case fn.F2:
		return func(c *fn.Ctx, a, b value.Value) (value.Value, error) { return f(c, b, a) }
	case fn.Try2:
		return func(a, b value.Value) (value.Value, error) { return f(b, a) }
	}
	panic("expr: exchange of another shape")
}

func alwaysTrue(value.Value) bool { return true }

func addDays(sign int64) fn.Try2 {
	return func(d, n value.Value) (value.Value, error) { return temporal.AddDays(d, sign*n.Int()) }
}

// addInterval adds or subtracts an interval. For a timestamptz, days and months are counted in the
// session's time zone.
func addInterval(sign int) fn.F2 {
	return func(c *fn.Ctx, v, iv value.Value) (value.Value, error) {
		return temporal.AddInterval(v, iv, sign, c.Env)
	}
}

// dateTime implements date + time.
func dateTime(c *fn.Ctx, d, t value.Value) (value.Value, error) {
	if t.Kind() == value.TimeTZ {
		usec, west := value.TimeTZParts(t)
		ts, err := temporal.ConvertDatetime(d, value.Timestamp, nil)
		if err != nil || !value.IsFinite(ts) {
			return ts.As(value.Timestamptz), err
		}
		return value.NewInt(value.Timestamptz, ts.Int()+usec+int64(west)*1_000_000), nil
	}
	ts, err := temporal.ConvertDatetime(d, value.Timestamp, nil)
	if err != nil || !value.IsFinite(ts) {
		return ts, err
	}
	return value.NewInt(value.Timestamp, ts.Int()+t.Int()), nil
}

func intervalMul(a, f value.Value) (value.Value, error) { return temporal.IntervalMul(a, f.Float()) }

func intervalDiv(a, f value.Value) (value.Value, error) {
	if f.Float() == 0 {
		return null, fn.ErrDivisionByZero()
	}
	return temporal.IntervalDiv(a, f.Float())
}

// toTimestamptz returns a clock reading as a timestamptz.
func toTimestamptz(t time.Time) (value.Value, error) { return value.FromTime(value.Timestamptz, t) }

func txnTime(c *fn.Ctx) (value.Value, error) {
	if c.TxnTime.IsZero() {
		return null, dberr.New(dberr.Internal, "the transaction timestamp is not available in this context")
	}
	return toTimestamptz(c.TxnTime)
}

func stmtTime(c *fn.Ctx) (value.Value, error) {
	if c.StmtTime.IsZero() {
		return txnTime(c)
	}
	return toTimestamptz(c.StmtTime)
}

func clockTime(*fn.Ctx) (value.Value, error) { return toTimestamptz(clock.Now()) }

func timeOfDay(c *fn.Ctx) (value.Value, error) {
	return value.NewText(clock.Now().In(sessionZone(c)).Format("Mon Jan 02 15:04:05.000000 2006 MST")), nil
}

func sessionZone(c *fn.Ctx) *time.Location {
	if c.Env == nil || c.Env.Zone == nil {
		return time.UTC
	}
	return c.Env.Zone
}

func makeDate(y, m, d value.Value) (value.Value, error) {
	return temporal.MakeDate(int32(y.Int()), int32(m.Int()), int32(d.Int()))
}

func makeTime(h, m, s value.Value) (value.Value, error) {
	return temporal.MakeTime(int32(h.Int()), int32(m.Int()), s.Float())
}

func makeTimestamp(_ *fn.Ctx, a []value.Value) (value.Value, error) {
	return temporal.MakeTimestamp(int32(a[0].Int()), int32(a[1].Int()), int32(a[2].Int()), int32(a[3].Int()), int32(a[4].Int()), a[5].Float())
}

func makeTimestamptz(c *fn.Ctx, a []value.Value) (value.Value, error) {
	ts, err := makeTimestamp(c, a)
	if err != nil {
		return null, err
	}
	if len(a) > 6 {
		return temporal.AtTimeZoneISO(ts, a[6].Str(), c.Env)
	}
	return temporal.ConvertDatetime(ts, value.Timestamptz, c.Env)
}

func makeInterval(_ *fn.Ctx, a []value.Value) (value.Value, error) {
	n := func(i int) int32 { return int32(a[i].Int()) }
	return temporal.MakeInterval(n(0), n(1), n(2), n(3), n(4), n(5), a[6].Float())
}

func ageOf(c *fn.Ctx, a, b value.Value) (value.Value, error) { return temporal.Age(a, b, c.Env) }

// ageToday implements the one-argument age function, which measures from the start of the current
// day.
func ageToday(c *fn.Ctx, a value.Value) (value.Value, error) {
	t, err := txnTime(c)
	if err != nil {
		return null, err
	}
	d, err := temporal.ConvertDatetime(t, value.Date, c.Env)
	if err != nil {
		return null, err
	}
	m, err := temporal.ConvertDatetime(d, a.Kind(), c.Env)
	if err != nil {
		return null, err
	}
	return temporal.Age(m, a, c.Env)
}

func dateTrunc(c *fn.Ctx, field, v value.Value) (value.Value, error) {
	return temporal.DateTrunc(field.Str(), v, c.Env)
}

func dateTruncZone(_ *fn.Ctx, field, v, zone value.Value) (value.Value, error) {
	if !value.IsFinite(v) {
		return v, nil
	}
	loc, err := calendar.LoadZone(zone.Str())
	if err != nil {
		return null, err
	}
	if a, ok := calendar.FindChangingAbbreviation(strings.ToLower(zone.Str())); ok {
		loc = a.Zone
	}
	return temporal.DateTrunc(field.Str(), v, &value.Env{Zone: loc})
}

func atTimeZone(c *fn.Ctx, zone, v value.Value) (value.Value, error) {
	return temporal.AtTimeZone(v, zone.Str(), c.Env)
}

func atTimeZoneInterval(c *fn.Ctx, zone, v value.Value) (value.Value, error) {
	return temporal.AtTimeZoneInterval(v, zone, c.Env)
}

func datePart(c *fn.Ctx, field, v value.Value) (value.Value, error) {
	return temporal.DatePart(field.Str(), v, c.Env)
}

func extract(c *fn.Ctx, field, v value.Value) (value.Value, error) {
	return temporal.Extract(field.Str(), v, c.Env)
}

// overlaps implements OVERLAPS for two periods, each given as a start and either an end or a
// length.
func overlaps(c *fn.Ctx, a []value.Value) (value.Value, error) {
	p := [4]value.Value(a)
	for i := 1; i < 4; i += 2 {
		if p[i].Kind() != value.Interval {
			continue
		}
		if p[i-1].IsNull() {
			p[i] = null
			continue
		}
		var err error
		if p[i], err = temporal.AddInterval(p[i-1], p[i], 1, c.Env); err != nil {
			return null, err
		}
	}
	return temporal.Overlaps(p[0], p[1], p[2], p[3]), nil
}

// dateTimeAs implements timestamptz(date, time), which reads its arguments as local time in the
// session's time zone.
func dateTimeAs(c *fn.Ctx, d, t value.Value) (value.Value, error) {
	ts, err := dateTime(c, d, t)
	if err != nil {
		return null, err
	}
	return temporal.ConvertDatetime(ts, value.Timestamptz, c.Env)
}

// unixEpoch is 2000-01-01 in seconds from 1970-01-01.
const unixEpoch = 946_684_800

func toTimestampEpoch(a value.Value) (value.Value, error) {
	f := a.Float()
	switch {
	case math.IsNaN(f):
		return null, dberr.New(dberr.DatetimeFieldOverflow, "timestamp cannot be NaN")
	case math.IsInf(f, 1):
		return value.NewInt(value.Timestamptz, value.TimestampInfinity), nil
	case math.IsInf(f, -1):
		return value.NewInt(value.Timestamptz, value.TimestampNegInfinity), nil
	}
	usec := math.RoundToEven((f - unixEpoch) * 1e6)
	// Valid timestamps range from 4713 BC to the year 294276.
	if usec < -211_813_488_000_000_000 || usec >= 9_223_371_331_200_000_000 {
		return null, dberr.New(dberr.DatetimeFieldOverflow, "timestamp out of range: \"%s\"", value.TextOf(a, nil))
	}
	return value.NewInt(value.Timestamptz, int64(usec)), nil
}

// timeBucket returns the start of the bucket of the given width that contains v. Unless an origin
// is given, buckets are aligned to Monday 2000-01-03, or to 2000-01-01 if the width is a number of
// months.
func timeBucket(c *fn.Ctx, args []value.Value) (value.Value, error) {
	width, v := args[0], args[1]
	kind := v.Kind()
	ts, err := temporal.ConvertDatetime(v, value.Timestamp, c.Env)
	if kind == value.Timestamp || kind == value.Timestamptz {
		ts, err = v.As(value.Timestamp), nil
	}
	if err != nil || !value.IsFinite(ts) {
		return v, err
	}
	months, days, usec := value.IntervalParts(width)
	var out value.Value
	if months != 0 {
		if days != 0 || usec != 0 {
			return null, dberr.New(dberr.InvalidParameterValue, "bucket width cannot have both months and days or time")
		}
		out, err = monthBucket(ts, months, args)
	} else {
		origin := value.NewInt(value.Timestamp, 2*86_400_000_000)
		if len(args) > 2 {
			origin, err = originOf(c, args[2])
		}
		if err == nil {
			out, err = temporal.DateBin(width, ts, origin)
		}
	}
	if err != nil {
		return null, err
	}
	if kind == value.Date {
		return temporal.ConvertDatetime(out, value.Date, c.Env)
	}
	return out.As(kind), nil
}

func originOf(c *fn.Ctx, v value.Value) (value.Value, error) {
	if v.Kind() == value.Date {
		return temporal.ConvertDatetime(v, value.Timestamp, c.Env)
	}
	return v.As(value.Timestamp), nil
}

func monthBucket(ts value.Value, width int32, args []value.Value) (value.Value, error) {
	if width < 0 {
		return null, dberr.New(dberr.InvalidParameterValue, "bucket width must be greater than 0")
	}
	at := value.CivilOf(ts, nil)
	first := int64(0)
	if len(args) > 2 {
		o := value.CivilOf(args[2], nil)
		first = int64(o.Year-2000)*12 + int64(o.Month-1)
	}
	n := int64(at.Year-2000)*12 + int64(at.Month-1) - first
	n -= ((n % int64(width)) + int64(width)) % int64(width)
	n += first
	y, m := n/12, n%12
	if m < 0 {
		y, m = y-1, m+12
	}
	return temporal.MakeTimestamp(int32(2000+y), int32(m+1), 1, 0, 0, 0)
}

func bucketInt(width, v value.Value) (value.Value, error) {
	w, n := width.Int(), v.Int()
	if w <= 0 {
		return null, dberr.New(dberr.InvalidParameterValue, "bucket width must be greater than 0")
	}
	r := n % w
	if r < 0 {
		r += w
	}
	if n < math.MinInt64+r {
		return null, fn.OutOfRange(v.Kind())
	}
	return fn.Int(v.Kind(), n-r)
}
