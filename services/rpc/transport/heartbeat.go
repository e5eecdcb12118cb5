package transport

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
)

// errBroken is wrapped by the errors of links that are closed because the peer misbehaved or
// stopped responding.
var errBroken = errors.New("connection broken")

// stallLimit is how long a write to a peer may be blocked.
const stallLimit = 15 * time.Second

// forgetAfter is how long the state of an unused peer is kept.
const forgetAfter = 10 * time.Minute

// PeerEvent reports that a node became unresponsive or is responding again.
type PeerEvent struct {
	Node         string
	Epoch        uint64        // the node's last known boot epoch
	Unresponsive time.Duration // 0 if the node is responding again
}

// PeerEvents is a subscription that delivers events in order. It holds at most one event per node,
// so a later event replaces an undelivered one. It is safe for concurrent use.
type PeerEvents struct {
	e     *Endpoint
	after time.Duration

	mu      sync.Mutex // guards the fields below
	pending map[string]PeerEvent
	order   []string
	more    chan struct{} // has a capacity of one
}

// WatchPeers subscribes to nodes that are unresponsive for longer than after, and to their recovery.
// Only nodes that have been connected are reported (see KeepConnected). Time during which this
// process was paused does not count.
func (e *Endpoint) WatchPeers(after time.Duration) *PeerEvents {
	s := &PeerEvents{e: e, after: after, pending: map[string]PeerEvent{}, more: make(chan struct{}, 1)}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.subs[s] = struct{}{}
	return s
}

// Next returns the next event. It waits until there is one or ctx ends.
func (s *PeerEvents) Next(ctx context.Context) (PeerEvent, error) {
	for {
		s.mu.Lock()
		if len(s.order) > 0 {
			p := s.pending[s.order[0]]
			delete(s.pending, p.Node)
			s.order = s.order[1:]
			s.mu.Unlock()
			return p, nil
		}
		s.mu.Unlock()
		select {
		case <-s.more:
		case <-ctx.Done():
			return PeerEvent{}, context.Cause(ctx)
		case <-s.e.ctx.Done():
			return PeerEvent{}, errClosing
		}
	}
}

// Close ends the subscription.
func (s *PeerEvents) Close() {
	s.e.mu.Lock()
	delete(s.e.subs, s)
	s.e.mu.Unlock()
	for _, p := range s.e.allPeers() {
		p.mu.Lock()
		delete(p.told, s)
		p.mu.Unlock()
	}
}

func (s *PeerEvents) queueEvent(p PeerEvent) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, waits := s.pending[p.Node]; waits {
		s.order = slices.DeleteFunc(s.order, func(n string) bool { return n == p.Node })
	}
	s.pending[p.Node] = p
	s.order = append(s.order, p.Node)
	select {
	case s.more <- struct{}{}:
	default:
	}
}

// Connected reports whether a node is connected and responsive.
func (e *Endpoint) Connected(node string) bool {
	if node == e.cfg.Node {
		return true
	}
	e.mu.Lock()
	p := e.peers[node]
	e.mu.Unlock()
	if p == nil {
		return false
	}
	connected, silent := p.state()
	return connected && silent < e.cfg.Suspect
}

// UnresponsiveFor returns how long a node has been unresponsive, or false if nothing was ever
// received from it.
func (e *Endpoint) UnresponsiveFor(node string) (time.Duration, bool) {
	e.mu.Lock()
	p := e.peers[node]
	e.mu.Unlock()
	if p == nil {
		return 0, false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.unresponsiveFor(time.Now()), !p.heard.IsZero()
}

// unresponsiveFor returns how long the node has been unresponsive while this process was listening, or 0 if
// nothing was ever received from it. The caller must hold mu.
func (p *peer) unresponsiveFor(now time.Time) time.Duration {
	switch {
	case p.heard.IsZero():
		return 0
	case p.resumed.After(p.heard):
		return now.Sub(p.resumed)
	}
	return now.Sub(p.heard)
}

// readHeartbeats reads the heartbeats of a link.
func (e *Endpoint) readHeartbeats(l *link, r *bufio.Reader) {
	p := e.peerFor(l.peer.Node)
	var head [wire.HeaderSize]byte
	for {
		if _, err := io.ReadFull(r, head[:]); err != nil {
			l.session.Close(err)
			return
		}
		h, err := wire.DecodeHeader(head[:])
		if err != nil || h.Type != wire.Heartbeat || h.Length > 0 {
			l.session.Close(fmt.Errorf("%w: a frame of type %d and %d bytes on the control stream", errBroken, h.Type, h.Length))
			return
		}
		p.mu.Lock()
		p.heard = time.Now()
		p.mu.Unlock()
	}
}

// heartbeatLoop periodically sends heartbeats and checks for unresponsive peers.
func (e *Endpoint) heartbeatLoop() {
	frame := wire.Header{Type: wire.Heartbeat}.Append(nil)
	tick := time.NewTimer(clock.Until(e.cfg.HeartbeatInterval))
	defer tick.Stop()
	last := time.Now()
	for {
		select {
		case <-tick.C:
		case <-e.ctx.Done():
			return
		}
		tick.Reset(clock.Until(e.cfg.HeartbeatInterval))
		now := time.Now()
		paused := now.Sub(last) > 3*e.cfg.HeartbeatInterval
		last = now
		e.mu.Lock()
		subs := make([]*PeerEvents, 0, len(e.subs))
		for s := range e.subs {
			subs = append(subs, s)
		}
		for n := range e.kept {
			if e.peers[n] == nil {
				e.peers[n] = newPeer(e, n)
			}
		}
		e.mu.Unlock()
		for _, p := range e.allPeers() {
			e.checkPeer(p, now, paused, subs, frame)
		}
	}
}

// recordTraffic counts any packet received since the last check as a sign of life, including heartbeat
// acknowledgements. The caller must hold mu.
func (p *peer) recordTraffic(now time.Time) {
	for _, l := range p.links {
		if n := l.conn.ConnectionStats().PacketsReceived; n != l.packets {
			l.packets, p.heard = n, now
		}
	}
}

// isIdle reports whether no traffic is expected from the node, because its role needs no
// heartbeats and no request to it is in flight. The caller must hold mu.
func (p *peer) isIdle() bool {
	waiting := len(p.links) == 0
	for _, l := range p.links {
		if p.e.cfg.AlwaysHeartbeat(l.peer.Role) {
			return false
		}
		waiting = waiting || l.session.InFlight() > 0
	}
	return !waiting
}

// checkPeer does the periodic heartbeat work for one peer.
func (e *Endpoint) checkPeer(p *peer, now time.Time, paused bool, subs []*PeerEvents, frame []byte) {
	e.mu.Lock()
	kept := e.kept[p.node]
	e.mu.Unlock()
	p.mu.Lock()
	p.recordTraffic(now)
	if paused || p.isIdle() {
		p.resumed = now // restart the timeout, because this process was paused or expected nothing
	}
	silent := p.unresponsiveFor(now)
	for _, s := range subs {
		told, silence := p.told[s]
		switch {
		case !silence && silent > s.after:
			p.told[s] = now
			e.counters.silences.Add(1)
			s.queueEvent(PeerEvent{p.node, p.epoch, silent})
		case silence && p.heard.After(told):
			delete(p.told, s)
			s.queueEvent(PeerEvent{Node: p.node, Epoch: p.epoch})
		}
	}
	if kept && !p.dialing && p.currentSession() == nil {
		_ = p.startDial() // on failure, a later tick retries
	}
	links := slices.Clone(p.links)
	idle := len(links) == 0 && !p.dialing && !kept && len(p.told) == 0
	p.mu.Unlock()
	for _, l := range links {
		giveUp := e.cfg.DisconnectAfter
		if l.peer.Role != string(catalog.RoleStorage) {
			giveUp *= 2
		}
		// Only one side of a pair sends heartbeats. The other side's QUIC acknowledgement proves its
		// liveness equally well.
		if e.cfg.AlwaysHeartbeat(l.peer.Role) && e.cfg.Node < l.peer.Node || l.session.Running() > 0 {
			// If the stream is full, drop the heartbeat.
			_ = l.control.TryWriteAll(frame)
		}
		var why error
		switch stalled := l.session.Stalled(); {
		case silent > giveUp:
			why = fmt.Errorf("%w: unresponsive for %v", errBroken, silent.Round(time.Millisecond))
		case stalled > stallLimit:
			why = fmt.Errorf("%w: a write has been blocked for %v", errBroken, stalled.Round(time.Second))
		default:
			continue
		}
		// Close in a goroutine, because closing waits for QUIC's loop.
		e.wg.Go(func() { l.session.Close(why) })
	}
	if idle && silent > forgetAfter {
		e.mu.Lock()
		delete(e.peers, p.node)
		e.mu.Unlock()
	}
}
