package tochar

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"nodedb.internal/services/dberr"
	"nodedb.internal/services/expr/fn"
	"nodedb.internal/services/value"
	"nodedb.internal/services/value/temporal"
)

// timeParser reads text by a template, for to_timestamp and to_date.
type timeParser struct {
	s     string // what is left
	exact bool   // FX
	// minus says that a minus just before s went as a separator, although the
	// template has none for it: TZH takes it for its sign.
	minus bool
	// precision is the number of digits that FFn rounds to; 0: all.
	precision int

	set                                               map[string]bool
	year, month, day, yday, week, weekOfMonth         int
	isoYear, isoWeek, isoDay, weekday, century        int
	hour, minute, second, usec, sinceMidnight, julian int
	yearDigits                                        int
	pm, clock12, bc, hasOffset                        bool
	offsetHours, offsetMinutes, offsetSign            int
}

func toTimestampText(c *fn.Ctx, s, format value.Value) (value.Value, error) {
	p, err := parseByTemplate(s.Str(), format.Str())
	if err != nil {
		return null, err
	}
	ts, err := p.timestamp(s.Str())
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
	if _, err := p.clock(s.Str()); err != nil {
		return null, err
	}
	y, m, d, err := p.date(s.Str())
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
	fields, exact := parseTimeTemplate(format)
	p := &timeParser{s: s, exact: exact, set: map[string]bool{}, offsetSign: 1}
	extra := 0 // blanks of the input that the template did not ask for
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
			p.literal(f, &extra)
			continue
		}
		open := i+1 >= len(fields) || !digitField(&fields[i+1])
		at := len(s) - len(p.s)
		p.minus = extra > 0 && at > 0 && s[at-1] == '-'
		if err := p.field(f, open); err != nil {
			return nil, err
		}
		if !exact {
			extra = 0
			blanks()
		}
	}
	return p, nil
}

func digitField(f *timeField) bool {
	if f.pattern == "" {
		return f.literal != "" && f.literal[0] >= '0' && f.literal[0] <= '9'
	}
	switch f.pattern {
	case "MONTH", "MON", "DAY", "DY", "AM", "PM", "A.M.", "P.M.", "AD", "BC", "A.D.", "B.C.", "RM", "TZ", "OF", "TZH", "TZM":
		return false
	}
	return true
}

// literal passes over the text between fields, one character for each of the
// template's: separators need not agree, and may be missing.
func (p *timeParser) literal(f *timeField, extra *int) {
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
		case *extra > 0: // it was a blank too many that stood for this one
			*extra--
			continue
		}
		_, n := utf8.DecodeRuneInString(p.s)
		p.s = p.s[n:]
	}
}

// word matches one of the names at the beginning, whatever the case.
func (p *timeParser) word(f *timeField, names []string, short bool) (int, error) {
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

// number reads an integer. Where another number follows at once, it has exactly
// width characters.
func (p *timeParser) number(f *timeField, width int, open bool) (int, error) {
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

// assign keeps a field; another value for the same one is a conflict.
func (p *timeParser) assign(f *timeField, dst *int, key string, n int) error {
	if p.set[key] && *dst != n {
		return dberr.New(dberr.InvalidDatetimeFormat, "conflicting values for \"%s\" field in formatting string", f.word).
			WithDetail("This value contradicts a previous setting for the same field type.")
	}
	p.set[key] = true
	*dst = n
	return nil
}

// intFields are the numeric patterns: where the number goes, and its width.
func (p *timeParser) intField(pattern string) (dst *int, key string, width int) {
	switch pattern {
	case "HH", "HH12":
		p.clock12 = true
		return &p.hour, "hour", 2
	case "HH24":
		return &p.hour, "hour", 2
	case "MI":
		return &p.minute, "minute", 2
	case "SS":
		return &p.second, "second", 2
	case "SSSS", "SSSSS":
		return &p.sinceMidnight, "ssss", 5
	case "MM":
		return &p.month, "month", 2
	case "DD":
		return &p.day, "day", 2
	case "DDD":
		return &p.yday, "yday", 3
	case "D":
		return &p.weekday, "weekday", 1
	case "ID":
		return &p.isoDay, "isoday", 1
	case "IDDD":
		return &p.yday, "isoyday", 3
	case "WW":
		return &p.week, "week", 2
	case "IW":
		return &p.isoWeek, "isoweek", 2
	case "W":
		return &p.weekOfMonth, "w", 1
	case "CC":
		return &p.century, "century", 2
	case "J":
		return &p.julian, "julian", 9
	case "YYYY":
		return &p.year, "year", 4
	case "IYYY":
		return &p.isoYear, "isoyear", 4
	}
	return nil, "", 0
}

func (p *timeParser) field(f *timeField, open bool) error {
	switch f.pattern {
	case "MONTH", "MON":
		i, err := p.word(f, monthNames, f.pattern == "MON")
		if err != nil {
			return err
		}
		return p.assign(f, &p.month, "month", i+1)
	case "DAY", "DY":
		i, err := p.word(f, dayNames, f.pattern == "DY")
		if err != nil {
			return err
		}
		return p.assign(f, &p.weekday, "weekday", i+1)
	case "RM":
		names := []string{"XII", "XI", "X", "IX", "VIII", "VII", "VI", "V", "IV", "III", "II", "I"}
		i, err := p.word(f, names, false)
		if err != nil {
			return err
		}
		return p.assign(f, &p.month, "month", 12-i)
	case "AM", "PM", "A.M.", "P.M.":
		names := []string{"A.M.", "P.M.", "AM", "PM"}
		i, err := p.word(f, names, false)
		p.pm, p.clock12 = i%2 == 1, true
		return err
	case "AD", "BC", "A.D.", "B.C.":
		i, err := p.word(f, []string{"A.D.", "B.C.", "AD", "BC"}, false)
		p.bc = i%2 == 1
		return err
	case "TZ", "OF":
		return dberr.New(dberr.FeatureNotSupported, "formatting field \"%s\" is only supported in to_char", f.pattern)
	case "TZH", "TZM":
		return p.offset(f, open)
	case "Q":
		n := 0
		for n < len(p.s) && p.s[n] >= '0' && p.s[n] <= '9' && (open || n < 1) {
			n++
		}
		p.s = p.s[n:]
		return nil
	}
	if err, ok := p.fraction(f, open); ok {
		return err
	}
	if err, ok := p.shortYear(f, open); ok {
		return err
	}
	dst, key, width := p.intField(f.pattern)
	if dst == nil {
		return dberr.New(dberr.FeatureNotSupported, "formatting field \"%s\" is not supported for input", f.pattern)
	}
	before := len(strings.TrimLeft(p.s, " "))
	n, err := p.number(f, width, open)
	if err != nil {
		return err
	}
	if f.pattern == "YYYY" {
		p.yearDigits = before - len(p.s)
	}
	if f.ordinal != "" && len(p.s) >= 2 {
		p.s = p.s[2:]
	}
	return p.assign(f, dst, key, n)
}

func (p *timeParser) offset(f *timeField, open bool) error {
	p.hasOffset = true
	if f.pattern == "TZM" {
		n, err := p.number(f, 2, open)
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
	n, err := p.number(f, 2, open)
	p.offsetHours = n
	return err
}

// fraction reads MS, US and FFn: digits behind the point.
func (p *timeParser) fraction(f *timeField, open bool) (error, bool) {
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
	n, err := p.number(f, width, open)
	if err != nil {
		return err, true
	}
	digits := before - len(p.s)
	for ; digits < 6; digits++ {
		n *= 10
	}
	for ; digits > 6; digits-- {
		n /= 10
	}
	return p.assign(f, &p.usec, f.pattern[:1], n), true
}

// shortYear reads years of one to three digits, which are near 2020, and Y,YYY.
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
		return p.assign(f, &p.year, "year", a*1000+b), true
	}
	iso := strings.HasPrefix(f.pattern, "I")
	width := len(strings.TrimPrefix(f.pattern, "I"))
	if iso {
		width++
	}
	switch f.pattern {
	case "YYY", "YY", "Y", "IYY", "IY", "I":
	default:
		return nil, false
	}
	if iso {
		width = len(f.pattern)
	}
	before := len(strings.TrimLeft(p.s, " "))
	n, err := p.number(f, width, open)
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
	if iso {
		return p.assign(f, &p.isoYear, "isoyear", n), true
	}
	return p.assign(f, &p.year, "year", n), true
}

func errFieldRange(s string) error {
	return dberr.New(dberr.DatetimeFieldOverflow, "date/time field value out of range: \"%s\"", s)
}

// date works out the year (0 is 1 BC), month and day.
func (p *timeParser) date(src string) (y, m, d int, err error) {
	isoFields := p.set["isoyear"] || p.set["isoweek"] || p.set["isoday"] || p.set["isoyday"]
	plain := p.set["year"] || p.set["month"] || p.set["day"] || p.set["yday"] || p.set["week"] || p.set["century"]
	if isoFields && plain {
		return 0, 0, 0, dberr.New(dberr.InvalidDatetimeFormat, "invalid combination of date conventions").
			WithHint("Do not mix Gregorian and ISO week date conventions in a formatting template.")
	}
	if p.set["julian"] {
		y, m, d = fromDays(p.julian - 2451545)
		return y, m, d, nil
	}
	y, m, d = p.year, max(p.month, 1), max(p.day, 1)
	if p.set["century"] {
		switch {
		case !p.set["year"]:
			y = (p.century-1)*100 + 1
		case p.yearDigits <= 2:
			y = (p.century-1)*100 + p.year%100
			if p.year%100 == 0 {
				y = p.century * 100
			}
		}
	}
	switch {
	case p.bc && y > 0:
		y = 1 - y
	case y < 0 && !p.bc: // -1 is 1 BC
		y++
	case y < 0: // two negations
		y = -y
	}
	if isoFields {
		y, m, d = p.isoDate()
		return y, m, d, nil
	}
	if p.set["week"] {
		p.yday = (p.week-1)*7 + 1
		p.set["yday"] = true
	}
	if p.set["yday"] && !p.set["month"] {
		if p.yday < 1 || p.yday > 366 {
			return 0, 0, 0, errFieldRange(src)
		}
		y, m, d = fromDays(civilDays(y, 1, 1) + p.yday - 1)
		return y, m, d, nil
	}
	if p.set["w"] && !p.set["day"] {
		d = (p.weekOfMonth-1)*7 + 1
	}
	if m > 12 || p.month < 0 || p.day < 0 {
		return 0, 0, 0, errFieldRange(src)
	}
	ny, nm := y, m+1
	if nm > 12 {
		ny, nm = y+1, 1
	}
	if d > civilDays(ny, nm, 1)-civilDays(y, m, 1) {
		return 0, 0, 0, errFieldRange(src)
	}
	return y, m, d, nil
}

func (p *timeParser) isoDate() (y, m, d int) {
	year := p.isoYear
	jan4 := civilDays(year, 1, 4)
	first := jan4 - ((jan4+5)%7+7)%7
	switch {
	case p.set["isoyday"]:
		return fromDays(first + p.yday - 1)
	case p.set["isoweek"]:
		day := max(min(p.isoDay, 7), 1)
		return fromDays(first + (p.isoWeek-1)*7 + day - 1)
	}
	return fromDays(first)
}

// fromDays is the inverse of civilDays.
func fromDays(days int) (y, m, d int) {
	z := days + 730425
	era := z / 146097
	if z < 0 {
		era = (z - 146096) / 146097
	}
	doe := z - era*146097
	yoe := (doe - doe/1460 + doe/36524 - doe/146096) / 365
	doy := doe - (365*yoe + yoe/4 - yoe/100)
	mp := (5*doy + 2) / 153
	d = doy - (153*mp+2)/5 + 1
	m = mp + 3
	y = yoe + era*400
	if m > 12 {
		m -= 12
		y++
	}
	return y, m, d
}

func (p *timeParser) timestamp(src string) (value.Value, error) {
	usec, err := p.clock(src)
	if err != nil {
		return null, err
	}
	y, m, d, err := p.date(src)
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

// clock works out the time of day in microseconds.
func (p *timeParser) clock(src string) (int64, error) {
	if p.set["ssss"] {
		if p.sinceMidnight < 0 || p.sinceMidnight > 86400 {
			return 0, errFieldRange(src)
		}
		p.hour, p.minute, p.second = p.sinceMidnight/3600, p.sinceMidnight/60%60, p.sinceMidnight%60
	}
	if p.clock12 {
		if p.hour < 1 && p.set["hour"] || p.hour > 12 {
			return 0, dberr.New(dberr.InvalidDatetimeFormat, "hour \"%d\" is invalid for the 12-hour clock", p.hour).
				WithHint("Use the 24-hour clock, or give an hour between 1 and 12.")
		}
		if p.pm && p.hour < 12 {
			p.hour += 12
		} else if !p.pm && p.hour == 12 {
			p.hour = 0
		}
	}
	if p.hour < 0 || p.hour > 24 || p.minute < 0 || p.minute > 59 || p.second < 0 || p.second > 60 || p.hour == 24 && (p.minute > 0 || p.second > 0) {
		return 0, errFieldRange(src)
	}
	if p.hasOffset && (p.offsetHours > 15 || p.offsetMinutes > 59) {
		return 0, errFieldRange(src)
	}
	return int64(p.hour*3600+p.minute*60+p.second)*1_000_000 + int64(p.usec), nil
}
