package physical

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// Explain returns the description of a plan. If Analyze is set, it runs the plan first.
type Explain struct {
	Plan    *Prepared
	Analyze bool
	Costs   bool // show estimates
	// Uncounted hides the measurements of the nodes.
	Uncounted bool
	Timing    bool // with Analyze, show the time of each node
	Summary   bool // with Analyze, show the total time
	JSON      bool
	JSONType  value.Type
}

// Types returns a single column, which holds lines of text or one JSON document.
func (n *Explain) Types() []value.Type { return []value.Type{n.JSONType} }

// Explain describes the node.
func (n *Explain) Explain(*Explainer) *ExplainNode { return &ExplainNode{Name: "explain"} }

// Open returns an operator that produces the output of EXPLAIN.
func (n *Explain) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	e := &Explainer{Prepared: n.Plan, Execution: x, costs: n.Costs, timing: n.Timing}
	begin := time.Now()
	if n.Analyze {
		var err error
		if e.actuals, err = n.run(ctx, x); err != nil {
			return nil, err
		}
	}
	if n.Uncounted {
		e.actuals = nil
	}
	took, summary := millis(time.Since(begin)), n.Analyze && n.Summary
	root := e.explainPlan()
	b := value.NewBatch(n.Types(), 1)
	if n.JSON {
		top := map[string]any{"Plan": jsonNode(root)}
		if summary {
			top["Execution Time"] = took
		}
		doc, err := json.MarshalIndent([]any{top}, "", "  ")
		if err != nil {
			return nil, err
		}
		b.AppendRow([]value.Value{value.NewString(value.JSON, value.Reveal(string(doc), inJSON{x.Snapshot}))})
	} else {
		lines := root.Lines()
		if summary {
			lines = append(lines, fmt.Sprintf("Execution Time: %.3f ms", took))
		}
		for _, l := range lines {
			b.AppendRow([]value.Value{value.NewText(value.Reveal(l, x.Snapshot))})
		}
	}
	return &exec.Batches{List: []*value.Batch{b}}, nil
}

// run runs the plan in a separate execution that uses the same Remote.
func (n *Explain) run(ctx context.Context, x *Execution) (map[Node]*actual, error) {
	inner := &Execution{
		C: x.C, Remote: x.Remote, Snapshot: x.Snapshot, Memory: x.Memory, BufferInput: x.BufferInput, SessionObjects: x.SessionObjects,
		Sizes: x.Sizes, OldSnapshot: x.OldSnapshot, Nested: x.Nested, TextStats: x.TextStats, Nesting: x.Nesting, actuals: map[Node]*actual{},
	}
	saved := x.C.Subquery
	rows, err := n.Plan.Run(ctx, inner, nil)
	x.C.Subquery = saved
	if n.Plan.Shape.Writes != None {
		inner.Note(n.Plan.Root, "rows written", fmt.Sprint(rows))
	}
	return inner.actuals, err
}

// Describe returns the plan's description, including subplans and CTEs. If x is not nil, the
// description also names the shards that are read.
func (p *Prepared) Describe(x *Execution) *ExplainNode {
	return (&Explainer{Prepared: p, Execution: x}).explainPlan()
}

func (e *Explainer) explainPlan() *ExplainNode {
	p := e.Prepared
	root := e.explainNode(p.Root)
	for i, c := range p.CTEs {
		root.Inputs = append(root.Inputs, &ExplainNode{Name: fmt.Sprintf("CTE %d", i+1), Inputs: e.explainNodes(c)})
	}
	for i, s := range p.Subplans {
		name := fmt.Sprintf("subplan %d", i+1)
		if s.Correlated {
			name += " (for each row)"
		}
		root.Inputs = append(root.Inputs, &ExplainNode{Name: name, Inputs: e.explainNodes(s.Root)})
	}
	return root
}

// explainNode describes a node with its estimates and measurements. A node that has no line of its own
// fills in the values that the line of its input lacks.
func (e *Explainer) explainNode(n Node) *ExplainNode {
	x := n.Explain(e)
	judged := x.estimate != nil
	if est, ok := e.Prepared.Estimates[n]; ok && e.costs && !judged {
		x.estimate = &est
	}
	if e.actuals == nil {
		return x
	}
	a := cmp.Or(e.actuals[n], &actual{})
	x.actual, x.timed = cmp.Or(x.actual, a), e.timing
	x.Props = append(x.Props, a.notes...)
	if x.estimate != nil && !judged && a.loops > 0 && yieldsEstimated(n) {
		switch ratio := max(a.meanRows(), 1) / max(x.estimate.Rows, 1); {
		case ratio >= misestimateFactor:
			x.Add("estimate", fmt.Sprintf("%.0f times too low", ratio))
		case 1/ratio >= misestimateFactor && a.ended == a.loops:
			x.Add("estimate", fmt.Sprintf("%.0f times too high", 1/ratio))
		}
	}
	return x
}

// misestimateFactor is the error factor at which EXPLAIN ANALYZE points out a wrong estimate.
const misestimateFactor = 10

// yieldsEstimated reports whether a node's output can be compared with its estimate. The estimate
// of a read counts rows before shards group or limit them, and a write may return no rows.
func yieldsEstimated(n Node) bool {
	if r, ok := n.(*Read); ok {
		return r.Source.Aggregate == nil && r.Limit == nil
	}
	return len(n.Types()) > 0
}

// inJSON escapes type names and enum labels for use inside a JSON string.
type inJSON struct{ value.Types }

func escapeJSON(s string) string {
	b := value.AppendJSONString(nil, s)
	return string(b[1 : len(b)-1])
}

// TypeName returns the escaped name.
func (t inJSON) TypeName(ref uint32) string { return escapeJSON(t.Types.TypeName(ref)) }

// Label returns the escaped label.
func (t inJSON) Label(v value.Value) (string, bool) {
	s, ok := t.Types.Label(v)
	return escapeJSON(s), ok
}
