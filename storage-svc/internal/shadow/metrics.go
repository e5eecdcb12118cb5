package shadow

import (
	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/services/schema/plan"
)

type metrics struct {
	searches, scans, added, removed, refused, failures prometheus.Counter
}

// newMetrics registers the metrics of s. reg may be nil.
func newMetrics(reg prometheus.Registerer, s *Set) *metrics {
	if reg == nil {
		reg = prometheus.NewRegistry()
	}
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Namespace: "nodedb", Subsystem: "index", Name: name, Help: help})
		reg.MustRegister(c)
		return c
	}
	gauge := func(name, help string, f func() int64) {
		opts := prometheus.GaugeOpts{Namespace: "nodedb", Subsystem: "index", Name: name, Help: help}
		reg.MustRegister(prometheus.NewGaugeFunc(opts, func() float64 { return float64(f()) }))
	}
	sum := func(of func(*plan.ShadowReport) int64) func() int64 {
		return func() (n int64) {
			for _, r := range s.Report() {
				n += of(&r)
			}
			return n
		}
	}
	gauge("memory_bytes", "Memory that vector and text indexes use.", s.memory.used.Load)
	gauge("memory_limit_bytes", "Memory that vector and text indexes may use (--index-memory).", func() int64 { return s.memory.limit })
	gauge("backlog_rows", "Rows that vector and text indexes have yet to add, link or merge.", sum(func(r *plan.ShadowReport) int64 { return r.Backlog }))
	gauge("unavailable", "Vector and text indexes that this process is building or has failed to build.", sum(func(r *plan.ShadowReport) int64 {
		if r.State == plan.ShadowReady {
			return 0
		}
		return 1
	}))
	return &metrics{
		searches: counter("searches_total", "Searches that used a vector or text index."),
		scans:    counter("scans_total", "Searches that scanned rows because their vector or text index could not serve them."),
		added:    counter("rows_added_total", "Row versions added to vector and text indexes."),
		removed:  counter("rows_removed_total", "Deleted or replaced row versions removed from vector and text indexes."),
		refused:  counter("writes_refused_total", "Writes refused for lack of index memory."),
		failures: counter("failures_total", "Times that this process discarded a vector or text index because of an error or for lack of memory."),
	}
}
