// Package planmem counts the memory that parsing and planning a statement take against the query
// memory of the process, and ends that work when the statement is canceled or times out.
//
// The parser and the planner allocate too many small objects to count each one, so they report
// estimates: TokenSize per token, NodeSize per expression node, and the size of each constant.
// A statement goes through several passes, and may be parsed or planned more than once. Each pass
// counts from zero, and the statement is charged for the largest pass until it ends.
package planmem

import (
	"context"

	"nodedb.internal/services/base/dberr"
)

const (
	// TokenSize is the estimated memory per token, in bytes. It covers the syntax tree and the plan
	// that usually follow, so that a statement that is too long fails before either is built.
	TokenSize = 256
	// NodeSize is the estimated memory of one node of a bound or lowered expression, in bytes.
	NodeSize = 128

	// checkInterval is how many bytes are counted between two checks of the context and the budget.
	checkInterval = 256 << 10
)

// Budget is the memory that a Meter charges. *exec.Budget implements it.
type Budget interface {
	Use(n int, what string) error
	Close()
}

// Meter measures one statement. It belongs to the statement's goroutine. A nil Meter has no limits.
type Meter struct {
	ctx    context.Context
	budget Budget

	used      int   // bytes counted by the current pass
	unchecked int   // the work since the last check, in bytes
	charged   int   // bytes charged to budget
	err       error // the first failure, which all later calls return
}

// New returns a Meter for a statement that runs until ctx ends. The caller must close it.
func New(ctx context.Context, budget Budget) *Meter { return &Meter{ctx: ctx, budget: budget} }

// Close releases the memory that the statement was charged.
func (m *Meter) Close() { m.budget.Close() }

// StartPass begins a pass that keeps only kept bytes from earlier passes.
func (m *Meter) StartPass(kept int) {
	if m != nil {
		m.used = kept
	}
}

// Used returns the bytes that the current pass has counted.
func (m *Meter) Used() int {
	if m == nil {
		return 0
	}
	return m.used
}

// Add counts n more bytes. It fails if there is no memory for them or the statement has ended.
func (m *Meter) Add(n int) error {
	if m == nil {
		return nil
	}
	m.used += n
	return m.recordWork(n)
}

// Step records work whose memory is already counted, so that a long pass still notices the end of
// the statement.
func (m *Meter) Step() error {
	if m == nil {
		return nil
	}
	return m.recordWork(NodeSize)
}

// Reach raises the count of the current pass to size bytes. It is a value.Meter.
func (m *Meter) Reach(size int) error {
	if m == nil {
		return nil
	}
	m.used = max(m.used, size)
	return m.recordWork(checkInterval)
}

func (m *Meter) recordWork(work int) error {
	if m.unchecked += work; m.unchecked >= checkInterval && m.err == nil {
		m.unchecked = 0
		m.err = m.checkLimits()
	}
	return m.err
}

func (m *Meter) checkLimits() error {
	if err := m.ctx.Err(); err != nil {
		return dberr.Wrap(err, dberr.QueryCanceled, "canceling statement due to user request")
	}
	if m.used <= m.charged {
		return nil
	}
	more := m.used - m.charged
	m.charged = m.used
	if err := m.budget.Use(more, "parsing and planning"); err != nil {
		return dberr.From(err).WithHint("Send smaller statements, pass long lists as array parameters, load rows with COPY, or raise --query-memory.")
	}
	return nil
}
