package physical

import (
	"context"

	"nodedb.internal/services/sql/exec"
)

// Refresh empties or fills a materialized view. The statement must already have locked the view.
type Refresh struct{ Node }

// Open creates the operator. Rows are written as they arrive, which is safe because a view's query
// cannot read the view itself.
func (n *Refresh) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	x.BufferInput = false
	return x.Open(ctx, n.Node)
}
