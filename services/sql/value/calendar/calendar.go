// Package calendar implements PostgreSQL's calendar arithmetic and time zone lookup.
//
// Dates count days since 2000-01-01, and timestamps count microseconds. The calendar is the
// proleptic Gregorian calendar with astronomical years, so 1 BC is year 0. This package does not
// depend on value.Value or on text formats.
package calendar

import "time"

// The units of time.
const (
	UsecPerSec  = 1_000_000
	UsecPerMin  = 60 * UsecPerSec
	UsecPerHour = 60 * UsecPerMin
	UsecPerDay  = 24 * UsecPerHour

	DaysPerMonth  = 30 // used when months must be converted to days
	MonthsPerYear = 12
)

// The epoch and the bounds of dates and timestamps. The End constants are exclusive.
const (
	EpochJulian  = 2451545   // Julian day number of 2000-01-01
	UnixEpoch    = 946684800 // Unix time of 2000-01-01
	MinDate      = -EpochJulian
	EndDate      = 2147483494 - EpochJulian // first day out of range: 5874898-01-01
	MinTimestamp = -211813488000000000      // 4714-11-24 BC
	EndTimestamp = 9223371331200000000      // 294277-01-01
)

// DaysFromCivil converts a calendar date to a day number. It follows Howard Hinnant's
// "chrono-Compatible Low-Level Date Algorithms".
func DaysFromCivil(y, m, d int) int64 {
	yy := int64(y)
	if m <= 2 {
		yy--
	}
	era := FloorDiv(yy, 400)
	yoe := yy - era*400
	doy := int64((153*((m+9)%12)+2)/5 + d - 1)
	return era*146097 + yoe*365 + yoe/4 - yoe/100 + doy - 730425
}

// CivilFromDays is the inverse of DaysFromCivil.
func CivilFromDays(days int64) (y, m, d int) {
	z := days + 730425
	era := FloorDiv(z, 146097)
	doe := z - era*146097
	yoe := (doe - doe/1460 + doe/36524 - doe/146096) / 365
	doy := doe - (365*yoe + yoe/4 - yoe/100)
	mp := (5*doy + 2) / 153
	d = int(doy - (153*mp+2)/5 + 1)
	m = int(mp+2)%12 + 1
	y = int(yoe + era*400)
	if m <= 2 {
		y++
	}
	return y, m, d
}

// IsLeap reports whether y is a leap year.
func IsLeap(y int) bool { return y%4 == 0 && (y%100 != 0 || y%400 == 0) }

// DaysInMonth returns the length of a month.
func DaysInMonth(y, m int) int {
	switch m {
	case 2:
		if IsLeap(y) {
			return 29
		}
		return 28
	case 4, 6, 9, 11:
		return 30
	}
	return 31
}

// ValidJulian reports whether a date has a Julian day number that is not negative and fits in an
// int32.
func ValidJulian(y, m int) bool {
	return (y > -4713 || y == -4713 && m >= 11) && (y < 5874898 || y == 5874898 && m < 6)
}

// Weekday returns the day of the week, where 0 is Sunday.
func Weekday(days int64) int { return int(FloorMod(days+6, 7)) }

// FloorMod returns the remainder of FloorDiv, which is never negative.
func FloorMod(a, b int64) int64 { return a - FloorDiv(a, b)*b }

// IsoWeek returns the ISO 8601 year and week of a day.
func IsoWeek(days int64) (year, week int) {
	// An ISO week belongs to the year that contains its Thursday.
	thursday := days - FloorMod(days+5, 7) + 3
	year, _, _ = CivilFromDays(thursday)
	return year, int(thursday-DaysFromCivil(year, 1, 1))/7 + 1
}

// Civil is a broken-down date and time. Year is astronomical (0 is 1 BC).
type Civil struct {
	Year, Month, Day, Hour, Minute, Second, Microsecond int
	Offset                                              int    // seconds east of UTC
	Zone                                                string // abbreviation; empty without zone
}

// UsecOfDay returns the time of day in microseconds.
func (c *Civil) UsecOfDay() int64 {
	return (int64(c.Hour)*3600+int64(c.Minute)*60+int64(c.Second))*UsecPerSec + int64(c.Microsecond)
}

// SetTime sets the time of day.
func (c *Civil) SetTime(usec int64) {
	c.Hour, usec = int(usec/UsecPerHour), usec%UsecPerHour
	c.Minute, usec = int(usec/UsecPerMin), usec%UsecPerMin
	c.Second, c.Microsecond = int(usec/UsecPerSec), int(usec%UsecPerSec)
}

// CivilOfTimestamp breaks down a wall-clock timestamp.
func CivilOfTimestamp(ts int64) Civil {
	var c Civil
	days := FloorDiv(ts, UsecPerDay)
	c.Year, c.Month, c.Day = CivilFromDays(days)
	c.SetTime(ts - days*UsecPerDay)
	return c
}

// Timestamp converts c to a wall-clock timestamp. ok is false if it is out of range.
func (c *Civil) Timestamp() (ts int64, ok bool) {
	if !ValidJulian(c.Year, c.Month) {
		return 0, false
	}
	days := DaysFromCivil(c.Year, c.Month, c.Day)
	if days < MinDate || days > EndTimestamp/UsecPerDay {
		return 0, false
	}
	// The first day may lie below int64's start until its time is added.
	ts = days*UsecPerDay + c.UsecOfDay()
	return ts, ts >= MinTimestamp && ts < EndTimestamp
}

// OffsetAt returns the seconds east of UTC, and the abbreviation, of a zone at an
// instant.
func OffsetAt(ts int64, zone *time.Location) (seconds int, abbrev string) {
	if zone == time.UTC {
		return 0, "UTC"
	}
	abbrev, seconds = time.Unix(FloorDiv(ts, UsecPerSec)+UnixEpoch, 0).In(zone).Zone()
	return seconds, abbrev
}

// ToUTC converts a wall-clock timestamp in a zone to UTC. A time skipped by a clock change uses the
// offset before the change, and a repeated time uses the offset after it.
func ToUTC(local int64, zone *time.Location) (ts int64, ok bool) {
	if zone == time.UTC {
		return local, true
	}
	before, _ := OffsetAt(local-UsecPerDay, zone)
	after, _ := OffsetAt(local+UsecPerDay, zone)
	off := before
	if before != after {
		u := local - int64(after)*UsecPerSec
		if o, _ := OffsetAt(u, zone); o == after {
			off = after
		}
	}
	ts = local - int64(off)*UsecPerSec
	return ts, ts >= MinTimestamp && ts < EndTimestamp
}

// ToLocal converts an instant to the local time in zone.
func ToLocal(ts int64, zone *time.Location) int64 {
	off, _ := OffsetAt(ts, zone)
	return ts + int64(off)*UsecPerSec
}

// FloorDiv returns a / b rounded down. b must be positive.
func FloorDiv(a, b int64) int64 {
	q := a / b
	if a%b < 0 {
		q--
	}
	return q
}
