// Package memnet connects the simulated processes of a test with in-memory calls. Messages can be
// delayed, dropped or blocked by a partition, independently in each direction. Only tests import
// it.
//
// As on a real network, a call whose message is lost gets no response until the caller times out.
// If only the response is lost, the call has been executed. The package also works in virtual time
// (testing/synctest).
package memnet

import (
	"bytes"
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
)

// Handler serves the calls that one process receives.
type Handler func(ctx context.Context, peer string, m wire.Method, body []byte, part func([]byte) error) ([]byte, error)

// Leg is one message: a request, a response, or one part of a streamed response.
type Leg struct {
	From, To string
	Method   wire.Method
	Answer   bool
	Size     int
}

// Net is a simulated network. It is safe for concurrent use.
type Net struct {
	mu       sync.Mutex
	rng      *rand.Rand            // guarded by mu
	handlers map[string]Handler    // guarded by mu
	cut      map[[2]string]bool    // guarded by mu; keyed by {from, to}
	loss     float64               // guarded by mu
	min, max time.Duration         // guarded by mu
	hook     func(Leg) (lost bool) // guarded by mu
	refuse   bool                  // guarded by mu
	life     map[string]int        // guarded by mu; counts each process's starts and stops
	calls    map[wire.Method]int   // guarded by mu
}

// New returns a network without faults. The seed determines message loss and delays once faults are
// enabled.
func New(seed uint64) *Net {
	return &Net{
		rng: rand.New(rand.NewPCG(seed, 3)), handlers: map[string]Handler{}, cut: map[[2]string]bool{}, life: map[string]int{},
		calls: map[wire.Method]int{},
	}
}

// Serve attaches a process to the network. A nil handler detaches it, which simulates a crash.
func (n *Net) Serve(node string, h Handler) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.life[node]++
	if h == nil {
		delete(n.handlers, node)
		return
	}
	n.handlers[node] = h
}

// Cut drops all messages in one direction between two processes.
func (n *Net) Cut(from, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut[[2]string{from, to}] = true
}

// Isolate partitions a process from the others, in both directions.
func (n *Net) Isolate(node string, others ...string) {
	for _, o := range others {
		if o != node {
			n.Cut(node, o)
			n.Cut(o, node)
		}
	}
}

// Heal removes all partitions.
func (n *Net) Heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.cut)
}

// Reaches reports whether messages can currently be delivered from one process to the other.
func (n *Net) Reaches(from, to string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.handlers[from] != nil && n.handlers[to] != nil && !n.cut[[2]string{from, to}]
}

// The heartbeat interval and timeout, matching those of package transport.
const (
	heartbeatInterval = 100 * time.Millisecond
	heartbeatTimeout  = 500 * time.Millisecond
)

// Beats simulates heartbeats for node until ctx is done. When another process becomes unresponsive,
// Beats calls tell with the time of its last heartbeat. When that process recovers, Beats calls
// tell with the zero time.
func (n *Net) Beats(ctx context.Context, node string, tell func(other string, since time.Time)) {
	heard, silent := map[string]time.Time{}, map[string]bool{}
	for tick := time.NewTicker(heartbeatInterval); ; {
		select {
		case <-tick.C:
		case <-ctx.Done():
			tick.Stop()
			return
		}
		n.mu.Lock()
		others := slices.Sorted(maps.Keys(n.life))
		n.mu.Unlock()
		for _, o := range others {
			if o == node {
				continue
			}
			switch now := time.Now(); {
			case n.Reaches(o, node) || heard[o].IsZero():
				heard[o] = now
				if silent[o] {
					silent[o] = false
					tell(o, time.Time{})
				}
			case now.Sub(heard[o]) >= heartbeatTimeout && !silent[o]:
				silent[o] = true
				tell(o, heard[o])
			}
		}
	}
}

// Faults delays each message by between min and max, and drops it with probability loss.
func (n *Net) Faults(loss float64, min, max time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.loss, n.min, n.max = loss, min, max
}

// Refuse sets whether a call whose message is lost fails immediately instead of timing out.
func (n *Net) Refuse(at bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.refuse = at
}

// Hook registers f to be called for every message. f may block, and it reports whether to drop the
// message.
func (n *Net) Hook(f func(Leg) (lost bool)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.hook = f
}

// Calls returns the number of calls of a method that were delivered.
func (n *Net) Calls(m wire.Method) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.calls[m]
}

// From returns the network as seen by the named process.
func (n *Net) From(node string) *Node { return &Node{n, node} }

// Node is one process's view of the network. It provides connections to the other processes.
type Node struct {
	net  *Net
	name string
}

// Conn returns the connection to a process.
func (o *Node) Conn(to string) rpcclient.Conn { return &conn{o.net, o.name, to} }

type conn struct {
	net      *Net
	from, to string
}

var _ rpcclient.Conn = (*conn)(nil)

// transmit transmits one message and reports whether it arrived.
func (n *Net) transmit(ctx context.Context, l Leg) bool {
	n.mu.Lock()
	hook := n.hook
	delay := n.min
	if n.max > n.min {
		delay += time.Duration(n.rng.Int64N(int64(n.max - n.min)))
	}
	lost := n.rng.Float64() < n.loss
	n.mu.Unlock()
	if hook != nil && hook(l) {
		lost = true
	}
	if delay > 0 {
		t := time.NewTimer(delay)
		defer t.Stop()
		select {
		case <-t.C:
		case <-ctx.Done():
			return false
		}
	}
	return !lost && n.Reaches(l.From, l.To)
}

type answer struct {
	body []byte
	err  error
}

// Call implements rpcclient.Conn.
func (c *conn) Call(ctx context.Context, m wire.Method, body []byte, part func([]byte) error) ([]byte, error) {
	if err := wire.CheckSize(body, wire.MaxMessage); err != nil {
		return nil, err
	}
	c.net.mu.Lock()
	refuse := c.net.refuse
	c.net.mu.Unlock()
	if !c.net.transmit(ctx, Leg{c.from, c.to, m, false, len(body)}) {
		return nil, failLostCall(ctx, refuse)
	}
	c.net.mu.Lock()
	h, life := c.net.handlers[c.to], c.net.life[c.from]+c.net.life[c.to]
	c.net.calls[m]++
	c.net.mu.Unlock()
	if h == nil {
		return nil, failLostCall(ctx, refuse)
	}
	serve, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer context.AfterFunc(ctx, cancel)()
	defer cancel()
	parts, credits, done := make(chan []byte), make(chan error), make(chan answer, 1)
	go func() {
		b, err := h(serve, c.from, m, bytes.Clone(body), func(p []byte) error {
			if !c.net.transmit(serve, Leg{c.to, c.from, m, true, len(p)}) {
				return failLostCall(serve, refuse)
			}
			select {
			case parts <- bytes.Clone(p):
				return <-credits
			case <-serve.Done():
				return serve.Err()
			}
		})
		if !c.net.transmit(serve, Leg{c.to, c.from, m, true, len(b)}) || !c.net.notRestarted(c.from, c.to, life) {
			if !refuse {
				return
			}
			b, err = nil, errLost
		}
		done <- answer{bytes.Clone(b), err}
	}()
	for {
		select {
		case p := <-parts:
			var err error
			if part != nil { // otherwise the caller ignores parts
				err = part(p)
			}
			credits <- err
		case a := <-done:
			if a.err != nil {
				return nil, rpcclient.DecodeError(rpcclient.AppendError(nil, a.err))
			}
			return a.body, nil
		case <-ctx.Done():
			return nil, failLostCall(ctx, false)
		}
	}
}

// notRestarted reports whether neither process has started or stopped since life was computed.
func (n *Net) notRestarted(from, to string, life int) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.life[from]+n.life[to] == life
}

var errLost = dberr.New(dberr.ConnectionFailure, "the simulated network dropped the message")

func failLostCall(ctx context.Context, refuse bool) error {
	if refuse {
		return errLost
	}
	<-ctx.Done()
	return dberr.Wrap(context.Cause(ctx), dberr.ConnectionFailure, "no answer")
}
