package notify

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
)

// MaxBytes bounds the notifications of a transaction.
const MaxBytes = 16 << 20

// PostgreSQL's bounds, in bytes.
const maxChannel, maxPayload = 63, 7999

// Pending are notifications that wait for a commit, each once. Nil has none.
type Pending struct {
	all   []wire.Notification
	has   map[wire.Notification]bool
	bytes int
}

// All returns them in their order.
func (p *Pending) All() []wire.Notification {
	if p == nil {
		return nil
	}
	return p.all
}

// With adds those that are new, and returns p or what takes the place of nil.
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
				WithHint("Those of one transaction may have %d bytes.", MaxBytes)
		default:
			p.all, p.has[n], p.bytes = append(p.all, n), true, p.bytes+n.Size()
		}
	}
	return p, nil
}

// Keep takes back all but the first n.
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
