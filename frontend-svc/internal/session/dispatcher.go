package session

import (
	"sync"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
)

// These constants limit the memory for notifications, in bytes.
const (
	maxHeld    = 64 << 20  // waiting for the outcome of a transaction
	maxInbox   = 32 << 20  // pending for one session
	maxInboxes = 256 << 20 // pending for all sessions; above it, each is limited to smallInbox
	smallInbox = 256 << 10
)

const (
	// senderTimeout is how long the frontend waits for a message from a gateway that owes it an
	// outcome. A live gateway sends one every second.
	senderTimeout = 5 * time.Second
	// senderMemory is how long the frontend remembers a gateway, so that it can recognize duplicate
	// messages.
	senderMemory = 24 * time.Hour
)

// dispatcher delivers notifications to listening sessions, in the order in which their transactions began
// to commit. A gateway announces the notifications before the commit and sends the outcome
// afterwards. Announcements are queued until their outcome and all earlier outcomes are known. See
// docs/internals/notifications.md.
type dispatcher struct {
	mu        sync.Mutex // guards all fields and the sessions' inboxes
	listeners map[string]map[*backend]bool
	senders   map[uint64]*sender
	held      []*announcement // queued announcements; the first has no outcome yet
	heldBytes int
	inboxes   int64 // total bytes in all inboxes
}

// sender is the frontend's state for one gateway that sends notifications.
type sender struct {
	last        uint64                   // number of the last message received
	undecided   map[uint64]*announcement // includes those marked as in doubt, which may still commit
	lastContact time.Time
	timer       *time.Timer
}

// announcement is a message that announces notifications. Its Kind is overwritten with the outcome when
// that arrives.
type announcement = wire.NotifyMessage

func errMissed(why string) *dberr.Error {
	return dberr.New(dberr.AdminShutdown, "terminating connection because notifications may have been missed").
		WithDetail("%s", why).WithHint("Reconnect, run LISTEN again, and reread the data that may have changed.")
}

var (
	errInDoubt     = errMissed("It is unknown whether a transaction that sent notifications has committed.")
	errUnreachable = errMissed("This frontend was unreachable for too long.")
	errInboxFull   = errMissed("Too many notifications were queued for this session.")
)

func (p *dispatcher) init() {
	p.listeners, p.senders = map[string]map[*backend]bool{}, map[uint64]*sender{}
}

// receive processes the messages from a gateway.
func (p *dispatcher) receive(in *wire.NotifyBatch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	from := p.senderFor(in.Sender)
	for _, l := range in.Messages {
		if l.Number <= from.last {
			continue
		}
		from.last = l.Number
		switch of := from.undecided[l.Of]; {
		case l.Kind == wire.NotifyAnnounced:
			from.undecided[l.Number] = &l
			p.enqueue(&l)
		case l.Kind == wire.NotifyMissed:
			p.terminateListeners()
			from.markInDoubt()
			clear(from.undecided)
		case of != nil && of.Kind == wire.NotifyAnnounced:
			of.Kind = l.Kind
		case of != nil: // a late outcome, for sessions that began to listen after it was marked as in doubt
			p.enqueue(&announcement{Kind: l.Kind, Notifications: of.Notifications})
		case l.Kind != wire.NotifyAborted:
			p.terminateListeners()
		}
		delete(from.undecided, l.Of)
	}
	if from.lastContact = time.Now(); len(from.undecided) > 0 {
		from.timer.Reset(senderTimeout)
	} else {
		from.timer.Stop()
	}
	p.deliverDecided()
}

func (p *dispatcher) enqueue(l *announcement) {
	p.held, p.heldBytes = append(p.held, l), p.heldBytes+l.Size()
}

// senderFor returns the state for a gateway, and creates it if necessary.
func (p *dispatcher) senderFor(id uint64) *sender {
	if s := p.senders[id]; s != nil {
		return s
	}
	for id, s := range p.senders {
		if time.Since(s.lastContact) > senderMemory {
			delete(p.senders, id)
		}
	}
	s := &sender{undecided: map[uint64]*announcement{}}
	s.timer = time.AfterFunc(senderTimeout, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if time.Since(s.lastContact) >= senderTimeout {
			s.markInDoubt()
			p.deliverDecided()
		}
	})
	p.senders[id] = s
	return s
}

// markInDoubt stops waiting for the outcomes that the gateway owes, and marks them as in doubt.
func (s *sender) markInDoubt() {
	for _, l := range s.undecided {
		l.Kind = wire.NotifyInDoubt
	}
}

// deliverDecided delivers the announcements at the head of the queue whose outcome is known. If the queue
// exceeds maxHeld, it treats the undecided announcement at the head as in doubt.
func (p *dispatcher) deliverDecided() {
	for len(p.held) > 0 && (p.held[0].Kind != wire.NotifyAnnounced || p.heldBytes > maxHeld) {
		l := p.held[0]
		p.held[0] = nil
		p.held, p.heldBytes = p.held[1:], p.heldBytes-l.Size()
		switch l.Kind {
		case wire.NotifyAborted:
			continue
		case wire.NotifyAnnounced:
			l.Kind = wire.NotifyInDoubt
		}
		for _, n := range l.Notifications {
			for b := range p.listeners[n.Channel] {
				if l.Kind == wire.NotifyCommitted {
					p.deliver(b, n)
				} else {
					b.terminate(errInDoubt)
				}
			}
		}
	}
}

func (p *dispatcher) deliver(b *backend, n Notification) {
	if b.ended.Load() != nil {
		return
	}
	b.inbox.waiting = append(b.inbox.waiting, n)
	p.inboxes += int64(n.Size())
	switch has := b.inbox.bytes.Add(int64(n.Size())); {
	case has > maxInbox, has > smallInbox && p.inboxes > maxInboxes:
		p.drainInbox(b)
		b.terminate(errInboxFull)
	case len(b.inbox.waiting) == 1:
		b.client.Wake()
	}
}

// drainInbox removes and returns the contents of an inbox.
func (p *dispatcher) drainInbox(b *backend) []Notification {
	all := b.inbox.waiting
	b.inbox.waiting = nil
	p.inboxes -= b.inbox.bytes.Swap(0)
	return all
}

// terminateListeners terminates all listening sessions, because they may have missed notifications.
func (p *dispatcher) terminateListeners() {
	for _, all := range p.listeners {
		for b := range all {
			b.terminate(errUnreachable)
		}
	}
}
