package pgwire

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/services/testkit/pgscript"
)

// TestProtocol runs the scripts of testdata/protocol. Commands:
//
//	connect [name]         opens a session, which the following commands use
//	use name               switches to another session
//	send [until=Type] [ready=n]   sends messages, one per line, and prints the responses up
//	                       to n ReadyForQuery (default: as many as Sync and Query were sent), or
//	                       to the first message of that type; "end" is the end of
//	                       the connection. It then prints the gateway's calls.
//	gateway                waits for a call that begins with the input
//
// Package pgscript defines the syntax of the messages.
func TestProtocol(t *testing.T) {
	datadriven.Walk(t, "testdata/protocol", func(t *testing.T, path string) {
		r := start(t, nil, func(c *listener.Config) {
			c.Session.StreamBytes = 1 << 10
			c.Session.HeldBytes = 64 << 10
			c.Session.Statements, c.Session.Portals = 20, 20
			c.MaxMessage = 1 << 20
		})
		conns := map[string]*script{}
		var c *script
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			name := "a"
			if len(d.CmdArgs) > 0 {
				name = d.CmdArgs[0].Key
			}
			switch d.Cmd {
			case "connect":
				c = dialScript(t, r, "nodedb", password, nil)
				conns[name] = c
				return c.Read(t, 1, "")
			case "use":
				c = conns[name]
				return ""
			case "send":
				until := ""
				d.MaybeScanArgs(t, "until", &until)
				ready := -1
				d.MaybeScanArgs(t, "ready", &ready)
				return c.Send(t, d.Input, until, ready) + gatewayLog(r)
			case "gateway":
				if !r.gw.Await(bounded(t), d.Input) {
					return "never happened\n"
				}
				return gatewayLog(r)
			}
			t.Fatalf("%s: unknown command %s", d.Pos, d.Cmd)
			return ""
		})
	})
}

func gatewayLog(r *rig) string {
	var b strings.Builder
	for _, l := range r.gw.Log() {
		fmt.Fprintf(&b, "-> %s\n", l)
	}
	return b.String()
}

// script is a connection on which a test sends and receives individual protocol messages.
type script = pgscript.Conn

// dialScript connects and authenticates as user, adding params to the startup message. The
// responses from AuthenticationOk on are left for the caller to read.
func dialScript(t testing.TB, r *rig, user, pass string, params map[string]string) *script {
	t.Helper()
	s := pgscript.New(r.dial(t))
	p := map[string]string{"user": user, "database": "nodedb"}
	for k, v := range params {
		p[k] = v
	}
	s.Start(t, p, pass)
	return s
}

// expectEnd checks that the server sends exactly want and then closes the connection.
func expectEnd(t *testing.T, s *script, want string) {
	t.Helper()
	s.NC.SetReadDeadline(time.Now().Add(20 * time.Second))
	if got := s.Read(t, 0, "end"); got != want {
		t.Errorf("got:\n%swant:\n%s", got, want)
	}
}
