package resp

import (
	"strconv"
	"sync"
	"sync/atomic"

	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/services/redis/keyspace"
)

const (
	// maxLag is how many bytes of messages a client may have yet to take.
	maxLag = 32 << 20
	// letterBytes is what a letter counts beside its message.
	letterBytes = 64
)

// mail is the sum of a door's inboxes, in which a message counts once.
type mail struct {
	limit   int64
	bytes   atomic.Int64
	numbers atomic.Uint64
}

// parcel is a message that its subscribers share.
type parcel struct {
	keyspace.Message
	number  uint64 // older ones have lower ones
	letters atomic.Int64
}

// letter is a message, and why a client gets it; of a channel only the kind is set.
type letter struct {
	*parcel
	by keyspace.Topic
}

func (l letter) size() int64 {
	return int64(len(l.Channel) + len(l.Payload) + len(l.by.Name) + letterBytes)
}

// count notes that there is a letter more (1), or less (-1).
func (m *mail) count(p *parcel, n int64) {
	size := letterBytes
	if now := p.letters.Add(n); now == 0 || now == n {
		size += len(p.Channel) + len(p.Payload)
	}
	m.bytes.Add(n * int64(size))
}

// inbox has what has come for a client.
type inbox struct {
	bytes atomic.Int64 // of letters; changed under mu

	mu      sync.Mutex // guards what follows
	letters []letter
	opened  *parcel // is being written
}

// post is called by the hub, and never waits.
func (c *conn) post(l letter) {
	in := &c.sub.inbox
	in.mu.Lock()
	defer in.mu.Unlock()
	switch {
	case c.Context().Err() != nil:
	case in.bytes.Load()+c.spool.bytes.Load() > maxLag:
		c.door.Logger.Info("a subscriber is cut off: it does not take its messages", "remote", c.Remote)
		c.Cut()
	default:
		in.bytes.Add(l.size())
		c.door.hub.mail.count(l.parcel, 1)
		if in.letters = append(in.letters, l); len(in.letters) == 1 {
			c.Interrupt()
		}
	}
}

// state returns how many letters wait, and the number of the oldest message; 0 if there is none.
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

// open takes the first letter, which counts until close.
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

// close gives up the letter that is open, and with all the others too.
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

// trimMail cuts off those with the oldest messages while the inboxes have too much.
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
		d.Logger.Info("a subscriber is cut off: the memory for messages is used up", "remote", out.Remote)
		out.Cut()
		out.sub.inbox.close(m, true)
	}
}

// payload is Bulk for what others are sent as well. A long one is copied only as far as the spools have
// room to spare; beyond that it goes at the client's pace.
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
		c.over, c.muted, c.skips = listener.ErrQuiet, true, 0 // an error or a reply would be taken for the rest of it
		return
	}
	c.w.Buf = append(c.w.Buf, "\r\n"...)
}
