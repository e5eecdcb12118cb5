package series

import (
	"context"
	"errors"
	"sync/atomic"

	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/engine/series/scan"
	"nodedb.internal/storage-svc/internal/engine/series/store"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// selection is the newest state of a collection, and the series that a request has chosen in it.
type selection struct {
	source store.Source
	series []scan.Series
	env    *expr.Ctx
	budget *exec.Budget
}

// withSelection selects the series of a request and calls f with them.
func (c *collection) withSelection(ctx context.Context, r engine.Request, src *plan.Source, sel *plan.SeriesSelection, f func(*selection) error) (err error) {
	// The view comes first: a series is in the index before its first row is proposed.
	view, err := r.View(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, view.Close()) }()
	s := selection{source: c.source(view), env: r.Env(ctx), budget: r.Budget()}
	defer s.budget.Close()
	var listErr error
	filters := appendTagFilters(appendTagFilters(nil, sel.Tags, src, s.env), sel.Policy, src, s.env)
	candidates := func(yield func(scan.Series) bool) {
		listErr = c.eachCandidate(ctx, view, sel.From, sel.To, filters, yield)
	}
	s.series, err = scan.Select(ctx, r.Collection(), src, sel, s.env, candidates, s.budget)
	if listErr != nil {
		return r.Fail(listErr)
	}
	if err != nil {
		return err
	}
	return f(&s)
}

// eachCandidate yields the series that may have rows in [from, to). It reads them from the view
// if some of them may have been evicted from memory.
func (c *collection) eachCandidate(ctx context.Context, view *mvcc.View, from, to int64, filters []tagFilter, yield func(scan.Series) bool) error {
	if from >= to {
		return nil
	}
	first, last := minuteOf(from), minuteOf(to-1)
	records, complete, err := c.recordsInMemory(first, filters)
	if err != nil {
		return err
	}
	if !complete {
		return eachRecord(ctx, c.layout, view, func(r record) bool { return r.to <= first || r.from > last || yield(r.Series) })
	}
	for i := range records {
		r := &records[i]
		if mayMatch(filters, i) && atomic.LoadInt32(&r.to) > first && atomic.LoadInt32(&r.from) <= last && !yield(r.Series) {
			break
		}
	}
	return nil
}

// recordsInMemory returns the records of the index, and sets the hashes of the filters for them. It
// returns false instead if the index may lack a series that has rows from a given minute on.
func (c *collection) recordsInMemory(first int32, filters []tagFilter) ([]record, bool, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	x, err := c.loadIndex()
	if err != nil || first < x.floor {
		return nil, false, err
	}
	for i := range filters {
		filters[i].hashes = x.hashesOf(filters[i].column)
	}
	return x.records, true, nil
}

// scanRows sends the result of a scan. Its view stays valid if the shard loses its leader meanwhile.
func (c *collection) scanRows(ctx context.Context, r engine.Request, op *plan.SeriesScan) (*wire.ExecuteReply, error) {
	err := c.withSelection(ctx, r, &op.Source, &op.SeriesSelection, func(s *selection) (err error) {
		if len(s.series) == 0 && !scan.HasRowsWithoutSeries(op) {
			return nil // A query for a few series ends here on most shards.
		}
		rows, err := scan.Open(s.source, r.Collection(), op, s.series, s.env, s.budget)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, rows.Close()) }()
		return exec.Drain(ctx, rows, r.Send)
	})
	if err != nil {
		return nil, err
	}
	return r.Reply(), nil
}
