package telemetry

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

// Queue shows how full a place is where work, or memory for it, waits for its
// turn: nodedb_queue_length with the name as its label "queue". Where the place
// has a limit at which it refuses, refused counts that it did:
// nodedb_queue_refused_total; else it is nil. length is called at each scrape, by
// several goroutines at once. r may be nil.
func Queue(r prometheus.Registerer, name string, length func() int64, refused *atomic.Uint64) {
	if r == nil {
		return
	}
	label := prometheus.Labels{"queue": name}
	r.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "nodedb_queue_length", Help: "Items that are waiting in a queue or occupy one of its slots.", ConstLabels: label,
	}, func() float64 { return float64(length()) }))
	if refused != nil {
		r.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "nodedb_queue_refused_total", Help: "Items that a queue rejected because it was full.", ConstLabels: label,
		}, func() float64 { return float64(refused.Load()) }))
	}
}
