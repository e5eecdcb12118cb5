package settings

import (
	"strings"

	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/services/base/dberr"
)

// Text returns the text of SET's values.
func Text(s *sql.SetVar) (string, error) {
	p := Lookup(s.Name)
	list := p != nil && p.List()
	if len(s.Args) > 1 && !list {
		return "", dberr.New(dberr.InvalidParameterValue, "SET %s takes only one argument", s.Name)
	}
	var parts []string
	for _, a := range s.Args {
		text := ""
		switch a := a.(type) {
		case *sql.Literal:
			text = a.Text
			if list && s.Name != "datestyle" {
				text = sql.QuoteName(text)
			}
		case *sql.Unary:
			if l, ok := a.X.(*sql.Literal); ok {
				text = a.Op + l.Text
			}
		case *sql.Cast:
			if l, ok := a.X.(*sql.Literal); ok {
				text = "INTERVAL '" + l.Text + "'"
			}
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, ", "), nil
}
