package pgcatalog

import (
	"cmp"
	"slices"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// timeSeries returns the time-series collections that the query may select.
func (m *rowGenerator) timeSeries() []*catalog.Collection {
	return slices.DeleteFunc(m.ofKind("relid", "table"), func(c *catalog.Collection) bool {
		return c.Series == nil || !m.mayMatch("collection_name", c.Name)
	})
}

// seriesCollections generates the rows of nodedb_series.
func seriesCollections(m *rowGenerator) error {
	for _, c := range m.timeSeries() {
		err := m.emitRow(cols{
			"relid": uint32(c.ID), "schema_name": c.Schema, "collection_name": c.Name,
			"slice_seconds": value.NewInt(value.Int8, c.Series.Slice), "max_series": value.NewInt(value.Int8, c.Series.MaxSeries),
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// seriesColumns generates the rows of nodedb_series_columns.
func seriesColumns(m *rowGenerator) error {
	for _, c := range m.timeSeries() {
		for i := range c.Columns {
			col := &c.Columns[i]
			if col.State != catalog.Public {
				continue
			}
			err := m.emitRow(cols{
				"relid": uint32(c.ID), "schema_name": c.Schema, "collection_name": c.Name, "column_name": col.Name,
				"column_number": int(col.ID), "role": cmp.Or(string(col.SeriesRole), "field"), "data_type": value.FormatType(col.Type),
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// seriesCondition returns "time IS NOT NULL OR tag IS NULL OR ...". It names the time column first
// and then every tag, and it is true for rows with NULL tags.
func seriesCondition(c *catalog.Collection) expr.Expr {
	ref := func(col *catalog.Column) expr.Expr { return &expr.Column{Index: int(col.ID), Typ: col.Type} }
	parts := []expr.Expr{&expr.IsNull{X: ref(c.TimeColumn()), Negate: true}}
	for i := range c.Columns {
		if col := &c.Columns[i]; col.SeriesRole == catalog.TagRole && col.State == catalog.Public {
			parts = append(parts, &expr.IsNull{X: ref(col)})
		}
	}
	if len(parts) > 1 {
		return &expr.Or{Args: parts}
	}
	return parts[0]
}
