package document

import (
	"bytes"
	"fmt"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// putRow writes a row and its index entries, replacing old, which is nil for a new row. vals holds the
// decoded new values if the caller has them.
func (w *writer) putRow(tx engine.Tx, prefix, pk []byte, vshard uint16, old *mvcc.Version, tuple []byte, vals []value.Value) error {
	t := w.table
	if len(t.indexes) > 0 || t.reportsKeys() {
		var err error
		if vals == nil {
			if w.next, err = t.decode(w.next, tuple); err != nil {
				return err
			}
			vals = w.next
		}
		var before []value.Value
		if old != nil {
			if w.old, err = t.decode(w.old, old.Payload()); err != nil {
				return err
			}
			before = w.old
			if err := w.lockKeys(tx, prefix, before, vals); err != nil {
				return err
			}
		}
		if err := w.updateIndexEntries(tx, pk, vshard, before, vals); err != nil {
			return err
		}
	}
	if w.capture != nil {
		if err := w.capture.writeRecord(tx, pk, vshard, imageOf(old), image{true, tuple}); err != nil {
			return err
		}
	}
	tx.Put(prefix, mvcc.AppendValue(make([]byte, 0, 3+len(tuple)), vshard, tuple))
	if w.returns != nil {
		return w.addReturningRow(prefix, vshard, tuple)
	}
	return nil
}

func (w *writer) addReturningRow(prefix []byte, vshard uint16, tuple []byte) error {
	row, err := w.returns.layout.decodeRow(w.vals, prefix, mvcc.Version{Value: mvcc.AppendValue(nil, vshard, tuple)})
	if err != nil {
		return err
	}
	w.vals = row
	w.setBatchRow(w.returns.layout, row)
	return w.returns.add(w.ctx, &w.batch)
}

// removeRow deletes the row v and its entries.
func (w *writer) removeRow(tx engine.Tx, prefix, pk []byte, vshard uint16, v mvcc.Version) error {
	if w.returns != nil {
		if err := w.addReturningRow(prefix, vshard, v.Payload()); err != nil {
			return err
		}
	}
	if len(w.table.indexes) > 0 || w.table.reportsKeys() {
		var err error
		if w.old, err = w.table.decode(w.old, v.Payload()); err != nil {
			return err
		}
		if err := w.updateIndexEntries(tx, pk, vshard, w.old, nil); err != nil {
			return err
		}
	}
	if w.capture != nil {
		if err := w.capture.writeRecord(tx, pk, vshard, imageOf(&v), image{}); err != nil {
			return err
		}
	}
	tx.Put(prefix, mvcc.AppendTombstone(nil, vshard))
	return nil
}

// updateIndexEntries updates a row's index entries from its old values to its new ones. before is nil for an
// insert, and after is nil for a delete.
func (w *writer) updateIndexEntries(tx engine.Tx, pk []byte, vshard uint16, before, after []value.Value) error {
	if before != nil {
		w.before.Set(before, vshard, pk)
	}
	if after != nil {
		w.after.Set(after, vshard, pk)
	}
	if w.table.reportsKeys() {
		if err := w.reportForeignKeys(before, after, pk, vshard); err != nil {
			return err
		}
	}
	for _, x := range w.table.indexes {
		if err := w.reportUniqueKeys(x, before != nil, after != nil, pk, vshard); err != nil {
			return err
		}
		if x.Shadowed() != nil {
			if err := w.admitToShadow(tx, x, pk, before, after); err != nil {
				return err
			}
			continue
		}
		if x.Inverted() {
			if err := w.updateItemEntries(tx, x, pk, vshard, before != nil, after != nil); err != nil {
				return err
			}
			continue
		}
		var from, to, had, has []byte
		var err error
		if before != nil {
			from, had, err = x.Entry(w.indexHeader(x), w.ctx, &w.before)
			if isDataException(err) {
				// A row for which the index expression fails has no entry. Such a row predates the
				// index, and the index build will fail on it.
				from, err = nil, nil
			}
			if err != nil {
				return fmt.Errorf("old entry of an index: %w", err)
			}
		}
		if after != nil && x.Desc.State != catalog.DeleteOnly { // In that state, writes only remove entries.
			if to, has, err = x.Entry(w.indexHeader(x), w.ctx, &w.after); err != nil {
				return err
			}
		}
		moved := (from == nil) != (to == nil) || !bytes.Equal(from, to)
		if from != nil && moved {
			tx.Put(from, mvcc.AppendTombstone(nil, vshard))
		}
		if to != nil && (moved || !bytes.Equal(had, has)) {
			tx.Put(to, mvcc.AppendValue(make([]byte, 0, 3+len(has)), vshard, has))
		}
	}
	return nil
}

// indexHeader returns the header of an index entry's key.
func (w *writer) indexHeader(x *index.Index) []byte {
	return mvcc.AppendHeader(make([]byte, 0, 64), w.shard, w.table.desc.ID, x.Desc.ID)
}
