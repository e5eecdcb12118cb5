package value

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value/calendar"
	"nodedb.internal/services/sql/value/timetext"
)

func parseDatetime(k Kind, s string, env *Env) (Value, error) {
	name := kinds[k].sql
	if k == Time || k == Timestamp { // PostgreSQL's errors use the short name for these types
		name = kinds[k].name
	}
	m, err := timetext.ParseMoment(s, name, k == Time || k == TimeTZ, timetext.Reading{Order: env.DateOrder, Zone: env.Location(), Now: env.Now})
	switch {
	case err != nil:
		return Value{}, err
	case k == Time:
		return Value{kind: Time, n: m.UsecOfDay()}, nil
	case k == TimeTZ:
		return NewTimeTZ(m.UsecOfDay(), int32(-m.Offset)), nil
	case m.Infinite < 0 && k == Date:
		return Value{kind: k, n: DateNegInfinity}, nil
	case m.Infinite > 0 && k == Date:
		return Value{kind: k, n: DateInfinity}, nil
	case m.Infinite < 0:
		return Value{kind: k, n: TimestampNegInfinity}, nil
	case m.Infinite > 0:
		return Value{kind: k, n: TimestampInfinity}, nil
	}
	if k == Date {
		days := calendar.DaysFromCivil(m.Year, m.Month, m.Day)
		if !calendar.ValidJulian(m.Year, m.Month) || days < calendar.MinDate || days >= calendar.EndDate {
			return Value{}, dberr.New(dberr.DatetimeFieldOverflow, "date out of range: \"%s\"", s)
		}
		return Value{kind: k, n: days}, nil
	}
	ts, ok := m.Timestamp()
	if k == Timestamptz {
		// Check the range after applying the offset, which can move a time near the limit into range.
		if calendar.ValidJulian(m.Year, m.Month) {
			days := calendar.DaysFromCivil(m.Year, m.Month, m.Day)
			if ok = days > -3000000 && days < 110000000; ok {
				ts = days*calendar.UsecPerDay + m.UsecOfDay() - int64(m.Offset)*calendar.UsecPerSec
				ok = ts >= calendar.MinTimestamp && ts < calendar.EndTimestamp
			}
		}
	}
	if !ok {
		return Value{}, dberr.New(dberr.DatetimeFieldOverflow, "timestamp out of range: \"%s\"", s)
	}
	return Value{kind: k, n: ts}, nil
}

func appendDatetime(dst []byte, v Value, env *Env) []byte {
	if !IsFinite(v) {
		if v.n < 0 {
			dst = append(dst, '-')
		}
		return append(dst, "infinity"...)
	}
	c := CivilOf(v, env)
	switch v.kind {
	case Date:
		return timetext.AppendEra(timetext.AppendDate(dst, &c, env.DateStyle, env.DateOrder), c.Year)
	case Time:
		return timetext.AppendClock(dst, &c)
	case TimeTZ:
		return timetext.AppendOffset(timetext.AppendClock(dst, &c), c.Offset)
	}
	return timetext.AppendTimestamp(dst, &c, v.kind == Timestamptz, env.DateStyle, env.DateOrder)
}

func parseInterval(s string, t Type, env *Env) (Value, error) {
	fields := timetext.IntervalFullRange
	if t.Mod != 0 {
		fields = int(t.Typmod()) >> 16 & timetext.IntervalFullRange
	}
	months, days, usec, err := timetext.ParseInterval(s, fields, env.IntervalStyle)
	if err != nil {
		return Value{}, err
	}
	return NewInterval(months, days, usec), nil
}
