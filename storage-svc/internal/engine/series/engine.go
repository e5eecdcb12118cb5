package series

import (
	"cmp"
	"context"
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/schema/stats"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/engine/series/scan"
	"nodedb.internal/storage-svc/internal/engine/series/store"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// Engine stores time-series collections.
type Engine struct{}

var _ engine.Stateful = Engine{}

func (Engine) Name() catalog.Engine { return catalog.TimeSeries }
func (Engine) Noun() string         { return "a time-series collection" }

// Open checks that the descriptor has what the engine relies on.
func (Engine) Open(c *catalog.Collection) (engine.Table, error) {
	if c.Series == nil || c.Series.Slice <= 0 {
		return nil, dberr.New(dberr.Internal, "the descriptor has no time slice")
	}
	return table{c}, nil
}

// Bounds covers all indexes of the collection.
func (Engine) Bounds(shard uint32, id catalog.ID) (lower, upper []byte) {
	lower, upper = mvcc.CollectionSpan(shard, id)
	return mvcc.AppendBare(nil, lower), mvcc.AppendBare(nil, upper)
}

// table refuses the operations of ordinary tables. The leader executes those of this engine.
type table struct{ desc *catalog.Collection }

func (t table) Desc() *catalog.Collection { return t.desc }

func (t table) Reader(op plan.Op, _ *expr.Ctx, _ int64) (engine.Reader, error) {
	return nil, errUnsupported(op, t.desc)
}

func (t table) Query(op plan.Op, _ uint32, _ int64) (engine.Query, error) {
	return nil, errUnsupported(op, t.desc)
}

func (t table) Writer(op plan.Op, _ uint32, _ *expr.Ctx, _ int64) (engine.Writer, error) {
	return nil, errUnsupported(op, t.desc)
}

func errUnsupported(op plan.Op, desc *catalog.Collection) error {
	return dberr.New(dberr.FeatureNotSupported, "operation %T is not supported on time-series collection %q", op, desc.Name)
}

// Summarize needs no range of vshards, because the shard has records only for its own series.
func (t table) Summarize(ctx context.Context, view *mvcc.View, shard uint32, depth engine.Depth) (*stats.Summary, error) {
	source := store.Source{Layout: store.NewLayout(shard, t.desc), View: view, Last: catalog.VShards - 1}
	var all []scan.Series
	err := eachRecord(ctx, source.Layout, view, func(r record) bool {
		all = append(all, r.Series)
		return true
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(all, func(a, b scan.Series) int { return cmp.Compare(a.ID, b.ID) })
	return scan.Summarize(ctx, source, t.desc, all, depth)
}
