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

// Limits of the subscriptions of a door, of which a role has its share. Each message is compared with each pattern.
const (
	maxTopicBytes = 20 << 20
	topicOverhead = 64 // bytes that a subscription counts beside its name
	maxPatterns   = 5120
	maxPattern    = 1 << 10 // bytes
)

var errTopics = dberr.New(dberr.ConfigurationLimitExceeded,
	"too many subscriptions: a frontend has at most %d patterns and %d MiB of names, and a user there %d and %d",
	maxPatterns, maxTopicBytes>>20, listener.RoleShare(maxPatterns), listener.RoleShare(maxTopicBytes)>>20)

// hub has the subscriptions of a door, and while there are any a feed at the leader of keyspace.Home.
// When that is lost all subscribers are cut off: only so do they learn that they may have missed something.
type hub struct {
	door    *door
	refused atomic.Uint64
	mail    mail

	telling sync.Mutex // held while the leader is told; comes before mu

	mu     sync.Mutex // guards what follows
	topics [topicKinds]topics
	bytes  int
	roles  map[catalog.ID]*audience    // those that have subscriptions
	untold map[keyspace.Topic]struct{} // those whose number of clients the leader does not have
	feed   *feed                       // nil: none
}

const topicKinds = keyspace.ShardChannel + 1

// topics has the clients of each name.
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

// with returns how many there would be with those names.
func (t *topics) with(names []string) int {
	n := len(*t)
	for _, name := range names {
		if (*t)[name] == nil {
			n++
		}
	}
	return n
}

// audience is what the clients of one role have subscribed to.
type audience struct {
	user     *security.Role
	bytes    int
	patterns topics

	// The last answer of hears, and what it was about.
	may      bool
	snap     *catalog.Snapshot
	keyspace catalog.ID
}

type feed struct {
	id   uint64
	stop context.CancelFunc
	told uint64 // see plan.Feed.Number; guarded by hub.telling
}

func (h *hub) size() int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return int64(h.bytes)
}

// add subscribes a client to topics that it does not have, all or none. tell must follow.
func (h *hub) add(c *conn, kind keyspace.TopicKind, names []string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	a := cmp.Or(h.roles[c.user.ID], new(audience))
	size := 0
	for _, name := range names {
		size += len(name) + topicOverhead
	}
	if h.bytes+size > maxTopicBytes || a.bytes+size > listener.RoleShare(maxTopicBytes) ||
		kind == keyspace.Pattern && (h.topics[kind].with(names) > maxPatterns || a.patterns.with(names) > listener.RoleShare(maxPatterns)) {
		h.refused.Add(1)
		return errTopics
	}
	for _, name := range names {
		h.join(c, kind, name)
		h.changed(kind, name)
	}
	return nil
}

// join enters a subscription as one of the client's user. Caller holds h.mu.
func (h *hub) join(c *conn, kind keyspace.TopicKind, name string) {
	a := h.roles[c.user.ID]
	if a == nil {
		a = &audience{user: c.user}
		h.roles[c.user.ID] = a
	}
	if h.topics[kind].put(name, c); kind == keyspace.Pattern {
		a.patterns.put(name, c)
	}
	size := len(name) + topicOverhead
	c.sub.among, a.bytes, h.bytes = a, a.bytes+size, h.bytes+size
}

// leave takes a subscription out of an audience, and is false if there is none. Caller holds h.mu.
func (h *hub) leave(c *conn, a *audience, kind keyspace.TopicKind, name string) bool {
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

// move follows a login: the client's subscriptions are its new user's.
func (h *hub) move(c *conn) {
	h.mu.Lock()
	defer h.mu.Unlock()
	from := c.sub.among
	if from.user.ID == c.user.ID {
		return
	}
	for kind, names := range c.sub.topics {
		for name := range names {
			if h.leave(c, from, keyspace.TopicKind(kind), name) {
				h.join(c, keyspace.TopicKind(kind), name)
			}
		}
	}
}

// remove ends subscriptions, as far as the client has them. tell must follow.
func (h *hub) remove(c *conn, kind keyspace.TopicKind, names []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, name := range names {
		if h.leave(c, c.sub.among, kind, name) {
			h.changed(kind, name)
		}
	}
}

// changed notes a topic for tell. Caller holds h.mu.
func (h *hub) changed(kind keyspace.TopicKind, name string) {
	if h.untold == nil {
		h.untold = map[keyspace.Topic]struct{}{}
	}
	h.untold[keyspace.Topic{Kind: kind, Name: name}] = struct{}{}
}

func (h *hub) ask(ctx context.Context, op plan.Feed) ([]byte, error) {
	return h.door.Gateway.Keyspace(ctx, &rpcclient.KeyspaceRequest{Op: &op})
}

// tell returns when the leader knows of all changes so far, or their clients are cut off. Who comes first
// tells those of the others.
func (h *hub) tell() (err error) {
	h.telling.Lock()
	defer h.telling.Unlock()
	h.mu.Lock()
	f, data, unused := h.feed, h.takeUntold(), h.bytes == 0
	var taking context.Context
	if unused {
		h.feed = nil
	} else if f == nil {
		f = &feed{id: rand.Uint64()}
		taking, f.stop = context.WithCancel(h.door.Context())
		h.feed = f
	}
	h.mu.Unlock()
	switch {
	case unused && f != nil:
		h.close(f)
		return nil
	case unused:
		return nil
	case taking != nil:
		if _, err = h.ask(h.door.bounded(), plan.Feed{Verb: plan.FeedOpen, ID: f.id}); err == nil {
			p := &past{now: h.view(), dropped: map[catalog.ID]view{}}
			go func() {
				err := panics.Catch(func() error { return h.take(taking, f, p) })
				panics.Log(h.door.Logger, "the delivery of published messages", err)
				h.lose(f, err)
			}()
		}
	}
	for ; err == nil && len(data) > 0; data = data[1:] {
		f.told++
		_, err = h.ask(h.door.bounded(), plan.Feed{Verb: plan.FeedSubscribe, ID: f.id, Number: f.told, Data: data[0]})
	}
	if err != nil {
		h.lose(f, err)
	}
	return err
}

// takeUntold returns subscriptions, in pieces for a request each. Caller holds h.mu.
func (h *hub) takeUntold() (data [][]byte) {
	for t := range h.untold {
		if len(data) == 0 || len(data[len(data)-1]) > batchBytes {
			data = append(data, nil)
		}
		last := &data[len(data)-1]
		*last = keyspace.Subscription{Topic: t, Clients: len(h.topics[t.Kind][t.Name])}.Append(*last)
	}
	h.untold = nil
	return data
}

// close ends a feed, which does so by itself in a while if the leader does not hear this.
func (h *hub) close(f *feed) {
	f.stop()
	ctx, cancel := context.WithTimeout(h.door.Context(), time.Second)
	defer cancel()
	_, _ = h.ask(ctx, plan.Feed{Verb: plan.FeedClose, ID: f.id})
}

// lose cuts off all subscribers, unless the feed has ended before.
func (h *hub) lose(f *feed, why error) {
	h.mu.Lock()
	if h.feed != f {
		h.mu.Unlock()
		return
	}
	for kind, topics := range h.topics {
		for _, clients := range topics {
			for c := range clients {
				c.Cut()
			}
		}
		h.topics[kind] = nil
	}
	clear(h.roles)
	h.feed, h.untold, h.bytes = nil, nil, 0
	h.mu.Unlock()
	h.door.Logger.Info("subscribers are cut off: they may have missed messages", "err", why)
	h.close(f)
}

// take passes messages on for as long as the feed lasts.
func (h *hub) take(ctx context.Context, f *feed, p *past) error {
	var known catalog.ID // the keyspace of the last message
	for taken := uint64(0); ; {
		bounded, cancel := context.WithTimeout(ctx, patience)
		data, err := h.ask(bounded, plan.Feed{Verb: plan.FeedTake, ID: f.id, Taken: taken, Wait: awaitTime})
		cancel()
		p.follow(h)
		for taken += uint64(len(data)); err == nil && len(data) > 0; {
			var m keyspace.Message
			if m, data, err = keyspace.NextMessage(data); err != nil {
				break
			}
			if m.Keyspace != known && p.of(m.Keyspace).snap.Collection(m.Keyspace) == nil { // it may be new
				h.door.awaitCatalog(ctx, time.Second, func(s *catalog.Snapshot) bool { return s.Collection(m.Keyspace) != nil })
			}
			known = m.Keyspace
			p.follow(h)
			h.pass(f, p.of(m.Keyspace), m)
		}
		if err != nil {
			return err
		}
	}
}

// pass gives a message to its subscribers, who share one copy of it. To those who may not hear it nothing
// happens at all: being cut off for it would tell them of its channel.
func (h *hub) pass(f *feed, v view, m keyspace.Message) {
	m.Channel, m.Payload = bytes.Clone(m.Channel), bytes.Clone(m.Payload)
	p := &parcel{Message: m, number: h.mail.numbers.Add(1)}
	defer h.door.trimMail()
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
		if c.sub.among.hears(v, m.Keyspace) {
			c.post(letter{parcel: p, by: keyspace.Topic{Kind: kind}})
		}
	}
	if m.Sharded || len(h.topics[keyspace.Pattern]) == 0 {
		return
	}
	for _, a := range h.roles {
		if len(a.patterns) > 0 && a.hears(v, m.Keyspace) {
			a.compare(p)
		}
	}
}

// compare gives a message to the clients whose patterns it fits. Caller holds hub.mu.
func (a *audience) compare(m *parcel) {
	var effort keyspace.Effort
	for pattern, clients := range a.patterns {
		if may, sure := effort.Concerns(pattern, m.Channel); !sure {
			for c := range clients {
				c.Cut()
			}
		} else if may {
			for c := range clients {
				c.post(letter{parcel: m, by: keyspace.Topic{Kind: keyspace.Pattern, Name: pattern}})
			}
		}
	}
}

// hears is false if a role is known not to hear the messages of a keyspace. Caller holds hub.mu.
func (a *audience) hears(v view, id catalog.ID) bool {
	if a.snap != v.snap || a.keyspace != id {
		role, space := v.rights.Known(a.user.Name, a.user.ID), v.snap.Collection(id)
		a.snap, a.keyspace = v.snap, id
		a.may = space == nil || role != nil && privileges(v.rights, v.snap, role, space)&catalog.SelectRight != 0
	}
	return a.may
}

// view is the catalog at some time.
type view struct {
	snap   *catalog.Snapshot
	rights *security.Rights
	ended  time.Time // when a later one was seen
}

func (h *hub) view() view {
	snap := h.door.Catalog()
	return view{snap: snap, rights: h.door.Logins.Rights(snap)}
}

// past has the last view of each keyspace whose messages may outlive it.
type past struct {
	now     view
	dropped map[catalog.ID]view
}

// follow brings it up to date.
func (p *past) follow(h *hub) {
	if h.door.Catalog() == p.now.snap {
		return
	}
	before := p.now
	p.now, before.ended = h.view(), time.Now()
	maps.DeleteFunc(p.dropped, func(_ catalog.ID, v view) bool { return before.ended.Sub(v.ended) > patience })
	for _, c := range before.snap.AllCollections() {
		if c.Engine == catalog.Keyspace && p.now.snap.Collection(c.ID) == nil {
			p.dropped[c.ID] = before
		}
	}
}

// of returns the view that says who hears the messages of a keyspace.
func (p *past) of(id catalog.ID) view {
	if v, ok := p.dropped[id]; ok && p.now.snap.Collection(id) == nil {
		return v
	}
	return p.now
}
