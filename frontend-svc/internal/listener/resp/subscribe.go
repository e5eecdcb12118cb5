package resp

import (
	"fmt"
	"maps"
	"slices"

	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/schema/catalog"
)

// subscriber holds a client's subscriptions and its undelivered messages.
type subscriber struct {
	topics [topicKinds]map[string]bool
	total  int
	among  *roleSubscriptions // set while the client has subscriptions; guarded by hub.mu
	inbox  inbox
}

// prefixes holds the prefix of command and reply names for each kind of topic.
var prefixes = [topicKinds]string{keyspace.Channel: "", keyspace.Pattern: "p", keyspace.ShardChannel: "s"}

// kindOf returns the kind of topic that a command applies to. name must end with verb.
func kindOf(name []byte, verb string) keyspace.TopicKind {
	return keyspace.TopicKind(slices.Index(prefixes[:], string(appendLower(nil, name[:len(name)-len(verb)]))))
}

// isSubscribedInRESP2 reports whether the client is subscribed in RESP2, where it cannot distinguish replies
// from messages.
func (c *conn) isSubscribedInRESP2() bool { return c.sub.total > 0 && !c.w.V3 }

func (c *conn) subscribe(args [][]byte) {
	kind, longest := kindOf(args[0], "subscribe"), keyspace.MaxKey
	if kind == keyspace.Pattern {
		longest = maxPattern
	}
	fresh := map[string]bool{}
	for _, name := range args[1:] {
		if len(name) > longest {
			c.w.Error(fmt.Sprintf("ERR a channel may have at most %d bytes, and a pattern %d", keyspace.MaxKey, maxPattern))
			return
		}
		if !c.sub.topics[kind][string(name)] {
			fresh[string(name)] = true
		}
	}
	if err := c.listener.hub.addSubscriptions(c, kind, slices.Collect(maps.Keys(fresh))); err != nil {
		c.w.Error(c.recordFailure(err))
		return
	}
	if err := c.listener.hub.syncSubscriptions(); err != nil || c.Context().Err() != nil {
		if err != nil {
			c.w.Error(c.recordFailure(batchError(err, false, false)))
		}
		c.listener.hub.removeSubscriptions(c, kind, slices.Collect(maps.Keys(fresh)))
		_ = c.listener.hub.syncSubscriptions() // an error disconnects the subscribers
		c.setEndReason(c.Lost())
		return
	}
	if c.sub.topics[kind] == nil {
		c.sub.topics[kind] = map[string]bool{}
	}
	for _, name := range args[1:] {
		c.sub.topics[kind][string(name)] = true
		c.writeConfirmation(kind, "subscribe", name)
	}
	c.publishClientInfo()
}

func (c *conn) unsubscribe(args [][]byte) {
	kind := kindOf(args[0], "unsubscribe")
	var names []string
	for _, name := range args[1:] {
		names = append(names, string(name))
	}
	if len(args) == 1 {
		names = slices.Sorted(maps.Keys(c.sub.topics[kind]))
	}
	c.listener.hub.removeSubscriptions(c, kind, names)
	_ = c.listener.hub.syncSubscriptions() // an error disconnects the subscribers
	c.deliverMessages()                    // no message may follow the last confirmation
	for _, name := range names {
		delete(c.sub.topics[kind], name)
		c.writeConfirmation(kind, "unsubscribe", []byte(name))
	}
	if len(names) == 0 {
		c.writeConfirmation(kind, "unsubscribe", nil)
	}
	c.publishClientInfo()
}

// writeConfirmation writes a subscription confirmation with the client's current number of topics. SSUBSCRIBE
// channels are counted separately.
func (c *conn) writeConfirmation(kind keyspace.TopicKind, verb string, name []byte) {
	t := &c.sub.topics
	c.sub.total = len(t[keyspace.Channel]) + len(t[keyspace.Pattern]) + len(t[keyspace.ShardChannel])
	c.w.Push(3)
	if c.w.String(prefixes[kind] + verb); name == nil {
		c.w.Null()
	} else {
		c.w.Bulk(name)
	}
	if sharded := len(t[keyspace.ShardChannel]); kind == keyspace.ShardChannel {
		c.w.Count(sharded)
	} else {
		c.w.Count(c.sub.total - sharded)
	}
}

// leaveTopics cancels all subscriptions without sending confirmations.
func (c *conn) leaveTopics() {
	for kind, names := range c.sub.topics {
		c.listener.hub.removeSubscriptions(c, keyspace.TopicKind(kind), slices.Collect(maps.Keys(names)))
	}
	if c.sub.inbox.close(&c.listener.hub.inboxes, true); c.sub.total > 0 {
		_ = c.listener.hub.syncSubscriptions() // an error disconnects the subscribers
	}
	c.sub.topics, c.sub.total = [topicKinds]map[string]bool{}, 0
}

var messageNames = [topicKinds]string{keyspace.Channel: "message", keyspace.Pattern: "pmessage", keyspace.ShardChannel: "smessage"}

// deliverMessages writes the queued messages, skipping those from keyspaces that the user may no longer
// read.
func (c *conn) deliverMessages() {
	in := &c.sub.inbox
	if in.bytes.Load() == 0 {
		return
	}
	if c.listener.Lease.Check() != nil {
		c.setEndReason(listener.ErrShutdown)
	}
	if c.muted { // CLIENT REPLY suppresses only replies, not messages
		c.flush()
		c.muted = false
		defer func() {
			c.flush()
			c.muted = true
		}()
	}
	var from catalog.ID
	hears := false
	for n, _ := in.countAndOldest(); n > 0; n-- {
		l, ok := in.open()
		if !ok {
			break
		}
		if l.Keyspace != from {
			from, hears = l.Keyspace, c.mayReceive(l.Keyspace)
		}
		if hears && c.endReason == nil {
			c.writeMessage(l)
		}
		in.close(&c.listener.hub.inboxes, false)
	}
	if in.bytes.Load() > 0 { // these arrived while the inbox was not empty, so post did not interrupt
		c.Interrupt()
	}
}

func (c *conn) writeMessage(l delivery) {
	if l.by.Kind == keyspace.Pattern {
		c.w.Push(4)
		c.writeStrings(messageNames[l.by.Kind], l.by.Name)
	} else {
		c.w.Push(3)
		c.w.String(messageNames[l.by.Kind])
	}
	c.w.Bulk(l.Channel)
	if c.writePayload(l.Payload); len(c.w.Buf) >= keptBuffer {
		c.flush()
	}
}

func (c *conn) mayReceive(id catalog.ID) bool {
	c.resolveTarget(&c.db)
	snap, role := c.db.snap, c.db.role
	space := snap.Collection(id)
	if space == nil { // privileges cannot be checked, so the client might miss a message
		c.setEndReason(listener.ErrShutdown)
	}
	return role != nil && space != nil && privileges(c.listener.Logins.Privileges(snap), snap, role, space)&catalog.SelectPrivilege != 0
}
