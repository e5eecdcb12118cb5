package logical

import "nodedb.internal/services/sql/expr"

// Estimate is the expected row count and cost of a Rel. Below a Lookup, it is the estimate for one
// key.
type Estimate struct {
	Rows float64
	// Trips is the fixed cost of the round trips to the shards, which does not depend on the number
	// of keys. Work is the remaining cost.
	Trips, Work float64
	Lookups     []*Lookup // the lookups whose keys an access path uses
}

func (e Estimate) Total() float64 { return e.Trips + e.Work }

// Lookup is the right side of a join, read by the join keys of a batch of left rows.
//
// Each key becomes an equality condition on the right side, called a probe. The optimizer pushes a
// probe down like any other condition, through projections, groupings and joins. A probe serves
// only to find rows. It is dropped where no index can use it, which is safe because the join
// evaluates its conditions again.
type Lookup struct {
	Keys     []expr.Expr // the join keys of the right side
	Rel      Rel         // the right side, with the probes pushed into it
	Estimate Estimate    // for one key
	Slot     int         // the execution slot that holds the keys of the batch
}
