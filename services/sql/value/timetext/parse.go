package timetext

import (
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value/calendar"
)

// Date and time input is parsed field by field with the rules of PostgreSQL's datetime.c, so that
// NodeDB accepts and rejects the same strings.

// dateFault is the reason why input was rejected.
type dateFault uint8

const (
	dateOK dateFault = iota
	dateBadFormat
	dateOverflow
	dateMonthDay // out of range, but maybe valid in another date order
	dateZoneRange
	dateIntervalRange
	dateBadZone
)

// These bits record which fields the input has supplied.
const (
	hasYear = 1 << iota
	hasMonth
	hasDay
	hasDOY
	hasHour
	hasMinute
	hasSecond
	hasZone
	hasDST
	hasWeekday
	hasAmPm
	hasEra

	hasDate = hasYear | hasMonth | hasDay
	hasTime = hasHour | hasMinute | hasSecond
)

// dateParser decodes the fields of one text.
type dateParser struct {
	env    Reading
	tokens []dateToken

	c         calendar.Civil
	has       int // parts seen so far
	doy       int
	special   int // resEpoch, resLate or resEarly
	pending   int // unit that applies to the next field
	textMonth bool
	twoDigits bool // the year had one or two digits
	julian    bool
	bc        bool
	ampm      int
	west      int            // seconds west of UTC; valid if hasZone is set
	zone      *time.Location // a zone whose offset depends on the date
	badZone   string
	// abbreviation has a Zone if the text names an abbreviation whose offset depends on the date.
	abbreviation calendar.ChangingAbbreviation
}

// Moment is a parsed date, time or timestamp.
type Moment struct {
	calendar.Civil
	Infinite int // -1 or 1 for the infinities
}

// ParseMoment parses a date with an optional time or, if timeOnly is set, a time. name is the type
// name to use in errors.
func ParseMoment(s, name string, timeOnly bool, env Reading) (Moment, error) {
	p := dateParser{env: env}
	var ok bool
	fault := dateBadFormat
	if p.tokens, ok = splitDate(s); ok && len(p.tokens) > 0 {
		fault = p.parseFields(timeOnly)
	}
	if fault != dateOK {
		return Moment{}, p.faultToError(fault, name, s)
	}
	switch p.special {
	case resEarly:
		return Moment{Infinite: -1}, nil
	case resLate:
		return Moment{Infinite: 1}, nil
	case resEpoch:
		return Moment{Civil: calendar.Civil{Year: 1970, Month: 1, Day: 1}}, nil
	}
	p.c.Offset = -p.west
	return Moment{Civil: p.c}, nil
}

func (p *dateParser) faultToError(f dateFault, name, s string) error {
	switch f {
	case dateOverflow:
		return dberr.New(dberr.DatetimeFieldOverflow, "date/time field value out of range: \"%s\"", s)
	case dateMonthDay:
		return dberr.New(dberr.DatetimeFieldOverflow, "date/time field value out of range: \"%s\"", s).
			WithHint("Perhaps you need a different \"datestyle\" setting.")
	case dateZoneRange:
		return dberr.New(dberr.InvalidTimeZoneDisplacement, "time zone displacement out of range: \"%s\"", s)
	case dateIntervalRange:
		return dberr.New(dberr.IntervalFieldOverflow, "interval field value out of range: \"%s\"", s)
	case dateBadZone:
		return calendar.ErrZone(p.badZone)
	}
	return dberr.New(dberr.InvalidDatetimeFormat, "invalid input syntax for type %s: \"%s\"", name, s)
}

// parseFields parses the fields. Even time-only input may include a date, which then determines the
// zone's offset.
func (p *dateParser) parseFields(timeOnly bool) dateFault {
	for i, t := range p.tokens {
		var got int
		var f dateFault
		switch t.kind {
		case fieldDate:
			got, f = p.dateField(i, t.s, timeOnly)
		case fieldTime:
			if p.pending != 0 {
				if p.pending != unitTimeT {
					return dateBadFormat
				}
				p.pending = 0
			}
			got, f = p.parseClock(t.s)
		case fieldZone:
			got = hasZone
			p.west, f = decodeOffset(t.s)
		case fieldNumber:
			got, f = p.parseNumber(i, t.s, timeOnly)
		default:
			got, f = p.parseWord(i, t.s, timeOnly)
		}
		if f != dateOK {
			return f
		}
		if got&p.has != 0 {
			return dateBadFormat
		}
		p.has |= got
	}
	if f := p.validate(); f != dateOK {
		return f
	}
	if timeOnly {
		return p.finishTime()
	}
	return p.finishDate()
}

// parseClock reads hh:mm[:ss[.ffffff]].
func (p *dateParser) parseClock(s string) (int, dateFault) {
	h, m, sec, usec, f := decodeClock(s, false)
	if f != dateOK {
		return 0, f
	}
	if h > 24 || h == 24 && (m > 0 || sec > 0 || usec > 0) || h == 23 && m == 59 && sec == 60 && usec > 0 {
		return 0, dateOverflow
	}
	p.c.Hour, p.c.Minute, p.c.Second, p.c.Microsecond = int(h), m, sec, usec
	return hasTime, dateOK
}

// validate checks that the parts are consistent, and applies the era and AM/PM.
func (p *dateParser) validate() dateFault {
	if p.special != 0 {
		return dateOK
	}
	if p.has&hasYear != 0 && !p.julian {
		switch {
		case p.bc:
			if p.c.Year <= 0 {
				return dateOverflow
			}
			p.c.Year = 1 - p.c.Year
		case p.twoDigits:
			if p.c.Year < 70 {
				p.c.Year += 2000
			} else if p.c.Year < 100 {
				p.c.Year += 1900
			}
		case p.c.Year <= 0:
			return dateOverflow
		}
	}
	if p.has&hasDOY != 0 {
		_, p.c.Month, p.c.Day = calendar.CivilFromDays(calendar.DaysFromCivil(p.c.Year, 1, 1) + int64(p.doy) - 1)
		if p.doy > 365 && !calendar.IsLeap(p.c.Year) {
			p.c.Year++
		}
	}
	if p.has&hasMonth != 0 && (p.c.Month < 1 || p.c.Month > 12) ||
		p.has&hasDay != 0 && (p.c.Day < 1 || p.c.Day > 31) {
		return dateMonthDay
	}
	if p.has&hasDate == hasDate && p.c.Day > calendar.DaysInMonth(p.c.Year, p.c.Month) {
		return dateOverflow
	}
	switch {
	case p.ampm != 0 && p.c.Hour > 12:
		return dateOverflow
	case p.ampm == am && p.c.Hour == 12:
		p.c.Hour = 0
	case p.ampm == pm && p.c.Hour != 12:
		p.c.Hour += 12
	}
	return dateOK
}

// timeOutOfRange reports whether the time of day is out of range.
func (p *dateParser) timeOutOfRange() bool {
	c := &p.c
	return c.Hour > 24 || c.Minute > 59 || c.Second > 60 || c.UsecOfDay() > calendar.UsecPerDay
}

func (p *dateParser) finishDate() dateFault {
	if p.special != 0 {
		return dateOK
	}
	if p.has&hasDate != hasDate || p.pending != 0 {
		return dateBadFormat
	}
	if p.timeOutOfRange() {
		return dateOverflow
	}
	if p.zone == nil && p.has&hasZone == 0 {
		if p.has&hasDST != 0 {
			return dateBadFormat
		}
		p.zone = p.env.Zone
	}
	if p.zone != nil {
		p.west = -p.offsetHere(p.zone)
	}
	p.resolveAbbreviation()
	return dateOK
}

// resolveAbbreviation replaces today's offset of an abbreviation with that of the date that was read.
func (p *dateParser) resolveAbbreviation() {
	if p.abbreviation.Zone == nil || p.has&hasDate != hasDate || p.has&hasDST != 0 {
		return
	}
	if local, ok := p.c.Timestamp(); ok {
		p.west = -p.abbreviation.OffsetAtLocal(local)
	}
}

// offsetHere returns the offset of a zone at the date and time that were read.
func (p *dateParser) offsetHere(zone *time.Location) int {
	if zone == time.UTC || !calendar.ValidJulian(p.c.Year, p.c.Month) {
		return 0
	}
	days := calendar.DaysFromCivil(p.c.Year, p.c.Month, p.c.Day)
	if days > calendar.EndTimestamp/calendar.UsecPerDay {
		return 0
	}
	local := days*calendar.UsecPerDay + p.c.UsecOfDay()
	ts, _ := calendar.ToUTC(local, zone)
	return int((local - ts) / calendar.UsecPerSec)
}

func (p *dateParser) finishTime() dateFault {
	if p.special == 0 && p.timeOutOfRange() {
		return dateOverflow
	}
	if p.special != 0 || p.has&hasTime != hasTime {
		return dateBadFormat
	}
	full := p.has&hasDate == hasDate
	if p.zone != nil {
		if !full {
			// Without a date, a zone is accepted only if its offset is constant.
			a, _ := calendar.OffsetAt(0, p.zone)
			b, _ := calendar.OffsetAt(182*calendar.UsecPerDay, p.zone)
			if a != b {
				return dateBadFormat
			}
			p.west = -a
			return dateOK
		}
	} else if p.has&hasZone == 0 {
		if p.has&hasDST != 0 || p.has&hasDate != 0 && !full {
			return dateBadFormat
		}
		p.zone = p.env.Zone
	}
	if p.zone == nil {
		p.resolveAbbreviation()
		return dateOK
	}
	if !full {
		now := p.env.Now
		if now.IsZero() {
			now = time.Unix(calendar.UnixEpoch, 0)
		}
		y, m, d := now.In(p.zone).Date()
		p.c.Year, p.c.Month, p.c.Day = y, int(m), d
	}
	p.west = -p.offsetHere(p.zone)
	return dateOK
}
