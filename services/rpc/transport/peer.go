package transport

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/transport/mux"
)

// peer holds an Endpoint's state for another node.
//
// If both ends dial at once, there are two links. The process whose name sorts first resolves this
// by sending GoAway on all links except its newest, and those links close once their requests are
// answered. The other process uses its own newest link until it receives the GoAway, so no request
// is lost. A link from an older boot epoch is closed immediately.
type peer struct {
	e    *Endpoint
	node string

	mu      sync.Mutex // guards the fields below
	links   []*link    // oldest first
	epoch   uint64     // the newest boot epoch seen from the node
	changed chan struct{}
	dialing bool
	// greeting counts the connections that are exchanging greetings. The other process may already be
	// using one of them. replacing is set if the last link has ended meanwhile.
	greeting  int
	replacing bool
	// failed is the error of the last dial or link, and is nil before the first dial. While it is
	// set, calls fail without waiting for a dial.
	failed  error
	retry   time.Time                 // earliest time of the next dial
	redials int                       // dials that have failed in a row
	heard   time.Time                 // when a packet was last received; zero if never
	resumed time.Time                 // when this process last resumed after being paused
	told    map[*PeerEvents]time.Time // when each subscriber was told that the node is unresponsive
}

const (
	minBackoff = 25 * time.Millisecond
	maxBackoff = time.Second
)

// errStopping is returned for a node that has announced its shutdown.
var errStopping = errors.New("the process there is about to stop")

func newPeer(e *Endpoint, node string) *peer {
	return &peer{e: e, node: node, changed: make(chan struct{}), told: map[*PeerEvents]time.Time{}}
}

// sessionOrDial returns the newest usable session, or dials. A call to a node that has disconnected or
// could not be reached fails immediately, so that the caller can try another node. A retry succeeds
// once the node is back.
func (p *peer) sessionOrDial(ctx context.Context) (*mux.Session, error) {
	for {
		p.mu.Lock()
		if s := p.currentSession(); s != nil {
			p.mu.Unlock()
			return s, nil
		}
		err := p.failed
		if n := len(p.links); n > 0 && p.links[n-1].session.Stopping() {
			err = errStopping
		}
		if p.replacing {
			err = nil
		} else if !p.dialing {
			err = errors.Join(err, p.startDial())
		}
		if err != nil {
			p.mu.Unlock()
			return nil, dberr.Wrap(err, dberr.CannotConnectNow, "node %s cannot be reached", p.node)
		}
		changed := p.changed
		p.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, mux.CanceledError(ctx)
		}
	}
}

// currentSession returns the newest session that takes calls. The caller must hold mu.
func (p *peer) currentSession() *mux.Session {
	if l := p.newestLink(); l != nil {
		return l.session
	}
	return nil
}

// newestLink returns the newest link that takes calls. The caller must hold mu.
func (p *peer) newestLink() *link {
	for _, l := range slices.Backward(p.links) {
		if l.session.Err() == nil && !l.session.Leaving() {
			return l
		}
	}
	return nil
}

// startDial dials, unless the last attempt failed a moment ago. The caller must hold mu.
func (p *peer) startDial() error {
	if time.Now().Before(p.retry) {
		return nil // p.failed holds the error of the last dial
	}
	p.dialing = p.e.spawn(func() {
		ctx, cancel := context.WithTimeout(p.e.ctx, p.e.cfg.DialTimeout)
		defer cancel()
		err := p.e.dial(ctx, p.node)
		p.mu.Lock()
		defer p.mu.Unlock()
		p.dialing = false
		level := slog.LevelDebug
		if errors.Is(err, errOtherVersion) && !errors.Is(p.failed, errOtherVersion) {
			level = slog.LevelWarn // warn once, because this lasts until a binary is replaced
		}
		p.failed = err
		if err == nil {
			p.redials = 0
		} else {
			p.e.counters.dialsFailed.Add(1)
			p.e.cfg.Logger.Log(p.e.ctx, level, "dial failed", "node", p.node, "error", err)
			p.retry = time.Now().Add(backoff.Delay(p.redials, minBackoff, maxBackoff))
			p.redials++
		}
		p.wakeWaiters()
	})
	if !p.dialing {
		return errClosing
	}
	p.e.counters.dials.Add(1)
	return nil
}

// wakeWaiters wakes the goroutines that wait for a change. The caller must hold mu.
func (p *peer) wakeWaiters() {
	close(p.changed)
	p.changed = make(chan struct{})
}

// checkEpoch rejects a connection from an older boot epoch than the newest one seen.
func (p *peer) checkEpoch(epoch uint64) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.checkEpochLocked(epoch)
}

// checkEpochLocked rejects a connection if its boot epoch is stale or the endpoint is closing. The caller must
// hold mu.
func (p *peer) checkEpochLocked(epoch uint64) error {
	if epoch < p.epoch {
		return fmt.Errorf("stale boot epoch %d of node %s: epoch %d was already seen", epoch, p.node, p.epoch)
	}
	if p.e.ctx.Err() != nil {
		return errClosing
	}
	return nil
}

// beginGreeting records that a connection is about to become a link. The other process closes the older link as
// soon as it has the new one, which can be earlier than here. Calls then wait for the new link instead of failing.
func (p *peer) beginGreeting() (end func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.greeting++
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.greeting--; p.greeting == 0 {
			p.replacing = false
			p.wakeWaiters()
		}
	}
}

// addLink registers l as a link and calls start to create its session.
func (p *peer) addLink(l *link, start func()) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.checkEpochLocked(l.peer.Epoch); err != nil {
		return err
	}
	old := slices.Clone(p.links)
	restarted := l.peer.Epoch > p.epoch
	p.epoch = l.peer.Epoch
	start()
	p.links = append(p.links, l)
	p.heard = time.Now()
	p.failed, p.retry, p.redials = nil, time.Time{}, 0
	for _, o := range old {
		switch {
		case restarted:
			p.e.wg.Go(func() { o.session.Close(fmt.Errorf("node %s was restarted", p.node)) })
		case p.e.cfg.Node < p.node:
			o.session.GoAway()
		}
	}
	p.e.cfg.Logger.Info("connected", "node", p.node, "role", l.peer.Role, "epoch", l.peer.Epoch, "address", l.conn.RemoteAddr())
	p.wakeWaiters()
	return nil
}

func (p *peer) removeLink(l *link) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.links = slices.DeleteFunc(p.links, func(o *link) bool { return o == l })
	if len(p.links) == 0 {
		p.failed, p.replacing = l.session.Err(), p.greeting > 0 && !l.session.Stopping()
	}
	p.wakeWaiters()
}

// currentLinks returns the peer's current links.
func (p *peer) currentLinks() []*link {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.links)
}

// state reports whether there is a usable session, and how long the node has been unresponsive.
func (p *peer) state() (connected bool, silent time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.currentSession() != nil, p.unresponsiveFor(time.Now())
}

// resolveUDP resolves host:port. It prefers IPv4, which the socket can reach unless it is bound to
// an IPv6 address.
func resolveUDP(ctx context.Context, hostport string) (*net.UDPAddr, error) {
	host, port, err := net.SplitHostPort(hostport)
	if err != nil {
		return nil, err
	}
	n, err := net.DefaultResolver.LookupPort(ctx, "udp", port)
	if err != nil {
		return nil, err
	}
	ips, err := net.DefaultResolver.LookupIPAddr(ctx, host)
	if err != nil {
		return nil, err
	}
	if len(ips) == 0 {
		return nil, fmt.Errorf("%s has no address", host)
	}
	ip := ips[0]
	if i := slices.IndexFunc(ips, func(a net.IPAddr) bool { return a.IP.To4() != nil }); i >= 0 {
		ip = ips[i]
	}
	return &net.UDPAddr{IP: ip.IP, Zone: ip.Zone, Port: n}, nil
}
