package wire

import (
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

type sizeForm struct{ Collection, Index uint32 }

func packSize(op *plan.Size) sizeForm { return sizeForm{uint32(op.Collection), uint32(op.Index)} }

func (w *sizeForm) unpack() (*plan.Size, error) {
	return &plan.Size{Collection: catalog.ID(w.Collection), Index: catalog.ID(w.Index)}, nil
}
