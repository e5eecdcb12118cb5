package pki

import (
	"context"
	"crypto/x509"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// RenewAt is when a certificate ought to be renewed: two thirds of its time have
// passed.
func RenewAt(cert *x509.Certificate) time.Time {
	return cert.NotAfter.Add(-cert.NotAfter.Sub(cert.NotBefore) / 3)
}

const (
	// checkEvery is how often Watch looks.
	checkEvery = time.Hour
	// authorityWarning is how long before an authority's end there are warnings:
	// nothing renews it by itself.
	authorityWarning = 90 * 24 * time.Hour
)

// Watch warns in the log, each hour, of certificates that will end soon, until
// ctx ends. A process's own is renewed after two thirds of its time; the warning
// comes when five sixths have passed.
func (k *Keyring) Watch(ctx context.Context, log *slog.Logger) error {
	t := time.NewTicker(checkEvery)
	defer t.Stop()
	for {
		if h := k.current.Load(); h != nil {
			k.warn(log, "process", h.Leaf, h.Leaf.NotAfter.Sub(h.Leaf.NotBefore)/6)
			k.warn(log, "authority", h.first, authorityWarning)
		}
		select {
		case <-t.C:
		case <-ctx.Done():
			return nil
		}
	}
}

func (k *Keyring) warn(log *slog.Logger, which string, cert *x509.Certificate, ahead time.Duration) {
	if left := cert.NotAfter.Sub(k.now()); left < ahead {
		log.Warn("a certificate ends soon: see docs/operate/certificates.md",
			"certificate", which, "subject", cert.Subject.CommonName, "end", cert.NotAfter, "left", left.Round(time.Minute))
	}
}

var secondsLeft = prometheus.NewDesc("nodedb_certificate_seconds_left",
	"Seconds until a certificate expires. Reported for the process's own certificate and for the trusted CA that expires first.",
	[]string{"certificate"}, nil)

// Describe sends the metric's description.
func (k *Keyring) Describe(ch chan<- *prometheus.Desc) { ch <- secondsLeft }

// Collect sends how many seconds certificates are still good for.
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
