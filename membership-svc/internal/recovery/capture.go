package recovery

import (
	"maps"
	"slices"

	"nodedb.internal/services/schema/catalog"
)

// checkCapture reports the tables whose changes are needed but are not logged, or are logged where no
// reader finds them. s must not contain uncommitted DDL.
func (r *Report) checkCapture(s *catalog.Snapshot) {
	for _, table := range slices.Sorted(maps.Keys(s.AllCapturedTables())) {
		switch l, c := s.ChangeLogOf(table), s.TableByObject(table); {
		case c == nil && l == nil:
			r.addDangling("the changes of table %d are needed, but neither the table nor its change log exists", table)
		case c != nil && c.Log == 0:
			r.addDangling("the changes of %s %q (%d) are needed, but are not captured", c.Kind(), c.Name, c.ID)
		}
	}
	for _, c := range s.Collections() {
		if l := s.ChangeLogOf(c.Object().ID); c.Log != 0 && (l == nil || l.ID != c.Log || l.Closed()) {
			r.addDangling("%s %q (%d): its change log %d does not exist or is closed", c.Kind(), c.Name, c.ID, c.Log)
		}
	}
}
