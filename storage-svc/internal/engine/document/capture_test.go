package document

import (
	"testing"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/storage-svc/internal/mvcc"
)

const itemsLog catalog.ID = 200

func captured(c *catalog.Collection) { c.Log, c.Indexes = itemsLog, c.Indexes[:1] }

// overwrite writes rows in one statement, and returns the record of the last one, if it has one.
func (m *memory) overwrite(t *testing.T, table *Table, rows ...plan.Row) (change.Body, bool) {
	t.Helper()
	if _, err := m.run(table, &plan.BatchInsert{Write: plan.Write{Rows: rows, Overwrite: true}}, 0); err != nil {
		t.Fatal(err)
	}
	prefix := mvcc.NewChangePrefix(1, itemsLog, 0, table.desc.ID, rows[len(rows)-1].Key)
	if !m.wrote[string(prefix)] {
		return change.Body{}, false
	}
	body, err := change.DecodeBody(mvcc.Version{Value: m.vals[string(prefix)]}.Payload())
	if err != nil {
		t.Fatal(err)
	}
	return body, true
}

func TestClassSaysWhetherAUniqueKeyChanged(t *testing.T) {
	table := newItems(t, captured, func(c *catalog.Collection) { c.Indexes[0].Unique, c.Indexes[0].Keys = true, 300 })
	m := newMemory()
	for _, step := range []struct {
		name string
		rows []plan.Row
		want change.Class
	}{
		{"a new row", []plan.Row{item(1, 1, "a", 1)}, change.Insert},
		{"another column changes", []plan.Row{item(1, 1, "b", 1)}, change.Update},
		{"the key changes", []plan.Row{item(1, 2, "b", 1)}, change.KeyUpdate},
		{"the key changes and changes back", []plan.Row{item(1, 3, "b", 1), item(1, 2, "c", 1)}, change.Update},
		{"the key changes before another column", []plan.Row{item(1, 4, "c", 1), item(1, 4, "d", 1)}, change.KeyUpdate},
		{"the key becomes NULL", []plan.Row{item(1, nil, "d", 1)}, change.KeyUpdate},
		{"the key stays NULL", []plan.Row{item(1, nil, "e", 1)}, change.Update},
	} {
		if got, _ := m.overwrite(t, table, step.rows...); got.Class != step.want {
			t.Errorf("%s: got class %d, want %d", step.name, got.Class, step.want)
		}
	}
}

func TestHashDependsOnlyOnThePartitionKey(t *testing.T) {
	hash := func(id catalog.ID, r plan.Row) uint32 {
		table := newItems(t, captured, func(c *catalog.Collection) { c.ID, c.PrimaryKey, c.PartitionBy = id, []uint32{1, 2}, []uint32{2} })
		body, _ := newMemory().overwrite(t, table, r)
		return body.Hash
	}
	first := hash(100, item(1, 5, "a", 1))
	if got := hash(150, item(2, 5, "b", 1)); got != first {
		t.Errorf("the same partition key has the hashes %x and %x", first, got)
	}
	if got := hash(100, item(1, 6, "a", 1)); got == first {
		t.Errorf("two partition keys have the hash %x", got)
	}
}

func TestRowsOfARewriteAreNotCaptured(t *testing.T) {
	table := newItems(t, captured, func(c *catalog.Collection) { c.Life = catalog.Building })
	if body, ok := newMemory().overwrite(t, table, item(1, 1, "a", 1)); ok {
		t.Errorf("got the record %+v", body)
	}
}

// An update of an uncaptured row allocates only for the row's prefix, tuple and value. Capture adds the
// prefix and the value of the record.
func TestOnlyCapturedWritesAllocateForChanges(t *testing.T) {
	for _, c := range []struct {
		log  catalog.ID
		want float64
	}{{0, 5}, {itemsLog, 7}} {
		table := newItems(t, func(d *catalog.Collection) { d.Log, d.Indexes = c.log, nil })
		m := &sink{memory: *newMemory()}
		m.overwrite(t, table, item(1, 3, "a", 1))
		clear(m.wrote)
		set := []plan.Assign{{Column: 2, Value: constant(1)}}
		op := &plan.PointUpdate{Update: plan.Update{Source: itemSource(nil), Set: set}, Keys: []plan.Key{{VShard: 1, Key: itemKey(1)}}}
		w, err := table.Writer(op, 1, &expr.Ctx{}, 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := testing.AllocsPerRun(100, func() { err = w.Do(m, 0) }); got > c.want || err != nil {
			t.Errorf("with log %d, an update makes %v allocations, want %v: %v", c.log, got, c.want, err)
		}
	}
}
