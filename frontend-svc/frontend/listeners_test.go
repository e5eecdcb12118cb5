package frontend

import (
	"strings"
	"testing"

	"nodedb.internal/frontend-svc/internal/listener"
)

func TestPortsThatNobodyAskedFor(t *testing.T) {
	for _, c := range []struct {
		name, pg, addr string
		port           int
		clustered      bool
		want           string
	}{
		{"the default port, if it is free", "127.0.0.1:6432", "auto", 6433, false, "127.0.0.1:6433 127.0.0.1:0"},
		{"loopback, even if pgwire is public", ":6432", "auto", 6480, true, "127.0.0.1:6480 127.0.0.1:0"},
		{"a second process", "127.0.0.1:5432", "auto", 6480, false, "127.0.0.1:0"},
		{"not the next node's port", "127.0.0.1:6432", "auto", 6433, true, "127.0.0.1:0"},
		{"an explicit address has no fallback", "127.0.0.1:0", ":6433", 6433, true, ":6433"},
	} {
		cfg := Config{PG: listener.Config{Addr: c.pg}}
		d := listenerSpec{Protocol: listener.Protocol{Port: c.port}, cfg: &listener.Config{Addr: c.addr}}
		if got := strings.Join(cfg.candidateAddrs(d, c.clustered), " "); got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}
