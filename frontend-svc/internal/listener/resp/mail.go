package resp

import (
	"strconv"
	"sync"
	"sync/atomic"

	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/services/redis/keyspace"
)

const (
	// maxLag is the maximum size, in bytes, of the messages that a subscriber has not read yet.
	maxLag = 32 << 20
	// letterBytes is the memory charged per delivery, in addition to the message.
	letterBytes = 64
)

// mail tracks the memory of all inboxes of a listener. A shared message is counted once.
type mail struct {
	limit   int64
	bytes   atomic.Int64
	numbers atomic.Uint64
}

// parcel is a published message that all its subscribers share.
type parcel struct {
	keyspace.Message
	number  uint64 // sequence number; older messages have lower numbers
	letters atomic.Int64
}

// letter is a message queued for one client, with the subscription that matched it. For a channel
// subscription only the kind is set.
type letter struct {
	*parcel
	by keyspace.Topic
}

func (l letter) size() int64 {
	return int64(len(l.Channel) + len(l.Payload) + len(l.by.Name) + letterBytes)
}

// count accounts for a delivery of p that was added (n is 1) or removed (n is -1).
func (m *mail) count(p *parcel, n int64) {
	size := letterBytes
	if now := p.letters.Add(n); now == 0 || now == n {
		size += len(p.Channel) + len(p.Payload)
	}
	m.bytes.Add(n * int64(size))
}

// inbox holds the messages that are waiting to be written to a client.
type inbox struct {
	bytes atomic.Int64 // size of the queued messages; modified under mu

	mu      sync.Mutex // guards the fields below
	letters []letter
	opened  *parcel // the message that is being written
}

// post queues a message for the client, or disconnects the client if it lags too far behind. The
// hub calls it, and it never blocks.
func (c *conn) post(l letter) {
	in := &c.sub.inbox
	in.mu.Lock()
	defer in.mu.Unlock()
	switch {
	case c.Context().Err() != nil:
	case in.bytes.Load()+c.spool.bytes.Load() > maxLag:
		c.door.Logger.Info("disconnecting a subscriber that is not reading its messages", "remote", c.Remote)
		c.Cut()
	default:
		in.bytes.Add(l.size())
		c.door.hub.mail.count(l.parcel, 1)
		if in.letters = append(in.letters, l); len(in.letters) == 1 {
			c.Interrupt()
		}
	}
}

// state returns the number of queued messages and the sequence number of the oldest one, or 0 if
// there is none.
func (in *inbox) state() (letters int, oldest uint64) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.opened != nil {
		oldest = in.opened.number
	} else if len(in.letters) > 0 {
		oldest = in.letters[0].number
	}
	return len(in.letters), oldest
}

// open dequeues the first message. Its memory stays charged until close is called.
func (in *inbox) open() (l letter, ok bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if len(in.letters) == 0 {
		return l, false
	}
	l, in.letters[0] = in.letters[0], l
	if in.letters = in.letters[1:]; len(in.letters) == 0 {
		in.letters = nil
	}
	in.opened = l.parcel
	in.bytes.Add(-l.size())
	return l, true
}

// close releases the message that open returned. If all is set, it also discards the queued
// messages.
func (in *inbox) close(m *mail, all bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.opened != nil {
		m.count(in.opened, -1)
	}
	if in.opened = nil; all {
		for _, l := range in.letters {
			m.count(l.parcel, -1)
		}
		in.letters = nil
		in.bytes.Store(0)
	}
}

// trimMail disconnects the clients with the oldest undelivered messages until the inboxes are
// within their memory limit.
func (d *door) trimMail() {
	for m := &d.hub.mail; m.bytes.Load() > m.limit; {
		var out *conn
		var first uint64
		d.mu.Lock()
		for c := range d.clients {
			if _, n := c.sub.inbox.state(); n > 0 && (out == nil || n < first) {
				out, first = c, n
			}
		}
		d.mu.Unlock()
		if out == nil {
			return
		}
		d.Logger.Info("disconnecting a subscriber because the memory for messages is exhausted", "remote", out.Remote)
		out.Cut()
		out.sub.inbox.close(m, true)
	}
}

// payload is like Bulk for a payload that other subscribers share. A large payload is copied to the
// spool only while spool memory is plentiful. Otherwise it is written as fast as the client reads.
func (c *conn) payload(b []byte) {
	if len(b) < keptBuffer {
		c.w.Bulk(b)
		return
	}
	c.w.Buf = append(strconv.AppendInt(append(c.w.Buf, '$'), int64(len(b)), 10), "\r\n"...)
	all := &c.door.spools
	for c.flush(); len(b) > 0 && c.over == nil; b = b[min(len(b), chunk):] {
		if c.Context().Err() != nil || all.bytes.Load() > all.limit/2 && !c.spool.await(c.Context(), 0) {
			break
		}
		c.write(b[:min(len(b), chunk)])
	}
	if len(b) > 0 {
		c.over, c.muted, c.skips = listener.ErrQuiet, true, 0 // the client would mistake further output for the rest of the payload
		return
	}
	c.w.Buf = append(c.w.Buf, "\r\n"...)
}
