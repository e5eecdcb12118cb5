package session

import (
	"slices"
	"sync/atomic"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
)

// Notification is a message that a session has sent to a channel with NOTIFY.
type Notification = wire.Notification

// inbox holds the pending notifications of a session. dispatcher.mu guards it, but the session may
// read channels and bytes without the lock.
type inbox struct {
	channels []string
	waiting  []Notification
	bytes    atomic.Int64
}

// Notifications removes and returns the pending notifications, in order. It returns none inside a
// transaction block. A listener calls it after each statement, and after Client.Wake was called.
func (s *Session) Notifications() []Notification {
	if s.backend.inbox.bytes.Load() == 0 || s.status != rpcclient.Idle {
		return nil
	}
	b, p := s.backend, &s.backend.registry.dispatcher
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.DeleteFunc(p.drainInbox(b), func(n Notification) bool { return !p.listeners[n.Channel][b] })
}

// subscribe sets the channels whose notifications are collected for the session.
func (s *Session) subscribe(channels []string) {
	b, p := s.backend, &s.backend.registry.dispatcher
	if slices.Equal(channels, b.inbox.channels) || b.client.Wake == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, name := range b.inbox.channels {
		if delete(p.listeners[name], b); len(p.listeners[name]) == 0 {
			delete(p.listeners, name)
		}
	}
	for _, name := range channels {
		if p.listeners[name] == nil {
			p.listeners[name] = map[*backend]bool{}
		}
		p.listeners[name][b] = true
	}
	if b.inbox.channels = channels; len(channels) == 0 {
		p.drainInbox(b)
	}
}

// rejectUnsupportedListen makes a LISTEN fail if the client's protocol cannot deliver unsolicited messages.
func (s *Session) rejectUnsupportedListen(res *rpcclient.Result) {
	if res.Tag == "LISTEN" && s.backend.client.Wake == nil {
		delete(res.Settings, wire.Listening)
		res.Err = dberr.New(dberr.FeatureNotSupported, "LISTEN is not supported over this protocol").
			WithHint("Use the PostgreSQL protocol or a WebSocket.")
	}
}
