package physical

import (
	"context"

	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// KeyedRead is an input that a node reads repeatedly, either for a list of keys or as a whole.
type KeyedRead struct {
	Whole Node
	// Probed returns at least the rows of Whole that have the keys in Slot. It is nil if no index
	// can find rows by those keys.
	Probed Node
	Slot   int
	// Most is the number of keys up to which lookups are cheaper than reading Whole.
	Most float64
	// These estimates are set only with Probed: the rows of Whole, and the rows and microseconds per key.
	Rows, RowsPerKey, WorkPerKey float64
}

// OpenKeys starts a read that returns at least the rows with the given keys, all of which the caller
// must be prepared to keep. Probed must not be nil.
func (r *KeyedRead) OpenKeys(ctx context.Context, x *Execution, keys [][]value.Value) (exec.Operator, error) {
	x.slots[r.Slot], x.keepsRows = keys, true
	defer func() { x.keepsRows = false }()
	return x.Open(ctx, r.Probed)
}

// Explain describes the lookup, or the whole read if there is no lookup.
func (r *KeyedRead) Explain(e *Explainer) *ExplainNode {
	if r.Probed != nil {
		return e.explainNode(r.Probed)
	}
	return e.explainNode(r.Whole)
}

// Charge is the memory that the current run of a node holds. A consumer such as EXISTS may abandon
// a run without reading it to its end, so the next run of the node releases that memory.
type Charge struct {
	budget *exec.Budget
	what   string
	before int64 // the use of the budget when the run began
	held   int
}

// BeginCharge returns the Charge for a new run of the node that owns slot. what names the node in errors.
func (x *Execution) BeginCharge(slot int, what string) *Charge {
	if abandoned, ok := x.slots[slot].(*Charge); ok {
		// A lookup join above the node may have released the memory already.
		abandoned.held = min(abandoned.held, max(0, int(x.Memory.Used()-abandoned.before)))
		abandoned.Release()
	}
	c := &Charge{budget: x.Memory, what: what, before: x.Memory.Used()}
	x.slots[slot] = c
	return c
}

// Update records that one structure, which held *held bytes, now holds the given number.
func (c *Charge) Update(held *int, bytes int) error {
	more := bytes - *held
	*held, c.held = bytes, c.held+more
	return c.budget.Use(more, c.what)
}

// Share returns the given fraction of the execution's memory limit, in bytes.
func (c *Charge) Share(divisor int) int {
	if c.budget == nil {
		return 1 << 40
	}
	return int(c.budget.Limit) / divisor
}

// Held returns the number of bytes that the run holds.
func (c *Charge) Held() int { return c.held }

// Release releases all memory of the run.
func (c *Charge) Release() {
	_ = c.budget.Use(-c.held, c.what) // Releasing cannot fail.
	c.held = 0
}
