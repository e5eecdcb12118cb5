package physical

import (
	"context"

	"nodedb.internal/services/exec"
)

// Refresh empties or fills a materialized view, which its statement has locked.
type Refresh struct{ Node }

// Open makes the operator. Rows are written as they come: no view's query reads the view.
func (n *Refresh) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	x.Apart, x.Remote = false, &fromZero{Remote: x.Remote}
	return x.Open(ctx, n.Node)
}

// fromZero gives the first row of every filling the same ID. A transaction whose snapshot is older
// than the last filling, so that it could not delete those rows, fails there with 40001.
type fromZero struct {
	Remote
	given bool
}

func (r *fromZero) RowIDs(ctx context.Context, dst []int64) error {
	err := r.Remote.RowIDs(ctx, dst)
	if !r.given && len(dst) > 0 {
		dst[0], r.given = 0, true
	}
	return err
}
