package document

import (
	"testing"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
)

// sink is a Tx that discards all writes.
type sink struct{ memory }

func (s *sink) Put([]byte, []byte) {}

// BenchmarkUpdate measures the update of one row, without locking and logging. The update changes
// v, and with it the entries of some indexes.
func BenchmarkUpdate(b *testing.B) {
	for _, c := range []struct {
		name    string
		indexes func(*catalog.Collection)
	}{
		{"without indexes", func(c *catalog.Collection) { c.Indexes = nil }},
		{"columns", func(c *catalog.Collection) { c.Indexes = c.Indexes[:2] }},
		{"expressions", func(c *catalog.Collection) { c.Indexes = c.Indexes[2:4] }},
	} {
		b.Run(c.name, func(b *testing.B) {
			table := newItems(b, c.indexes)
			m := &sink{memory: *newMemory()}
			if _, err := m.memory.run(table, &plan.PointInsert{Write: plan.Write{Rows: []plan.Row{item(1, 3, "some text", 1)}}}, 0); err != nil {
				b.Fatal(err)
			}
			clear(m.wrote)
			set := []plan.Assign{{Column: 2, Value: call("+", column(1, int8Type), constant(1))}}
			op := &plan.PointUpdate{Update: plan.Update{Source: itemSource(nil), Set: set}, Keys: []plan.Key{{VShard: 1, Key: itemKey(1)}}}
			w, err := table.Writer(op, 1, &expr.Ctx{}, 0)
			if err != nil {
				b.Fatal(err)
			}
			b.ReportAllocs()
			for b.Loop() {
				if err := w.Do(m, 0); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
