package logical

import (
	"slices"

	"nodedb.internal/services/sql/expr"
)

// Goal is what is wanted of a rel's rows. It goes down to where paths and joins are chosen.
type Goal struct {
	Keys  []expr.SortKey
	Rows  float64     // about so many, the first ones; 0: all
	Limit *Limit      // that says exactly how many; nil: nothing does
	Each  []expr.Expr // of each group with the same values of these; nil: of all rows
}

// Through returns the goal with its expressions as they read further down; false if one cannot go there.
func (g Goal) Through(below func(expr.Expr) expr.Expr) (Goal, bool) {
	g.Keys, g.Each = slices.Clone(g.Keys), slices.Clone(g.Each)
	for i := range g.Keys {
		if g.Keys[i].X = below(g.Keys[i].X); g.Keys[i].X == nil {
			return g, false
		}
	}
	for i := range g.Each {
		if g.Each[i] = below(g.Each[i]); g.Each[i] == nil {
			return g, false
		}
	}
	return g, true
}

func (r *Scan) WithGoal(g Goal) *Scan {
	s := *r
	s.Goal = &g
	return &s
}
