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

// Table is a descriptor made ready: which columns rows have, and how their index
// entries come about. It is immutable.
type Table struct {
	desc    *catalog.Collection
	ids     []uint32 // of all columns, ascending
	types   []value.Type
	missing []value.Value // what absent columns are
	nulls   []uint32      // columns whose NULLs are written down: those with a Missing value
	indexes []*index.Index
	keys    []referable
	opaque  error // see NewTable
}

// NewTable compiles a descriptor. An engine whose values need not be tuples gives opaque: the error of
// meeting such a value as a row, which is no damage then. Its statistics know no columns.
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
		if columns := x.Desc.Referable(); columns != nil {
			t.keys = append(t.keys, referable{x.Desc, columns})
		}
	}
	return t, nil
}

// Desc returns the descriptor.
func (t *Table) Desc() *catalog.Collection { return t.desc }

// Query refuses: all reads of this engine are of rows.
func (t *Table) Query(op plan.Op, _ uint32, _ int64) (engine.Query, error) {
	return nil, dberr.New(dberr.Internal, "operation %T is no query", op)
}

// position returns where a column stands in ids, -1 if it is not there.
func (t *Table) position(id uint32) int {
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
	return dst, t.unreadable(value.DecodeTuple(tuple, t.ids, t.types, dst))
}

// unreadable returns the error of decoding a row.
func (t *Table) unreadable(err error) error {
	if err != nil && t.opaque != nil {
		return t.opaque
	}
	return err
}

// encode makes the tuple of a row.
func (t *Table) encode(vals []value.Value) []byte {
	if len(t.nulls) == 0 {
		return value.AppendTuple(nil, t.ids, vals)
	}
	return value.AppendTupleNulls(nil, t.ids, vals, t.nulls...)
}

// inUse refuses to find rows by an index that does not have all of them.
func (t *Table) inUse(id catalog.ID) error {
	if x := t.desc.Index(id); x == nil || x.State != catalog.Public {
		return dberr.New(dberr.SchemaChanged, "index %d is not in use", id)
	}
	return nil
}

// index returns the index of that ID, nil if writes need not know it.
func (t *Table) index(id catalog.ID) *index.Index {
	for _, x := range t.indexes {
		if x.Desc.ID == id {
			return x
		}
	}
	return nil
}
