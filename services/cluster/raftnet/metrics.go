package raftnet

import "github.com/prometheus/client_golang/prometheus"

// Metrics are what the raft groups of a process count.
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
		elections:        counter("elections_won_total", "Elections that replicas of this process won."),
		injected:         counter("elections_forced_total", "Elections begun because a leader's process fell silent."),
		rounds:           counter("confirm_rounds_total", "Rounds that confirmed a leader for its readers."),
		readers:          counter("confirm_readers_total", "Readers that these rounds served."),
		asks:             counter("confirm_calls_total", "Calls that these rounds made, each for all groups of two processes."),
		snapshotSent:     counter("snapshot_sent_bytes_total", "Bytes of snapshots sent to followers."),
		snapshotReceived: counter("snapshot_received_bytes_total", "Bytes of snapshots received from leaders."),
		silent:           gauge("silent_processes", "Processes whose beat is missing."),
		appends:          gauge("appends_in_flight", "Messages with entries that followers have not answered."),
	}
}
