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

func joinWithCommas(items []string) string { return strings.Join(items, ", ") }

func (s *Statement) generateSQL() (_ string, err error) {
	w := writer{Statement: s, table: sql.QuoteName(s.coll.Schema) + "." + sql.QuoteName(s.coll.Name)}
	for _, c := range s.columns {
		w.names = append(w.names, sql.QuoteName(c.Name))
	}
	all := joinWithCommas(w.names)
	w.etag = "row_etag(ROW(" + all + "))"
	w.row = all + ", " + w.etag
	if w.where, err = w.conditionSQL(); err != nil {
		return "", err
	}
	switch s.op.Verb {
	case rpcclient.Get:
		return w.selectSQL(), nil
	case rpcclient.List:
		return w.pageSQL(), nil
	case rpcclient.Delete:
		return w.deleteSQL(), nil
	}
	values, err := w.columnExpressions()
	if err != nil {
		return "", err
	}
	if s.op.Verb == rpcclient.Patch || len(s.op.IfMatch) > 0 || s.op.Verb == rpcclient.Put && !s.op.IfAbsent && w.drawsKey() {
		return w.updateSQL(values), nil
	}
	return w.insertSQL(values), nil
}

// keyColumnsAndParams returns the names of the key columns and the parameters that hold their values.
func (w *writer) keyColumnsAndParams() (names, params []string) {
	for i, at := range w.keyAt {
		names, params = append(names, w.names[at]), append(params, "$"+strconv.Itoa(i+1))
	}
	return names, params
}

func equalitySQL(names, values []string) string {
	terms := make([]string, len(names))
	for i := range names {
		terms[i] = names[i] + " = " + values[i]
	}
	return " WHERE " + strings.Join(terms, " AND ")
}

func (w *writer) conditionSQL() (string, error) {
	where := equalitySQL(w.keyColumnsAndParams())
	if len(w.op.IfMatch) == 0 || slices.Contains(w.op.IfMatch, "*") {
		return where, nil
	}
	tags, err := value.ToJSON(textArray(w.op.IfMatch), nil)
	if err != nil {
		return "", err
	}
	return where + " AND " + w.etag + " = ANY (" + w.addParam(value.JSONRoot(tags)) + "::text[])", nil
}

func (w *writer) selectSQL() string { return "SELECT " + w.row + " FROM " + w.table + w.where }

// pageSQL generates the query for a page. It reads one extra row to find out whether another page
// follows.
func (w *writer) pageSQL() string {
	if w.byKey != nil {
		return w.selectSQL() // Only the types of this query are used. See Plan.
	}
	names, params := w.keyColumnsAndParams()
	text := "SELECT " + w.row + " FROM " + w.table
	switch {
	case len(w.key) == 0:
	case len(names) == 1:
		text += " WHERE " + names[0] + " > $1"
	default:
		text += fmt.Sprintf(" WHERE %s >= $1 AND (%s) > (%s)", names[0], joinWithCommas(names), joinWithCommas(params))
	}
	return fmt.Sprintf("%s ORDER BY %s LIMIT %d", text, joinWithCommas(names), w.limit+1)
}

func (w *writer) deleteSQL() string {
	if w.byKey != nil && len(w.args) > 0 {
		return w.deleteEntry()
	}
	return "DELETE FROM " + w.table + w.where
}

// drawsKey reports whether the key is generated, so that a new row cannot be given one.
func (w *writer) drawsKey() bool {
	return slices.ContainsFunc(w.keyAt, func(at int) bool { return isComputed(w.columns[at]) })
}

func isComputed(c *catalog.Column) bool { return c.Generated != nil || c.Identity == catalog.Always }

// isSettable reports whether a document can set a column. Fields for other columns are ignored, so
// that a document that was read can be written back.
func (w *writer) isSettable(c *catalog.Column) bool {
	return !isComputed(c) && (w.op.Verb == rpcclient.Insert || !w.coll.IsKey(c.ID))
}

// columnExpressions returns the SQL expression for each column, or "" if the document has no such field.
func (w *writer) columnExpressions() ([]string, error) {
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
		if !field.Exists() || !w.isSettable(c) {
			continue
		}
		values[i] = w.addParam(field)
		if w.op.Verb == rpcclient.Patch && field.Kind() == value.NodeObject {
			values[i] = mergePatchSQL(w.names[i], c.Type, values[i])
		}
	}
	return values, nil
}

// mergePatchSQL returns the SQL expression that merges a patch object into a column.
func mergePatchSQL(column string, t value.Type, patch string) string {
	switch t.Kind {
	case value.JSON, value.JSONB:
		return fmt.Sprintf("jsonb_merge_patch(coalesce(%s::jsonb, '{}'), %s)", column, patch)
	case value.Record: // The CASE expression is a NULL of the column's type.
		return fmt.Sprintf("jsonb_populate_record(CASE WHEN false THEN %s END, %s)",
			column, mergePatchSQL("to_jsonb("+column+")", value.Of(value.JSONB), patch))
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

// insertSQL generates a write of a row that may not exist yet.
func (w *writer) insertSQL(values []string) string {
	names, params := w.keyColumnsAndParams()
	for i := range w.key {
		values[w.keyAt[i]] = params[i]
	}
	var set []string
	for i, c := range w.columns {
		if values[i] == "" {
			values[i] = "DEFAULT"
		}
		if w.isSettable(c) {
			set = append(set, w.names[i]+" = excluded."+w.names[i])
		}
	}
	verb, conflict := "INSERT", ""
	switch {
	case w.op.Verb == rpcclient.Insert:
	case w.op.IfAbsent:
		conflict = " ON CONFLICT (" + joinWithCommas(names) + ") DO NOTHING"
	case set != nil && w.coll.Engine.Has(catalog.Updates) && slices.ContainsFunc(w.columns, isComputed): // Keep the identity value of an existing row.
		conflict = " ON CONFLICT (" + joinWithCommas(names) + ") DO UPDATE SET " + joinWithCommas(set)
	default:
		verb = "UPSERT"
	}
	return fmt.Sprintf("%s INTO %s (%s) VALUES (%s)%s RETURNING %s", verb, w.table, joinWithCommas(w.names), joinWithCommas(values), conflict, w.row)
}

// updateSQL generates a write of an existing row.
func (w *writer) updateSQL(values []string) string {
	if w.byKey != nil {
		return w.replaceSQL(values)
	}
	var set []string
	for i, c := range w.columns {
		if values[i] != "" {
			set = append(set, w.names[i]+" = "+values[i])
		} else if w.op.Verb == rpcclient.Put && w.isSettable(c) {
			set = append(set, w.names[i]+" = DEFAULT")
		}
	}
	if set == nil {
		return w.selectSQL()
	}
	return "UPDATE " + w.table + " SET " + joinWithCommas(set) + w.where + " RETURNING " + w.row
}
