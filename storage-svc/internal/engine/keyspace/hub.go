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
	feedBytes = 64 << 20 // of messages that wait; while a feed has more, further ones stay in the outbox
	takeBytes = 1 << 20  // beyond which an answer takes no further message
	maxFeeds  = 4096
	// topicBytes bounds the names that the clients of one frontend have subscribed to.
	topicBytes = 256 << 20
	// feedPatience is how long a feed that is full may take nothing, before it is given up.
	feedPatience = time.Second
)

// hub hands messages to the feeds of frontends, if its shard is that of keyspace.Home; else it sends them
// there. It keeps nothing beyond the run.
type hub struct {
	home      bool
	feedBytes int
	more      chan struct{} // outbox has messages

	out    sync.Mutex // guards what follows it; it is taken under the shard's mutex, and under mu
	outbox []byte
	lost   time.Time // when messages were last, unless home has heard of it
	// carried is closed when the messages that are in the outbox now have gone home; nil: nobody waits for
	// that. Nobody does while home is away.
	carried chan struct{}
	away    bool

	mu     sync.Mutex // guards all below; it is taken under Store.mu
	feeds  map[uint64]*feed
	closed bool
	behind time.Time     // since when the outbox has waited for feeds, without having been empty
	room   chan struct{} // closed when a feed has less, or has ended; nil: nobody waits
}

// feed is what a frontend has subscribed to, and has not got yet.
type feed struct {
	topics        [keyspace.ShardChannel + 1]map[string]int // clients
	bytes         int                                       // of topics
	messages      []byte
	taken         uint64 // bytes before messages
	opened, heard time.Time
	full          time.Time     // since when it has kept messages waiting, and taken nothing
	number        uint64        // of the last subscriptions
	news          chan struct{} // closed when there are messages, or it has ended; nil: nobody waits
}

func (h *hub) init(home bool) {
	h.home, h.feedBytes, h.more, h.feeds = home, feedBytes, make(chan struct{}, 1), map[uint64]*feed{}
}

func (f *feed) audience(m keyspace.Message) int {
	if m.Sharded {
		return f.topics[keyspace.ShardChannel][string(m.Channel)]
	}
	n := f.topics[keyspace.Channel][string(m.Channel)]
	var effort keyspace.Effort
	for pattern, clients := range f.topics[keyspace.Pattern] {
		if may, _ := effort.Concerns(pattern, m.Channel); may {
			n += clients
		}
	}
	return n
}

// audience counts who has subscribed to a message, as far as that is known here, and tells whether it is
// worth sending.
func (h *hub) audience(m keyspace.Message) (clients int, wanted bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, f := range h.feeds {
		clients += f.audience(m)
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

// post takes messages that stand. It is called as their entry is applied, and so waits for nobody.
func (h *hub) post(messages []byte) {
	if len(messages) == 0 {
		return
	}
	h.out.Lock()
	defer h.out.Unlock()
	if h.home || len(h.outbox) < h.feedBytes { // at home who publishes waits for deliver
		h.outbox = append(h.outbox, messages...)
	} else {
		h.lost = time.Now()
	}
	h.stir()
}

func (h *hub) stir() {
	select {
	case h.more <- struct{}{}:
	default:
	}
}

// posted takes the first messages out of the outbox.
func (h *hub) posted() []byte {
	h.out.Lock()
	defer h.out.Unlock()
	next := some(h.outbox)
	if h.outbox = h.outbox[len(next):]; len(h.outbox) == 0 {
		h.outbox = nil
	}
	return next
}

// Deliver returns once the feeds have what was published in this shard by entries that are applied, or
// will be ended for it: what a client publishes next, elsewhere, must not overtake it.
func (st *Store) Deliver(ctx context.Context) {
	h := &st.hub
	if h.home {
		for room := h.handOut(); room != nil; room = h.handOut() {
			if _, err := park(ctx, room, feedPatience/4); err != nil {
				break // carry goes on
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
	if h.stir(); !away {
		select {
		case <-carried:
		case <-ctx.Done():
		case <-st.ctx.Done():
		}
	}
}

// handOut empties the outbox into the feeds, or returns what to wait for while one is full.
func (h *hub) handOut() (room chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for h.pending() {
		if h.crowded() {
			if h.room == nil {
				h.room = make(chan struct{})
			}
			return h.room
		}
		h.send(h.posted())
	}
	h.behind = time.Time{}
	return nil
}

func (h *hub) pending() bool {
	h.out.Lock()
	defer h.out.Unlock()
	return len(h.outbox) > 0
}

// crowded tells whether a feed is full, and ends those that have been waited for long enough. Caller holds h.mu.
func (h *hub) crowded() (full bool) {
	for id, f := range h.feeds {
		if len(f.messages) <= h.feedBytes {
			continue
		}
		now := time.Now()
		f.full, h.behind = cmp.Or(f.full, now), cmp.Or(h.behind, now)
		if now.Sub(f.full) >= feedPatience || now.Sub(h.behind) >= feedLife {
			h.end(id)
		} else {
			full = true
		}
	}
	return full
}

// eased wakes who waits for room. Caller holds h.mu.
func (h *hub) eased() {
	if h.room != nil {
		close(h.room)
		h.room = nil
	}
}

// whole returns messages up to the first that is none.
func whole(messages []byte) []byte {
	for rest := messages; ; {
		_, behind, err := keyspace.NextMessage(rest)
		if err != nil {
			return messages[:len(messages)-len(rest)]
		}
		rest = behind
	}
}

// send hands out messages, up to the first that is none. Caller holds h.mu.
func (h *hub) send(messages []byte) {
	for {
		m, rest, err := keyspace.NextMessage(messages)
		if err != nil {
			return
		}
		for _, f := range h.feeds {
			if f.audience(m) == 0 {
				continue
			}
			f.tell()
			f.messages = append(f.messages, messages[:len(messages)-len(rest)]...)
		}
		messages = rest
	}
}

func (f *feed) tell() {
	if f.news != nil {
		close(f.news)
		f.news = nil
	}
}

// some returns the first messages, about takeBytes of them.
func some(messages []byte) []byte {
	rest := messages
	for len(rest) > 0 && len(messages)-len(rest) < takeBytes {
		_, rest, _ = keyspace.NextMessage(rest)
	}
	n := len(messages) - len(rest)
	return messages[:n:n]
}

// carry empties the outbox until the run ends. Messages go home at most once.
func (st *Store) carry() {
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
		for st.ctx.Err() == nil && st.forward() {
		}
	}
}

// Lost has the feeds ended that are from before a time: messages for them may have been lost until then.
func (st *Store) Lost(until time.Time) {
	h := &st.hub
	h.out.Lock()
	defer h.out.Unlock()
	if until.After(h.lost) {
		h.lost = until
	}
	h.stir()
}

// forward tells home of a loss, and sends it all messages so far. It is false if there is neither.
func (st *Store) forward() bool {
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
		next := some(messages)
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

// expire ends the feeds of frontends that have gone.
func (h *hub) expire(now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for id, f := range h.feeds {
		if now.Sub(f.heard) > feedLife {
			h.end(id)
		}
	}
}

func (h *hub) end(id uint64) {
	if f := h.feeds[id]; f != nil {
		f.tell()
		h.eased()
		delete(h.feeds, id)
	}
}

func (h *hub) close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.closed = true
	for id := range h.feeds {
		h.end(id)
	}
}

var errNoFeed error = dberr.New(dberr.UndefinedObject, "messages may have been missed")

// Feed carries out a plan.Feed.
func (st *Store) Feed(ctx context.Context, op *plan.Feed) ([]byte, error) {
	h := &st.hub
	switch {
	case !h.home:
		return nil, keyspace.ErrMalformed
	case op.Verb == plan.FeedPublish:
		// The outbox keeps their order, and their sender must not take a long wait for a loss.
		soon, cancel := context.WithTimeout(ctx, feedPatience)
		defer cancel()
		h.post(whole(op.Data))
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

// serve does what can be done at once. Who takes and finds nothing gets something to wait for.
func (h *hub) serve(op *plan.Feed) (messages []byte, news chan struct{}, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	f := h.feeds[op.ID]
	switch {
	case h.closed:
		return nil, nil, engine.ErrStopped
	case op.Verb == plan.FeedClose:
		h.end(op.ID)
		return nil, nil, nil
	case op.Verb == plan.FeedMissed:
		for id, f := range h.feeds {
			if time.Since(f.opened) >= op.Age {
				h.end(id)
			}
		}
		return nil, nil, nil
	case f != nil:
	case op.Verb != plan.FeedOpen:
		return nil, nil, errNoFeed
	case len(h.feeds) >= maxFeeds:
		return nil, nil, dberr.New(dberr.TooManyConnections, "%d frontends have subscribers", maxFeeds)
	default:
		f = &feed{topics: [...]map[string]int{{}, {}, {}}, opened: time.Now()}
		h.feeds[op.ID] = f
	}
	if f.heard = time.Now(); op.Verb != plan.FeedTake {
		return nil, nil, f.subscribe(op.Number, op.Data)
	}
	got := op.Taken - f.taken
	if op.Taken < f.taken || got > uint64(len(f.messages)) {
		return nil, nil, errNoFeed
	}
	if got > 0 {
		f.full = time.Time{}
		h.eased()
	}
	if f.messages, f.taken = f.messages[got:], op.Taken; len(f.messages) > 0 {
		return some(f.messages), nil, nil
	}
	if f.messages = nil; f.news == nil {
		f.news = make(chan struct{})
	}
	return nil, f.news, nil
}

func (f *feed) subscribe(number uint64, data []byte) (err error) {
	if number < f.number { // its sender has given it up, and sent it again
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
			return dberr.New(dberr.ProgramLimitExceeded, "the clients of this frontend have subscribed to too much")
		}
		topics[s.Name], f.bytes = s.Clients, f.bytes+size
	}
	return nil
}
