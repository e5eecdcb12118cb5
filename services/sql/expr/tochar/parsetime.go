package tochar

import (
	"cmp"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/calendar"
	"nodedb.internal/services/sql/value/temporal"
)

// timeParser reads text by a template, for to_timestamp and to_date.
type timeParser struct {
	s     string // remaining input
	exact bool   // FX
	// minus is set if a minus sign just before s was consumed as a separator that the template does
	// not have. TZH then uses it as its sign.
	minus bool
	// precision is the number of digits that FFn rounds to, or 0 for no rounding.
	precision int

	// A field that is 0 was not given. If iso is set, year, week and yday follow ISO 8601 week
	// numbering.
	year, month, day, yday, week, weekOfMonth       int
	weekday, century, julian                        int // weekday 1 is Sunday
	hour, minute, second, msec, usec, sinceMidnight int
	yearDigits                                      int
	iso, gregorian                                  bool
	pm, clock12, bc, hasOffset                      bool
	offsetHours, offsetMinutes, offsetSign          int
}

func toTimestampText(c *fn.Ctx, s, format value.Value) (value.Value, error) {
	p, err := parseByTemplate(s.Str(), format.Str())
	if err != nil {
		return null, err
	}
	ts, err := p.computeTimestamp(s.Str())
	if err != nil {
		return null, err
	}
	if p.precision > 0 {
		if ts, err = value.ApplyTypmod(ts, value.Of(value.Timestamp).WithMod(int32(p.precision)), false); err != nil {
			return null, err
		}
	}
	if p.hasOffset {
		off := int64(p.offsetSign*(p.offsetHours*3600+p.offsetMinutes*60)) * 1_000_000
		return value.NewInt(value.Timestamptz, ts.Int()-off), nil
	}
	return temporal.ConvertDatetime(ts, value.Timestamptz, c.Env)
}

func toDate(_ *fn.Ctx, s, format value.Value) (value.Value, error) {
	p, err := parseByTemplate(s.Str(), format.Str())
	if err != nil {
		return null, err
	}
	if _, err := p.computeTimeOfDay(s.Str()); err != nil {
		return null, err
	}
	y, m, d, err := p.computeDate(s.Str())
	if err != nil {
		return null, err
	}
	v, err := temporal.MakeDate(int32(civilToMake(y)), int32(m), int32(d))
	if err != nil {
		return null, dberr.New(dberr.DatetimeFieldOverflow, "date out of range: \"%s\"", s.Str())
	}
	return v, nil
}

// civilToMake turns year 0 and below into the negative years of make_date.
func civilToMake(y int) int {
	if y <= 0 {
		return y - 1
	}
	return y
}

func isSeparator(s string) bool {
	r, _ := utf8.DecodeRuneInString(s)
	return r > 0x20 && r < 0x7f && !unicode.IsLetter(r) && !unicode.IsDigit(r)
}

func isSpaceAt(s string) bool { return s != "" && (s[0] == ' ' || s[0] >= '\t' && s[0] <= '\r') }

func parseByTemplate(s, format string) (*timeParser, error) {
	if err := checkTemplateLength(format); err != nil {
		return nil, err
	}
	fields, exact := parseTimeTemplate(format)
	p := &timeParser{s: s, exact: exact, offsetSign: 1}
	extra := 0 // input spaces skipped beyond those in the template
	blanks := func() {
		for isSpaceAt(p.s) {
			p.s = p.s[1:]
			extra++
		}
	}
	for i := range fields {
		f := &fields[i]
		if p.s == "" {
			break
		}
		if !exact && (i == 0 || f.pattern != "") {
			blanks()
		}
		if f.pattern == "" {
			p.skipLiteral(f, &extra)
			continue
		}
		open := f.ordinal != "" || i+1 >= len(fields) || !digitField(&fields[i+1])
		at := len(s) - len(p.s)
		p.minus = extra > 0 && at > 0 && s[at-1] == '-'
		if err := p.checkConvention(f.pattern); err != nil {
			return nil, err
		}
		if err := p.parseField(f, open); err != nil {
			return nil, err
		}
		if f.ordinal != "" && digitField(f) && f.pattern != "TZM" {
			p.s = p.s[min(2, len(p.s)):]
		}
		if !exact {
			extra = 0
			blanks()
		}
	}
	return p, nil
}

// checkConvention records whether a pattern is Gregorian or ISO. A template must not mix the two.
func (p *timeParser) checkConvention(pattern string) error {
	switch pattern {
	case "D", "DD", "DDD", "MM", "MON", "MONTH", "RM", "W", "WW":
		p.gregorian = true
	default:
		p.gregorian = p.gregorian || pattern[0] == 'Y'
		p.iso = p.iso || pattern[0] == 'I'
	}
	if p.iso && p.gregorian {
		return dberr.New(dberr.InvalidDatetimeFormat, "invalid combination of date conventions").
			WithHint("Do not mix Gregorian and ISO week date conventions in a formatting template.")
	}
	return nil
}

func digitField(f *timeField) bool {
	if f.pattern == "" {
		return f.literal != "" && f.literal[0] >= '0' && f.literal[0] <= '9'
	}
	switch f.pattern {
	case "MONTH", "MON", "DAY", "DY", "AM", "PM", "A.M.", "P.M.", "AD", "BC", "A.D.", "B.C.", "RM", "TZ", "OF", "TZH":
		return false
	}
	return true
}

// skipLiteral skips the text between fields, one input character per template character. Separators
// need not match and may be missing.
func (p *timeParser) skipLiteral(f *timeField, extra *int) {
	for _, c := range f.literal {
		if p.s == "" {
			return
		}
		sep := !f.quoted && (isSpaceAt(string(c)) || isSeparator(string(c)))
		switch {
		case p.exact:
		case sep:
			*extra--
			if !isSpaceAt(p.s) && !isSeparator(p.s) {
				continue
			}
			*extra++
		case *extra > 0: // a space that was already skipped stands for this character
			*extra--
			continue
		}
		_, n := utf8.DecodeRuneInString(p.s)
		p.s = p.s[n:]
	}
}

// parseWord consumes one of names, ignoring case, and returns its index.
func (p *timeParser) parseWord(f *timeField, names []string, short bool) (int, error) {
	for i, n := range names {
		if short {
			n = n[:3]
		}
		if len(p.s) >= len(n) && strings.EqualFold(p.s[:len(n)], n) {
			p.s = p.s[len(n):]
			return i, nil
		}
	}
	word := p.s
	if i := strings.IndexFunc(word, unicode.IsSpace); i >= 0 {
		word = word[:i]
	}
	return 0, dberr.New(dberr.InvalidDatetimeFormat, "invalid value \"%s\" for \"%s\"", word, f.word).
		WithDetail("The given value did not match any of the allowed values for this field.")
}

// parseNumber parses an integer. If another numeric field follows directly, the integer must have
// exactly width characters.
func (p *timeParser) parseNumber(f *timeField, width int, open bool) (int, error) {
	for isSpaceAt(p.s) {
		p.s = p.s[1:]
	}
	text := p.s
	fixed := !open && !f.fill
	if fixed {
		if len(text) < width {
			return 0, dberr.New(dberr.InvalidDatetimeFormat, "source string too short for \"%s\" formatting field", f.word).
				WithDetail("Field requires %d characters, but only %d remain.", width, len(text)).
				WithHint("If your source string is not fixed-width, try using the \"FM\" modifier.")
		}
		text = text[:width]
	}
	i := 0
	if i < len(text) && (text[i] == '-' || text[i] == '+') {
		i++
	}
	start := i
	n := 0
	for i < len(text) && text[i] >= '0' && text[i] <= '9' {
		if n = n*10 + int(text[i]-'0'); n > 1<<31-1 {
			return 0, dberr.New(dberr.DatetimeFieldOverflow, "value for \"%s\" in source string is out of range", f.word).
				WithDetail("Value must be in the range %d to %d.", -1<<31, 1<<31-1)
		}
		i++
	}
	if i == start || fixed && i < width {
		err := dberr.New(dberr.InvalidDatetimeFormat, "invalid value \"%s\" for \"%s\"", text[:min(width, len(text))], f.word)
		if i == start {
			return 0, err.WithDetail("Value must be an integer.")
		}
		return 0, err.WithDetail("Field requires %d characters, but only %d could be parsed.", width, i).
			WithHint("If your source string is not fixed-width, try using the \"FM\" modifier.")
	}
	if text[0] == '-' {
		n = -n
	}
	p.s = p.s[i:]
	return n, nil
}

// setField sets a field. It fails if the field already has a different value.
func (p *timeParser) setField(f *timeField, dst *int, n int) error {
	if *dst != 0 && *dst != n {
		return dberr.New(dberr.InvalidDatetimeFormat, "conflicting values for \"%s\" field in formatting string", f.word).
			WithDetail("This value contradicts a previous setting for the same field type.")
	}
	*dst = n
	return nil
}

// intField returns the destination field and the width of a numeric pattern.
func (p *timeParser) intField(pattern string) (dst *int, width int) {
	switch pattern {
	case "HH", "HH12":
		p.clock12 = true
		return &p.hour, 2
	case "HH24":
		return &p.hour, 2
	case "MI":
		return &p.minute, 2
	case "SS":
		return &p.second, 2
	case "SSSS", "SSSSS":
		return &p.sinceMidnight, len(pattern)
	case "MM":
		return &p.month, 2
	case "DD":
		return &p.day, 2
	case "DDD", "IDDD":
		return &p.yday, 3
	case "D", "ID":
		return &p.weekday, 1
	case "WW", "IW":
		return &p.week, 2
	case "W":
		return &p.weekOfMonth, 1
	case "CC":
		return &p.century, 2
	case "J":
		return &p.julian, 1
	case "YYYY", "IYYY":
		p.yearDigits = 4
		return &p.year, 4
	}
	return nil, 0
}

func (p *timeParser) parseField(f *timeField, open bool) error {
	switch f.pattern {
	case "MONTH", "MON":
		i, err := p.parseWord(f, monthNames, f.pattern == "MON")
		if err != nil {
			return err
		}
		return p.setField(f, &p.month, i+1)
	case "DAY", "DY":
		i, err := p.parseWord(f, dayNames, f.pattern == "DY")
		if err != nil {
			return err
		}
		return p.setField(f, &p.weekday, i+1)
	case "RM":
		names := []string{"XII", "XI", "X", "IX", "VIII", "VII", "VI", "V", "IV", "III", "II", "I"}
		i, err := p.parseWord(f, names, false)
		if err != nil {
			return err
		}
		return p.setField(f, &p.month, 12-i)
	case "AM", "PM", "A.M.", "P.M.":
		names := []string{"A.M.", "P.M.", "AM", "PM"}
		i, err := p.parseWord(f, names, false)
		p.pm, p.clock12 = i%2 == 1, true
		return err
	case "AD", "BC", "A.D.", "B.C.":
		i, err := p.parseWord(f, []string{"A.D.", "B.C.", "AD", "BC"}, false)
		p.bc = i%2 == 1
		return err
	case "TZ", "OF":
		return dberr.New(dberr.FeatureNotSupported, "formatting field \"%s\" is only supported in to_char", f.pattern)
	case "TZH", "TZM":
		return p.parseOffset(f, open)
	case "Q":
		_, err := p.parseNumber(f, 1, open)
		return err
	}
	if err, ok := p.parseFraction(f, open); ok {
		return err
	}
	if err, ok := p.shortYear(f, open); ok {
		return err
	}
	dst, width := p.intField(f.pattern)
	if dst == nil {
		return dberr.New(dberr.FeatureNotSupported, "formatting field \"%s\" is not supported for input", f.pattern)
	}
	n, err := p.parseNumber(f, width, open)
	if err != nil {
		return err
	}
	if f.pattern == "ID" {
		n = min(n, 7)%7 + 1
	}
	return p.setField(f, dst, n)
}

func (p *timeParser) parseOffset(f *timeField, open bool) error {
	p.hasOffset = true
	if f.pattern == "TZM" {
		n, err := p.parseNumber(f, 2, open)
		p.offsetMinutes = n
		return err
	}
	if p.s != "" && (p.s[0] == '+' || p.s[0] == '-' || p.s[0] == ' ') {
		if p.s[0] == '-' {
			p.offsetSign = -1
		}
		p.s = p.s[1:]
	} else if p.minus {
		p.offsetSign = -1
	}
	n, err := p.parseNumber(f, 2, open)
	p.offsetHours = n
	return err
}

// parseFraction parses the fractional seconds of MS, US and FFn.
func (p *timeParser) parseFraction(f *timeField, open bool) (error, bool) {
	width := 0
	switch f.pattern {
	case "MS":
		width = 3
	case "US":
		width = 6
	default:
		if !strings.HasPrefix(f.pattern, "FF") {
			return nil, false
		}
		width = int(f.pattern[2] - '0')
		p.precision = width
	}
	before := len(strings.TrimLeft(p.s, " "))
	n, err := p.parseNumber(f, width, open)
	if err != nil {
		return err, true
	}
	dst, places := &p.usec, 6
	if f.pattern == "MS" {
		dst, places = &p.msec, 3
	}
	for digits := before - len(p.s); digits < places; digits++ {
		n *= 10
	}
	return p.setField(f, dst, n), true
}

// shortYear parses Y,YYY and years of one to three digits, which are adjusted to be near 2020.
func (p *timeParser) shortYear(f *timeField, open bool) (error, bool) {
	if f.pattern == "Y,YYY" {
		i := strings.IndexByte(p.s, ',')
		if i < 1 || len(p.s) < i+4 {
			return dberr.New(dberr.InvalidDatetimeFormat, "invalid input string for \"Y,YYY\""), true
		}
		var a, b int
		if _, err := fmt.Sscanf(p.s[:i]+" "+p.s[i+1:i+4], "%d %d", &a, &b); err != nil {
			return dberr.New(dberr.InvalidDatetimeFormat, "invalid input string for \"Y,YYY\""), true
		}
		p.s = p.s[i+4:]
		p.yearDigits = 4
		return p.setField(f, &p.year, a*1000+b), true
	}
	switch f.pattern {
	case "YYY", "YY", "Y", "IYY", "IY", "I":
	default:
		return nil, false
	}
	width := len(f.pattern)
	before := len(strings.TrimLeft(p.s, " "))
	n, err := p.parseNumber(f, width, open)
	if err != nil {
		return err, true
	}
	digits := before - len(p.s)
	p.yearDigits = width
	if digits < 4 {
		switch {
		case n < 70:
			n += 2000
		case n < 100:
			n += 1900
		case n < 520:
			n += 2000
		case n < 1000:
			n += 1000
		}
	}
	return p.setField(f, &p.year, n), true
}

func errFieldRange(s string) error {
	return dberr.New(dberr.DatetimeFieldOverflow, "date/time field value out of range: \"%s\"", s)
}

// fullYear computes the complete year from the parsed fields. Year 0 is 1 BC.
func (p *timeParser) fullYear() int {
	y := p.year
	if c := max(p.century, -p.century); c != 0 && (y == 0 || p.yearDigits <= 2) {
		within := (y+99)%100 + 1
		if y == 0 && p.bc == (p.century < 0) { // use the earliest year of the century
			within = 1
		}
		if y = (c-1)*100 + within; p.century < 0 {
			y = -y
		}
	}
	if p.bc {
		y = -y
	}
	if y < 0 {
		y++
	}
	return y
}

// computeDate computes the year (0 is 1 BC), month and day. More specific fields take precedence.
func (p *timeParser) computeDate(src string) (y, m, d int, err error) {
	y, m, d = p.fullYear(), 1, 1
	if p.julian != 0 {
		y, m, d = fromDays(p.julian - 2451545)
	}
	switch {
	case p.week != 0 && p.iso:
		y, m, d = fromDays(firstMonday(y) + (p.week-1)*7 + (cmp.Or(p.weekday, 2)+5)%7)
	case p.week != 0:
		p.yday = (p.week-1)*7 + 1
	}
	if p.weekOfMonth != 0 {
		p.day = (p.weekOfMonth-1)*7 + 1
	}
	m, d = cmp.Or(p.month, m), cmp.Or(p.day, d)
	switch {
	case p.yday == 0 || m > 1 && d > 1:
	case y == 0 && !p.bc:
		return 0, 0, 0, dberr.New(dberr.InvalidDatetimeFormat, "cannot calculate day of year without year information")
	case p.iso:
		y, m, d = fromDays(firstMonday(y) + p.yday - 1)
	default:
		year, month, day := fromDays(civilDays(y, 1, 1) + p.yday - 1)
		if year != y {
			return 0, 0, 0, errFieldRange(src)
		}
		if m <= 1 {
			m = month
		}
		if d <= 1 {
			d = day
		}
	}
	if m < 1 || m > 12 || d < 1 || d > calendar.DaysInMonth(y, m) {
		return 0, 0, 0, errFieldRange(src)
	}
	return y, m, d, nil
}

// fromDays is the inverse of civilDays.
func fromDays(days int) (y, m, d int) { return calendar.CivilFromDays(int64(days)) }

func (p *timeParser) computeTimestamp(src string) (value.Value, error) {
	usec, err := p.computeTimeOfDay(src)
	if err != nil {
		return null, err
	}
	y, m, d, err := p.computeDate(src)
	if err != nil {
		return null, err
	}
	day, err := temporal.MakeDate(int32(civilToMake(y)), int32(m), int32(d))
	if err != nil {
		return null, dberr.New(dberr.DatetimeFieldOverflow, "timestamp out of range")
	}
	ts, err := temporal.ConvertDatetime(day, value.Timestamp, nil)
	if err != nil {
		return null, err
	}
	return value.NewInt(value.Timestamp, ts.Int()+usec), nil
}

// computeTimeOfDay computes the time of day in microseconds.
func (p *timeParser) computeTimeOfDay(src string) (int64, error) {
	p.hour = cmp.Or(p.hour, p.sinceMidnight/3600)
	p.minute = cmp.Or(p.minute, p.sinceMidnight/60%60)
	p.second = cmp.Or(p.second, p.sinceMidnight%60)
	p.usec += p.msec * 1000
	if p.clock12 {
		if p.hour < 1 || p.hour > 12 {
			return 0, dberr.New(dberr.InvalidDatetimeFormat, "hour \"%d\" is invalid for the 12-hour clock", p.hour).
				WithHint("Use the 24-hour clock, or give an hour between 1 and 12.")
		}
		if p.pm && p.hour < 12 {
			p.hour += 12
		} else if !p.pm && p.hour == 12 {
			p.hour = 0
		}
	}
	if min(p.hour, p.minute, p.second, p.usec) < 0 || p.hour > 23 || p.minute > 59 || p.second > 59 || p.usec > 999_999 {
		return 0, errFieldRange(src)
	}
	if p.hasOffset && (min(p.offsetHours, p.offsetMinutes) < 0 || p.offsetHours > 15 || p.offsetMinutes > 59) {
		return 0, dberr.New(dberr.InvalidTimeZoneDisplacement, "time zone displacement out of range: \"%s\"", src)
	}
	return int64(p.hour*3600+p.minute*60+p.second)*1_000_000 + int64(p.usec), nil
}
