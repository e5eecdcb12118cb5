package value

import (
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value/calendar"
)

// These constants represent infinity for Date, Timestamp and Timestamptz.
const (
	DateInfinity         = 1<<31 - 1
	DateNegInfinity      = -1 << 31
	TimestampInfinity    = 1<<63 - 1
	TimestampNegInfinity = -1 << 63
)

// CivilOf breaks a finite Date, Time, TimeTZ, Timestamp or Timestamptz down into its fields. A
// Timestamptz is converted to env's time zone.
func CivilOf(v Value, env *Env) Civil {
	var c Civil
	switch v.kind {
	case Date:
		c.Year, c.Month, c.Day = calendar.CivilFromDays(v.n)
	case Time:
		c.SetTime(v.n)
	case TimeTZ:
		usec, west := TimeTZParts(v)
		c.SetTime(usec)
		c.Offset = -int(west)
	case Timestamp:
		c = calendar.CivilOfTimestamp(v.n)
	case Timestamptz:
		off, abbrev := calendar.OffsetAt(v.n, env.Location())
		c = calendar.CivilOfTimestamp(v.n + int64(off)*calendar.UsecPerSec)
		c.Offset, c.Zone = off, abbrev
	}
	return c
}

// IsFinite reports whether a date or timestamp is finite. All other kinds count as finite.
func IsFinite(v Value) bool {
	switch v.kind {
	case Date:
		return v.n != DateInfinity && v.n != DateNegInfinity
	case Timestamp, Timestamptz:
		return v.n != TimestampInfinity && v.n != TimestampNegInfinity
	}
	return true
}

// FromTime converts t to a Timestamptz, or converts its wall-clock reading to a Date, Time, TimeTZ
// or Timestamp.
func FromTime(k Kind, t time.Time) (Value, error) {
	usec := (t.Unix()-calendar.UnixEpoch)*calendar.UsecPerSec + int64(t.Nanosecond()/1000)
	if s := t.Unix() - calendar.UnixEpoch; s < calendar.MinTimestamp/calendar.UsecPerSec || s >= calendar.EndTimestamp/calendar.UsecPerSec {
		return Value{}, calendar.ErrTimestampRange()
	}
	_, off := t.Zone()
	local := usec + int64(off)*calendar.UsecPerSec
	switch k {
	case Timestamptz:
		return Value{kind: k, n: usec}, nil
	case Timestamp:
		return Value{kind: k, n: local}, nil
	case Date:
		return Value{kind: k, n: calendar.FloorDiv(local, calendar.UsecPerDay)}, nil
	case Time:
		return Value{kind: k, n: calendar.FloorMod(local, calendar.UsecPerDay)}, nil
	case TimeTZ:
		return NewTimeTZ(calendar.FloorMod(local, calendar.UsecPerDay), int32(-off)), nil
	}
	return Value{}, dberr.New(dberr.CannotCoerce, "cannot convert a time to %s", k)
}

// ToTime converts a Date, Timestamp or Timestamptz to a time.Time in UTC. A Date or Timestamp is
// interpreted as UTC. It returns false if v is infinite or of another kind.
func ToTime(v Value) (time.Time, bool) {
	usec := v.n
	switch v.kind {
	case Date:
		return time.Unix(v.n*86400+calendar.UnixEpoch, 0).UTC(), IsFinite(v)
	case Timestamp, Timestamptz:
		s := calendar.FloorDiv(usec, calendar.UsecPerSec)
		return time.Unix(s+calendar.UnixEpoch, (usec-s*calendar.UsecPerSec)*1000).UTC(), IsFinite(v)
	}
	return time.Time{}, false
}

// Civil is a broken-down date and time.
type Civil = calendar.Civil
