package regexp

import (
	"strings"
	"unicode/utf8"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/expr/text"
	"nodedb.internal/services/sql/value"
)

// patternOf compiles the pattern in args[1] with the flags in args[f], if present. If single is not
// empty, it names a function that rejects the flag g.
func patternOf(args []value.Value, f int, single string) (*pattern, Flags, error) {
	var flags Flags
	if f < len(args) {
		var err error
		if flags, err = parseRegexFlags(args[f].Str()); err != nil {
			return nil, flags, err
		}
	}
	if flags.global && single != "" {
		err := dberr.New(dberr.InvalidParameterValue, "%s() does not support the \"global\" option", single)
		if single == "regexp_match" {
			err = err.WithHint("Use the regexp_matches function instead.")
		}
		return nil, flags, err
	}
	re, err := Compile(args[1].Str(), flags)
	return re, flags, err
}

// substringRegex implements substring(s from pattern). It returns the first group, or the whole
// match if the pattern has no groups.
func substringRegex(_ *fn.Ctx, a, p value.Value) (value.Value, error) {
	re, err := Compile(p.Str(), Flags{})
	if err != nil {
		return null, err
	}
	m := re.findFirst(a.Str())
	if m == nil {
		return null, nil
	}
	g := 0
	if len(m) > 2 {
		g = 2
	}
	if m[g] < 0 {
		return null, nil
	}
	return value.NewText(a.Str()[m[g]:m[g+1]]), nil
}

// similarPattern translates a SIMILAR TO pattern into a regular expression. Two separators, each
// the escape character followed by a double quote, split the pattern into the three parts that
// substring(s similar p escape e) uses.
func similarPattern(p, esc string, hasEsc bool) (string, error) {
	if !hasEsc {
		esc = `\`
	} else if utf8.RuneCountInString(esc) > 1 {
		return "", dberr.New(dberr.InvalidEscapeSequence, "invalid escape string").
			WithHint("Escape string must be empty or one character.")
	}
	var b strings.Builder
	b.WriteString("^(?:")
	separators := 0
	var class similarClass
	for i := 0; i < len(p); {
		_, n := utf8.DecodeRuneInString(p[i:])
		c := p[i : i+n]
		i += n
		if esc != "" && c == esc {
			if i >= len(p) {
				break // a trailing escape character is ignored
			}
			_, n = utf8.DecodeRuneInString(p[i:])
			next := p[i : i+n]
			i += n
			if next == `"` && class.depth == 0 {
				switch separators {
				case 0:
					b.WriteString("){1,1}?(")
				case 1:
					b.WriteString("){1,1}(?:")
				default:
					return "", dberr.New(dberr.InvalidUseOfEscapeCharacter, "SQL regular expression may not contain more than two escape-double-quote separators")
				}
				separators++
				continue
			}
			b.WriteString(`\` + next)
			class.start = false
			continue
		}
		switch {
		case class.depth > 0:
			if c == `\` {
				b.WriteString(`\`)
			}
			b.WriteString(c)
			class.trackChar(c)
		case c == "[":
			b.WriteString(c)
			class = similarClass{depth: 1, start: true}
		case c == "%":
			b.WriteString(".*")
		case c == "_":
			b.WriteString(".")
		case c == "(":
			b.WriteString("(?:")
		case c == `\` || c == "." || c == "^" || c == "$":
			b.WriteString(`\` + c)
		default:
			b.WriteString(c)
		}
	}
	b.WriteString(")$")
	return b.String(), nil
}

// similarClass tracks the brackets of a character class, within which % and _ are literal. A ] at
// the start of the class, or after a leading ^, is also literal.
type similarClass struct {
	depth        int
	start, caret bool
}

func (k *similarClass) trackChar(c string) {
	switch {
	case c == "[":
		k.depth++
	case c == "]" && !k.start:
		k.depth--
	}
	k.start = k.start && c == "^" && !k.caret
	k.caret = k.caret || k.start
}

func similarTo(p value.Value) (value.Value, error) {
	s, err := similarPattern(p.Str(), "", false)
	return value.NewText(s), err
}

func similarToEscape(p, e value.Value) (value.Value, error) {
	s, err := similarPattern(p.Str(), e.Str(), true)
	return value.NewText(s), err
}

// similarEscape implements the older function similar_escape, in which a NULL escape means
// backslash.
func similarEscape(_ *fn.Ctx, p, e value.Value) (value.Value, error) {
	if p.IsNull() {
		return null, nil
	}
	s, err := similarPattern(p.Str(), e.Str(), !e.IsNull())
	return value.NewText(s), err
}

func substringSimilar(c *fn.Ctx, a, p, e value.Value) (value.Value, error) {
	s, err := similarPattern(p.Str(), e.Str(), true)
	if err != nil {
		return null, err
	}
	return substringRegex(c, a, value.NewText(s))
}

// expandReplacement writes the replacement for one match: \1 to \9 are groups,
// \& the match, \\ a backslash.
func expandReplacement(b *strings.Builder, repl, s string, m []int) {
	for i := 0; i < len(repl); i++ {
		c := repl[i]
		if c != '\\' || i+1 == len(repl) {
			b.WriteByte(c)
			continue
		}
		i++
		switch c := repl[i]; {
		case c >= '1' && c <= '9':
			if g := 2 * int(c-'0'); g < len(m) && m[g] >= 0 {
				b.WriteString(s[m[g]:m[g+1]])
			}
		case c == '&':
			b.WriteString(s[m[0]:m[1]])
		case c == '\\':
			b.WriteByte('\\')
		default:
			b.WriteByte('\\')
			b.WriteByte(c)
		}
	}
}

// replaceRegex replaces the nth match, or all matches if n is 0. The search starts after skip
// bytes.
func replaceRegex(c *fn.Ctx, re *pattern, s, repl string, skip, n int) (value.Value, error) {
	limit := n
	if n == 0 {
		limit = -1
	}
	var b strings.Builder
	end := 0
	all, err := re.findAll(c, s, skip, limit)
	if err != nil {
		return null, err
	}
	for i, m := range all {
		if n > 0 && i != n-1 {
			continue
		}
		b.WriteString(s[end:m[0]])
		expandReplacement(&b, repl, s, m)
		end = m[1]
		if err := c.Long(b.Len()); err != nil {
			return null, err
		}
	}
	b.WriteString(s[end:])
	return value.NewText(b.String()), nil
}

func regexpReplace(c *fn.Ctx, args []value.Value) (value.Value, error) {
	if len(args) > 3 && args[3].Str() != "" && args[3].Str()[0] >= '0' && args[3].Str()[0] <= '9' {
		return null, dberr.New(dberr.InvalidParameterValue, "invalid regular expression option: \"%s\"", args[3].Str()[:1]).
			WithHint("If you meant to use regexp_replace() with a start parameter, cast the fourth argument to integer explicitly.")
	}
	re, f, err := patternOf(args, 3, "")
	if err != nil {
		return null, err
	}
	n := 1
	if f.global {
		n = 0
	}
	return replaceRegex(c, re, args[0].Str(), args[2].Str(), 0, n)
}

func errRegexArg(name string, n int64) error {
	return dberr.New(dberr.InvalidParameterValue, "invalid value for parameter \"%s\": %d", name, n)
}

// startByte returns the byte offset of the 1-based character position n in s. It returns -1 if the
// position is past the end, where nothing can match.
func startByte(s string, n value.Value) (int, error) {
	if n.Int() < 1 {
		return 0, errRegexArg("start", n.Int())
	}
	if n.Int()-1 > int64(utf8.RuneCountInString(s)) {
		return -1, nil
	}
	head, _ := text.Cut(s, int(n.Int())-1)
	return len(head), nil
}

func regexpReplaceFrom(c *fn.Ctx, args []value.Value) (value.Value, error) {
	skip, err := startByte(args[0].Str(), args[3])
	if err != nil {
		return null, err
	}
	n := 1
	if len(args) > 4 {
		if n = int(args[4].Int()); n < 0 {
			return null, errRegexArg("n", args[4].Int())
		}
	}
	re, f, err := patternOf(args, 5, "")
	if err != nil {
		return null, err
	}
	if len(args) == 4 && f.global {
		n = 0
	}
	if skip < 0 {
		return args[0], nil
	}
	return replaceRegex(c, re, args[0].Str(), args[2].Str(), skip, n)
}

// groupsToArray returns the groups of a match as text[], or the whole match if the pattern has no groups.
func groupsToArray(s string, m []int) value.Value {
	if len(m) > 2 {
		m = m[2:]
	}
	var out []value.Value
	for i := 0; i < len(m); i += 2 {
		if m[i] < 0 {
			out = append(out, null)
		} else {
			out = append(out, value.NewText(s[m[i]:m[i+1]]))
		}
	}
	return value.NewArray(value.Of(value.Text), out)
}

func regexpMatch(_ *fn.Ctx, args []value.Value) (value.Value, error) {
	re, _, err := patternOf(args, 2, "regexp_match")
	if err != nil {
		return null, err
	}
	m := re.findFirst(args[0].Str())
	if m == nil {
		return null, nil
	}
	return groupsToArray(args[0].Str(), m), nil
}

func regexpMatches(c *fn.Ctx, args []value.Value) (fn.Rows, error) {
	re, f, err := patternOf(args, 2, "")
	if err != nil {
		return nil, err
	}
	n := 1
	if f.global {
		n = -1
	}
	var out []value.Value
	all, err := re.findAll(c, args[0].Str(), 0, n)
	if err != nil {
		return nil, err
	}
	for _, m := range all {
		out = append(out, groupsToArray(args[0].Str(), m))
	}
	return &fn.Values{Vals: out}, nil
}

func splitRegex(c *fn.Ctx, args []value.Value, name string) ([]value.Value, error) {
	re, _, err := patternOf(args, 2, name)
	if err != nil {
		return nil, err
	}
	s := args[0].Str()
	var out []value.Value
	end := 0
	all, err := re.findAll(c, s, 0, -1)
	if err != nil {
		return nil, err
	}
	for _, m := range all {
		// An empty match at either end, or directly after another match, does not split.
		if m[0] == m[1] && (m[0] == 0 || m[0] == len(s) || m[0] == end) {
			continue
		}
		out = append(out, value.NewText(s[end:m[0]]))
		end = m[1]
	}
	return append(out, value.NewText(s[end:])), nil
}

func regexpSplit(c *fn.Ctx, args []value.Value) (value.Value, error) {
	out, err := splitRegex(c, args, "regexp_split_to_array")
	return value.NewArray(value.Of(value.Text), out), err
}

func regexpSplitRows(c *fn.Ctx, args []value.Value) (fn.Rows, error) {
	out, err := splitRegex(c, args, "regexp_split_to_table")
	return &fn.Values{Vals: out}, err
}

func regexpLike(_ *fn.Ctx, args []value.Value) (value.Value, error) {
	re, _, err := patternOf(args, 2, "regexp_like")
	if err != nil {
		return null, err
	}
	return value.NewBool(re.MatchString(args[0].Str())), nil
}

func regexpCount(c *fn.Ctx, args []value.Value) (value.Value, error) {
	skip := 0
	if len(args) > 2 {
		var err error
		if skip, err = startByte(args[0].Str(), args[2]); err != nil {
			return null, err
		}
	}
	re, _, err := patternOf(args, 3, "regexp_count")
	if err != nil {
		return null, err
	}
	if skip < 0 {
		return fn.Int4(0), nil
	}
	all, err := re.findAll(c, args[0].Str(), skip, -1)
	return fn.Int4(len(all)), err
}

// nthMatch finds the nth match at or after the start character. Group 0 is the whole match.
func nthMatch(c *fn.Ctx, args []value.Value, name string, flagAt, groupAt int) (s string, from, to int, err error) {
	s = args[0].Str()
	skip, n, group := 0, 1, 0
	if len(args) > 2 {
		if skip, err = startByte(s, args[2]); err != nil {
			return "", 0, 0, err
		}
	}
	if len(args) > 3 {
		if n = int(args[3].Int()); n < 1 {
			return "", 0, 0, errRegexArg("n", args[3].Int())
		}
	}
	if len(args) > groupAt {
		if group = int(args[groupAt].Int()); group < 0 {
			return "", 0, 0, errRegexArg("subexpr", args[groupAt].Int())
		}
	}
	re, _, err := patternOf(args, flagAt, name)
	if err != nil {
		return "", 0, 0, err
	}
	if skip < 0 {
		return s, -1, -1, nil
	}
	all, err := re.findAll(c, s, skip, n)
	if err != nil {
		return "", 0, 0, err
	}
	if group == 1 && re.NumSubexp() == 0 {
		group = 0 // without groups, group 1 is the whole match
	}
	if len(all) < n || 2*group >= len(all[n-1]) || all[n-1][2*group] < 0 {
		return s, -1, -1, nil
	}
	m := all[n-1]
	return s, m[2*group], m[2*group+1], nil
}

func regexpInstr(c *fn.Ctx, args []value.Value) (value.Value, error) {
	end := false
	if len(args) > 4 {
		if e := args[4].Int(); e != 0 && e != 1 {
			return null, errRegexArg("endoption", e)
		}
		end = args[4].Int() == 1
	}
	s, from, to, err := nthMatch(c, args, "regexp_instr", 5, 6)
	if err != nil || from < 0 {
		return fn.Int4(0), err
	}
	if end {
		from = to
	}
	return fn.Int4(utf8.RuneCountInString(s[:from]) + 1), nil
}

func regexpSubstr(c *fn.Ctx, args []value.Value) (value.Value, error) {
	s, from, to, err := nthMatch(c, args, "regexp_substr", 4, 5)
	if err != nil || from < 0 {
		return null, err
	}
	return value.NewText(s[from:to]), nil
}
