package document

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// backfill adds the entry of an existing row to an index that is being built. Concurrent writes add
// their own entries.
func (w *writer) backfill(tx engine.Tx, op *plan.BackfillIndex, prefix []byte) error {
	// Wait for concurrent writers of the row. A writer's timestamp may be below ours, and then its
	// tombstone would not hide the entry that we add for the old value.
	if err := tx.Lock(prefix, plan.ForShare); err != nil {
		return err
	}
	v, err := tx.Get(prefix)
	if err != nil || !v.Exists() {
		return err
	}
	return w.backfillRow(tx, op, prefix, v)
}

func (w *writer) backfillRow(tx engine.Tx, op *plan.BackfillIndex, prefix []byte, v mvcc.Version) (err error) {
	t := w.table
	if w.old, err = t.decode(w.old, v.Payload()); err != nil {
		return err
	}
	x := t.index(op.Index)
	if x == nil {
		return dberr.New(dberr.SchemaChanged, "index %d is gone", op.Index)
	}
	w.after.Set(w.old, v.VShard(), mvcc.UserKey(prefix))
	if x.Shadowed() != nil { // Each process builds its shadow itself, so the row only has to be checked.
		_, _, err := x.ShadowParts(w.ctx, &w.after)
		return err
	}
	if x.Inverted() {
		return w.backfillItems(tx, x, mvcc.UserKey(prefix), v.VShard())
	}
	key, val, err := x.Entry(w.indexHeader(x), w.ctx, &w.after)
	if err != nil || key == nil {
		return err
	}
	have, err := tx.Get(key)
	if err != nil {
		return err
	}
	if !have.Exists() {
		tx.Put(key, mvcc.AppendValue(nil, v.VShard(), val))
	}
	return nil
}
