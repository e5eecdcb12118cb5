package pgcatalog

import (
	"context"
	"slices"
	"sync"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// source generates rows of a table.
type source func(m *rowGenerator) error

// table is one system table or system view.
type table struct {
	of           *Schema
	id           catalog.ID
	schema, name string
	kind         string // pg_class.relkind
	restricted   bool   // only superusers may read it
	columns      []physical.VirtualColumn
	index        map[string]int // column positions by name
	blank        []value.Value  // a row in which no column is set

	lines       []string // the table's lines in data/rows.txt
	lineColumns []string
	fixed       source // generates rows that never change; may be nil
	live        source // generates the rows for the snapshot; may be nil

	once sync.Once
	rows [][]value.Value // the rows from lines and from fixed
	err  error

	mu sync.Mutex
	// indexes holds indexes on the fixed rows, which are built on demand. For each indexed column, it
	// maps values to row positions.
	indexes map[int]map[value.Value][]int32 // guarded by mu
}

var _ physical.VirtualTable = (*table)(nil)

// ID returns the table's OID.
func (t *table) ID() catalog.ID { return t.id }

// ReadsSessionObjects reports whether the table lists the session's prepared statements or cursors.
func (t *table) ReadsSessionObjects() bool {
	return t.name == "pg_prepared_statements" || t.name == "pg_cursors"
}

// Columns returns the table's columns, which are the same as in PostgreSQL.
func (t *table) Columns() []physical.VirtualColumn { return t.columns }

// Rows calls row for each fixed row and then for each row of the snapshot.
func (t *table) Rows(ctx context.Context, v *physical.VirtualCtx, row func([]value.Value) error) error {
	t.once.Do(t.computeFixedRows)
	if t.err != nil {
		return t.err
	}
	m := &rowGenerator{t: t, v: v, out: row, row: slices.Clone(t.blank)}
	if t.restricted {
		if err := t.Refuses(m.objects().currentRole()); err != nil {
			return err
		}
	}
	if err := t.fixedRows(v.Equal, m.withACLs(row)); err != nil || t.live == nil {
		return err
	}
	return t.live(m)
}

// computeFixedRows computes the rows that never change.
func (t *table) computeFixedRows() {
	m := &rowGenerator{t: t, row: slices.Clone(t.blank), v: &physical.VirtualCtx{}}
	m.out = func(row []value.Value) error {
		t.rows = append(t.rows, slices.Clone(row))
		return nil
	}
	if t.err = m.emitStaticRows(); t.err == nil && t.fixed != nil {
		t.err = t.fixed(m)
	}
}

// fixedRows calls row for the fixed rows that may satisfy the equality conditions in equal.
func (t *table) fixedRows(equal map[int]value.Value, row func([]value.Value) error) error {
	for col, v := range equal {
		if !isIndexable(v.Kind()) || v.Kind() != t.columns[col].Type.Kind {
			continue
		}
		for _, i := range t.indexOn(col)[v] {
			if err := row(t.rows[i]); err != nil {
				return err
			}
		}
		return nil
	}
	for _, r := range t.rows {
		if err := row(r); err != nil {
			return err
		}
	}
	return nil
}

// isIndexable reports whether equal values of kind k are identical as Go values, so that they can be
// map keys.
func isIndexable(k value.Kind) bool {
	switch k {
	case value.OID, value.Name, value.Text, value.Int2, value.Int4, value.Regproc:
		return true
	}
	return false
}

func (t *table) indexOn(col int) map[value.Value][]int32 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if m := t.indexes[col]; m != nil {
		return m
	}
	m := map[value.Value][]int32{}
	for i, r := range t.rows {
		m[r[col]] = append(m[r[col]], int32(i))
	}
	if t.indexes == nil {
		t.indexes = map[int]map[value.Value][]int32{}
	}
	t.indexes[col] = m
	return m
}
