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

// EachName calls f for each name in a comma-separated list of quoted or unquoted names. It does not
// allocate for typical names.
func EachName(s string, f func(string)) {
	for i := 0; i < len(s); {
		switch {
		case s[i] == ',' || s[i] == ' ' || s[i] == '\t' || s[i] == '\n':
			i++
		case s[i] == '"':
			end := i + 1
			for end < len(s) && (s[end] != '"' || strings.HasPrefix(s[end:], `""`)) {
				if s[end] == '"' {
					end++
				}
				end++
			}
			f(strings.ReplaceAll(s[i+1:end], `""`, `"`))
			i = end + 1
		default:
			end := strings.IndexByte(s[i:], ',')
			if end < 0 {
				end = len(s) - i
			}
			f(strings.ToLower(strings.TrimSpace(s[i : i+end])))
			i += end
		}
	}
}
