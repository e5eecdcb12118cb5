package command

import (
	"math"
	"strings"

	"nodedb.internal/services/redis/keyspace/object"
)

func init() {
	registerCommands("stream", []Spec{
		{Name: "xclaim", Arity: -6, Does: Reads | Alters, Keys: oneKey, Run: xclaim, Summary: "Gives pending entries to another consumer."},
		{Name: "xautoclaim", Arity: -6, Does: Reads | Alters, Keys: oneKey, Run: xautoclaim,
			Summary: "Gives a consumer the entries that have been pending for long."},
	})
}

// claim is the state of a running XCLAIM or XAUTOCLAIM.
type claim struct {
	stream   *object.Stream
	group    *object.Group
	consumer *object.Consumer // nil until an entry is claimed

	minIdle, delivered int64
	deliveries         int64 // if negative, the delivery count is incremented
	justID, force      bool

	taken   int
	dropped []object.StreamID // pending entries that are no longer in the stream
}

// claimNumber parses argument i as an integer. what names the argument in the error message.
func (c *Call) claimNumber(i int, what string) (n int64, ok bool) {
	if n, ok = parseInt(c.Args[i]); !ok {
		c.Error("ERR Invalid " + what + " argument for " + strings.ToUpper(c.spec.Name))
	}
	return n, ok
}

// claimEntry claims the entry with the given ID if it qualifies, and writes it to the reply.
func (cl *claim) claimEntry(c *Call, id object.StreamID) {
	p, _ := cl.group.Find(id)
	e, _, found := cl.stream.Find(id)
	deliveries := int64(1)
	switch {
	case !found && p != nil:
		cl.group.Acknowledge(p)
		cl.dropped = append(cl.dropped, id)
		return
	case !found, p == nil && !cl.force, p != nil && c.idleMillis(p.Delivered) < cl.minIdle:
		return
	case p != nil:
		deliveries = p.Deliveries
	}
	if cl.consumer == nil {
		cl.consumer = c.seeConsumer(c.Args[1], cl.group, c.Args[3])
	}
	if cl.deliveries >= 0 {
		deliveries = cl.deliveries
	} else if !cl.justID {
		deliveries++
	}
	cl.group.Deliver(object.Pending{ID: id, Consumer: cl.consumer, Delivered: cl.delivered, Deliveries: deliveries})
	if cl.taken++; cl.justID {
		c.replyID(id)
	} else {
		c.replyEntry(e)
	}
}

// parseOptions parses the options of XCLAIM starting at argument i, and returns the LASTID.
func (cl *claim) parseOptions(c *Call, i int) (last object.StreamID, ok bool) {
	now := c.DB.Now()
	for ok = true; ok && i < len(c.Args); i++ {
		switch word, more := c.Args[i], i+1 < len(c.Args); {
		case Is(word, "force"):
			cl.force = true
		case Is(word, "justid"):
			cl.justID = true
		case more && Is(word, "idle"):
			i++
			cl.delivered, ok = c.claimNumber(i, "IDLE option")
			cl.delivered = now - cl.delivered
		case more && Is(word, "time"):
			i++
			cl.delivered, ok = c.claimNumber(i, "TIME option")
		case more && Is(word, "retrycount"):
			i++
			cl.deliveries, ok = c.claimNumber(i, "RETRYCOUNT option")
		case more && Is(word, "lastid"):
			i++
			last, ok = c.streamID(c.Args[i], 0)
		default:
			c.Error("ERR Unrecognized XCLAIM option '" + string(upToZero(word)) + "'")
			ok = false
		}
	}
	if cl.delivered < 0 || cl.delivered > now {
		cl.delivered = now
	}
	return last, ok
}

func xclaim(c *Call) {
	cl, ok := claim{delivered: c.DB.Now(), deliveries: -1}, false
	if cl.stream, cl.group, ok = c.streamGroup(); !ok {
		return
	}
	if cl.minIdle, ok = c.claimNumber(4, "min-idle-time"); !ok {
		return
	}
	var ids []object.StreamID
	for _, arg := range c.Args[5:] {
		id, ok := parseStreamID(arg, 0)
		if !ok {
			break
		}
		ids = append(ids, id)
	}
	last, ok := cl.parseOptions(c, 5+len(ids))
	if !ok || !c.mayConsume(cl.stream, cl.group, c.Args[3]) {
		return
	}
	moves := cl.group.Last.Less(last)
	if moves {
		cl.group.Move(last, cl.group.Read)
	}
	at := len(c.Buf)
	for i := 0; i < len(ids) && !c.Full() && c.InTime(); i++ { // the same entry can be given any number of times
		cl.claimEntry(c, ids[i])
	}
	if c.ArrayAt(at, cl.taken); moves || cl.taken+len(cl.dropped) > 0 {
		c.DB.Changed(c.Args[1])
	}
}

// autoOptions parses the options of XAUTOCLAIM.
func (cl *claim) autoOptions(c *Call) (start object.StreamID, count int64, ok bool) {
	if cl.minIdle, ok = c.claimNumber(4, "min-idle-time"); ok {
		start, ok = c.streamStart(c.Args[5])
	}
	count = 100
	for i := 6; ok && i < len(c.Args); i++ {
		switch {
		case Is(c.Args[i], "justid"):
			cl.justID = true
		case Is(c.Args[i], "count") && i+1 < len(c.Args):
			i++
			if count, _ = parseInt(c.Args[i]); count < 1 || count > math.MaxInt64/16 {
				c.Error("ERR COUNT must be > 0")
				ok = false
			}
		default:
			c.Error(errSyntax)
			ok = false
		}
	}
	return start, count, ok
}

func xautoclaim(c *Call) {
	const attempts = 10 // per requested entry
	cl := claim{delivered: c.DB.Now(), deliveries: -1}
	start, count, ok := cl.autoOptions(c)
	if !ok {
		return
	}
	if cl.stream, cl.group, ok = c.streamGroup(); !ok || !c.mayConsume(cl.stream, cl.group, c.Args[3]) {
		return
	}
	// The cursor comes first in the reply, but is known only at the end.
	at := len(c.Buf)
	_, rank := cl.group.Find(start)
	next := func() int { return rank - len(cl.dropped) }
	for left := attempts * count; left > 0 && int64(cl.taken+len(cl.dropped)) < count && next() < cl.group.Len(); left-- {
		cl.claimEntry(c, cl.group.At(next()).ID)
		rank++
	}
	var cursor object.StreamID
	if next() < cl.group.Len() {
		cursor = cl.group.At(next()).ID
	}
	if cl.taken+len(cl.dropped) > 0 {
		c.DB.Changed(c.Args[1])
	}
	entries := string(c.Buf[at:])
	c.Buf = c.Buf[:at]
	c.Array(3)
	c.replyID(cursor)
	c.Array(cl.taken)
	c.Buf = append(c.Buf, entries...)
	c.Array(len(cl.dropped))
	for _, id := range cl.dropped {
		c.replyID(id)
	}
}
