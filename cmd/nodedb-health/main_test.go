package main

import (
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestTheProbeSaysWhatTheProcessSays(t *testing.T) {
	status := http.StatusOK
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/readyz" {
			t.Errorf("it asks for %s", r.URL.Path)
		}
		w.WriteHeader(status)
		w.Write([]byte(`{"ready":"perhaps"}` + "\n"))
	}))
	defer s.Close()
	_, port, err := net.SplitHostPort(s.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	for _, setting := range []string{"127.0.0.1:" + port, ":" + port, "0.0.0.0:" + port, "localhost:" + port, "[::]:" + port} {
		if answer, ready := probe(setting, "/readyz"); !ready || answer != `{"ready":"perhaps"}` {
			t.Errorf("%s: %q, %v", setting, answer, ready)
		}
	}
	status = http.StatusServiceUnavailable
	if answer, ready := probe(":"+port, "/readyz"); ready || answer != `{"ready":"perhaps"}` {
		t.Errorf("a process that is not ready: %q, %v", answer, ready)
	}
	s.Close()
	if answer, ready := probe(":"+port, "/readyz"); ready || !strings.Contains(answer, "no process is listening") {
		t.Errorf("a process that is gone: %q, %v", answer, ready)
	}
	for _, setting := range []string{"7402", "db.example.com:7402", ":x", "[::1]:7402"} {
		if answer, ready := probe(setting, "/readyz"); ready || !strings.Contains(answer, "use nodedb health") {
			t.Errorf("%s: %q, %v", setting, answer, ready)
		}
	}
}

func TestLiveAsksForStartupOnly(t *testing.T) {
	for args, want := range map[string]string{"": "/readyz", "--live": "/startupz", "--alive": "", "--live x": ""} {
		if path, ok := endpointForArgs(strings.Fields(args)); ok != (want != "") || ok && path != want {
			t.Errorf("%q: got %q, %v, want %q", args, path, ok, want)
		}
	}
}
