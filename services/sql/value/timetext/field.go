package timetext

import (
	"strconv"
	"strings"

	"nodedb.internal/services/sql/value/calendar"
	"nodedb.internal/services/sql/value/internal/ascii"
)

// dateField parses a field that contains separators. It is a date or, if a date was already seen,
// either a zone name or a time concatenated with its offset.
func (p *dateParser) dateField(i int, s string, timeOnly bool) (int, dateFault) {
	switch {
	case timeOnly && i == 0 && p.dateComesFirst():
		return p.parseDate(s)
	case p.pending == UnitJulian:
		n := 0
		for n < len(s) && ascii.IsDigit(s[n]) {
			n++
		}
		p.pending = 0
		if !p.setJulian(s[:n]) {
			return 0, dateOverflow
		}
		var f dateFault
		p.west, f = decodeOffset(s[n:])
		return hasDate | hasTime | hasZone, f
	case p.pending == 0 && p.has&(hasMonth|hasDay) != hasMonth|hasDay && !timeOnly:
		return p.parseDate(s)
	case !ascii.IsDigit(s[0]) && p.pending == 0:
		return p.zoneName(s)
	}
	if p.pending != 0 && p.pending != unitTimeT || p.has&hasTime == hasTime {
		return 0, dateBadFormat
	}
	p.pending = 0
	minus := strings.IndexByte(s, '-')
	if minus < 0 {
		return 0, dateBadFormat
	}
	var f dateFault
	if p.west, f = decodeOffset(s[minus:]); f != dateOK {
		return 0, f
	}
	has := p.has
	if timeOnly {
		has |= hasDate
	}
	got, f := p.concatenatedDigits(s[:minus], has)
	return got | hasZone, f
}

// dateComesFirst reports whether the first field of a time value may be a date.
func (p *dateParser) dateComesFirst() bool {
	n := len(p.tokens)
	return n >= 2 && (p.tokens[n-1].kind == fieldDate || p.tokens[1].kind == fieldTime)
}

func (p *dateParser) zoneName(s string) (int, dateFault) {
	loc, err := calendar.LoadZone(s)
	if err != nil {
		p.badZone = s
		return 0, dateBadZone
	}
	p.zone = loc
	return hasZone, dateOK
}

// parseDate parses a date whose parts may be joined by any separator.
func (p *dateParser) parseDate(s string) (int, dateFault) {
	var parts []string
	for i := 0; i < len(s); {
		for i < len(s) && !ascii.IsDigit(s[i]) && !ascii.IsAlpha(s[i]) {
			i++
		}
		if i == len(s) {
			return 0, dateBadFormat
		}
		start := i
		if ascii.IsDigit(s[i]) {
			for i < len(s) && ascii.IsDigit(s[i]) {
				i++
			}
		} else {
			for i < len(s) && ascii.IsAlpha(s[i]) {
				i++
			}
		}
		parts = append(parts, s[start:i])
		i++ // skip the separator
	}
	has, all := p.has, 0
	for i, w := range parts {
		if !ascii.IsAlpha(w[0]) {
			continue
		}
		word, ok := dateWords[cutToken(w)]
		parts[i] = ""
		if ok && word.kind == wordIgnore {
			continue
		}
		if !ok || word.kind != wordMonth || has&hasMonth != 0 {
			return 0, dateBadFormat
		}
		p.c.Month, p.textMonth = word.val, true
		has |= hasMonth
		all |= hasMonth
	}
	for _, w := range parts {
		if w == "" {
			continue
		}
		got, f := p.dateNumber(w, has)
		if f != dateOK {
			return 0, f
		}
		if has&got != 0 {
			return 0, dateBadFormat
		}
		has |= got
		all |= got
	}
	if has&hasDate != hasDate || has&^(hasDOY|hasZone) != hasDate {
		return 0, dateBadFormat
	}
	return all, dateOK
}

// setJulian sets the date from a Julian day number.
func (p *dateParser) setJulian(s string) bool {
	n, err := strconv.ParseInt(s, 10, 32)
	if err != nil || n < 0 {
		return false
	}
	p.c.Year, p.c.Month, p.c.Day = calendar.CivilFromDays(n - calendar.EpochJulian)
	p.julian = true
	return true
}

// parseNumber reads a field of digits.
func (p *dateParser) parseNumber(i int, s string, timeOnly bool) (int, dateFault) {
	if p.pending != 0 {
		return p.parseLabelled(s)
	}
	dot := strings.IndexByte(s, '.')
	if timeOnly {
		switch n := len(p.tokens); {
		case dot >= 0 && i == 0 && n >= 2 && p.tokens[n-1].kind == fieldDate:
			return p.parseDate(s)
		case dot > 2, dot < 0 && len(s) > 4:
			return p.concatenatedDigits(s, p.has|hasDate)
		case dot >= 0:
			return 0, dateBadFormat
		}
		return p.dateNumber(s, p.has|hasDate)
	}
	switch {
	case dot >= 0 && p.has&hasDate == 0:
		return p.parseDate(s)
	case dot > 2, len(s) >= 6 && (p.has&hasDate == 0 || p.has&hasTime == 0):
		return p.concatenatedDigits(s, p.has)
	}
	return p.dateNumber(s, p.has)
}

// parseLabelled parses a number that follows a unit word or a T.
func (p *dateParser) parseLabelled(s string) (int, dateFault) {
	unit := p.pending
	p.pending = 0
	whole, frac, dotted := strings.Cut(s, ".")
	n, err := strconv.ParseInt(whole, 10, 32)
	if err != nil {
		return 0, dateOverflow
	}
	if dotted && unit != UnitJulian && unit != unitTimeT && unit != UnitSecond {
		return 0, dateBadFormat
	}
	v := int(n)
	switch unit {
	case UnitYear:
		p.c.Year = v
		return hasYear, dateOK
	case UnitMonth:
		if p.has&hasMonth != 0 && p.has&hasHour != 0 { // after a month and an hour, it means minutes
			p.c.Minute = v
			return hasMinute, dateOK
		}
		p.c.Month = v
		return hasMonth, dateOK
	case UnitDay:
		p.c.Day = v
		return hasDay, dateOK
	case UnitHour:
		p.c.Hour = v
		return hasHour, dateOK
	case UnitMinute:
		p.c.Minute = v
		return hasMinute, dateOK
	case UnitSecond:
		p.c.Second = v
		if dotted {
			usec, ok := parseFraction("." + frac)
			if !ok {
				return 0, dateBadFormat
			}
			p.c.Microsecond = usec
		}
		return hasSecond, dateOK
	case UnitJulian:
		if !p.setJulian(whole) {
			return 0, dateOverflow
		}
		if !dotted {
			return hasDate, dateOK
		}
		f, err := strconv.ParseFloat("0."+frac, 64)
		if err != nil {
			return 0, dateBadFormat
		}
		p.c.SetTime(int64(f * calendar.UsecPerDay))
		return hasDate | hasTime, dateOK
	case unitTimeT:
		got, f := p.concatenatedDigits(s, p.has|hasDate)
		if f == dateOK && got != hasTime {
			f = dateBadFormat
		}
		return got, f
	}
	return 0, dateBadFormat
}

// concatenatedDigits reads yyyymmdd, yymmdd, hhmmss[.f] or hhmm.
func (p *dateParser) concatenatedDigits(s string, has int) (int, dateFault) {
	whole, frac, dotted := strings.Cut(s, ".")
	if !ascii.AllDigits(whole) || len(whole) > 18 {
		return 0, dateBadFormat
	}
	num := func(s string) int { n, _ := strconv.Atoi(s); return n }
	if dotted {
		usec, ok := parseFraction("." + frac)
		if !ok {
			return 0, dateBadFormat
		}
		p.c.Microsecond = usec
	} else if n := len(whole); has&hasDate != hasDate && n >= 6 {
		p.c.Day, p.c.Month, p.c.Year = num(whole[n-2:]), num(whole[n-4:n-2]), num(whole[:n-4])
		if n == 6 {
			p.twoDigits = true
		}
		return hasDate, dateOK
	}
	if has&hasTime != hasTime {
		switch len(whole) {
		case 6:
			p.c.Hour, p.c.Minute, p.c.Second = num(whole[:2]), num(whole[2:4]), num(whole[4:])
			return hasTime, dateOK
		case 4:
			p.c.Hour, p.c.Minute, p.c.Second = num(whole[:2]), num(whole[2:]), 0
			return hasTime, dateOK
		}
	}
	return 0, dateBadFormat
}

// dateNumber parses a number as the year, month or day, depending on the fields seen so far.
func (p *dateParser) dateNumber(s string, has int) (int, dateFault) {
	whole, frac, dotted := strings.Cut(s, ".")
	n, err := strconv.ParseInt(whole, 10, 32)
	if err != nil {
		return 0, rangeOrFormat(err)
	}
	if dotted {
		if len(whole) > 2 {
			return p.concatenatedDigits(s, has|hasDate)
		}
		usec, ok := parseFraction("." + frac)
		if !ok {
			return 0, dateBadFormat
		}
		p.c.Microsecond = usec
	}
	v, size := int(n), len(s)
	if size == 3 && has&hasDate == hasYear && v >= 1 && v <= 366 {
		p.doy = v
		return hasDOY | hasMonth | hasDay, dateOK
	}
	got := 0
	switch has & hasDate {
	case 0:
		switch {
		case size >= 3 || p.env.Order == OrderYMD:
			got = hasYear
		case p.env.Order == OrderDMY:
			got = hasDay
		default:
			got = hasMonth
		}
	case hasYear, hasDay:
		got = hasMonth
	case hasMonth:
		got = hasDay
		if p.textMonth && (size >= 3 || p.env.Order == OrderYMD) {
			got = hasYear
		}
	case hasYear | hasMonth:
		if p.textMonth && size >= 3 && p.twoDigits {
			// The first number was the day after all.
			p.c.Day, p.c.Year, p.twoDigits = p.c.Year, v, false
			return hasDay, dateOK
		}
		got = hasDay
	case hasMonth | hasDay:
		got = hasYear
	case hasDate:
		return p.concatenatedDigits(s, has)
	default:
		return 0, dateBadFormat
	}
	switch got {
	case hasYear:
		p.c.Year, p.twoDigits = v, size <= 2
	case hasMonth:
		p.c.Month = v
	case hasDay:
		p.c.Day = v
	}
	return got, dateOK
}

// parseWord reads a month, a zone, or a special word.
func (p *dateParser) parseWord(i int, s string, timeOnly bool) (int, dateFault) {
	w, known := dateWords[cutToken(s)]
	if off, ok := calendar.Abbreviations[s]; ok && (!known || w.kind != wordMonth && w.kind != wordDay) {
		p.west = -off
		p.abbreviation, _ = calendar.FindChangingAbbreviation(s)
		return hasZone, dateOK
	}
	if !known {
		loc, err := calendar.LoadZone(s)
		if err != nil {
			return 0, dateBadFormat
		}
		p.zone = loc
		return hasZone, dateOK
	}
	switch w.kind {
	case wordReserved:
		got, f := p.applyReservedWord(w.val)
		if timeOnly {
			if w.val != resNow && w.val != resZulu {
				return 0, dateBadFormat
			}
			if w.val == resNow {
				got = hasTime
			}
		}
		return got, f
	case wordMonth:
		if p.has&hasMonth != 0 && !p.textMonth && p.has&hasDay == 0 && p.c.Month >= 1 && p.c.Month <= 31 {
			// The number that was parsed as the month is actually the day.
			p.c.Day, p.c.Month, p.textMonth = p.c.Month, w.val, true
			return hasDay, dateOK
		}
		p.c.Month, p.textMonth = w.val, true
		return hasMonth, dateOK
	case wordDay:
		return hasWeekday, dateOK
	case wordAmPm:
		p.ampm = w.val
		return hasAmPm, dateOK
	case wordEra:
		p.bc = w.val == eraBC
		return hasEra, dateOK
	case wordDST:
		p.west -= w.val
		return hasDST, dateOK
	case wordUnit:
		p.pending = w.val
	case wordISOTime:
		if p.has&hasDate != hasDate && !timeOnly || i+1 >= len(p.tokens) {
			return 0, dateBadFormat
		}
		if k := p.tokens[i+1].kind; k != fieldNumber && k != fieldTime && k != fieldDate {
			return 0, dateBadFormat
		}
		p.pending = w.val
	}
	return 0, dateOK
}

func (p *dateParser) applyReservedWord(word int) (int, dateFault) {
	const everything = hasDate | hasTime | hasZone
	switch word {
	case resZulu:
		p.c.SetTime(0)
		p.west = 0
		return hasTime | hasZone, dateOK
	case resEpoch, resLate, resEarly:
		p.special = word
		return everything, dateOK
	}
	now := p.env.Now
	if now.IsZero() {
		return 0, dateBadFormat
	}
	now = now.In(p.env.Zone)
	shift := map[int]int{resTomorrow: 1, resYesterday: -1}[word]
	y, m, d := now.AddDate(0, 0, shift).Date()
	p.c.Year, p.c.Month, p.c.Day = y, int(m), d
	p.julian = true // prevents era and two-digit year adjustments
	if word != resNow {
		return hasDate, dateOK
	}
	p.c.Hour, p.c.Minute, p.c.Second = now.Clock()
	p.c.Microsecond = now.Nanosecond() / 1000
	_, off := now.Zone()
	p.west = -off
	return everything, dateOK
}
