package rights

import (
	"context"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"nodedb.internal/embedded"
	"nodedb.internal/services/process"
	"nodedb.internal/test/e2e/doors"
)

const (
	password = "sesame" // the password of every user
	// waitTimeout is the timeout for quick operations on a busy machine.
	waitTimeout = 2 * time.Minute
)

func bounded(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	t.Cleanup(cancel)
	return ctx
}

// server is a database with all of its listeners. It also runs as an additional service, to obtain
// env.
type server struct {
	*process.Process
	services *embedded.Services
	env      *process.Env
	dir      string
}

func (*server) Name() string { return "test" }

func (s *server) Build(env *process.Env) error {
	s.env = env
	return nil
}

var one struct {
	sync.Once
	*server
	err error
}

// shared returns the server that all tests share. Each test must use its own roles and schemas.
func shared(t *testing.T) *server {
	t.Helper()
	one.Do(func() {
		s := &server{services: embedded.New(embedded.Config{Listen: "127.0.0.1:0", Password: password, Shards: 2})}
		if s.dir, one.err = os.MkdirTemp("", "nodedb-rights-"); one.err != nil {
			return
		}
		if s.Process, one.err = process.Start(process.Options{DataDir: s.dir, Budget: waitTimeout}, append(s.services.All, s)...); one.err == nil {
			one.server, one.err = s, s.Ready(bounded(t))
		}
	})
	if one.err != nil {
		t.Fatal(one.err)
	}
	return one.server
}

func TestMain(m *testing.M) {
	m.Run()
	if s := one.server; s != nil {
		s.Stop(context.Background())
		os.RemoveAll(s.dir)
	}
}

// addr returns where the frontend listens: "pgwire", "native", "http", "resp" or "ilp".
func (s *server) addr(port string) string { return s.services.Frontend.Addr(port).String() }

// session is a user's connection on one protocol.
type session struct{ doors.Client }

// at logs a user in with one of the protocols in doors.Names.
func (s *server) at(t *testing.T, door, user string) session {
	t.Helper()
	c, err := doors.Dial(bounded(t), door, s.addr, user, password)
	if err != nil {
		t.Fatalf("%s at %s: %v", user, door, err)
	}
	t.Cleanup(c.Close)
	return session{c}
}

// admin logs in as the initial superuser.
func (s *server) admin(t *testing.T) session { return s.at(t, "pgwire", embedded.User) }

// must returns the rows of a script that must succeed.
func (c session) must(t *testing.T, text string, params ...any) string {
	t.Helper()
	rows, err := c.Query(bounded(t), text, params...)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return fmt.Sprint(rows)
}

// fails runs a script that must fail with the given SQLSTATE, and returns its error.
func (c session) fails(t *testing.T, state, text string, params ...any) error {
	t.Helper()
	_, err := c.Query(bounded(t), text, params...)
	if doors.State(err) != state {
		t.Errorf("%s: got %v, want %s", text, err, state)
	}
	return err
}
