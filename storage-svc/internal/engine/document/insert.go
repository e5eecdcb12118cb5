package document

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// insert evaluates one row of an insert or upsert.
func (w *writer) insert(tx engine.Tx, r *plan.Row) error {
	t := w.table
	prefix := mvcc.AppendRow(make([]byte, 0, 12+len(r.Key)), w.shard, t.desc.ID, r.Key)
	updates, mode := w.write.Overwrite || w.update != nil, plan.ForUpdate
	if updates {
		mode = plan.ForNoKeyUpdate
	}
	if err := tx.Lock(prefix, mode); err != nil {
		if updates {
			return err
		}
		v, settled, e := tx.Settled(prefix)
		switch {
		case e != nil:
			return e
		case !settled || !v.Live(w.now):
			return err
		case w.write.Conflict == nil:
			return w.errDuplicateKey(r)
		case tx.Snapshot() > 0 && v.TS > tx.Snapshot():
			return errConcurrent()
		}
		return nil
	}
	v, err := tx.Get(prefix)
	if err != nil {
		return err
	}
	if c := w.write.Conflict; c != nil && c.Arbiter != 0 {
		if same, err := w.hasUniqueConflict(c.Arbiter, r, v); err != nil || !same {
			tx.Unlock(prefix, !v.Live(w.now))
			w.result.Affected = -1
			return err
		}
	}
	if v.Live(w.now) {
		switch c := w.write.Conflict; {
		case c == nil && !w.write.Overwrite:
			tx.Unlock(prefix, false)
			return w.errDuplicateKey(r)
		case tx.Snapshot() > 0 && v.TS > tx.Snapshot() && !v.Own:
			return errConcurrent()
		case w.write.Overwrite:
			return w.countIfWritten(w.putRow(tx, prefix, r.Key, r.VShard, &v, r.Tuple, nil))
		case len(c.Set) == 0:
			tx.Unlock(prefix, true) // Any wait was only for another transaction's write of the row.
			return nil
		default:
			return w.onConflict(tx, prefix, r, v)
		}
	}
	if updates { // The row turned out to be new, so it needs the lock that covers its keys.
		if err := tx.Lock(prefix, plan.ForUpdate); err != nil {
			return err
		}
	}
	w.result.Affected++
	return w.putRow(tx, prefix, r.Key, r.VShard, nil, r.Tuple, nil)
}

// onConflict evaluates DO UPDATE over the existing row and the proposed one.
func (w *writer) onConflict(tx engine.Tx, prefix []byte, r *plan.Row, v mvcc.Version) error {
	if tx.Wrote(prefix) {
		return dberr.New(dberr.CardinalityViolation, "ON CONFLICT DO UPDATE command cannot affect row a second time").
			WithHint("Ensure that no rows proposed for insertion within the same command have duplicate constrained values.")
	}
	l := w.layout
	existing, err := l.decodeRow(nil, prefix, v)
	if err != nil {
		return err
	}
	proposed, err := l.decodeRow(nil, prefix, mvcc.Version{Value: mvcc.AppendValue(nil, r.VShard, r.Tuple)})
	if err != nil {
		return err
	}
	w.batch.Reset(append(append([]value.Type(nil), l.all...), l.all...))
	w.batch.AppendRow(append(existing, proposed...))
	if w.filter != nil {
		ok, err := w.filter.Eval(w.ctx, &w.batch, 0)
		if err != nil {
			return err
		}
		if !ok.IsTrue() {
			return nil
		}
	}
	return w.countIfWritten(w.updateRow(tx, prefix, r.Key, r.VShard, v))
}
