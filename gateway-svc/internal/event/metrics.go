package event

import "github.com/prometheus/client_golang/prometheus"

// The outcomes of a step.
const (
	stepDone        = "done"
	stepInterrupted = "interrupted"
	stepFailed      = "failed"
)

type metrics struct {
	tasks   *prometheus.GaugeVec
	steps   *prometheus.CounterVec
	running prometheus.Gauge
}

func newMetrics(r prometheus.Registerer, sources []Source) *metrics {
	m := &metrics{
		tasks: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "nodedb_events_tasks", Help: "Background tasks that are defined in the cluster.",
		}, []string{"kind"}),
		steps: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "nodedb_events_steps_total",
			Help: "Steps of background tasks that this gateway ran: done, interrupted by a temporary condition, or failed.",
		}, []string{"kind", "outcome"}),
		running: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "nodedb_events_running_steps", Help: "Steps of background tasks that this gateway is running.",
		}),
	}
	for _, s := range sources {
		m.tasks.WithLabelValues(s.Kind)
		for _, outcome := range []string{stepDone, stepInterrupted, stepFailed} {
			m.steps.WithLabelValues(s.Kind, outcome)
		}
	}
	if r != nil {
		r.MustRegister(m.tasks, m.steps, m.running)
	}
	return m
}
