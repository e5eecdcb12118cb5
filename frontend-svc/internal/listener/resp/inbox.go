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
	// deliveryOverhead is the memory charged per delivery, in addition to the message.
	deliveryOverhead = 64
)

// inboxMemory tracks the memory of all inboxes of a listener. A shared message is counted once.
type inboxMemory struct {
	limit   int64
	bytes   atomic.Int64
	numbers atomic.Uint64
}

// sharedMessage is a published message that all its subscribers share.
type sharedMessage struct {
	keyspace.Message
	number uint64 // sequence number; older messages have lower numbers
	refs   atomic.Int64
}

// delivery is a message queued for one client, with the subscription that matched it. For a channel
// subscription only the kind is set.
type delivery struct {
	*sharedMessage
	by keyspace.Topic
}

func (l delivery) size() int64 {
	return int64(len(l.Channel) + len(l.Payload) + len(l.by.Name) + deliveryOverhead)
}

// accountDelivery accounts for a delivery of p that was added (n is 1) or removed (n is -1).
func (m *inboxMemory) accountDelivery(p *sharedMessage, n int64) {
	size := deliveryOverhead
	if now := p.refs.Add(n); now == 0 || now == n {
		size += len(p.Channel) + len(p.Payload)
	}
	m.bytes.Add(n * int64(size))
}

// inbox holds the messages that are waiting to be written to a client.
type inbox struct {
	bytes atomic.Int64 // size of the queued messages; modified under mu

	mu         sync.Mutex // guards the fields below
	deliveries []delivery
	opened     *sharedMessage // the message that is being written
}

// queueMessage queues a message for the client, or disconnects the client if it lags too far behind. The
// hub calls it, and it never blocks.
func (c *conn) queueMessage(l delivery) {
	in := &c.sub.inbox
	in.mu.Lock()
	defer in.mu.Unlock()
	switch {
	case c.Context().Err() != nil:
	case in.bytes.Load()+c.spool.bytes.Load() > maxLag:
		c.listener.Logger.Info("disconnecting a subscriber that is not reading its messages", "remote", c.Remote)
		c.Terminate()
	default:
		in.bytes.Add(l.size())
		c.listener.hub.inboxes.accountDelivery(l.sharedMessage, 1)
		if in.deliveries = append(in.deliveries, l); len(in.deliveries) == 1 {
			c.Interrupt()
		}
	}
}

// countAndOldest returns the number of queued messages and the sequence number of the oldest one, or 0 if
// there is none.
func (in *inbox) countAndOldest() (letters int, oldest uint64) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.opened != nil {
		oldest = in.opened.number
	} else if len(in.deliveries) > 0 {
		oldest = in.deliveries[0].number
	}
	return len(in.deliveries), oldest
}

// open dequeues the first message. Its memory stays charged until close is called.
func (in *inbox) open() (l delivery, ok bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if len(in.deliveries) == 0 {
		return l, false
	}
	l, in.deliveries[0] = in.deliveries[0], l
	if in.deliveries = in.deliveries[1:]; len(in.deliveries) == 0 {
		in.deliveries = nil
	}
	in.opened = l.sharedMessage
	in.bytes.Add(-l.size())
	return l, true
}

// close releases the message that open returned. If all is set, it also discards the queued
// messages.
func (in *inbox) close(m *inboxMemory, all bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.opened != nil {
		m.accountDelivery(in.opened, -1)
	}
	if in.opened = nil; all {
		for _, l := range in.deliveries {
			m.accountDelivery(l.sharedMessage, -1)
		}
		in.deliveries = nil
		in.bytes.Store(0)
	}
}

// trimInboxes disconnects the clients with the oldest undelivered messages until the inboxes are
// within their memory limit.
func (d *redisListener) trimInboxes() {
	for m := &d.hub.inboxes; m.bytes.Load() > m.limit; {
		var out *conn
		var first uint64
		d.mu.Lock()
		for c := range d.clients {
			if _, n := c.sub.inbox.countAndOldest(); n > 0 && (out == nil || n < first) {
				out, first = c, n
			}
		}
		d.mu.Unlock()
		if out == nil {
			return
		}
		d.Logger.Info("disconnecting a subscriber because the memory for messages is exhausted", "remote", out.Remote)
		out.Terminate()
		out.sub.inbox.close(m, true)
	}
}

// writePayload is like Bulk for a payload that other subscribers share. A large payload is copied to the
// spool only while spool memory is plentiful. Otherwise it is written as fast as the client reads.
func (c *conn) writePayload(b []byte) {
	if len(b) < keptBuffer {
		c.w.Bulk(b)
		return
	}
	c.w.Buf = append(strconv.AppendInt(append(c.w.Buf, '$'), int64(len(b)), 10), "\r\n"...)
	all := &c.listener.spools
	for c.flush(); len(b) > 0 && c.endReason == nil; b = b[min(len(b), chunk):] {
		if c.Context().Err() != nil || all.bytes.Load() > all.limit/2 && !c.spool.awaitDrained(c.Context(), 0) {
			break
		}
		c.write(b[:min(len(b), chunk)])
	}
	if len(b) > 0 {
		c.endReason, c.muted, c.skips = listener.ErrCloseSilently, true, 0 // the client would mistake further output for the rest of the payload
		return
	}
	c.w.Buf = append(c.w.Buf, "\r\n"...)
}
