package executor

import (
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/gateway-svc/internal/graph/traverse"
	"nodedb.internal/gateway-svc/internal/group"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/telemetry"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
)

// Metrics holds the Prometheus metrics of the Gateway.
type Metrics struct {
	statements *prometheus.CounterVec
	failures   *prometheus.CounterVec
	seconds    prometheus.Histogram
	triggers   *prometheus.CounterVec

	routineCalls, nestedStatements, caughtErrors prometheus.Counter

	groups *group.Metrics
}

// NewMetrics returns Metrics, registered with r unless that is nil.
func NewMetrics(r prometheus.Registerer) *Metrics {
	m := &Metrics{
		groups: group.NewMetrics(r),
		statements: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "nodedb", Subsystem: "gateway", Name: "statements_total", Help: "Statements that succeeded, by the first word of their command tag.",
		}, []string{"command"}),
		failures: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "nodedb", Subsystem: "gateway", Name: "failed_statements_total", Help: "Statements that failed, by SQLSTATE.",
		}, []string{"sqlstate"}),
		triggers: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "nodedb", Subsystem: "gateway", Name: "triggers_fired_total",
			Help: "Calls of trigger functions, by timing. Triggers that are folded into a plan are not called.",
		}, []string{"timing"}),
		seconds: prometheus.NewHistogram(prometheus.HistogramOpts{
			Namespace: "nodedb", Subsystem: "gateway", Name: "statement_seconds", Help: "Duration of statements, including time spent waiting for the client.",
			Buckets: prometheus.ExponentialBuckets(0.0001, 4, 10),
		}),
	}
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Namespace: "nodedb", Subsystem: "gateway", Name: name, Help: help})
	}
	m.routineCalls = counter("routine_calls_total", "Calls of functions, procedures and DO blocks. Inlined functions are not called.")
	m.nestedStatements = counter("routine_statements_total", "SQL statements that functions, procedures and DO blocks have run.")
	m.caughtErrors = counter("routine_errors_caught_total", "Errors that EXCEPTION blocks have caught.")
	if r != nil {
		r.MustRegister(m.statements, m.failures, m.seconds, m.triggers, m.routineCalls, m.nestedStatements, m.caughtErrors)
	}
	return m
}

// Watch registers the gauges for the Gateway's sessions and plan cache.
func (g *Gateway) Watch(r prometheus.Registerer) {
	gauge := func(name, help string, f func() float64) {
		r.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Namespace: "nodedb", Subsystem: "gateway", Name: name, Help: help,
		}, f))
	}
	gauge("open_blocks", "Sessions with an open transaction block.", func() float64 {
		_, open := g.open.count()
		return float64(open)
	})
	telemetry.Queue(r, "gateway_sessions", func() int64 {
		all, _ := g.open.count()
		return int64(all)
	}, &g.open.full)
	telemetry.Queue(r, "gateway_copy_batches", g.open.queuedCopyBatches, nil)
	gauge("tables_with_triggers", "Tables and views that have a trigger that is not disabled.", func() float64 {
		return float64(g.deps.Registries.For(g.deps.Catalog.Current().Committed()).TablesWithTriggers())
	})
	counter := func(name, help string, n *atomic.Uint64) {
		r.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
			Namespace: "nodedb", Subsystem: "gateway", Name: name, Help: help,
		}, func() float64 { return float64(n.Load()) }))
	}
	counter("graph_traversals_total", "Graph traversals and graph functions that were started.", &traverse.Runs)
	counter("graph_edges_read_total", "Edges that graph traversals and graph functions have read from shards.", &traverse.EdgesRead)
	gauge("cached_plans", "Query plans in the plan cache.", func() float64 { return float64(g.deps.Plans.Len()) })
	gauge("plan_cache_hits", "Statements whose plan was found in the plan cache.", func() float64 { return float64(g.deps.Plans.Stats().Hits) })
	gauge("plan_cache_misses", "Statements that had to be planned because their plan was not in the plan cache.", func() float64 { return float64(g.deps.Plans.Stats().Misses) })
}

func (m *Metrics) observeStatement(res *rpcclient.Result, d time.Duration) {
	m.seconds.Observe(d.Seconds())
	if res.Err != nil {
		m.failures.WithLabelValues(dberr.CodeOf(res.Err).SQLState()).Inc()
		return
	}
	command, _, _ := strings.Cut(res.Tag, " ")
	m.statements.WithLabelValues(command).Inc()
}

func (m *Metrics) countFiring(t *catalog.Trigger) { m.triggers.WithLabelValues(string(t.Timing)).Inc() }

func (m *Metrics) countRoutineWork(calls, statements, caught int) {
	m.routineCalls.Add(float64(calls))
	m.nestedStatements.Add(float64(statements))
	m.caughtErrors.Add(float64(caught))
}
