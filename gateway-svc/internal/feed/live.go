package feed

import (
	"strconv"
	"strings"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/change"
)

// LivePosition returns the text of a position in a live query. It includes the query's fingerprint, so
// that any gateway can tell whether the rows that the client has are still the basis of the result.
func LivePosition(sel *physical.ChangeSelection, p change.Position) string {
	return p.String() + "-" + strconv.FormatUint(sel.Fingerprint, 16)
}

// ParseLivePosition parses the output of LivePosition.
func ParseLivePosition(text string) (p change.Position, fingerprint uint64, err error) {
	position, suffix, _ := strings.Cut(text, "-")
	if fingerprint, err = strconv.ParseUint(suffix, 16, 64); err != nil || position == "" {
		return "", 0, dberr.New(dberr.InvalidParameterValue, "invalid position %.64q", text).
			WithHint("Use a position that the same LIVE SELECT has returned.")
	}
	p, err = change.ParsePosition(position)
	return p, fingerprint, err
}
