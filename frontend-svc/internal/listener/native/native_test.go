package native

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/tinylib/msgp/msgp"

	"nodedb.internal/client/protocol"
	"nodedb.internal/frontend-svc/internal/fakegateway"
	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
)

// recorded is a connection with fixed input, which records its output.
type recorded struct {
	net.Conn
	in  io.Reader
	out bytes.Buffer
}

func (r *recorded) Read(b []byte) (int, error)     { return r.in.Read(b) }
func (r *recorded) Write(b []byte) (int, error)    { return r.out.Write(b) }
func (*recorded) SetDeadline(time.Time) error      { return nil }
func (*recorded) SetReadDeadline(time.Time) error  { return nil }
func (*recorded) SetWriteDeadline(time.Time) error { return nil }
func (*recorded) RemoteAddr() net.Addr             { return &net.TCPAddr{} }

// tame is a fake gateway that rejects statements that would sleep, panic or return many rows.
type tame struct{ *fakegateway.Gateway }

var wild = regexp.MustCompile(`(?i)sleep|panic|\d{4}`)

func (g tame) Execute(ctx context.Context, req *rpcclient.GatewayRequest, sink rpcclient.Sink) (*rpcclient.Result, error) {
	if wild.MatchString(req.SQL) {
		return nil, dberr.New(dberr.SyntaxError, "too wild")
	}
	return g.Gateway.Execute(ctx, req, sink)
}

// newListener returns a listener without a socket. Its user is the one from the example in RFC 7677.
func newListener(t testing.TB) *listener.Listener {
	users := catalog.Edit(nil).PutUser(&catalog.User{ID: 10, Name: "user", SCRAM: "SCRAM-SHA-256$4096:W22ZaJ0SNY7soEsUEjb6gQ==$" +
		"WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=:wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU="}).Snapshot(1)
	cfg, gw := listener.DefaultConfig(), fakegateway.New()
	cfg.MaxConnections, cfg.LargeMemory, gw.Quiet = math.MaxInt, math.MaxInt64, true // connections from NewConn never release their slots
	d, err := New(cfg, listener.Options{
		Gateway: tame{gw}, Catalog: func() *catalog.Snapshot { return users },
		Status: func() listener.Status { return listener.Status{State: "ready", Phase: "GatewayEnable"} },
	})
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func frame(op protocol.Op, body string) []byte {
	b := append(protocol.Open(nil, op), body...)
	protocol.Seal(b)
	return b
}

var (
	hello = frame(protocol.Hello, `{"version":1,"user":"user","password":"pencil"}`)
	pid   = regexp.MustCompile(`"pid":\d+`)
)

// exchange sends in and returns the responses, one frame per line.
func exchange(t *testing.T, d *listener.Listener, in []byte) string {
	nc := &recorded{in: bytes.NewReader(in)}
	serve(d.NewConn(nc))
	if len(in) > 0 && in[0] < d.Protocol.Lowest { // a PostgreSQL client gets an error in its own protocol
		if !strings.Contains(nc.out.String(), "this port is for native clients") {
			t.Fatalf("a client on the wrong port got %q", &nc.out)
		}
		return ""
	}
	var lines strings.Builder
	for nc.out.Len() > 0 {
		op, size := protocol.Header(nc.out.Next(protocol.HeaderSize))
		body := nc.out.Next(size)
		if rest, err := msgp.Skip(body); len(body) != size || (err != nil || len(rest) > 0) && !json.Valid(body) {
			t.Fatalf("frame %#x of %d bytes has %q", op, size, body)
		}
		fmt.Fprintf(&lines, "%02x %s\n", op, pid.ReplaceAll(body, []byte(`"pid":1`)))
	}
	return lines.String()
}

// Each case is one connection. A "session" case starts logged in, and a "stranger" case does not.
func TestConversations(t *testing.T) {
	d := newListener(t)
	datadriven.RunTest(t, "testdata/conversations", func(t *testing.T, c *datadriven.TestData) string {
		var in []byte
		for line := range strings.Lines(c.Input) {
			op, err := strconv.ParseUint(line[:2], 16, 8)
			if err != nil {
				t.Fatal(err)
			}
			in = append(in, frame(protocol.Op(op), line[3:])...)
		}
		if c.Cmd == "stranger" {
			return exchange(t, d, in)
		}
		_, answers, _ := strings.Cut(exchange(t, d, slices.Concat(hello, in)), "\n")
		return answers
	})
}

// FuzzRequests checks that any input, before or after login, ends the connection without a panic
// and produces only well-formed frames.
func FuzzRequests(f *testing.F) {
	f.Add([]byte("\x000"))
	f.Add(frame(protocol.Status, ""))
	f.Add(frame(protocol.Hello, `{"version":1,"user":"user","scram":"n,,n=,r=abc"}`))
	f.Add(frame(protocol.Query, `{"sql":"VALUES ($1)","params":[1.5]}`))
	f.Add(frame(protocol.Ingest, `{"schema":"s","precision":"s","lines":"cpu,host=a usage=1 2"}`))
	f.Add(frame(protocol.Batch, `{"batch":[{"op":48,"collection":"c","key":["k"]}]}`))
	req := protocol.Request{Name: "s", SQL: "VALUES ($1, $2)", Params: []any{int64(1), []byte("2")}}
	f.Add(req.Append(req.Append(frame(protocol.Begin, ""), protocol.Prepare), protocol.Execute))
	d := newListener(f)
	f.Fuzz(func(t *testing.T, in []byte) {
		if bytes.Contains(bytes.ToUpper(in), []byte("PANIC")) {
			t.Skip()
		}
		for _, in := range [][]byte{in, slices.Concat(hello, in)} {
			if got := exchange(t, d, in); strings.Contains(got, "terminating connection due to an internal error") {
				t.Error(got)
			}
		}
	})
}
