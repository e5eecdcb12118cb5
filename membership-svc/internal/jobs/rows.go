package jobs

import (
	"slices"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// wholeRows is the rows of a table with all that they have: the hidden key, if there is one,
// and then the columns. Its Source reads rowsAtOnce of them.
type wholeRows struct {
	plan.Source
	of     *catalog.Collection
	first  int   // place of the table's first column
	places []int // of the primary key's columns
}

func rowsOf(c *catalog.Collection) wholeRows {
	r := wholeRows{Source: plan.Source{Table: table(c), Limit: rowsAtOnce}, of: c}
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

// key returns where a row lies.
func (r *wholeRows) key(row []value.Value) plan.Key {
	key := make([]value.Value, len(r.places))
	for i, at := range r.places {
		key[i] = row[at]
	}
	return plan.Key{VShard: r.of.VShardOf(key), Key: r.of.AppendKey(nil, key)}
}
