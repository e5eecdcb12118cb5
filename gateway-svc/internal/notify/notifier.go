// Package notify sends the notifications of a gateway's transactions to all frontends. It announces
// them before the commit, and sends the outcome afterwards. The frontends track which sessions
// listen. See docs/internals/notifications.md.
//
// A Notifier is safe for concurrent use, and is idle while there are no notifications.
package notify

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
)

const (
	// responseTimeout is how long a frontend may take to respond, and retryDelay is the pause after a
	// failed request.
	responseTimeout, retryDelay = 3 * time.Second, 100 * time.Millisecond
	// heartbeatInterval is the interval of the heartbeats that a gateway sends to frontends while an outcome is
	// pending.
	heartbeatInterval = time.Second
	// postBytes is the size at which no more messages are added to a request.
	postBytes = 1 << 20
	// maxBacklog limits the bytes that are queued for an unresponsive frontend.
	maxBacklog = 2 * MaxBytes
)

// Notifier sends the notification messages of one gateway.
type Notifier struct {
	id        uint64
	frontends func() []rpcclient.Peer
	log       *slog.Logger
	ctx       context.Context
	stop      context.CancelFunc

	mu        sync.Mutex // guards the fields below, and the routes
	last      uint64     // number of the last message
	undecided int
	routes    map[address]*route
	progress  chan struct{} // closed and replaced whenever a route completes a request
}

type address struct {
	node  string
	epoch uint64
}

// route is the message queue for one frontend. It exists only while there is something to send.
type route struct {
	messages     []wire.NotifyMessage // messages that the frontend has not acknowledged
	bytes        int
	unresponsive bool // the last request failed, so senders do not wait for this frontend
	more         chan struct{}
}

// New returns a Notifier that sends to the given frontends.
func New(frontends func() []rpcclient.Peer, log *slog.Logger) *Notifier {
	o := &Notifier{log: log, id: rand.Uint64(), frontends: frontends, routes: map[address]*route{}, progress: make(chan struct{})}
	o.ctx, o.stop = context.WithCancel(context.Background())
	return o
}

// Stop abandons the messages that frontends have not acknowledged.
func (o *Notifier) Stop() { o.stop() }

// Waiting returns the size of the unacknowledged messages, in bytes.
func (o *Notifier) Waiting() (n int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, r := range o.routes {
		n += int64(r.bytes)
	}
	return n
}

// Announce sends the notifications of a transaction that is about to commit. The caller must then
// call decide with the commit's error. Both return when all reachable frontends have received the
// message.
func (o *Notifier) Announce(all []wire.Notification) (decide func(error)) {
	number := o.broadcastMessage(wire.NotifyMessage{Notifications: all}, +1)
	return func(err error) {
		outcome := wire.NotifyAborted
		switch _, typed := dberr.As(err); {
		case err == nil:
			outcome = wire.NotifyCommitted
		case typed && dberr.CodeOf(err).Safety() == dberr.Unknown:
			outcome = wire.NotifyInDoubt
		}
		o.broadcastMessage(wire.NotifyMessage{Kind: outcome, Of: number}, -1)
	}
}

// broadcastMessage queues a message for all frontends, waits until the reachable ones have received it, and
// returns its number.
func (o *Notifier) broadcastMessage(l wire.NotifyMessage, undecided int) uint64 {
	frontends, size := o.frontends(), l.Size()
	o.mu.Lock()
	defer o.mu.Unlock()
	o.last++
	o.undecided += undecided
	l.Number = o.last
	for _, f := range frontends {
		to := address{f.Node, f.Epoch}
		if o.routes[to] == nil {
			o.routes[to] = &route{more: make(chan struct{}, 1)}
			go o.runRoute(to, rpcclient.NewFrontend(f.Conn), o.routes[to])
		}
		o.routes[to].add(l, size)
	}
	for o.inFlight(l.Number) {
		progress := o.progress
		o.mu.Unlock()
		<-progress
		o.mu.Lock()
	}
	return l.Number
}

func (o *Notifier) inFlight(number uint64) bool {
	for _, r := range o.routes {
		if !r.unresponsive && len(r.messages) > 0 && r.messages[0].Number <= number {
			return true
		}
	}
	return false
}

// runRoute delivers a route's messages until no more are expected or the frontend is gone.
func (o *Notifier) runRoute(to address, f rpcclient.Frontend, r *route) {
	for {
		o.mu.Lock()
		letters := r.nextMessages()
		o.mu.Unlock()
		err := o.sendToFrontend(f, letters)
		if panics.Is(err) && len(letters) > 0 {
			// The same messages would panic again, so the frontend only learns that it missed them.
			err = o.sendToFrontend(f, []wire.NotifyMessage{{Number: letters[len(letters)-1].Number, Kind: wire.NotifyMissed}})
		}
		if !o.recordResult(to, r, letters, err) {
			return
		}
		more, pause := r.more, heartbeatInterval
		if err != nil {
			more, pause = nil, retryDelay
		}
		select {
		case <-more:
		case <-time.After(pause):
		case <-o.ctx.Done():
		}
	}
}

// sendToFrontend sends messages to a frontend. It returns a panic as an error.
func (o *Notifier) sendToFrontend(f rpcclient.Frontend, letters []wire.NotifyMessage) error {
	ctx, cancel := context.WithTimeout(o.ctx, responseTimeout)
	defer cancel()
	err := panics.Catch(func() error { return f.Post(ctx, &wire.NotifyBatch{Sender: o.id, Messages: letters}) })
	panics.Log(o.log, "the delivery of notifications", err)
	return err
}

// recordResult records the result of a request, and reports whether the route is still needed.
func (o *Notifier) recordResult(to address, r *route, letters []wire.NotifyMessage, err error) bool {
	gone := o.ctx.Err() != nil ||
		err != nil && !slices.ContainsFunc(o.frontends(), func(f rpcclient.Peer) bool { return to == address{f.Node, f.Epoch} })
	o.mu.Lock()
	defer o.mu.Unlock()
	if r.unresponsive = err != nil; !r.unresponsive && len(letters) > 0 {
		r.acknowledge(letters[len(letters)-1].Number)
	}
	close(o.progress)
	o.progress = make(chan struct{})
	if gone || len(r.messages) == 0 && o.undecided == 0 {
		delete(o.routes, to)
		return false
	}
	return true
}

func (r *route) add(l wire.NotifyMessage, size int) {
	if r.unresponsive && r.bytes+size > maxBacklog {
		missed := wire.NotifyMessage{Number: l.Number - 1, Kind: wire.NotifyMissed}
		r.messages, r.bytes = []wire.NotifyMessage{missed}, missed.Size()
	}
	r.messages, r.bytes = append(r.messages, l), r.bytes+size
	r.wake()
}

func (r *route) wake() {
	select {
	case r.more <- struct{}{}:
	default:
	}
}

// nextMessages returns the messages for the next request.
func (r *route) nextMessages() []wire.NotifyMessage {
	select {
	case <-r.more:
	default:
	}
	n := 0
	for size := 0; n < len(r.messages) && size < postBytes; n++ {
		size += r.messages[n].Size()
	}
	return r.messages[:n]
}

// acknowledge removes the acknowledged messages, up to the given number.
func (r *route) acknowledge(number uint64) {
	for len(r.messages) > 0 && r.messages[0].Number <= number {
		r.messages, r.bytes = r.messages[1:], r.bytes-r.messages[0].Size()
	}
	if len(r.messages) > 0 {
		r.wake()
	}
}
