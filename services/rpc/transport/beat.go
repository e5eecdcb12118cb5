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

// errBroken is in the errors of links that are closed for what the peer did, or
// did not do.
var errBroken = errors.New("connection broken")

// stallLimit is how long a peer may leave a write waiting.
const stallLimit = 15 * time.Second

// forgetAfter is how long a node that nobody asks for is remembered.
const forgetAfter = 10 * time.Minute

// Pulse says that a node fell silent, or was heard again.
type Pulse struct {
	Node   string
	Epoch  uint64        // of its last boot that was seen
	Silent time.Duration // 0: it was heard again
}

// Pulses is a subscription: events in the order in which they came up, at most one
// a node: a later one replaces an earlier one that was not taken. It is safe for
// concurrent use.
type Pulses struct {
	e     *Endpoint
	after time.Duration

	mu      sync.Mutex // guards the fields below
	pending map[string]Pulse
	order   []string
	more    chan struct{} // has room for one
}

// Pulses subscribes to nodes that fall silent for longer than after, and are heard
// again. Only nodes that were connected once can fall silent: see Keep. While this
// process itself does not run, nobody's silence counts.
func (e *Endpoint) Pulses(after time.Duration) *Pulses {
	s := &Pulses{e: e, after: after, pending: map[string]Pulse{}, more: make(chan struct{}, 1)}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.subs[s] = struct{}{}
	return s
}

// Next returns the next event. It waits until there is one or ctx ends.
func (s *Pulses) Next(ctx context.Context) (Pulse, error) {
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
			return Pulse{}, context.Cause(ctx)
		case <-s.e.ctx.Done():
			return Pulse{}, errClosing
		}
	}
}

// Close ends the subscription.
func (s *Pulses) Close() {
	s.e.mu.Lock()
	delete(s.e.subs, s)
	s.e.mu.Unlock()
	for _, p := range s.e.allPeers() {
		p.mu.Lock()
		delete(p.told, s)
		p.mu.Unlock()
	}
}

func (s *Pulses) put(p Pulse) {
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

// Connected tells whether there is a connection to a node, and it is not silent.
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

// Silence returns for how long a node has not been heard; false if it never was.
func (e *Endpoint) Silence(node string) (time.Duration, bool) {
	e.mu.Lock()
	p := e.peers[node]
	e.mu.Unlock()
	if p == nil {
		return 0, false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.silent(time.Now()), !p.heard.IsZero()
}

// silent returns for how long the node has not been heard, as far as this process
// could listen; 0 if it never was. mu is held.
func (p *peer) silent(now time.Time) time.Duration {
	switch {
	case p.heard.IsZero():
		return 0
	case p.resumed.After(p.heard):
		return now.Sub(p.resumed)
	}
	return now.Sub(p.heard)
}

// listenTo takes the beats of a link.
func (e *Endpoint) listenTo(l *link, r *bufio.Reader) {
	p := e.peer(l.peer.Node)
	var head [wire.HeaderSize]byte
	for {
		if _, err := io.ReadFull(r, head[:]); err != nil {
			l.session.Close(err)
			return
		}
		h, err := wire.DecodeHeader(head[:])
		if err != nil || h.Type != wire.Beat || h.Length > 0 {
			l.session.Close(fmt.Errorf("%w: a frame of type %d and %d bytes on the control stream", errBroken, h.Type, h.Length))
			return
		}
		p.mu.Lock()
		p.heard = time.Now()
		p.mu.Unlock()
	}
}

// beat sends a beat over every link each interval, and looks who is silent.
func (e *Endpoint) beat() {
	frame := wire.Header{Type: wire.Beat}.Append(nil)
	tick := time.NewTimer(clock.Until(e.cfg.BeatInterval))
	defer tick.Stop()
	last := time.Now()
	for {
		select {
		case <-tick.C:
		case <-e.ctx.Done():
			return
		}
		tick.Reset(clock.Until(e.cfg.BeatInterval))
		now := time.Now()
		paused := now.Sub(last) > 3*e.cfg.BeatInterval
		last = now
		e.mu.Lock()
		subs := make([]*Pulses, 0, len(e.subs))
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
			e.check(p, now, paused, subs, frame)
		}
	}
}

// listen takes what came since the last look for a sign of life: acknowledgements of
// beats too. mu is held.
func (p *peer) listen(now time.Time) {
	for _, l := range p.links {
		if n := l.conn.ConnectionStats().PacketsReceived; n != l.packets {
			l.packets, p.heard = n, now
		}
	}
}

// resting tells whether nothing is expected of the node: its role need not beat, and it
// owes no answer. mu is held.
func (p *peer) resting() bool {
	waiting := len(p.links) == 0
	for _, l := range p.links {
		if p.e.cfg.Beats(l.peer.Role) {
			return false
		}
		waiting = waiting || l.session.InFlight() > 0
	}
	return !waiting
}

// check is one peer's part of a beat.
func (e *Endpoint) check(p *peer, now time.Time, paused bool, subs []*Pulses, frame []byte) {
	e.mu.Lock()
	kept := e.kept[p.node]
	e.mu.Unlock()
	p.mu.Lock()
	p.listen(now)
	if paused || p.resting() {
		p.resumed = now // what was sent meanwhile was not read, or there was nothing to hear
	}
	silent := p.silent(now)
	for _, s := range subs {
		told, silence := p.told[s]
		switch {
		case !silence && silent > s.after:
			p.told[s] = now
			e.counters.silences.Add(1)
			s.put(Pulse{p.node, p.epoch, silent})
		case silence && p.heard.After(told):
			delete(p.told, s)
			s.put(Pulse{Node: p.node, Epoch: p.epoch})
		}
	}
	if kept && !p.dialing && p.current() == nil {
		_ = p.startDial() // else in a later beat
	}
	links := slices.Clone(p.links)
	idle := len(links) == 0 && !p.dialing && !kept && len(p.told) == 0
	p.mu.Unlock()
	for _, l := range links {
		giveUp := e.cfg.GiveUp
		if l.peer.Role != string(catalog.RoleStorage) {
			giveUp *= 2
		}
		// Of two that beat one does: the other's acknowledgement is as good, and a packet.
		if e.cfg.Beats(l.peer.Role) && e.cfg.Node < l.peer.Node || l.session.Running() > 0 {
			// A beat for which there is no room is as good as lost.
			_ = l.control.TryWriteAll(frame)
		}
		var why error
		switch stalled := l.session.Stalled(); {
		case silent > giveUp:
			why = fmt.Errorf("%w: silent for %v", errBroken, silent.Round(time.Millisecond))
		case stalled > stallLimit:
			why = fmt.Errorf("%w: a write waits since %v", errBroken, stalled.Round(time.Second))
		default:
			continue
		}
		// Closing waits for QUIC's loop.
		e.wg.Go(func() { l.session.Close(why) })
	}
	if idle && silent > forgetAfter {
		e.mu.Lock()
		delete(e.peers, p.node)
		e.mu.Unlock()
	}
}
