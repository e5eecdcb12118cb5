package raftnet

import "github.com/prometheus/client_golang/prometheus"

// Metrics holds the metrics of all Raft groups in a process.
type Metrics struct {
	elections, injected, rounds, readers, asks, snapshotSent, snapshotReceived prometheus.Counter
	silent, appends                                                            prometheus.Gauge
}

// NewMetrics registers the metrics; reg may be nil.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Namespace: "nodedb", Subsystem: "raft", Name: name, Help: help})
		if reg != nil {
			reg.MustRegister(c)
		}
		return c
	}
	gauge := func(name, help string) prometheus.Gauge {
		g := prometheus.NewGauge(prometheus.GaugeOpts{Namespace: "nodedb", Subsystem: "raft", Name: name, Help: help})
		if reg != nil {
			reg.MustRegister(g)
		}
		return g
	}
	return &Metrics{
		elections:        counter("elections_won_total", "Raft elections won by replicas in this process."),
		injected:         counter("elections_forced_total", "Raft elections started early because the leader's process stopped sending heartbeats."),
		rounds:           counter("confirm_rounds_total", "Quorum rounds in which a Raft leader confirmed its leadership before serving reads."),
		readers:          counter("confirm_readers_total", "Reads served by leadership confirmation rounds."),
		asks:             counter("confirm_calls_total", "Requests sent by leadership confirmation rounds. One request covers all Raft groups that two processes share."),
		snapshotSent:     counter("snapshot_sent_bytes_total", "Bytes of Raft snapshots sent to followers."),
		snapshotReceived: counter("snapshot_received_bytes_total", "Bytes of Raft snapshots received from leaders."),
		silent:           gauge("silent_processes", "Peer processes whose heartbeat is overdue."),
		appends:          gauge("appends_in_flight", "Raft append messages that followers have not acknowledged yet."),
	}
}
