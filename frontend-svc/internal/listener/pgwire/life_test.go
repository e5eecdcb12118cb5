package pgwire

import (
	"context"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/services/testkit/pgscript"
)

// awaitSessions waits until exactly n sessions are open.
func (r *rig) awaitSessions(t testing.TB, n int) {
	t.Helper()
	ctx := bounded(t)
	for {
		got := r.Sessions()
		if got == n {
			return
		}
		if ctx.Err() != nil {
			t.Fatalf("%d sessions are open, want %d", got, n)
		}
		runtime.Gosched()
	}
}

func (r *rig) script(t testing.TB) *script {
	t.Helper()
	s := dialScript(t, r, "nodedb", password, nil)
	s.Read(t, 1, "")
	return s
}

func query(t testing.TB, s *script, sql string) {
	t.Helper()
	s.F.Send(&pgproto3.Query{String: sql})
	s.Flush(t)
}

func TestCancel(t *testing.T) {
	r := start(t, nil, nil)
	c := r.connect(t)
	ctx := bounded(t)

	// A cancel request with a wrong key has no effect.
	go func() {
		r.gw.Await(ctx, "asleep")
		other := r.dial(t)
		other.Write(append(append(request(codeCancel)[:0:0], 0, 0, 0, 16, 4, 210, 22, 46), 0, 0, 0, 1, 0, 0, 0, 1))
		if err := c.PgConn().CancelRequest(ctx); err != nil {
			t.Error(err)
		}
	}()
	_, err := c.Exec(ctx, "SLEEP")
	if e, ok := err.(*pgconn.PgError); !ok || e.Code != "57014" || e.Message != "canceling statement due to user request" {
		t.Errorf("got %v", err)
	}
	if _, err := c.Exec(ctx, "VALUES (1)"); err != nil {
		t.Error(err)
	}

	// Canceling also works with the long key of protocol 3.2.
	v32, err := pgx.Connect(ctx, r.url("nodedb", password, "sslmode=disable&min_protocol_version=3.2&max_protocol_version=3.2"))
	if err != nil {
		t.Fatal(err)
	}
	defer v32.Close(ctx)
	r.gw.Log()
	go func() {
		r.gw.Await(ctx, "asleep")
		v32.PgConn().CancelRequest(ctx)
	}()
	if _, err := v32.Exec(ctx, "SLEEP"); err == nil || !strings.Contains(err.Error(), "57014") {
		t.Errorf("got %v", err)
	}
}

// A COPY that is waiting for data from its client can also be canceled.
func TestCancelCopy(t *testing.T) {
	r := start(t, nil, nil)
	nc := r.dial(t)
	s := pgscript.New(nc)
	nc.Write(startBytes(version30, "user", "nodedb"))
	s.Exchange(t, password)
	var key pgproto3.BackendKeyData
	for {
		m, err := s.F.Receive()
		if err != nil {
			t.Fatal(err)
		}
		if k, ok := m.(*pgproto3.BackendKeyData); ok {
			key = *k
			key.SecretKey = append([]byte(nil), k.SecretKey...)
		}
		if _, ok := m.(*pgproto3.ReadyForQuery); ok {
			break
		}
	}
	query(t, s, "COPY IN")
	s.Read(t, 0, "CopyIn")
	b, _ := (&pgproto3.CancelRequest{ProcessID: key.ProcessID, SecretKey: key.SecretKey}).Encode(nil)
	r.dial(t).Write(b)
	if got, want := s.Read(t, 1, ""), "Error ERROR 57014 canceling statement due to user request hint=Run the transaction again.\nReady I\n"; got != want {
		t.Logf("hint or text differs: %q", got)
		if !strings.HasPrefix(got, "Error ERROR 57014 canceling statement due to user request") {
			t.Errorf("got %q", got)
		}
	}
	query(t, s, "VALUES (1)")
	if got := s.Read(t, 1, ""); !strings.Contains(got, "Complete SELECT 1") {
		t.Errorf("got %q", got)
	}
}

func TestTimeouts(t *testing.T) {
	r := start(t, nil, nil)
	for _, c := range []struct{ setting, then, want string }{
		{"statement_timeout", "SLEEP", "Error ERROR 57014 canceling statement due to statement timeout\nReady I\n"},
		{"idle_session_timeout", "", "Error FATAL 57P05 terminating connection due to idle-session timeout hint=Connect again.\nend\n"},
		{"idle_in_transaction_session_timeout", "BEGIN",
			"Complete BEGIN\nReady T\nError FATAL 25P03 terminating connection due to idle-in-transaction timeout\nend\n"},
	} {
		s := r.script(t)
		query(t, s, "SET "+c.setting+" TO '20ms'")
		s.Read(t, 1, "")
		ready, until := 0, "end"
		if c.then == "SLEEP" {
			ready, until = 1, ""
		}
		if c.then != "" {
			query(t, s, c.then)
		}
		if got := s.Read(t, ready, until); got != c.want {
			t.Errorf("%s: got:\n%swant:\n%s", c.setting, got, c.want)
		}
		s.NC.Close()
	}
	r.awaitSessions(t, 0)
}

// The idle timeouts do not apply to a client in a COPY or a pipeline.
func TestIdleIsBetweenCommands(t *testing.T) {
	r := start(t, nil, nil)
	for _, c := range []struct {
		name   string
		begin  func(s *script)
		answer string
		idle   bool
	}{
		{"between commands", func(s *script) { s.F.Send(&pgproto3.Query{String: "VALUES (1)"}) }, "ReadyForQuery", true},
		{"in a COPY", func(s *script) { s.F.Send(&pgproto3.Query{String: "COPY IN"}) }, "CopyIn", false},
		{"in a pipeline", func(s *script) {
			s.F.Send(&pgproto3.Parse{Query: "VALUES (1)"})
			s.F.Send(&pgproto3.Flush{})
		}, "ParseComplete", false},
		{"after an error in a pipeline", func(s *script) {
			s.F.Send(&pgproto3.Parse{Query: "SYNTAX x"})
			s.F.Send(&pgproto3.Flush{})
		}, "Error", false},
	} {
		for _, block := range []string{"TAG none", "BEGIN"} {
			s := r.script(t)
			for _, sql := range []string{
				"SET idle_session_timeout TO '1h'", "SET idle_in_transaction_session_timeout TO '1h'", block,
			} {
				query(t, s, sql)
				s.Read(t, 1, "")
			}
			c.begin(s)
			s.Flush(t)
			if c.idle {
				s.Read(t, 1, "")
			} else {
				s.Read(t, 0, c.answer)
			}
			if got := r.onlyClient(t).waitsUntil(t); got.IsZero() == c.idle {
				t.Errorf("%s, %s: the read deadline is %v", c.name, block, got)
			}
			s.NC.Close()
			r.awaitSessions(t, 0)
		}
	}
}

// onlyClient returns the server's side of the one connection with a session.
func (r *rig) onlyClient(t testing.TB) *conn {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.byPID {
		return c
	}
	t.Fatal("no connection has a session")
	return nil
}

// waitsUntil waits until the server blocks reading from c, and returns the read deadline.
func (c *conn) waitsUntil(t testing.TB) time.Time {
	for ctx := bounded(t); ctx.Err() == nil; runtime.Gosched() {
		if until, waiting := c.Waiting(); waiting {
			return until
		}
	}
	t.Fatal("the server does not wait for its client")
	return time.Time{}
}

// The statement of a client that disconnects is canceled.
func TestVanishedClient(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs Linux")
	}
	r := start(t, nil, func(c *listener.Config) { c.CheckInterval = 5 * time.Millisecond })
	s := r.script(t)
	query(t, s, "SLEEP")
	query(t, s, "VALUES (1)") // unread input must not hide the disconnect
	if !r.gw.Await(bounded(t), "asleep") {
		t.Fatal("the statement does not run")
	}
	s.NC.Close()
	if !r.gw.Await(bounded(t), "awake") || !r.gw.Await(bounded(t), "close") {
		t.Errorf("got %q", r.gw.Log())
	}
	r.awaitSessions(t, 0)
}

// A client that does not read uses a bounded amount of memory, and is eventually disconnected.
func TestClientThatDoesNotRead(t *testing.T) {
	r := start(t, nil, func(c *listener.Config) { c.WriteTimeout = 100 * time.Millisecond })
	s := r.script(t)
	query(t, s, "ROWS 100000000")
	if !r.gw.Await(bounded(t), "close") {
		t.Fatal("the connection was not closed")
	}
	if n := r.gw.Produced(); n > 5_000_000 {
		t.Errorf("%d rows were produced for a client that does not read", n)
	}
	r.awaitSessions(t, 0)
}

func TestDrain(t *testing.T) {
	r := start(t, nil, func(c *listener.Config) { c.DrainTimeout = 10 * time.Second })
	idle, open, prepared := r.script(t), r.script(t), r.script(t)
	query(t, open, "BEGIN")
	open.Read(t, 1, "")
	prepared.F.Send(&pgproto3.Parse{Name: "s", Query: "VALUES (1)"})
	prepared.F.Send(&pgproto3.Flush{})
	prepared.Flush(t)
	prepared.Read(t, 0, "ParseComplete")

	done := make(chan struct{})
	go func() {
		defer close(done)
		r.stop()
	}()
	const bye = "Error FATAL 57P01 terminating connection due to administrator command hint=Connect again.\nend\n"
	expectEnd(t, idle, bye)
	expectEnd(t, prepared, bye)
	query(t, open, "TAG INSERT 0 1")
	if got := open.Read(t, 1, ""); got != "Complete INSERT 0 1\nReady T\n" {
		t.Errorf("got %q", got)
	}
	query(t, open, "COMMIT")
	expectEnd(t, open, "Complete COMMIT\nReady I\n"+bye)
	<-done
}

// Leave lets open transactions continue until its context ends, regardless of DrainTimeout.
func TestLeave(t *testing.T) {
	r := start(t, nil, func(c *listener.Config) { c.DrainTimeout = time.Millisecond })
	idle, open := r.script(t), r.script(t)
	query(t, open, "BEGIN")
	open.Read(t, 1, "")
	left := make(chan struct{})
	go func() {
		defer close(left)
		r.Leave(bounded(t))
	}()
	const bye = "Error FATAL 57P01 terminating connection due to administrator command hint=Connect again.\nend\n"
	expectEnd(t, idle, bye)
	select {
	case <-left:
		t.Error("Leave returned while a transaction was open")
	default:
	}
	query(t, open, "COMMIT")
	expectEnd(t, open, "Complete COMMIT\nReady I\n"+bye)
	<-left
}

// Connections that outlast the drain timeout are terminated with an error.
func TestDrainCuts(t *testing.T) {
	r := start(t, nil, func(c *listener.Config) { c.DrainTimeout = 20 * time.Millisecond })
	busy, open := r.script(t), r.script(t)
	query(t, busy, "SLEEP")
	if !r.gw.Await(bounded(t), "asleep") {
		t.Fatal("the statement does not run")
	}
	query(t, open, "BEGIN")
	open.Read(t, 1, "")
	go r.stop()
	const bye = "Error FATAL 57P01 terminating connection due to administrator command hint=Connect again.\nend\n"
	expectEnd(t, busy, bye)
	expectEnd(t, open, bye)
}

// A panic terminates only its own connection.
func TestPanic(t *testing.T) {
	r := start(t, nil, nil)
	s := r.script(t)
	query(t, s, "PANIC")
	expectEnd(t, s, "Error FATAL XX000 terminating connection due to an internal error hint=This is a server error. See the server log for details.\nend\n")
	s = r.script(t)
	s.F.Send(&pgproto3.Parse{Query: "ROWS 1"})
	s.F.Send(&pgproto3.Bind{})
	s.F.Send(&pgproto3.Execute{MaxRows: 1})
	s.F.Send(&pgproto3.Sync{})
	s.Flush(t)
	if got := s.Read(t, 1, ""); !strings.Contains(got, "PortalSuspended") {
		t.Errorf("got %q", got)
	}
	s.NC.Close()
	r.awaitSessions(t, 0)
}

// A statement whose result columns have changed fails, because the client would decode the rows
// with the old columns. This also applies without Describe, since the client chose its formats for
// the old columns.
func TestChangedPlan(t *testing.T) {
	r := start(t, nil, nil)
	c := r.connect(t)
	ctx := bounded(t)
	if _, err := c.Prepare(ctx, "s", "ROWS 1"); err != nil {
		t.Fatal(err)
	}
	r.gw.Int8Rows = true
	_, err := c.Exec(ctx, "s")
	if e, ok := err.(*pgconn.PgError); !ok || e.Code != "0A000" || e.Message != "cached plan must not change result type" {
		t.Errorf("got %v", err)
	}
}

func TestCopyWithPgx(t *testing.T) {
	r := start(t, nil, nil)
	c := r.connect(t)
	ctx := bounded(t)
	var out strings.Builder
	tag, err := c.PgConn().CopyTo(ctx, &out, "COPY OUT 2")
	if err != nil || tag.String() != "COPY 2" || out.String() != "0\trow\n1\trow\n" {
		t.Errorf("got %q, %q, %v", tag, out.String(), err)
	}
	in := strings.Repeat("a line of the data\n", 200_000)
	tag, err = c.PgConn().CopyFrom(ctx, strings.NewReader(in), "COPY IN")
	if err != nil || tag.String() != "COPY 200000" {
		t.Errorf("got %q, %v", tag, err)
	}
	if _, err = c.PgConn().CopyFrom(ctx, strings.NewReader("bad"), "COPY IN"); err == nil || !strings.Contains(err.Error(), "22P04") {
		t.Errorf("got %v", err)
	}
	if _, err := c.Exec(context.Background(), "VALUES (1)"); err != nil {
		t.Error(err)
	}
}
