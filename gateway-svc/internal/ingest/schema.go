package ingest

import (
	"slices"
	"strconv"
	"strings"

	"nodedb.internal/gateway-svc/internal/planner"
	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// timeColumn is the name of the time column in a collection that ingestion creates.
const timeColumn = "time"

// typeNames has the types that the fields of points can have.
var typeNames = map[value.Type]string{
	value.Of(value.Float8): "float8", value.Of(value.Int8): "int8", value.Of(value.Bool): "bool", value.Of(value.Text): "text",
	value.Of(value.Timestamptz): "timestamptz",
}

// checkName returns why a new column cannot have a name, or nil.
func checkName(name string) *dberr.Error {
	switch short := value.TruncateName(name); {
	case name == "" || value.CheckText(name) != nil:
		return dberr.New(dberr.InvalidName, "%q is not a valid name for a tag or field", short)
	case short != name:
		return dberr.New(dberr.NameTooLong, "the name that begins with %q is longer than 63 bytes", short)
	case planner.IsSystemColumn(name):
		return dberr.New(dberr.ReservedName, "column name %q conflicts with a system column name", name)
	}
	return nil
}

// newColumn is a tag or field of a row for which the collection has no column.
type newColumn struct {
	name  string
	role  catalog.SeriesRole
	value value.Value // of a field; a tag has empty text
}

// eachRowWithNewColumns calls f for each accepted row that has such tags or fields. The slice is reused.
func (b *Binding) eachRowWithNewColumns(f func(row int, columns []newColumn)) {
	if !slices.Contains(b.columns, nil) {
		return
	}
	p := b.points
	var columns []newColumn
	for row, at := range p.SeriesOf {
		if b.Reason(row) != nil {
			continue
		}
		columns = columns[:0]
		for name := range p.Series[at].All() {
			if b.columns[name] == nil {
				columns = append(columns, newColumn{p.Names[name], catalog.TagRole, value.NewText("")})
			}
		}
		for i, name := range p.Columns {
			if b.columns[name] == nil && !p.Fields[i].IsNull(row) {
				columns = append(columns, newColumn{p.Names[name], catalog.FieldRole, p.Fields[i].At(row)})
			}
		}
		if len(columns) > 0 {
			f(row, columns)
		}
	}
}

// RejectNewColumns rejects the rows that need a column that does not exist. cause is the error of the
// statement that would have added it.
func (b *Binding) RejectNewColumns(cause *dberr.Error) {
	reasons := map[string]*dberr.Error{}
	b.eachRowWithNewColumns(func(row int, columns []newColumn) {
		c := columns[0]
		if reasons[c.name] == nil {
			reasons[c.name] = dberr.New(cause.Code, "cannot add %s %q: %s", roleNames[c.role], c.name, cause.Message)
		}
		b.rejectRow(row, reasons[c.name])
	})
}

var errTooManyColumns = dberr.New(dberr.TooManyColumns, "time-series collections can have at most %d columns", catalog.MaxSeriesColumns)

// planColumns returns the columns to add. The first row that uses a name decides its role and type. A row
// that conflicts with that, or whose columns do not all fit the limit, is rejected and adds no column.
func (b *Binding) planColumns() (added []*catalog.Column) {
	byName := map[string]*catalog.Column{}
	b.eachRowWithNewColumns(func(row int, columns []newColumn) {
		before := len(added)
		var reason *dberr.Error
		for i := 0; i < len(columns) && reason == nil; i++ {
			switch c, col := &columns[i], byName[columns[i].name]; {
			case col == nil && len(b.coll.Columns)+len(added) >= catalog.MaxSeriesColumns:
				reason = errTooManyColumns
			case col == nil:
				col = &catalog.Column{Name: c.name, Type: c.value.Type(), SeriesRole: c.role}
				byName[c.name], added = col, append(added, col)
			case col.SeriesRole != c.role:
				reason = errRole(col, c.role)
			default:
				if _, exact := convertNumber(c.value, col.Type.Kind); !exact {
					reason = errConflict(col, c.value.Type())
				}
			}
		}
		if reason != nil {
			for _, col := range added[before:] {
				delete(byName, col.Name)
			}
			added = added[:before]
			b.rejectRow(row, reason)
		}
	})
	return added
}

// DDL returns the statement that creates the collection or adds the columns that the accepted rows
// need, or "" if they need nothing. It rejects the rows whose columns cannot be added. An empty schema
// selects the search path.
//
// The statement leaves alone what another client has created in the meantime, possibly with another
// type, so the points must be bound again afterwards.
func (b *Binding) DDL(schema, name string) string {
	var definitions []string
	for _, col := range b.planColumns() {
		definition := sql.QuoteName(col.Name) + " " + typeNames[col.Type]
		if col.SeriesRole == catalog.TagRole {
			definition += " TAG"
		}
		definitions = append(definitions, definition)
	}
	switch {
	case b.coll == noCollection && b.rejected < b.points.Len():
		definitions = slices.Insert(definitions, 0, sql.QuoteName(timeColumn)+" timestamptz")
		return "CREATE TIMESERIES IF NOT EXISTS " + qualifiedName(schema, name) + " (" + strings.Join(definitions, ", ") + ")"
	case len(definitions) == 0:
		return ""
	}
	const add = " ADD COLUMN IF NOT EXISTS "
	return "ALTER TABLE " + qualifiedName(b.coll.Schema, b.coll.Name) + add + strings.Join(definitions, ","+add)
}

// Insert returns an INSERT statement for the existing columns that the points name. It is never run:
// its plan has the privileges, locks and row policies that apply to the ingestion.
func (b *Binding) Insert() string {
	used := make(map[*catalog.Column]bool, len(b.columns))
	for _, col := range b.columns {
		used[col] = true
	}
	var names, params []string
	for i := range b.coll.Columns {
		if col := &b.coll.Columns[i]; used[col] || col.SeriesRole == catalog.TimeRole {
			names = append(names, sql.QuoteName(col.Name))
			params = append(params, "$"+strconv.Itoa(len(names)))
		}
	}
	return "INSERT INTO " + qualifiedName(b.coll.Schema, b.coll.Name) + " (" + strings.Join(names, ", ") +
		") VALUES (" + strings.Join(params, ", ") + ")"
}

func qualifiedName(schema, name string) string {
	if schema == "" {
		return sql.QuoteName(name)
	}
	return sql.QuoteName(schema) + "." + sql.QuoteName(name)
}
