package format

import "nodedb.internal/gateway-svc/internal/sql/ast"

// Swap returns what is written in the place of an Expr, TableExpr, *Select or *TypeName: the node
// itself, or another one of its sort.
type Swap func(node any) any

// Query returns a query as SQL, the outermost one with a line for each column and clause.
func Query(q *ast.Select, swap Swap) string {
	f := formatter{swap: swap}
	f.query(q)
	return f.String()
}

func swapped[T any](f *formatter, node T) T {
	if f.swap == nil || any(node) == nil {
		return node
	}
	return f.swap(node).(T)
}

// line returns what goes before a part that may begin a line, so far indented.
func (f *formatter) line(indent int) string {
	if f.swap == nil || f.depth > 1 {
		return " "
	}
	return "\n     "[:1+indent]
}
