package logical

import (
	"slices"

	"nodedb.internal/services/sql/expr"
)

// Goal describes the order and the number of rows that the consumer of a Rel needs. It is passed
// down to where access paths and join orders are chosen.
type Goal struct {
	Keys     []expr.SortKey
	Rows     float64     // approximate number of leading rows needed; 0 means all
	Limit    *Limit      // the limit that gives the exact number, or nil
	PerGroup []expr.Expr // if not nil, the goal applies to each group with equal values of these
	// Streamed is set if an index may supply the order only approximately. The scan then returns all
	// its rows in that order, and the consumer sorts the first of them.
	Streamed bool
}

// Translate returns the goal with its expressions translated by below into the terms of an input. It
// returns false if an expression cannot be translated.
func (g Goal) Translate(below func(expr.Expr) expr.Expr) (Goal, bool) {
	g.Keys, g.PerGroup = slices.Clone(g.Keys), slices.Clone(g.PerGroup)
	for i := range g.Keys {
		if g.Keys[i].X = below(g.Keys[i].X); g.Keys[i].X == nil {
			return g, false
		}
	}
	for i := range g.PerGroup {
		if g.PerGroup[i] = below(g.PerGroup[i]); g.PerGroup[i] == nil {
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
