package viewdef

import (
	"strings"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/sql/format"
	"nodedb.internal/services/schema/catalog"
)

// OfPolicy wraps a condition of one of a table's row policies in a view without columns.
func OfPolicy(table *catalog.Collection, cond *catalog.View) *catalog.Collection {
	return &catalog.Collection{Schema: table.Schema, Name: table.Name, Engine: catalog.Viewed, View: cond}
}

// Condition returns a policy condition in the form that CREATE POLICY accepts. Columns are
// qualified with the table name only if the condition has subqueries.
func Condition(snap *catalog.Snapshot, table *catalog.Collection, cond *catalog.View, visible Visible) (string, error) {
	text, err := Text(snap, OfPolicy(table, cond), visible)
	if err != nil {
		return "", err
	}
	q, err := Parse(text)
	if err != nil {
		return "", err
	}
	queries := 0
	format.Query(q, func(node any) any {
		if _, ok := node.(*ast.Select); ok {
			queries++
		}
		return node
	})
	if queries > 1 {
		return format.Expr(q.Where), nil
	}
	text = format.Query(&ast.Select{Where: q.Where}, func(node any) any {
		if c, ok := node.(*ast.ColumnRef); ok && len(c.Parts) == 2 && !c.Star {
			return &ast.ColumnRef{Parts: c.Parts[1:]}
		}
		return node
	})
	_, text, _ = strings.Cut(text, "WHERE ")
	return text, nil
}
