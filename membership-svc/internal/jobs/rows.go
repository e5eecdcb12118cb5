package jobs

import (
	"slices"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// wholeRows describes complete rows of a table: the hidden key, if there is one, followed by all
// columns. Its Source reads rowsAtOnce rows per request.
type wholeRows struct {
	plan.Source
	of     *catalog.Collection
	first  int   // position of the table's first column
	places []int // positions of the primary key columns
}

func rowsOf(c *catalog.Collection) wholeRows {
	r := wholeRows{Source: plan.Source{Table: planTable(c), Limit: rowsAtOnce}, of: c}
	if c.HiddenKey {
		r.Columns, r.Types, r.first = []uint32{catalog.RowID}, []value.Type{c.KeyType(catalog.RowID)}, 1
	}
	for i := range c.Columns {
		r.Columns, r.Types = append(r.Columns, c.Columns[i].ID), append(r.Types, c.Columns[i].Type)
	}
	for _, id := range c.PrimaryKey {
		r.places = append(r.places, slices.Index(r.Columns, id))
	}
	return r
}

// key returns the vshard and primary key of a row.
func (r *wholeRows) key(row []value.Value) plan.Key {
	key := make([]value.Value, len(r.places))
	for i, at := range r.places {
		key[i] = row[at]
	}
	return plan.Key{VShard: r.of.VShardOf(key), Key: r.of.AppendKey(nil, key)}
}
