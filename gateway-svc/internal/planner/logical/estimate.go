package logical

import "nodedb.internal/services/sql/expr"

// Estimate is what a rel is expected to yield and to cost; under a lookup, for one key.
type Estimate struct {
	Rows float64
	// Trips is what requests cost however many keys they have; work is the rest.
	Trips, Work float64
	Lookups     []*Lookup // whose keys find rows
}

func (e Estimate) Total() float64 { return e.Trips + e.Work }

// Lookup is the right side of a join, read by the keys of a batch of left rows. Each key is a
// condition on it, a probe, that sinks and spreads like any other: through projections, groups and
// joins. A probe only finds rows, and is dropped where no index takes it: the join judges them.
type Lookup struct {
	Keys     []expr.Expr // of the right side
	Rel      Rel         // with the probes
	Estimate Estimate    // for one key
	Slot     int         // where an execution has the batch's keys
}
