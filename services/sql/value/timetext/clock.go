package timetext

import (
	"math"
	"strconv"
	"strings"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value/calendar"
	"nodedb.internal/services/sql/value/internal/ascii"
)

// decodeClock parses a time of day or a duration. If mmss is set, two fields mean minutes and
// seconds.
func decodeClock(s string, mmss bool) (hour int64, minute, sec, usec int, f dateFault) {
	hs, rest, _ := strings.Cut(s, ":")
	hour, err := strconv.ParseInt(hs, 10, 64)
	if err != nil {
		return 0, 0, 0, 0, rangeOrFormat(err)
	}
	ms, ss, three := strings.Cut(rest, ":")
	frac := ""
	if !three {
		var dot bool
		if ms, frac, dot = strings.Cut(ms, "."); dot {
			frac, mmss = "."+frac, true // with a fraction, the two parts are mm:ss
		}
	} else if i := strings.IndexByte(ss, '.'); i >= 0 {
		ss, frac = ss[:i], ss[i:]
	}
	if minute, err = strconv.Atoi(ms); err != nil {
		if ms == "" { // C parses an empty string as zero
			minute = 0
		} else {
			return 0, 0, 0, 0, rangeOrFormat(err)
		}
	}
	if three {
		if ss == "" {
			sec = 0
		} else if sec, err = strconv.Atoi(ss); err != nil {
			return 0, 0, 0, 0, rangeOrFormat(err)
		}
	} else if mmss {
		if hour > math.MaxInt32 {
			return 0, 0, 0, 0, dateOverflow
		}
		hour, minute, sec = 0, int(hour), minute
	}
	if frac != "" {
		var ok bool
		if usec, ok = parseFraction(frac); !ok {
			return 0, 0, 0, 0, dateBadFormat
		}
	}
	if minute > 59 || sec > 60 {
		return 0, 0, 0, 0, dateOverflow
	}
	return hour, minute, sec, usec, dateOK
}

func rangeOrFormat(err error) dateFault {
	if ne, ok := err.(*strconv.NumError); ok && ne.Err == strconv.ErrRange {
		return dateOverflow
	}
	return dateBadFormat
}

// parseFraction reads ".123" as microseconds, rounded.
func parseFraction(s string) (usec int, ok bool) {
	if s == "." {
		return 0, true
	}
	f, err := strconv.ParseFloat(s, 64)
	if err != nil || !ascii.AllDigits(s[1:]) {
		return 0, false
	}
	return int(math.RoundToEven(f * calendar.UsecPerSec)), true
}

// decodeOffset parses a zone offset of the form +hh, +hhmm or +hh:mm[:ss], and returns it in
// seconds west of UTC.
func decodeOffset(s string) (west int, f dateFault) {
	if s == "" || s[0] != '+' && s[0] != '-' {
		return 0, dateBadFormat
	}
	digits := s[1:]
	n := 0
	for n < len(digits) && ascii.IsDigit(digits[n]) {
		n++
	}
	hour, err := strconv.Atoi("0" + digits[:n])
	if err != nil {
		return 0, dateZoneRange
	}
	minute, sec := 0, 0
	rest := digits[n:]
	if strings.HasPrefix(rest, ":") {
		parts := strings.SplitN(rest[1:], ":", 2)
		for i, part := range parts {
			v, err := strconv.Atoi("0" + part)
			if err != nil || !ascii.AllDigits(part) {
				return 0, rangeOrFormat(err)
			}
			if i == 0 {
				minute = v
			} else {
				sec = v
			}
		}
		rest = ""
	} else if rest == "" && len(s) > 3 {
		hour, minute = hour/100, hour%100
	}
	if hour > 15 || minute > 59 || sec > 59 {
		return 0, dateZoneRange
	}
	if rest != "" {
		return 0, dateBadFormat
	}
	west = -((hour*60+minute)*60 + sec)
	if s[0] == '-' {
		west = -west
	}
	return west, dateOK
}

// ParseOffset parses an ISO 8601 zone offset such as +02 or -03:30.
func ParseOffset(zone string) (*time.Location, error) {
	west, fault := decodeOffset(zone)
	switch fault {
	case dateOK:
		return calendar.FixedZone(-west), nil
	case dateZoneRange:
		return nil, dberr.New(dberr.InvalidParameterValue, "numeric time zone \"%s\" out of range", zone)
	}
	return nil, calendar.ErrZone(zone)
}
