package process

import (
	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/services/base/product"
)

// lifecycleCollector converts the state of startup and shutdown to metrics on each scrape.
type lifecycleCollector struct {
	p         *Process
	phase     *prometheus.Desc
	seconds   *prometheus.Desc
	openGates *prometheus.Desc
	draining  *prometheus.Desc
	offenders *prometheus.Desc
}

func registerMetrics(p *Process) {
	p.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "nodedb_build_info", Help: "Always 1. The label is the NodeDB version that the process runs.",
		ConstLabels: prometheus.Labels{"version": product.Version},
	}, func() float64 { return 1 }))
	p.registry.MustRegister(&lifecycleCollector{
		p:         p,
		phase:     prometheus.NewDesc("nodedb_startup_phase", "Number of the current startup phase; 11 is GatewayEnable, and 12 is Failed.", nil, nil),
		seconds:   prometheus.NewDesc("nodedb_startup_phase_seconds", "Time that each startup phase took, or has taken so far.", []string{"phase"}, nil),
		openGates: prometheus.NewDesc("nodedb_startup_open_gates", "Startup gates (conditions that startup waits for) that are not yet satisfied.", nil, nil),
		draining:  prometheus.NewDesc("nodedb_draining", "1 once shutdown has been announced, otherwise 0.", nil, nil),
		offenders: prometheus.NewDesc("nodedb_shutdown_offenders", "Tasks that exceeded the time limit of their shutdown phase.", nil, nil),
	})
}

// Describe implements prometheus.Collector.
func (c *lifecycleCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{c.phase, c.seconds, c.openGates, c.draining, c.offenders} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (c *lifecycleCollector) Collect(ch chan<- prometheus.Metric) {
	snap := c.p.seq.Snapshot()
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	gauge(c.phase, float64(c.p.seq.Phase()))
	for _, ph := range snap.Phases {
		gauge(c.seconds, ph.Milliseconds/1000, ph.Phase)
	}
	gauge(c.openGates, float64(len(snap.OpenGates())))
	draining := 0.0
	if c.p.bus.Draining() {
		draining = 1
	}
	gauge(c.draining, draining)
	gauge(c.offenders, float64(c.p.bus.Offenders()))
}

var _ prometheus.Collector = (*lifecycleCollector)(nil)
