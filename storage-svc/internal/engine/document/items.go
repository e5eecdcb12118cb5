package document

import (
	"bytes"
	"fmt"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// updateItemEntries updates the entries of an inverted index for the items that a row gains or
// loses. existed and exists say whether w.before and w.after hold a row.
func (w *writer) updateItemEntries(tx engine.Tx, x *index.Index, pk []byte, vshard uint16, existed, exists bool) error {
	had, has := &w.oldItems, &w.newItems
	had.Reset()
	has.Reset()
	if existed {
		// A row for which the index expression fails has no entries, as in updateIndexEntries.
		if err := x.Items(had, w.ctx, &w.before); err != nil && !isDataException(err) {
			return fmt.Errorf("old entries of an index: %w", err)
		}
	}
	if exists && x.Desc.State != catalog.DeleteOnly {
		if err := x.Items(has, w.ctx, &w.after); err != nil {
			return err
		}
	}
	live, dead := mvcc.AppendValue(nil, vshard, nil), mvcc.AppendTombstone(nil, vshard)
	for i, j := 0, 0; i < had.Len() || j < has.Len(); {
		switch {
		case j == has.Len() || i < had.Len() && bytes.Compare(had.At(i), has.At(j)) < 0:
			tx.Put(w.itemKey(x, had.At(i), pk), dead)
			i++
		case i == had.Len() || !bytes.Equal(had.At(i), has.At(j)):
			tx.Put(w.itemKey(x, has.At(j), pk), live)
			j++
		default:
			i, j = i+1, j+1
		}
	}
	return nil
}

// backfillItems adds the missing entries of the row in w.after. It checks each entry, because a
// concurrent update adds entries only for the items that the row gains.
func (w *writer) backfillItems(tx engine.Tx, x *index.Index, pk []byte, vshard uint16) error {
	if err := x.Items(&w.newItems, w.ctx, &w.after); err != nil {
		return err
	}
	live := mvcc.AppendValue(nil, vshard, nil)
	for i := range w.newItems.Len() {
		key := w.itemKey(x, w.newItems.At(i), pk)
		have, err := tx.Get(key)
		if err != nil {
			return err
		}
		if !have.Exists() {
			tx.Put(key, live)
		}
	}
	return nil
}

// itemKey returns the key of the entry that says that a row has an item.
func (w *writer) itemKey(x *index.Index, item, pk []byte) []byte {
	return append(append(w.indexHeader(x), item...), pk...)
}
