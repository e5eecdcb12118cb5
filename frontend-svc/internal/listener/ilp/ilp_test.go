package ilp

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"

	"nodedb.internal/frontend-svc/internal/fakegateway"
	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// gateway records the points that it receives, and fails the collections in its failures.
type gateway struct {
	*fakegateway.Gateway
	mu       sync.Mutex // guards the following fields
	failures map[string]dberr.Code
	stored   []string // "schema.collection@time", or a statement
	failed   chan struct{}
}

func (g *gateway) Execute(_ context.Context, req *rpcclient.GatewayRequest, _ rpcclient.Sink) (*rpcclient.Result, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	op := req.Operation
	if op == nil {
		g.stored = append(g.stored, req.SQL)
		return &rpcclient.Result{Tag: "CREATE SCHEMA", TxnStatus: rpcclient.Idle}, nil
	}
	if code, ok := g.failures[op.Collection]; ok {
		select {
		case g.failed <- struct{}{}:
		default:
		}
		return &rpcclient.Result{Err: dberr.New(code, "injected"), TxnStatus: rpcclient.Idle}, nil
	}
	for _, at := range op.Points.Times {
		g.stored = append(g.stored, fmt.Sprintf("%s.%s@%d", op.Schema, op.Collection, at))
	}
	return &rpcclient.Result{Tag: fmt.Sprint("INGEST ", op.Points.Len()), TxnStatus: rpcclient.Idle}, nil
}

func (g *gateway) setFailures(failures map[string]dberr.Code) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.failures = failures
}

func (g *gateway) takeStored() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	stored := g.stored
	g.stored = nil
	return strings.Join(stored, " ")
}

type fixture struct {
	*gateway
	t        *testing.T
	listener *listener.Listener
	metrics  *prometheus.Registry
}

// start serves a listener for the user of RFC 7677's example. At the end of the test it checks that
// every line is accounted for and that all memory was released.
func start(t *testing.T, configure func(*Config)) *fixture {
	users := catalog.Edit(nil).PutUser(&catalog.User{ID: 10, Name: "user", SCRAM: "SCRAM-SHA-256$4096:W22ZaJ0SNY7soEsUEjb6gQ==$" +
		"WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=:wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU="}).Snapshot(1)
	f := &fixture{gateway: &gateway{Gateway: fakegateway.New(), failed: make(chan struct{}, 1)}, t: t, metrics: prometheus.NewRegistry()}
	cfg := DefaultConfig()
	cfg.StartTimeout, cfg.DrainTimeout = time.Minute, time.Minute
	if configure != nil {
		configure(&cfg)
	}
	var err error
	f.listener, err = New(cfg, listener.Options{
		Gateway: f.gateway, Catalog: func() *catalog.Snapshot { return users }, Metrics: f.metrics,
		Status: func() listener.Status { return listener.Status{State: "ready"} },
	})
	if err == nil {
		err = f.listener.Listen("127.0.0.1:0")
	}
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error)
	go func() { served <- f.listener.Serve(t.Context(), context.Background()) }()
	t.Cleanup(func() {
		if err := <-served; err != nil {
			t.Error(err)
		}
		received, stored, rejected := f.lines("received"), f.lines("stored"), f.lines("rejected")
		if received != stored+rejected || f.listener.RolesWithMemory() != 0 {
			t.Errorf("received %d, stored %d, rejected %d; %d roles hold memory", received, stored, rejected, f.listener.RolesWithMemory())
		}
	})
	return f
}

func (f *fixture) lines(kind string) (n int) {
	families, _ := f.metrics.Gather()
	for _, family := range families {
		if family.GetName() == "nodedb_ilp_lines_"+kind+"_total" {
			for _, m := range family.Metric {
				n += int(m.Counter.GetValue())
			}
		}
	}
	return n
}

const token = "Token user:pencil"

// request returns the response and its body. header has names and values in turn.
func (f *fixture) request(method, path, body string, header ...string) (*http.Response, string) {
	f.t.Helper()
	req, _ := http.NewRequest(method, "http://"+f.listener.Addr().String()+path, strings.NewReader(body))
	for pair := range slices.Chunk(header, 2) {
		req.Header.Set(pair[0], pair[1])
	}
	resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		f.t.Fatal(err)
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	return resp, string(text)
}

func (f *fixture) dial(text string) *net.TCPConn {
	nc, err := net.Dial("tcp", f.listener.Addr().String())
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { nc.Close() })
	io.WriteString(nc, text)
	return nc.(*net.TCPConn)
}

// finish ends the client's input, and returns what the server sends before it closes the connection.
func finish(nc *net.TCPConn) string {
	nc.CloseWrite()
	reply, _ := io.ReadAll(nc)
	return string(reply)
}

func compress(text string) string {
	var out bytes.Buffer
	z := gzip.NewWriter(&out)
	io.WriteString(z, text)
	z.Close()
	return out.String()
}

func TestRequests(t *testing.T) {
	f := start(t, nil)
	f.setFailures(map[string]dberr.Code{"secret": dberr.InsufficientPrivilege, "lost": dberr.InvalidSchemaName})
	login, zipped := []string{"Authorization", token}, []string{"Authorization", token, "Content-Encoding", "gzip"}
	for _, c := range []struct {
		request, body string
		header        []string
		status        int
		reply, stored string
	}{
		{"GET /ping", "", nil, 204, "", ""},
		{"GET /health", "", nil, 200, `"status":"pass"`, ""},
		{"GET /ready", "", nil, 200, `"status":"ready"`, ""},
		{"GET /settings", "", nil, 404, `"code":"not found"`, ""},
		{"GET /write", "", login, 405, "", ""},
		{"GET /api/v2/me", "", []string{"Authorization", "Basic dXNlcjpwZW5jaWw="}, 200, `"name":"user"`, ""},
		{"POST /write", "m v=1 1", nil, 401, "no credentials", ""},
		{"POST /write?u=user&p=wrong", "m v=1 1", nil, 401, `"code":"unauthorized"`, ""},
		{"POST /write", "m v=1 1", []string{"Authorization", "Token pencil"}, 401, "", ""},
		{"POST /write", "m v=1 1", append([]string{"Origin", "http://localhost:3000"}, login...), 403, "web pages", ""},
		{"POST /write?u=user&p=pencil&db=d&precision=s", "m v=1 1\nn v=1 2\n", nil, 204, "", "d.m@1000000000 d.n@2000000000"},
		{"POST /api/v2/write?org=o&bucket=b/autogen&precision=us", compress("m v=1 1"), zipped, 204, "", "b.m@1000"},
		{"POST /write", "", zipped, 204, "", ""},
		{"POST /write", "m v=1 1", zipped, 400, "incomplete or corrupt", ""},
		{"POST /write", "m v=1 1", append([]string{"Content-Encoding", "br"}, login...), 415, "", ""},
		{"POST /write?precision=d", "m v=1 1", login, 400, "invalid precision", ""},
		{"POST /write?db=%zz", "m v=1 1", login, 400, "not correctly escaped", ""},
		{"POST /write", "m v=1 1\nm v=\nm v=1 3", login, 400, `partial write: line 2: field \"v\" has no value (stored=2 dropped=1)","line":2`, ".m@1 .m@3"},
		{"POST /write", "secret v=1 1\nm v=1 2", login, 400, "partial write: line 1", ".m@2"},
		{"POST /write", "secret v=1 1", login, 403, `"sqlstate":"42501"`, ""},
		{"POST /write?db=x", "lost v=1 1", login, 404, `database not found: \"x\"`, ""},
		{"POST /query", `q=CREATE+DATABASE+"a\"; b";`, login, 200, `{"results":[{"statement_id":0}]}`, `CREATE SCHEMA IF NOT EXISTS "a""; b"`},
		{"GET /query?q=create+database+Mixed", "", login, 200, "", `CREATE SCHEMA IF NOT EXISTS "Mixed"`},
		{"GET /query?q=SELECT+*+FROM+m", "", login, 400, "InfluxQL is not supported", ""},
	} {
		method, path, _ := strings.Cut(c.request, " ")
		resp, reply := f.request(method, path, c.body, c.header...)
		stored := f.takeStored()
		if resp.StatusCode != c.status || !strings.Contains(reply, c.reply) || stored != c.stored || resp.Header.Get("X-Influxdb-Version") == "" {
			t.Errorf("%s %q: got %d %s and stored %q; want %d %s and %q", c.request, c.body, resp.StatusCode, reply, stored, c.status, c.reply, c.stored)
		}
	}
}

// Telegraf drops a batch after a 4xx status, or if the text says "partial write".
func TestTemporaryFailuresAre503(t *testing.T) {
	f := start(t, nil)
	const lines = "bad\nm v=1 1\n"
	for _, code := range []dberr.Code{dberr.DiskFull, dberr.OutOfMemory, dberr.LeaderTimeout, dberr.StatementTimeout, dberr.LockNotAvailable} {
		f.setFailures(map[string]dberr.Code{"m": code})
		resp, reply := f.request("POST", "/write", lines, "Authorization", token)
		if resp.StatusCode != 503 || resp.Header.Get("Retry-After") == "" || strings.Contains(reply, "partial write") {
			t.Errorf("%v: got %d %v %s", code, resp.StatusCode, resp.Header, reply)
		}
	}
	f.setFailures(nil)
	if resp, reply := f.request("POST", "/write", lines, "Authorization", token); resp.StatusCode != 400 || f.takeStored() != ".m@1" {
		t.Errorf("the retry: got %d %s", resp.StatusCode, reply)
	}
}

func TestTruncatedBodiesStoreNoPartOfALine(t *testing.T) {
	f := start(t, nil)
	nc := f.dial("POST /write HTTP/1.1\r\nHost: h\r\nAuthorization: " + token + "\r\nContent-Length: 99\r\n\r\nm v=1 1\nm v=1 2")
	if reply := finish(nc); !strings.HasPrefix(reply, "HTTP/1.1 400") || strings.Contains(f.takeStored(), "@2") {
		t.Errorf("a body shorter than its length: got %s", reply)
	}
	zipped := compress("m v=1 1\nm v=1 2")
	resp, reply := f.request("POST", "/write", zipped[:len(zipped)-8], "Authorization", token, "Content-Encoding", "gzip")
	if stored := f.takeStored(); resp.StatusCode != 400 || stored != ".m@1" || !strings.Contains(reply, `"stored":1`) {
		t.Errorf("gzip without its trailer: got %d %s and stored %q", resp.StatusCode, reply, stored)
	}
}

func TestCompressionBombIsRefused(t *testing.T) {
	// The memory limit shows that the body is never held as a whole.
	f := start(t, func(c *Config) { c.MaxMessage, c.LargeMemory = 1<<20, 2<<20 })
	for _, filler := range []string{"\n", "x"} {
		bomb := strings.Repeat(compress(strings.Repeat(filler, 1<<20)), 100)
		resp, reply := f.request("POST", "/write", bomb, "Authorization", token, "Content-Encoding", "gzip")
		var body errorBody
		if err := json.Unmarshal([]byte(reply), &body); err != nil || resp.StatusCode != 413 || body.Code != "request too large" {
			t.Errorf("100 MiB of %q: got %d %s", filler, resp.StatusCode, reply)
		}
	}
}

func TestBodyMayBeLongerThanAllLimits(t *testing.T) {
	f := start(t, func(c *Config) { c.MaxMessage, c.LargeMemory = 1<<20, 4<<20 })
	const lines = 50_000
	body := strings.Repeat(`m s="`+strings.Repeat("x", 100)+"\" 1\n", lines)
	if resp, reply := f.request("POST", "/write", body, "Authorization", token); resp.StatusCode != 204 || f.lines("stored") != lines {
		t.Errorf("got %d %s and %d stored lines", resp.StatusCode, reply, f.lines("stored"))
	}
}

func TestPlainLinesNeedAUser(t *testing.T) {
	for user, want := range map[string]string{"": "--ilp-tcp-user", "nobody": `role "nobody" does not exist`} {
		f := start(t, func(c *Config) { c.TCPUser = user })
		if reply := finish(f.dial("m v=1 1\n")); !strings.Contains(reply, want) || f.takeStored() != "" {
			t.Errorf("user %q: got %q", user, reply)
		}
	}
}

func TestPlainLines(t *testing.T) {
	f := start(t, func(c *Config) { c.TCPUser = "user" })
	for input, want := range map[string]string{
		"m v=1 1":                              ".m@1",
		"GET /=1 1\nbad\r\nGET /=1 2":          ".GET@1 .GET@2",
		"\xef\xbb\xbf\r\nm v=1 1\r\nm v=1 2\n": ".m@1 .m@2",
	} {
		if reply, stored := finish(f.dial(input)), f.takeStored(); reply != "" || stored != want {
			t.Errorf("%q: got %q and stored %q, want %q", input, reply, stored, want)
		}
	}
	if resp, _ := f.request("POST", "/write", "m v=1 1\n"); resp.StatusCode != 401 {
		t.Errorf("HTTP without credentials: got %d", resp.StatusCode)
	}
}

func TestPlainLinesSurviveATemporaryFailure(t *testing.T) {
	f := start(t, func(c *Config) { c.TCPUser = "user" })
	f.setFailures(map[string]dberr.Code{"m": dberr.DiskFull})
	nc := f.dial("m v=1 1\nm v=1 ")
	<-f.failed // The complete line is written although the connection stays open.
	io.WriteString(nc, "2\n")
	f.setFailures(nil)
	if reply, stored := finish(nc), f.takeStored(); reply != "" || stored != ".m@1 .m@2" {
		t.Errorf("got %q and stored %q", reply, stored)
	}
}

func TestDrainStoresThePlainLinesThatWereRead(t *testing.T) {
	f := start(t, func(c *Config) { c.TCPUser = "user" })
	f.setFailures(map[string]dberr.Code{"m": dberr.DiskFull})
	nc := f.dial("m v=1 1\nm v=1 2")
	<-f.failed
	go f.listener.Drain(t.Context())
	<-f.listener.Draining()
	f.setFailures(nil)
	reply, _ := io.ReadAll(nc)
	if stored := f.takeStored(); !strings.Contains(string(reply), "terminating connection") || stored != ".m@1" {
		t.Errorf("got %q and stored %q", reply, stored)
	}
}
