package catalog

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
)

// Changed reports whether the records of a kind may differ between two snapshots. It is fast if one
// snapshot was derived from the other.
func Changed(from, to *Snapshot, kind string) (changed bool) {
	forEachDifference(from.tables[kind], to.tables[kind], func(_ string, old, new any) { changed = changed || !isSameValue(old, new) })
	return changed
}

// ChangesOf is Changes for the records of one kind, in no particular order.
func ChangesOf(from, to *Snapshot, kind string) (changes []Record) {
	forEachDifference(from.tables[kind], to.tables[kind], func(key string, old, new any) {
		if !isSameValue(old, new) {
			changes = append(changes, Record{Kind: kind, Key: key, Value: new})
		}
	})
	return changes
}

// Differences is like Changes, but for snapshots that share no memory. It compares the records by
// content.
func Differences(from, to *Snapshot) []Record {
	return slices.DeleteFunc(Changes(from, to), func(r Record) bool {
		old, _ := json.Marshal(from.Now(&r)) // A record that cannot be encoded differs from any that can.
		new, _ := json.Marshal(r)
		return bytes.Equal(old, new)
	})
}

// Digest returns a hash of all records. If public is true, it hashes them without their secrets.
func (s *Snapshot) Digest(public bool) (string, error) {
	h := sha256.New()
	to := json.NewEncoder(h)
	for _, r := range Changes(nil, s) {
		if public {
			r = r.Public()
		}
		if err := to.Encode(r); err != nil {
			return "", fmt.Errorf("encode catalog record %s: %w", r.Place(), err)
		}
	}
	return fmt.Sprintf("%x", h.Sum(nil)), nil
}
