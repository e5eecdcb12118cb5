package lineprotocol

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"nodedb.internal/services/sql/series"
	"nodedb.internal/services/sql/value"
)

const (
	maxNameBytes = 63

	measurementEscapes = ", "
	nameEscapes        = ",= "
)

// problem is the reason for rejecting a line. It is formatted only if the client will see it. The
// zero value means that there is no problem.
type problem struct {
	format string
	quoted []byte // the argument of format, if it has one
}

// String returns the reason as text.
func (p problem) String() string {
	if !strings.Contains(p.format, "%") {
		return p.format
	}
	return fmt.Sprintf(p.format, p.quoted)
}

type tag struct{ name, value []byte }

type field struct {
	name  []byte
	kind  fieldKind
	value value.Value
	// column is set by the builder. It is nil if the measurement does not have the name yet.
	column *column
}

// lineResult is what scanLine found.
type lineResult uint8

const (
	blank    lineResult = iota // an empty line or a comment
	point                      // the scanner holds the line's parts
	invalid                    // a syntax error
	unclosed                   // a string that does not end within the text
)

// scanner splits one line into its parts. They refer to the input or to unescaped, and are valid
// until the next line is scanned.
type scanner struct {
	unit, now int64 // nanoseconds

	// key is the measurement and the tags as they were written. Most lines repeat the key of an
	// earlier line, so scanKey splits it only on demand.
	key        []byte
	fields     []field
	time       int64
	hasStrings bool // the line may span several physical lines

	measurement []byte
	tags        []tag

	unescaped []byte
}

// scanLine scans the first line of text, and returns its length with the newline. The text ends
// with a newline or at the end of the input.
func (s *scanner) scanLine(text []byte) (n int, _ lineResult, _ problem) {
	s.fields, s.unescaped, s.hasStrings = s.fields[:0], s.unescaped[:0], false
	at, end := skipSpaces(text, 0), lineEnd(text, 0)
	if atLineEnd(text, at) {
		return end, blank, problem{}
	}
	if text[at] == '#' {
		comment := bytes.TrimSuffix(bytes.TrimSuffix(text[at:end], []byte{'\n'}), []byte{'\r'})
		if slices.ContainsFunc(comment, isControl) {
			return end, invalid, problem{format: "the comment contains a control character"}
		}
		return end, blank, problem{}
	}
	keyEnd := unescapedSpace(text[:end], at)
	if keyEnd < 0 || atLineEnd(text, skipSpaces(text, keyEnd)) {
		return end, invalid, problem{format: "the line has no fields"}
	}
	s.key = text[at:keyEnd]
	at, result, bad := s.scanFields(text, skipSpaces(text, keyEnd))
	if result == point {
		if bad = s.scanTimestamp(text, at); bad.format != "" {
			result = invalid
		}
	}
	if at >= end {
		end = lineEnd(text, at)
	}
	return end, result, bad
}

// scanFields returns the position after the fields, or a position in the line that has the error.
// It continues after an invalid value, so that the contents of later strings are not mistaken for
// lines.
func (s *scanner) scanFields(text []byte, at int) (int, lineResult, problem) {
	result, bad := point, problem{}
	for {
		var f field
		f.name, at = s.scanToken(text, at, nameEscapes)
		switch {
		case len(f.name) == 0:
			return at, invalid, problem{format: "a field name is missing"}
		case at == len(text) || text[at] != '=':
			return at, invalid, problem{`field %.63q is not followed by "="`, f.name}
		case len(s.fields) == MaxColumns:
			return at, invalid, tooManyColumns
		}
		var format string
		if at++; at < len(text) && text[at] == '"' {
			s.hasStrings = true
			quote := closingQuote(text, at+1)
			if quote < 0 {
				return at, unclosed, problem{"the string of field %.63q has no closing quote", f.name}
			}
			if quote+1 < len(text) && !endsValue[text[quote+1]] {
				return at, invalid, problem{"the string of field %.63q has a missing or misplaced quote", f.name}
			}
			format, at = s.parseString(&f, text[at+1:quote]), quote+1
		} else {
			from := at
			for at < len(text) && !endsValue[text[at]] {
				at++
			}
			format = parseValue(&f, text[from:at])
		}
		if format != "" && result == point {
			result, bad = invalid, problem{format, f.name}
		}
		s.fields = append(s.fields, f)
		if at == len(text) || text[at] != ',' {
			return at, result, bad
		}
		at++
	}
}

func (s *scanner) scanTimestamp(text []byte, at int) problem {
	if at = skipSpaces(text, at); atLineEnd(text, at) {
		s.time = s.now
		return problem{}
	}
	digits := bytes.TrimSuffix(text[at:lineEnd(text, at)], []byte{'\n'})
	digits = bytes.TrimRight(bytes.TrimSuffix(digits, []byte{'\r'}), " ")
	t, syntax := parseInteger(digits)
	switch {
	case syntax == malformed:
		return problem{"invalid timestamp %.40q", digits}
	case syntax == outOfRange || t < series.MinTime/s.unit || t > series.MaxTime/s.unit:
		return problem{"timestamp %.40s is outside the years 1677 to 2262; check the precision", digits}
	}
	s.time = t * s.unit
	return problem{}
}

// scanKey splits key into measurement and tags, and sorts the tags by name.
func (s *scanner) scanKey() problem {
	if !utf8.Valid(s.key) {
		return problem{format: "the measurement or a tag is not valid UTF-8"}
	}
	key, at, size := s.key, 0, 0
	s.measurement, at = s.scanToken(key, at, measurementEscapes)
	if len(s.measurement) == 0 {
		return problem{format: "the measurement is missing"}
	}
	if bad := checkName(s.measurement); bad.format != "" {
		return bad
	}
	for s.tags = s.tags[:0]; at < len(key); {
		if key[at] != ',' {
			return problem{"unexpected character %q in the measurement or a tag", key[at : at+1]}
		}
		var t tag
		switch t.name, at = s.scanToken(key, at+1, nameEscapes); {
		case len(t.name) == 0:
			return problem{format: "a tag name is missing"}
		case at == len(key) || key[at] != '=':
			return problem{`tag %.63q is not followed by "="`, t.name}
		case len(t.name) > maxNameBytes:
			return checkName(t.name)
		case len(s.tags) == MaxColumns:
			return tooManyColumns
		}
		if t.value, at = s.scanToken(key, at+1, nameEscapes); len(t.value) == 0 {
			return problem{"tag %q has no value", t.name}
		}
		// The column and the length take at most two bytes each.
		if size += 4 + len(t.value); size > series.MaxTagsBytes {
			return problem{format: "the tag values are longer than 16 KiB"}
		}
		s.tags = append(s.tags, t)
	}
	slices.SortFunc(s.tags, func(a, b tag) int { return bytes.Compare(a.name, b.name) })
	for i := 1; i < len(s.tags); i++ {
		if bytes.Equal(s.tags[i-1].name, s.tags[i].name) {
			return problem{"tag %q is repeated", s.tags[i].name}
		}
	}
	return problem{}
}

var tooManyColumns = problem{format: fmt.Sprintf("the line has more than %d tags and fields", MaxColumns)}

func checkName(name []byte) problem {
	switch {
	case len(name) > maxNameBytes:
		return problem{"the name %.63q... is longer than 63 bytes", name}
	case !utf8.Valid(name):
		return problem{"the name %q is not valid UTF-8", name}
	}
	return problem{}
}

// scanToken returns the unescaped name or tag value at a position, and the position after it. The
// token ends at a control character, or at one of the separators that has no backslash before it.
func (s *scanner) scanToken(text []byte, at int, separators string) ([]byte, int) {
	from := at
	for at < len(text) && !special[text[at]] {
		at++
	}
	if at == len(text) || text[at] != '\\' && (text[at] != '=' || separators == nameEscapes) {
		return text[from:at], at
	}
	first := len(s.unescaped)
	s.unescaped = append(s.unescaped, text[from:at]...)
	for ; at < len(text) && !isControl(text[at]) && strings.IndexByte(separators, text[at]) < 0; at++ {
		if text[at] == '\\' && at+1 < len(text) && strings.IndexByte(separators, text[at+1]) >= 0 {
			at++
		}
		s.unescaped = append(s.unescaped, text[at])
	}
	return s.unescaped[first:], at
}

// special marks the bytes that interrupt a plain token, and endsValue those that end a field value.
var special, endsValue = func() (special, endsValue [256]bool) {
	for c := range special {
		special[c] = isControl(byte(c)) || strings.IndexByte(`,= \`, byte(c)) >= 0
		endsValue[c] = strings.IndexByte(", \r\n", byte(c)) >= 0
	}
	return special, endsValue
}()

func isControl(c byte) bool { return c < ' ' || c == 0x7f }

// unescapedSpace returns the position of the first space from at that has no backslash before it,
// or -1. The byte at at is not a space.
func unescapedSpace(text []byte, at int) int {
	for {
		n := bytes.IndexByte(text[at:], ' ')
		if n < 0 {
			return -1
		}
		if at += n; text[at-1] != '\\' {
			return at
		}
		at++
	}
}

// closingQuote returns the position of the first unescaped quote from at, or -1.
func closingQuote(text []byte, at int) int {
	for ; at < len(text); at++ {
		switch text[at] {
		case '"':
			return at
		case '\\':
			at++
		}
	}
	return -1
}

func skipSpaces(text []byte, at int) int {
	for at < len(text) && text[at] == ' ' {
		at++
	}
	return at
}

// lineEnd returns the position after the next newline, or the end of the text.
func lineEnd(text []byte, at int) int {
	if n := bytes.IndexByte(text[at:], '\n'); n >= 0 {
		return at + n + 1
	}
	return len(text)
}

func atLineEnd(text []byte, at int) bool {
	if at < len(text) && text[at] == '\r' {
		at++
	}
	return at == len(text) || text[at] == '\n'
}
