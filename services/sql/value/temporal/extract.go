package temporal

import (
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/calendar"
	"nodedb.internal/services/sql/value/internal/decimal"
	"nodedb.internal/services/sql/value/numeric"
	"nodedb.internal/services/sql/value/timetext"
)

// errField returns the error for a field that is unknown or does not apply to kind k.
func errField(field string, k value.Kind) *dberr.Error {
	field = strings.ToLower(field)
	if timetext.UnitOf(field) == timetext.UnitNone {
		return dberr.New(dberr.InvalidParameterValue, "unit \"%s\" not recognized for type %s", field, value.FormatType(value.Of(k)))
	}
	return dberr.New(dberr.FeatureNotSupported, "unit \"%s\" not supported for type %s", field, value.FormatType(value.Of(k)))
}

// errTruncField is errField for date_trunc, which recognizes only units of duration.
func errTruncField(field string, k value.Kind) *dberr.Error {
	if timetext.IsUnit(field) {
		return errField(field, k)
	}
	return dberr.New(dberr.InvalidParameterValue, "unit \"%s\" not recognized for type %s",
		strings.ToLower(field), value.FormatType(value.Of(k)))
}

// DateTrunc implements date_trunc(field, v) for a Timestamp, an Interval, or a Timestamptz in env's
// time zone.
func DateTrunc(field string, v value.Value, env *value.Env) (value.Value, error) {
	unit := timetext.UnitOf(field)
	if v.Kind() == value.Interval {
		return truncInterval(field, unit, v)
	}
	if v.Kind() != value.Timestamp && v.Kind() != value.Timestamptz {
		return value.Value{}, errNoDatetime(v.Kind())
	}
	if !value.IsFinite(v) {
		return v, nil
	}
	c := value.CivilOf(v, env)
	if !truncCivil(&c, unit) {
		return value.Value{}, errTruncField(field, v.Kind())
	}
	ts, ok := c.Timestamp()
	if ok && v.Kind() == value.Timestamptz {
		switch unit {
		case timetext.UnitHour, timetext.UnitMinute, timetext.UnitSecond, timetext.UnitMillisecond, timetext.UnitMicrosecond:
			// Truncating to a unit smaller than a day keeps the UTC offset, even if a clock change
			// repeats an hour.
			ts -= int64(c.Offset) * calendar.UsecPerSec
		default:
			ts, ok = calendar.ToUTC(ts, env.Location())
		}
	}
	if !ok {
		return value.Value{}, calendar.ErrTimestampRange()
	}
	return value.NewInt(v.Kind(), ts), nil
}

// truncCivil resets all fields smaller than unit. It returns false for an unsupported unit.
func truncCivil(c *value.Civil, unit int) bool {
	switch unit {
	case timetext.UnitMicrosecond:
		return true
	case timetext.UnitMillisecond:
		c.Microsecond -= c.Microsecond % 1000
		return true
	case timetext.UnitSecond:
		c.Microsecond = 0
		return true
	case timetext.UnitMinute:
		c.Second, c.Microsecond = 0, 0
		return true
	case timetext.UnitHour:
		c.Minute, c.Second, c.Microsecond = 0, 0, 0
		return true
	}
	switch unit {
	case timetext.UnitDay:
	case timetext.UnitWeek:
		days := calendar.DaysFromCivil(c.Year, c.Month, c.Day)
		c.Year, c.Month, c.Day = calendar.CivilFromDays(days - calendar.FloorMod(days+5, 7))
	case timetext.UnitMonth:
		c.Day = 1
	case timetext.UnitQuarter:
		c.Month, c.Day = (c.Month-1)/3*3+1, 1
	case timetext.UnitYear:
		c.Month, c.Day = 1, 1
	case timetext.UnitDecade:
		c.Year, c.Month, c.Day = int(calendar.FloorDiv(int64(c.Year), 10))*10, 1, 1
	case timetext.UnitCentury:
		c.Year, c.Month, c.Day = int(calendar.FloorDiv(int64(c.Year)-1, 100))*100+1, 1, 1
	case timetext.UnitMillennium:
		c.Year, c.Month, c.Day = int(calendar.FloorDiv(int64(c.Year)-1, 1000))*1000+1, 1, 1
	default:
		return false
	}
	c.SetTime(0)
	return true
}

func truncInterval(field string, unit int, v value.Value) (value.Value, error) {
	m, d, u := value.IntervalParts(v)
	months := map[int]int32{timetext.UnitMonth: 1, timetext.UnitQuarter: 3, timetext.UnitYear: 12, timetext.UnitDecade: 120, timetext.UnitCentury: 1200,
		timetext.UnitMillennium: 12000}
	usecs := map[int]int64{timetext.UnitDay: calendar.UsecPerDay, timetext.UnitHour: calendar.UsecPerHour, timetext.UnitMinute: calendar.UsecPerMin,
		timetext.UnitSecond: calendar.UsecPerSec, timetext.UnitMillisecond: 1000, timetext.UnitMicrosecond: 1}
	switch {
	case months[unit] != 0:
		return value.NewInterval(m-m%months[unit], 0, 0), nil
	case unit == timetext.UnitDay:
		return value.NewInterval(m, d, 0), nil
	case usecs[unit] != 0:
		return value.NewInterval(m, d, u-u%usecs[unit]), nil
	}
	err := errTruncField(field, value.Interval)
	if unit == timetext.UnitWeek {
		err = err.WithDetail("Months usually have fractional weeks.")
	}
	return value.Value{}, err
}

// Extract implements extract(field from v) for Date, Time, TimeTZ, Timestamp, Interval, and
// Timestamptz in env's time zone. It returns a Numeric, or NULL for a field that an infinite value
// does not have.
func Extract(field string, v value.Value, env *value.Env) (value.Value, error) {
	unit := timetext.UnitOf(field)
	if !value.IsFinite(v) {
		return extractInfinite(field, unit, v)
	}
	var n value.Value
	ok := false
	switch v.Kind() {
	case value.Date:
		n, ok = extractDate(unit, v.Int())
	case value.Time, value.TimeTZ:
		n, ok = extractTime(unit, v)
	case value.Timestamp, value.Timestamptz:
		n, ok = extractTimestamp(unit, v, env)
	case value.Interval:
		n, ok = extractInterval(unit, v)
	default:
		return value.Value{}, errNoDatetime(v.Kind())
	}
	if !ok {
		return value.Value{}, errField(field, v.Kind())
	}
	return n, nil
}

// DatePart implements date_part(field, v) and returns a Float8 or NULL. A Date is treated as
// midnight of that day.
func DatePart(field string, v value.Value, env *value.Env) (value.Value, error) {
	if v.Kind() == value.Date {
		var err error
		if v, err = dateToTimestamp(v); err != nil {
			return value.Value{}, err
		}
	}
	if v.Kind() == value.Interval && timetext.UnitOf(field) == timetext.UnitEpoch {
		// PostgreSQL adds these terms as floats and in this order.
		months, days, usec := value.IntervalParts(v)
		f := float64(usec) / 1e6
		f += 365.25 * 86400 * float64(months/calendar.MonthsPerYear)
		f += calendar.DaysPerMonth * 86400 * float64(months%calendar.MonthsPerYear)
		return value.NewFloat(value.Float8, f+86400*float64(days)), nil
	}
	n, err := Extract(field, v, env)
	if err != nil || n.IsNull() {
		return value.Value{}, err
	}
	return value.NewFloat(value.Float8, value.NumericToFloat(n)), nil
}

func extractInfinite(field string, unit int, v value.Value) (value.Value, error) {
	switch unit {
	case timetext.UnitYear, timetext.UnitDecade, timetext.UnitCentury, timetext.UnitMillennium, timetext.UnitJulian, timetext.UnitISOYear, timetext.UnitEpoch:
		return value.NumericInf(decimal.Sign(v.Int())), nil
	case timetext.UnitDay, timetext.UnitMonth, timetext.UnitQuarter, timetext.UnitWeek, timetext.UnitDOW, timetext.UnitISODOW, timetext.UnitDOY:
		return value.Value{}, nil
	case timetext.UnitMicrosecond, timetext.UnitMillisecond, timetext.UnitSecond, timetext.UnitMinute, timetext.UnitHour:
		if v.Kind() != value.Date {
			return value.Value{}, nil
		}
	case timetext.UnitZone, timetext.UnitZoneHour, timetext.UnitZoneMinute:
		if v.Kind() != value.Date {
			return value.Value{}, nil
		}
	}
	return value.Value{}, errField(field, v.Kind())
}

func intPart(n int) (value.Value, bool) { return value.NumericFromInt64(int64(n)), true }

// extractDay yields the fields of a day of the calendar.
func extractDay(unit int, days int64) (value.Value, bool) {
	y, m, d := calendar.CivilFromDays(days)
	switch unit {
	case timetext.UnitDay:
		return intPart(d)
	case timetext.UnitMonth:
		return intPart(m)
	case timetext.UnitQuarter:
		return intPart((m-1)/3 + 1)
	case timetext.UnitYear:
		if y <= 0 { // there is no year 0
			y--
		}
		return intPart(y)
	case timetext.UnitDecade:
		return intPart(int(calendar.FloorDiv(int64(y), 10)))
	case timetext.UnitCentury:
		return intPart(eraOf(y, 100))
	case timetext.UnitMillennium:
		return intPart(eraOf(y, 1000))
	case timetext.UnitWeek:
		_, w := calendar.IsoWeek(days)
		return intPart(w)
	case timetext.UnitISOYear:
		y, _ := calendar.IsoWeek(days)
		if y <= 0 {
			y--
		}
		return intPart(y)
	case timetext.UnitDOW:
		return intPart(calendar.Weekday(days))
	case timetext.UnitISODOW:
		return intPart((calendar.Weekday(days)+6)%7 + 1)
	case timetext.UnitDOY:
		return intPart(int(days-calendar.DaysFromCivil(y, 1, 1)) + 1)
	}
	return value.Value{}, false
}

// eraOf numbers spans of n years, such as centuries. Span 1 begins in 1 AD, and span -1 ends in 1
// BC.
func eraOf(y, n int) int {
	if y > 0 {
		return (y + n - 1) / n
	}
	return -((n - 1 - (y - 1)) / n)
}

func extractDate(unit int, days int64) (value.Value, bool) {
	switch unit {
	case timetext.UnitJulian:
		return value.NumericFromInt64(days + calendar.EpochJulian), true
	case timetext.UnitEpoch:
		return value.NumericFromInt64(days*86400 + calendar.UnixEpoch), true
	}
	return extractDay(unit, days)
}

// extractClock yields the fields of a time of day.
func extractClock(unit int, c *value.Civil) (value.Value, bool) {
	usec := int64(c.Second)*calendar.UsecPerSec + int64(c.Microsecond)
	switch unit {
	case timetext.UnitMicrosecond:
		return value.NumericFromInt64(usec), true
	case timetext.UnitMillisecond:
		return value.NewNumeric(usec, 3), true
	case timetext.UnitSecond:
		return value.NewNumeric(usec, 6), true
	case timetext.UnitMinute:
		return intPart(c.Minute)
	case timetext.UnitHour:
		return intPart(c.Hour)
	}
	return value.Value{}, false
}

// extractOffset yields the fields of a zone.
func extractOffset(unit, east int) (value.Value, bool) {
	switch unit {
	case timetext.UnitZone:
		return intPart(east)
	case timetext.UnitZoneHour:
		return intPart(east / 3600)
	case timetext.UnitZoneMinute:
		return intPart(east % 3600 / 60)
	}
	return value.Value{}, false
}

func extractTime(unit int, v value.Value) (value.Value, bool) {
	c := value.CivilOf(v, nil)
	if unit == timetext.UnitEpoch {
		return value.NewNumeric(c.UsecOfDay()-int64(c.Offset)*calendar.UsecPerSec, 6), true
	}
	if n, ok := extractClock(unit, &c); ok || v.Kind() == value.Time {
		return n, ok
	}
	return extractOffset(unit, c.Offset)
}

func extractTimestamp(unit int, v value.Value, env *value.Env) (value.Value, bool) {
	if unit == timetext.UnitEpoch {
		n, err := numeric.Add(value.NewNumeric(v.Int(), 6), value.NewNumeric(calendar.UnixEpoch*calendar.UsecPerSec, 6))
		return n, err == nil
	}
	c := value.CivilOf(v, env)
	if n, ok := extractClock(unit, &c); ok {
		return n, true
	}
	days := calendar.DaysFromCivil(c.Year, c.Month, c.Day)
	if unit == timetext.UnitJulian {
		day, err := numeric.Div(value.NumericFromInt64(c.UsecOfDay()), value.NumericFromInt64(calendar.UsecPerDay))
		if err != nil {
			return value.Value{}, false
		}
		n, err := numeric.Add(value.NumericFromInt64(days+calendar.EpochJulian), day)
		return n, err == nil
	}
	if n, ok := extractDay(unit, days); ok || v.Kind() == value.Timestamp {
		return n, ok
	}
	return extractOffset(unit, c.Offset)
}

func extractInterval(unit int, v value.Value) (value.Value, bool) {
	p := timetext.SpanOf(value.IntervalParts(v))
	usec := p.Second*calendar.UsecPerSec + p.Usec
	switch unit {
	case timetext.UnitMicrosecond:
		return value.NumericFromInt64(usec), true
	case timetext.UnitMillisecond:
		return value.NewNumeric(usec, 3), true
	case timetext.UnitSecond:
		return value.NewNumeric(usec, 6), true
	case timetext.UnitMinute:
		return value.NumericFromInt64(p.Minute), true
	case timetext.UnitHour:
		return value.NumericFromInt64(p.Hour), true
	case timetext.UnitDay:
		return value.NumericFromInt64(p.Day), true
	case timetext.UnitMonth:
		return value.NumericFromInt64(p.Month), true
	case timetext.UnitQuarter:
		return value.NumericFromInt64(p.Month/3 + 1), true
	case timetext.UnitYear:
		return value.NumericFromInt64(p.Year), true
	case timetext.UnitDecade:
		return value.NumericFromInt64(p.Year / 10), true
	case timetext.UnitCentury:
		return value.NumericFromInt64(p.Year / 100), true
	case timetext.UnitMillennium:
		return value.NumericFromInt64(p.Year / 1000), true
	case timetext.UnitEpoch:
		// A year counts as 365.25 days and a month as 30 days.
		_, _, time := value.IntervalParts(v)
		sec := (p.Year*1461 + p.Month*4*calendar.DaysPerMonth + p.Day*4) * (86400 / 4)
		s, err := value.NumericRound(value.NumericFromInt64(sec), 6)
		if err != nil {
			return value.Value{}, false
		}
		n, err := numeric.Add(s, value.NewNumeric(time, 6))
		return n, err == nil
	}
	return value.Value{}, false
}
