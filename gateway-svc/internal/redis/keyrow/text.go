// Package keyrow makes rows of the keys of a keyspace, and keys of rows.
//
// A row has catalog.KeyspaceColumns; a key is a name and a dump (see package object). Nothing that a
// client can find out about a key is lost on the way there and back, but for the order of a hash's
// fields and of a set's members. docs/reference/sql.md has the forms of items.
package keyrow

import (
	"encoding/hex"
	"strings"
	"unicode/utf8"

	"nodedb.internal/services/base/dberr"
)

const hexPrefix = `\x`

func plain(s string) bool {
	return !strings.HasPrefix(s, hexPrefix) && strings.IndexByte(s, 0) < 0 && utf8.ValidString(s)
}

// Text returns bytes as text: as they are, if they can be and do not begin with \x, else \x and hex.
func Text(bytes string) string {
	if plain(bytes) {
		return bytes
	}
	return hexPrefix + hex.EncodeToString([]byte(bytes))
}

// Bytes returns what a text is the Text of. No bytes have two texts, so that texts are equal where
// bytes are.
func Bytes(text string) (string, error) {
	digits, coded := strings.CutPrefix(text, hexPrefix)
	if !coded {
		return text, nil
	}
	b, err := hex.DecodeString(digits)
	if err != nil || Text(string(b)) != text {
		return "", dberr.New(dberr.InvalidTextRepresentation, "invalid bytes for a keyspace: \"%.64s\"", text).
			WithHint(`\x and lower-case hex stand for bytes that are no UTF-8, have a zero byte or begin with \x, and for no others.`)
	}
	return string(b), nil
}
