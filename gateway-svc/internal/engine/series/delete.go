package series

import (
	"context"

	"nodedb.internal/gateway-svc/internal/engine"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// PlanSelectionDelete accepts a DELETE that shards can store as a marker: a set of series and one time range.
func (Engine) PlanSelectionDelete(d *engine.SelectionDelete) (physical.Node, error) {
	if d.Returning {
		return nil, errReturning(d.Coll)
	}
	if d.Selection == nil {
		return nil, engine.Unsupported("rows of time-series collection \"%s\" can be deleted only by their tags and a time range", d.Coll.Name).
			WithDetail("Conditions on fields and joins are not supported. Conditions on tags and row policies cannot use subqueries or volatile functions.").
			WithHint("Compare the time column with =, <, <=, >, >= or BETWEEN, and combine the conditions with AND.")
	}
	return &remove{d}, nil
}

// DeleteAll writes a marker that covers every row.
func (Engine) DeleteAll(c *catalog.Collection) plan.Op {
	return &plan.SeriesDelete{Source: plan.Source{Table: physical.TableOf(c)}, SeriesSelection: allRows()}
}

// remove is the node of DELETE.
type remove struct{ *engine.SelectionDelete }

var _ physical.RangeDelete = (*remove)(nil)

func (*remove) Types() []value.Type { return nil }
func (*remove) DeletesRange()       {}

func (n *remove) Explain(*physical.Explainer) *physical.ExplainNode {
	return explainSelection((&physical.ExplainNode{Name: "series delete"}).Add("on", n.Coll.Name), n.Selection)
}

func (n *remove) Open(ctx context.Context, x *physical.Execution) (exec.Operator, error) {
	return x.OpenWrite(ctx, nil, func(ctx context.Context, _ exec.Operator, _ *[]*value.Batch) error {
		selection, empty, err := bindSelection(x, n.Selection)
		if err != nil || empty {
			return err
		}
		deleted, err := x.Remote.Write(ctx, x.NewRequest(&plan.SeriesDelete{Source: n.Source, SeriesSelection: selection}), nil)
		x.AddAffected(deleted)
		return err
	})
}
