package telemetry

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"nodedb.internal/services/base/lifecycle"
)

func TestHealthFollowsTheLifecycle(t *testing.T) {
	seq := lifecycle.NewSequencer(nil)
	draining := false
	server := NewServer("127.0.0.1:0", Probes{
		Startup: seq.Snapshot, Draining: func() bool { return draining }, Gatherer: NewRegistry(),
	})
	base := serve(t, server)
	gate := seq.Register(lifecycle.WALRecovery, "storage: replay")
	seq.Start()

	expect := func(about, path string, status int, body ...string) {
		t.Helper()
		got, text := get(t, base+path)
		if got != status {
			t.Errorf("%s: %s answers %d, want %d", about, path, got, status)
		}
		for _, b := range body {
			if !strings.Contains(text, b) {
				t.Errorf("%s: %s answers %s, want %s in it", about, path, text, b)
			}
		}
	}
	expect("starting", "/livez", 200)
	expect("starting", "/startupz", 200, `"phase":"WALRecovery"`)
	expect("starting", "/readyz", 503, `"open_gates":["WALRecovery: storage: replay"]`, `"ready":false`)
	gate.Fire()
	expect("ready", "/readyz", 200, `"open_gates":[]`, `"ready":true`)
	expect("ready", "/startupz", 200, `"ready":true`)
	expect("ready", "/metrics", 200, "go_goroutines")
	expect("ready", "/debug/pprof/cmdline", 404)
	server.Profiles()
	expect("with profiles", "/debug/pprof/cmdline", 200)
	draining = true
	expect("draining", "/readyz", 503, `"draining":true`)
	expect("draining", "/livez", 200)
}

func TestHealthTellsAFailure(t *testing.T) {
	seq := lifecycle.NewSequencer(nil)
	base := serve(t, NewServer("127.0.0.1:0", Probes{Startup: seq.Snapshot, Draining: func() bool { return false }, Gatherer: NewRegistry()}))
	seq.Register(lifecycle.WALRecovery, "replay").Fail(errors.New("damaged"))
	for path, want := range map[string]int{"/livez": 200, "/startupz": 503, "/readyz": 503} {
		if got, text := get(t, base+path); got != want || (want == 503 && !strings.Contains(text, "damaged")) {
			t.Errorf("%s answers %d %s, want %d and the cause", path, got, text, want)
		}
	}
}

// serve runs s until the test ends and returns its URL.
func serve(t *testing.T, s *Server) string {
	t.Helper()
	if err := s.Listen(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Serve(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return "http://" + s.Addr()
}

func get(t *testing.T, url string) (int, string) {
	t.Helper()
	r, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	b, err := io.ReadAll(r.Body)
	if err != nil {
		t.Fatal(err)
	}
	return r.StatusCode, string(b)
}

func TestLogsAreTextOrJSONFromALevelOn(t *testing.T) {
	var out strings.Builder
	log, err := NewLogger(&out, LogConfig{Level: "warn", Format: "json"})
	if err != nil {
		t.Fatal(err)
	}
	log.Info("hidden")
	log.Warn("shown", "shard", 7)
	var line map[string]any
	if err := json.Unmarshal([]byte(out.String()), &line); err != nil || line["msg"] != "shown" || line["shard"] != 7.0 {
		t.Errorf("logged %q, want one JSON line of the warning", out.String())
	}
	for _, c := range []LogConfig{{Level: "loud"}, {Format: "xml"}} {
		if c.Validate() == nil {
			t.Errorf("%+v passes Validate", c)
		}
	}
}
