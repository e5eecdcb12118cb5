package kv

import (
	"math"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// maxTTL limits a TTL so that the expiry time fits into int64 microseconds.
const maxTTL = math.MaxInt64 / 4000

// writer evaluates an operation on one key.
type writer struct {
	result engine.Result
	op     plan.Op
	coll   catalog.ID
	shard  uint32
	now    int64
}

func (w *writer) Targets() int           { return 1 }
func (w *writer) Result() *engine.Result { return &w.result }

func (w *writer) Do(tx engine.Tx, _ int) error {
	switch op := w.op.(type) {
	case *plan.KVPut:
		return w.put(tx, op)
	case *plan.KVDelete:
		return w.delete(tx, op)
	}
	return dberr.New(dberr.Internal, "operation %T is not a write", w.op)
}

// put sets a key's value, unless the NX or XX condition prevents it.
func (w *writer) put(tx engine.Tx, op *plan.KVPut) error {
	prefix := mvcc.AppendRow(nil, w.shard, w.coll, op.Key.Key)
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
	w.result.Affected++
	return nil
}

// delete removes a key.
func (w *writer) delete(tx engine.Tx, op *plan.KVDelete) error {
	prefix := mvcc.AppendRow(nil, w.shard, w.coll, op.Key.Key)
	if err := tx.Lock(prefix, plan.ForUpdate); err != nil {
		return err
	}
	v, err := tx.Get(prefix)
	if err != nil || !v.Live(w.now) {
		return err
	}
	tx.Put(prefix, mvcc.AppendTombstone(nil, op.Key.VShard))
	w.result.Affected++
	return nil
}
