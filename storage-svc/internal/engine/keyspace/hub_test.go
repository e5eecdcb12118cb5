package keyspace

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/engine"
)

// astray is a Host that loses all messages, and also the first report of that loss.
type astray struct {
	engine.Host
	home  *Store
	asked int
}

func (a *astray) Send(ctx context.Context, _ uint16, op func() plan.Op) error {
	feed := op().(*plan.Feed)
	if feed.Verb == plan.FeedPublish {
		return errors.New("lost")
	}
	if a.asked++; a.asked == 1 {
		return errors.New("lost")
	}
	_, err := a.home.Feed(ctx, feed)
	return err
}

func TestFeedsFromBeforeALossEnd(t *testing.T) {
	for _, overflows := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			home := NewStore(t.Context(), 1, true, nil, nil)
			other := NewStore(t.Context(), 2, false, &astray{home: home}, nil)
			ask := func(verb plan.FeedVerb, id uint64) error {
				_, err := home.Feed(t.Context(), &plan.Feed{Verb: verb, ID: id})
				return err
			}
			must(t, ask(plan.FeedOpen, 1))
			if overflows {
				other.hub.outbox = make([]byte, feedBytes)
			}
			if other.hub.addToOutbox(keyspace.Message{}.Append(nil)); overflows {
				other.hub.outbox = nil
			}
			go other.drainOutbox()
			time.Sleep(time.Millisecond)
			must(t, ask(plan.FeedOpen, 2))
			time.Sleep(time.Second)
			if older, younger := ask(plan.FeedSubscribe, 1), ask(plan.FeedSubscribe, 2); older != errNoFeed || younger != nil {
				t.Errorf("the older feed answers %v, the younger %v", older, younger)
			}
		})
	}
}

func TestLateSubscriptionsUndoNothing(t *testing.T) {
	st, topic := NewStore(t.Context(), 1, true, nil, nil), keyspace.Topic{Name: "news"}
	for _, op := range []plan.Feed{
		{Verb: plan.FeedOpen},
		{Verb: plan.FeedSubscribe, Number: 2, Data: keyspace.Subscription{Topic: topic, Clients: 1}.Append(nil)},
		{Verb: plan.FeedSubscribe, Number: 1, Data: keyspace.Subscription{Topic: topic}.Append(nil)},
	} {
		_, err := st.Feed(t.Context(), &op)
		must(t, err)
	}
	if clients, _ := st.hub.countSubscribers(keyspace.Message{Channel: []byte("news")}); clients != 1 {
		t.Errorf("%d clients, want 1", clients)
	}
}

// slow is a Host whose messages take a second to reach the home shard.
type slow struct {
	engine.Host
	got chan []byte
}

func (s slow) Send(_ context.Context, _ uint16, op func() plan.Op) error {
	time.Sleep(time.Second)
	s.got <- op().(*plan.Feed).Data
	return nil
}

func TestWhoPublishesWaitsUntilHomeHasIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host := slow{got: make(chan []byte, 1)}
		st := NewStore(t.Context(), 2, false, host, nil)
		go st.drainOutbox()
		st.hub.addToOutbox(keyspace.Message{}.Append(nil))
		synctest.Wait() // the message is in flight
		if st.Deliver(t.Context()); len(host.got) == 0 {
			t.Error("the client's next message may overtake this one")
		}
	})
}

// A frontend that keeps polling receives a whole burst, and a frontend that has stopped delays it
// only briefly.
func TestABurstWaitsForTheFeeds(t *testing.T) {
	for _, forwarded := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			st := NewStore(t.Context(), 1, true, nil, nil)
			st.hub.feedBytes = 2 << 20
			go st.drainOutbox()
			const asks, gone = 1, 2
			for _, id := range []uint64{asks, gone} {
				_, err := st.Feed(t.Context(), &plan.Feed{Verb: plan.FeedOpen, ID: id, Data: keyspace.Subscription{Clients: 1}.Append(nil)})
				must(t, err)
			}
			var burst, got []byte
			for i := range 8 {
				burst = keyspace.Message{Payload: bytes.Repeat([]byte{byte(i)}, 1<<20)}.Append(burst)
			}
			if forwarded {
				go st.Feed(t.Context(), &plan.Feed{Verb: plan.FeedPublish, Data: burst})
			} else {
				st.hub.addToOutbox(burst)
				go st.Deliver(t.Context())
			}
			for len(got) < len(burst) {
				time.Sleep(300 * time.Millisecond)
				next, err := st.Feed(t.Context(), &plan.Feed{Verb: plan.FeedTake, ID: asks, Taken: uint64(len(got)), Wait: time.Second})
				must(t, err)
				got = append(got, next...)
			}
			if _, err := st.Feed(t.Context(), &plan.Feed{Verb: plan.FeedTake, ID: gone}); err != errNoFeed || !bytes.Equal(got, burst) {
				t.Errorf("the one has got all: %v; the other is answered %v", bytes.Equal(got, burst), err)
			}
		})
	}
}

// distant is a Host whose messages take a second to reach its home Store.
type distant struct{ astray }

func (d *distant) Send(ctx context.Context, vshard uint16, op func() plan.Op) error {
	feed := op().(*plan.Feed)
	if feed.Verb != plan.FeedPublish {
		return d.astray.Send(ctx, vshard, op)
	}
	time.Sleep(time.Second)
	_, err := d.home.Feed(ctx, feed)
	return err
}

func TestNoMessageFollowsOneThatTheOutboxHasDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		home := NewStore(t.Context(), 1, true, nil, nil)
		other := NewStore(t.Context(), 2, false, &distant{astray{home: home}}, nil)
		other.hub.feedBytes = 1
		go other.drainOutbox()
		_, err := home.Feed(t.Context(), &plan.Feed{Verb: plan.FeedOpen, Data: keyspace.Subscription{Clients: 1}.Append(nil)})
		must(t, err)
		go func() {
			for i := range byte(20) { // the first is in flight, the second waits, and the third is dropped
				other.hub.addToOutbox(keyspace.Message{Payload: []byte{i}}.Append(nil))
				park(t.Context(), nil, 300*time.Millisecond)
			}
		}()
		var got, next []byte
		for began := time.Now(); err == nil && time.Since(began) < feedLife; got = append(got, next...) {
			next, err = home.Feed(t.Context(), &plan.Feed{Verb: plan.FeedTake, Taken: uint64(len(got)), Wait: time.Second})
		}
		if first := (keyspace.Message{Payload: []byte{0}}).Append(nil); err != errNoFeed || !bytes.HasPrefix(first, got) {
			t.Errorf("got %q, and then %v", got, err)
		}
	})
}
