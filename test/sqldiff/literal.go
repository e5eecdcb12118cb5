package sqldiff

import (
	"fmt"
	"strings"
)

// literals maps a type's name in pg_type to a function that generates the text of a random value.
var literals = map[string]func(*Generator) string{
	"bool":        oneOf("t", "f"),
	"int2":        integerGenerator("32767", "-32768"),
	"int4":        integerGenerator("2147483647", "-2147483648", "2024", "65536"),
	"int8":        integerGenerator("9223372036854775807", "-9223372036854775808", "4294967296"),
	"float4":      (*Generator).randomDecimal,
	"float8":      (*Generator).randomDecimal,
	"numeric":     (*Generator).randomDecimal,
	"text":        (*Generator).randomText,
	"bpchar":      (*Generator).randomText,
	"bytea":       oneOf("", "abc", "b", `\x00ff10`, `\xc3a4`, `a\\b`),
	"varbit":      oneOf("", "0", "101", "110", "111100001"),
	"bit":         oneOf("0", "101", "110", "111100001"),
	"date":        (*Generator).randomDate,
	"time":        (*Generator).randomTimeOfDay,
	"timetz":      func(g *Generator) string { return g.randomTimeOfDay() + g.pick("+00", "-05", "+05:30", "+14") },
	"timestamp":   (*Generator).randomTimestamp,
	"timestamptz": (*Generator).randomTimestamp,
	"interval":    (*Generator).randomInterval,
	"json":        func(g *Generator) string { return g.randomJSON(2) },
	"jsonb":       func(g *Generator) string { return g.randomJSON(2) },
	"_int4":       oneOf("{}", "{1,2,3}", "{1,NULL,1}", "{{1,2},{3,4}}", "[0:1]={5,6}", "{2}"),
	"_text":       oneOf("{}", "{a}", "{a,b}", "{0}", "{b,-1}", "{a,NULL}", "{{a,1},{b,2}}"),
}

func oneOf(list ...string) func(*Generator) string {
	return func(g *Generator) string { return g.pick(list...) }
}

// integerGenerator returns a generator of small numbers and, occasionally, one of the edge values.
func integerGenerator(edges ...string) func(*Generator) string {
	return func(g *Generator) string {
		if g.r.IntN(12) == 0 {
			return g.pick(edges...)
		}
		return fmt.Sprint(g.r.IntN(8<<g.r.IntN(4)) - 3)
	}
}

func quoteLiteral(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" }

// randomLiteral returns a constant of one of the types in literals.
func (g *Generator) randomLiteral(typ string) *Node {
	if g.r.IntN(40) == 0 {
		return newLeaf(`NULL::"` + typ + `"`)
	}
	return newLeaf(quoteLiteral(literals[typ](g)) + `::"` + typ + `"`)
}

// concatRandom concatenates between one and most random elements of list.
func (g *Generator) concatRandom(most int, list ...string) string {
	var b strings.Builder
	for range 1 + g.r.IntN(most) {
		b.WriteString(g.pick(list...))
	}
	return b.String()
}

func (g *Generator) randomDecimal() string {
	if g.r.IntN(8) == 0 {
		return g.pick("0", "1", "-1", "0.5", "2.5", "NaN", "Infinity", "-Infinity", "1e20", "1e-20", "999.995")
	}
	return g.randomFiniteDecimal()
}

func (g *Generator) randomFiniteDecimal() string {
	digits := func() string { return g.concatRandom(1<<g.r.IntN(5), strings.Split("001234567899", "")...) }
	return g.pick("", "", "-") + digits() + g.pick("", "."+digits())
}

func (g *Generator) randomText() string {
	return g.concatRandom(5, "", "a", "a", "b", "ab", "c", "B", " ", ",", "1", "23", "ä", "€", "%", "_", "'", `"`, "-", "\n")
}

func (g *Generator) randomDate() string {
	if g.r.IntN(6) == 0 {
		return g.pick("2024-02-29", "1999-12-31", "2000-01-01", "2021-01-03", "2024-03-31", "2024-10-27", "2024-03-10",
			"0001-01-01", "0044-03-15 BC", "1582-10-10", "12345-06-07")
	}
	return fmt.Sprintf("%d-%02d-%02d", 1890+g.r.IntN(220), 1+g.r.IntN(12), 1+g.r.IntN(28))
}

func (g *Generator) randomTimeOfDay() string {
	if g.r.IntN(5) == 0 {
		return g.pick("00:00", "12:00", "24:00", "02:30", "23:59:59.999999")
	}
	return fmt.Sprintf("%02d:%02d:%02d", g.r.IntN(24), g.r.IntN(60), g.r.IntN(60)) + g.pick("", ".5", ".012345")
}

func (g *Generator) randomTimestamp() string { return g.randomDate() + " " + g.randomTimeOfDay() }

func (g *Generator) randomInterval() string {
	var s string
	for _, unit := range []string{"years", "months", "weeks", "days", "hours", "minutes"} {
		if g.r.IntN(3) == 0 {
			s += fmt.Sprintf("%d%s %s ", g.r.IntN(60)-15, g.pick("", "", "", ".5", ".31"), unit)
		}
	}
	return s + g.pick("0", "0", "1.25", "-59", "86400") + " seconds"
}

func (g *Generator) randomJSON(depth int) string {
	if depth == 0 || g.r.IntN(4) == 0 {
		return g.pick("null", "true", "1", "1.50", "-2e2", `"a"`, `"b"`, `""`, `"\u00e4\n"`)
	}
	object := g.r.IntN(2) == 0
	items := make([]string, g.r.IntN(4))
	for i := range items {
		if items[i] = g.randomJSON(depth - 1); object {
			items[i] = g.pick(`"a":`, `"b": `, `"ab" :`) + items[i]
		}
	}
	if object {
		return "{" + strings.Join(items, ",") + "}"
	}
	return "[" + strings.Join(items, ", ") + "]"
}
