package physical

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// Guard is an assumption that a plan makes about the values of its parameters.
type Guard struct {
	// Holds reports whether the assumption is true for params, which has a value for each parameter.
	// It is safe for concurrent use.
	Holds func(params []value.Value) bool
	// Exact is set if the plan returns wrong rows when the assumption is false. Otherwise the plan
	// may only be slow.
	Exact bool
}

// GuardsHold reports whether params satisfy all of the plan's guards.
func (p *Prepared) GuardsHold(params []value.Value) bool { return p.checkGuards(params, true) }

// ExactGuardsHold reports whether the plan returns correct rows for params, that is, whether its
// exact guards hold.
func (p *Prepared) ExactGuardsHold(params []value.Value) bool { return p.checkGuards(params, false) }

func (p *Prepared) checkGuards(params []value.Value, all bool) bool {
	for _, g := range p.Guards {
		if (all || g.Exact) && (len(params) < len(p.Params) || !g.Holds(params)) {
			return false
		}
	}
	return true
}

var errGuard = dberr.New(dberr.Internal, "cached plan is not valid for these parameter values")
