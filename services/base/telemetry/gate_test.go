package telemetry

import (
	"encoding/base64"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
)

func TestWhoIsAnswered(t *testing.T) {
	const password = "0123456789abcdef"
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte(password+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	open, err := ParseGate([]string{"192.0.2.0/25", "2001:db8::7"}, file)
	if err != nil {
		t.Fatal(err)
	}
	basic := func(s string) string { return "Basic " + base64.StdEncoding.EncodeToString([]byte(s)) }
	for _, c := range []struct {
		gate                Gate
		peer, authorization string
		metrics, profiles   int
	}{
		{Gate{}, "127.0.0.1:1", "", 200, 200},
		{Gate{}, "[::1]:1", "", 200, 200},
		{Gate{}, "[::ffff:127.0.0.1]:1", "", 200, 200},
		{Gate{}, "192.0.2.1:1", "", 401, 401},
		{Gate{}, "192.0.2.1:1", "Bearer ", 401, 401},
		{Gate{}, "192.0.2.1:1", basic("x:"), 401, 401},
		{Gate{}, "nowhere", "", 401, 401},
		{open, "192.0.2.1:1", "", 200, 403},
		{open, "[2001:db8::7]:1", "", 200, 403},
		{open, "192.0.2.200:1", "", 401, 401},
		{open, "192.0.2.200:1", "Bearer " + password, 200, 200},
		{open, "192.0.2.200:1", basic("any:" + password), 200, 200},
		{open, "192.0.2.200:1", basic("any:" + password + "0"), 401, 401},
	} {
		s := NewServer("", Probes{Gatherer: NewRegistry(), Gate: c.gate})
		s.Profiles()
		for path, want := range map[string]int{"/livez": c.metrics, "/metrics": c.metrics, "/debug/pprof/cmdline": c.profiles} {
			w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, path, nil)
			r.RemoteAddr = c.peer
			r.Header.Set("Authorization", c.authorization)
			r.Header.Set("X-Forwarded-For", "127.0.0.1")
			if s.server.Handler.ServeHTTP(w, r); w.Code != want {
				t.Errorf("%s from %s with %q: %d, want %d", path, c.peer, c.authorization, w.Code, want)
			}
		}
	}
}

func TestSettingsOfAGate(t *testing.T) {
	if g, err := ParseGate([]string{"local"}, ""); err != nil || len(g.From) == 0 {
		t.Errorf("local: %v, %v", g, err)
	}
	if _, err := ParseGate([]string{"example"}, ""); err == nil {
		t.Error("a host name was accepted as a network")
	}
	short := filepath.Join(t.TempDir(), "password")
	if _, err := ParseGate(nil, short); err == nil {
		t.Error("a missing password file was accepted")
	}
	if err := os.WriteFile(short, []byte("short\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := ParseGate(nil, short); err == nil {
		t.Error("a short password was accepted")
	}
}
