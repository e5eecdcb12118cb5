package resp

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"nodedb.internal/frontend-svc/internal/fakegateway"
	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/command"
	"nodedb.internal/services/redis/resp"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

const (
	// pencil is the SCRAM verifier of the password "pencil", from RFC 7677.
	pencil = "SCRAM-SHA-256$4096:W22ZaJ0SNY7soEsUEjb6gQ==$" +
		"WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=:wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU="
	// aMinute is a generous timeout for quick operations on a busy machine.
	aMinute = time.Minute
)

// server is a listener with a fake gateway that keeps keyspaces in memory and does not track
// subscriptions.
type server struct {
	*fakegateway.Gateway
	listener *redisListener
	catalog  catalog.Follower
	lost     chan struct{} // closing it ends the feed
	fed      chan []byte   // messages for the feed

	mu     sync.Mutex
	spaces map[catalog.ID]*command.Scratch
	call   command.Call
	// before, if not nil, sees each batch first. Its results are used as the response unless both
	// are nil.
	before func(*plan.KeyspaceRun) ([]byte, error)
	// stuck makes batches wait until they are canceled.
	stuck atomic.Bool
}

// newServer returns a server without a socket. Its catalog has the superuser nodedb, the
// unprivileged user ada, and the keyspaces db0 and jobs.
func newServer(t testing.TB, cfg Config) *server {
	s := &server{Gateway: fakegateway.New(), spaces: map[catalog.ID]*command.Scratch{}, lost: make(chan struct{}), fed: make(chan []byte)}
	s.Quiet = true
	s.catalog.Put(catalog.Edit(nil).PutUser(&catalog.User{ID: 10, Name: "nodedb", Superuser: true, SCRAM: pencil}).
		PutUser(&catalog.User{ID: 20000, Name: "ada", SCRAM: pencil}).Snapshot(1))
	s.create("db0")
	s.create("jobs")
	cfg.Session.Registry = session.NewRegistry("", &s.catalog)
	var err error
	if s.listener, err = newListener(cfg, listener.Options{Gateway: s, Catalog: s.catalog.Current}, &s.catalog); err != nil {
		t.Fatal(err)
	}
	return s
}

func start(t testing.TB, change ...func(*Config)) *server {
	cfg := DefaultConfig()
	cfg.StartTimeout = aMinute
	for _, f := range change {
		f(&cfg)
	}
	s := newServer(t, cfg)
	if err := s.listener.Listen("127.0.0.1:0"); err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	wg.Go(func() { s.listener.Serve(t.Context(), t.Context()) })
	t.Cleanup(func() {
		wg.Wait()
		await(t, "the spools are empty", func() bool { return s.listener.spools.bytes.Load() == 0 })
		if all := int(cfg.LargeMemory); !s.listener.Reserve(all) || s.listener.Reserve(1) || s.listener.RolesWithMemory() > 0 || len(s.listener.clients) > 0 || s.listener.hub.size() != 0 ||
			s.listener.hub.inboxes.bytes.Load() != 0 {
			t.Error("connections that have ended still count")
		}
	})
	return s
}

func (s *server) create(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	snap := s.catalog.Current()
	c := &catalog.Collection{ID: catalog.ID(30000 + snap.Version), Version: 1, Schema: "public", Name: name, Owner: "nodedb", Engine: catalog.Keyspace}
	s.spaces[c.ID] = &command.Scratch{Keyspace: c, Time: 1}
	s.catalog.Put(catalog.Edit(snap).PutCollection(c).Snapshot(snap.Version + 1))
}

func (s *server) Execute(_ context.Context, req *rpcclient.GatewayRequest, _ rpcclient.Sink) (*rpcclient.Result, error) {
	name, ok := strings.CutPrefix(req.SQL, "CREATE COLLECTION IF NOT EXISTS public.")
	if !ok || req.Session.User != "nodedb" {
		return nil, dberr.New(dberr.InsufficientPrivilege, "permission denied")
	}
	s.create(strings.Fields(name)[0])
	return &rpcclient.Result{}, nil
}

func (s *server) intercept(f func(*plan.KeyspaceRun) ([]byte, error)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.before = f
}

func (s *server) Keyspace(ctx context.Context, req *rpcclient.KeyspaceRequest) ([]byte, error) {
	switch op := req.Op.(type) {
	case *plan.KeyspaceRun:
		s.mu.Lock()
		before := s.before
		s.mu.Unlock()
		if before != nil {
			if answer, err := before(op); answer != nil || err != nil {
				return answer, err
			}
		}
		if s.stuck.Load() {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		return s.run(op), nil
	case *plan.Feed:
		if op.Verb != plan.FeedTake {
			return nil, nil
		}
		select {
		case messages := <-s.fed:
			if string(messages) == "panic" {
				panic("planted")
			}
			return messages, nil
		case <-s.lost:
		case <-ctx.Done():
		}
		return nil, dberr.New(dberr.UndefinedObject, "no such feed")
	}
	return nil, errors.New("nobody waits here") // makes the listener fall back to polling
}

func (s *server) run(op *plan.KeyspaceRun) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := &s.call
	c.Buf, c.DB, c.Privileges = make([]byte, 0, 512), s.spaces[op.Table.ID], ^catalog.Privileges(0)
	for rest := op.Batch; len(rest) > 0; {
		var t keyspace.Segment
		t, rest, _ = keyspace.NextSegment(rest)
		at, o := len(c.Buf), keyspace.Outcome{}
		for c.Buf = append(c.Buf, make([]byte, keyspace.OutcomeHead)...); o.Done < len(t.Commands) && o.Stop == keyspace.Finished; {
			switch n, err := c.RunGroup(keyspace.Segment{Flags: t.Flags, Commands: t.Commands[o.Done:]}); {
			case err == command.ErrBlocked:
				o.Stop, o.Retry, o.Timeout = keyspace.Blocked, c.Retry, c.Timeout
			case o.Done+n < len(t.Commands) && len(c.Buf) > 1<<20:
				o.Stop, o.Done = keyspace.Resend, o.Done+n
			default:
				o.Done += n
			}
		}
		c.Buf = o.Close(c.Buf, at)
	}
	return c.Buf
}

// await polls for a condition that no event signals.
func await(t testing.TB, what string, holds func() bool) {
	t.Helper()
	for began, tick := time.Now(), time.Tick(time.Millisecond); !holds(); <-tick {
		if time.Since(began) > aMinute {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

// receive returns the next value from a channel, and fails the test on timeout.
func receive[T any](t testing.TB, from <-chan T) (v T) {
	t.Helper()
	select {
	case v = <-from:
	case <-time.After(aMinute):
		t.Fatal("timed out waiting for a value")
	}
	return v
}

// peer is a test client.
type peer struct {
	net.Conn
	t      testing.TB
	unread []byte
}

func (s *server) dialWithoutLogin(t testing.TB) *peer {
	nc, err := net.Dial("tcp", s.listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nc.Close() })
	nc.SetDeadline(time.Now().Add(aMinute))
	return &peer{Conn: nc, t: t}
}

func (s *server) connect(t testing.TB) *peer {
	p := s.dialWithoutLogin(t)
	p.want("AUTH pencil", "+OK")
	return p
}

// send writes inline commands, which are separated by semicolons.
func (p *peer) send(commands string) {
	p.t.Helper()
	if _, err := io.WriteString(p, strings.ReplaceAll(commands, ";", "\r\n")+"\r\n"); err != nil {
		p.t.Error(err)
	}
}

// next returns the next reply formatted as one line, or "closed" if the connection has ended.
func (p *peer) next() string {
	for {
		reply, rest, err := resp.Cut(p.unread)
		if err == nil {
			p.unread = rest
			return string(bytes.ReplaceAll(bytes.TrimSpace(reply), []byte("\r\n"), []byte(" ")))
		}
		var buf [32 << 10]byte
		n, err := p.Read(buf[:])
		if p.unread = append(p.unread, buf[:n]...); n == 0 {
			if e, ok := errors.AsType[net.Error](err); ok && e.Timeout() {
				return "silent"
			}
			return "closed"
		}
	}
}

// want sends commands, if there are any, and checks that the next replies have the given prefixes.
func (p *peer) want(commands string, replies ...string) {
	p.t.Helper()
	if commands != "" {
		p.send(commands)
	}
	for _, want := range replies {
		if got := p.next(); !strings.HasPrefix(got, want) {
			p.t.Errorf("%s: got %.200q, want %q", commands, got, want)
		}
	}
}

func multibulk(args ...string) []byte {
	var w resp.Writer
	w.Array(len(args))
	for _, a := range args {
		w.String(a)
	}
	return w.Buf
}
