package planner

import (
	"strings"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/value"
)

// planExplain plans EXPLAIN, which shows the plan of the statement inside it. With ANALYZE, it runs
// that plan first.
func (b *binder) planExplain(p *physical.Prepared, q *ast.Explain) error {
	n := &physical.Explain{Costs: true, Timing: true, Summary: true}
	format := "text"
	for i := range q.Options {
		o := &q.Options[i]
		word := ""
		if l, ok := o.Value.(*ast.Literal); ok {
			word = strings.ToLower(l.Text)
			if l.Kind == ast.BoolLiteral || l.Kind == ast.IntLiteral {
				word = map[bool]string{true: "on", false: "off"}[l.Int != 0]
			}
		}
		on := word != "off" && word != "false"
		switch o.Name {
		case "analyze":
			n.Analyze = on
		case "format":
			format = word
		case "costs":
			n.Costs = on
		case "timing":
			n.Timing = on
		case "summary":
			n.Summary = on
		case "verbose", "buffers", "settings", "wal", "distributed":
		default:
			return b.errorf(o.Pos(), dberr.SyntaxError, "unrecognized EXPLAIN option \"%s\"", o.Name)
		}
	}
	t := textType
	switch format {
	case "text":
	case "json":
		n.JSON = true
		t = value.Of(value.JSON)
	default:
		return b.unsupportedError(-1, "EXPLAIN format \"%s\" is not supported", format)
	}
	inner := &physical.Prepared{Estimates: map[physical.Node]physical.Estimate{}}
	if err := b.planStatement(inner, q.Stmt); err != nil {
		return err
	}
	if inner.Root == nil {
		return b.unsupportedError(-1, "this statement cannot be explained")
	}
	if err := b.planTextStatistics(inner); err != nil {
		return err
	}
	// Hide estimates and row counts that could reveal rows which a policy hides. Statistics cover
	// all rows, and so do the counts of the nodes below a policy.
	n.Plan, n.Costs, n.Uncounted = inner, n.Costs && !b.security.Binding, b.security.AtGateway
	p.Command = "EXPLAIN"
	p.Root, p.Guards = n, inner.Guards
	p.Columns = []rpcclient.Column{{Name: "QUERY PLAN", Type: t}}
	if n.Analyze {
		p.Shape, p.AsOf = inner.Shape, inner.AsOf
	} else {
		p.ReadOnly = true
	}
	n.JSONType = t
	return nil
}
