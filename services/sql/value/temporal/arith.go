// Package temporal implements PostgreSQL 15's arithmetic on dates, times and intervals: sums,
// differences, time zone conversion and field extraction. Package value defines their
// representations.
package temporal

import (
	"math"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/calendar"
	"nodedb.internal/services/sql/value/internal/ascii"
	"nodedb.internal/services/sql/value/internal/decimal"
	"nodedb.internal/services/sql/value/timetext"
)

// AddDays adds days to a Date.
func AddDays(d value.Value, days int64) (value.Value, error) {
	if !value.IsFinite(d) {
		return d, nil
	}
	n := d.Int() + days
	if n < calendar.MinDate || n >= calendar.EndDate {
		return value.Value{}, calendar.ErrDateRange()
	}
	return value.NewInt(value.Date, n), nil
}

// AddInterval adds iv if sign is 1 and subtracts it if sign is -1. It applies the months first,
// clamping to the last day of the month, then the days, then the microseconds. For a Timestamptz,
// months and days are counted in env's time zone. A Date yields a Timestamp. Time and TimeTZ wrap
// around at midnight.
func AddInterval(v, iv value.Value, sign int, env *value.Env) (value.Value, error) {
	kind, at := value.KindAndInt(&v)
	months, days, usec := value.IntervalParts(iv)
	if sign < 0 {
		if months == math.MinInt32 || days == math.MinInt32 || usec == math.MinInt64 {
			return value.Value{}, calendar.ErrIntervalRange()
		}
		months, days, usec = -months, -days, -usec
	}
	switch kind {
	case value.Date:
		ts, err := dateToTimestamp(v)
		if err != nil {
			return value.Value{}, err
		}
		return addToTimestamp(ts, months, days, usec, time.UTC)
	case value.Timestamp:
		return addToTimestamp(v, months, days, usec, time.UTC)
	case value.Timestamptz:
		return addToTimestamp(v, months, days, usec, env.Location())
	case value.Time:
		return value.NewInt(value.Time, calendar.FloorMod(at+usec%calendar.UsecPerDay, calendar.UsecPerDay)), nil
	case value.TimeTZ:
		t, west := value.TimeTZParts(v)
		return value.NewTimeTZ(calendar.FloorMod(t+usec%calendar.UsecPerDay, calendar.UsecPerDay), west), nil
	}
	return value.Value{}, errNoDatetime(kind)
}

func errNoDatetime(k value.Kind) error {
	return dberr.New(dberr.DatatypeMismatch, "type %s is not a date or time type", k)
}

func addToTimestamp(v value.Value, months, days int32, usec int64, zone *time.Location) (value.Value, error) {
	kind, at := value.KindAndInt(&v)
	if !value.IsFinite(v) {
		return v, nil
	}
	ts, ok := at, true
	if months != 0 {
		c := calendar.CivilOfTimestamp(calendar.ToLocal(ts, zone))
		m := int64(c.Year)*calendar.MonthsPerYear + int64(c.Month) - 1 + int64(months)
		c.Year, c.Month = int(calendar.FloorDiv(m, calendar.MonthsPerYear)), int(calendar.FloorMod(m, calendar.MonthsPerYear))+1
		c.Day = min(c.Day, calendar.DaysInMonth(c.Year, c.Month))
		if ts, ok = c.Timestamp(); ok {
			ts, ok = calendar.ToUTC(ts, zone)
		}
	}
	if ok && days != 0 {
		local := calendar.ToLocal(ts, zone)
		day := calendar.FloorDiv(local, calendar.UsecPerDay) + int64(days)
		if ok = day >= calendar.MinDate && day <= calendar.EndTimestamp/calendar.UsecPerDay; ok {
			ts, ok = calendar.ToUTC(day*calendar.UsecPerDay+calendar.FloorMod(local, calendar.UsecPerDay), zone)
		}
	}
	if sum := ts + usec; ok {
		ok = (ts^sum)&(usec^sum) >= 0 && sum >= calendar.MinTimestamp && sum < calendar.EndTimestamp
		ts = sum
	}
	if !ok {
		return value.Value{}, calendar.ErrTimestampRange()
	}
	return value.NewInt(kind, ts), nil
}

// SubDatetime returns a - b for two values of the same kind. For Dates the result is the number of
// days as an Int4. Otherwise it is an Interval of days and time.
func SubDatetime(a, b value.Value) (value.Value, error) {
	switch a.Kind() {
	case value.Date:
		if !value.IsFinite(a) || !value.IsFinite(b) {
			return value.Value{}, dberr.New(dberr.DatetimeFieldOverflow, "cannot subtract infinite dates")
		}
		return value.NewInt(value.Int4, a.Int()-b.Int()), nil
	case value.Time:
		return value.NewInterval(0, 0, a.Int()-b.Int()), nil
	}
	if !value.IsFinite(a) || !value.IsFinite(b) {
		return value.Value{}, dberr.New(dberr.DatetimeFieldOverflow, "cannot subtract infinite timestamps")
	}
	d := a.Int() - b.Int()
	if (a.Int()^b.Int())&(a.Int()^d) < 0 {
		return value.Value{}, calendar.ErrIntervalRange()
	}
	return value.NewInterval(0, int32(d/calendar.UsecPerDay), d%calendar.UsecPerDay), nil
}

// dateToTimestamp casts a Date to a Timestamp.
func dateToTimestamp(v value.Value) (value.Value, error) {
	switch v.Int() {
	case value.DateInfinity:
		return value.NewInt(value.Timestamp, value.TimestampInfinity), nil
	case value.DateNegInfinity:
		return value.NewInt(value.Timestamp, value.TimestampNegInfinity), nil
	}
	if v.Int() >= calendar.EndTimestamp/calendar.UsecPerDay || v.Int() < calendar.MinDate {
		return value.Value{}, dberr.New(dberr.DatetimeFieldOverflow, "date out of range for timestamp")
	}
	return value.NewInt(value.Timestamp, v.Int()*calendar.UsecPerDay), nil
}

// ConvertDatetime casts between Date, Time, TimeTZ, Timestamp, Timestamptz and Interval as
// PostgreSQL does. Casting an infinity to a time of day yields NULL.
func ConvertDatetime(v value.Value, to value.Kind, env *value.Env) (value.Value, error) {
	kind, at := value.KindAndInt(&v)
	if kind == to {
		return v, nil
	}
	zone := env.Location()
	switch kind {
	case value.Date:
		ts, err := dateToTimestamp(v)
		if err != nil || to == value.Timestamp {
			return ts, err
		}
		if to == value.Timestamptz {
			return withZone(ts, zone)
		}
	case value.Timestamp, value.Timestamptz:
		return convertTimestamp(v, to, zone)
	case value.Time:
		switch to {
		case value.Interval:
			return value.NewInterval(0, 0, at), nil
		case value.TimeTZ:
			return value.NewTimeTZ(at, int32(-currentOffset(zone, env))), nil
		}
	case value.TimeTZ:
		if to == value.Time {
			usec, _ := value.TimeTZParts(v)
			return value.NewInt(value.Time, usec), nil
		}
	case value.Interval:
		if to == value.Time {
			_, _, usec := value.IntervalParts(v)
			return value.NewInt(value.Time, calendar.FloorMod(usec, calendar.UsecPerDay)), nil
		}
	}
	return value.Value{}, dberr.New(dberr.CannotCoerce, "cannot cast type %s to %s", value.FormatType(value.Of(kind)), value.FormatType(value.Of(to)))
}

func convertTimestamp(v value.Value, to value.Kind, zone *time.Location) (value.Value, error) {
	kind, at := value.KindAndInt(&v)
	finite := value.IsFinite(v)
	local, off := at, 0
	if kind == value.Timestamptz && finite {
		off, _ = calendar.OffsetAt(at, zone)
		local += int64(off) * calendar.UsecPerSec
	}
	switch {
	case to == value.Timestamptz:
		return withZone(v, zone)
	case to == value.Timestamp && !finite:
		return value.NewInt(value.Timestamp, at), nil
	case to == value.Timestamp:
		if local < calendar.MinTimestamp || local >= calendar.EndTimestamp {
			return value.Value{}, calendar.ErrTimestampRange()
		}
		return value.NewInt(value.Timestamp, local), nil
	case to == value.Date && at == value.TimestampInfinity:
		return value.NewInt(value.Date, value.DateInfinity), nil
	case to == value.Date && at == value.TimestampNegInfinity:
		return value.NewInt(value.Date, value.DateNegInfinity), nil
	case to == value.Date:
		return value.NewInt(value.Date, calendar.FloorDiv(local, calendar.UsecPerDay)), nil
	case to == value.Time && !finite, to == value.TimeTZ && !finite:
		return value.Value{}, nil
	case to == value.Time:
		return value.NewInt(value.Time, calendar.FloorMod(local, calendar.UsecPerDay)), nil
	case to == value.TimeTZ && kind == value.Timestamptz:
		return value.NewTimeTZ(calendar.FloorMod(local, calendar.UsecPerDay), int32(-off)), nil
	}
	return value.Value{}, dberr.New(dberr.CannotCoerce, "cannot cast type %s to %s", value.FormatType(value.Of(kind)), value.FormatType(value.Of(to)))
}

// withZone interprets a Timestamp as local time in zone.
func withZone(v value.Value, zone *time.Location) (value.Value, error) {
	if !value.IsFinite(v) {
		return value.NewInt(value.Timestamptz, v.Int()), nil
	}
	ts, ok := calendar.ToUTC(v.Int(), zone)
	if !ok {
		return value.Value{}, calendar.ErrTimestampRange()
	}
	return value.NewInt(value.Timestamptz, ts), nil
}

// currentOffset returns a zone's offset, in seconds east of UTC, at env.Now.
func currentOffset(zone *time.Location, env *value.Env) int {
	now := time.Unix(calendar.UnixEpoch, 0)
	if env != nil && !env.Now.IsZero() {
		now = env.Now
	}
	_, off := now.In(zone).Zone()
	return off
}

// AtTimeZone implements v AT TIME ZONE zone. It converts a Timestamp to a Timestamptz and vice
// versa. It converts a Time or TimeTZ to a TimeTZ in that zone.
func AtTimeZone(v value.Value, zone string, env *value.Env) (value.Value, error) {
	if !value.IsFinite(v) {
		return atZone(v, time.UTC, env)
	}
	loc, err := zoneInExpression(zone, v)
	if err != nil {
		return value.Value{}, err
	}
	return atZone(v, loc, env)
}

// AtTimeZoneISO is like AtTimeZone, but it interprets a bare offset as east of UTC, as in the text
// of a timestamp.
func AtTimeZoneISO(v value.Value, zone string, env *value.Env) (value.Value, error) {
	if zone == "" || zone[0] != '+' && zone[0] != '-' {
		if zone != "" && ascii.IsDigit(zone[0]) {
			return value.Value{}, dberr.New(dberr.InvalidParameterValue, "invalid input syntax for type numeric time zone: \"%s\"", zone).
				WithHint("Numeric time zones must have \"-\" or \"+\" as first character.")
		}
		return AtTimeZone(v, zone, env)
	}
	loc, err := timetext.ParseOffset(zone)
	if err != nil {
		return value.Value{}, err
	}
	return atZone(v, loc, env)
}

// AtTimeZoneInterval is like AtTimeZone, but the zone is an interval that gives the offset east of
// UTC.
func AtTimeZoneInterval(v, zone value.Value, env *value.Env) (value.Value, error) {
	months, days, usec := value.IntervalParts(zone)
	if months != 0 || days != 0 {
		return value.Value{}, dberr.New(dberr.InvalidParameterValue,
			"interval time zone \"%s\" must not include months or days", value.TextOf(zone, env))
	}
	return atZone(v, calendar.FixedZone(int(usec/calendar.UsecPerSec)), env)
}

// zoneInExpression finds the zone in which to convert v. Unlike in settings, abbreviations take
// precedence over zone names.
func zoneInExpression(name string, v value.Value) (*time.Location, error) {
	lower := ascii.Lower(name)
	if off, ok := calendar.Abbreviations[lower]; ok {
		switch a, changes := calendar.FindChangingAbbreviation(lower); {
		case changes && v.Kind() == value.Timestamp:
			off = a.OffsetAtLocal(v.Int())
		case changes && v.Kind() == value.Timestamptz:
			off = a.OffsetAt(v.Int())
		}
		return time.FixedZone(name, off), nil
	}
	return calendar.LoadZone(name)
}

func atZone(v value.Value, zone *time.Location, env *value.Env) (value.Value, error) {
	switch v.Kind() {
	case value.Timestamp:
		return withZone(v, zone)
	case value.Timestamptz:
		return convertTimestamp(v, value.Timestamp, zone)
	case value.Time, value.TimeTZ:
		t, err := ConvertDatetime(v, value.TimeTZ, env)
		if err != nil {
			return value.Value{}, err
		}
		usec, west := value.TimeTZParts(t)
		east := currentOffset(zone, env)
		return value.NewTimeTZ(calendar.FloorMod(usec+int64(int(west)+east)*calendar.UsecPerSec, calendar.UsecPerDay), int32(-east)), nil
	}
	return value.Value{}, errNoDatetime(v.Kind())
}

// Age implements age(a, b), the difference in years, months, days and time between two Timestamps,
// or two Timestamptz values in env's time zone.
func Age(a, b value.Value, env *value.Env) (value.Value, error) {
	if !value.IsFinite(a) || !value.IsFinite(b) {
		return value.Value{}, calendar.ErrTimestampRange()
	}
	x, y := value.CivilOf(a, env), value.CivilOf(b, env)
	s := int64(1)
	if a.Int() < b.Int() {
		x, y, s = y, x, -1
	}
	months := (x.Year-y.Year)*calendar.MonthsPerYear + x.Month - y.Month
	days := x.Day - y.Day
	usec := x.UsecOfDay() - y.UsecOfDay()
	if usec < 0 {
		usec += calendar.UsecPerDay
		days--
	}
	for days < 0 {
		// The length of the borrowed month is taken from the earlier timestamp.
		days += calendar.DaysInMonth(y.Year, y.Month)
		months--
	}
	return value.NewInterval(int32(s)*int32(months), int32(s)*int32(days), s*usec), nil
}

// DateBin implements date_bin(stride, v, origin), which returns the start of the bin that contains
// v.
func DateBin(stride, v, origin value.Value) (value.Value, error) {
	months, days, usec := value.IntervalParts(stride)
	switch {
	case !value.IsFinite(v):
		return v, nil
	case !value.IsFinite(origin):
		return value.Value{}, dberr.New(dberr.DatetimeFieldOverflow, "origin out of range")
	case months != 0:
		return value.Value{}, dberr.New(dberr.FeatureNotSupported,
			"timestamps cannot be binned into intervals containing months or years")
	}
	var p calendar.Sum
	p.Scaled(&p.Usec, int64(days), calendar.UsecPerDay, true)
	p.Add(&p.Usec, usec, true)
	if p.Overflow {
		return value.Value{}, calendar.ErrIntervalRange()
	}
	if p.Usec <= 0 {
		return value.Value{}, dberr.New(dberr.DatetimeFieldOverflow, "stride must be greater than zero")
	}
	diff := v.Int() - origin.Int()
	if (v.Int()^origin.Int())&(v.Int()^diff) < 0 {
		return value.Value{}, calendar.ErrIntervalRange()
	}
	ts := v.Int() - calendar.FloorMod(diff, p.Usec)
	if ts < calendar.MinTimestamp || ts > v.Int() {
		return value.Value{}, calendar.ErrTimestampRange()
	}
	return value.NewInt(v.Kind(), ts), nil
}

// MakeDate is make_date; a negative year is BC.
func MakeDate(year, month, day int32) (value.Value, error) {
	y, m, d := int(year), int(month), int(day)
	if y < 0 {
		y++
	}
	if year == 0 || m < 1 || m > 12 || d < 1 || d > calendar.DaysInMonth(y, m) {
		return value.Value{}, dberr.New(dberr.DatetimeFieldOverflow, "date field value out of range: %d-%02d-%02d", year, month, day)
	}
	days := int64(0)
	if calendar.ValidJulian(y, m) {
		days = calendar.DaysFromCivil(y, m, d)
	}
	if !calendar.ValidJulian(y, m) || days < calendar.MinDate || days >= calendar.EndDate {
		return value.Value{}, dberr.New(dberr.DatetimeFieldOverflow, "date out of range: %d-%02d-%02d", year, month, day)
	}
	return value.NewInt(value.Date, days), nil
}

// MakeTime is make_time.
func MakeTime(hour, minute int32, sec float64) (value.Value, error) {
	usec := int64(hour)*calendar.UsecPerHour + int64(minute)*calendar.UsecPerMin + int64(math.RoundToEven(sec*calendar.UsecPerSec))
	if hour < 0 || minute < 0 || minute > 59 || math.IsNaN(sec) || sec < 0 || sec > 60 || hour > 24 ||
		usec > calendar.UsecPerDay {
		return value.Value{}, dberr.New(dberr.DatetimeFieldOverflow, "time field value out of range: %d:%02d:%02s",
			hour, minute, string(decimal.AppendRounded(nil, sec, 6)))
	}
	return value.NewInt(value.Time, usec), nil
}

// MakeTimestamp is make_timestamp.
func MakeTimestamp(year, month, day, hour, minute int32, sec float64) (value.Value, error) {
	d, err := MakeDate(year, month, day)
	if err != nil {
		return value.Value{}, err
	}
	t, err := MakeTime(hour, minute, sec)
	if err != nil {
		return value.Value{}, err
	}
	ts, err := dateToTimestamp(d)
	if err != nil || ts.Int()+t.Int() >= calendar.EndTimestamp {
		return value.Value{}, dberr.New(dberr.DatetimeFieldOverflow, "timestamp out of range: %d-%02d-%02d %d:%02d:%02s",
			year, month, day, hour, minute, string(decimal.AppendRounded(nil, sec, 6)))
	}
	return value.NewInt(value.Timestamp, ts.Int()+t.Int()), nil
}

// Overlaps implements (s1, e1) OVERLAPS (s2, e2). The arguments must be NULL or of the same kind.
// The result is a Bool or NULL.
func Overlaps(s1, e1, s2, e2 value.Value) value.Value {
	order := func(s, e value.Value) (value.Value, value.Value) {
		if s.IsNull() || !e.IsNull() && value.Compare(s, e) > 0 {
			return e, s
		}
		return s, e
	}
	s1, e1 = order(s1, e1)
	s2, e2 = order(s2, e2)
	if s1.IsNull() || s2.IsNull() {
		return value.Value{}
	}
	c := value.Compare(s1, s2)
	if c > 0 {
		s1, e1, s2, e2 = s2, e2, s1, e1
	}
	switch {
	case c == 0 && (e1.IsNull() || e2.IsNull()), c != 0 && e1.IsNull():
		return value.Value{}
	case c == 0 || value.Compare(s2, e1) < 0:
		return value.NewBool(true)
	case e2.IsNull():
		return value.Value{}
	}
	return value.NewBool(false)
}
