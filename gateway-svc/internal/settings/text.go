package settings

import (
	"strings"

	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
)

// Text returns the values of a SET statement as one string.
func Text(s *ast.SetVar) (string, error) {
	p := Lookup(s.Name)
	list := p != nil && p.List()
	if len(s.Args) > 1 && !list {
		return "", dberr.New(dberr.InvalidParameterValue, "SET %s takes only one argument", s.Name)
	}
	var parts []string
	for _, a := range s.Args {
		text := ""
		switch a := a.(type) {
		case *ast.Literal:
			text = a.Text
			if list && s.Name != "datestyle" {
				text = sql.QuoteName(text)
			}
		case *ast.Unary:
			if l, ok := a.X.(*ast.Literal); ok {
				text = a.Op + l.Text
			}
		case *ast.Cast:
			if l, ok := a.X.(*ast.Literal); ok {
				text = "INTERVAL '" + l.Text + "'"
			}
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, ", "), nil
}
