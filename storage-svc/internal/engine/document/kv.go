package document

import (
	"math"

	"nodedb.internal/services/catalog"
	"nodedb.internal/services/dberr"
	"nodedb.internal/services/plan"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// Keeps refuses a collection that another engine keeps.
func (t *Table) Keeps(e catalog.Engine) error {
	if t.Desc.Engine == e {
		return nil
	}
	if e == catalog.Sequence {
		return dberr.New(dberr.WrongObjectType, "%q is not a sequence", t.Desc.Name)
	}
	return dberr.New(dberr.WrongObjectType, "%q is not a key-value collection", t.Desc.Name)
}

// unreadable returns the error of decoding a row. That of an entry is no damage: it need not be a tuple.
func (t *Table) unreadable(err error) error {
	if err != nil && t.Desc.Engine == catalog.KeyValue {
		return errEntries
	}
	return err
}

var errEntries error = dberr.New(dberr.FeatureNotSupported, "this is not supported on a key-value collection that has entries").
	WithHint("TRUNCATE empties it outside of blocks and scripts.")

// maxTTL keeps the time of expiry within what microseconds can say.
const maxTTL = math.MaxInt64 / 4000

// kvPut sets a key's value, unless NX or XX says otherwise.
func (w *Writer) kvPut(tx Tx, op *plan.KVPut) error {
	prefix := mvcc.AppendRow(nil, w.shard, w.table.Desc.ID, op.Key.Key)
	if err := tx.Lock(prefix, plan.ForUpdate); err != nil {
		return err
	}
	if op.NX || op.XX {
		v, err := tx.Get(prefix)
		if err != nil {
			return err
		}
		if live := v.Live(w.now); op.NX && live || op.XX && !live {
			return nil
		}
	}
	val := mvcc.AppendValue(nil, op.Key.VShard, op.Value)
	if op.TTL > 0 {
		val = mvcc.AppendExpiring(nil, op.Key.VShard, w.now+min(op.TTL, maxTTL)*1000, op.Value)
	}
	tx.Put(prefix, val)
	w.Affected++
	return nil
}

// kvDelete removes a key.
func (w *Writer) kvDelete(tx Tx, op *plan.KVDelete) error {
	prefix := mvcc.AppendRow(nil, w.shard, w.table.Desc.ID, op.Key.Key)
	if err := tx.Lock(prefix, plan.ForUpdate); err != nil {
		return err
	}
	v, err := tx.Get(prefix)
	if err != nil || !v.Live(w.now) {
		return err
	}
	tx.Put(prefix, mvcc.AppendTombstone(nil, op.Key.VShard))
	w.Affected++
	return nil
}
