package physical

import (
	"fmt"
	"math"
	"strings"
	"time"
)

// Lines renders the description as text, indented by two spaces per level.
func (n *ExplainNode) Lines() []string {
	var out []string
	n.appendLines(&out, 0)
	return out
}

func (n *ExplainNode) appendLines(out *[]string, depth int) {
	pad := strings.Repeat("  ", depth)
	arrow := ""
	if depth > 0 {
		arrow = "-> "
	}
	*out = append(*out, pad+arrow+n.Name+n.statsText())
	for _, p := range n.Props {
		*out = append(*out, pad+strings.Repeat(" ", len(arrow)+2)+p.Name+": "+p.Value)
	}
	for _, in := range n.Inputs {
		in.appendLines(out, depth+1)
	}
}

// statsText returns the estimates and measurements at the end of a node's line, in PostgreSQL's
// format. Costs and times are in milliseconds.
func (n *ExplainNode) statsText() (s string) {
	if e := n.estimate; e != nil {
		s = fmt.Sprintf("  (cost=%.2f..%.2f rows=%.0f width=%d)", e.Start/1000, e.Cost/1000, e.Rows, e.Width)
	}
	a := n.actual
	if a == nil {
		return s
	}
	if a.loops == 0 {
		return s + " (never executed)"
	}
	s += " (actual "
	if n.timed {
		s += fmt.Sprintf("time=%.3f..%.3f ", a.meanTime(a.start), a.meanTime(a.total))
	}
	return s + fmt.Sprintf("rows=%.0f loops=%d)", a.meanRows(), a.loops)
}

func jsonNode(n *ExplainNode) map[string]any {
	m := map[string]any{"Node Type": n.Name}
	if e := n.estimate; e != nil {
		m["Startup Cost"], m["Total Cost"] = roundForJSON(e.Start/10)/100, roundForJSON(e.Cost/10)/100
		m["Plan Rows"], m["Plan Width"] = roundForJSON(e.Rows), e.Width
	}
	if a := n.actual; a != nil {
		m["Actual Rows"], m["Actual Loops"] = a.meanRows(), a.loops
		if n.timed {
			m["Actual Startup Time"], m["Actual Total Time"] = a.meanTime(a.start), a.meanTime(a.total)
		}
	}
	for _, p := range n.Props {
		m[p.Name] = p.Value
	}
	if len(n.Inputs) > 0 {
		var in []any
		for _, i := range n.Inputs {
			in = append(in, jsonNode(i))
		}
		m["Plans"] = in
	}
	return m
}

// roundForJSON rounds f to an integer, and replaces values that JSON cannot represent.
func roundForJSON(f float64) float64 {
	if f < math.MaxFloat64 {
		return math.Round(f)
	}
	return math.MaxFloat64
}

func (a *actual) meanRows() float64 { return math.Round(float64(a.rows) / float64(max(a.loops, 1))) }

func (a *actual) meanTime(d time.Duration) float64 { return millis(d / time.Duration(max(a.loops, 1))) }

func millis(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
