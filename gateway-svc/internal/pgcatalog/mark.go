package pgcatalog

import (
	"slices"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
)

// checksOf returns the CHECK constraints that pg_constraint shows for a table: its own, and its
// dump marker (see catalog.Collection.DumpMarker), which has the table's OID.
func checksOf(c *catalog.Collection) []catalog.Check {
	if c.DumpMarker() == "" {
		return c.Checks
	}
	return append(slices.Clone(c.Checks), catalog.Check{ID: c.ID, Name: c.DumpMarker(), Expr: catalog.Expr{Bound: expr.Append(nil, markCondition(c))}})
}

// markCondition returns a condition that is true for every row and names the columns that identify
// a row.
func markCondition(c *catalog.Collection) expr.Expr {
	if c.TimeColumn() != nil {
		return seriesCondition(c)
	}
	var parts []expr.Expr
	for _, id := range c.PrimaryKey {
		parts = append(parts, &expr.IsNull{X: &expr.Column{Index: int(id), Typ: c.KeyType(id)}, Negate: true})
	}
	if len(parts) > 1 {
		return &expr.And{Args: parts}
	}
	return parts[0]
}
