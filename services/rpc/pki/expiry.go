package pki

import (
	"context"
	"crypto/x509"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// RenewAt returns the time at which two thirds of a certificate's lifetime have passed and it
// should be renewed.
func RenewAt(cert *x509.Certificate) time.Time {
	return cert.NotAfter.Add(-cert.NotAfter.Sub(cert.NotBefore) / 3)
}

const (
	// checkEvery is how often Watch checks the certificates.
	checkEvery = time.Hour
	// authorityWarning is how long before a CA expires the warnings begin. A CA is never renewed
	// automatically.
	authorityWarning = 90 * 24 * time.Hour
)

// Watch logs an hourly warning about certificates that expire soon, until ctx ends. The process
// certificate is renewed after two thirds of its lifetime, so its warning begins after five sixths.
func (k *Keyring) Watch(ctx context.Context, log *slog.Logger) error {
	t := time.NewTicker(checkEvery)
	defer t.Stop()
	for {
		if h := k.current.Load(); h != nil {
			k.warnIfExpiring(log, "process", h.Leaf, h.Leaf.NotAfter.Sub(h.Leaf.NotBefore)/6)
			k.warnIfExpiring(log, "authority", h.first, authorityWarning)
		}
		select {
		case <-t.C:
		case <-ctx.Done():
			return nil
		}
	}
}

func (k *Keyring) warnIfExpiring(log *slog.Logger, which string, cert *x509.Certificate, ahead time.Duration) {
	if left := cert.NotAfter.Sub(k.now()); left < ahead {
		log.Warn("a certificate expires soon: see docs/operate/certificates.md",
			"certificate", which, "subject", cert.Subject.CommonName, "end", cert.NotAfter, "left", left.Round(time.Minute))
	}
}

var secondsLeft = prometheus.NewDesc("nodedb_certificate_seconds_left",
	"Seconds until a certificate expires. Reported for the process's own certificate and for the trusted CA that expires first.",
	[]string{"certificate"}, nil)

// Describe sends the metric's description.
func (k *Keyring) Describe(ch chan<- *prometheus.Desc) { ch <- secondsLeft }

// Collect reports the seconds until the certificates expire.
func (k *Keyring) Collect(ch chan<- prometheus.Metric) {
	h := k.current.Load()
	if h == nil {
		return
	}
	for which, cert := range map[string]*x509.Certificate{"process": h.Leaf, "authority": h.first} {
		ch <- prometheus.MustNewConstMetric(secondsLeft, prometheus.GaugeValue, cert.NotAfter.Sub(k.now()).Seconds(), which)
	}
}

var _ prometheus.Collector = (*Keyring)(nil)
