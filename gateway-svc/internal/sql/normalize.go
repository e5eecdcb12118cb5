package sql

import (
	"strconv"
	"strings"
)

// shapeTokens is how many tokens tell statements apart: long lists of rows are not read twice.
const shapeTokens = 4096

// shape calls f with the tokens of a text, as far as it can be read. All constants are
// tString, a number together with its sign.
func shape(text string, f func(t token)) {
	l := lexer{text: text}
	var before kind
	for range shapeTokens {
		var t token
		l.next(&t)
		operand := before.isColID() || before == tString || before == tParam || before == ')' || before == ']'
		if start := t.start; t.kind == '-' && !operand && classes[l.at(l.pos)]&cDigit != 0 {
			l.next(&t)
			t.start = start
		}
		switch t.kind {
		case tEOF, tError:
			return
		case tInt, tNumeric, tBit, tHex:
			t.kind = tString
		case tIdent:
			if before == kwPassword { // in the wrong quotes, or in none
				t.kind = tString
			}
		}
		f(t)
		before = t.kind
	}
}

// Fingerprint is the same, in every process, for statements that differ in constants,
// parameters, comments, blanks and the case of words alone. It is FNV-1a of their tokens.
func Fingerprint(text string) int64 {
	const prime = 1099511628211
	h := uint64(14695981039346656037)
	shape(text, func(t token) {
		switch t.kind {
		case ';':
			return
		case tParam:
			t.kind = tString
		case tIdent, tOp:
			for i := range len(t.str) {
				h = (h ^ uint64(t.str[i])) * prime
			}
		}
		h = (h ^ uint64(t.kind)) * prime
	})
	return int64(h)
}

// Normalize returns about limit bytes of a text at most, with parameters in the places of
// its constants and without comments.
func Normalize(text string, limit int) string {
	last := 0
	shape(text, func(t token) {
		if t.kind == tParam {
			last = max(last, int(t.num))
		}
	})
	var b strings.Builder
	var done int32
	shape(text, func(t token) {
		if b.Len() >= limit {
			return
		}
		if done > 0 && t.start > done {
			b.WriteByte(' ')
		}
		if done = t.end; t.kind == tString {
			last++
			b.WriteString("$" + strconv.Itoa(last))
		} else {
			b.WriteString(clip(text[t.start:t.end], 4*maxName))
		}
	})
	return strings.Trim(b.String(), "; ")
}

// Redact returns the beginning of a text for others to see: normalized, if it may have a password
// or an API key.
func Redact(text string, limit int) string {
	if text = clip(text, limit); strings.Contains(strings.ToLower(text), "password") || strings.Contains(text, "ndb_") {
		return Normalize(text, limit)
	}
	return text
}

// clip returns the whole characters in the first n bytes of s.
func clip(s string, n int) string { return strings.ToValidUTF8(s[:min(len(s), n)], "") }
