package series

import (
	"context"
	goruntime "runtime"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/storage-svc/internal/engine"
)

// runtime is what the leaders of a process share.
type runtime struct {
	memory memory
	// workers limits how many maintenance steps are computed at once, and with that their memory.
	workers chan struct{}

	rows, created, refused, steps, failures, evictions prometheus.Counter
}

// memory is the budget of all series indexes in a process.
type memory struct {
	limit int64
	used  atomic.Int64
	users atomic.Int64 // indexes that are not empty
}

// exceededBy reports whether an index of the given size must shrink. While the budget is
// exceeded, that is so for every index with at least an equal share of it.
func (m *memory) exceededBy(size int64) bool {
	return m.used.Load() > m.limit && size*m.users.Load() > m.limit
}

// NewRuntime creates the memory budget and the metrics.
func (Engine) NewRuntime(cfg engine.Config) engine.Runtime {
	register := func(c prometheus.Collector) {
		if cfg.Metrics != nil {
			cfg.Metrics.MustRegister(c)
		}
	}
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Namespace: "nodedb", Subsystem: "series", Name: name, Help: help})
		register(c)
		return c
	}
	rt := &runtime{
		memory:    memory{limit: cfg.SeriesMemory},
		workers:   make(chan struct{}, max(2, goruntime.GOMAXPROCS(0)/2)),
		rows:      counter("rows_written_total", "Rows written to time-series collections, including those of transactions that later rolled back."),
		created:   counter("created_total", "Series created."),
		refused:   counter("refused_total", "New series refused because their collection had reached max_series."),
		steps:     counter("maintenance_steps_total", "Steps that sealed rows into blocks, merged blocks or applied a DELETE to them."),
		failures:  counter("maintenance_failures_total", "Maintenance steps that failed with an unexpected error."),
		evictions: counter("evictions_total", "Times that series were dropped from memory because series-memory was exceeded."),
	}
	register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "nodedb_series_memory_bytes", Help: "Estimated memory that the series of time-series collections take.",
	}, func() float64 { return float64(rt.memory.used.Load()) }))
	return rt
}

// Stores is true for every shard, because series are spread over all vshards.
func (*runtime) Stores(*catalog.Collection, uint16) bool { return true }

// Start creates the leader and starts its maintenance task.
func (rt *runtime) Start(ctx context.Context, epoch engine.Epoch) engine.Leader {
	l := &leader{runtime: rt, Epoch: epoch, wake: make(chan struct{}, 1), collections: map[catalog.ID]*collection{}}
	l.ctx, l.stop = context.WithCancel(ctx)
	epoch.Go(l.maintain)
	return l
}
