package syntax

import (
	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
)

// level holds the names that one block or loop declares.
type level struct {
	parent *level
	label  *Label // nil for the operand of CASE
	names  map[string]declaration
}

// declaration is a name of a variable. Declarations are numbered in the order of the text.
type declaration struct {
	v      *Var
	number int
}

// Scope is the set of variables that are visible at one point of a body.
type Scope struct {
	level    *level
	declared int // the number of declarations before that point
}

// Lookup resolves the leading parts of a dotted name, which are the name of a variable, or a label
// followed by the name of a variable. It returns the variable and the number of those parts, or nil.
// A parameter also has the name $n. If more parts follow, the variable must be one for which
// composite returns true.
func (s Scope) Lookup(parts []string, composite func(*Var) bool) (*Var, int) {
	for l := s.level; l != nil; l = l.parent {
		if v := s.find(l, parts[0]); v != nil && (len(parts) == 1 || composite(v)) {
			return v, 1
		}
		if len(parts) > 1 && l.label != nil && l.label.Name == parts[0] {
			if v := s.find(l, parts[1]); v != nil && (len(parts) == 2 || composite(v)) {
				return v, 2
			}
		}
	}
	return nil, 0
}

// Named returns the variable with an unqualified name, or nil.
func (s Scope) Named(name string) *Var {
	v, _ := s.Lookup([]string{name}, nil)
	return v
}

func (s Scope) find(l *level, name string) *Var {
	if d, ok := l.names[name]; ok && d.number < s.declared {
		return d.v
	}
	return nil
}

// Form says how the text of a SQL fragment is parsed.
type Form uint8

const (
	Statement  Form = iota
	Expression      // a query without the keyword SELECT
	Assignment      // target := expression
)

// SQL is a fragment of SQL in a body.
type SQL struct {
	Number int // counts the fragments of the function from 0
	Form   Form
	Text   string
	Scope  Scope
	// Uses lists the variables that the text may refer to.
	Uses []*Var
	// Variable is set if the fragment is nothing but the name of a variable.
	Variable *Var
	// targetSteps is the number of fields in the target of an assignment that Assign.Target covers.
	targetSteps int
}

// Parse returns a new syntax tree of the fragment. An expression, or that of an assignment, becomes
// a SELECT. Positions refer to Text.
func (q *SQL) Parse() (ast.Stmt, error) {
	switch q.Form {
	case Expression:
		return sql.ParseSelectList(q.Text)
	case Assignment:
		_, query, err := q.ParseAssignment()
		return query, err
	}
	return sql.ParseOne(q.Text)
}

// ParseAssignment returns the subscripts and fields that follow Assign.Target, and the expression.
func (q *SQL) ParseAssignment() ([]ast.PathStep, *ast.Select, error) {
	path, query, err := sql.ParseAssignment(q.Text)
	if err != nil {
		return nil, nil, err
	}
	return path[q.targetSteps:], query, nil
}

// Expr returns a new syntax tree of the fragment if it is a single expression without clauses such
// as FROM. Otherwise it returns nil.
func (q *SQL) Expr() ast.Expr {
	stmt, err := q.Parse()
	if err != nil {
		return nil
	}
	s, _ := stmt.(*ast.Select)
	return OnlyExpr(s)
}

// OnlyExpr returns the expression of a query that consists of nothing else, or nil.
func OnlyExpr(q *ast.Select) ast.Expr {
	if q == nil || len(q.Targets) != 1 || q.With != nil || q.Distinct || q.Into != nil || q.From != nil || q.AsOf != nil || q.Where != nil ||
		q.GroupBy != nil || q.Having != nil || q.Windows != nil || q.OrderBy != nil || q.Limit != nil || q.Offset != nil || q.Locking != nil || q.Wait != nil {
		return nil
	}
	switch x := q.Targets[0].X.(type) {
	case *ast.FieldStar:
		return nil
	case *ast.ColumnRef:
		if x.Star {
			return nil
		}
	}
	return q.Targets[0].X
}
