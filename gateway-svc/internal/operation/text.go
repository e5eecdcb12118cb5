package operation

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// writer generates the SQL text of a statement.
type writer struct {
	*Statement
	table string
	names []string // quoted column names
	etag  string
	row   string // the select or RETURNING list
	where string // matches the key, and the ETag if one is required
}

func list(items []string) string { return strings.Join(items, ", ") }

func (s *Statement) text() (_ string, err error) {
	w := writer{Statement: s, table: sql.QuoteName(s.coll.Schema) + "." + sql.QuoteName(s.coll.Name)}
	for _, c := range s.columns {
		w.names = append(w.names, sql.QuoteName(c.Name))
	}
	all := list(w.names)
	w.etag = "row_etag(ROW(" + all + "))"
	w.row = all + ", " + w.etag
	if w.where, err = w.condition(); err != nil {
		return "", err
	}
	switch s.op.Verb {
	case rpcclient.Get:
		return w.get(), nil
	case rpcclient.List:
		return w.page(), nil
	case rpcclient.Delete:
		return w.delete(), nil
	}
	values, err := w.values()
	if err != nil {
		return "", err
	}
	if s.op.Verb == rpcclient.Patch || len(s.op.IfMatch) > 0 || s.op.Verb == rpcclient.Put && !s.op.IfAbsent && w.drawsKey() {
		return w.update(values), nil
	}
	return w.insert(values), nil
}

// keyed returns the names of the key columns and the parameters that hold their values.
func (w *writer) keyed() (names, params []string) {
	for i, at := range w.keyAt {
		names, params = append(names, w.names[at]), append(params, "$"+strconv.Itoa(i+1))
	}
	return names, params
}

func equal(names, values []string) string {
	terms := make([]string, len(names))
	for i := range names {
		terms[i] = names[i] + " = " + values[i]
	}
	return " WHERE " + strings.Join(terms, " AND ")
}

func (w *writer) condition() (string, error) {
	where := equal(w.keyed())
	if len(w.op.IfMatch) == 0 || slices.Contains(w.op.IfMatch, "*") {
		return where, nil
	}
	tags, err := value.ToJSON(textArray(w.op.IfMatch), nil)
	if err != nil {
		return "", err
	}
	return where + " AND " + w.etag + " = ANY (" + w.param(value.JSONRoot(tags)) + "::text[])", nil
}

func (w *writer) get() string { return "SELECT " + w.row + " FROM " + w.table + w.where }

// page generates the query for a page. It reads one extra row to find out whether another page
// follows.
func (w *writer) page() string {
	if w.byKey != nil {
		return w.get() // Only the types of this query are used. See Plan.
	}
	names, params := w.keyed()
	text := "SELECT " + w.row + " FROM " + w.table
	switch {
	case len(w.key) == 0:
	case len(names) == 1:
		text += " WHERE " + names[0] + " > $1"
	default:
		text += fmt.Sprintf(" WHERE %s >= $1 AND (%s) > (%s)", names[0], list(names), list(params))
	}
	return fmt.Sprintf("%s ORDER BY %s LIMIT %d", text, list(names), w.limit+1)
}

func (w *writer) delete() string {
	if w.byKey != nil && len(w.args) > 0 {
		return w.deleteEntry()
	}
	return "DELETE FROM " + w.table + w.where
}

// drawsKey reports whether the key is generated, so that a new row cannot be given one.
func (w *writer) drawsKey() bool {
	return slices.ContainsFunc(w.keyAt, func(at int) bool { return computed(w.columns[at]) })
}

func computed(c *catalog.Column) bool { return c.Generated != nil || c.Identity == catalog.Always }

// settable reports whether a document can set a column. Fields for other columns are ignored, so
// that a document that was read can be written back.
func (w *writer) settable(c *catalog.Column) bool {
	return !computed(c) && (w.op.Verb == rpcclient.Insert || !w.coll.IsKey(c.ID))
}

// values returns the SQL expression for each column, or "" if the document has no such field.
func (w *writer) values() ([]string, error) {
	rest, err := w.otherFields()
	if err != nil {
		return nil, err
	}
	values := make([]string, len(w.columns))
	for i, c := range w.columns {
		field := w.doc.Field(c.Name)
		if c == w.rest {
			field = rest
		}
		if !field.Exists() || !w.settable(c) {
			continue
		}
		values[i] = w.param(field)
		if w.op.Verb == rpcclient.Patch && field.Kind() == value.NodeObject {
			values[i] = merged(w.names[i], c.Type, values[i])
		}
	}
	return values, nil
}

// merged returns the SQL expression that merges a patch object into a column.
func merged(column string, t value.Type, patch string) string {
	switch t.Kind {
	case value.JSON, value.JSONB:
		return fmt.Sprintf("jsonb_merge_patch(coalesce(%s::jsonb, '{}'), %s)", column, patch)
	case value.Record: // The CASE expression is a NULL of the column's type.
		return fmt.Sprintf("jsonb_populate_record(CASE WHEN false THEN %s END, %s)",
			column, merged("to_jsonb("+column+")", value.Of(value.JSONB), patch))
	}
	return patch
}

// otherFields returns the fields of the document that are not columns.
func (w *writer) otherFields() (value.Node, error) {
	var b value.JSONBuilder
	b.BeginObject()
	for i := range w.doc.Len() {
		name := w.doc.Key(i)
		if w.isColumn(name) {
			continue
		}
		if w.rest == nil {
			return value.Node{}, dberr.New(dberr.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", name, w.coll.Name)
		}
		b.Key(name)
		b.Node(w.doc.Val(i))
	}
	b.End()
	v, err := b.Done()
	if err != nil {
		return value.Node{}, err
	}
	return value.JSONRoot(v), nil
}

func (s *Statement) isColumn(field string) bool {
	c := s.coll.ColumnNamed(field)
	return c != nil && c != s.rest
}

// insert generates a write of a row that may not exist yet.
func (w *writer) insert(values []string) string {
	names, params := w.keyed()
	for i := range w.key {
		values[w.keyAt[i]] = params[i]
	}
	var set []string
	for i, c := range w.columns {
		if values[i] == "" {
			values[i] = "DEFAULT"
		}
		if w.settable(c) {
			set = append(set, w.names[i]+" = excluded."+w.names[i])
		}
	}
	verb, conflict := "INSERT", ""
	switch {
	case w.op.Verb == rpcclient.Insert:
	case w.op.IfAbsent:
		conflict = " ON CONFLICT (" + list(names) + ") DO NOTHING"
	case set != nil && w.coll.Engine.Has(catalog.Updates) && slices.ContainsFunc(w.columns, computed): // Keep the identity value of an existing row.
		conflict = " ON CONFLICT (" + list(names) + ") DO UPDATE SET " + list(set)
	default:
		verb = "UPSERT"
	}
	return fmt.Sprintf("%s INTO %s (%s) VALUES (%s)%s RETURNING %s", verb, w.table, list(w.names), list(values), conflict, w.row)
}

// update generates a write of an existing row.
func (w *writer) update(values []string) string {
	if w.byKey != nil {
		return w.replace(values)
	}
	var set []string
	for i, c := range w.columns {
		if values[i] != "" {
			set = append(set, w.names[i]+" = "+values[i])
		} else if w.op.Verb == rpcclient.Put && w.settable(c) {
			set = append(set, w.names[i]+" = DEFAULT")
		}
	}
	if set == nil {
		return w.get()
	}
	return "UPDATE " + w.table + " SET " + list(set) + w.where + " RETURNING " + w.row
}
