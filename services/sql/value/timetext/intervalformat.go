package timetext

import (
	"strconv"

	"nodedb.internal/services/sql/value/calendar"
)

// Span is an interval broken down into display units. Each field has the sign of the part (months,
// days or microseconds) that it comes from.
type Span struct {
	Year, Month, Day, Hour, Minute, Second, Usec int64
}

// SpanOf breaks an interval down into its fields.
func SpanOf(months, days int32, usec int64) Span {
	p := Span{Year: int64(months) / calendar.MonthsPerYear, Month: int64(months) % calendar.MonthsPerYear, Day: int64(days)}
	p.Hour, usec = usec/calendar.UsecPerHour, usec%calendar.UsecPerHour
	p.Minute, usec = usec/calendar.UsecPerMin, usec%calendar.UsecPerMin
	p.Second, p.Usec = usec/calendar.UsecPerSec, usec%calendar.UsecPerSec
	return p
}

func abs64(n int64) int64 {
	if n < 0 {
		return -n
	}
	return n
}

// appendSeconds appends the absolute value of the seconds, including the fraction. If fill is set,
// it pads the whole seconds to two digits.
func (p *Span) appendSeconds(dst []byte, fill bool) []byte {
	s := abs64(p.Second)
	if fill {
		dst = appendTwo(dst, int(s))
	} else {
		dst = strconv.AppendInt(dst, s, 10)
	}
	return appendFraction(dst, int(abs64(p.Usec)))
}

func (p *Span) hasTime() bool {
	return p.Hour != 0 || p.Minute != 0 || p.Second != 0 || p.Usec != 0
}

// negativeTime reports whether the time part is negative. All its fields have the same sign.
func (p *Span) negativeTime() bool {
	return p.Hour < 0 || p.Minute < 0 || p.Second < 0 || p.Usec < 0
}

// AppendInterval appends p in a style.
func AppendInterval(dst []byte, p Span, style IntervalStyle) []byte {
	switch style {
	case IntervalPostgresVerbose:
		return p.appendVerbose(dst)
	case IntervalSQLStandard:
		return p.appendStandard(dst)
	case IntervalISO8601:
		return p.appendISO(dst)
	}
	at := len(dst)
	before := false // after a negative part, a positive one shows its sign
	for _, u := range []struct {
		n    int64
		name string
	}{{p.Year, "year"}, {p.Month, "mon"}, {p.Day, "day"}} {
		if u.n == 0 {
			continue
		}
		if len(dst) > at {
			dst = append(dst, ' ')
		}
		if before && u.n > 0 {
			dst = append(dst, '+')
		}
		dst = append(strconv.AppendInt(dst, u.n, 10), ' ')
		dst = append(dst, u.name...)
		if u.n != 1 {
			dst = append(dst, 's')
		}
		before = u.n < 0
	}
	if len(dst) > at && !p.hasTime() {
		return dst
	}
	if len(dst) > at {
		dst = append(dst, ' ')
	}
	if p.negativeTime() {
		dst = append(dst, '-')
	} else if before {
		dst = append(dst, '+')
	}
	dst = appendHours(dst, abs64(p.Hour))
	dst = appendTwo(append(dst, ':'), int(abs64(p.Minute)))
	return p.appendSeconds(append(dst, ':'), true)
}

// appendHours appends h, padded to at least two digits.
func appendHours(dst []byte, h int64) []byte {
	if h < 10 {
		dst = append(dst, '0')
	}
	return strconv.AppendInt(dst, h, 10)
}

func (p *Span) appendVerbose(dst []byte) []byte {
	dst = append(dst, '@')
	zero, before := true, false
	for _, u := range []struct {
		n    int64
		name string
	}{{p.Year, "year"}, {p.Month, "mon"}, {p.Day, "day"}, {p.Hour, "hour"}, {p.Minute, "min"}} {
		n := u.n
		if n == 0 {
			continue
		}
		// The sign of the first part determines whether "ago" is printed.
		if zero {
			before = n < 0
			n = abs64(n)
		} else if before {
			n = -n
		}
		dst = strconv.AppendInt(append(dst, ' '), n, 10)
		dst = append(append(dst, ' '), u.name...)
		if n != 1 {
			dst = append(dst, 's')
		}
		zero = false
	}
	if p.Second != 0 || p.Usec != 0 {
		dst = append(dst, ' ')
		negative := p.Second < 0 || p.Usec < 0
		switch {
		case negative && zero:
			before = true
		case negative != before:
			dst = append(dst, '-')
		}
		dst = append(p.appendSeconds(dst, false), " sec"...)
		if abs64(p.Second) != 1 || p.Usec != 0 {
			dst = append(dst, 's')
		}
		zero = false
	}
	if zero {
		dst = append(dst, " 0"...)
	}
	if before {
		dst = append(dst, " ago"...)
	}
	return dst
}

func (p *Span) appendStandard(dst []byte) []byte {
	negative := p.Year < 0 || p.Month < 0 || p.Day < 0 || p.negativeTime()
	positive := p.Year > 0 || p.Month > 0 || p.Day > 0 || p.hasTime() && !p.negativeTime()
	yearMonth := p.Year != 0 || p.Month != 0
	dayTime := p.Day != 0 || p.hasTime()
	sign := func(minus bool) byte {
		if minus {
			return '-'
		}
		return '+'
	}
	clock := func(dst []byte) []byte {
		dst = strconv.AppendInt(dst, abs64(p.Hour), 10)
		dst = appendTwo(append(dst, ':'), int(abs64(p.Minute)))
		return p.appendSeconds(append(dst, ':'), true)
	}
	months := func(dst []byte) []byte {
		dst = strconv.AppendInt(dst, abs64(p.Year), 10)
		return strconv.AppendInt(append(dst, '-'), abs64(p.Month), 10)
	}
	switch {
	case !negative && !positive:
		return append(dst, '0')
	case negative && positive || yearMonth && dayTime:
		// The SQL standard cannot express this interval, so every part is printed with its sign.
		dst = months(append(dst, sign(p.Year < 0 || p.Month < 0)))
		dst = append(dst, ' ', sign(p.Day < 0))
		dst = strconv.AppendInt(dst, abs64(p.Day), 10)
		return clock(append(dst, ' ', sign(p.negativeTime())))
	}
	if negative {
		dst = append(dst, '-')
	}
	switch {
	case yearMonth:
		return months(dst)
	case p.Day != 0:
		dst = append(strconv.AppendInt(dst, abs64(p.Day), 10), ' ')
	}
	return clock(dst)
}

func (p *Span) appendISO(dst []byte) []byte {
	part := func(n int64, unit byte) {
		if n != 0 {
			dst = append(strconv.AppendInt(dst, n, 10), unit)
		}
	}
	if *p == (Span{}) {
		return append(dst, "PT0S"...)
	}
	dst = append(dst, 'P')
	part(p.Year, 'Y')
	part(p.Month, 'M')
	part(p.Day, 'D')
	if p.hasTime() {
		dst = append(dst, 'T')
	}
	part(p.Hour, 'H')
	part(p.Minute, 'M')
	if p.Second != 0 || p.Usec != 0 {
		if p.Second < 0 || p.Usec < 0 {
			dst = append(dst, '-')
		}
		dst = append(p.appendSeconds(dst, false), 'S')
	}
	return dst
}
