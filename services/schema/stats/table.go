package stats

import "nodedb.internal/services/schema/catalog"

// Table holds the statistics of a whole table.
type Table struct {
	Rows, Bytes float64

	columns  map[uint32]*Column
	prefixes map[prefix]float64 // number of distinct values of each prefix
}

// prefix identifies the leading key columns of an index.
type prefix struct {
	index catalog.ID
	parts int
}

// Column returns the statistics of a column. It returns nil if there are none or t is nil.
func (t *Table) Column(id uint32) *Column {
	if t == nil {
		return nil
	}
	return t.columns[id]
}

// Distinct returns the number of distinct combinations of values in the first parts key columns of
// an index. It returns 0 if the number is unknown or t is nil. Index 0 is the primary key.
func (t *Table) Distinct(index catalog.ID, parts int) float64 {
	if t == nil {
		return 0
	}
	return t.prefixes[prefix{index, parts}]
}
