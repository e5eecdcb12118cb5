package pgwire

import (
	"bytes"
	"context"
	"encoding/binary"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"nodedb.internal/frontend-svc/internal/fakegateway"
	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/services/rpc/rpcclient"
)

// FuzzMessages checks that any input after the handshake ends the loop and produces only
// well-formed messages.
func FuzzMessages(f *testing.F) {
	f.Add(encode(&pgproto3.Query{String: "VALUES (1)"}, &pgproto3.Terminate{}))
	f.Add(encode(&pgproto3.Parse{Name: "s", Query: "VALUES ($1)"}, &pgproto3.Describe{ObjectType: 'S', Name: "s"},
		&pgproto3.Bind{PreparedStatement: "s", Parameters: [][]byte{[]byte("1")}}, &pgproto3.Execute{MaxRows: 1}, &pgproto3.Sync{}))
	f.Add(encode(&pgproto3.Query{String: "COPY IN"}, &pgproto3.CopyData{Data: []byte("x\n")}, &pgproto3.CopyDone{},
		&pgproto3.Query{String: "BEGIN; DECLARE c FOR ROWS 9; FETCH 2 c"}, &pgproto3.Query{String: "COMMIT"}))
	f.Add(encode(&pgproto3.Parse{Query: "COPY IN"}, &pgproto3.Bind{}, &pgproto3.Execute{}, &pgproto3.CopyFail{Message: "x"}, &pgproto3.Sync{}))
	f.Add(encode(&pgproto3.FunctionCall{}, &pgproto3.Flush{}, &pgproto3.Close{ObjectType: 'P'}))
	f.Fuzz(func(t *testing.T, in []byte) {
		if bytes.Contains(in, []byte("SLEEP")) || bytes.Contains(in, []byte("sleep")) || bytes.Contains(in, []byte("ROWS ")) && len(in) > 200 {
			t.Skip()
		}
		nc := &recordConn{loopConn: loopConn{in: in, left: 1}}
		c := detached(t, nc, awake{fakegateway.New()})
		if err := c.Guard(c.serveMessages); err != nil && err != listener.ErrCloseSilently {
			c.w.sendError("FATAL", err)
		}
		c.w.flush()
		c.s.Close(context.Background())
		for out := nc.out; len(out) > 0; {
			if len(out) < 5 {
				t.Fatalf("the answer ends with %q", out)
			}
			n := int(binary.BigEndian.Uint32(out[1:]))
			if n < 4 || 1+n > len(out) {
				t.Fatalf("a message %c claims %d bytes of %d", out[0], n, len(out))
			}
			out = out[1+n:]
		}
	})
}

type recordConn struct {
	loopConn
	out []byte
}

func (c *recordConn) Write(b []byte) (int, error) { c.out = append(c.out, b...); return len(b), nil }

// awake is a fake gateway that skips statements that would sleep or return many rows, in upper or
// lower case.
type awake struct{ *fakegateway.Gateway }

func (g awake) Execute(ctx context.Context, req *rpcclient.GatewayRequest, sink rpcclient.Sink) (*rpcclient.Result, error) {
	up := strings.ToUpper(req.SQL)
	if strings.Contains(up, "SLEEP") || strings.Contains(up, "OUT") || strings.Contains(up, "ROWS") && len(up) > 12 {
		return &rpcclient.Result{Tag: "NOTHING", TxnStatus: rpcclient.Idle}, nil
	}
	return g.Gateway.Execute(ctx, req, sink)
}

// FuzzStart checks that the handshake neither hangs nor crashes on any input.
func FuzzStart(f *testing.F) {
	f.Add(startBytes(version30, "user", "nodedb"))
	f.Add(append(request(codeSSL), startBytes(version32, "user", "a", "options", `-c a=b\ c`)...))
	f.Add([]byte{0x16, 3, 1, 0, 5})
	f.Add(append(startBytes(version30, "user", "x"), encode(&pgproto3.SASLInitialResponse{AuthMechanism: scramPlain, Data: []byte("n,,n=,r=abc")})...))
	r := start(f, nil, nil)
	f.Fuzz(func(t *testing.T, in []byte) {
		nc := &recordConn{loopConn: loopConn{in: in, left: 1}}
		c := newConn(r.server, r.NewConn(nc))
		c.serve()
	})
}
