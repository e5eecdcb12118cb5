package value

import (
	"encoding/binary"

	"nodedb.internal/services/sql/value/calendar"
)

// An Interval is months, days and microseconds, kept apart because neither
// months nor days have a fixed length. Its string is PostgreSQL's binary form:
// microseconds(8) days(4) months(4), big endian.

// NewInterval returns an interval.
func NewInterval(months, days int32, usec int64) Value {
	var b [16]byte
	binary.BigEndian.PutUint64(b[:], uint64(usec))
	binary.BigEndian.PutUint32(b[8:], uint32(days))
	binary.BigEndian.PutUint32(b[12:], uint32(months))
	return Value{kind: Interval, s: string(b[:])}
}

// IntervalParts returns the parts of an interval.
func IntervalParts(v Value) (months, days int32, usec int64) {
	return int32(beUint32(v.s[12:])), int32(beUint32(v.s[8:])), int64(beUint64(v.s))
}

// intervalSpan normalizes an interval as PostgreSQL does for comparison. It returns the total days,
// counting a month as 30, and the remaining microseconds.
func intervalSpan(v Value) (days, usec int64) {
	m, d, u := IntervalParts(v)
	days = int64(m)*calendar.DaysPerMonth + int64(d) + calendar.FloorDiv(u, calendar.UsecPerDay)
	return days, u - calendar.FloorDiv(u, calendar.UsecPerDay)*calendar.UsecPerDay
}

// NewTimeTZ returns a time with time zone, given the microseconds since local midnight and the
// zone's offset in seconds west of UTC.
func NewTimeTZ(usec int64, secondsWest int32) Value {
	var b [4]byte
	binary.BigEndian.PutUint32(b[:], uint32(secondsWest))
	return Value{kind: TimeTZ, n: usec, s: string(b[:])}
}

// TimeTZParts returns the parts of a time with zone.
func TimeTZParts(v Value) (usec int64, secondsWest int32) { return v.n, int32(beUint32(v.s)) }
