package resp

import (
	"bytes"
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"nodedb.internal/services/catalog"
	"nodedb.internal/services/dberr"
	"nodedb.internal/services/keyspace"
	"nodedb.internal/services/plan"
	"nodedb.internal/services/rpcclient"
)

// Limits of the subscriptions of a door. Each message is compared with each pattern.
const (
	maxTopicBytes = 16 << 20
	topicOverhead = 64 // bytes that a subscription counts beside its name
	maxPatterns   = 4096
	maxPattern    = 1 << 10 // bytes
)

var errTopics = dberr.New(dberr.ConfigurationLimitExceeded,
	"too many subscriptions: a frontend has at most %d patterns, and %d MiB of names", maxPatterns, maxTopicBytes>>20)

// hub has the subscriptions of a door, and while there are any a feed at the leader of keyspace.Home.
// When that is lost all subscribers are cut off: only so do they learn that they may have missed something.
type hub struct {
	door    *door
	refused atomic.Uint64

	telling sync.Mutex // held while the leader is told; comes before mu

	mu     sync.Mutex // guards what follows
	topics [topicKinds]map[string]map[*conn]struct{}
	bytes  int
	untold map[keyspace.Topic]struct{} // those whose number of clients the leader does not have
	feed   *feed                       // nil: none
}

const topicKinds = keyspace.ShardChannel + 1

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
	size, topics := h.bytes, len(h.topics[kind])
	for _, name := range names {
		if size += len(name) + topicOverhead; h.topics[kind][name] == nil {
			topics++
		}
	}
	if size > maxTopicBytes || kind == keyspace.Pattern && topics > maxPatterns {
		h.refused.Add(1)
		return errTopics
	}
	if h.bytes = size; h.topics[kind] == nil {
		h.topics[kind] = map[string]map[*conn]struct{}{}
	}
	for _, name := range names {
		if h.topics[kind][name] == nil {
			h.topics[kind][name] = map[*conn]struct{}{}
		}
		h.topics[kind][name][c] = struct{}{}
		h.changed(kind, name)
	}
	return nil
}

// remove ends subscriptions, as far as the client has them. tell must follow.
func (h *hub) remove(c *conn, kind keyspace.TopicKind, names []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, name := range names {
		clients := h.topics[kind][name]
		if _, ok := clients[c]; !ok {
			continue
		}
		if delete(clients, c); len(clients) == 0 {
			delete(h.topics[kind], name)
		}
		h.bytes -= len(name) + topicOverhead
		h.changed(kind, name)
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
			go h.take(taking, f)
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
	h.feed, h.untold, h.bytes = nil, nil, 0
	h.mu.Unlock()
	h.door.Logger.Info("subscribers are cut off: they may have missed messages", "err", why)
	h.close(f)
}

// take passes messages on for as long as the feed lasts.
func (h *hub) take(ctx context.Context, f *feed) {
	var known catalog.ID // the keyspace of the last message
	for taken := uint64(0); ; {
		bounded, cancel := context.WithTimeout(ctx, patience)
		data, err := h.ask(bounded, plan.Feed{Verb: plan.FeedTake, ID: f.id, Taken: taken, Wait: awaitTime})
		cancel()
		for taken += uint64(len(data)); err == nil && len(data) > 0; {
			var m keyspace.Message
			if m, data, err = keyspace.NextMessage(data); err != nil {
				break
			}
			if m.Keyspace != known && h.door.Catalog().Collection(m.Keyspace) == nil { // it may be new
				h.door.awaitCatalog(ctx, time.Second, func(s *catalog.Snapshot) bool { return s.Collection(m.Keyspace) != nil })
			}
			known = m.Keyspace
			h.pass(f, m)
		}
		if err != nil {
			h.lose(f, err)
			return
		}
	}
}

// pass gives a message to its subscribers, who share one copy of it.
func (h *hub) pass(f *feed, m keyspace.Message) {
	m.Channel, m.Payload = bytes.Clone(m.Channel), bytes.Clone(m.Payload)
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
		c.post(letter{Message: &m, by: keyspace.Topic{Kind: kind}})
	}
	if m.Sharded {
		return
	}
	for pattern, clients := range h.topics[keyspace.Pattern] {
		if may, sure := keyspace.Concerns(pattern, m.Channel); !sure {
			for c := range clients {
				c.Cut()
			}
		} else if may {
			for c := range clients {
				c.post(letter{Message: &m, by: keyspace.Topic{Kind: keyspace.Pattern, Name: pattern}})
			}
		}
	}
}
