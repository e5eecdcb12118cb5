package sqldiff

import "strings"

// This file generates calls to functions whose arguments have their own syntax, which random
// strings would not match. It avoids the known differences in docs/reference/compatibility.md.

// joinedConstant returns a string constant made of parts, each of which Minimise may remove.
func joinedConstant(parts ...string) *Node {
	n := newNode("'" + strings.Repeat("%s", len(parts)) + "'")
	for _, p := range parts {
		n.Parts = append(n.Parts, &Node{Text: p, Alt: []*Node{newLeaf("")}})
	}
	return n
}

// multiPartConstant returns a string constant with between one and most parts.
func (g *Generator) multiPartConstant(most int, part func() string) *Node {
	parts := make([]string, 1+g.r.IntN(most))
	for i := range parts {
		parts[i] = part()
	}
	return joinedConstant(parts...)
}

// pickRarely returns an element of list one time in four, and otherwise "".
func (g *Generator) pickRarely(list ...string) string {
	if g.r.IntN(4) > 0 {
		return ""
	}
	return g.pick(list...)
}

// The fields of to_char templates. A template uses at most one field from each entry. Intervals use
// only spanFields.
var (
	spanFields = []string{
		"HH HH12 HH24", "MI", "SS", "MS", "US FF1 FF3 FF6", "SSSS", "AM pm A.M.", "MONTH Month MON mon MM RM rm", "DD", "W",
		"CC", "Q", "DDD", "WW", "Y,YYY YYYY YYY YY Y",
	}
	dateFields = append([]string{"DAY Day Dy D", "BC a.d.", "J", "TZ TZH OF", "TZM"}, spanFields...)
	isoFields  = []string{"IYYY IYY IY I", "IW", "ID Dy", "IDDD", "HH24", "BC", "J"}
)

func (g *Generator) timePicture(fields []string) *Node {
	order := g.r.Perm(len(fields))
	return g.multiPartConstant(5, func() string {
		field := g.pick(strings.Fields(fields[order[0]])...)
		order = order[1:]
		return g.pickRarely("FM") + field + g.pickRarely("", "TH", "th") + g.pick(" ", " ", "-", "/", ":", `"t"`, `""`)
	})
}

// numberPicture returns a to_char template for a number. If tail is set, a suffix may follow the
// digits.
func (g *Generator) numberPicture(fill, tail bool) *Node {
	if g.r.IntN(12) == 0 {
		return joinedConstant(g.pick("RN", "FMrn", "9.99EEEE", "9EEEE", "99V99", "9V9"))
	}
	parts := []string{
		g.pickRarely("S", "MI", "PL", "SG", "L", "B", `"x"`), g.concatRandom(4, "9", "999", "0", "9,9", "9G999"),
		g.pick("", g.pick(".", "D")+g.concatRandom(4, "9", "0")),
	}
	if fill {
		parts = append([]string{g.pickRarely("FM")}, parts...)
	}
	if tail {
		parts = append(parts, g.pickRarely("S", "MI", "PL", "PR", "TH", "th", " L", "%"))
	}
	return joinedConstant(parts...)
}

// Formatting returns a SELECT that formats a value with a template and may parse it again.
func (g *Generator) Formatting() *Node {
	fields := [][]string{dateFields, dateFields, isoFields}[g.r.IntN(3)]
	finite := newLeaf("(" + g.randomFiniteDecimal() + ")")
	switch g.r.IntN(9) {
	case 0:
		return newNode("SELECT to_char(%s, %s)", g.randomLiteral(g.pick("timestamp", "timestamptz", "date")), g.timePicture(fields))
	case 1:
		return newNode("SELECT to_char(%s, %s)", g.randomLiteral(g.pick("interval", "time")), g.timePicture(spanFields))
	case 2, 3:
		p := g.timePicture(fields)
		return newNode("SELECT "+g.pick("to_timestamp", "to_date")+"(to_char(%s, %s), %s)", g.randomLiteral("timestamptz"), p, p)
	case 4:
		return newNode("SELECT to_char(%s, %s)", g.randomLiteral(g.pick("numeric", "int8", "float4", "float8")), g.numberPicture(true, false))
	case 5, 6:
		return newNode("SELECT to_char(%s, %s)", finite, g.numberPicture(true, true))
	case 7:
		p := g.numberPicture(false, true)
		return newNode("SELECT to_number(to_char(%s, %s), %s)", finite, p, p)
	}
	p := g.multiPartConstant(3, func() string {
		return "%" + g.pickRarely("1$", "3$") + g.pickRarely("-") + g.pickRarely("7", "*2$") + g.pick("s", "s", "I", "L", "%") + g.pickRarely(" ")
	})
	return newNode("SELECT format(%s, %s, %s, %s)", p, g.randomLiteral("text"), g.randomConstant("int"), g.randomLiteral(g.pick("bool", "_text", "date")))
}

var units = strings.Fields(`microseconds milliseconds second minute hour day week month quarter year decade century
	millennium epoch dow isodow doy isoyear julian timezone timezone_hour timezone_minute`)

// Dates returns a SELECT that exercises date and time units, time zones and input formats.
func (g *Generator) Dates() *Node {
	unit := newLeaf(quoteLiteral(g.pick(units...)))
	zone := newLeaf(quoteLiteral(g.pick("UTC", "Europe/Berlin", "America/New_York", "Asia/Kolkata", "Australia/Lord_Howe", "PST", "UTC+3")))
	typ := g.pick("date", "time", "timetz", "timestamp", "timestamptz", "interval")
	switch g.r.IntN(7) {
	case 0, 1:
		return newNode("SELECT "+g.pick("extract(%s FROM %s)", "date_part(%s, %s)", "date_trunc(%s, %s)"), unit, g.randomLiteral(typ))
	case 2:
		return newNode("SELECT date_trunc(%s, %s, %s)", unit, g.randomLiteral("timestamptz"), zone)
	case 3:
		return newNode("SELECT %s AT TIME ZONE %s", g.randomLiteral(g.pick("timestamp", "timestamptz")), zone)
	case 4:
		return newNode("SELECT %s::interval "+g.pick("(0)", "(2)", "year", "month", "day to minute", "hour", "second(1)"), g.randomLiteral("interval"))
	case 5:
		return newNode("SELECT %s::interval", joinedConstant(g.pickRarely("@ "), g.pickRarely("1-2 ", "-3 y ", "2 mons ", "1.5 decades "),
			g.pickRarely("3 ", "-4 d ", "+1 week "), g.pick(g.randomTimeOfDay(), "-"+g.randomTimeOfDay(), "5", "7 min", "P1Y2.5DT3H", "2 ms"), g.pickRarely(" ago")))
	}
	day := g.pick(g.randomDate(), "Jan 8, 1999", "8 January 99", "1/8/1999", "13/1/02", "19990108", "1999.008", "J2451187", "08-Jan-1999")
	return newNode("SELECT %s::"+g.pick("date", "timestamp", "timestamptz", "timestamp(1)"), joinedConstant(g.pickRarely("Fri "), day,
		g.pick(" ", " ", "T")+g.pick(g.randomTimeOfDay(), "040506"), g.pickRarely(" AM", " pm"), g.pickRarely("Z", " -8", " +0530", " PST", " Europe/Berlin")))
}

// regexpAtom returns a regular expression that matches one character.
func (g *Generator) regexpAtom() string {
	return g.pick("a", "a", "b", "c", "ä", ".", "[ab]", "[^a]", "[[:alpha:]]", `\d`, `\w`, `\s`, `\W`, "-")
}

func (g *Generator) regexpQuantifier() string {
	return g.pick("", "", "", "*", "+", "?", "{2}", "{1,2}")
}

// regexpBranches returns a greedy part of a regular expression, with alternatives and constraints.
func (g *Generator) regexpBranches(depth int) string {
	switch n := g.r.IntN(9); {
	case n == 0:
		return g.pick("^", "$", `\A`, `\Z`, `\y`)
	case n < 4 && depth > 0:
		return "(?:" + g.regexpBranches(depth-1) + g.pick("", "|") + g.regexpBranches(depth-1) + ")" + g.regexpQuantifier()
	}
	return g.regexpAtom() + g.regexpQuantifier()
}

// regexpCapture returns a part of a regular expression that may be a capture group and may be
// non-greedy.
func (g *Generator) regexpCapture() string {
	s := g.regexpAtom() + g.pick(g.regexpQuantifier(), g.regexpQuantifier(), g.pick("*?", "+?", "??", "{1,3}?"))
	return g.pick(s, "("+s+")")
}

// Matching returns a SELECT that uses a regular expression, SIMILAR TO or LIKE.
func (g *Generator) Matching() *Node {
	pattern := g.multiPartConstant(3, g.regexpCapture)
	if g.r.IntN(2) == 0 {
		pattern = g.multiPartConstant(3, func() string { return g.regexpBranches(1) })
	}
	plain := strings.NewReplacer("'", "")
	if strings.Contains(pattern.String(), `\y`) {
		plain = strings.NewReplacer("'", "", "ä", "a")
	}
	text := g.multiPartConstant(3, func() string { return plain.Replace(g.randomText()) })
	if g.r.IntN(5) == 0 {
		p := g.multiPartConstant(4, func() string { return g.pick("%", "%", "_", "a", "b", "B", "ä", `\%`, "#_", "(a|b)", "[a-c]+", `#"`) })
		return newNode("SELECT "+g.pick("%s LIKE %s", "%s ILIKE %s", "%s LIKE %s ESCAPE '#'", "%s SIMILAR TO %s",
			"substring(%s SIMILAR %s ESCAPE '#')"), text, p)
	}
	flags := g.pickRarely("i", "n", "x", "p", "w", "q")
	call := g.pick("%s ~ %s", "%s !~* %s", "substring(%s FROM %s)", "regexp_match(%s, %s, 'F')", "regexp_matches(%s, %s, 'gF')",
		`regexp_replace(%s, %s, '<\&\1>', 'gF')`, "regexp_replace(%s, %s, '-', 2, 2, 'F')", "regexp_split_to_array(%s, %s, 'F')",
		"regexp_count(%s, %s, 2, 'F')", "regexp_instr(%s, %s, 1, 2, 1, 'F')", "regexp_substr(%s, %s, 2, 1, 'F')")
	return newNode("SELECT "+strings.Replace(call, "F'", flags+"'", 1), text, pattern)
}
