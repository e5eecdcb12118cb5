package physical

import (
	"context"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// Parts runs a statement that consists of several writes: the data-modifying queries in its WITH
// clause, or the actions of MERGE. Each part runs exactly once and to completion before the first
// row is returned. No part sees the writes of another, and a row is changed only by the first part
// that reaches it.
type Parts struct {
	// Before and After hold the numbers of the CTEs that run before and after Main.
	Before, After []int
	// Main is nil for MERGE, which reports the total row count of all parts and fails if it reaches
	// a row twice.
	Main Node
	// Query is set if Main does not write. The statement then reports the number of rows that Main
	// returns.
	Query bool
}

// RangeDelete is a DELETE that removes every matching row written before it, including rows that it
// cannot see. It must run before the other parts of its statement insert into the collection.
type RangeDelete interface {
	Node
	// DeletesRange only marks the type.
	DeletesRange()
}

// changed holds the keys of the rows that the parts of a statement have updated or deleted.
type changed struct {
	keys  map[catalog.ID]map[string]bool
	merge bool
}

// isUpsertPart reports whether the INSERT is one of several parts and may change existing rows.
func (n *Insert) isUpsertPart(x *Execution) bool {
	return x.changed != nil && (n.Overwrite || n.Conflict != nil && len(n.Conflict.Set) > 0)
}

// NoteWritten keeps later parts of the statement from changing a row that an engine's insert has
// written.
func (n *Insert) NoteWritten(x *Execution, key string) {
	if n.isUpsertPart(x) {
		x.NewKeyReader(n.Maker.Coll, 0, nil).seen[key] = true
	}
}

// noteChanged records the pending rows that were written, so that later parts do not change them.
func (w *inserter) noteChanged() {
	m := w.n.Maker
	seen := w.x.NewKeyReader(m.Coll, 0, KeyOf).seen
	if !w.mayConflict() {
		for _, r := range w.pending {
			seen[string(r.Key)] = true
		}
		return
	}
	key := make([]value.Value, len(m.keyAt))
	for _, b := range w.returned {
		for i := range b.N {
			for k, at := range m.keyAt {
				key[k] = b.Cols[at].At(i)
			}
			seen[string(KeyOf(m.Coll, key).Key)] = true
		}
	}
}

// Types returns the column types of Main.
func (n *Parts) Types() []value.Type {
	if n.Main == nil {
		return nil
	}
	return n.Main.Types()
}

// Explain describes the node. The statement's other parts are listed with the CTEs.
func (n *Parts) Explain(e *Explainer) *ExplainNode {
	if n.Main == nil {
		return &ExplainNode{Name: "merge"}
	}
	return &ExplainNode{Name: "with writes", Inputs: e.explainNodes(n.Main)}
}

// Open creates the operator.
func (n *Parts) Open(_ context.Context, x *Execution) (exec.Operator, error) {
	if x.changed == nil {
		x.changed = &changed{keys: map[catalog.ID]map[string]bool{}}
	}
	return &writeOperator{run: func(ctx context.Context, out *[]*value.Batch) error {
		x.changed.merge = n.Main == nil
		err := x.runParts(ctx, n.Before)
		if x.changed.merge = false; err != nil || n.Main == nil {
			return err
		}
		x.affected = 0
		main, err := x.Open(ctx, n.Main)
		if err != nil {
			return err
		}
		if err := exec.Drain(ctx, main, KeepRows(x, out)); err != nil {
			return err
		}
		rows := x.affected
		if n.Query {
			for _, b := range *out {
				rows += int64(b.N)
			}
		}
		err = x.runParts(ctx, n.After)
		x.affected = rows
		return err
	}}, nil
}

func (x *Execution) runParts(ctx context.Context, numbers []int) error {
	for _, n := range numbers {
		if _, err := (&CTERead{Number: n}).Open(ctx, x); err != nil { // Open reads the whole CTE
			return err
		}
	}
	return nil
}
