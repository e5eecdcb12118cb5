package audit

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"nodedb.internal/services/base/dberr"
)

// Head identifies an entry and, through its hash, all earlier entries. The zero Head stands for an
// empty log.
type Head struct {
	Number uint64
	Hash   string
}

// String returns NUMBER:HASH.
func (h Head) String() string { return fmt.Sprintf("%d:%s", h.Number, h.Hash) }

// ParseHead decodes the output of String.
func ParseHead(s string) (Head, error) {
	number, hash, _ := strings.Cut(s, ":")
	n, err := strconv.ParseUint(number, 10, 64)
	if b, herr := hex.DecodeString(hash); err != nil || herr != nil || (n > 0) != (len(b) == sha256.Size) {
		return Head{}, fmt.Errorf("%.80q is not a valid audit log head: want NUMBER:HASH", s)
	}
	return Head{n, strings.ToLower(hash)}, nil
}

// Verify checks a complete log, given with the oldest entry first, and checks that it extends an
// earlier head. It returns the current head. An inconsistency is reported as DataCorrupted.
func Verify(log []*Entry, earlier Head) (Head, error) {
	var head Head
	for i, e := range log {
		switch {
		case i > 0 && e.Number > head.Number+1:
			return head, brokenLogError("entry %d was removed", head.Number+1)
		case e.Text == "" && e.Hash == "":
			return head, brokenLogError("entry %d was removed", e.Number)
		case e.Hash != e.Sum():
			return head, brokenLogError("entry %d was changed or inserted: it does not match its hash", e.Number)
		case i > 0 && (e.Number <= head.Number || e.Previous != head.Hash):
			return head, brokenLogError("entry %d does not follow entry %d: one of them was changed or inserted", e.Number, head.Number)
		case e.Number == earlier.Number && e.Hash != earlier.Hash, e.Number == earlier.Number+1 && e.Previous != earlier.Hash:
			return head, brokenLogError("the entries up to %d do not match the given head", earlier.Number)
		}
		head = Head{e.Number, e.Hash}
	}
	if head.Number < earlier.Number {
		return head, brokenLogError("entries %d to %d were removed", head.Number+1, earlier.Number)
	}
	if len(log) == 0 {
		return head, nil
	}
	switch oldest, first := log[0].Number, log[len(log)-1].First; {
	case oldest > first:
		return head, brokenLogError("entries %d to %d were removed", first, oldest-1)
	case oldest < first:
		return head, brokenLogError("entry %d was inserted: the log begins at %d", oldest, first)
	case earlier.Number > 0 && earlier.Number+1 < oldest:
		return head, dberr.New(dberr.ObjectNotInPrerequisiteState, "the audit log is intact, but begins at entry %d: it cannot be compared with the head at %d", oldest, earlier.Number).
			WithHint("Verify more often, or keep more entries: AUDIT KEEP.")
	}
	return head, nil
}

func brokenLogError(format string, args ...any) error {
	return dberr.New(dberr.DataCorrupted, "the audit log is broken: "+format, args...)
}
