package notify

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
)

// MaxBytes limits the total size of a transaction's notifications.
const MaxBytes = 16 << 20

// These are PostgreSQL's limits, in bytes.
const maxChannel, maxPayload = 63, 7999

// Pending is the deduplicated list of notifications that wait for a commit. A nil Pending is empty.
type Pending struct {
	all   []wire.Notification
	has   map[wire.Notification]bool
	bytes int
}

// All returns the notifications in order.
func (p *Pending) All() []wire.Notification {
	if p == nil {
		return nil
	}
	return p.all
}

// With adds the notifications that are not duplicates. It returns p, or a new Pending if p is nil.
func (p *Pending) With(more ...wire.Notification) (*Pending, error) {
	if p == nil {
		p = &Pending{has: map[wire.Notification]bool{}}
	}
	for _, n := range more {
		switch {
		case n.Channel == "":
			return p, dberr.New(dberr.InvalidParameterValue, "channel name cannot be empty")
		case len(n.Channel) > maxChannel:
			return p, dberr.New(dberr.InvalidParameterValue, "channel name too long")
		case len(n.Payload) > maxPayload:
			return p, dberr.New(dberr.InvalidParameterValue, "payload string too long")
		case p.has[n]:
		case p.bytes+n.Size() > MaxBytes:
			return p, dberr.New(dberr.ProgramLimitExceeded, "too many notifications in the NOTIFY queue").
				WithHint("The notifications of one transaction are limited to %d bytes.", MaxBytes)
		default:
			p.all, p.has[n], p.bytes = append(p.all, n), true, p.bytes+n.Size()
		}
	}
	return p, nil
}

// Keep discards all notifications except the first n.
func (p *Pending) Keep(n int) {
	if p == nil {
		return
	}
	for _, gone := range p.all[n:] {
		delete(p.has, gone)
		p.bytes -= gone.Size()
	}
	p.all = p.all[:n]
}
