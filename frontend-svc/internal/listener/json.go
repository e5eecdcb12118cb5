package listener

import (
	"bytes"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"

	"nodedb.internal/services/base/dberr"
)

// CheckSurrogates rejects otherwise valid JSON that contains an unpaired UTF-16 surrogate.
// encoding/json would silently replace it with U+FFFD, so that different keys could become equal.
func CheckSurrogates(text []byte) error {
	unit := func(escape []byte) rune {
		if !bytes.HasPrefix(escape, []byte(`\u`)) {
			return 0
		}
		n, _ := strconv.ParseUint(string(escape[2:6]), 16, 16)
		return rune(n)
	}
	for {
		at := bytes.IndexByte(text, '\\')
		if at < 0 {
			return nil
		}
		switch first := unit(text[at:]); {
		case !utf16.IsSurrogate(first):
			text = text[at+2:]
		case utf16.DecodeRune(first, unit(text[at+6:])) != utf8.RuneError:
			text = text[at+12:]
		default:
			return dberr.New(dberr.InvalidTextRepresentation, "a JSON string contains an unpaired Unicode surrogate")
		}
	}
}
