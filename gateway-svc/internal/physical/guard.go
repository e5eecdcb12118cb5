package physical

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// Guard is something that a plan assumes about the values of its parameters.
type Guard struct {
	// Holds gets a value for each parameter. It is safe for concurrent use.
	Holds func(params []value.Value) bool
	// Exact: where it does not hold the plan yields wrong rows. Otherwise it may be slow.
	Exact bool
}

// Suits reports whether all guards hold.
func (p *Prepared) Suits(params []value.Value) bool { return p.holds(params, true) }

// Serves reports whether the plan yields the right rows: its exact guards hold.
func (p *Prepared) Serves(params []value.Value) bool { return p.holds(params, false) }

func (p *Prepared) holds(params []value.Value, all bool) bool {
	for _, g := range p.Guards {
		if (all || g.Exact) && (len(params) < len(p.Params) || !g.Holds(params)) {
			return false
		}
	}
	return true
}

var errGuard = dberr.New(dberr.Internal, "cached plan is not valid for these parameter values")
