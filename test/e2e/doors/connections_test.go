package doors

import (
	"io"
	"net"
	"net/http"
	"runtime"
	"strings"
	"testing"

	"nodedb.internal/embedded"
	"nodedb.internal/services/testkit/length"
)

// runInBackground runs a statement in the background and expects it to fail.
func runInBackground(t *testing.T, c *conn, text string) {
	ended := make(chan error)
	go func() {
		_, err := c.query(t.Context(), text)
		ended <- err
	}()
	t.Cleanup(func() {
		if <-ended == nil {
			t.Errorf("%s succeeded, want an error", text)
		}
	})
}

func TestVanishedClient(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs Linux")
	}
	t.Parallel()
	s := start(t, setup{})
	other := s.connect(t, listeners[0])
	other.must(t, "CREATE TABLE t (door text PRIMARY KEY); "+Prepare)
	for _, d := range listeners {
		network := newRelay(t, s.addr(d.port))
		sleep := d.requests.sleep + " AS " + d.name
		text := "INSERT INTO t VALUES ('" + d.name + "'); " + sleep
		switch d.requests { // These clients cannot hold a key meanwhile.
		case inRESP:
			text, sleep = d.requests.sleep, "blpop"
		case inLines:
			text, sleep = d.requests.sleep, "WRITE"
		}
		runInBackground(t, connect(t, d, network.addr), text)
		await(t, d.name+" sleeps", func() bool {
			return other.must(t, "SELECT FROM pg_stat_activity WHERE strpos(query, $1) > 0", sleep) != "[]"
		})
		network.cut()
	}
	for _, d := range sqlListeners {
		other.must(t, "INSERT INTO t VALUES ($1)", d.name) // the key is unlocked again
	}
	other.close()
	for _, d := range listeners {
		s.awaitQueue(t, d.prefix+"_sessions", 0)
	}
}

func TestClientThatDoesNotRead(t *testing.T) {
	length.Long(t)
	t.Parallel()
	var with setup
	for _, d := range listeners {
		with.flags = append(with.flags, "--"+d.prefix+"-write-timeout=2s")
	}
	s := start(t, with)
	for _, d := range listeners {
		if d.requests.long == "" {
			continue
		}
		network := newRelay(t, s.addr(d.port))
		slow := connect(t, d, network.addr)
		network.stall.Store(true)
		runInBackground(t, slow, d.requests.long)
		<-network.stalled
		other := s.connect(t, d)
		other.must(t, d.requests.read)
		other.close()
	}
	for _, d := range listeners {
		s.awaitQueue(t, d.prefix+"_sessions", 0)
	}
}

// Half of the connections send nothing, and half stop in the middle of their first message.
func TestThousandConnections(t *testing.T) {
	forEach(t, func(t *testing.T, d listener) {
		s := start(t, setup{flags: []string{"--" + d.prefix + "-max-connections=600"}})
		before := s.connect(t, d)
		for i := range 1000 {
			nc, err := net.Dial("tcp", s.addr(d.port))
			if err != nil {
				t.Fatal(err)
			}
			defer nc.Close()
			nc.Write([]byte("G")[:i%2])
		}
		s.awaitQueue(t, d.prefix+"_connections_starting", 600)
		before.must(t, d.requests.read)
		s.connect(t, d).must(t, d.requests.read)
	})
}

// overview returns the cluster overview, which includes the findings of cluster explain.
func (s *server) overview(t *testing.T) string {
	req, err := http.NewRequestWithContext(bounded(t), "GET", "http://"+s.addr("http")+"/v1/cluster", nil)
	check(t, err)
	req.Header, req.Close = requestHeaders(embedded.User, password), true
	resp, err := http.DefaultClient.Do(req)
	check(t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	check(t, err)
	return string(text)
}

func TestFullDoor(t *testing.T) {
	forEach(t, func(t *testing.T, d listener) {
		s := start(t, setup{flags: []string{"--" + d.prefix + "-max-connections=1", "--" + d.prefix + "-reserved-connections=0"}})
		first := s.connect(t, d)
		if _, err := d.dial(bounded(t), s.addr(d.port), password); sqlStateOf(err) != "53300" {
			t.Errorf("got %v, want 53300", err)
		}
		for _, other := range listeners {
			if other.port != d.port {
				s.connect(t, other)
			}
		}
		if d.port != "http" && !strings.Contains(s.overview(t), "--"+d.prefix+"-max-connections") {
			t.Errorf("the listener is not among the findings of %s", s.overview(t))
		}
		first.close()
		s.awaitQueue(t, d.prefix+"_sessions", 0)
		s.connect(t, d)
	})
}
