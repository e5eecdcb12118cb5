// Package keyrow converts between the keys of a keyspace and SQL rows.
//
// A row has the columns catalog.KeyspaceColumns, and a key consists of a name and a dump (see
// package object). A round trip preserves everything that a client can observe, except the order of
// a hash's fields and of a set's members. docs/reference/sql.md describes the JSON format of the
// items column.
package keyrow

import (
	"encoding/hex"
	"strings"
	"unicode/utf8"

	"nodedb.internal/services/base/dberr"
)

const hexPrefix = `\x`

func isPlainText(s string) bool {
	return !strings.HasPrefix(s, hexPrefix) && strings.IndexByte(s, 0) < 0 && utf8.ValidString(s)
}

// Text returns the text form of a byte string. Valid text that does not start with \x is returned
// unchanged. Anything else is written as \x followed by hex digits.
func Text(bytes string) string {
	if isPlainText(bytes) {
		return bytes
	}
	return hexPrefix + hex.EncodeToString([]byte(bytes))
}

// Bytes is the inverse of Text. Each byte string has exactly one text form, so texts are equal
// exactly when their bytes are.
func Bytes(text string) (string, error) {
	digits, coded := strings.CutPrefix(text, hexPrefix)
	if !coded {
		return text, nil
	}
	b, err := hex.DecodeString(digits)
	if err != nil || Text(string(b)) != text {
		return "", dberr.New(dberr.InvalidTextRepresentation, "invalid bytes for a keyspace: \"%.64s\"", text).
			WithHint(`Use \x with lower-case hex only for bytes that are not valid UTF-8, contain a zero byte or begin with \x.`)
	}
	return string(b), nil
}
