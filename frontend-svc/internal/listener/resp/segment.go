package resp

import (
	"cmp"
	"time"

	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/command"
	"nodedb.internal/services/schema/catalog"
)

// addCommand appends a command to the pending segment. It first sends the segment if the command would
// make it too large.
func (c *conn) addCommand(spec *command.Spec, args [][]byte) {
	before := len(c.segment)
	c.segment = keyspace.AppendCommand(c.segment, args...)
	if len(c.segment) > batchBytes && before > 0 {
		c.segment = c.segment[:before]
		c.flushSegment()
		c.segment = keyspace.AppendCommand(c.segment, args...)
	}
	c.writes, c.last = c.writes || spec.Does&command.Writes != 0, spec.Name
}

// flushSegment executes the pending segment and appends its replies to the output.
func (c *conn) flushSegment() {
	if len(c.segment) > 0 && c.beginCommand(c.last) {
		for t := (keyspace.Segment{Flags: c.flags(), Commands: c.segment}); len(t.Commands) > 0 && c.endReason == nil; {
			var o keyspace.Outcome
			if t.Commands, o = c.executeSegment(&c.db, t, c.writes); o.Stop == keyspace.Blocked {
				t.Commands = t.Commands[len(firstUnit(t)):]
				c.handleBlockedCommand(o)
			}
		}
	}
	c.segment, c.writes = resetBuffer(c.segment), false
	if c.bodies > 0 {
		c.holdBodies(0)
	}
}

// executeInternal executes non-blocking commands on the listener's own behalf, and returns their replies in
// RESP2.
func (c *conn) executeInternal(to *target, commands []byte, writes bool) []byte {
	w, held := c.w, c.held
	c.w.Buf, c.held = nil, true
	c.executeSegment(to, keyspace.Segment{Commands: commands}, writes)
	replies := c.w.Buf
	c.w, c.held = w, held
	return replies
}

// executeSegment executes a segment and appends its replies to the output. If a command blocks, it returns
// the commands from that one on, and the outcome with Stop set to Blocked.
func (c *conn) executeSegment(to *target, t keyspace.Segment, writes bool) (rest []byte, blocked keyspace.Outcome) {
	var stalled time.Time // start of the current period without progress
	var began time.Time   // set for a segment that writes, which may pop elements
	if writes {
		began = time.Now()
	}
	defer c.releaseReplySlot()
	for stop := keyspace.Finished; len(t.Commands) > 0 && c.endReason == nil; {
		var o keyspace.Outcome
		var err error
		if stop == keyspace.Long {
			err = c.acquireReplySlot()
		}
		// Do not pop elements for a client that disconnected while waiting. The commands before the
		// pop still run, because the client may have only half-closed the socket.
		late := !stalled.IsZero() && stop == keyspace.Resend || writes && time.Since(began) > pollTime
		if late && c.HungUp() {
			if before := beforeBlockingPop(t); len(before) < len(t.Commands) {
				defer c.setEndReason(listener.ErrCloseSilently)
				if t.Commands = before; len(before) == 0 {
					break
				}
			}
		}
		// A request with its own deadline is sent unbatched, because one client cannot cancel a
		// shared batch.
		sent, alone := t, stop != keyspace.Finished && stop != keyspace.Resend || c.requestCtx != nil
		if alone {
			sent.Commands = firstUnit(t)
		}
		if c.hasReplySlot {
			sent.Flags |= keyspace.AllowLargeReply
		}
		if err == nil {
			o, err = c.sendSegment(to, sent, writes, alone)
		}
		changed := err != nil && (dberr.CodeOf(err) == dberr.SchemaChanged || dberr.CodeOf(err) == dberr.UndefinedTable && to.space != nil)
		switch {
		case err == nil && (o.Done > 0 || o.Stop == keyspace.Blocked), err != nil && !changed:
			stalled = time.Time{}
		case stalled.IsZero():
			stalled, err = time.Now(), nil
		case time.Since(stalled) > batchTimeout:
			sent, err = t, errStalled // fail all remaining units, which might each take as long
		case changed:
			c.listener.awaitCatalog(c.Context(), 50*time.Millisecond, func(s *catalog.Snapshot) bool { return s != to.snap })
			err = nil
		}
		if err != nil {
			c.failAll(sent, err)
			o = keyspace.Outcome{Done: len(sent.Commands)}
		}
		replies := o.Replies
		o.Replies = nil // do not retain the replies while the client is blocked
		c.appendReplies(replies)
		c.releaseReplySlot()
		if t.Commands, stop = t.Commands[o.Done:], o.Stop; stop == keyspace.Blocked {
			return t.Commands, o
		}
	}
	return nil, blocked
}

// beforeBlockingPop returns the commands of a segment that precede the first blocking command that
// writes, such as BLPOP.
func beforeBlockingPop(t keyspace.Segment) []byte {
	for rest := t; t.Flags&keyspace.Atomic == 0 && len(rest.Commands) > 0; rest.Commands = rest.Commands[len(firstUnit(rest)):] {
		if s := specOf(rest.Commands); s != nil && s.Does&command.Blocks != 0 && s.Does&command.Writes != 0 {
			return t.Commands[:len(t.Commands)-len(rest.Commands)]
		}
	}
	return t.Commands
}

var errStalled = dberr.New(dberr.Busy, "the command could not be started within %v", batchTimeout)

// sendSegment sends a segment once.
func (c *conn) sendSegment(to *target, t keyspace.Segment, writes, alone bool) (keyspace.Outcome, error) {
	if err := c.openTarget(to); err != nil {
		return keyspace.Outcome{}, err
	}
	k := &c.request
	k.Segment, k.ctx, k.to, k.writes, k.unbatched = t, cmp.Or(c.requestCtx, c.Context()), to, writes, alone
	if alone {
		c.listener.sendUnbatched(k)
	} else {
		c.listener.sendBatched(k)
	}
	o, err := k.outcome, k.err
	if *k = (batchEntry{wake: k.wake, bulky: len(o.Replies) > batchBytes, sharedLast: k.sharedLast}); err != nil {
		return keyspace.Outcome{}, err
	}
	return o, nil
}

// maxLargeReplies is the maximum number of large replies in flight. The shard, the gateway and the listener
// each hold such a reply in memory in full.
const maxLargeReplies = 2

var errNoReplySlot = dberr.New(dberr.Busy, "the reply is large, and timed out after %v waiting for other clients' large replies", batchTimeout)

// acquireReplySlot waits for a large-reply slot. The next write releases the slot before it waits for the
// client.
func (c *conn) acquireReplySlot() error {
	if c.flush(); c.endReason != nil {
		return c.endReason
	}
	select {
	case c.listener.largeReplySlots <- struct{}{}:
		c.hasReplySlot = true
		return nil
	case <-time.After(batchTimeout):
		return errNoReplySlot
	case <-c.Context().Done():
		return c.Context().Err()
	}
}

func (c *conn) releaseReplySlot() {
	if c.hasReplySlot {
		c.hasReplySlot = false
		<-c.listener.largeReplySlots
	}
}

// failAll writes an error reply for each unit of a segment.
func (c *conn) failAll(t keyspace.Segment, err error) {
	if c.Context().Err() != nil {
		c.setEndReason(c.Lost())
		return
	}
	for reply := c.recordFailure(err); len(t.Commands) > 0; t.Commands = t.Commands[len(firstUnit(t)):] {
		if c.w.Error(reply); len(c.w.Buf) >= keptBuffer {
			c.flush()
		}
	}
}

// firstUnit returns the commands that produce the first reply of a segment.
func firstUnit(t keyspace.Segment) []byte {
	if t.Flags&keyspace.Atomic != 0 {
		return t.Commands
	}
	var args [8][]byte
	_, rest, _ := keyspace.NextCommand(t.Commands, args[:0]) // cannot fail, because the listener encoded it
	return t.Commands[:len(t.Commands)-len(rest)]
}
