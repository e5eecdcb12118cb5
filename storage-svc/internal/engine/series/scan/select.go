package scan

import (
	"cmp"
	"context"
	"iter"
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/series"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine/series/store"
)

// Series is a series with its tags.
type Series struct {
	ID   store.SeriesID
	Tags series.Tags
}

// seriesBytes is what a selected series costs a scan, apart from its tags, which the caller holds anyway.
const seriesBytes = 32

// Select returns the candidates that pass the policy and the condition of a selection, in
// ascending order of ID. It evaluates the condition only for series that passed the policy.
func Select(ctx context.Context, desc *catalog.Collection, src *plan.Source, sel *plan.SeriesSelection, c *expr.Ctx,
	candidates iter.Seq[Series], budget *exec.Budget) ([]Series, error) {
	l, err := newLayout(desc, src)
	if err != nil {
		return nil, err
	}
	conditions, err := l.compileForSeries(slices.DeleteFunc([]expr.Expr{sel.Policy, sel.Tags}, func(e expr.Expr) bool { return e == nil }))
	if err != nil {
		return nil, err
	}
	var selected []Series
	seen := 0
	for s := range candidates {
		if seen++; seen%1024 == 0 && ctx.Err() != nil {
			return nil, ctx.Err()
		}
		passes, err := conditions.allTrue(c, s)
		if passes {
			selected, err = append(selected, s), budget.Use(seriesBytes, "list of series")
		}
		if err != nil {
			return nil, err
		}
	}
	slices.SortFunc(selected, func(a, b Series) int { return cmp.Compare(a.ID, b.ID) })
	return selected, nil
}

// seriesExprs evaluates expressions that have one value for a whole series.
type seriesExprs struct {
	layout *layout
	funcs  []expr.Func
	used   []int       // the positions of the columns that the expressions read
	rows   value.Batch // only the used columns are filled; the last row is the current series
}

func (l *layout) compileForSeries(list []expr.Expr) (*seriesExprs, error) {
	e := &seriesExprs{layout: l}
	for _, x := range list {
		if !l.readsOnlySeries(x) {
			return nil, dberr.New(dberr.Internal, "a condition on series refers to a column that is not a tag")
		}
		expr.Columns(x, func(c *expr.Column) {
			if !slices.Contains(e.used, c.Index) {
				e.used = append(e.used, c.Index)
			}
		})
	}
	e.rows.Reset(l.types)
	var err error
	e.funcs, err = expr.CompileAll(list)
	return e, err
}

// load makes s the current series.
func (e *seriesExprs) load(s Series) {
	// Resetting a batch allocates memory for its text, so one batch serves many series.
	if e.rows.N == 256 {
		e.rows.Reset(e.layout.types)
	}
	for _, i := range e.used {
		e.rows.Cols[i].Append(e.layout.seriesValue(i, s))
	}
	e.rows.N++
}

// eval evaluates one expression for the current series.
func (e *seriesExprs) eval(c *expr.Ctx, i int) (value.Value, error) {
	return e.funcs[i](c, &e.rows, e.rows.N-1)
}

// allTrue evaluates the expressions in their order until one is not true.
func (e *seriesExprs) allTrue(c *expr.Ctx, s Series) (bool, error) {
	e.load(s)
	for i := range e.funcs {
		if v, err := e.eval(c, i); err != nil || !v.IsTrue() {
			return false, err
		}
	}
	return true, nil
}
