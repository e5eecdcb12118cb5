package physical

import (
	"context"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// Parts runs a statement that consists of several writes: those of its WITH, or the actions of
// MERGE. Each runs once and to its end, before the first row is yielded. None sees what another
// has written, and a row is changed by the first that comes to it.
type Parts struct {
	// Before and After are the numbers of CTEs that run around Main.
	Before, After []int
	// Main is nil for MERGE, which counts the rows of all parts and must not meet one twice.
	Main Node
	// Query tells that Main writes nothing: what it yields is counted.
	Query bool
}

// RangeDelete is a DELETE that removes every matching row written before it, including rows that it
// cannot see. It must run before the other parts of its statement insert into the collection.
type RangeDelete interface {
	Node
	// DeletesRange only marks the type.
	DeletesRange()
}

// changed are the keys of the rows that the parts of a statement have updated or deleted.
type changed struct {
	keys  map[catalog.ID]map[string]bool
	merge bool
}

// upserts tells whether an INSERT is a part that may change rows which were there.
func (n *Insert) upserts(x *Execution) bool {
	return x.changed != nil && (n.Overwrite || n.Conflict != nil && len(n.Conflict.Set) > 0)
}

// NoteWritten keeps later parts of the statement from changing a row that an engine's insert has written.
func (n *Insert) NoteWritten(x *Execution, key string) {
	if n.upserts(x) {
		x.NewKeyReader(n.Maker.Coll, 0, nil).seen[key] = true
	}
}

// noteChanged keeps later parts off those of the pending rows that were written.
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

// Types are those of Main.
func (n *Parts) Types() []value.Type {
	if n.Main == nil {
		return nil
	}
	return n.Main.Types()
}

// Explain describes the node. Its other parts are shown among the CTEs.
func (n *Parts) Explain(e *Explainer) *ExplainNode {
	if n.Main == nil {
		return &ExplainNode{Name: "merge"}
	}
	return &ExplainNode{Name: "with writes", Inputs: e.nodes(n.Main)}
}

// Open makes the operator.
func (n *Parts) Open(_ context.Context, x *Execution) (exec.Operator, error) {
	if x.changed == nil {
		x.changed = &changed{keys: map[catalog.ID]map[string]bool{}}
	}
	return &written{run: func(ctx context.Context, out *[]*value.Batch) error {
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
		if _, err := (&CTERead{Number: n}).Open(ctx, x); err != nil { // which reads all of it
			return err
		}
	}
	return nil
}
