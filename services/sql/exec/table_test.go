package exec

import (
	"testing"

	"nodedb.internal/services/sql/value"
)

func TestSerialKeysLieNearTheirSlots(t *testing.T) {
	const rows = 3000
	types := []value.Type{value.Of(value.Int8)}
	keys, table := value.NewBatch(types, rows), newTable(types)
	for i := range rows {
		keys.AppendRow([]value.Value{value.NewInt(value.Int8, int64(i))})
		table.add(keys, i)
	}
	steps := 0
	for i, h := range table.hashes {
		steps += (table.findSlot(keys, i, h) - int(h)) & (len(table.slots) - 1)
	}
	if steps > 3*rows {
		t.Errorf("%d keys are found in %d steps, want at most 3 each", rows, steps)
	}
}
