package document

import (
	"slices"
	"testing"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
)

const tagsIndex = 110

// taggedTable returns a table with an array and an inverted index in the given state.
func taggedTable(t *testing.T, state catalog.State) *Table {
	return newItems(t, func(c *catalog.Collection) {
		c.Columns = c.Columns[:2]
		c.Columns[1].Type = value.ArrayOf(value.Int8)
		c.Indexes = []catalog.Index{{ID: tagsIndex, Method: "gin", State: state, Parts: []catalog.IndexPart{{Column: 2, Type: c.Columns[1].Type}}}}
	})
}

func (m *memory) putTags(t *testing.T, table *Table, tags string) {
	t.Helper()
	array, err := value.Parse(value.ArrayOf(value.Int8), tags, nil)
	if err == nil {
		row := plan.Row{Key: itemKey(1), Tuple: value.AppendTuple(nil, []uint32{1, 2}, []value.Value{value.NewInt(value.Int8, 1), array})}
		_, err = m.run(table, &plan.PointUpsert{Write: plan.Write{Rows: []plan.Row{row}, Overwrite: true}}, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// wantTags checks which tags have an entry, and how many entries the last statement wrote.
func (m *memory) wantTags(t *testing.T, written int, want ...byte) {
	t.Helper()
	var got []byte
	for key, val := range m.vals {
		if mvcc.IndexOf([]byte(key)) != tagsIndex {
			continue
		}
		if m.wrote[key] {
			written--
		}
		if (mvcc.Version{Value: val}).Exists() {
			got = append(got, key[len(key)-len(itemKey(1))-1])
		}
	}
	if slices.Sort(got); !slices.Equal(got, want) || written != 0 {
		t.Errorf("the tags %v have entries, want %v; %d entries too many were written", got, want, -written)
	}
}

func TestUpdateWritesOnlyChangedItems(t *testing.T) {
	m, table := newMemory(), taggedTable(t, catalog.Public)
	m.putTags(t, table, "{3,1,NULL,3,5}")
	m.wantTags(t, 3, 1, 3, 5)
	m.putTags(t, table, "{5,3,2,6}")
	m.wantTags(t, 3, 2, 3, 5, 6)
	m.putTags(t, table, "{}")
	m.wantTags(t, 4)
}

func TestBackfillCompletesARowThatGainedAnItem(t *testing.T) {
	m := newMemory()
	m.putTags(t, taggedTable(t, catalog.DeleteOnly), "{2,3}")
	m.wantTags(t, 0)
	table := taggedTable(t, catalog.Backfilling)
	m.putTags(t, table, "{1,2,3}")
	m.wantTags(t, 1, 1)
	w, err := table.Writer(&plan.BackfillIndex{Index: tagsIndex}, 1, &expr.Ctx{}, 0)
	if err != nil {
		t.Fatal(err)
	}
	clear(m.wrote)
	w.(engine.RowWriter).SetRows([][]byte{mvcc.AppendRow(nil, 1, table.desc.ID, itemKey(1))}, []uint16{0}, nil)
	if err := w.Do(m, 0); err != nil {
		t.Fatal(err)
	}
	m.wantTags(t, 2, 1, 2, 3)
}
