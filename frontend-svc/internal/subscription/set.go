package subscription

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
)

// maxPerSession limits the subscriptions in a Set.
const maxPerSession = 100

// progressInterval is how often a subscription whose filter skips all events reports its position. A
// client that resumed at an older position could find that the log has been trimmed.
const progressInterval = time.Minute

// Mode says how a subscription delivers its events.
type Mode uint8

// These are the modes of delivery.
const (
	// Continuous sends batches as fast as the connection takes them.
	Continuous Mode = iota
	// Acknowledged waits for Ack after each batch that has events.
	Acknowledged
	// Notifying is Continuous for a client that receives each event as a notification.
	Notifying
)

// Set holds the subscriptions of one session.
type Set struct {
	wake    func()
	last    int // the number of the newest subscription
	running map[int]*subscription

	mu      sync.Mutex
	pending []*Delivery // guarded by mu; at most one per subscription
}

// subscription is a reader that runs in its own goroutine.
type subscription struct {
	id     int
	mode   Mode
	reader *Reader
	cancel context.CancelFunc
	resume chan struct{} // lets the goroutine read the next batch
	exited chan struct{}
	// unacknowledged is set while the goroutine waits for Ack. Until then the Set can use reader.
	unacknowledged bool
}

// Delivery is a message for the client. It has either a batch, or the error that has ended the subscription.
type Delivery struct {
	Subscription int
	Mode         Mode
	Batch        *Batch
	Err          error
}

// NewSet returns an empty Set. It calls wake from other goroutines when Deliver has something to send.
func NewSet(wake func()) *Set { return &Set{wake: wake, running: map[int]*subscription{}} }

// Len returns the number of subscriptions. A nil Set has none.
func (s *Set) Len() int {
	if s == nil {
		return 0
	}
	return len(s.running)
}

// Add starts a subscription and returns its number. It reads the first batch itself, so that an invalid
// source is reported to the caller and the starting position is fixed. The Set closes r, even if Add fails.
func (s *Set) Add(ctx context.Context, r *Reader, mode Mode) (int, error) {
	if len(s.running) >= maxPerSession {
		r.Close()
		r.hub.refused.Add(1)
		return 0, dberr.New(dberr.ConfigurationLimitExceeded, "too many subscriptions in one session").
			WithHint("The limit is %d per session.", maxPerSession)
	}
	if r.source.Group != "" {
		mode = Acknowledged
		r.detach() // leases belong to a session ID
	}
	first, err := r.Read(ctx)
	if err != nil {
		r.Close()
		return 0, err
	}
	r.detach() // only now, so that the client can cancel the first read
	s.last++
	sub := &subscription{id: s.last, mode: mode, reader: r, resume: make(chan struct{}, 1), exited: make(chan struct{})}
	ctx, sub.cancel = context.WithCancel(context.Background())
	s.running[sub.id] = sub
	go func() {
		defer close(sub.exited)
		err := panics.Catch(func() error { return s.follow(ctx, sub, first) })
		if ctx.Err() == nil {
			s.post(&Delivery{Subscription: sub.id, Mode: mode, Err: err})
		}
	}()
	return sub.id, nil
}

// follow delivers b and all later batches, until ctx ends or a read fails.
func (s *Set) follow(ctx context.Context, sub *subscription, b *Batch) (err error) {
	var sent struct {
		at       time.Time
		position string
		caughtUp bool
	}
	for err == nil {
		if len(b.Events) > 0 || b.CaughtUp && !sent.caughtUp || b.Position != sent.position && time.Since(sent.at) >= progressInterval {
			sent.at, sent.position, sent.caughtUp = time.Now(), b.Position, b.CaughtUp
			s.post(&Delivery{Subscription: sub.id, Mode: sub.mode, Batch: b})
			select {
			case <-sub.resume:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		waiting, cancel := ctx, func() {}
		if b.Position != sent.position { // The client must learn the position even if no further change arrives.
			waiting, cancel = context.WithDeadline(ctx, sent.at.Add(progressInterval))
		}
		_ = sub.reader.Wait(waiting) // It fails only because the context has ended.
		cancel()
		if err = ctx.Err(); err == nil {
			b, err = sub.reader.Read(ctx)
		}
	}
	return err
}

func (s *Set) post(d *Delivery) {
	s.mu.Lock()
	s.pending = append(s.pending, d)
	first := len(s.pending) == 1
	s.mu.Unlock()
	if first {
		s.wake()
	}
}

// Deliver passes the waiting messages to send, which must not retain them. If send fails, the caller must
// close the Set.
func (s *Set) Deliver(send func(*Delivery) error) error {
	s.mu.Lock()
	pending := s.pending
	s.pending = nil
	s.mu.Unlock()
	for _, d := range pending {
		sub := s.running[d.Subscription]
		switch err := send(d); {
		case err != nil:
			return err
		case d.Err != nil:
			s.Remove(sub.id)
		case sub.mode == Acknowledged && len(d.Batch.Events) > 0:
			sub.reader.freeBatch()
			sub.unacknowledged = true
		default:
			sub.resume <- struct{}{}
		}
	}
	return nil
}

// Ack acknowledges the last batch of a subscription, and commits the offsets of its consumer group if it
// has one. If that commit fails, the subscription continues at the group's offsets.
func (s *Set) Ack(ctx context.Context, id int) error {
	if s == nil || s.running[id] == nil {
		return dberr.New(dberr.UndefinedObject, "subscription %d does not exist", id)
	}
	sub := s.running[id]
	if !sub.unacknowledged {
		return dberr.New(dberr.ObjectNotInPrerequisiteState, "subscription %d has no batch to acknowledge", id)
	}
	defer func() {
		sub.unacknowledged = false
		sub.resume <- struct{}{}
	}()
	if sub.reader.source.Group == "" {
		return nil
	}
	return sub.reader.commit(ctx)
}

// Remove ends a subscription. It does nothing if there is none with that number.
func (s *Set) Remove(id int) {
	sub := s.running[id]
	if sub == nil {
		return
	}
	delete(s.running, id)
	sub.stop()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pending = slices.DeleteFunc(s.pending, func(d *Delivery) bool { return d.Subscription == id })
}

// Unlisten ends the Notifying subscription with the given channel, or all of them if channel is "*".
func (s *Set) Unlisten(channel string) {
	for id, sub := range s.running {
		if sub.mode == Notifying && (channel == "*" || channel == Channel(id)) {
			s.Remove(id)
		}
	}
}

// Clear ends all subscriptions.
func (s *Set) Clear() {
	var stopping panics.WaitGroup // each may have to wait for a gateway
	for _, sub := range s.running {
		stopping.Go(sub.stop)
	}
	stopping.Wait()
	clear(s.running)
	s.pending = nil // no goroutine is left that could post
}

func (sub *subscription) stop() {
	sub.cancel()
	<-sub.exited
	sub.reader.Close()
}

// Channel returns the channel on which a Notifying subscription delivers its events.
func Channel(id int) string { return "nodedb_live_" + strconv.Itoa(id) }
