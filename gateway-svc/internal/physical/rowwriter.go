package physical

import (
	"cmp"
	"context"
	"slices"

	"nodedb.internal/gateway-svc/internal/trigger"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// rowWriter does one kind of write to a table one row at a time, so that triggers and functions can
// run between the rows. It keeps the rows until flush. For a view, it only fires the INSTEAD OF triggers.
//
// A stored row has the columns of a RowMaker. Triggers see only the public ones, which form a visible row.
type rowWriter struct {
	x        *Execution
	table    *catalog.Collection
	triggers *trigger.Set // may be nil
	maker    *RowMaker    // nil for a DELETE
	visible  []int        // the positions of the public columns in a stored row

	inserts   *inserter // nil unless the write is an INSERT
	rewritten rewrittenRows
	deleted   []plan.Key

	made    value.Batch   // the stored row that makeRow has built last
	stored  []value.Value // the values of made
	new     []value.Value // the visible part of stored
	rowIDs  []int64       // unused hidden keys
	usedIDs int
}

// newRowWriter returns a writer whose pending rows nested statements can flush. The caller must call finish.
func (x *Execution) newRowWriter(c *catalog.Collection, m *RowMaker, triggers *trigger.Set) *rowWriter {
	w := &rowWriter{x: x, table: c, maker: m, triggers: triggers}
	for i := 0; m != nil && i < len(m.Columns); i++ {
		if m.Columns[i].Column.State == catalog.Public {
			w.visible = append(w.visible, i)
		}
	}
	if x.Nesting != nil {
		x.Nesting.writers = append(x.Nesting.writers, w)
	}
	return w
}

// finish sends the remaining rows, unless the write has failed with err.
func (w *rowWriter) finish(ctx context.Context, err error) error {
	if n := w.x.Nesting; n != nil {
		n.writers = slices.DeleteFunc(n.writers, func(o *rowWriter) bool { return o == w })
	}
	if err != nil {
		return err
	}
	return w.flush(ctx)
}

// flush sends the pending rows to their shards.
func (w *rowWriter) flush(ctx context.Context) error {
	switch rewritten, deleted := w.rewritten, w.deleted; {
	case w.inserts != nil:
		return w.inserts.flush(ctx)
	case len(deleted) > 0:
		w.deleted = nil
		op := &plan.PointDelete{Source: plan.Source{Table: TableOf(w.table)}, Keys: SortKeys(deleted)}
		return w.x.executeWrite(ctx, &Request{Op: op}, false, nil)
	default:
		w.rewritten = rewrittenRows{}
		return rewritten.write(ctx, w.x, w.table)
	}
}

// visiblePart appends the public columns of a stored row to dst. The result is never nil.
func (w *rowWriter) visiblePart(dst, stored []value.Value) []value.Value {
	dst = slices.Grow(dst, len(w.visible)+1)
	for _, at := range w.visible {
		dst = append(dst, stored[at])
	}
	return dst
}

// makeRow passes a stored row to the BEFORE ROW or INSTEAD OF triggers, and then computes its generated
// columns and checks it. It leaves the result in w.made, w.stored and w.new, and returns false if a
// trigger skips the row. old is the visible row that is replaced, or nil. makeRow overwrites row.
func (w *rowWriter) makeRow(old, row []value.Value) (bool, error) {
	if w.triggers.HasBeforeRow() {
		w.new = w.visiblePart(w.new[:0], row)
		changed, proceed, err := w.x.Nesting.Triggers.BeforeRow(w.triggers, old, w.new)
		if !proceed {
			return false, w.x.withInputLine(err)
		}
		for i, at := range w.visible {
			row[at] = changed[i]
		}
	}
	w.made.Reset(w.maker.Types)
	w.made.AppendRow(row)
	if err := w.maker.completeRows(w.x, &w.made); err != nil {
		return false, err
	}
	w.stored = w.made.Row(w.stored[:0], 0)
	w.new = w.visiblePart(w.new[:0], w.stored)
	return true, nil
}

// queueAfterTriggers records for the AFTER triggers that a row has been written.
func (w *rowWriter) queueAfterTriggers(old, new []value.Value) error {
	if w.triggers == nil {
		return nil
	}
	return w.x.Nesting.Triggers.AfterRow(w.triggers, old, new)
}

// maxRowIDs limits how many hidden keys a rowWriter fetches at once.
const maxRowIDs = 1024

// encodeNewRow appends w.made to dst, with a new hidden key if the table needs one. The keys are fetched
// in growing batches, so that the rows of a large insert are spread over all shards.
func (w *rowWriter) encodeNewRow(ctx context.Context, dst []plan.Row) ([]plan.Row, error) {
	var hidden []int64
	if w.table.HiddenKey {
		if len(w.rowIDs) == 0 {
			w.rowIDs = make([]int64, min(w.usedIDs+1, maxRowIDs))
			if err := w.x.Remote.RowIDs(ctx, w.rowIDs); err != nil {
				return nil, err
			}
		}
		hidden, w.rowIDs, w.usedIDs = w.rowIDs[:1], w.rowIDs[1:], w.usedIDs+1
	}
	return w.maker.Encode(w.x, &w.made, hidden, dst)
}

// insert adds a stored row to the pending rows, and reports whether the triggers have allowed it.
func (w *rowWriter) insert(ctx context.Context, row []value.Value) (bool, error) {
	if made, err := w.makeRow(nil, row); !made {
		return false, err
	}
	if w.table.IsView() {
		w.x.affected++
		return true, nil
	}
	in := w.inserts
	pending, err := w.encodeNewRow(ctx, in.pending)
	if err != nil {
		return false, err
	}
	if w.x.Input != nil {
		in.locations = append(in.locations, inputLocations{len(in.pending) - w.x.inputRow, len(in.pending), w.x.Input.Places()})
	}
	last := pending[len(pending)-1]
	in.pending, in.bytes = pending, in.bytes+len(last.Key)+len(last.Tuple)+16
	if err := w.queueAfterTriggers(nil, w.new); err != nil || len(in.pending) < MaxWriteRows && in.bytes < MaxWriteBytes {
		return true, err
	}
	return true, in.flush(ctx)
}

// lockedRow is a row that a statement has locked in order to update or delete it.
type lockedRow struct {
	key     plan.Key
	rowID   int64         // the hidden key, if the table has one
	visible []value.Value // the row as it was locked
	// checkedAt is the result of Nesting.writesTo when the row was last known to be unchanged.
	checkedAt int
}

// update replaces a locked row by a stored row, and reports whether the triggers have allowed it.
func (w *rowWriter) update(ctx context.Context, old *lockedRow, row []value.Value) (bool, error) {
	if err := w.requireUnchanged(ctx, old, "updated"); err != nil {
		return false, err
	}
	if made, err := w.makeRow(old.visible, row); !made {
		return false, err
	}
	if w.table.IsView() {
		w.x.affected++
		return true, nil
	}
	if err := w.requireUnchanged(ctx, old, "updated"); err != nil {
		return false, err
	}
	var one [1]plan.Row
	rows, err := w.maker.Encode(w.x, &w.made, []int64{old.rowID}, one[:0])
	if err != nil {
		return false, err
	}
	return true, cmp.Or(w.x.Memory.Use(w.rewritten.add(old.key, rows[0]), "UPDATE"), w.queueAfterTriggers(old.visible, w.new))
}

// delete deletes a locked row, and reports whether the triggers have allowed it.
func (w *rowWriter) delete(ctx context.Context, old *lockedRow) (bool, error) {
	if w.triggers.HasBeforeRow() {
		if err := w.requireUnchanged(ctx, old, "updated"); err != nil { // PostgreSQL says "updated" here too.
			return false, err
		}
		if _, proceed, err := w.x.Nesting.Triggers.BeforeRow(w.triggers, old.visible, nil); !proceed {
			return false, err
		}
	}
	if w.table.IsView() {
		w.x.affected++
		return true, nil
	}
	if err := w.requireUnchanged(ctx, old, "deleted"); err != nil {
		return false, err
	}
	w.deleted = append(w.deleted, old.key)
	return true, cmp.Or(w.x.Memory.Use(len(old.key.Key)+64, "DELETE"), w.queueAfterTriggers(old.visible, nil))
}

// requireUnchanged fails if a nested statement has changed or deleted a locked row, because writing
// the row would silently undo that change. It reads the row again only if a nested statement has
// written to the table.
func (w *rowWriter) requireUnchanged(ctx context.Context, old *lockedRow, verb string) error {
	writes := w.x.Nesting.writesTo(w.table)
	if writes == old.checkedAt || w.table.IsView() {
		return nil
	}
	var ids []uint32
	for i := range w.table.Columns {
		if col := &w.table.Columns[i]; col.State == catalog.Public {
			ids = append(ids, col.ID)
		}
	}
	now, err := w.x.lockRow(ctx, plan.SourceOf(w.table, ids), old.key)
	if old.checkedAt = writes; err != nil || now != nil && trigger.SameRow(now, old.visible) {
		return err
	}
	return dberr.New(dberr.TriggeredDataChangeViolation, "tuple to be %s was already modified by an operation triggered by the current command", verb).
		WithHint("Consider using an AFTER trigger instead of a BEFORE trigger to propagate changes to other rows.")
}

// withInputLine adds the position in the data of COPY FROM to the context of a trigger's error.
func (x *Execution) withInputLine(err error) error {
	if e, ok := dberr.As(err); ok && x.Input != nil && e.Context != "" {
		return e.WithContext("%s\n%s", e.Context, x.Input.Places().Row(x.inputRow))
	}
	return x.AtInputRow(0, err)
}

// buffered is a node that reads all rows of its input before it yields the first.
type buffered struct{ Node }

// Open creates the operator.
func (n buffered) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	in, err := x.Open(ctx, n.Node)
	if err != nil {
		return nil, err
	}
	return x.bufferRows(in), nil
}

// eachInputRow calls f for each row of a write's input. If buffer is set, all rows are read and locked
// first. The values to write are still computed as late as possible, so that a function among them sees
// the rows that were written before.
func (x *Execution) eachInputRow(ctx context.Context, input Node, buffer bool, f func(b *value.Batch, row int) error) error {
	var in exec.Operator
	var err error
	switch p, projects := input.(*Project); {
	case !buffer:
		in, err = x.Open(ctx, input)
	case projects:
		in, err = (&Project{Input: buffered{p.Input}, Projection: p.Projection}).Open(ctx, x)
	default:
		in, err = buffered{input}.Open(ctx, x)
	}
	if err != nil {
		return err
	}
	return exec.Drain(ctx, in, func(b *value.Batch) error {
		for row := range b.N {
			if err := f(b, row); err != nil {
				return err
			}
		}
		return ctx.Err()
	})
}
