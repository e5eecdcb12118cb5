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

// backend is the part of a session that other goroutines may use.
type backend struct {
	registry *Registry
	gw       rpcclient.Gateway
	client   Client
	id       rpcclient.SessionID
	pid      int32
	ended    atomic.Pointer[dberr.Error]
	inbox    inbox

	mu      sync.Mutex
	current wire.Activity // guarded by mu
}

// shownQuery is how many bytes of a statement pg_stat_activity shows.
const shownQuery = 1023

// register adds the session to its Registry, which assigns its PID.
func (s *Session) register(c Client) {
	r := s.limits.Registry
	if r == nil {
		r = NewRegistry("", new(catalog.Follower))
	}
	now := clock.Now().UnixMicro()
	s.backend = &backend{registry: r, gw: s.gw, client: c, id: s.info.ID, current: wire.Activity{
		User: c.User, Database: c.Database, RemoteAddr: c.RemoteAddr, Frontend: r.node, Protocol: c.Protocol,
		Status: rpcclient.Idle, Start: now, Changed: now,
	}}
	r.add(s.backend)
	s.info.PID = s.backend.pid
}

func (s *Session) unregister() {
	s.subscribe(nil)
	s.backend.registry.remove(s.backend)
}

// PID returns the process ID by which clients and operators identify the session.
func (s *Session) PID() int32 { return s.backend.pid }

// Ended returns the reason if the session has been terminated, and nil otherwise. Any goroutine may
// call it.
func (s *Session) Ended() error {
	if why := s.backend.ended.Load(); why != nil {
		return why
	}
	return nil
}

// BeginRequest marks the session as active until EndRequest, for a request that is not SQL. It
// fails if the session has been terminated.
func (s *Session) BeginRequest(what string) error { return s.markActive(what) }

// EndRequest marks the session as waiting for its client.
func (s *Session) EndRequest() { s.markIdle() }

// Activity returns the session's entry for pg_stat_activity. Any goroutine may call it.
func (s *Session) Activity() wire.Activity { return s.backend.activity() }

// Name sets application_name without contacting a gateway.
func (s *Session) Name(application string) {
	s.applySettings(map[string]string{"application_name": truncate(application, 63)}, nil)
}

// markActive marks the session as running sql, until markIdle. It fails if the session has been
// terminated or has lost access.
func (s *Session) markActive(sql string) error {
	s.backend.checkAccess()
	if err := s.Ended(); err != nil {
		return err
	}
	if len(sql) > 16*shownQuery { // do not retain a long statement just to show its beginning
		sql = strings.Clone(sql[:shownQuery])
	}
	b, now := s.backend, clock.Now().UnixMicro()
	b.mu.Lock()
	defer b.mu.Unlock()
	d := &b.current
	d.Active, d.Query, d.QueryStart, d.Changed = true, sql, now, now
	if s.status == rpcclient.Idle {
		d.TxnStart = now
	}
	return nil
}

// markIdle marks the session as waiting for its client.
func (s *Session) markIdle() {
	b, now := s.backend, clock.Now().UnixMicro()
	b.mu.Lock()
	defer b.mu.Unlock()
	d := &b.current
	d.Active, d.Status, d.Changed = false, s.Status(), now
	if s.status == rpcclient.Idle {
		d.TxnStart = 0
	}
}

// publishSettings updates the state that other goroutines derive from the settings: the application name
// and the LISTEN channels.
func (s *Session) publishSettings() {
	s.backend.mu.Lock()
	s.backend.current.Application = s.settings.get("application_name")
	s.backend.mu.Unlock()
	// A LISTEN in an open transaction starts collecting notifications before the commit, because the
	// transaction may notify its own session.
	s.subscribe(append(s.info.Channels(), wire.Channels(s.info.Settings[wire.Listening])...))
}

func (b *backend) activity() wire.Activity {
	b.mu.Lock()
	a := b.current
	b.mu.Unlock()
	a.PID, a.Query, a.Application = b.pid, truncate(a.Query, shownQuery), truncate(a.Application, 63)
	return a
}

// truncate returns the complete characters in the first n bytes of s.
func truncate(s string, n int) string { return strings.ToValidUTF8(s[:min(len(s), n)], "") }

// terminate terminates the session from any goroutine. Only the first reason is kept.
func (b *backend) terminate(why *dberr.Error) {
	if b.ended.CompareAndSwap(nil, why) && b.client.End != nil {
		b.client.End(why)
	}
}

// checkAccess terminates the session if its login has lost access.
func (b *backend) checkAccess() {
	if b.client.CheckAccess == nil {
		return
	}
	if why := b.client.CheckAccess(); why != nil {
		b.terminate(why)
	}
}
