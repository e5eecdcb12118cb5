package keyspace

import (
	"cmp"
	"context"
	"sync"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/engine"
)

const (
	feedLife  = 10 * time.Second
	feedBytes = 64 << 20 // queued bytes above which a feed is full, and new messages stay in the outbox
	takeBytes = 1 << 20  // a response takes no more messages beyond this size
	maxFeeds  = 4096
	// topicBytes limits the total size of the names that one frontend's clients subscribe to.
	topicBytes = 256 << 20
	// fullFeedTimeout is how long a full feed may go unread before it is closed.
	fullFeedTimeout = time.Second
)

// hub distributes pub/sub messages. On the home shard, which has keyspace.Home, it appends them to
// the feeds of frontends. On other shards it forwards them to the home shard. Its state lasts for
// one leader epoch.
type hub struct {
	home      bool
	feedBytes int
	more      chan struct{} // signaled when the outbox has messages

	out    sync.Mutex // guards the fields up to mu; acquired after the shard's mutex and after mu
	outbox []byte
	lost   time.Time // time of the last message loss not yet reported to the home shard
	// carried is closed when the messages now in the outbox have been forwarded. It is nil if no
	// publisher is waiting. Publishers do not wait while away is set, which means that the home
	// shard is unreachable.
	carried chan struct{}
	away    bool

	mu     sync.Mutex // guards the fields below; acquired after Store.mu
	feeds  map[uint64]*feed
	closed bool
	behind time.Time     // since when the outbox has been continuously waiting for full feeds
	room   chan struct{} // closed when a feed is read or closed; nil if there is no waiter
}

// feed holds a frontend's subscriptions and the messages that it has not acknowledged yet.
type feed struct {
	topics              [keyspace.ShardChannel + 1]map[string]int // number of clients per topic
	bytes               int                                       // size of topics
	messages            []byte
	taken               uint64 // stream offset of messages[0]
	opened, lastRequest time.Time
	full                time.Time     // since when the feed has been full and unread
	number              uint64        // sequence number of the last subscription update
	news                chan struct{} // closed when messages arrive or the feed ends; nil if there is no waiter
}

func (h *hub) init(home bool) {
	h.home, h.feedBytes, h.more, h.feeds = home, feedBytes, make(chan struct{}, 1), map[uint64]*feed{}
}

func (f *feed) countSubscribers(m keyspace.Message) int {
	if m.Sharded {
		return f.topics[keyspace.ShardChannel][string(m.Channel)]
	}
	n := f.topics[keyspace.Channel][string(m.Channel)]
	var effort keyspace.MatchBudget
	for pattern, clients := range f.topics[keyspace.Pattern] {
		if may, _ := effort.Matches(pattern, m.Channel); may {
			n += clients
		}
	}
	return n
}

// countSubscribers returns the number of subscribers to a message that this shard knows of, and whether the
// message needs to be sent.
func (h *hub) countSubscribers(m keyspace.Message) (clients int, wanted bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, f := range h.feeds {
		clients += f.countSubscribers(m)
	}
	return clients, clients > 0 || !h.home
}

func (h *hub) subscriptions(yield func(keyspace.Subscription) bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, f := range h.feeds {
		for kind, topics := range f.topics {
			for name, clients := range topics {
				if !yield(keyspace.Subscription{Topic: keyspace.Topic{Kind: keyspace.TopicKind(kind), Name: name}, Clients: clients}) {
					return
				}
			}
		}
	}
}

// addToOutbox adds committed messages to the outbox. It is called while their log entry is applied, so it
// must not block.
func (h *hub) addToOutbox(messages []byte) {
	if len(messages) == 0 {
		return
	}
	h.out.Lock()
	defer h.out.Unlock()
	if h.home || len(h.outbox) < h.feedBytes { // on the home shard, publishers wait in Deliver, which bounds the outbox
		h.outbox = append(h.outbox, messages...)
	} else {
		h.lost = time.Now()
	}
	h.signalOutbox()
}

func (h *hub) signalOutbox() {
	select {
	case h.more <- struct{}{}:
	default:
	}
}

// takeFromOutbox removes and returns the first messages of the outbox.
func (h *hub) takeFromOutbox() []byte {
	h.out.Lock()
	defer h.out.Unlock()
	next := firstMessages(h.outbox)
	if h.outbox = h.outbox[len(next):]; len(h.outbox) == 0 {
		h.outbox = nil
	}
	return next
}

// Deliver returns once the messages of all applied entries of this shard are in the feeds, or the
// feeds are going to be closed for missing them. This keeps a message that the client publishes
// next, on another shard, from overtaking them.
func (st *Store) Deliver(ctx context.Context) {
	h := &st.hub
	if h.home {
		for room := h.fillFeeds(); room != nil; room = h.fillFeeds() {
			if _, err := park(ctx, room, fullFeedTimeout/4); err != nil {
				break // drainOutbox continues in the background
			}
		}
		return
	}
	h.out.Lock()
	if h.carried == nil {
		h.carried = make(chan struct{})
	}
	carried, away := h.carried, h.away
	h.out.Unlock()
	if h.signalOutbox(); !away {
		select {
		case <-carried:
		case <-ctx.Done():
		case <-st.ctx.Done():
		}
	}
}

// fillFeeds moves the outbox into the feeds. If a feed is full, it returns a channel to wait on.
func (h *hub) fillFeeds() (room chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for h.hasPending() {
		if h.hasFullFeed() {
			if h.room == nil {
				h.room = make(chan struct{})
			}
			return h.room
		}
		h.sendToFeeds(h.takeFromOutbox())
	}
	h.behind = time.Time{}
	return nil
}

func (h *hub) hasPending() bool {
	h.out.Lock()
	defer h.out.Unlock()
	return len(h.outbox) > 0
}

// hasFullFeed reports whether any feed is full, after closing the feeds that have been full for too
// long. The caller holds h.mu.
func (h *hub) hasFullFeed() (full bool) {
	for id, f := range h.feeds {
		if len(f.messages) <= h.feedBytes {
			continue
		}
		now := time.Now()
		f.full, h.behind = cmp.Or(f.full, now), cmp.Or(h.behind, now)
		if now.Sub(f.full) >= fullFeedTimeout || now.Sub(h.behind) >= feedLife {
			h.closeFeed(id)
		} else {
			full = true
		}
	}
	return full
}

// wakePublishers wakes the publishers that are waiting for a full feed. The caller holds h.mu.
func (h *hub) wakePublishers() {
	if h.room != nil {
		close(h.room)
		h.room = nil
	}
}

// validMessages returns the messages that precede the first malformed one.
func validMessages(messages []byte) []byte {
	for rest := messages; ; {
		_, behind, err := keyspace.NextMessage(rest)
		if err != nil {
			return messages[:len(messages)-len(rest)]
		}
		rest = behind
	}
}

// sendToFeeds appends messages to the subscribed feeds, stopping at the first malformed one. The caller
// holds h.mu.
func (h *hub) sendToFeeds(messages []byte) {
	for {
		m, rest, err := keyspace.NextMessage(messages)
		if err != nil {
			return
		}
		for _, f := range h.feeds {
			if f.countSubscribers(m) == 0 {
				continue
			}
			f.wakeReader()
			f.messages = append(f.messages, messages[:len(messages)-len(rest)]...)
		}
		messages = rest
	}
}

func (f *feed) wakeReader() {
	if f.news != nil {
		close(f.news)
		f.news = nil
	}
}

// firstMessages returns the first messages, about takeBytes in total.
func firstMessages(messages []byte) []byte {
	rest := messages
	for len(rest) > 0 && len(messages)-len(rest) < takeBytes {
		_, rest, _ = keyspace.NextMessage(rest)
	}
	n := len(messages) - len(rest)
	return messages[:n:n]
}

// drainOutbox delivers or forwards the outbox until the leader epoch ends. Each message is forwarded at
// most once.
func (st *Store) drainOutbox() {
	for {
		select {
		case <-st.hub.more:
		case <-st.ctx.Done():
			return
		}
		if st.hub.home {
			st.Deliver(st.ctx)
			continue
		}
		for st.ctx.Err() == nil && st.forwardOutbox() {
		}
	}
}

// Lost reports that messages may have been lost up to the given time. The feeds that were opened
// before then will be closed.
func (st *Store) Lost(until time.Time) {
	h := &st.hub
	h.out.Lock()
	defer h.out.Unlock()
	if until.After(h.lost) {
		h.lost = until
	}
	h.signalOutbox()
}

// forwardOutbox reports any loss to the home shard and then sends it the outbox. It returns false if
// there was nothing to do.
func (st *Store) forwardOutbox() bool {
	h := &st.hub
	h.out.Lock()
	lost, messages, carried := h.lost, h.outbox, h.carried
	h.lost, h.outbox, h.carried = time.Time{}, nil, nil
	h.out.Unlock()
	if carried != nil {
		defer close(carried)
	}
	if lost.IsZero() && len(messages) == 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(st.ctx, feedLife)
	defer cancel()
	var err error
	if !lost.IsZero() {
		err = st.host.Send(ctx, keyspace.Home, func() plan.Op { return &plan.Feed{Verb: plan.FeedMissed, Age: time.Since(lost)} })
	}
	for len(messages) > 0 && err == nil {
		next := firstMessages(messages)
		publish := &plan.Feed{Verb: plan.FeedPublish, Data: next}
		if err = st.host.Send(ctx, keyspace.Home, func() plan.Op { return publish }); err == nil {
			messages = messages[len(next):]
		}
	}
	h.out.Lock()
	h.away = err != nil
	h.out.Unlock()
	if err != nil {
		if len(messages) > 0 {
			lost = time.Now()
		}
		st.Lost(lost)
		_, _ = park(ctx, nil, tendSoon)
	}
	return true
}

// expireFeeds closes the feeds of frontends that have stopped polling.
func (h *hub) expireFeeds(now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for id, f := range h.feeds {
		if now.Sub(f.lastRequest) > feedLife {
			h.closeFeed(id)
		}
	}
}

func (h *hub) closeFeed(id uint64) {
	if f := h.feeds[id]; f != nil {
		f.wakeReader()
		h.wakePublishers()
		delete(h.feeds, id)
	}
}

func (h *hub) close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.closed = true
	for id := range h.feeds {
		h.closeFeed(id)
	}
}

var errNoFeed error = dberr.New(dberr.UndefinedObject, "messages may have been missed")

// Feed executes a plan.Feed.
func (st *Store) Feed(ctx context.Context, op *plan.Feed) ([]byte, error) {
	h := &st.hub
	switch {
	case !h.home:
		return nil, keyspace.ErrMalformed
	case op.Verb == plan.FeedPublish:
		// The outbox preserves the order of the messages. The wait is limited, because the sender
		// would treat a long delay as a loss.
		soon, cancel := context.WithTimeout(ctx, fullFeedTimeout)
		defer cancel()
		h.addToOutbox(validMessages(op.Data))
		st.Deliver(soon)
		return nil, nil
	}
	messages, news, err := h.serve(op)
	if news == nil {
		return messages, err
	}
	if _, err := park(ctx, news, min(op.Wait, feedLife/2)); err != nil {
		return nil, err
	}
	messages, _, err = h.serve(op)
	return messages, err
}

// serve performs the non-blocking part of an operation. For a FeedTake that finds no messages, it
// returns a channel to wait on.
func (h *hub) serve(op *plan.Feed) (messages []byte, news chan struct{}, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	f := h.feeds[op.ID]
	switch {
	case h.closed:
		return nil, nil, engine.ErrStopped
	case op.Verb == plan.FeedClose:
		h.closeFeed(op.ID)
		return nil, nil, nil
	case op.Verb == plan.FeedMissed:
		for id, f := range h.feeds {
			if time.Since(f.opened) >= op.Age {
				h.closeFeed(id)
			}
		}
		return nil, nil, nil
	case f != nil:
	case op.Verb != plan.FeedOpen:
		return nil, nil, errNoFeed
	case len(h.feeds) >= maxFeeds:
		return nil, nil, dberr.New(dberr.TooManyConnections, "too many frontends have subscribers (the limit is %d)", maxFeeds)
	default:
		f = &feed{topics: [...]map[string]int{{}, {}, {}}, opened: time.Now()}
		h.feeds[op.ID] = f
	}
	if f.lastRequest = time.Now(); op.Verb != plan.FeedTake {
		return nil, nil, f.subscribe(op.Number, op.Data)
	}
	got := op.Taken - f.taken
	if op.Taken < f.taken || got > uint64(len(f.messages)) {
		return nil, nil, errNoFeed
	}
	if got > 0 {
		f.full = time.Time{}
		h.wakePublishers()
	}
	if f.messages, f.taken = f.messages[got:], op.Taken; len(f.messages) > 0 {
		return firstMessages(f.messages), nil, nil
	}
	if f.messages = nil; f.news == nil {
		f.news = make(chan struct{})
	}
	return nil, f.news, nil
}

func (f *feed) subscribe(number uint64, data []byte) (err error) {
	if number < f.number { // a delayed request that the sender has already superseded
		return nil
	}
	f.number = number
	for len(data) > 0 {
		var s keyspace.Subscription
		if s, data, err = keyspace.NextSubscription(data); err != nil {
			return err
		}
		topics, size := f.topics[s.Kind], len(s.Name)+64
		if topics[s.Name] > 0 {
			delete(topics, s.Name)
			f.bytes -= size
		}
		if s.Clients == 0 {
			continue
		}
		if f.bytes+size > topicBytes {
			return dberr.New(dberr.ProgramLimitExceeded, "the subscriptions of this frontend's clients exceed the size limit")
		}
		topics[s.Name], f.bytes = s.Clients, f.bytes+size
	}
	return nil
}
