package pgcatalog

import (
	"fmt"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// rowGenerator generates the rows of one table for one read. A row source calls emit for each row.
type rowGenerator struct {
	t     *table
	v     *physical.VirtualCtx
	out   func([]value.Value) error
	row   []value.Value
	names *Objects
}

// cols holds the column values of a row, by column name. A value is nil, a string, bool, int,
// int64, uint32, catalog.ID, float64, []int64, []string or value.Value, and is converted to the
// column's type.
type cols map[string]any

// emitRow outputs a row with the given columns. The other columns are NULL, or zero if they are NOT
// NULL.
func (m *rowGenerator) emitRow(c cols) error {
	copy(m.row, m.t.blank)
	for name, v := range c {
		i, ok := m.t.index[name]
		if !ok {
			return fmt.Errorf("table %s has no column %s", m.t.name, name)
		}
		m.row[i] = toValue(v, m.t.columns[i].Type)
	}
	return m.out(m.row)
}

func toValue(x any, t value.Type) value.Value {
	switch x := x.(type) {
	case nil:
		return value.Value{}
	case value.Value:
		return x
	case bool:
		return value.NewBool(x)
	case string:
		if t.Kind == value.Char {
			if x == "" {
				return value.NewInt(value.Char, 0)
			}
			return value.NewInt(value.Char, int64(x[0]))
		}
		return value.NewString(t.Kind, x)
	case int:
		return numberValue(int64(x), t)
	case int64:
		return numberValue(x, t)
	case uint32:
		return numberValue(int64(x), t)
	case catalog.ID:
		return numberValue(int64(x), t)
	case float64:
		return value.NewFloat(t.Kind, x)
	case []int64:
		if t.Kind != value.Array {
			return value.NewIntVector(t.Kind, x)
		}
		elems := make([]value.Value, len(x))
		for i, n := range x {
			elems[i] = value.NewInt(t.Elem, n)
		}
		return value.NewArray(t.ElemType(), elems)
	case []string:
		elems := make([]value.Value, len(x))
		for i, s := range x {
			elems[i] = toValue(s, t.ElemType())
		}
		return value.NewArray(t.ElemType(), elems)
	}
	panic(fmt.Sprintf("pgcatalog: unsupported column value of Go type %T", x))
}

func numberValue(n int64, t value.Type) value.Value {
	if t.Kind == value.Float4 || t.Kind == value.Float8 {
		return value.NewFloat(t.Kind, float64(n))
	}
	return value.NewInt(t.Kind, n)
}

// requiredValue returns the value that the query requires a column to equal, if there is one.
func (m *rowGenerator) requiredValue(column string) (value.Value, bool) {
	i, ok := m.t.index[column]
	if !ok {
		return value.Value{}, false
	}
	v, ok := m.v.Equal[i]
	return v, ok
}

// mayMatch reports whether a row with the given text in a column can satisfy the query.
func (m *rowGenerator) mayMatch(column, text string) bool {
	v, ok := m.requiredValue(column)
	return !ok || v.Kind() != value.Name && v.Kind() != value.Text || v.Str() == text
}

// objects returns the Objects that resolves names for the session.
func (m *rowGenerator) objects() *Objects {
	if m.names == nil {
		o := &Objects{schema: New(), snap: m.v.Snapshot}
		if m.v.C != nil {
			o.s = m.v.C.Session
			// A subquery opens its table once per outer row, so the lookup maps must last for the
			// statement.
			if shared, ok := m.v.C.Catalog.(*Objects); ok && shared.snap == o.snap {
				o = shared
			}
		}
		m.names = o
	}
	return m.names
}

// collections is like relations, but omits sequences.
func (m *rowGenerator) collections(column string) []*catalog.Collection {
	return ofEngine(m.relations(column), false)
}

// sequences is like relations, but returns only sequences.
func (m *rowGenerator) sequences(column string) []*catalog.Collection {
	return ofEngine(m.relations(column), true)
}

func ofEngine(all []*catalog.Collection, sequence bool) []*catalog.Collection {
	return slices.DeleteFunc(slices.Clone(all), func(c *catalog.Collection) bool { return c.IsSequence() != sequence })
}

// relations returns the relations in use that the query may select. column is the table's column
// that holds the relation's OID, or "" if there is none. Topics are left out, because PostgreSQL's tools would
// take them for tables.
func (m *rowGenerator) relations(column string) []*catalog.Collection {
	if column != "" {
		if v, ok := m.requiredValue(column); ok && v.Kind() == value.OID {
			c := m.v.Snapshot.Collection(catalog.ID(v.Int()))
			if c == nil || c.Life != catalog.InUse || c.IsTopic() {
				return nil
			}
			return []*catalog.Collection{c}
		}
	}
	return slices.DeleteFunc(m.v.Snapshot.Collections(), func(c *catalog.Collection) bool { return m.isHiddenSchema(c.Schema) || c.IsTopic() })
}

// relationsWithIndexes is like relations for a column that may also hold the OID of an index. For
// such an OID it returns the index's table.
func (m *rowGenerator) relationsWithIndexes(column string) []*catalog.Collection {
	if v, ok := m.requiredValue(column); ok && v.Kind() == value.OID {
		if r, _ := m.objects().findRelationByOID(uint32(v.Int())); r.index != nil {
			return []*catalog.Collection{r.table}
		}
	}
	return m.relations(column)
}

// databaseName returns the name of the session's database.
func (m *rowGenerator) databaseName() string {
	if m.v.C != nil && m.v.C.Session != nil {
		return m.v.C.Session.Database()
	}
	return ""
}
