package cron

import "time"

// horizonYears is the longest time between two days that an expression can select. February 29 falls on
// a given day of the week at least once in 40 years.
const horizonYears = 40

// Next returns the first selected time that is later than after. It returns the zero time if there is
// none, as for February 30.
//
// Daylight saving time affects an expression whose hour field does not begin with * as follows. The
// times that the clocks skip become one time at the end of the gap, and a time that they repeat is
// selected only the first time. Other expressions follow the clocks, so they keep their pace.
func (e *Expression) Next(after time.Time, zone *time.Location) time.Time {
	if seconds := int64(e.interval / time.Second); seconds > 0 {
		return time.Unix((after.Unix()/seconds+1)*seconds, 0).In(zone)
	}
	// Each round searches one period in which the zone has a constant offset.
	for from := after.Add(time.Nanosecond).In(zone); from.Year() <= after.Year()+horizonYears+1; {
		start, end := from.ZoneBounds()
		if !end.IsZero() && !end.After(from) { // Package time reports this for the last day of some leap years.
			end = from.Add(time.Hour)
		}
		earliest := wallClock(from, from)
		if e.fixedHours && !start.IsZero() {
			// The previous period ended with the clocks at this reading.
			if passed := wallClock(start, start.Add(-time.Second)); passed.After(earliest) {
				earliest = passed
			} else if from.Equal(start) && passed.Before(earliest) {
				if skipped := e.nextReading(passed); !skipped.IsZero() && skipped.Before(earliest) {
					return start
				}
			}
		}
		reading := e.nextReading(earliest)
		if reading.IsZero() {
			break
		}
		if at := from.Add(reading.Sub(wallClock(from, from))); end.IsZero() || at.Before(end) {
			return at
		}
		from = end
	}
	return time.Time{}
}

// wallClock returns, as a time in UTC, what a clock reads at t if it has the offset that applies at offsetOf.
func wallClock(t, offsetOf time.Time) time.Time {
	_, offset := offsetOf.Zone()
	return t.UTC().Add(time.Duration(offset) * time.Second)
}

// nextReading returns the first reading of a clock that matches and is not before t, or the zero time.
func (e *Expression) nextReading(t time.Time) time.Time {
	t = t.Add(time.Minute - time.Nanosecond).Truncate(time.Minute)
	for lastYear := t.Year() + horizonYears; t.Year() <= lastYear; {
		switch year, month, day := t.Date(); {
		case !e.months.has(int(month)):
			t = time.Date(year, month+1, 1, 0, 0, 0, 0, time.UTC)
		case !e.matchesDay(t):
			t = time.Date(year, month, day+1, 0, 0, 0, 0, time.UTC)
		case !e.hours.has(t.Hour()):
			t = t.Truncate(time.Hour).Add(time.Hour)
		case !e.minutes.has(t.Minute()):
			t = t.Add(time.Minute)
		default:
			return t
		}
	}
	return time.Time{}
}

func (e *Expression) matchesDay(t time.Time) bool {
	ofMonth := e.days.has(t.Day()) || e.lastDay && t.AddDate(0, 0, 1).Day() == 1
	ofWeek := e.weekdays.has(int(t.Weekday()))
	if e.eitherDay {
		return ofMonth || ofWeek
	}
	return ofMonth && ofWeek
}
