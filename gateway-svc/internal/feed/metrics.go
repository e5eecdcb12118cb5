package feed

import (
	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/services/base/dberr"
)

type metrics struct {
	records, bytes, lost prometheus.Counter
	waiting              prometheus.Gauge
	heldBack             *prometheus.CounterVec
}

func newMetrics(r prometheus.Registerer) *metrics {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	m := &metrics{
		records: counter("nodedb_events_read_records_total", "Change records and snapshot rows that this gateway has read."),
		bytes:   counter("nodedb_events_read_bytes_total", "Bytes of change records and snapshot rows that this gateway has read."),
		lost:    counter("nodedb_events_lost_reads_total", "Reads of changes that failed because the changes had been removed."),
		waiting: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "nodedb_events_waiting_readers", Help: "Statements, background tasks and frontends that are waiting for new changes.",
		}),
		heldBack: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "nodedb_events_frontier_wait_seconds_total",
			Help: "Time that readers of changes have waited because a committing transaction held back a shard.",
		}, []string{"shard"}),
	}
	if r != nil {
		r.MustRegister(m.records, m.bytes, m.lost, m.waiting, m.heldBack)
	}
	return m
}

// countFailure records the error of a read, which may be nil.
func (m *metrics) countFailure(err error) {
	if err != nil && dberr.CodeOf(err) == dberr.SnapshotTooOld {
		m.lost.Inc()
	}
}
