package physical

import (
	"context"

	"nodedb.internal/services/sql/exec"
)

// Refresh empties or fills a materialized view, which its statement has locked.
type Refresh struct{ Node }

// Open makes the operator. Rows are written as they come: no view's query reads the view.
func (n *Refresh) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	x.Apart = false
	return x.Open(ctx, n.Node)
}
