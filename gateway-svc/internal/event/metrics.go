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
	stalled *prometheus.GaugeVec
	running prometheus.Gauge
}

func newMetrics(r prometheus.Registerer) *metrics {
	m := &metrics{
		tasks: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "nodedb_events_tasks", Help: "Background tasks that are defined in the cluster.",
		}, []string{"kind"}),
		steps: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "nodedb_events_steps_total",
			Help: "Steps of background tasks that this gateway ran: done, interrupted by a temporary condition, or failed.",
		}, []string{"kind", "outcome"}),
		stalled: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "nodedb_events_stalled_tasks", Help: "Background tasks of this gateway that are failing, have lost their position, or were paused by an error.",
		}, []string{"kind"}),
		running: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "nodedb_events_running_steps", Help: "Steps of background tasks that this gateway is running.",
		}),
	}
	if r != nil {
		r.MustRegister(m.tasks, m.steps, m.stalled, m.running)
	}
	return m
}

// addKind makes the metrics of a kind appear before its first step.
func (m *metrics) addKind(kind string) {
	m.tasks.WithLabelValues(kind)
	m.stalled.WithLabelValues(kind)
	for _, outcome := range []string{stepDone, stepInterrupted, stepFailed} {
		m.steps.WithLabelValues(kind, outcome)
	}
}
