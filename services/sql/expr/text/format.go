package text

import (
	"strings"
	"unicode/utf8"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// QuoteIdent quotes an identifier if it needs quotes.
func QuoteIdent(s string) string {
	safe := s != "" && !isReserved(s)
	for i := 0; i < len(s) && safe; i++ {
		c := s[i]
		safe = c >= 'a' && c <= 'z' || c == '_' || i > 0 && c >= '0' && c <= '9'
	}
	if safe {
		return s
	}
	return `"` + strings.ReplaceAll(s, `"`, `""`) + `"`
}

func isReserved(s string) bool { return reservedWords[s] }

// QuoteLiteral quotes s as an SQL string literal, with an E prefix if it contains a backslash.
func QuoteLiteral(s string) string {
	q := "'" + strings.ReplaceAll(s, "'", "''") + "'"
	if strings.Contains(s, `\`) {
		return "E" + strings.ReplaceAll(q, `\`, `\\`)
	}
	return q
}

func quoteIdent(a value.Value) value.Value { return value.NewText(QuoteIdent(a.Str())) }

func quoteLiteral(c *fn.Ctx, a value.Value) (value.Value, error) {
	return value.NewText(QuoteLiteral(c.Plain(a))), nil
}

func quoteNullable(c *fn.Ctx, a value.Value) (value.Value, error) {
	if a.IsNull() {
		return value.NewText("NULL"), nil
	}
	return quoteLiteral(c, a)
}

// format implements format(): %[position$][-][width]type with types s, I, L.
func format(c *fn.Ctx, args []value.Value) (value.Value, error) {
	if args[0].IsNull() {
		return null, nil
	}
	f := formatter{c: c, in: args[0].Str(), args: args[1:]}
	if err := f.formatAll(); err != nil {
		return null, err
	}
	return value.NewText(f.out.String()), nil
}

type formatter struct {
	c    *fn.Ctx
	in   string
	i    int
	args []value.Value
	next int
	out  strings.Builder
}

func errFormatEnd() error {
	return dberr.New(dberr.InvalidParameterValue, "unterminated format() type specifier").
		WithHint("For a single \"%%\" use \"%%%%\".")
}

func (f *formatter) formatAll() error {
	for f.i < len(f.in) {
		c := f.in[f.i]
		if c != '%' {
			f.out.WriteByte(c)
			f.i++
			continue
		}
		f.i++
		if f.i >= len(f.in) {
			return errFormatEnd()
		}
		if f.in[f.i] == '%' {
			f.out.WriteByte('%')
			f.i++
			continue
		}
		if err := f.formatSpecifier(); err != nil {
			return err
		}
		if err := f.c.Long(f.out.Len()); err != nil {
			return err
		}
	}
	return nil
}

func (f *formatter) parseNumber() (n int, ok bool, err error) {
	for f.i < len(f.in) && f.in[f.i] >= '0' && f.in[f.i] <= '9' {
		n, ok = n*10+int(f.in[f.i]-'0'), true
		if n > 1<<31-1 {
			return 0, false, dberr.New(dberr.NumericValueOutOfRange, "number is out of range")
		}
		f.i++
	}
	if f.i >= len(f.in) {
		return n, ok, errFormatEnd()
	}
	return n, ok, nil
}

// takeArgument returns argument n, counting from 1, or the next argument if n is 0.
func (f *formatter) takeArgument(n int) (value.Value, error) {
	if n == 0 {
		f.next++
		n = f.next
	} else {
		f.next = n
	}
	if n > len(f.args) {
		return null, dberr.New(dberr.InvalidParameterValue, "too few arguments for format()")
	}
	return f.args[n-1], nil
}

func (f *formatter) formatSpecifier() error {
	n, ok, err := f.parseNumber()
	if err != nil {
		return err
	}
	position, width, minus := 0, 0, false
	if ok && f.in[f.i] == '$' {
		if n == 0 {
			return dberr.New(dberr.InvalidParameterValue, "format specifies argument 0, but arguments are numbered from 1")
		}
		position, ok = n, false
		f.i++
	} else if ok {
		width = n
	}
	if !ok {
		for f.i < len(f.in) && f.in[f.i] == '-' {
			minus = true
			f.i++
		}
		if f.i < len(f.in) && f.in[f.i] == '*' {
			f.i++
			if width, err = f.starWidth(); err != nil {
				return err
			}
		} else if width, _, err = f.parseNumber(); err != nil {
			return err
		}
	}
	if f.i >= len(f.in) {
		return errFormatEnd()
	}
	c := f.in[f.i]
	if c != 's' && c != 'I' && c != 'L' {
		r, _ := utf8.DecodeRuneInString(f.in[f.i:])
		return dberr.New(dberr.InvalidParameterValue, "unrecognized format() type specifier \"%c\"", r).
			WithHint("For a single \"%%\" use \"%%%%\".")
	}
	f.i++
	v, err := f.takeArgument(position)
	if err != nil {
		return err
	}
	return f.writeArgument(c, v, width, minus)
}

func (f *formatter) starWidth() (int, error) {
	n, ok, err := f.parseNumber()
	if err != nil {
		return 0, err
	}
	if ok {
		if f.in[f.i] != '$' {
			return 0, dberr.New(dberr.InvalidParameterValue, "width argument position must be ended by \"$\"")
		}
		if n == 0 {
			return 0, dberr.New(dberr.InvalidParameterValue, "format specifies argument 0, but arguments are numbered from 1")
		}
		f.i++
	}
	v, err := f.takeArgument(n)
	if err != nil || v.IsNull() {
		return 0, err
	}
	w, err := value.Parse(value.Of(value.Int4), f.c.Text(v), nil)
	return int(w.Int()), err
}

func (f *formatter) writeArgument(c byte, v value.Value, width int, minus bool) error {
	var s string
	switch {
	case v.IsNull() && c == 'I':
		return dberr.New(dberr.NullValueNotAllowed, "null values cannot be formatted as an SQL identifier")
	case v.IsNull() && c == 'L':
		s = "NULL"
	case v.IsNull():
	case c == 'I':
		s = QuoteIdent(f.c.Text(v))
	case c == 'L':
		s = QuoteLiteral(f.c.Text(v))
	default:
		s = f.c.Text(v)
	}
	if width < 0 {
		width, minus = -width, true
	}
	blanks := width - utf8.RuneCountInString(s)
	if err := f.c.Long(blanks); err != nil {
		return err
	}
	blanks = max(blanks, 0)
	if minus {
		f.out.WriteString(s + strings.Repeat(" ", blanks))
	} else {
		f.out.WriteString(strings.Repeat(" ", blanks) + s)
	}
	return nil
}

// stringToArray implements string_to_array. A NULL separator splits the string into characters.
// Pieces equal to the third argument become NULL.
func stringToArray(c *fn.Ctx, args []value.Value) (value.Value, error) {
	pieces, err := splitText(c, args)
	if err != nil || args[0].IsNull() {
		return null, err
	}
	return value.NewArray(value.Of(value.Text), pieces), nil
}

func stringToTable(c *fn.Ctx, args []value.Value) (fn.Rows, error) {
	pieces, err := splitText(c, args)
	return &fn.Values{Vals: pieces}, err
}

func splitText(c *fn.Ctx, args []value.Value) ([]value.Value, error) {
	if args[0].IsNull() || args[0].Str() == "" {
		return nil, nil
	}
	s, n := args[0].Str(), 1
	if args[1].IsNull() {
		n = utf8.RuneCountInString(s)
	} else if sep := args[1].Str(); sep != "" {
		n += strings.Count(s, sep)
	}
	if err := c.Room(n); err != nil {
		return nil, err
	}
	var parts []string
	switch {
	case args[1].IsNull():
		for _, r := range s {
			parts = append(parts, string(r))
		}
	case args[1].Str() == "":
		parts = []string{s}
	default:
		parts = strings.Split(s, args[1].Str())
	}
	out := make([]value.Value, len(parts))
	for i, p := range parts {
		if len(args) < 3 || args[2].IsNull() || args[2].Str() != p {
			out[i] = value.NewText(p)
		}
	}
	return out, nil
}

func arrayToString(c *fn.Ctx, args []value.Value) (value.Value, error) {
	if args[0].IsNull() || args[1].IsNull() {
		return null, nil
	}
	var b strings.Builder
	first := true
	for i := range value.ArrayLen(args[0]) {
		v := value.ArrayElem(args[0], i)
		var s string
		switch {
		case !v.IsNull():
			s = c.Text(v)
		case len(args) > 2 && !args[2].IsNull():
			s = args[2].Str()
		default:
			continue
		}
		if !first {
			b.WriteString(args[1].Str())
		}
		first = false
		b.WriteString(s)
		if err := c.Long(b.Len()); err != nil {
			return null, err
		}
	}
	return value.NewText(b.String()), nil
}

// parseIdent splits a qualified name. Quoted parts keep their case, and other parts are converted to
// lower case. If strict is true, text after the name is an error.
func parseIdent(a, strict value.Value) (value.Value, error) {
	s := a.Str()
	bad := func(detail string) error {
		e := dberr.New(dberr.InvalidParameterValue, "string is not a valid identifier: \"%s\"", s)
		if detail != "" {
			e = e.WithDetail("%s", detail)
		}
		return e
	}
	var parts []value.Value
	i := 0
	blanks := func() {
		for i < len(s) && strings.IndexByte(" \t\n\r\f", s[i]) >= 0 {
			i++
		}
	}
	blanks()
	for {
		start := i
		switch {
		case i < len(s) && s[i] == '"':
			var b strings.Builder
			for i++; ; i++ {
				if i >= len(s) {
					return null, bad("String has unclosed double quotes.")
				}
				if s[i] == '"' {
					if i+1 < len(s) && s[i+1] == '"' {
						i++
					} else {
						break
					}
				}
				b.WriteByte(s[i])
			}
			i++
			if b.Len() == 0 {
				return null, bad("Quoted identifier must not be empty.")
			}
			parts = append(parts, value.NewText(b.String()))
		case i < len(s) && (isIdentStart(s[i])):
			for i < len(s) && (isIdentStart(s[i]) || s[i] >= '0' && s[i] <= '9' || s[i] == '$') {
				i++
			}
			parts = append(parts, value.NewText(strings.Map(foldASCII, s[start:i])))
		case len(parts) > 0:
			return null, bad("No valid identifier after \".\".")
		case i < len(s) && s[i] == '.':
			return null, bad("No valid identifier before \".\".")
		default:
			return null, bad("")
		}
		blanks()
		if i < len(s) && s[i] == '.' {
			i++
			blanks()
			continue
		}
		if i < len(s) && strict.IsTrue() {
			return null, bad("")
		}
		return value.NewArray(value.Of(value.Text), parts), nil
	}
}

func isIdentStart(c byte) bool {
	return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c == '_' || c >= 0x80
}

// foldASCII lowercases a letter of an unquoted identifier. Non-ASCII letters are unchanged.
func foldASCII(r rune) rune {
	if 'A' <= r && r <= 'Z' {
		r += 'a' - 'A'
	}
	return r
}
