package planner

import (
	"strconv"
	"strings"

	"nodedb.internal/gateway-svc/internal/sql/ast"
)

func itoa(n int) string { return strconv.Itoa(n) }

// lastPart returns the last component of a qualified name.
func lastPart(name string) string { return name[strings.LastIndexByte(name, '.')+1:] }

// startOffset returns the byte offset of an expression's first character.
func startOffset(e ast.Expr) int {
	if c, ok := e.(*ast.Cast); ok && c.Style == ast.CastPrefix {
		return startOffset(c.X) // PostgreSQL treats the cast as a constant at the position of the literal
	}
	return int(ast.Start(e))
}

// columnName returns the name that PostgreSQL gives to an output column without AS.
func columnName(e ast.Expr) string {
	if n, _ := figureName(e); n != "" {
		return n
	}
	return "?column?"
}

// figureName returns the implicit column name of an expression and its strength: 0 for no name, 1
// for a weak name such as a type name, and 2 for a strong name.
func figureName(e ast.Expr) (string, int) {
	switch e := e.(type) {
	case *ast.ColumnRef:
		if !e.Star {
			return e.Parts[len(e.Parts)-1], 2
		}
	case *ast.Field:
		return e.Name, 2
	case *ast.Subscript:
		return figureName(e.X)
	case *ast.Func:
		switch e.Syntax {
		case ast.SimilarCall:
			return "substring", 2
		}
		return e.Name, 2
	case *ast.Cast:
		n, strength := figureName(e.X)
		if strength <= 1 {
			name := e.Type.Name
			return name, 1
		}
		return n, strength
	case *ast.Case:
		if e.Else != nil {
			if n, strength := figureName(e.Else); strength > 1 {
				return n, strength
			}
		}
		return "case", 1
	case *ast.Coalesce:
		return "coalesce", 2
	case *ast.MinMax:
		if e.Greatest {
			return "greatest", 2
		}
		return "least", 2
	case *ast.NullIf:
		return "nullif", 2
	case *ast.ArrayCtor:
		return "array", 2
	case *ast.RowCtor:
		return "row", 2
	case *ast.Grouping:
		return "grouping", 2
	case *ast.Collate:
		return figureName(e.X)
	case *ast.Subquery:
		switch e.Kind {
		case ast.ExistsSubquery:
			return "exists", 2
		case ast.ArraySubquery:
			return "array", 2
		}
		q := e.Query
		for q.Op != ast.NoSetOp {
			q = q.Left
		}
		if len(q.Targets) > 0 {
			if q.Targets[0].Name != "" {
				return q.Targets[0].Name, 2
			}
			return figureName(q.Targets[0].X)
		}
		if q.Values != nil {
			return "column1", 2
		}
	case *ast.SQLValue:
		return [...]string{
			ast.CurrentDate: "current_date", ast.CurrentTime: "current_time", ast.CurrentTimestamp: "current_timestamp",
			ast.LocalTime: "localtime", ast.LocalTimestamp: "localtimestamp", ast.CurrentRole: "current_role",
			ast.CurrentUser: "current_user", ast.SessionUser: "session_user", ast.UserKeyword: "user",
			ast.CurrentCatalog: "current_catalog", ast.CurrentSchema: "current_schema",
		}[e.Kind], 2
	case *ast.XML:
		return e.Name, 2
	}
	return "", 0
}
