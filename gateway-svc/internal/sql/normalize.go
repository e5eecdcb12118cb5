package sql

import (
	"strconv"
	"strings"
)

// maxNormalizedTokens is the number of leading tokens that identify a statement. The limit avoids
// lexing long lists of rows a second time.
const maxNormalizedTokens = 4096

// eachNormalizedToken calls f for each token of a text, up to the first lexical error. It reports
// every constant as a tString token, and includes the sign in a number.
func eachNormalizedToken(text string, f func(t token)) {
	l := lexer{text: text}
	var before kind
	var inWebhook, afterSecret bool
	for range maxNormalizedTokens {
		var t token
		l.next(&t)
		operand := before.isColID() || before == tString || before == tParam || before == ')' || before == ']'
		if start := t.start; t.kind == '-' && !operand && classes[l.byteAt(l.pos)]&cDigit != 0 {
			l.next(&t)
			t.start = start
		}
		switch t.kind {
		case tEOF, tError:
			return
		case tInt, tNumeric, tBit, tHex:
			t.kind = tString
		case tIdent:
			if before == kwPassword || afterSecret && before == '=' { // a secret in double quotes or without quotes
				t.kind = tString
			}
			inWebhook = inWebhook || strings.HasPrefix(t.str, "webhook")
		}
		if t.kind != '=' {
			afterSecret = inWebhook && t.kind == tIdent && (strings.HasSuffix(t.str, "secret") || t.str == "webhook_url")
		}
		f(t)
		before = t.kind
	}
}

// Fingerprint returns the FNV-1a hash of a statement's tokens. It is the same, in every process,
// for statements that differ only in constants, parameters, comments, white space and the case of
// keywords and unquoted names.
func Fingerprint(text string) int64 {
	const prime = 1099511628211
	h := uint64(14695981039346656037)
	eachNormalizedToken(text, func(t token) {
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

// Normalize returns a text with its constants replaced by parameters and its comments removed. It
// truncates the result to about limit bytes.
func Normalize(text string, limit int) string {
	last := 0
	eachNormalizedToken(text, func(t token) {
		if t.kind == tParam {
			last = max(last, int(t.num))
		}
	})
	var b strings.Builder
	var done int32
	eachNormalizedToken(text, func(t token) {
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
			b.WriteString(truncateUTF8(text[t.start:t.end], 4*maxName))
		}
	})
	return strings.Trim(b.String(), "; ")
}

// Redact returns the first limit bytes of a text in a form that other users may see. It normalizes
// a text that may contain a password, an API key, or the URL or secret of a webhook.
func Redact(text string, limit int) string {
	text = truncateUTF8(text, limit)
	if lower := strings.ToLower(text); strings.Contains(lower, "password") || strings.Contains(lower, "webhook") || strings.Contains(text, "ndb_") {
		return Normalize(text, limit)
	}
	return text
}

// truncateUTF8 truncates s to at most n bytes, at a character boundary.
func truncateUTF8(s string, n int) string { return strings.ToValidUTF8(s[:min(len(s), n)], "") }
