// Package document evaluates the operations on document collections and tables, and
// those on key-value collections and sequences: which versions of rows and index
// entries a write produces, which keys of unique indexes and foreign keys it changes,
// and which rows a read yields.
//
// It knows neither replication nor transactions: reads go through a mvcc.View,
// writes through a Tx, whose owner decides when a lock is waited for, at which
// timestamp versions become visible and how they are made durable.
package document

import (
	"fmt"
	"sync"

	"nodedb.internal/services/catalog"
	"nodedb.internal/services/dberr"
	"nodedb.internal/services/index"
	"nodedb.internal/services/value"
)

// Table is a descriptor made ready: which columns rows have, and how their index
// entries come about. It is immutable.
type Table struct {
	Desc    *catalog.Collection
	ids     []uint32 // of all columns, ascending
	types   []value.Type
	missing []value.Value // what absent columns are
	nulls   []uint32      // columns whose NULLs are written down: those with a Missing value
	indexes []*index.Index
	keys    []referable
}

// NewTable compiles a descriptor.
func NewTable(c *catalog.Collection) (*Table, error) {
	t := &Table{Desc: c}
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

// encode makes the tuple of a row.
func (t *Table) encode(vals []value.Value) []byte {
	if len(t.nulls) == 0 {
		return value.AppendTuple(nil, t.ids, vals)
	}
	return value.AppendTupleNulls(nil, t.ids, vals, t.nulls...)
}

// inUse refuses to find rows by an index that does not have all of them.
func (t *Table) inUse(id catalog.ID) error {
	if x := t.Desc.Index(id); x == nil || x.State != catalog.Public {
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

// Tables keeps the Tables of the descriptors in use. It is safe for concurrent
// use.
type Tables struct {
	mu sync.Mutex
	m  map[tableKey]*Table
}

type tableKey struct {
	id      catalog.ID
	version uint32
}

// maxTables bounds the cache; a full one starts anew.
const maxTables = 4096

// Of returns the Table of a descriptor.
func (ts *Tables) Of(c *catalog.Collection) (*Table, error) {
	k := tableKey{c.ID, c.Version}
	ts.mu.Lock()
	t := ts.m[k]
	ts.mu.Unlock()
	if t != nil && t.Desc == c {
		return t, nil
	}
	t, err := NewTable(c)
	if err != nil {
		return nil, fmt.Errorf("collection %q: %w", c.Name, err)
	}
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if ts.m == nil || len(ts.m) >= maxTables {
		ts.m = map[tableKey]*Table{}
	}
	ts.m[k] = t
	return t, nil
}
