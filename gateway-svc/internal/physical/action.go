package physical

import (
	"context"

	"nodedb.internal/gateway-svc/internal/trigger"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// Action is the referential action of a foreign key: the update of the child rows whose parent row
// was deleted or had its key changed. The parameters of its expressions are the parent's new key.
type Action struct {
	// InPlace is the update that shards execute, without its filter. It is nil if shards cannot
	// execute the update.
	InPlace *plan.Update
	// RequiredPrivileges are the privileges that the owner of the child table requires for the
	// functions in its defaults and checks.
	RequiredPrivileges []plan.RequiredPrivilege

	// Source reads and locks the child rows, with their old values, as the input of Rewrite. Key
	// holds the positions of the foreign key columns in those rows. The columns at the positions in
	// At are assigned the values of Set.
	Source  plan.Source
	Key, At []int
	Set     []exec.Compiled
	Rewrite Rewrite

	// RowByRow is set if the action fires Triggers or calls user-defined functions, and must therefore
	// be run with RunRowByRow. Such an action can also be an ON DELETE CASCADE, which has no Set.
	RowByRow bool
	Triggers *trigger.Set
}

// RunRowByRow is like Run, and fires the action's triggers. It reads all rows before it writes one.
func (a *Action) RunRowByRow(ctx context.Context, x *Execution, read func(sink func(*value.Batch) error) error, next func(old []value.Value) []value.Value) error {
	if err := x.Nesting.Triggers.BeginStatement(a.Triggers); err != nil {
		return err
	}
	var batches []*value.Batch
	if err := read(KeepRows(x, &batches)); err != nil {
		return err
	}
	w := x.newRowWriter(a.Rewrite.Maker.Coll, a.Rewrite.Maker, a.Triggers)
	if err := w.finish(ctx, a.changeRows(ctx, w, batches, next)); err != nil {
		return err
	}
	return x.Nesting.Triggers.EndStatement(a.Triggers)
}

func (a *Action) changeRows(ctx context.Context, w *rowWriter, batches []*value.Batch, next func(old []value.Value) []value.Value) (err error) {
	keyColumns, readAt := len(a.Rewrite.KeyTypes), w.x.Nesting.writesTo(w.table)
	keys := w.x.NewKeyReader(w.table, keyColumns, KeyOf)
	var row []value.Value
	var old lockedRow
	for _, b := range batches {
		for r := range b.N {
			if !w.readLockedRow(&old, keys, b, r, 0, 0) {
				continue
			}
			row = b.Row(row[:0], r)
			stored := row[keyColumns:]
			old.visible, old.checkedAt = w.visiblePart(old.visible, stored), readAt
			if a.Set == nil {
				_, err = w.delete(ctx, &old)
			} else if err = a.assign(w.x, row, next); err == nil {
				w.maker.clearGenerated(stored)
				_, err = w.update(ctx, &old, stored)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// assign gives a row of Source its new values.
func (a *Action) assign(x *Execution, row []value.Value, next func(old []value.Value) []value.Value) (err error) {
	old := make([]value.Value, 0, 4)
	for _, at := range a.Key {
		old = append(old, row[at])
	}
	params := x.C.Params
	x.C.Params = next(old)
	for i := 0; i < len(a.At) && err == nil; i++ {
		row[a.At[i]], err = a.Set[i].Eval(x.C, nil, 0)
	}
	x.C.Params = params
	return err
}

// Run updates the rows of Source that read passes to its sink. next maps an old parent key to the
// new one.
func (a *Action) Run(ctx context.Context, x *Execution, read func(sink func(*value.Batch) error) error, next func(old []value.Value) []value.Value) error {
	n := &a.Rewrite
	kr := &KeyReader{coll: n.Maker.Coll, encode: KeyOf, vals: make([]value.Value, len(n.KeyTypes)), seen: map[string]bool{}}
	var row []value.Value
	var w rewrittenRows
	err := read(func(b *value.Batch) (err error) {
		changed := value.NewBatch(b.Types(), b.N)
		for r := range b.N {
			row = b.Row(row[:0], r)
			if err := a.assign(x, row, next); err != nil {
				return err
			}
			changed.AppendRow(row)
		}
		return n.collectRows(x, kr, changed, &w, nil)
	})
	if err != nil {
		return err
	}
	return w.write(ctx, x, n.Maker.Coll)
}
