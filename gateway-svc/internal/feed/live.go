package feed

import (
	"strconv"
	"strings"
	"time"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/tso"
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

// maxLiveAge limits how far a live query can be behind. It is the default of gc_window.
const maxLiveAge = time.Hour

// checkLiveAge fails if a change is too old for a live query at the timestamp now. A client can make up a
// position, and must not get the older history that a change stream keeps without a privilege on that stream.
// The age of the position itself does not matter, because it does not move while the table is idle.
func checkLiveAge(p change.Position, now uint64) error {
	if !IsSnapshot(p) && tso.Time(now).Sub(tso.Time(p.Timestamp())) > maxLiveAge {
		return errLost("A live query cannot return changes that are older than one hour.")
	}
	return nil
}
