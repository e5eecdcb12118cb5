package logical

import (
	"slices"

	"nodedb.internal/services/sql/expr"
)

// Fuse returns the rows of its input that are among the first Count of any ranking, and appends their
// reciprocal rank fusion as the column Score. A descending ranking is by a score, and leaves out the
// rows for which that is not positive. An ascending one is by a distance.
type Fuse struct {
	Input    Rel
	Rankings []expr.SortKey
	Count    expr.Expr
	Score    Column
}

func (r *Fuse) Columns() []Column { return append(slices.Clone(r.Input.Columns()), r.Score) }
