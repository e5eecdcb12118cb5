// Package pgwire compares NodeDB's wire protocol messages with PostgreSQL's, using message scripts
// whose expected responses come from PostgreSQL 15.
package pgwire

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"nodedb.internal/services/testkit/peer"
	"nodedb.internal/services/testkit/pgscript"
)

// TestPostgres validates the scripts by checking that PostgreSQL returns their expected responses.
func TestPostgres(t *testing.T) {
	run(t, peer.StartPostgres(t, "fsync=off").Addr, "")
}

// run executes all scripts against the server at addr. The scripts use the commands "connect
// [name]", "use name" and "send [until=Type] [ready=n]".
func run(t *testing.T, addr, password string) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		conns := map[string]*pgscript.Conn{}
		var c *pgscript.Conn
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			name := "a"
			if len(d.CmdArgs) > 0 {
				name = d.CmdArgs[0].Key
			}
			switch d.Cmd {
			case "connect":
				nc, err := net.Dial("tcp", addr)
				if err != nil {
					t.Fatal(err)
				}
				nc.SetDeadline(time.Now().Add(60 * time.Second))
				t.Cleanup(func() { nc.Close() })
				c = pgscript.New(nc)
				c.Start(t, map[string]string{"user": "nodedb", "database": "nodedb"}, password)
				conns[name] = c
				c.Read(t, 1, "")
				return ""
			case "use":
				c = conns[name]
				return ""
			case "send":
				until, ready := "", -1
				d.MaybeScanArgs(t, "until", &until)
				d.MaybeScanArgs(t, "ready", &ready)
				return comparable(c.Send(t, d.Input, until, ready))
			}
			t.Fatalf("%s: unknown command %s", d.Pos, d.Cmd)
			return ""
		})
	})
}

// comparable removes the parts of a transcript that may differ between servers: the wording of
// hints and details, error contexts other than the position in COPY data, and whether a change to a
// plan's columns is reported at Bind or at Execute.
func comparable(s string) string {
	s = strings.ReplaceAll(s, "BindComplete\nError ERROR 0A000 cached plan", "Error ERROR 0A000 cached plan")
	lines := strings.Split(s, "\n")
	for i, l := range lines {
		if !strings.HasPrefix(l, "Error ") && !strings.HasPrefix(l, "Notice ") {
			continue
		}
		l, context, placed := strings.Cut(l, " context=")
		head, position, found := strings.Cut(l, " position=")
		head, _, _ = strings.Cut(head, " detail=")
		head, _, _ = strings.Cut(head, " hint=")
		if found {
			head += " position=" + position
		}
		if placed && strings.HasPrefix(context, `"COPY `) {
			head += " context=" + context
		}
		lines[i] = head
	}
	return strings.Join(lines, "\n")
}
