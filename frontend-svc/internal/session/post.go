package session

import (
	"sync"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
)

// Bounds of notifications, in bytes.
const (
	maxHeld    = 64 << 20  // that wait for the outcome of a transaction
	maxInbox   = 32 << 20  // that wait for one session
	maxInboxes = 256 << 20 // for all of them; beyond it none may have more than smallInbox
	smallInbox = 256 << 10
)

const (
	// senderSilence is how long a gateway may be silent that owes an outcome. One that lives
	// writes every second.
	senderSilence = 5 * time.Second
	// senderMemory is for how long a gateway's letters are known when they come again.
	senderMemory = 24 * time.Hour
)

// post hands notifications to those who listen, in the order in which their transactions
// began to commit. See docs/internals/notifications.md.
type post struct {
	mu        sync.Mutex // guards all, and the inboxes
	listeners map[string]map[*backend]bool
	senders   map[uint64]*sender
	held      []*parcel // the first one is undecided
	heldBytes int
	inboxes   int64 // bytes in all of them
}

// sender is a gateway.
type sender struct {
	last      uint64             // of its letters
	undecided map[uint64]*parcel // also those that were given up: they may commit yet
	heard     time.Time
	timer     *time.Timer
}

// parcel is an announcement, whose Kind becomes the outcome.
type parcel = wire.Letter

func missed(why string) *dberr.Error {
	return dberr.New(dberr.AdminShutdown, "terminating connection because notifications may have been missed").
		WithDetail("%s", why).WithHint("Reconnect, run LISTEN again, and reread the data that may have changed.")
}

var (
	errInDoubt = missed("It is unknown whether a transaction that sent notifications has committed.")
	errCutOff  = missed("This frontend was unreachable for too long.")
	errBehind  = missed("Too many notifications were queued for this session.")
)

func (p *post) init() {
	p.listeners, p.senders = map[string]map[*backend]bool{}, map[uint64]*sender{}
}

// take reads a gateway's letters.
func (p *post) take(in *wire.Post) {
	p.mu.Lock()
	defer p.mu.Unlock()
	from := p.sender(in.Sender)
	for _, l := range in.Letters {
		if l.Number <= from.last {
			continue
		}
		from.last = l.Number
		switch of := from.undecided[l.Of]; {
		case l.Kind == wire.LetterAnnounced:
			from.undecided[l.Number] = &l
			p.hold(&l)
		case l.Kind == wire.LetterMissed:
			p.missedAll()
			from.giveUp()
			clear(from.undecided)
		case of != nil && of.Kind == wire.LetterAnnounced:
			of.Kind = l.Kind
		case of != nil: // for those who have come to listen since it was given up
			p.hold(&parcel{Kind: l.Kind, Notifications: of.Notifications})
		case l.Kind != wire.LetterAborted:
			p.missedAll()
		}
		delete(from.undecided, l.Of)
	}
	if from.heard = time.Now(); len(from.undecided) > 0 {
		from.timer.Reset(senderSilence)
	} else {
		from.timer.Stop()
	}
	p.release()
}

func (p *post) hold(l *parcel) { p.held, p.heldBytes = append(p.held, l), p.heldBytes+l.Size() }

// sender finds or makes what is known of a gateway.
func (p *post) sender(id uint64) *sender {
	if s := p.senders[id]; s != nil {
		return s
	}
	for id, s := range p.senders {
		if time.Since(s.heard) > senderMemory {
			delete(p.senders, id)
		}
	}
	s := &sender{undecided: map[uint64]*parcel{}}
	s.timer = time.AfterFunc(senderSilence, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if time.Since(s.heard) >= senderSilence {
			s.giveUp()
			p.release()
		}
	})
	p.senders[id] = s
	return s
}

// giveUp waits for no outcome that the gateway owes.
func (s *sender) giveUp() {
	for _, l := range s.undecided {
		l.Kind = wire.LetterInDoubt
	}
}

// release hands out the parcels that no undecided one is in front of. One that holds up too
// much counts as in doubt.
func (p *post) release() {
	for len(p.held) > 0 && (p.held[0].Kind != wire.LetterAnnounced || p.heldBytes > maxHeld) {
		l := p.held[0]
		p.held[0] = nil
		p.held, p.heldBytes = p.held[1:], p.heldBytes-l.Size()
		switch l.Kind {
		case wire.LetterAborted:
			continue
		case wire.LetterAnnounced:
			l.Kind = wire.LetterInDoubt
		}
		for _, n := range l.Notifications {
			for b := range p.listeners[n.Channel] {
				if l.Kind == wire.LetterCommitted {
					p.deliver(b, n)
				} else {
					b.end(errInDoubt)
				}
			}
		}
	}
}

func (p *post) deliver(b *backend, n Notification) {
	if b.ended.Load() != nil {
		return
	}
	b.inbox.waiting = append(b.inbox.waiting, n)
	p.inboxes += int64(n.Size())
	switch has := b.inbox.bytes.Add(int64(n.Size())); {
	case has > maxInbox, has > smallInbox && p.inboxes > maxInboxes:
		p.empty(b)
		b.end(errBehind)
	case len(b.inbox.waiting) == 1:
		b.client.Wake()
	}
}

// empty takes what is in an inbox.
func (p *post) empty(b *backend) []Notification {
	all := b.inbox.waiting
	b.inbox.waiting = nil
	p.inboxes -= b.inbox.bytes.Swap(0)
	return all
}

// missedAll ends all who listen.
func (p *post) missedAll() {
	for _, all := range p.listeners {
		for b := range all {
			b.end(errCutOff)
		}
	}
}
