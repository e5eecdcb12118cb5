package timetext

import (
	"strconv"

	"nodedb.internal/services/sql/value/calendar"
)

var monthNames = [...]string{"Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"}
var dayNames = [...]string{"Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"}

func appendTwo(dst []byte, n int) []byte {
	if n >= 0 && n < 100 {
		return append(dst, '0'+byte(n/10), '0'+byte(n%10))
	}
	return strconv.AppendInt(dst, int64(n), 10)
}

// appendYear appends the year within its era (AD or BC), padded to at least four digits.
func appendYear(dst []byte, y int) []byte {
	if y <= 0 {
		y = 1 - y
	}
	for p := 1000; p > y && p > 1; p /= 10 {
		dst = append(dst, '0')
	}
	return strconv.AppendInt(dst, int64(y), 10)
}

// AppendClock appends hh:mm:ss and the fraction of the second.
func AppendClock(dst []byte, c *calendar.Civil) []byte {
	dst = appendTwo(dst, c.Hour)
	dst = appendTwo(append(dst, ':'), c.Minute)
	dst = appendTwo(append(dst, ':'), c.Second)
	return appendFraction(dst, c.Microsecond)
}

// appendFraction appends microseconds as a fraction without trailing zeros.
func appendFraction(dst []byte, usec int) []byte {
	if usec == 0 {
		return dst
	}
	dst = append(dst, '.')
	for p := 100000; usec > 0; p /= 10 {
		dst = append(dst, '0'+byte(usec/p))
		usec %= p
	}
	return dst
}

// AppendOffset appends a zone's offset: +00, -03:30, +05:53:28.
func AppendOffset(dst []byte, east int) []byte {
	if east < 0 {
		dst, east = append(dst, '-'), -east
	} else {
		dst = append(dst, '+')
	}
	dst = appendTwo(dst, east/3600)
	if east%3600 != 0 {
		dst = appendTwo(append(dst, ':'), east/60%60)
	}
	if east%60 != 0 {
		dst = appendTwo(append(dst, ':'), east%60)
	}
	return dst
}

// AppendEra appends BC for the years before 1.
func AppendEra(dst []byte, year int) []byte {
	if year <= 0 {
		return append(dst, " BC"...)
	}
	return dst
}

// AppendDate appends a date without its era.
func AppendDate(dst []byte, c *calendar.Civil, style DateStyle, order DateOrder) []byte {
	sep := byte('/')
	switch style {
	case DateISO:
		dst = appendYear(dst, c.Year)
		dst = appendTwo(append(dst, '-'), c.Month)
		return appendTwo(append(dst, '-'), c.Day)
	case DateGerman:
		dst = appendTwo(dst, c.Day)
		dst = appendTwo(append(dst, '.'), c.Month)
		return appendYear(append(dst, '.'), c.Year)
	case DatePostgres:
		sep = '-'
	}
	first, second := c.Month, c.Day
	if order == OrderDMY {
		first, second = second, first
	}
	dst = appendTwo(dst, first)
	dst = appendTwo(append(dst, sep), second)
	return appendYear(append(dst, sep), c.Year)
}

// AppendTimestamp appends the date, time and era, and also the zone if zoned is set.
func AppendTimestamp(dst []byte, c *calendar.Civil, zoned bool, style DateStyle, order DateOrder) []byte {
	if style == DatePostgres {
		dst = append(dst, dayNames[calendar.Weekday(calendar.DaysFromCivil(c.Year, c.Month, c.Day))]...)
		dst = append(dst, ' ')
		if order == OrderDMY {
			dst = appendTwo(dst, c.Day)
			dst = append(append(dst, ' '), monthNames[c.Month-1]...)
		} else {
			dst = append(append(dst, monthNames[c.Month-1]...), ' ')
			dst = appendTwo(dst, c.Day)
		}
		dst = AppendClock(append(dst, ' '), c)
		dst = appendYear(append(dst, ' '), c.Year)
	} else {
		dst = AppendClock(append(AppendDate(dst, c, style, order), ' '), c)
	}
	if zoned {
		switch {
		case style == DateISO:
			dst = AppendOffset(dst, c.Offset)
		case c.Zone != "":
			dst = append(append(dst, ' '), c.Zone...)
		case style == DatePostgres:
			dst = AppendOffset(append(dst, ' '), c.Offset)
		default:
			dst = AppendOffset(dst, c.Offset)
		}
	}
	return AppendEra(dst, c.Year)
}
