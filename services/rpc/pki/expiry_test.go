package pki

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Expiry is always exported as a metric, and is logged as a warning when it is near.
func TestEndsAreWatched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := authority(t, "prod")
		k := NewKeyring(nil)
		if n := len(gather(t, k)); n != 0 {
			t.Errorf("an empty keyring has %d metrics", n)
		}
		if err := k.Install(credentials(t, a, Identity{"prod", Storage, "s1"})); err != nil {
			t.Fatal(err)
		}
		left := gather(t, k)
		if left["process"] != ProcessLifetime.Seconds() || left["authority"] != CALifetime.Seconds() {
			t.Errorf("seconds left: %v", left)
		}
		log := new(locked)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- k.Watch(ctx, slog.New(slog.NewTextHandler(log, nil))) }()
		lines := func() int {
			synctest.Wait()
			return strings.Count(log.String(), "expires soon")
		}
		time.Sleep(ProcessLifetime - 16*24*time.Hour)
		if n := lines(); n != 0 {
			t.Errorf("%d warnings long before the end:\n%s", n, log)
		}
		time.Sleep(2 * 24 * time.Hour)
		if n := lines(); n < 20 || n > 30 || !strings.Contains(log.String(), "certificate=process") {
			t.Errorf("%d warnings in a day:\n%s", n, log)
		}
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// locked is a log buffer that is safe to read while it is being written.
type locked struct {
	mu  sync.Mutex // guards buf
	buf bytes.Buffer
}

func (l *locked) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.Write(b)
}

func (l *locked) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.String()
}

// gather returns the seconds until expiry for each certificate.
func gather(t *testing.T, k *Keyring) map[string]float64 {
	t.Helper()
	r := prometheus.NewRegistry()
	r.MustRegister(k)
	families, err := r.Gather()
	if err != nil {
		t.Fatal(err)
	}
	left := map[string]float64{}
	for _, f := range families {
		for _, m := range f.Metric {
			left[m.Label[0].GetValue()] = m.Gauge.GetValue()
		}
	}
	return left
}
