package shard

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

// Metrics holds the counters that all shards of a process share.
type Metrics struct {
	Waiting atomic.Int64  // requests that wait for row locks
	Parked  atomic.Int64  // requests that wait for keys or messages
	Full    atomic.Uint64 // writes rejected because the queue was full

	entries, commands, runsEnded, lockWaits, recovered, collected, sent, installed prometheus.Counter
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
