package tochar

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// A template for to_char, to_timestamp or to_date (PostgreSQL manual, section 9.8) is a list of
// fields and the literal text between them.

// timeField is one part of a template: a pattern such as HH24, or literal text.
type timeField struct {
	pattern string // upper case; empty for literal text
	word    string // the pattern as written; determines the output's case
	literal string
	quoted  bool // literal text in double quotes
	fill    bool // FM
	ordinal string
}

// timePatterns is ordered so that a search finds the longest matching pattern first.
var timePatterns = []string{
	"SSSSS", "Y,YYY", "MONTH", "SSSS", "YYYY", "IYYY", "HH24", "HH12", "IDDD", "A.D.", "A.M.", "B.C.", "P.M.",
	"DAY", "DDD", "MON", "YYY", "IYY", "FF1", "FF2", "FF3", "FF4", "FF5", "FF6", "TZH", "TZM",
	"AD", "AM", "BC", "CC", "DD", "DY", "HH", "ID", "IW", "IY", "MI", "MM", "MS", "OF", "PM", "RM", "SS", "TZ", "US", "WW", "YY",
	"D", "I", "J", "Q", "W", "Y",
}

// titlePattern reports whether the pattern may be written in title case, such as Month.
func titlePattern(p string) bool { return p == "MONTH" || p == "MON" || p == "DAY" || p == "DY" }

func matchPattern(s string) (pattern, word string) {
	for _, p := range timePatterns {
		if len(s) < len(p) {
			continue
		}
		w := s[:len(p)]
		if w == p || w == strings.ToLower(p) || titlePattern(p) && w == p[:1]+strings.ToLower(p[1:]) {
			return p, w
		}
	}
	return "", ""
}

func parseTimeTemplate(s string) (fields []timeField, exact bool) {
	fill := false
	for s != "" {
		switch {
		case strings.HasPrefix(s, "FM") || strings.HasPrefix(s, "fm"):
			fill, s = true, s[2:]
			continue
		case strings.HasPrefix(s, "FX") || strings.HasPrefix(s, "fx"):
			exact, s = true, s[2:]
			continue
		case strings.HasPrefix(s, "TM") || strings.HasPrefix(s, "tm"):
			s = s[2:]
			continue
		}
		if p, w := matchPattern(s); p != "" {
			f := timeField{pattern: p, word: w, fill: fill}
			s = s[len(p):]
			if strings.HasPrefix(s, "TH") || strings.HasPrefix(s, "th") {
				f.ordinal, s = s[:2], s[2:]
			}
			if strings.HasPrefix(s, "SP") || strings.HasPrefix(s, "sp") {
				s = s[2:]
			}
			fields = append(fields, f)
			fill = false
			continue
		}
		fill = false
		if s[0] == '"' {
			text, rest := quotedText(s[1:])
			if text != "" {
				fields = append(fields, timeField{literal: text, quoted: true})
			}
			s = rest
			continue
		}
		if s[0] == '\\' && len(s) > 1 && s[1] == '"' {
			s = s[1:]
		}
		_, n := utf8.DecodeRuneInString(s)
		fields = append(fields, timeField{literal: s[:n]})
		s = s[n:]
	}
	return fields, exact
}

func quotedText(s string) (text, rest string) {
	var b strings.Builder
	for i := 0; i < len(s); i++ {
		switch {
		case s[i] == '"':
			return b.String(), s[i+1:]
		case s[i] == '\\' && i+1 < len(s):
			i++
		}
		b.WriteByte(s[i])
	}
	return b.String(), ""
}

var (
	monthNames = []string{"January", "February", "March", "April", "May", "June", "July", "August", "September", "October", "November", "December"}
	dayNames   = []string{"Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"}
	romanNames = []string{"I", "II", "III", "IV", "V", "VI", "VII", "VIII", "IX", "X", "XI", "XII"}
)

// moment is the value that a template formats. It is a date with a time, or an interval, whose hours
// may exceed a day and whose parts may be negative.
type moment struct {
	value.Civil
	interval      bool
	zoned         bool
	days          int // since 2000-01-01
	hours         int
	weekday, yday int // weekday 0 is Sunday; yday counts from 1
}

// civilDays counts days from 2000-01-01 to a date of the proleptic calendar.
func civilDays(y, m, d int) int {
	if m <= 2 {
		y--
		m += 12
	}
	era := y / 400
	if y < 0 {
		era = (y - 399) / 400
	}
	yoe := y - era*400
	doy := (153*(m-3)+2)/5 + d - 1
	return era*146097 + yoe*365 + yoe/4 - yoe/100 + doy - 730425
}

func newMoment(c *fn.Ctx, v value.Value) moment {
	if v.Kind() == value.Interval {
		months, days, usec := value.IntervalParts(v)
		m := moment{interval: true}
		m.Year, m.Month, m.Day = int(months/12), int(months%12), int(days)
		sec := usec / 1_000_000
		m.hours, m.Minute, m.Second, m.Microsecond = int(sec/3600), int(sec/60%60), int(sec%60), int(usec%1_000_000)
		// An interval has no date, so the day of the year assumes months of 30 days.
		m.yday = (m.Year*12+m.Month)*30 + m.Day
		return m
	}
	m := moment{Civil: value.CivilOf(v, c.Env), zoned: v.Kind() == value.Timestamptz}
	m.hours = m.Hour
	m.days = civilDays(m.Year, m.Month, m.Day)
	m.weekday = ((m.days+6)%7 + 7) % 7 // 2000-01-01 was a Saturday
	m.yday = m.days - civilDays(m.Year, 1, 1) + 1
	return m
}

// firstMonday returns the first day of an ISO year, which is the Monday of the week that contains
// January 4.
func firstMonday(year int) int {
	jan4 := civilDays(year, 1, 4)
	return jan4 - ((jan4+5)%7+7)%7
}

// isoWeek returns the ISO year, week and day of the year.
func (m *moment) isoWeek() (year, week, day int) {
	year = m.Year + 1
	for ; ; year-- {
		first := firstMonday(year)
		if m.days >= first {
			return year, (m.days-first)/7 + 1, m.days - first + 1
		}
	}
}

// shownYear returns the year as it is displayed, without a sign. Calendar year 0 is displayed as 1
// (BC).
func (m *moment) shownYear(y int) int {
	if !m.interval && y <= 0 {
		return 1 - y
	}
	return y
}

func toCharTime(c *fn.Ctx, v, format value.Value) (value.Value, error) {
	if format.Str() == "" || v.Kind() != value.Interval && !value.IsFinite(v) {
		return null, nil
	}
	if err := checkTemplateLength(format.Str()); err != nil {
		return null, err
	}
	m := newMoment(c, v)
	fields, _ := parseTimeTemplate(format.Str())
	var b strings.Builder
	for i := range fields {
		if fields[i].pattern == "" {
			b.WriteString(fields[i].literal)
			continue
		}
		if err := m.writeField(&b, &fields[i]); err != nil {
			return null, err
		}
		if err := c.Long(b.Len()); err != nil {
			return null, err
		}
	}
	return value.NewText(b.String()), nil
}

func (m *moment) writeField(b *strings.Builder, f *timeField) error {
	if s, width, ok, err := m.fieldText(f); ok || err != nil {
		if err != nil {
			return err
		}
		switch {
		case f.word == strings.ToUpper(f.word):
			s = strings.ToUpper(s)
		case f.word == strings.ToLower(f.word):
			s = strings.ToLower(s)
		}
		b.WriteString(s)
		if !f.fill && len(s) < width {
			b.WriteString(strings.Repeat(" ", width-len(s)))
		}
		return nil
	}
	if f.pattern == "Q" && m.Month == 0 {
		return nil
	}
	n, width, err := m.fieldNumber(f)
	if err != nil {
		return err
	}
	s := ""
	switch {
	case f.pattern == "Y,YYY":
		s = fmt.Sprintf("%d,%03d", n/1000, n%1000)
	case f.pattern == "TZH" && m.Offset < 0: // the sign counts even if the hours are zero
		s = fmt.Sprintf("-%02d", -n)
	case f.pattern == "TZH":
		s = fmt.Sprintf("%+03d", n)
	case f.fill && f.pattern != "TZM" && f.pattern != "MS" && f.pattern != "US" && !strings.HasPrefix(f.pattern, "FF"):
		s = strconv.Itoa(n)
	case n < 0 && f.pattern != "DD" && f.pattern != "DDD" && f.pattern != "WW":
		s = fmt.Sprintf("-%0*d", width, -n)
	default:
		s = fmt.Sprintf("%0*d", width, n)
	}
	b.WriteString(s)
	if f.ordinal != "" && !strings.HasPrefix(f.pattern, "TZ") {
		suffix := ordinalSuffix(s)
		if f.ordinal == "TH" {
			suffix = strings.ToUpper(suffix)
		}
		b.WriteString(suffix)
	}
	return nil
}

func ordinalSuffix(digits string) string {
	if digits == "" {
		return "th"
	}
	if n := len(digits); n > 1 && digits[n-2] == '1' {
		return "th"
	}
	switch digits[len(digits)-1] {
	case '1':
		return "st"
	case '2':
		return "nd"
	case '3':
		return "rd"
	}
	return "th"
}

func errIntervalFormat() error {
	return dberr.New(dberr.InvalidDatetimeFormat, "invalid format specification for an interval value").
		WithHint("Intervals are not tied to specific calendar dates.")
}

// fieldText returns the text of patterns that print words, and the width that they
// are padded to.
func (m *moment) fieldText(f *timeField) (s string, width int, ok bool, err error) {
	switch f.pattern {
	case "AM", "PM", "A.M.", "P.M.":
		s = "AM"
		if h := m.hours % 24; h >= 12 {
			s = "PM"
		}
		if len(f.pattern) == 4 {
			s = s[:1] + "." + s[1:] + "."
		}
		return s, 0, true, nil
	case "AD", "BC", "A.D.", "B.C.":
		if m.interval {
			return "", 0, true, errIntervalFormat()
		}
		s = "AD"
		if m.Year <= 0 {
			s = "BC"
		}
		if len(f.pattern) == 4 {
			s = s[:1] + "." + s[1:] + "."
		}
		return s, 0, true, nil
	case "MONTH", "MON", "RM":
		return m.monthName(f.pattern)
	case "DAY", "DY":
		if m.interval {
			return "", 0, true, errIntervalFormat()
		}
		if f.pattern == "DY" {
			return dayNames[m.weekday][:3], 0, true, nil
		}
		return dayNames[m.weekday], 9, true, nil
	case "TZ":
		if m.interval {
			return "", 0, true, errIntervalFormat()
		}
		if m.zoned {
			s = m.Zone
		}
		return s, 0, true, nil
	case "OF":
		if m.interval {
			return "", 0, true, errIntervalFormat()
		}
		return offsetText(m.Offset, f.fill), 0, true, nil
	}
	return "", 0, false, nil
}

func (m *moment) monthName(pattern string) (string, int, bool, error) {
	if m.interval && pattern != "RM" {
		return "", 0, true, errIntervalFormat()
	}
	i := m.Month
	if m.interval {
		if i == 0 {
			if m.Year == 0 {
				return "", 0, true, nil
			}
			i = 12
			if m.Year < 0 {
				i = 1
			}
		} else if i < 0 {
			i += 13
		}
	}
	switch pattern {
	case "RM":
		return romanNames[i-1], 4, true, nil
	case "MON":
		return monthNames[i-1][:3], 0, true, nil
	}
	return monthNames[i-1], 9, true, nil
}

func offsetText(seconds int, fill bool) string {
	sign := '+'
	if seconds < 0 {
		sign, seconds = '-', -seconds
	}
	s := fmt.Sprintf("%c%02d", sign, seconds/3600)
	if fill {
		s = fmt.Sprintf("%c%d", sign, seconds/3600)
	}
	if seconds%3600 != 0 {
		s += fmt.Sprintf(":%02d", seconds/60%60)
	}
	return s
}

// dateOnly reports whether a numeric pattern is invalid for an interval.
func dateOnly(p string) bool {
	switch p {
	case "D", "ID", "J", "W", "WW", "IW", "IYYY", "IYY", "IY", "I", "IDDD", "TZH", "TZM":
		return p != "W" && p != "WW" && p != "J"
	}
	return false
}

// fieldNumber returns the value and the width of a numeric pattern.
func (m *moment) fieldNumber(f *timeField) (n, width int, err error) {
	if m.interval && dateOnly(f.pattern) {
		return 0, 0, errIntervalFormat()
	}
	year := m.shownYear(m.Year)
	switch f.pattern {
	case "HH", "HH12":
		n = m.hours % 12
		if n == 0 {
			n = 12
		}
		if n == 12 && m.hours < 0 { // the width includes the position of the sign
			return n, 3, nil
		}
		return n, 2, nil
	case "HH24":
		return m.hours, 2, nil
	case "MI":
		return m.Minute, 2, nil
	case "SS":
		return m.Second, 2, nil
	case "MS", "FF3":
		return m.Microsecond / 1000, 3, nil
	case "US", "FF6":
		return m.Microsecond, 6, nil
	case "FF1", "FF2", "FF4", "FF5":
		digits := int(f.pattern[2] - '0')
		n = m.Microsecond
		for i := digits; i < 6; i++ {
			n /= 10
		}
		return n, digits, nil
	case "SSSS", "SSSSS":
		return m.hours*3600 + m.Minute*60 + m.Second, 1, nil
	case "Y,YYY", "YYYY":
		return year, 4, nil
	case "YYY":
		return year % 1000, 3, nil
	case "YY":
		return year % 100, 2, nil
	case "Y":
		return year % 10, 1, nil
	case "CC":
		return m.century(), 2, nil
	case "Q":
		return (m.Month-1)/3 + 1, 1, nil
	case "MM":
		return m.Month, 2, nil
	case "DD":
		return m.Day, 2, nil
	case "DDD":
		return m.yday, 3, nil
	}
	return m.dayNumber(f.pattern)
}

func (m *moment) dayNumber(pattern string) (n, width int, err error) {
	isoYear, isoWeek, isoDay := 0, 0, 0
	if !m.interval {
		isoYear, isoWeek, isoDay = m.isoWeek()
		isoYear = m.shownYear(isoYear)
	}
	switch pattern {
	case "D":
		return m.weekday + 1, 1, nil
	case "ID":
		return (m.weekday+6)%7 + 1, 1, nil
	case "W":
		return (m.Day-1)/7 + 1, 1, nil
	case "WW":
		return (m.yday-1)/7 + 1, 2, nil
	case "IW":
		return isoWeek, 2, nil
	case "IDDD":
		return isoDay, 3, nil
	case "IYYY":
		return isoYear, 4, nil
	case "IYY":
		return isoYear % 1000, 3, nil
	case "IY":
		return isoYear % 100, 2, nil
	case "I":
		return isoYear % 10, 1, nil
	case "J":
		if m.interval {
			return civilDays(m.Year, max(m.Month, 1), m.Day) + 2451545, 1, nil
		}
		return m.days + 2451545, 1, nil
	case "TZH":
		return m.Offset / 3600, 2, nil
	case "TZM":
		o := m.Offset
		if o < 0 {
			o = -o
		}
		return o / 60 % 60, 2, nil
	}
	return 0, 1, nil
}

func (m *moment) century() int {
	switch y := m.Year; {
	case m.interval:
		return y / 100
	case y > 0:
		return (y-1)/100 + 1
	default:
		return y/100 - 1
	}
}
