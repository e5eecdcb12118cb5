package routinedef

import (
	"nodedb.internal/gateway-svc/internal/plpgsql/syntax"
	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/sql/format"
	"nodedb.internal/gateway-svc/internal/viewdef"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// Formula is the body of a function that only computes an expression. Its value is that of the first
// case whose condition is true, and Result if there is none.
type Formula struct {
	Cases  []FormulaCase
	Result ast.Expr
}

// FormulaCase is a branch of an IF statement.
type FormulaCase struct {
	Cond ast.Expr
	Then *Formula
}

// maxFormula is the size of the longest body that is considered for inlining, in bytes.
const maxFormula = 16 << 10

// FormulaOf returns the body of r as a formula without subqueries, or nil if it is anything else. A
// volatile PL/pgSQL function has no formula, so that its errors keep their context lines.
func FormulaOf(snap *catalog.Snapshot, r *catalog.Routine) *Formula {
	kind := r.Result.Type.Kind
	if r.Kind != catalog.Function || r.ReturnsSet || r.SecurityDefiner || kind == value.Void || kind == value.Record {
		return nil
	}
	text, err := viewdef.RoutineText(snap, r)
	if err != nil || len(text) > maxFormula {
		return nil
	}
	if r.Language == catalog.SQL {
		stmt, _ := sql.ParseOne(text)
		if q, ok := stmt.(*ast.Select); ok && isPlain(syntax.OnlyExpr(q)) {
			return &Formula{Result: syntax.OnlyExpr(q)}
		}
		return nil
	}
	if r.Volatility == catalog.Volatile || len(r.Outputs()) > 0 {
		return nil
	}
	signature := syntax.Signature{Name: r.Name}
	for _, p := range r.Params {
		signature.Params = append(signature.Params, syntax.Param{Name: p.Name, In: true})
	}
	f, err := syntax.Parse(text, signature)
	if err != nil || len(f.Body.Vars) > 0 || len(f.Body.Handlers) > 0 {
		return nil
	}
	return formulaOfStatements(f.Body.Body)
}

// formulaOfStatements accepts IF statements whose branches all return, followed by RETURN.
func formulaOfStatements(body []syntax.Stmt) *Formula {
	f := &Formula{}
	for len(body) > 0 {
		switch s := body[0].(type) {
		case *syntax.Return:
			if s.Value == nil {
				return nil
			}
			if f.Result = s.Value.Expr(); !isPlain(f.Result) {
				return nil
			}
			return f
		case *syntax.If:
			for _, b := range s.Branches {
				c := FormulaCase{Cond: b.Cond.Expr(), Then: formulaOfStatements(b.Body)}
				if f.Cases = append(f.Cases, c); !isPlain(c.Cond) || c.Then == nil {
					return nil
				}
			}
			if body = body[1:]; len(s.Else) > 0 {
				body = s.Else
			}
		default:
			return nil
		}
	}
	return nil
}

// isPlain reports whether x is an expression without a subquery. x may be nil.
func isPlain(x ast.Expr) bool {
	queries := 0
	format.Query(&ast.Select{Where: x}, func(node any) any {
		if _, ok := node.(*ast.Select); ok {
			queries++
		}
		return node
	})
	return x != nil && queries == 1
}
