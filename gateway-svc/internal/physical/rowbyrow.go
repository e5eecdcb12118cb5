package physical

import (
	"cmp"
	"context"

	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// This file has the forms of Insert, Rewrite and DeleteKeys that pass each row to a rowWriter.

// returnedRows collects the rows for RETURNING one at a time.
type returnedRows struct {
	x     *Execution
	types []value.Type // nil if the write returns no rows
	out   *[]*value.Batch
}

// add appends a row that consists of head, followed by the last columns of a row of the input.
func (r returnedRows) add(head []value.Value, in *value.Batch, row int) error {
	if r.types == nil {
		return nil
	}
	if n := len(*r.out); n == 0 || (*r.out)[n-1].N >= exec.BatchRows {
		*r.out = append(*r.out, value.NewBatch(r.types, 1))
	}
	b, size := (*r.out)[len(*r.out)-1], 0
	for i := range b.Cols {
		var v value.Value
		if i < len(head) {
			v = head[i]
		} else {
			v = in.Cols[len(in.Cols)-len(b.Cols)+i].At(row)
		}
		b.Cols[i].Append(v)
		size += v.Size()
	}
	b.N++
	return r.x.Memory.Use(size, "RETURNING")
}

func (n *Insert) runRowByRow(ctx context.Context, x *Execution, out *[]*value.Batch) (err error) {
	w := x.newRowWriter(n.Maker.Coll, n.Maker, n.Triggers)
	w.inserts = &inserter{n: n, x: x, conflict: n.Conflict, out: out}
	returned := returnedRows{x, n.Out, out}
	write := w.insert
	if n.Conflict != nil {
		u, err := newUpserter(w)
		if err != nil {
			return err
		}
		write = u.upsert
	}
	var stored []value.Value
	err = x.eachInputRow(ctx, n.Input, x.BufferInput || x.prepared.Shape.Locks, func(b *value.Batch, row int) (err error) {
		x.inputRow = row
		if stored, err = n.Maker.appendGivenRow(x, stored[:0], b.Cols, row); err != nil {
			return err
		}
		if written, err := write(ctx, stored); !written || err != nil {
			return err
		}
		return returned.add(w.stored, nil, 0)
	})
	x.inputRow = 0
	return w.finish(ctx, err)
}

// readLockedRow fills old from a row of the input. The key is in its leading columns, and the count
// visible columns begin at position from. It returns false if the row must be skipped, because the
// statement has reached it before.
func (w *rowWriter) readLockedRow(old *lockedRow, keys *KeyReader, b *value.Batch, row, from, count int) (ok bool) {
	*old = lockedRow{visible: old.visible[:0]}
	if !w.table.IsView() {
		if old.key, ok = keys.Take(b, row); !ok {
			return false
		}
		if w.table.HiddenKey {
			old.rowID = b.Cols[0].At(row).Int()
		}
	}
	for i := range count {
		old.visible = append(old.visible, b.Cols[from+i].At(row))
	}
	return true
}

func (n *Rewrite) runRowByRow(ctx context.Context, x *Execution, out *[]*value.Batch) error {
	w := x.newRowWriter(n.Maker.Coll, n.Maker, n.Triggers)
	keys, returned := x.NewKeyReader(w.table, len(n.KeyTypes), KeyOf), returnedRows{x, n.Out, out}
	count := len(w.visible)
	old := &lockedRow{visible: make([]value.Value, 0, count)}
	var stored []value.Value
	return w.finish(ctx, x.eachInputRow(ctx, n.Input, true, func(b *value.Batch, row int) (err error) {
		if !w.readLockedRow(old, keys, b, row, len(n.KeyTypes)+count, count) {
			return keys.err
		}
		if stored, err = n.Maker.appendGivenRow(x, stored[:0], b.Cols[len(n.KeyTypes):], row); err != nil {
			return err
		}
		if written, err := w.update(ctx, old, stored); !written || err != nil {
			return err
		}
		return returned.add(w.stored, b, row)
	}))
}

func (n *DeleteKeys) runRowByRow(ctx context.Context, x *Execution, out *[]*value.Batch) error {
	w := x.newRowWriter(n.Coll, nil, n.Triggers)
	keys, returned := x.NewKeyReader(n.Coll, len(n.KeyTypes), KeyOf), returnedRows{x, n.Out, out}
	old := &lockedRow{visible: make([]value.Value, 0, n.Visible)}
	err := x.eachInputRow(ctx, n.Input, true, func(b *value.Batch, row int) error {
		if !w.readLockedRow(old, keys, b, row, len(n.KeyTypes), n.Visible) {
			return nil
		}
		if deleted, err := w.delete(ctx, old); !deleted || err != nil {
			return err
		}
		return returned.add(nil, b, row)
	})
	return w.finish(ctx, cmp.Or(err, keys.err))
}
