package logical

import (
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
)

// Source yields rows that do not come from a table, such as the events of a change stream. The optimizer
// pushes nothing into it, and does not expect two runs to return the same rows.
type Source struct {
	Args []expr.Expr // evaluated once for each run
	Out  []Column
	// Node returns the node that produces all columns of Out from the compiled Args.
	Node func(args []exec.Compiled) physical.Node
}

func (r *Source) Columns() []Column { return r.Out }
