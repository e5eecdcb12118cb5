package series

import "math"

// sqlEpoch is 2000-01-01, where SQL timestamps start, in microseconds since the Unix epoch.
const sqlEpoch = 946_684_800_000_000

// MinTime and MaxTime bound the time of a point, about the years 1677 and 2262. They are whole
// microseconds, and they leave the extreme int64 values free for the ends of open ranges.
const (
	MinTime = (math.MinInt64/1000 + 1) * 1000
	MaxTime = (math.MaxInt64/1000 - 1) * 1000
)

// ToSQL returns the SQL timestamp of a point's time, rounded down to a microsecond.
func ToSQL(nanos int64) int64 {
	micros := nanos / 1000
	if nanos%1000 < 0 {
		micros--
	}
	return micros - sqlEpoch
}

// FromSQL returns the first nanosecond of a SQL timestamp. For a timestamp outside
// [MinTime, MaxTime] it returns false and the nearer end of the int64 range, which is
// still correct as the bound of a range.
func FromSQL(timestamp int64) (nanos int64, ok bool) {
	switch {
	case timestamp < MinTime/1000-sqlEpoch:
		return math.MinInt64, false
	case timestamp > MaxTime/1000-sqlEpoch:
		return math.MaxInt64, false
	}
	return (timestamp + sqlEpoch) * 1000, true
}
