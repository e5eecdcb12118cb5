package shard

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// Metrics holds the counters that all shards of a process share.
type Metrics struct {
	Waiting atomic.Int64  // requests that wait for row locks
	Parked  atomic.Int64  // requests that wait for keys or messages
	Full    atomic.Uint64 // writes rejected because the queue was full

	entries, commands, runsEnded, lockWaits, recovered, collected, sent, installed prometheus.Counter

	logs logMetrics
}

// logMetrics holds the metrics of change logs and topics.
type logMetrics struct {
	bytes                         [2]prometheus.Gauge // by logKind
	records, heldReads, sizeTrims prometheus.Counter
}

func newLogMetrics(reg prometheus.Registerer) logMetrics {
	factory := promauto.With(reg)
	counter := func(name, help string) prometheus.Counter {
		return factory.NewCounter(prometheus.CounterOpts{Namespace: "nodedb", Subsystem: "events", Name: name, Help: help})
	}
	bytes := factory.NewGaugeVec(prometheus.GaugeOpts{
		Namespace: "nodedb", Subsystem: "events", Name: "log_bytes",
		Help: "Uncompressed size of the change logs of tables and of topics in the shards that this process leads, as last measured.",
	}, []string{"kind"})
	return logMetrics{
		bytes:     [...]prometheus.Gauge{tableLogs: bytes.WithLabelValues("table"), topicLogs: bytes.WithLabelValues("topic")},
		records:   counter("log_records_total", "Change records and messages that this process committed as leader, except those of spilled transactions."),
		heldReads: counter("log_held_reads_total", "Reads of change logs that a prepared or a large transaction held back."),
		sizeTrims: counter("log_size_trims_total", "Trims of a change log because of max-change-log or a full disk."),
	}
}

// Waiting returns the number of requests, in all shards of the process, that wait for locks, keys
// or messages.
func (s *Shard) Waiting() int64 { return s.metrics.Waiting.Load() + s.metrics.Parked.Load() }

// NewMetrics registers the counters; reg may be nil.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Namespace: "nodedb", Subsystem: "shard", Name: name, Help: help})
		if reg != nil {
			reg.MustRegister(c)
		}
		return c
	}
	return &Metrics{
		logs:      newLogMetrics(reg),
		entries:   counter("entries_total", "Applied Raft log entries that this process evaluated and proposed as leader."),
		commands:  counter("commands_total", "Commands completed by applied Raft log entries."),
		runsEnded: counter("runs_ended_total", "Leader epochs that ended because a proposal failed or was dropped."),
		lockWaits: counter("lock_waits_total", "Waits for row locks."),
		recovered: counter("recovered_total", "Transactions aborted because their gateway stopped sending heartbeats."),
		collected: counter("versions_collected_total", "Old row versions removed by garbage collection."),
		sent:      counter("snapshots_sent_total", "Raft snapshots of shards created for other replicas."),
		installed: counter("snapshots_installed_total", "Raft snapshots of shards received from other replicas and installed."),
	}
}
