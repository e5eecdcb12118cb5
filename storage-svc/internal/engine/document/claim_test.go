package document

import (
	"testing"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// For a read below the horizon, a missing unique-key entry proves nothing, because its tombstone
// may have been removed.
func TestKeysFromBelowTheHorizonAreNotClaimed(t *testing.T) {
	table := newItems(t, func(c *catalog.Collection) {
		c.Indexes[0].Unique, c.Indexes[0].Keys, c.Indexes[0].State = true, 200, catalog.Backfilling
	})
	for at, want := range map[uint64]bool{9: false, 10: true} {
		m := newMemory()
		m.horizon = 10
		w, err := m.run(table, &plan.BackfillKeys{At: at, Keys: plan.OwnedKeys{{Index: 101, Key: []byte("k"), To: plan.OwnerOf(1, []byte("r"))}}}, 0)
		if err != nil {
			t.Fatal(err)
		}
		if claimed, again := len(m.vals) > 0, w.Rows != nil; claimed != want || again == want {
			t.Errorf("read at %d: claimed: %v, to be read again: %v", at, claimed, again)
		}
	}
}
