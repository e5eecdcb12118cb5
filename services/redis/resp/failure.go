package resp

import (
	"cmp"
	"strings"

	"nodedb.internal/services/base/dberr"
)

// Unknown begins the error reply to a command that may have been carried out. No client sends that again by itself.
const Unknown = "UNKNOWN"

// Failure returns the text of the error reply to a command that has failed with err.
func Failure(err error) string {
	e := dberr.From(err)
	info := e.Code.Info()
	word, message, hint := info.RESP, cmp.Or(e.Message, info.Name), cmp.Or(e.Hint, info.Advice)
	switch {
	case info.Safety == dberr.Unknown:
		word = Unknown
	case word == "MOVED": // clients would look for an address in it
		word = "TRYAGAIN"
	case word == "OK":
		word = "ERR"
	}
	if hint == "" || e.Code == dberr.ProtocolViolation {
		return word + " " + message
	}
	return word + " " + strings.TrimSuffix(message, ".") + ". " + hint
}
