package resp

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// These limits apply to all subscriptions of a listener, and each role may use only a share.
// Patterns are limited because every message is compared with every pattern.
const (
	maxTopicBytes = 20 << 20
	topicOverhead = 64 // bytes charged per subscription in addition to its name
	maxPatterns   = 5120
	maxPattern    = 1 << 10 // bytes
)

var errTopics = dberr.New(dberr.ConfigurationLimitExceeded,
	"too many subscriptions: the limit is %d patterns and %d MiB of names per frontend, and %d patterns and %d MiB per user",
	maxPatterns, maxTopicBytes>>20, listener.RoleShare(maxPatterns), listener.RoleShare(maxTopicBytes)>>20)

// hub holds the subscriptions of a listener. While there are any, it keeps a feed (a message queue)
// open at the leader of keyspace.Home. If the feed is lost, all subscribers are disconnected,
// because that is the only way for them to learn that they may have missed messages.
type hub struct {
	listener *redisListener
	refused  atomic.Uint64
	inboxes  inboxMemory

	syncMu sync.Mutex // held while sending changes to the leader; acquired before mu

	mu       sync.Mutex // guards the fields below
	topics   [topicKinds]topics
	bytes    int
	roles    map[catalog.ID]*roleSubscriptions // the roles that have subscriptions
	unsynced map[keyspace.Topic]struct{}       // topics whose client count the leader has not received
	feed     *feed                             // nil if no feed is open
}

const topicKinds = keyspace.ShardChannel + 1

// topics maps each channel or pattern to its subscribers.
type topics map[string]map[*conn]struct{}

func (t *topics) put(name string, c *conn) {
	if *t == nil {
		*t = topics{}
	}
	if (*t)[name] == nil {
		(*t)[name] = map[*conn]struct{}{}
	}
	(*t)[name][c] = struct{}{}
}

func (t *topics) drop(name string, c *conn) {
	if delete((*t)[name], c); len((*t)[name]) == 0 {
		delete(*t, name)
	}
}

// countAfterAdding returns the number of topics that there would be after adding names.
func (t *topics) countAfterAdding(names []string) int {
	n := len(*t)
	for _, name := range names {
		if (*t)[name] == nil {
			n++
		}
	}
	return n
}

// roleSubscriptions holds the subscriptions of one role's clients.
type roleSubscriptions struct {
	user     *security.Role
	bytes    int
	patterns topics

	// These fields cache the last result of mayReceive, and its arguments.
	may      bool
	snap     *catalog.Snapshot
	keyspace catalog.ID
}

type feed struct {
	id         uint64
	stop       context.CancelFunc
	syncNumber uint64 // see plan.Feed.Number; guarded by hub.syncMu
}

func (h *hub) size() int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return int64(h.bytes)
}

// addSubscriptions subscribes a client to all of the given new topics, or to none. The caller must call
// syncSubscriptions afterwards.
func (h *hub) addSubscriptions(c *conn, kind keyspace.TopicKind, names []string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	a := cmp.Or(h.roles[c.user.ID], new(roleSubscriptions))
	size := 0
	for _, name := range names {
		size += len(name) + topicOverhead
	}
	if h.bytes+size > maxTopicBytes || a.bytes+size > listener.RoleShare(maxTopicBytes) ||
		kind == keyspace.Pattern && (h.topics[kind].countAfterAdding(names) > maxPatterns || a.patterns.countAfterAdding(names) > listener.RoleShare(maxPatterns)) {
		h.refused.Add(1)
		return errTopics
	}
	for _, name := range names {
		h.addSubscription(c, kind, name)
		h.markChanged(kind, name)
	}
	return nil
}

// addSubscription adds a subscription and charges it to the client's role. The caller holds h.mu.
func (h *hub) addSubscription(c *conn, kind keyspace.TopicKind, name string) {
	a := h.roles[c.user.ID]
	if a == nil {
		a = &roleSubscriptions{user: c.user}
		h.roles[c.user.ID] = a
	}
	if h.topics[kind].put(name, c); kind == keyspace.Pattern {
		a.patterns.put(name, c)
	}
	size := len(name) + topicOverhead
	c.sub.among, a.bytes, h.bytes = a, a.bytes+size, h.bytes+size
}

// removeSubscription removes a subscription that is charged to a, and returns false if it does not exist. The
// caller holds h.mu.
func (h *hub) removeSubscription(c *conn, a *roleSubscriptions, kind keyspace.TopicKind, name string) bool {
	if _, ok := h.topics[kind][name][c]; !ok {
		return false
	}
	if h.topics[kind].drop(name, c); kind == keyspace.Pattern {
		a.patterns.drop(name, c)
	}
	size := len(name) + topicOverhead
	if a.bytes, h.bytes = a.bytes-size, h.bytes-size; a.bytes == 0 {
		delete(h.roles, a.user.ID)
	}
	return true
}

// moveToNewRole transfers a client's subscriptions to its new role after a login.
func (h *hub) moveToNewRole(c *conn) {
	h.mu.Lock()
	defer h.mu.Unlock()
	from := c.sub.among
	if from.user.ID == c.user.ID {
		return
	}
	for kind, names := range c.sub.topics {
		for name := range names {
			if h.removeSubscription(c, from, keyspace.TopicKind(kind), name) {
				h.addSubscription(c, keyspace.TopicKind(kind), name)
			}
		}
	}
}

// removeSubscriptions cancels the given subscriptions, ignoring those that the client does not have. The caller
// must call syncSubscriptions afterwards.
func (h *hub) removeSubscriptions(c *conn, kind keyspace.TopicKind, names []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, name := range names {
		if h.removeSubscription(c, c.sub.among, kind, name) {
			h.markChanged(kind, name)
		}
	}
}

// markChanged marks a topic for the next syncSubscriptions. The caller holds h.mu.
func (h *hub) markChanged(kind keyspace.TopicKind, name string) {
	if h.unsynced == nil {
		h.unsynced = map[keyspace.Topic]struct{}{}
	}
	h.unsynced[keyspace.Topic{Kind: kind, Name: name}] = struct{}{}
}

func (h *hub) sendFeedOp(ctx context.Context, op plan.Feed) ([]byte, error) {
	return h.listener.Gateway.Keyspace(ctx, &rpcclient.KeyspaceRequest{Op: &op})
}

// syncSubscriptions sends all pending subscription changes, including those of other clients, to the leader. It
// opens or closes the feed as needed. When it returns, either the leader has the changes or the
// subscribers were disconnected.
func (h *hub) syncSubscriptions() (err error) {
	h.syncMu.Lock()
	defer h.syncMu.Unlock()
	h.mu.Lock()
	f, data, unused := h.feed, h.takeUnsynced(), h.bytes == 0
	var taking context.Context
	if unused {
		h.feed = nil
	} else if f == nil {
		f = &feed{id: rand.Uint64()}
		taking, f.stop = context.WithCancel(h.listener.Context())
		h.feed = f
	}
	h.mu.Unlock()
	switch {
	case unused && f != nil:
		h.closeFeed(f)
		return nil
	case unused:
		return nil
	case taking != nil:
		if _, err = h.sendFeedOp(h.listener.sharedContext(), plan.Feed{Verb: plan.FeedOpen, ID: f.id}); err == nil {
			p := &catalogHistory{now: h.view(), dropped: map[catalog.ID]view{}}
			go func() {
				err := panics.Catch(func() error { return h.pollFeed(taking, f, p) })
				panics.Log(h.listener.Logger, "the delivery of published messages", err)
				h.disconnectAll(f, err)
			}()
		}
	}
	for ; err == nil && len(data) > 0; data = data[1:] {
		f.syncNumber++
		_, err = h.sendFeedOp(h.listener.sharedContext(), plan.Feed{Verb: plan.FeedSubscribe, ID: f.id, Number: f.syncNumber, Data: data[0]})
	}
	if err != nil {
		h.disconnectAll(f, err)
	}
	return err
}

// takeUnsynced encodes and clears the pending changes, split into one chunk per request. The caller
// holds h.mu.
func (h *hub) takeUnsynced() (data [][]byte) {
	for t := range h.unsynced {
		if len(data) == 0 || len(data[len(data)-1]) > batchBytes {
			data = append(data, nil)
		}
		last := &data[len(data)-1]
		*last = keyspace.Subscription{Topic: t, Clients: len(h.topics[t.Kind][t.Name])}.Append(*last)
	}
	h.unsynced = nil
	return data
}

// closeFeed closes a feed. If the request does not reach the leader, the feed expires there later.
func (h *hub) closeFeed(f *feed) {
	f.stop()
	ctx, cancel := context.WithTimeout(h.listener.Context(), time.Second)
	defer cancel()
	_, _ = h.sendFeedOp(ctx, plan.Feed{Verb: plan.FeedClose, ID: f.id})
}

// disconnectAll disconnects all subscribers, unless f is no longer the current feed.
func (h *hub) disconnectAll(f *feed, why error) {
	h.mu.Lock()
	if h.feed != f {
		h.mu.Unlock()
		return
	}
	for kind, topics := range h.topics {
		for _, clients := range topics {
			for c := range clients {
				c.Terminate()
			}
		}
		h.topics[kind] = nil
	}
	clear(h.roles)
	h.feed, h.unsynced, h.bytes = nil, nil, 0
	h.mu.Unlock()
	h.listener.Logger.Info("disconnecting subscribers because they may have missed messages", "err", why)
	h.closeFeed(f)
}

// pollFeed polls the feed and distributes its messages until the feed ends.
func (h *hub) pollFeed(ctx context.Context, f *feed, p *catalogHistory) error {
	var known catalog.ID // the keyspace of the last message
	for taken := uint64(0); ; {
		bounded, cancel := context.WithTimeout(ctx, batchTimeout)
		data, err := h.sendFeedOp(bounded, plan.Feed{Verb: plan.FeedTake, ID: f.id, Taken: taken, Wait: awaitTime})
		cancel()
		p.refresh(h)
		for taken += uint64(len(data)); err == nil && len(data) > 0; {
			var m keyspace.Message
			if m, data, err = keyspace.NextMessage(data); err != nil {
				break
			}
			if m.Keyspace != known && p.viewFor(m.Keyspace).snap.Collection(m.Keyspace) == nil { // the keyspace may have just been created
				h.listener.awaitCatalog(ctx, time.Second, func(s *catalog.Snapshot) bool { return s.Collection(m.Keyspace) != nil })
			}
			known = m.Keyspace
			p.refresh(h)
			h.distribute(f, p.viewFor(m.Keyspace), m)
		}
		if err != nil {
			return err
		}
	}
}

// distribute queues a message for its subscribers, which share one copy. Subscribers without the
// privilege to receive it are not affected in any way, because even a disconnect would reveal
// something about the channel name.
func (h *hub) distribute(f *feed, v view, m keyspace.Message) {
	m.Channel, m.Payload = bytes.Clone(m.Channel), bytes.Clone(m.Payload)
	p := &sharedMessage{Message: m, number: h.inboxes.numbers.Add(1)}
	defer h.listener.trimInboxes()
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.feed != f {
		return
	}
	kind := keyspace.Channel
	if m.Sharded {
		kind = keyspace.ShardChannel
	}
	for c := range h.topics[kind][string(m.Channel)] {
		if c.sub.among.mayReceive(v, m.Keyspace) {
			c.queueMessage(delivery{sharedMessage: p, by: keyspace.Topic{Kind: kind}})
		}
	}
	if m.Sharded || len(h.topics[keyspace.Pattern]) == 0 {
		return
	}
	for _, a := range h.roles {
		if len(a.patterns) > 0 && a.mayReceive(v, m.Keyspace) {
			a.matchPatterns(p)
		}
	}
}

// matchPatterns queues a message for the clients whose patterns match it, and disconnects clients whose
// patterns are too expensive to match. The caller holds hub.mu.
func (a *roleSubscriptions) matchPatterns(m *sharedMessage) {
	var effort keyspace.MatchBudget
	for pattern, clients := range a.patterns {
		if may, sure := effort.Matches(pattern, m.Channel); !sure {
			for c := range clients {
				c.Terminate()
			}
		} else if may {
			for c := range clients {
				c.queueMessage(delivery{sharedMessage: m, by: keyspace.Topic{Kind: keyspace.Pattern, Name: pattern}})
			}
		}
	}
}

// mayReceive returns false if the role is known to lack the privilege to receive a keyspace's messages.
// The caller holds hub.mu.
func (a *roleSubscriptions) mayReceive(v view, id catalog.ID) bool {
	if a.snap != v.snap || a.keyspace != id {
		role, space := v.rights.Known(a.user.Name, a.user.ID), v.snap.Collection(id)
		a.snap, a.keyspace = v.snap, id
		a.may = space == nil || role != nil && privileges(v.rights, v.snap, role, space)&catalog.SelectPrivilege != 0
	}
	return a.may
}

// view is a catalog snapshot with its privileges.
type view struct {
	snap   *catalog.Snapshot
	rights *security.Snapshot
	ended  time.Time // when a newer snapshot replaced it
}

func (h *hub) view() view {
	snap := h.listener.Catalog()
	return view{snap: snap, rights: h.listener.Logins.Privileges(snap)}
}

// catalogHistory holds the current view, and the last view of each recently dropped keyspace, whose messages
// may still arrive.
type catalogHistory struct {
	now     view
	dropped map[catalog.ID]view
}

// refresh updates p to the current catalog.
func (p *catalogHistory) refresh(h *hub) {
	if h.listener.Catalog() == p.now.snap {
		return
	}
	before := p.now
	p.now, before.ended = h.view(), time.Now()
	maps.DeleteFunc(p.dropped, func(_ catalog.ID, v view) bool { return before.ended.Sub(v.ended) > batchTimeout })
	for _, c := range before.snap.AllCollections() {
		if c.Engine == catalog.Keyspace && p.now.snap.Collection(c.ID) == nil {
			p.dropped[c.ID] = before
		}
	}
}

// viewFor returns the view that decides which roles receive the messages of a keyspace.
func (p *catalogHistory) viewFor(id catalog.ID) view {
	if v, ok := p.dropped[id]; ok && p.now.snap.Collection(id) == nil {
		return v
	}
	return p.now
}
