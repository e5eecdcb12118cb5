package listener

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/telemetry"
)

// Metrics contains the counters of one listener. Statements are counted by the first word of their
// command tag, and errors by SQLSTATE. Both label sets are bounded.
type Metrics struct {
	opened, vanished prometheus.Counter
	in, out          prometheus.Counter
	refused, errors  *prometheus.CounterVec
	statements       map[string]prometheus.Counter
	other            prometheus.Counter
}

var kinds = []string{
	"SELECT", "INSERT", "UPDATE", "DELETE", "COPY", "BEGIN", "COMMIT", "ROLLBACK", "SET", "SHOW", "FETCH",
	"MOVE", "CREATE", "DROP", "ALTER", "TRUNCATE", "PREPARE", "DEALLOCATE", "DECLARE", "EXPLAIN", "VACUUM",
}

func newMetrics(p Protocol, reg prometheus.Registerer) *Metrics {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: "nodedb_" + p.Name + "_" + name, Help: help})
	}
	vec := func(name, label, help string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: "nodedb_" + p.Name + "_" + name, Help: help}, []string{label})
	}
	m := &Metrics{
		opened:     counter("connections_total", "Client connections accepted."),
		vanished:   counter("vanished_clients_total", "Clients that disconnected while their statement was running."),
		in:         counter("received_bytes_total", "Bytes received from clients, after decryption."),
		out:        counter("sent_bytes_total", "Bytes sent to clients, before encryption."),
		refused:    vec("refused_total", "sqlstate", "Client connections refused, by SQLSTATE."),
		errors:     vec("errors_total", "sqlstate", "Errors sent to clients in established sessions, by SQLSTATE."),
		statements: map[string]prometheus.Counter{},
	}
	all := vec("statements_total", "kind", "Statements completed, by kind.")
	for _, k := range kinds {
		m.statements[k] = all.WithLabelValues(strings.ToLower(k))
	}
	for _, err := range []error{ErrTooMany, errReserved, ErrStarting, ErrStopping} { // export these series as 0 from the start
		m.refused.WithLabelValues(ToClientError(err).SQLState)
	}
	m.errors.WithLabelValues(dberr.Internal.SQLState())
	m.other = all.WithLabelValues("other")
	if reg != nil {
		reg.MustRegister(m.opened, m.vanished, m.in, m.out, m.refused, m.errors, all)
	}
	return m
}

// registerQueueMetrics registers the metrics for the listener's bounded resources.
func (d *Listener) registerQueueMetrics(r prometheus.Registerer) {
	count := func(f func() int) func() int64 {
		return func() int64 {
			d.mu.Lock()
			defer d.mu.Unlock()
			return int64(f())
		}
	}
	h := &d.held
	telemetry.Queue(r, d.Protocol.Prefix+"_connections_starting", count(d.unauthenticatedCount), &d.crowded)
	telemetry.Queue(r, d.Protocol.Prefix+"_sessions", count(func() int { return d.active }), &d.full)
	telemetry.Queue(r, d.Protocol.Prefix+"_message_bytes", d.large.Load, &d.tooLarge)
	telemetry.Queue(r, d.Protocol.Prefix+"_statements", h.Statements.Load, &h.StatementsRefused)
	telemetry.Queue(r, d.Protocol.Prefix+"_portals", h.Portals.Load, &h.PortalsRefused)
	telemetry.Queue(r, d.Protocol.Prefix+"_row_bytes", h.RowBytes.Load, &h.RowBytesRefused)
}

// Refuse counts a refused client.
func (m *Metrics) Refuse(err error) { m.refused.WithLabelValues(ToClientError(err).SQLState).Inc() }

// Failure counts an error that was sent in an established session.
func (m *Metrics) Failure(err error) { m.errors.WithLabelValues(ToClientError(err).SQLState).Inc() }

// Completed counts a completed statement.
func (m *Metrics) Completed(tag string) {
	kind, _, _ := strings.Cut(tag, " ")
	if c, ok := m.statements[kind]; ok {
		c.Inc()
		return
	}
	m.other.Inc()
}
