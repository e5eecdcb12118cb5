package group

import (
	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/tso"
)

// Metrics holds the Prometheus metrics of consumer groups. It is safe for concurrent use.
type Metrics struct {
	events  prometheus.Counter
	lag     prometheus.Histogram
	commits *prometheus.CounterVec
}

// NewMetrics returns Metrics, registered with r unless that is nil.
func NewMetrics(r prometheus.Registerer) *Metrics {
	m := &Metrics{
		events: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: "nodedb", Subsystem: "events", Name: "group_events_total", Help: "Events that reads of consumer groups have returned.",
		}),
		lag: prometheus.NewHistogram(prometheus.HistogramOpts{
			Namespace: "nodedb", Subsystem: "events", Name: "group_lag_seconds", Help: "Age of the first event of each read of a consumer group that returned events.",
			Buckets: prometheus.ExponentialBuckets(0.001, 6, 12),
		}),
		commits: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "nodedb", Subsystem: "events", Name: "offset_commits_total",
			Help: "COMMIT OFFSET and COMMIT OFFSETS statements, by outcome: succeeded, conflict or failed.",
		}, []string{"outcome"}),
	}
	if r != nil {
		r.MustRegister(m.events, m.lag, m.commits)
	}
	return m
}

// CountRead records a successful read.
func (m *Metrics) CountRead(b *Batch) {
	if len(b.Rows) > 0 {
		m.events.Add(float64(len(b.Rows)))
		m.lag.Observe(max(0, clock.Now().Sub(tso.Time(b.firstAt)).Seconds()))
	}
}

// CountCommit records a commit of offsets that has ended with err.
func (m *Metrics) CountCommit(err error) {
	outcome := "failed"
	if err == nil {
		outcome = "succeeded"
	} else if dberr.CodeOf(err) == dberr.SerializationFailure {
		outcome = "conflict"
	}
	m.commits.WithLabelValues(outcome).Inc()
}
