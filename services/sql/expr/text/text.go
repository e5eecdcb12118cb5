package text

import (
	"math/bits"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/compare"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

func concatStrings(c *fn.Ctx, a, b value.Value) (value.Value, error) {
	if err := c.Long(len(a.Str()) + len(b.Str())); err != nil {
		return null, err
	}
	return value.NewText(a.Str() + b.Str()), nil
}

func byteaCat(c *fn.Ctx, a, b value.Value) (value.Value, error) {
	if err := c.Long(len(a.Str()) + len(b.Str())); err != nil {
		return null, err
	}
	return value.NewString(value.Bytea, a.Str()+b.Str()), nil
}

// textAnyCat concatenates text with anything else.
func textAnyCat(c *fn.Ctx, a, b value.Value) (value.Value, error) {
	return concatStrings(c, castToText(c, a), castToText(c, b))
}

// castToText converts v as a cast to text does, which spells a boolean out.
func castToText(c *fn.Ctx, v value.Value) value.Value {
	if v.Kind() == value.Bool {
		return value.NewText(strconv.FormatBool(v.Bool()))
	}
	return value.NewText(c.Plain(v))
}

func isASCII(s string) bool {
	for i := 0; i < len(s); i++ {
		if s[i] >= utf8.RuneSelf {
			return false
		}
	}
	return true
}

func charLength(a value.Value) value.Value { return fn.Int4(utf8.RuneCountInString(a.Str())) }
func bpcharLength(a value.Value) value.Value {
	return fn.Int4(utf8.RuneCountInString(compare.TrimBlanks(a.Str())))
}
func byteLength(a value.Value) value.Value { return fn.Int4(len(a.Str())) }
func bitLength(a value.Value) value.Value  { return fn.Int4(8 * len(a.Str())) }

func upper(a value.Value) value.Value { return value.NewText(strings.Map(unicode.ToUpper, a.Str())) }
func lower(a value.Value) value.Value { return value.NewText(strings.Map(unicode.ToLower, a.Str())) }

func initcap(a value.Value) value.Value {
	inWord := false
	return value.NewText(strings.Map(func(r rune) rune {
		was := inWord
		inWord = unicode.IsLetter(r) || unicode.IsDigit(r)
		if was {
			return unicode.ToLower(r)
		}
		return unicode.ToUpper(r)
	}, a.Str()))
}

// Cut returns the first n characters and the rest.
func Cut(s string, n int) (string, string) {
	if n <= 0 {
		return "", s
	}
	if n >= len(s) {
		return s, ""
	}
	if isASCII(s[:min(len(s), n)]) {
		return s[:n], s[n:]
	}
	i := 0
	for ; n > 0 && i < len(s); n-- {
		_, size := utf8.DecodeRuneInString(s[i:])
		i += size
	}
	return s[:i], s[i:]
}

func lpadBlank(c *fn.Ctx, a, n value.Value) (value.Value, error) {
	return padString(c, a, n, value.NewText(" "), true)
}
func rpadBlank(c *fn.Ctx, a, n value.Value) (value.Value, error) {
	return padString(c, a, n, value.NewText(" "), false)
}
func lpad(c *fn.Ctx, a, n, fill value.Value) (value.Value, error) {
	return padString(c, a, n, fill, true)
}
func rpad(c *fn.Ctx, a, n, fill value.Value) (value.Value, error) {
	return padString(c, a, n, fill, false)
}

func padString(c *fn.Ctx, a, n, fill value.Value, left bool) (value.Value, error) {
	want := max(int(n.Int()), 0)
	s := a.Str()
	have := utf8.RuneCountInString(s)
	if have >= want || fill.Str() == "" {
		s, _ = Cut(s, want)
		return value.NewText(s), nil
	}
	if want > fn.MaxString {
		return null, fn.ErrTooLong()
	}
	width := utf8.RuneCountInString(fill.Str())
	missing := want - have
	if err := c.Long(len(s) + (missing/width+1)*len(fill.Str())); err != nil {
		return null, err
	}
	extra, _ := Cut(fill.Str(), missing%width)
	padding := strings.Repeat(fill.Str(), missing/width) + extra
	if left {
		return value.NewText(padding + s), nil
	}
	return value.NewText(s + padding), nil
}

// trimSide selects the ends of a string to trim.
type trimSide uint8

const (
	trimLeft trimSide = 1 << iota
	trimRight
	trimBoth = trimLeft | trimRight
)

func (t trimSide) trim(s, set string) string {
	if set == "" {
		return s
	}
	if t&trimLeft != 0 {
		s = strings.TrimLeft(s, set)
	}
	if t&trimRight != 0 {
		s = strings.TrimRight(s, set)
	}
	return s
}

func trimBlank(t trimSide) fn.Pure1 {
	return func(a value.Value) value.Value { return value.NewText(t.trim(a.Str(), " ")) }
}

func trimSet(t trimSide) fn.Pure2 {
	return func(a, set value.Value) value.Value { return value.NewText(t.trim(a.Str(), set.Str())) }
}

func trimBytes(t trimSide) fn.Pure2 {
	return func(a, set value.Value) value.Value {
		s := a.Str()
		for t&trimLeft != 0 && s != "" && strings.IndexByte(set.Str(), s[0]) >= 0 {
			s = s[1:]
		}
		for t&trimRight != 0 && s != "" && strings.IndexByte(set.Str(), s[len(s)-1]) >= 0 {
			s = s[:len(s)-1]
		}
		return value.NewString(value.Bytea, s)
	}
}

// SubstringFrom is substring(a from n), of text or bytea.
func SubstringFrom(a, from value.Value) value.Value {
	skip := max(int(from.Int())-1, 0)
	if a.Kind() == value.Bytea {
		return value.NewString(value.Bytea, a.Str()[min(skip, len(a.Str())):])
	}
	_, s := Cut(a.Str(), skip)
	return value.NewText(s)
}

// SubstringFor is substring(a from n for m), of text or bytea.
func SubstringFor(a, from, n value.Value) (value.Value, error) {
	start, length := from.Int(), n.Int()
	if length < 0 {
		return null, dberr.New(dberr.SubstringError, "negative substring length not allowed")
	}
	end := start + length // exclusive, counting from 1
	start = max(start, 1)
	if end <= start {
		return value.NewString(textOrBytea(a), ""), nil
	}
	if a.Kind() == value.Bytea {
		size := int64(len(a.Str()))
		return value.NewString(value.Bytea, a.Str()[min(start-1, size):min(end-1, size)]), nil
	}
	_, s := Cut(a.Str(), int(min(start-1, fn.MaxString)))
	s, _ = Cut(s, int(min(end-start, 1<<31)))
	return value.NewText(s), nil
}

func textOrBytea(a value.Value) value.Kind {
	if a.Kind() == value.Bytea {
		return value.Bytea
	}
	return value.Text
}

func strpos(a, sub value.Value) value.Value {
	i := strings.Index(a.Str(), sub.Str())
	if i < 0 {
		return fn.Int4(0)
	}
	return fn.Int4(utf8.RuneCountInString(a.Str()[:i]) + 1)
}

func bytepos(a, sub value.Value) value.Value {
	return fn.Int4(strings.Index(a.Str(), sub.Str()) + 1)
}

func replace(c *fn.Ctx, a, from, to value.Value) (value.Value, error) {
	if from.Str() == "" {
		return a.As(value.Text), nil
	}
	n := strings.Count(a.Str(), from.Str())
	if err := c.Long(len(a.Str()) + n*(len(to.Str())-len(from.Str()))); err != nil {
		return null, err
	}
	return value.NewText(strings.ReplaceAll(a.Str(), from.Str(), to.Str())), nil
}

func translate(a, from, to value.Value) (value.Value, error) {
	target := []rune(to.Str())
	m := map[rune]rune{}
	i := 0
	for _, r := range from.Str() {
		if _, ok := m[r]; !ok {
			if i < len(target) {
				m[r] = target[i]
			} else {
				m[r] = -1
			}
		}
		i++
	}
	return value.NewText(strings.Map(func(r rune) rune {
		if t, ok := m[r]; ok {
			return t
		}
		return r
	}, a.Str())), nil
}

func splitPart(a, sep, n value.Value) (value.Value, error) {
	i := int(n.Int())
	if i == 0 {
		return null, dberr.New(dberr.InvalidParameterValue, "field position must not be zero")
	}
	var parts []string
	switch {
	case a.Str() == "":
		return value.NewText(""), nil
	case sep.Str() == "":
		parts = []string{a.Str()}
	default:
		parts = strings.Split(a.Str(), sep.Str())
	}
	if i < 0 {
		i += len(parts) + 1
	}
	if i < 1 || i > len(parts) {
		return value.NewText(""), nil
	}
	return value.NewText(parts[i-1]), nil
}

func repeat(c *fn.Ctx, a, n value.Value) (value.Value, error) {
	times := max(int(n.Int()), 0)
	if hi, lo := bits.Mul64(uint64(len(a.Str())), uint64(times)); hi != 0 || lo > fn.MaxString {
		return null, fn.ErrTooLong()
	}
	if err := c.Long(len(a.Str()) * times); err != nil {
		return null, err
	}
	return value.NewText(strings.Repeat(a.Str(), times)), nil
}

func reverse(a value.Value) value.Value {
	s := a.Str()
	out := make([]byte, len(s))
	at := len(s)
	for i := 0; i < len(s); {
		_, n := utf8.DecodeRuneInString(s[i:])
		at -= n
		copy(out[at:], s[i:i+n])
		i += n
	}
	return value.NewText(string(out))
}

func left(a, n value.Value) value.Value {
	k := int(n.Int())
	if k < 0 {
		k += utf8.RuneCountInString(a.Str())
	}
	s, _ := Cut(a.Str(), k)
	return value.NewText(s)
}

func right(a, n value.Value) value.Value {
	k := int(n.Int())
	if k < 0 {
		k = -k
	} else {
		k = utf8.RuneCountInString(a.Str()) - k
	}
	_, s := Cut(a.Str(), k)
	return value.NewText(s)
}

func ascii(a value.Value) value.Value {
	if a.Str() == "" {
		return fn.Int4(0)
	}
	r, _ := utf8.DecodeRuneInString(a.Str())
	return fn.Int4(int(r))
}

func chr(a value.Value) (value.Value, error) {
	n := a.Int()
	if n == 0 {
		return null, dberr.New(dberr.ProgramLimitExceeded, "null character not permitted")
	}
	if n < 0 {
		return null, dberr.New(dberr.InvalidParameterValue, "character number must be positive")
	}
	if n > unicode.MaxRune {
		return null, dberr.New(dberr.ProgramLimitExceeded, "requested character too large for encoding: %d", n)
	}
	if n >= 0xd800 && n < 0xe000 {
		return null, dberr.New(dberr.ProgramLimitExceeded, "requested character not valid for encoding: %d", n)
	}
	return value.NewText(string(rune(n))), nil
}

func startsWith(a, prefix value.Value) bool { return strings.HasPrefix(a.Str(), prefix.Str()) }

// Overlay implements overlay, which replaces n characters of a string, starting at a given
// position. n defaults to the length of the replacement.
func Overlay(c *fn.Ctx, args []value.Value) (value.Value, error) {
	a, repl, from := args[0], args[1], args[2]
	if from.Int() <= 0 {
		return null, dberr.New(dberr.SubstringError, "negative substring length not allowed")
	}
	var n int64
	switch {
	case len(args) > 3:
		n = args[3].Int()
	case a.Kind() == value.Bytea:
		n = int64(len(repl.Str()))
	default:
		n = int64(utf8.RuneCountInString(repl.Str()))
	}
	if from.Int()+n > 1<<31-1 {
		return null, fn.OutOfRange(value.Int4)
	}
	if err := c.Long(len(a.Str()) + len(repl.Str())); err != nil {
		return null, err
	}
	head, err := SubstringFor(a, fn.Int4(1), fn.Int4(int(from.Int())-1))
	if err != nil {
		return null, err
	}
	tail := SubstringFrom(a, fn.Int4(int(from.Int()+n)))
	return value.NewString(textOrBytea(a), head.Str()+repl.Str()+tail.Str()), nil
}

func concat(c *fn.Ctx, args []value.Value) (value.Value, error) {
	var b strings.Builder
	for _, a := range args {
		if !a.IsNull() {
			b.WriteString(c.Text(a))
		}
		if err := c.Long(b.Len()); err != nil {
			return null, err
		}
	}
	return value.NewText(b.String()), nil
}

func concatWS(c *fn.Ctx, args []value.Value) (value.Value, error) {
	if args[0].IsNull() {
		return null, nil
	}
	var b strings.Builder
	first := true
	for _, a := range args[1:] {
		if a.IsNull() {
			continue
		}
		if !first {
			b.WriteString(args[0].Str())
		}
		first = false
		b.WriteString(c.Text(a))
		if err := c.Long(b.Len()); err != nil {
			return null, err
		}
	}
	return value.NewText(b.String()), nil
}
