package engines

import (
	"testing"

	"nodedb.internal/gateway-svc/internal/engine"
	"nodedb.internal/services/schema/catalog"
)

// The planner decides by a trait whether to lock rows, and by an interface how. Both must agree.
func TestInterfacesAgreeWithTraits(t *testing.T) {
	for _, e := range all {
		name := e.Name()
		_, scans := e.(engine.Scanner)
		_, locks := e.(engine.Locker)
		_, deletes := e.(engine.Deleter)
		_, selects := e.(engine.Selector)
		if !name.Known() || Of(&catalog.Collection{Engine: name}) != e {
			t.Errorf("engine %s is unknown to the catalog, or registered twice", name)
		}
		if !scans && !name.Has(catalog.Scans) {
			t.Errorf("engine %s has neither a Scanner nor the trait Scans", name)
		}
		if want := scans && name.Has(catalog.RowLocks); locks != want {
			t.Errorf("engine %s implements Locker: %v, want %v", name, locks, want)
		}
		if !deletes && !selects && !name.Has(catalog.RowLocks) {
			t.Errorf("engine %s has no way to delete rows: it needs a Deleter, a Selector or the trait RowLocks", name)
		}
	}
}
