package wire

import (
	"nodedb.internal/services/base/bytereader"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// kvOps holds the codecs of the key-value operations.
var kvOps = map[plan.Kind]opForm{
	plan.KindKVGet: newOpForm(func(op *plan.KVGet) kvForm { return packKV(op.Table, op.Key) },
		func(w *kvForm) (*plan.KVGet, error) {
			key, err := w.unpackKey()
			return &plan.KVGet{Table: w.table(), Key: key}, err
		}),
	plan.KindKVPut: newOpForm(func(op *plan.KVPut) kvForm {
		f := packKV(op.Table, op.Key)
		f.Value, f.NX, f.XX, f.TTL = op.Value, op.NX, op.XX, op.TTL
		return f
	}, func(w *kvForm) (*plan.KVPut, error) {
		key, err := w.unpackKey()
		if err == nil && w.TTL < 0 {
			err = malformedError("a time to live of %d ms", w.TTL)
		}
		return &plan.KVPut{Table: w.table(), Key: key, Value: w.Value, NX: w.NX, XX: w.XX, TTL: w.TTL}, err
	}),
	plan.KindKVDelete: newOpForm(func(op *plan.KVDelete) kvForm { return packKV(op.Table, op.Key) },
		func(w *kvForm) (*plan.KVDelete, error) {
			key, err := w.unpackKey()
			return &plan.KVDelete{Table: w.table(), Key: key}, err
		}),
	plan.KindKVScan: newOpForm(func(op *plan.KVScan) tableForm {
		f := packTable(op.Table)
		f.After = op.After
		return f
	}, func(w *tableForm) (*plan.KVScan, error) { return &plan.KVScan{Table: w.table(), After: w.After}, nil }),
}

// kvForm is the form of KVGet, KVPut and KVDelete.
type kvForm struct {
	Table   uint32
	Version uint32
	Key     []byte
	Value   []byte
	NX      bool
	XX      bool
	TTL     int64
}

func packKV(t plan.Table, k plan.Key) kvForm {
	return kvForm{Table: uint32(t.ID), Version: t.Version, Key: appendKey(nil, k)}
}

func (w *kvForm) table() plan.Table {
	return plan.Table{ID: catalog.ID(w.Table), Version: w.Version}
}

func (w *kvForm) unpackKey() (plan.Key, error) {
	r := &reader{bytereader.New(w.Key)}
	key := r.readKey()
	return key, r.checkEnd()
}
