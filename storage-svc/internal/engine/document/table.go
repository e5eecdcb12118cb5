package document

import (
	"fmt"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
)

// Table is a compiled descriptor. It describes the columns of rows and how their index entries are
// computed. It is immutable.
type Table struct {
	desc    *catalog.Collection
	ids     []uint32 // IDs of all columns, ascending
	types   []value.Type
	missing []value.Value // the values of columns that a stored row lacks
	nulls   []uint32      // columns with a Missing value, whose NULLs are stored explicitly
	indexes []*index.Index
	keys    []referable
	opaque  error // see NewTable

	entryLayouts []entryLayout
}

// NewTable compiles a descriptor. An engine whose values are not always tuples passes opaque.
// Reading such a value as a row then returns that error instead of reporting corruption, and the
// table's statistics have no columns.
func NewTable(c *catalog.Collection, opaque error) (*Table, error) {
	t := &Table{desc: c, opaque: opaque}
	for i := range c.Columns {
		col := &c.Columns[i]
		t.ids = append(t.ids, col.ID)
		t.types = append(t.types, col.Type)
		m := value.Value{}
		if col.Missing != nil {
			one := []value.Value{{}}
			if err := value.DecodeTuple(col.Missing, []uint32{1}, []value.Type{col.Type}, one); err != nil {
				return nil, fmt.Errorf("default of column %q: %w", col.Name, err)
			}
			m = one[0]
			t.nulls = append(t.nulls, col.ID)
		}
		t.missing = append(t.missing, m)
	}
	for i := range c.Indexes {
		x, err := index.New(c, &c.Indexes[i])
		if err != nil {
			return nil, fmt.Errorf("index %q: %w", c.Indexes[i].Name, err)
		}
		t.indexes = append(t.indexes, x)
		t.addEntryLayout(x.Desc)
		if columns := x.Desc.Referable(); columns != nil {
			t.keys = append(t.keys, referable{x.Desc, columns})
		}
	}
	return t, nil
}

// Desc returns the descriptor.
func (t *Table) Desc() *catalog.Collection { return t.desc }

// Query always fails, because this engine has no engine-specific reads.
func (t *Table) Query(op plan.Op, _ uint32, _ int64) (engine.Query, error) {
	return nil, dberr.New(dberr.Internal, "operation %T is not a query", op)
}

// columnPosition returns the index of a column in ids, or -1 if there is no such column.
func (t *Table) columnPosition(id uint32) int {
	for i, have := range t.ids {
		if have == id {
			return i
		}
	}
	return -1
}

// decode appends the values of all columns of a row to dst[:0].
func (t *Table) decode(dst []value.Value, tuple []byte) ([]value.Value, error) {
	dst = append(dst[:0], t.missing...)
	return dst, t.errUnreadableRow(value.DecodeTuple(tuple, t.ids, t.types, dst))
}

// errUnreadableRow returns the error to report for a row that cannot be decoded.
func (t *Table) errUnreadableRow(err error) error {
	if err != nil && t.opaque != nil {
		return t.opaque
	}
	return err
}

// encode encodes a row as a tuple.
func (t *Table) encode(vals []value.Value) []byte {
	if len(t.nulls) == 0 {
		return value.AppendTuple(nil, t.ids, vals)
	}
	return value.AppendTupleNulls(nil, t.ids, vals, t.nulls...)
}

// inUse rejects a lookup through an index that does not cover all rows.
func (t *Table) inUse(id catalog.ID) error {
	if x := t.desc.Index(id); x == nil || x.State != catalog.Public {
		return dberr.New(dberr.SchemaChanged, "index %d is not in use", id)
	}
	return nil
}

// index returns the index with this ID, or nil if writes do not maintain it.
func (t *Table) index(id catalog.ID) *index.Index {
	for _, x := range t.indexes {
		if x.Desc.ID == id {
			return x
		}
	}
	return nil
}
