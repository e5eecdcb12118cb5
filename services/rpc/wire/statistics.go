package wire

import (
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

type statisticsForm struct {
	Table   uint32
	Version uint32
	Effort  uint8
	Have    int64
}

func packStatistics(op *plan.Statistics) statisticsForm {
	return statisticsForm{uint32(op.Table.ID), op.Table.Version, uint8(op.Effort), op.Have}
}

func (w *statisticsForm) unpack() (*plan.Statistics, error) {
	if plan.Effort(w.Effort) > plan.Analyze {
		return nil, malformedError("statistics with effort %d", w.Effort)
	}
	table := plan.Table{ID: catalog.ID(w.Table), Version: w.Version}
	return &plan.Statistics{Table: table, Effort: plan.Effort(w.Effort), Have: w.Have}, nil
}
