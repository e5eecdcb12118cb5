package session

import (
	"strings"
	"sync"
	"sync/atomic"

	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
)

// backend is what other goroutines have of a session.
type backend struct {
	registry *Registry
	gw       rpcclient.Gateway
	client   Client
	id       rpcclient.SessionID
	pid      int32
	ended    atomic.Pointer[dberr.Error]
	inbox    inbox

	mu    sync.Mutex
	doing wire.Activity // guarded by mu
}

// shownQuery is how many bytes of a statement others see.
const shownQuery = 1023

// register makes the session known to others.
func (s *Session) register(c Client) {
	r := s.limits.Registry
	if r == nil {
		r = NewRegistry("", new(catalog.Follower))
	}
	now := clock.Now().UnixMicro()
	s.backend = &backend{registry: r, gw: s.gw, client: c, id: s.info.ID, doing: wire.Activity{
		User: c.User, Database: c.Database, RemoteAddr: c.RemoteAddr, Frontend: r.node, Door: c.Door,
		Status: rpcclient.Idle, Start: now, Changed: now,
	}}
	r.enter(s.backend)
	s.info.PID = s.backend.pid
}

func (s *Session) unregister() {
	s.subscribe(nil)
	s.backend.registry.leave(s.backend)
}

// PID is the number by which clients and operators know the session.
func (s *Session) PID() int32 { return s.backend.pid }

// Ended returns why the session runs nothing any more, or nil. Any goroutine may ask.
func (s *Session) Ended() error {
	if why := s.backend.ended.Load(); why != nil {
		return why
	}
	return nil
}

// Work shows what the client has asked for that is no SQL, until Rest. It fails once the session has ended.
func (s *Session) Work(what string) error { return s.work(what) }

// Rest shows that the session waits for its client.
func (s *Session) Rest() { s.rest() }

// Activity returns what others see of the session. Any goroutine may ask.
func (s *Session) Activity() wire.Activity { return s.backend.activity() }

// Name sets application_name without asking a gateway.
func (s *Session) Name(application string) {
	s.applySettings(map[string]string{"application_name": cut(application, 63)}, nil)
}

// work shows that the session runs a statement, until rest.
func (s *Session) work(sql string) error {
	s.backend.review()
	if err := s.Ended(); err != nil {
		return err
	}
	if len(sql) > 16*shownQuery { // not to be kept for the sake of its beginning
		sql = strings.Clone(sql[:shownQuery])
	}
	b, now := s.backend, clock.Now().UnixMicro()
	b.mu.Lock()
	defer b.mu.Unlock()
	d := &b.doing
	d.Active, d.Query, d.QueryStart, d.Changed = true, sql, now, now
	if s.status == rpcclient.Idle {
		d.TxnStart = now
	}
	return nil
}

// rest shows that the session waits for its client.
func (s *Session) rest() {
	b, now := s.backend, clock.Now().UnixMicro()
	b.mu.Lock()
	defer b.mu.Unlock()
	d := &b.doing
	d.Active, d.Status, d.Changed = false, s.Status(), now
	if s.status == rpcclient.Idle {
		d.TxnStart = 0
	}
}

// publish passes on those of the settings that concern others.
func (s *Session) publish() {
	s.backend.mu.Lock()
	s.backend.doing.Application = s.settings.get("application_name")
	s.backend.mu.Unlock()
	// What a block asks for is collected before it commits: it may notify itself.
	s.subscribe(append(s.info.Channels(), wire.Channels(s.info.Settings[wire.Listening])...))
}

func (b *backend) activity() wire.Activity {
	b.mu.Lock()
	a := b.doing
	b.mu.Unlock()
	a.PID, a.Query, a.Application = b.pid, cut(a.Query, shownQuery), cut(a.Application, 63)
	return a
}

// cut returns the whole characters in the first n bytes of s.
func cut(s string, n int) string { return strings.ToValidUTF8(s[:min(len(s), n)], "") }

// end ends the session from outside; the first reason counts.
func (b *backend) end(why *dberr.Error) {
	if b.ended.CompareAndSwap(nil, why) && b.client.End != nil {
		b.client.End(why)
	}
}

// review ends a session that has lost its standing.
func (b *backend) review() {
	if b.client.Standing == nil {
		return
	}
	if why := b.client.Standing(); why != nil {
		b.end(why)
	}
}
