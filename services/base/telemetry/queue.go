package telemetry

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

// Queue registers the metrics of a queue of work or memory, with name as the label "queue". The
// length function provides nodedb_queue_length. It is called at each scrape, possibly concurrently.
// If the queue rejects items when it is full, refused provides nodedb_queue_refused_total;
// otherwise it is nil. If r is nil, Queue does nothing.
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
