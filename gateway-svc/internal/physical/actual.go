package physical

import (
	"context"
	"slices"
	"strconv"
	"time"

	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// Estimate is the planner's estimate for one run of a node, including its inputs.
type Estimate struct {
	Start, Cost float64 // µs until the first row and until the last row
	Rows        float64
	Width       int // bytes per row
}

// actual holds the measurements of all runs of a node, including its inputs.
type actual struct {
	loops, rows  int64
	ended        int64 // runs that were read to the end
	start, total time.Duration
	notes        []ExplainProp
	counters     map[string]int64
}

// Open creates the operator of a node. Nodes open their inputs through this method, so that EXPLAIN
// ANALYZE can count their rows.
func (x *Execution) Open(ctx context.Context, n Node) (exec.Operator, error) {
	if x.actuals == nil {
		return n.Open(ctx, x)
	}
	begin := time.Now()
	op, err := n.Open(ctx, x)
	if err != nil {
		return nil, err
	}
	m := x.Measure(n, op)
	m.(*measured).addTime(begin)
	return m, nil
}

// Measure instruments an operator for EXPLAIN ANALYZE, as Open does. It is for an operator that
// produces the rows of n but was not created by Open.
func (x *Execution) Measure(n Node, op exec.Operator) exec.Operator {
	if x.actuals == nil {
		return op
	}
	a := x.measurementsFor(n)
	a.loops++
	return &measured{op: op, a: a}
}

// Note sets a property of a node that EXPLAIN ANALYZE shows. It replaces an earlier value with the
// same name.
func (x *Execution) Note(n Node, name, value string) {
	if x.actuals == nil {
		return
	}
	a := x.measurementsFor(n)
	if i := slices.IndexFunc(a.notes, func(p ExplainProp) bool { return p.Name == name }); i >= 0 {
		a.notes[i].Value = value
	} else {
		a.notes = append(a.notes, ExplainProp{name, value})
	}
}

// Analyzing reports whether EXPLAIN ANALYZE runs the plan.
func (x *Execution) Analyzing() bool { return x.actuals != nil }

// Count adds to a counter of a node that EXPLAIN ANALYZE shows. It sums over all runs of the node.
func (x *Execution) Count(n Node, name string, delta int64) {
	if x.actuals == nil {
		return
	}
	a := x.measurementsFor(n)
	if a.counters == nil {
		a.counters = map[string]int64{}
	}
	a.counters[name] += delta
	x.Note(n, name, strconv.FormatInt(a.counters[name], 10))
}

func (x *Execution) measurementsFor(n Node) *actual {
	if x.actuals[n] == nil {
		x.actuals[n] = &actual{}
	}
	return x.actuals[n]
}

// measured wraps an operator to measure one run of a node.
type measured struct {
	op             exec.Operator
	a              *actual
	started, ended bool
}

func (m *measured) Next(ctx context.Context, b *value.Batch) error {
	begin := time.Now()
	err := m.op.Next(ctx, b)
	m.addTime(begin)
	switch {
	case err == nil:
		m.a.rows += int64(b.N)
		m.started = m.started || b.N > 0
	case !m.ended:
		m.ended = true
		m.a.ended++
	}
	return err
}

func (m *measured) addTime(since time.Time) {
	d := time.Since(since)
	m.a.total += d
	if !m.started {
		m.a.start += d
	}
}
