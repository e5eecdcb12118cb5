package wire

import (
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/sequence"
)

// sequenceOps holds the codecs of the operations on sequences.
var sequenceOps = map[plan.Kind]opForm{
	plan.KindDrawValues: newOpForm(func(op *plan.DrawValues) sequenceForm {
		f := packSequence(op.Table, op.Gateway)
		f.Number = op.Count
		return f
	}, func(w *sequenceForm) (*plan.DrawValues, error) {
		if w.Number < 0 {
			return nil, malformedError("%d values", w.Number)
		}
		return &plan.DrawValues{Table: w.table(), Gateway: w.Gateway, Count: w.Number}, nil
	}),
	plan.KindReadSequence: newOpForm(func(op *plan.ReadSequence) sequenceForm { return packSequence(op.Table, op.Gateway) },
		func(w *sequenceForm) (*plan.ReadSequence, error) {
			return &plan.ReadSequence{Table: w.table(), Gateway: w.Gateway}, nil
		}),
	plan.KindSetSequence: newOpForm(func(op *plan.SetSequence) sequenceForm {
		f := packSequence(op.Table, op.Gateway)
		f.Number, f.Called, f.Keep = op.Last, op.Called, op.Keep
		return f
	}, func(w *sequenceForm) (*plan.SetSequence, error) {
		return &plan.SetSequence{Table: w.table(), Gateway: w.Gateway, Last: w.Number, Called: w.Called, Keep: w.Keep}, nil
	}),
	plan.KindReturnValues: newOpForm(func(op *plan.ReturnValues) sequenceForm {
		f := packSequence(op.Table, "")
		f.Number, f.Called, f.Stamp = op.Unused.Last, op.Unused.Called, op.Unused.Stamp
		return f
	}, func(w *sequenceForm) (*plan.ReturnValues, error) {
		return &plan.ReturnValues{Table: w.table(), Unused: sequence.Unused{Stamp: w.Stamp, Last: w.Number, Called: w.Called}}, nil
	}),
}

// sequenceForm is the form of all sequence operations.
type sequenceForm struct {
	Table   uint32
	Version uint32
	Gateway string
	Number  int64
	Called  bool
	Keep    bool
	Stamp   uint64
}

func packSequence(t plan.Table, gateway string) sequenceForm {
	return sequenceForm{Table: uint32(t.ID), Version: t.Version, Gateway: gateway}
}

func (w *sequenceForm) table() plan.Table {
	return plan.Table{ID: catalog.ID(w.Table), Version: w.Version}
}
