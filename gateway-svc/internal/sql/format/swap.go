package format

import "nodedb.internal/gateway-svc/internal/sql/ast"

// Swap returns the node to write instead of an Expr, TableExpr, *Select, *TypeName, *PathPattern or
// *PathElement. The result is the node itself or another node of the same category.
type Swap func(node any) any

// Query returns a query as SQL. If swap is not nil, it is applied to each node, and the outermost
// query gets one line for each column and clause.
func Query(q *ast.Select, swap Swap) string {
	f := formatter{swap: swap}
	f.writeQuery(q)
	return f.String()
}

// Statement returns a query, INSERT, UPDATE or DELETE as one line of SQL. It applies swap to each node,
// and also to each *ast.Insert.
func Statement(s ast.Stmt, swap Swap) string {
	f := formatter{swap: swap, depth: 1}
	f.writeStatement(s)
	return f.String()
}

// SwappedExpr returns an expression as SQL, after applying swap to each node.
func SwappedExpr(x ast.Expr, swap Swap) string {
	f := formatter{swap: swap}
	f.writeExpr(x)
	return f.String()
}

func applySwap[T any](f *formatter, node T) T {
	if f.swap == nil || any(node) == nil {
		return node
	}
	return f.swap(node).(T)
}

// lineSeparator returns the separator before a part that may begin a new line: a line break with the given
// indentation, or a space.
func (f *formatter) lineSeparator(indent int) string {
	if f.swap == nil || f.depth > 1 {
		return " "
	}
	return "\n     "[:1+indent]
}
