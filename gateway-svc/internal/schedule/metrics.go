package schedule

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

type metrics struct {
	runs  *prometheus.CounterVec
	delay prometheus.Histogram
}

func newMetrics(r prometheus.Registerer) *metrics {
	m := &metrics{
		runs: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "nodedb_events_schedule_runs_total", Help: "Runs of schedules that this gateway has recorded, by status.",
		}, []string{"status"}),
		delay: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "nodedb_events_schedule_delay_seconds", Help: "Time from when a run of a schedule was due until it started.",
			Buckets: prometheus.ExponentialBuckets(0.005, 4, 11),
		}),
	}
	for _, status := range []Status{Succeeded, Failed, Skipped, Unknown} {
		m.runs.WithLabelValues(string(status))
	}
	if r != nil {
		r.MustRegister(m.runs, m.delay)
	}
	return m
}

// observe counts a run whose outcome has been stored.
func (m *metrics) observe(r *Run) {
	m.runs.WithLabelValues(string(r.Status)).Inc()
	if r.Status != Skipped && r.Started != 0 {
		m.delay.Observe(time.UnixMicro(r.Started).Sub(time.UnixMicro(r.Due)).Seconds())
	}
}
