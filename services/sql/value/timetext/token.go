package timetext

import "nodedb.internal/services/sql/value/internal/ascii"

// dateField is the kind of a field in date, time or interval input.
type dateField uint8

const (
	fieldNumber dateField = iota
	fieldString
	fieldDate
	fieldTime
	fieldZone    // a sign and digits
	fieldSpecial // a sign and letters
)

// maxDateFields is the maximum number of fields in a date or time string.
const maxDateFields = 25

type dateToken struct {
	kind dateField
	s    string // lower case
}

func isPunct(c byte) bool { return c > ' ' && c < 0x7f && !ascii.IsDigit(c) && !ascii.IsAlpha(c) }

// splitDate splits input into fields as PostgreSQL does, so that the same mixed formats are
// accepted. ok is false if the input cannot be a date, time or interval.
func splitDate(s string) (tokens []dateToken, ok bool) {
	i := 0
	at := func() byte {
		if i < len(s) {
			return s[i]
		}
		return 0
	}
	digits := func() {
		for ascii.IsDigit(at()) {
			i++
		}
	}
	for i < len(s) {
		start := i
		switch c := s[i]; {
		case ascii.IsBlank(c):
			i++
			continue
		case ascii.IsDigit(c):
			digits()
			kind := fieldNumber
			switch delim := at(); delim {
			case ':':
				kind = fieldTime
				for ascii.IsDigit(at()) || at() == ':' || at() == '.' {
					i++
				}
			case '-', '/', '.':
				i++
				kind = fieldDate
				if !ascii.IsDigit(at()) {
					for ascii.IsDigit(at()) || ascii.IsAlpha(at()) || at() == delim {
						i++
					}
					break
				}
				if delim == '.' {
					kind = fieldNumber
				}
				digits()
				if at() == delim {
					kind = fieldDate
					for ascii.IsDigit(at()) || at() == delim {
						i++
					}
				}
			}
			tokens = append(tokens, dateToken{kind, ascii.Lower(s[start:i])})
		case c == '.':
			i++
			digits()
			tokens = append(tokens, dateToken{fieldNumber, s[start:i]})
		case ascii.IsAlpha(c):
			for ascii.IsAlpha(at()) {
				i++
			}
			kind := fieldString
			d := at()
			_, known := dateWords[cutToken(ascii.Lower(s[start:i]))]
			if d == '-' || d == '/' || d == '.' || (d == '+' || ascii.IsDigit(d)) && !known {
				kind = fieldDate
				for d = at(); d == '+' || d == '-' || d == '/' || d == '_' || d == '.' || d == ':' ||
					ascii.IsDigit(d) || ascii.IsAlpha(d); d = at() {
					i++
				}
			}
			tokens = append(tokens, dateToken{kind, ascii.Lower(s[start:i])})
		case c == '+' || c == '-':
			i++
			for ascii.IsBlank(at()) {
				i++
			}
			from, kind := i, fieldZone
			switch {
			case ascii.IsDigit(at()):
				for ascii.IsDigit(at()) || at() == ':' || at() == '.' || at() == '-' {
					i++
				}
			case ascii.IsAlpha(at()):
				kind = fieldSpecial
				for ascii.IsAlpha(at()) {
					i++
				}
			default:
				return nil, false
			}
			tokens = append(tokens, dateToken{kind, string(c) + ascii.Lower(s[from:i])})
		case isPunct(c):
			i++
			continue
		default:
			return nil, false
		}
		if len(tokens) > maxDateFields {
			return nil, false
		}
	}
	return tokens, true
}

// maxTokenLen is the number of significant characters in a word.
const maxTokenLen = 10

func cutToken(s string) string { return s[:min(len(s), maxTokenLen)] }

// wordKind classifies the words that can appear in a date.
type wordKind uint8

const (
	wordIgnore wordKind = iota + 1
	wordReserved
	wordMonth
	wordDay // day of the week
	wordAmPm
	wordEra
	wordUnit
	wordISOTime
	wordDST
)

// Reserved words, units, and others.
const (
	UnitNone = iota
	UnitMicrosecond
	UnitMillisecond
	UnitSecond
	UnitMinute
	UnitHour
	UnitDay
	UnitWeek
	UnitMonth
	UnitQuarter
	UnitYear
	UnitDecade
	UnitCentury
	UnitMillennium
	UnitJulian
	unitTimeT
	UnitDOW
	UnitISODOW
	UnitDOY
	UnitISOYear
	UnitEpoch
	UnitZone
	UnitZoneHour
	UnitZoneMinute

	resNow = iota
	resToday
	resTomorrow
	resYesterday
	resEpoch
	resLate
	resEarly
	resZulu

	eraAD = 0
	eraBC = 1
	am    = 1
	pm    = 2
)

type dateWord struct {
	kind wordKind
	val  int
}

// dateWords holds the words that can appear in dates and times, truncated to maxTokenLen.
var dateWords = map[string]dateWord{
	"-infinity": {wordReserved, resEarly}, "infinity": {wordReserved, resLate}, "epoch": {wordReserved, resEpoch}, "now": {wordReserved, resNow},
	"today": {wordReserved, resToday}, "tomorrow": {wordReserved, resTomorrow},
	"yesterday": {wordReserved, resYesterday}, "allballs": {wordReserved, resZulu},
	"ad": {wordEra, eraAD}, "bc": {wordEra, eraBC}, "am": {wordAmPm, am}, "pm": {wordAmPm, pm},
	"at": {wordIgnore, 0}, "on": {wordIgnore, 0}, "dst": {wordDST, 3600},
	"jan": {wordMonth, 1}, "january": {wordMonth, 1}, "feb": {wordMonth, 2}, "february": {wordMonth, 2},
	"mar": {wordMonth, 3}, "march": {wordMonth, 3}, "apr": {wordMonth, 4}, "april": {wordMonth, 4},
	"may": {wordMonth, 5}, "jun": {wordMonth, 6}, "june": {wordMonth, 6}, "jul": {wordMonth, 7},
	"july": {wordMonth, 7}, "aug": {wordMonth, 8}, "august": {wordMonth, 8}, "sep": {wordMonth, 9},
	"sept": {wordMonth, 9}, "september": {wordMonth, 9}, "oct": {wordMonth, 10}, "october": {wordMonth, 10},
	"nov": {wordMonth, 11}, "november": {wordMonth, 11}, "dec": {wordMonth, 12}, "december": {wordMonth, 12},
	"sun": {wordDay, 0}, "sunday": {wordDay, 0}, "mon": {wordDay, 1}, "monday": {wordDay, 1},
	"tue": {wordDay, 2}, "tues": {wordDay, 2}, "tuesday": {wordDay, 2}, "wed": {wordDay, 3},
	"weds": {wordDay, 3}, "wednesday": {wordDay, 3}, "thu": {wordDay, 4}, "thur": {wordDay, 4},
	"thurs": {wordDay, 4}, "thursday": {wordDay, 4}, "fri": {wordDay, 5}, "friday": {wordDay, 5},
	"sat": {wordDay, 6}, "saturday": {wordDay, 6},
	"d": {wordUnit, UnitDay}, "h": {wordUnit, UnitHour}, "m": {wordUnit, UnitMonth},
	"mm": {wordUnit, UnitMinute}, "s": {wordUnit, UnitSecond}, "y": {wordUnit, UnitYear},
	"j": {wordUnit, UnitJulian}, "jd": {wordUnit, UnitJulian}, "julian": {wordUnit, UnitJulian},
	"t": {wordISOTime, unitTimeT}, "dow": {wordUnit, UnitDOW}, "doy": {wordUnit, UnitDOY},
	"isodow": {wordUnit, UnitISODOW}, "isoyear": {wordUnit, UnitISOYear},
}

// unitWords holds the names of interval units and of the fields of extract and date_trunc,
// truncated to maxTokenLen.
var unitWords = map[string]int{
	"c": UnitCentury, "cent": UnitCentury, "centuries": UnitCentury, "century": UnitCentury,
	"d": UnitDay, "day": UnitDay, "days": UnitDay, "dec": UnitDecade, "decade": UnitDecade,
	"decades": UnitDecade, "decs": UnitDecade, "h": UnitHour, "hour": UnitHour, "hours": UnitHour,
	"hr": UnitHour, "hrs": UnitHour, "m": UnitMinute, "microsecon": UnitMicrosecond,
	"mil": UnitMillennium, "millennia": UnitMillennium, "millennium": UnitMillennium,
	"millisecon": UnitMillisecond, "mils": UnitMillennium, "min": UnitMinute, "mins": UnitMinute,
	"minute": UnitMinute, "minutes": UnitMinute, "mon": UnitMonth, "mons": UnitMonth,
	"month": UnitMonth, "months": UnitMonth, "ms": UnitMillisecond, "msec": UnitMillisecond,
	"msecond": UnitMillisecond, "mseconds": UnitMillisecond, "msecs": UnitMillisecond,
	"qtr": UnitQuarter, "quarter": UnitQuarter, "s": UnitSecond, "sec": UnitSecond,
	"second": UnitSecond, "seconds": UnitSecond, "secs": UnitSecond, "timezone": UnitZone,
	"timezone_h": UnitZoneHour, "timezone_m": UnitZoneMinute, "us": UnitMicrosecond,
	"usec": UnitMicrosecond, "usecond": UnitMicrosecond, "useconds": UnitMicrosecond,
	"usecs": UnitMicrosecond, "w": UnitWeek, "week": UnitWeek, "weeks": UnitWeek, "y": UnitYear,
	"year": UnitYear, "years": UnitYear, "yr": UnitYear, "yrs": UnitYear,
}

// UnitOf returns the unit that a field name denotes in extract and date_trunc.
func UnitOf(field string) int {
	f := ascii.Lower(field)
	if u, ok := unitWords[cutToken(f)]; ok {
		return u
	}
	switch w := dateWords[cutToken(f)]; {
	case f == "epoch":
		return UnitEpoch
	case w.kind == wordUnit && (w.val == UnitDOW || w.val == UnitISODOW || w.val == UnitDOY ||
		w.val == UnitISOYear || w.val == UnitJulian):
		return w.val
	}
	return UnitNone
}

// IsUnit reports whether field names a unit. Unlike UnitOf, it rejects fields such as dow and
// epoch.
func IsUnit(field string) bool {
	_, ok := unitWords[cutToken(ascii.Lower(field))]
	return ok
}
