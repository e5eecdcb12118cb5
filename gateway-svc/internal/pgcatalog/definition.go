package pgcatalog

import (
	"strings"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// Definition returns the text that the SQL function fn reports for an object. It returns false if
// there is none.
func (o *Objects) Definition(fn string, oid uint32, column int, pretty bool) (string, bool) {
	fn, of, _ := strings.Cut(fn, ":")
	if r := o.snap.Routine(catalog.ID(oid)); r != nil && strings.HasPrefix(fn, "pg_get_function") {
		return o.routineDefinition(fn, r, column)
	}
	switch fn {
	case "pg_get_indexdef":
		return o.indexDefinition(oid, column, pretty)
	case "pg_get_triggerdef":
		return o.triggerDefinition(oid, pretty)
	case "pg_get_constraintdef":
		return o.constraintDefinition(oid, pretty)
	case "shobj_description":
		return o.findObjectComment(true, of, oid)
	case "obj_description", "col_description":
		if fn == "obj_description" && of != "pg_class" {
			if s, ok := o.findObjectComment(false, of, oid); ok {
				return s, true
			}
		}
		s := o.findComment(of, oid, column)
		return s, s != ""
	case "pg_get_expr":
		return o.columnDefault(oid, column, pretty)
	case "pg_get_functiondef":
		return functionDefinition(oid)
	case "pg_get_function_arguments", "pg_get_function_identity_arguments":
		if f := allFunctions().byID[oid]; f != nil {
			return strings.ReplaceAll(typeNames(f.args), ",", ", "), true
		}
	case "pg_get_ruledef":
		// The only rules are those of views, and each has the OID of its view.
		if query, ok := o.viewDefinition(oid); ok {
			return "CREATE RULE \"_RETURN\" AS\n    ON SELECT TO " + o.RegName(value.Regclass, oid) + " DO INSTEAD " + query, true
		}
	case "pg_get_propgraphdef":
		return o.graphDefinition(oid)
	case "pg_get_viewdef":
		// System views are not defined in SQL.
		if t := o.schema.byID[catalog.ID(oid)]; t != nil && t.kind == "v" {
			return "", true
		}
		return o.viewDefinition(oid)
	}
	return "", false
}

func (o *Objects) indexDefinition(oid uint32, column int, pretty bool) (string, bool) {
	r, ok := o.findRelationByOID(oid)
	if !ok || r.index == nil {
		return "", false
	}
	if column == 0 {
		bare := pretty && o.isVisible(uint32(r.table.ID), relationName{schema: r.table.Schema, name: r.table.Name})
		return r.index.definition(o, bare, pretty), true
	}
	if column < 0 || column > len(r.index.parts) {
		return "", true
	}
	return r.index.parts[column-1].text(o, r.table, pretty), true
}

// columnDefault returns the text of the default of a table column.
func (o *Objects) columnDefault(oid uint32, column int, pretty bool) (string, bool) {
	r, ok := o.findRelationByOID(oid)
	if !ok || r.table == nil || r.index != nil {
		return "", false
	}
	col := r.table.Column(uint32(column))
	if col == nil || defaultOf(col) == nil {
		return "", false
	}
	return defaultText(r.table, col, o, pretty), true
}

func (o *Objects) constraintDefinition(oid uint32, pretty bool) (string, bool) {
	if x := o.objectIndex().keys[oid]; x != nil {
		return x.constraintDefinition(), true
	}
	if r, ok := o.objectIndex().foreigns[oid]; ok {
		return o.foreignDefinition(r), true
	}
	if t, ok := o.findTrigger(oid); ok && t.ConstraintID == catalog.ID(oid) {
		return triggerConstraintDefinition(t.Trigger), true
	}
	k, ok := o.objectIndex().checks[oid]
	if !ok {
		return "", false
	}
	s := "CHECK (" + inParens(deparse(o, k.table, &k.Expr, pretty), pretty) + ")"
	if !k.Valid() {
		s += " NOT VALID"
	}
	return s, true
}

// findComment returns the comment on an object of the system catalog named by of. If of is empty, it
// searches all catalogs.
func (o *Objects) findComment(of string, oid uint32, column int) string {
	if t := o.snap.Type(catalog.ID(oid)); t != nil && (of == "" || of == "pg_type") {
		return t.Comment
	}
	if of == "" || of == "pg_trigger" {
		if t, ok := o.findTrigger(oid); ok && t.ID == catalog.ID(oid) {
			return t.Comment
		}
	}
	if r := o.snap.Routine(catalog.ID(oid)); r != nil && (of == "" || of == "pg_proc") {
		return r.Comment
	}
	if of == "pg_policy" {
		return o.policyComment(oid)
	}
	r, ok := o.findRelationByOID(oid)
	if of == "pg_constraint" || of == "" && !ok {
		if x := o.objectIndex().keys[oid]; x != nil {
			return x.constraintComment
		}
		if r, ok := o.objectIndex().foreigns[oid]; ok {
			return r.Key.Comment
		}
		if k, ok := o.objectIndex().checks[oid]; ok {
			return k.Comment
		}
		return ""
	}
	switch {
	case !ok || r.table == nil || of != "" && of != "pg_class":
		return ""
	case r.index != nil:
		return r.index.comment
	case column == 0:
		return r.table.Comment
	}
	if col := r.table.Column(uint32(column)); col != nil && col.State == catalog.Public {
		return col.Comment
	}
	return ""
}

// functionDefinition returns a CREATE FUNCTION statement for a built-in function.
func functionDefinition(oid uint32) (string, bool) {
	f := expr.Lookup(expr.FuncID(oid))
	if f == nil || f.Kind != expr.KindFunction {
		return "", false
	}
	var b strings.Builder
	b.WriteString("CREATE OR REPLACE FUNCTION pg_catalog." + expr.QuoteIdent(f.Name) + "(" + expr.FormatArgs(f) + ")\n")
	b.WriteString(" RETURNS ")
	if f.RetSet {
		b.WriteString("SETOF ")
	}
	b.WriteString(value.FormatType(f.Ret) + "\n LANGUAGE internal\n")
	switch f.Volatility {
	case expr.Immutable:
		b.WriteString(" IMMUTABLE")
	case expr.Stable:
		b.WriteString(" STABLE")
	}
	b.WriteString(" PARALLEL SAFE")
	if f.Strict {
		b.WriteString(" STRICT")
	}
	b.WriteString("\nAS $function$" + f.Name + "$function$\n")
	return b.String(), true
}
