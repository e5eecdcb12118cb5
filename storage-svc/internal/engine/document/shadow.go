package document

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/shadow"
)

var _ engine.Searchable = (*Table)(nil)

// admitToShadow checks the new values of a row for an index that has a shadow, and that there is memory
// for them. It writes nothing, because each replica feeds its shadow from the stored rows. before
// and after are as in updateIndexEntries.
func (w *writer) admitToShadow(tx engine.Tx, x *index.Index, pk []byte, before, after []value.Value) error {
	if after == nil || x.Desc.State == catalog.DeleteOnly || before != nil && !x.MayDiffer(before, after) {
		return nil
	}
	parts, ok, err := x.ShadowParts(w.ctx, &w.after)
	if !ok {
		return err
	}
	return tx.GrowIndex(x.Desc.Name, x.Shadowed().RowMemory(x.Desc, parts)+shadow.RowOverhead+int64(len(pk)))
}

// Indexer implements engine.Searchable.
//
// It leaves out a version whose values the index rejects. Writers and the backfill have checked every
// row that a search can see, so such a version is older than the index, or its build is about to fail.
func (t *Table) Indexer(id catalog.ID, c *expr.Ctx) (shadow.Indexer, error) {
	x := t.index(id)
	if x == nil || x.Shadowed() == nil {
		return nil, dberr.New(dberr.SchemaChanged, "index %d is gone or cannot be searched", id)
	}
	var vals []value.Value
	var row index.Row
	return func(prefix []byte, v mvcc.Version) (parts []value.Value, ok bool, err error) {
		if vals, err = t.decode(vals, v.Payload()); err != nil {
			return nil, false, err
		}
		row.Set(vals, v.VShard(), mvcc.UserKey(prefix))
		parts, ok, err = x.ShadowParts(c, &row)
		if code := dberr.CodeOf(err); err != nil && code != dberr.Internal && code.Safety() == dberr.Final && c.Context.Err() == nil {
			return nil, false, nil
		}
		return parts, ok, err
	}, nil
}
