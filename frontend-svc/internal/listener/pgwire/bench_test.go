package pgwire

import (
	"context"
	"io"
	"net"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/charset"
	"nodedb.internal/services/sql/value"
)

// loopConn simulates a client at almost no cost. It returns the same input repeatedly and discards
// the output.
type loopConn struct {
	net.Conn
	in    []byte
	at    int
	left  int
	wrote int
}

func (c *loopConn) Read(b []byte) (int, error) {
	if c.at == len(c.in) {
		if c.left--; c.left <= 0 {
			return 0, io.EOF
		}
		c.at = 0
	}
	n := copy(b, c.in[c.at:])
	c.at += n
	return n, nil
}

func (c *loopConn) Write(b []byte) (int, error)      { c.wrote += len(b); return len(b), nil }
func (c *loopConn) SetReadDeadline(time.Time) error  { return nil }
func (c *loopConn) SetWriteDeadline(time.Time) error { return nil }
func (c *loopConn) SetDeadline(time.Time) error      { return nil }
func (c *loopConn) Close() error                     { return nil }
func (c *loopConn) RemoteAddr() net.Addr             { return &net.TCPAddr{} }

// detached returns a connection with a session, whose server has no socket.
func detached(t testing.TB, nc net.Conn, gw rpcclient.Gateway) *conn {
	s, err := newServer(listener.DefaultConfig(), listener.Options{Gateway: gw})
	if err != nil {
		t.Fatal(err)
	}
	c := newConn(s, s.NewConn(nc))
	c.Started()
	c.s = session.New(gw, session.Client{User: "nodedb", Database: "nodedb"}, s.Config.Session)
	c.out.c = c
	return c
}

// fixedGateway is a gateway that returns a fixed result at almost no cost.
type fixedGateway struct {
	rpcclient.Gateway
	cols  []rpcclient.Column
	batch *value.Batch
	desc  rpcclient.Description
	res   rpcclient.Result
}

func (g *fixedGateway) Describe(ctx context.Context, req *rpcclient.DescribeRequest) (*rpcclient.Description, error) {
	return &g.desc, nil
}

func (g *fixedGateway) Execute(ctx context.Context, req *rpcclient.GatewayRequest, sink rpcclient.Sink) (*rpcclient.Result, error) {
	if err := sink.Columns(g.cols); err != nil {
		return nil, err
	}
	if err := sink.Batch(g.batch); err != nil {
		return nil, err
	}
	return &g.res, nil
}

func (g *fixedGateway) Close(ctx context.Context, id rpcclient.SessionID) error { return nil }

func newFixedGateway(rows int) *fixedGateway {
	g := &fixedGateway{cols: []rpcclient.Column{
		{Name: "id", Type: value.Of(value.Int8)}, {Name: "name", Type: value.Of(value.Text)},
		{Name: "n", Type: value.Of(value.Int4)}, {Name: "ok", Type: value.Of(value.Bool)},
	}}
	g.desc.Columns, g.desc.Params = g.cols, []value.Type{value.Of(value.Int8)}
	g.res = rpcclient.Result{Tag: "SELECT 1", TxnStatus: rpcclient.Idle}
	types := make([]value.Type, len(g.cols))
	for i := range g.cols {
		types[i] = g.cols[i].Type
	}
	g.batch = value.NewBatch(types, rows)
	for i := range rows {
		g.batch.AppendRow([]value.Value{value.NewInt(value.Int8, int64(i)), value.NewText("a name of some length"),
			value.NewInt(value.Int4, 42), value.NewBool(true)})
	}
	return g
}

func encode(ms ...pgproto3.FrontendMessage) []byte {
	var b []byte
	for _, m := range ms {
		b, _ = m.Encode(b)
	}
	return b
}

func benchmarkLoop(b *testing.B, gw rpcclient.Gateway, prepare, each []byte) {
	b.ReportAllocs()
	first := detached(b, &loopConn{in: prepare, left: 1}, gw)
	first.serveMessages()
	nc := &loopConn{in: each, left: b.N}
	c := detached(b, nc, gw)
	c.s = first.s
	b.ResetTimer()
	c.serveMessages()
}

// Each operation is one prepared point SELECT: Bind, Describe, Execute and Sync.
func BenchmarkPointSelect(b *testing.B) {
	prepare := encode(&pgproto3.Parse{Name: "s", Query: "SELECT"})
	for _, f := range []struct {
		name string
		code int16
	}{{"text", 0}, {"binary", 1}} {
		b.Run(f.name, func(b *testing.B) {
			param := []byte("12345678")
			benchmarkLoop(b, newFixedGateway(1), prepare, encode(
				&pgproto3.Bind{
					PreparedStatement: "s", Parameters: [][]byte{param},
					ParameterFormatCodes: []int16{f.code}, ResultFormatCodes: []int16{f.code},
				},
				&pgproto3.Describe{ObjectType: 'P'}, &pgproto3.Execute{}, &pgproto3.Sync{}))
		})
	}
}

func BenchmarkSimpleSelect(b *testing.B) {
	benchmarkLoop(b, newFixedGateway(1), nil, encode(&pgproto3.Query{String: "SELECT * FROM t WHERE id = 5"}))
}

// Each operation encodes 1,000 rows of four columns.
func BenchmarkRows(b *testing.B) {
	for _, f := range []struct {
		name string
		code int16
	}{{"text", 0}, {"binary", 1}} {
		b.Run(f.name, func(b *testing.B) {
			g := newFixedGateway(1000)
			var r rows
			r.reset(g.cols, []int16{f.code}, nil, charset.UTF8)
			var buf []byte
			b.ReportAllocs()
			for b.Loop() {
				buf = buf[:0]
				for i := range g.batch.N {
					buf, _ = r.appendDataRow(buf, g.batch, i)
				}
			}
		})
	}
}

// This is BenchmarkPointSelect over TCP, with 8 clients that each wait for their response. The
// clients run on the same machine as the server.
func BenchmarkPointSelectTCP(b *testing.B) {
	r := start(b, nil, nil)
	r.Gateway = newFixedGateway(1)
	each := encode(&pgproto3.Bind{PreparedStatement: "s", Parameters: [][]byte{[]byte("12345678")}},
		&pgproto3.Describe{ObjectType: 'P'}, &pgproto3.Execute{}, &pgproto3.Sync{})
	const clients = 8
	var scripts [clients]*script
	for i := range scripts {
		scripts[i] = dialScript(b, r, "nodedb", password, nil)
		scripts[i].Read(b, 1, "")
		scripts[i].F.Send(&pgproto3.Parse{Name: "s", Query: "SELECT"})
		scripts[i].F.Send(&pgproto3.Sync{})
		scripts[i].Flush(b)
		scripts[i].Read(b, 1, "")
	}
	b.ResetTimer()
	done := make(chan error, clients)
	for _, s := range scripts {
		go func() {
			buf := make([]byte, 4096)
			for range b.N / clients {
				if _, err := s.NC.Write(each); err != nil {
					done <- err
					return
				}
				for n := 0; n < 5 || buf[n-6] != 'Z'; {
					m, err := s.NC.Read(buf[n:])
					if err != nil {
						done <- err
						return
					}
					n += m
				}
			}
			done <- nil
		}()
	}
	for range scripts {
		if err := <-done; err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "selects/s")
}
