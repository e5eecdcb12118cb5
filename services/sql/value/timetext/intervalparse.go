package timetext

import (
	"math"
	"strconv"
	"strings"

	"nodedb.internal/services/sql/value/calendar"
	"nodedb.internal/services/sql/value/internal/ascii"
)

// intervalParser accumulates the parts of an interval while parsing its text, and detects overflow.
type intervalParser struct {
	calendar.Sum
	has int // units seen so far, as 1<<unit
}

// ParseInterval parses an interval in postgres, SQL standard or ISO 8601 format, and returns its
// months, days and microseconds. The argument fields comes from the typmod and determines the
// meaning of a number without a unit.
func ParseInterval(s string, fields int, style IntervalStyle) (int32, int32, int64, error) {
	var p intervalParser
	fault := dateBadFormat
	if tokens, ok := splitDate(s); ok && len(tokens) > 0 {
		fault = p.parseFields(tokens, fields, style == IntervalSQLStandard)
	}
	if fault == dateBadFormat {
		p = intervalParser{}
		fault = p.parseISO8601(s)
	}
	if fault == dateOK && p.Overflow || fault == dateOverflow {
		fault = dateIntervalRange
	}
	if fault != dateOK {
		return 0, 0, 0, (&dateParser{}).faultToError(fault, "interval", s)
	}
	months := p.Years*calendar.MonthsPerYear + p.Months
	if int64(int32(months)) != months {
		return 0, 0, 0, calendar.ErrIntervalRange()
	}
	return int32(months), int32(p.Days), p.Usec, nil
}

// fractUsec adds a fraction of a unit in microseconds, rounded.
func (p *intervalParser) fractUsec(frac float64, unit int64) {
	frac *= float64(unit)
	n := int64(frac)
	switch frac -= float64(n); {
	case frac > 0.5:
		n++
	case frac < -0.5:
		n--
	}
	p.Add(&p.Usec, n, true)
}

// fractDays adds a fraction of a unit in days, the rest in microseconds.
func (p *intervalParser) fractDays(frac float64, unit int64) {
	frac *= float64(unit)
	n := int64(frac)
	p.Add(&p.Days, n, false)
	p.fractUsec(frac-float64(n), calendar.UsecPerDay)
}

// addUnit adds a quantity in unit u. It returns false if u is not a unit of duration.
func (p *intervalParser) addUnit(u int, n int64, frac float64) bool {
	switch u {
	case UnitMicrosecond:
		p.Add(&p.Usec, n, true)
		p.fractUsec(frac, 1)
	case UnitMillisecond:
		p.Scaled(&p.Usec, n, 1000, true)
		p.fractUsec(frac, 1000)
	case UnitSecond:
		p.Scaled(&p.Usec, n, calendar.UsecPerSec, true)
		p.fractUsec(frac, calendar.UsecPerSec)
	case UnitMinute:
		p.Scaled(&p.Usec, n, calendar.UsecPerMin, true)
		p.fractUsec(frac, calendar.UsecPerMin)
	case UnitHour:
		p.Scaled(&p.Usec, n, calendar.UsecPerHour, true)
		p.fractUsec(frac, calendar.UsecPerHour)
	case UnitDay:
		p.Add(&p.Days, n, false)
		p.fractUsec(frac, calendar.UsecPerDay)
	case UnitWeek:
		p.Scaled(&p.Days, n, 7, false)
		p.fractDays(frac, 7)
	case UnitMonth:
		p.Add(&p.Months, n, false)
		p.fractDays(frac, calendar.DaysPerMonth)
	case UnitYear, UnitDecade, UnitCentury, UnitMillennium:
		years := map[int]int64{UnitYear: 1, UnitDecade: 10, UnitCentury: 100, UnitMillennium: 1000}[u]
		p.Scaled(&p.Years, n, years, false)
		p.Add(&p.Months, int64(math.RoundToEven(frac*float64(years)*calendar.MonthsPerYear)), false)
	default:
		return false
	}
	return true
}

// implicitUnit returns the unit implied for a final number without a unit.
func implicitUnit(fields int) int {
	for _, u := range []struct{ bit, unit int }{
		{IntervalSecond, UnitSecond}, {IntervalMinute, UnitMinute}, {IntervalHour, UnitHour},
		{IntervalDay, UnitDay}, {IntervalMonth, UnitMonth}, {IntervalYear, UnitYear},
	} {
		if fields&u.bit != 0 {
			return u.unit
		}
	}
	return UnitSecond
}

// parseFields parses the fields from right to left, so that it sees each unit before its number.
func (p *intervalParser) parseFields(tokens []dateToken, fields int, standard bool) dateFault {
	negative := standard && tokens[0].s[0] == '-'
	for _, t := range tokens[1:] {
		if t.s[0] == '-' || t.s[0] == '+' {
			negative = false // with explicit signs, the first applies only to its own field
		}
	}
	unit, ago := UnitNone, false
	for i := len(tokens) - 1; i >= 0; i-- {
		t := tokens[i]
		mask := 0
		switch t.kind {
		case fieldTime:
			usec, f := clockSpan(t.s, fields)
			if f != dateOK {
				return f
			}
			if negative {
				usec = -usec
			}
			p.Add(&p.Usec, usec, true)
			mask, unit = 1<<UnitHour|1<<UnitMinute|1<<UnitSecond|1<<UnitMillisecond|1<<UnitMicrosecond, UnitDay
		case fieldString, fieldSpecial:
			if t.s == "@" {
				continue
			}
			if t.s == "ago" {
				ago, unit = true, UnitEpoch // not a duration unit, so a preceding number needs its own
				continue
			}
			u, ok := unitWords[cutToken(t.s)]
			if !ok {
				return dateBadFormat
			}
			unit = u
			continue
		default:
			if t.kind == fieldZone && strings.Contains(t.s, ":") {
				if usec, f := clockSpan(t.s[1:], fields); f == dateOK {
					if t.s[0] == '-' || negative {
						usec = -usec
					}
					p.Add(&p.Usec, usec, true)
					mask, unit = 1<<UnitHour|1<<UnitMinute|1<<UnitSecond|1<<UnitMillisecond|1<<UnitMicrosecond, UnitDay
					break
				}
			}
			var f dateFault
			if mask, unit, f = p.parseQuantity(t.s, unit, fields, negative); f != dateOK {
				return f
			}
		}
		if mask&p.has != 0 {
			return dateBadFormat
		}
		p.has |= mask
	}
	if p.has == 0 {
		return dateBadFormat
	}
	if ago {
		p.Overflow = p.Overflow || p.Usec == math.MinInt64 || p.Days == math.MinInt32 ||
			p.Months == math.MinInt32 || p.Years == math.MinInt32
		p.Years, p.Months, p.Days, p.Usec = -p.Years, -p.Months, -p.Days, -p.Usec
	}
	return dateOK
}

// parseQuantity parses a number, or a years-months pair, in the given unit. It returns the mask of the
// fields that it set, and the unit for the number to its left.
func (p *intervalParser) parseQuantity(s string, unit, fields int, negative bool) (mask, next int, f dateFault) {
	if unit == UnitNone {
		unit = implicitUnit(fields)
	}
	end := 0
	if s != "" && (s[0] == '-' || s[0] == '+') {
		end = 1
	}
	for end < len(s) && ascii.IsDigit(s[end]) {
		end++
	}
	digits, rest := s[:end], s[end:]
	n, frac := int64(0), 0.0
	if digits != "" {
		var err error
		if n, err = strconv.ParseInt(digits, 10, 64); err != nil {
			return 0, 0, rangeOrFormat(err)
		}
	}
	minus := s[0] == '-'
	switch {
	case strings.HasPrefix(rest, "-"):
		m, err := strconv.ParseInt(rest[1:], 10, 32)
		if err != nil {
			return 0, 0, rangeOrFormat(err)
		}
		if m < 0 || m >= calendar.MonthsPerYear {
			return 0, 0, dateOverflow
		}
		if minus {
			m = -m
		}
		unit = UnitMonth
		var q intervalParser
		q.Scaled(&q.Months, n, calendar.MonthsPerYear, true)
		q.Add(&q.Months, m, true)
		if n = q.Months; q.Overflow {
			return 0, 0, dateOverflow
		}
	case strings.HasPrefix(rest, "."):
		if rest != "." {
			var err error
			if frac, err = strconv.ParseFloat(rest, 64); err != nil || !ascii.AllDigits(rest[1:]) {
				return 0, 0, dateBadFormat
			}
		}
		if minus {
			frac = -frac
		}
	case rest != "":
		return 0, 0, dateBadFormat
	}
	if negative {
		if n > 0 {
			n = -n
		}
		if frac > 0 {
			frac = -frac
		}
	}
	if !p.addUnit(unit, n, frac) {
		return 0, 0, dateBadFormat
	}
	mask = 1 << unit
	if unit == UnitSecond && frac != 0 {
		mask |= 1<<UnitMillisecond | 1<<UnitMicrosecond
	}
	next = unit
	if unit == UnitHour {
		next = UnitDay // a number before hours is days, as in "1 02:03"
	}
	return mask, next, dateOK
}

// clockSpan parses hh:mm[:ss] as a duration. The hours may exceed 24.
func clockSpan(s string, fields int) (int64, dateFault) {
	h, m, sec, usec, f := decodeClock(s, fields == IntervalMinute|IntervalSecond)
	if f != dateOK {
		return 0, f
	}
	rest := int64(m)*calendar.UsecPerMin + int64(sec)*calendar.UsecPerSec + int64(usec)
	if h > (math.MaxInt64-rest)/calendar.UsecPerHour {
		return 0, dateOverflow
	}
	return h*calendar.UsecPerHour + rest, dateOK
}

// parseISO8601 reads P1Y2M3DT4H5M6S, P1W and the alternative P0001-02-03T04:05:06.
func (p *intervalParser) parseISO8601(s string) dateFault {
	if len(s) < 2 || s[0] != 'P' {
		return dateBadFormat
	}
	s = s[1:]
	datePart := true
	for s != "" {
		if s[0] == 'T' {
			datePart = false
			s = s[1:]
			continue
		}
		n, frac, rest, f := isoNumber(s)
		if f != dateOK {
			return f
		}
		field := s[:len(s)-len(rest)]
		designator := byte(0)
		if rest != "" {
			designator = rest[0]
		}
		units := map[byte]int{'Y': UnitYear, 'M': UnitMonth, 'W': UnitWeek, 'D': UnitDay}
		if !datePart {
			units = map[byte]int{'H': UnitHour, 'M': UnitMinute, 'S': UnitSecond}
		}
		if u, ok := units[designator]; ok {
			p.has |= 1 << u
			p.addUnit(u, n, frac)
			s = rest[1:]
			continue
		}
		if p.has != 0 && datePart {
			return dateBadFormat
		}
		if s, f = p.isoAlternative(field, rest, datePart, n, frac); f != dateOK {
			return f
		}
	}
	return dateOK
}

// isoNumber reads a number as C's strtod does: it may have a minus, a fraction and
// an exponent.
func isoNumber(s string) (n int64, frac float64, rest string, f dateFault) {
	i := 0
	digits := func() (n int) {
		for ; i < len(s) && ascii.IsDigit(s[i]); i++ {
			n++
		}
		return n
	}
	if s[0] == '-' {
		i++
	}
	size := digits()
	if i < len(s) && s[i] == '.' {
		i++
		size += digits()
	}
	if size == 0 {
		return 0, 0, "", dateBadFormat
	}
	if end := i; i < len(s) && (s[i] == 'e' || s[i] == 'E') {
		if i++; i < len(s) && (s[i] == '-' || s[i] == '+') {
			i++
		}
		if digits() == 0 {
			i = end
		}
	}
	x, err := strconv.ParseFloat(s[:i], 64)
	if err != nil {
		return 0, 0, "", dateBadFormat
	}
	if math.Abs(x) > 1e15 {
		return 0, 0, "", dateOverflow
	}
	whole := math.Trunc(x)
	return int64(whole), x - whole, s[i:], dateOK
}

// isoAlternative parses the ISO 8601 alternative format, which begins with a number that has no
// unit designator. A date is yyyymmdd or yyyy-mm-dd, and a time is hhmmss or hh:mm:ss.
func (p *intervalParser) isoAlternative(field, rest string, datePart bool, n int64, frac float64) (string, dateFault) {
	plain := rest == "" || rest[0] == 'T'
	size := len(strings.TrimLeft(field, "+-"))
	if datePart {
		switch {
		case plain && size == 8: // basic format
			p.addUnit(UnitYear, n/10000, 0)
			p.addUnit(UnitMonth, n/100%100, 0)
			p.addUnit(UnitDay, n%100, frac)
			return rest, dateOK
		case plain:
			p.has |= 1 << UnitYear
			p.addUnit(UnitYear, n, frac)
			return rest, dateOK
		case rest[0] == '-':
			p.addUnit(UnitYear, n, frac)
			return p.isoParts(rest, '-', []int{UnitMonth, UnitDay})
		}
		return "", dateBadFormat
	}
	switch {
	case rest == "" && size == 6:
		p.addUnit(UnitHour, n/10000, 0)
		p.addUnit(UnitMinute, n/100%100, 0)
		p.addUnit(UnitSecond, n%100, frac)
		return rest, dateOK
	case rest == "":
		p.addUnit(UnitHour, n, frac)
		return rest, dateOK
	case rest[0] == ':':
		p.addUnit(UnitHour, n, frac)
		return p.isoParts(rest, ':', []int{UnitMinute, UnitSecond})
	}
	return "", dateBadFormat
}

// isoParts reads up to two more numbers with a separator before each.
func (p *intervalParser) isoParts(s string, sep byte, units []int) (string, dateFault) {
	for _, u := range units {
		if s == "" || s[0] == 'T' {
			break
		}
		if s[0] != sep || len(s) < 2 {
			return "", dateBadFormat
		}
		n, frac, rest, f := isoNumber(s[1:])
		if f != dateOK {
			return "", f
		}
		p.addUnit(u, n, frac)
		s = rest
	}
	if s != "" && s[0] != 'T' {
		return "", dateBadFormat
	}
	return s, dateOK
}
