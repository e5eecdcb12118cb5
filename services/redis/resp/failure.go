package resp

import (
	"cmp"
	"strings"

	"nodedb.internal/services/base/dberr"
)

// Unknown is the error prefix for a command that may or may not have been executed. No client
// library retries it automatically.
const Unknown = "UNKNOWN"

// Failure returns the text of the error reply to a command that has failed with err.
func Failure(err error) string {
	e := dberr.From(err)
	info := e.Code.Info()
	word, message, hint := info.RESP, cmp.Or(e.Message, info.Name), cmp.Or(e.Hint, info.Advice)
	switch {
	case info.Safety == dberr.Unknown:
		word = Unknown
	case word == "MOVED": // clients would expect an address after MOVED
		word = "TRYAGAIN"
	case word == "OK":
		word = "ERR"
	}
	if hint == "" || e.Code == dberr.ProtocolViolation {
		return word + " " + message
	}
	return word + " " + strings.TrimSuffix(message, ".") + ". " + hint
}
