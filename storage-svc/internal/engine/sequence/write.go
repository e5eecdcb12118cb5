package sequence

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/sequence"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// writer evaluates an operation that changes a sequence.
type writer struct {
	result engine.Result
	table  *table
	op     plan.Op
	shard  uint32
}

func (w *writer) Targets() int           { return 1 }
func (w *writer) Result() *engine.Result { return &w.result }

func (w *writer) Do(tx engine.Tx, _ int) error {
	switch op := w.op.(type) {
	case *plan.DrawValues:
		return w.allocateValues(tx, op)
	case *plan.SetSequence:
		return w.setSequence(tx, op)
	case *plan.ReturnValues:
		return w.giveBack(tx, op)
	}
	return dberr.New(dberr.Internal, "operation %T is not a write", w.op)
}

// updateState replaces a sequence's state with the result of change.
func (w *writer) updateState(tx engine.Tx, change func(s sequence.State) sequence.State) error {
	prefix := w.table.statePrefix(w.shard)
	if err := tx.Lock(prefix, plan.ForUpdate); err != nil {
		return err
	}
	v, err := tx.Get(prefix)
	if err != nil {
		return err
	}
	s, err := stateOf(v)
	if err != nil {
		return err
	}
	next := change(s)
	if next == s {
		tx.Unlock(prefix, false)
		return nil
	}
	tx.Put(prefix, mvcc.AppendValue(nil, plan.SequenceVShard(w.table.Desc().ID), next.Append(nil)))
	w.result.Affected++
	return nil
}

func (w *writer) allocateValues(tx engine.Tx, op *plan.DrawValues) error {
	return w.updateState(tx, func(s sequence.State) sequence.State {
		s, r := s.Allocate(w.table.Desc().Sequence, op.Count)
		w.result.Rows = value.NewBatch([]value.Type{int8, int8, int8, int8, int8}, 1)
		w.result.Rows.AppendRow([]value.Value{int8Value(r.First), int8Value(r.Step), int8Value(r.Count), int8Value(int64(r.Epoch)), int8Value(int64(r.Stamp))})
		return s
	})
}

func (w *writer) setSequence(tx engine.Tx, op *plan.SetSequence) error {
	return w.updateState(tx, func(s sequence.State) sequence.State {
		if op.Keep {
			return s.Alter(w.table.Desc().Sequence)
		}
		return s.Set(op.Last, op.Called)
	})
}

func (w *writer) giveBack(tx engine.Tx, op *plan.ReturnValues) error {
	return w.updateState(tx, func(s sequence.State) sequence.State { return s.ReturnUnused(op.Unused) })
}
