package routinedef

import (
	"strconv"
	"strings"

	"nodedb.internal/gateway-svc/internal/settings"
	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/services/schema/catalog"
)

// Printer prints the definitions of routines in the layout of PostgreSQL, which pg_dump and psql
// rely on.
type Printer struct {
	// Type and Default return the name of a type and the text of a default as the session would
	// write them.
	Type    func(catalog.DeclaredType) string
	Default func(*catalog.Param) string
}

func keyword(k catalog.RoutineKind) string { return strings.ToUpper(string(k)) }

var modeWords = map[catalog.ParamMode]string{catalog.Out: "OUT ", catalog.InOut: "INOUT ", catalog.Variadic: "VARIADIC "}

// Arguments implements pg_get_function_arguments, or pg_get_function_identity_arguments if defaults is
// false.
func (p Printer) Arguments(r *catalog.Routine, defaults bool) string {
	var list []string
	for _, param := range r.Params {
		if param.Mode == catalog.TableColumn {
			continue
		}
		text := modeWords[param.Mode] + p.nameAndType(param)
		if param.Mode == catalog.In && r.Kind == catalog.Procedure {
			text = "IN " + text
		}
		if defaults && param.Default != nil {
			text += " DEFAULT " + p.Default(&param)
		}
		list = append(list, text)
	}
	return strings.Join(list, ", ")
}

func (p Printer) nameAndType(param catalog.Param) string {
	if param.Name == "" {
		return p.Type(param.DeclaredType)
	}
	return sql.QuoteName(param.Name) + " " + p.Type(param.DeclaredType)
}

// Result implements pg_get_function_result.
func (p Printer) Result(r *catalog.Routine) string {
	var columns []string
	for _, param := range r.Params {
		if param.Mode == catalog.TableColumn {
			columns = append(columns, p.nameAndType(param))
		}
	}
	switch {
	case columns != nil:
		return "TABLE(" + strings.Join(columns, ", ") + ")"
	case r.ReturnsSet:
		return "SETOF " + p.Type(r.Result)
	}
	return p.Type(r.Result)
}

// Definition implements pg_get_functiondef. body is the text of a RETURN or BEGIN ATOMIC body.
func (p Printer) Definition(r *catalog.Routine, body string) string {
	schema := r.Schema
	if catalog.IsTemp(schema) {
		schema = "pg_temp"
	}
	lines := []string{"CREATE OR REPLACE " + keyword(r.Kind) + " " + sql.QuoteName(schema) + "." + sql.QuoteName(r.Name) + "(" + p.Arguments(r, true) + ")"}
	if r.Kind != catalog.Procedure {
		lines = append(lines, " RETURNS "+p.Result(r))
	}
	lines = append(lines, " LANGUAGE "+string(r.Language))
	if words := attributeWords(r); words != "" {
		lines = append(lines, words)
	}
	for _, s := range r.Settings {
		lines = append(lines, " SET "+sql.QuoteName(s.Name)+" TO "+quoteSetting(s))
	}
	if r.Body == nil {
		quote := "$" + string(r.Kind)
		for strings.Contains(r.Source, quote) {
			quote += "x"
		}
		body = "AS " + quote + "$" + r.Source + quote + "$"
	}
	return strings.Join(append(lines, body), "\n") + "\n"
}

// attributeWords returns the attributes that differ from their defaults, each after a space.
func attributeWords(r *catalog.Routine) (words string) {
	add := func(has bool, word string) {
		if has {
			words += " " + word
		}
	}
	number := func(n float32) string { return strconv.FormatFloat(float64(n), 'g', 6, 32) }
	add(r.Volatility == catalog.Immutable, "IMMUTABLE")
	add(r.Volatility == catalog.Stable, "STABLE")
	add(r.Parallel == "s", "PARALLEL SAFE")
	add(r.Parallel == "r", "PARALLEL RESTRICTED")
	add(r.Strict, "STRICT")
	add(r.SecurityDefiner, "SECURITY DEFINER")
	add(r.Leakproof, "LEAKPROOF")
	add(r.Cost != defaultCost, "COST "+number(r.Cost))
	add(r.ReturnsSet && r.Rows != defaultRows, "ROWS "+number(r.Rows))
	return words
}

// quoteSetting returns the value of a SET clause as SQL. Each element of a list of names is a string of
// its own, because one string would be taken for one name.
func quoteSetting(s catalog.Setting) string {
	names := []string{s.Value}
	if s.Name == "search_path" {
		names = nil
		if settings.EachName(s.Value, func(name string) { names = append(names, name) }); names == nil {
			names = []string{""}
		}
	}
	for i := range names {
		names[i] = sql.QuoteString(names[i])
	}
	return strings.Join(names, ", ")
}
