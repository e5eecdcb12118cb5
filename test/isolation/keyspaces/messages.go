package keyspaces

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// messages has one client publish increasing numbers while others subscribe to them.
type messages struct {
	published []outcome    // outcomes of messages 1, 2, ...
	begun     atomic.Int64 // the number of the last message sent
	last      atomic.Int64 // the message that ends the subscriptions; 0 until it is known

	mu   sync.Mutex
	subs []*subscription // guarded by mu
}

// subscription records what one subscriber connection received.
type subscription struct {
	after   int64 // later messages were sent after the subscription was confirmed
	heard   []int64
	relayed bool // other shards relay the messages, so faults may delay or lose some before the disconnect
	deaf    bool // the connection stayed open but stopped receiving
	ended   chan struct{}
}

// checkReceived checks that messages were received once and in order, with no gaps before the last one.
func (s *subscription) checkReceived(published []outcome) error {
	if s.deaf {
		return fmt.Errorf("a subscriber hears nothing after %d messages, and is not cut off", len(s.heard))
	}
	heard, latest := map[int64]bool{}, int64(0)
	for _, n := range s.heard {
		switch {
		case n < 1 || n > int64(len(published)) || published[n-1] == refused:
			return fmt.Errorf("message %d was heard, though it was refused", n)
		case heard[n]:
			return fmt.Errorf("message %d was heard twice", n)
		case n < latest && published[n-1] == done && !s.relayed:
			return fmt.Errorf("message %d was heard after %d", n, latest)
		}
		heard[n], latest = true, max(latest, n)
	}
	for n := s.after + 1; n < latest && !s.relayed; n++ {
		if published[n-1] == done && !heard[n] {
			return fmt.Errorf("message %d was missed by who heard %d, and had subscribed before %d", n, latest, s.after+1)
		}
	}
	return nil
}

func (*messages) setup(*client) error { return nil }

func (m *messages) clients() []operation {
	return []operation{func(_ context.Context, c *client) error { return m.publish(c) }, m.subscribe, m.subscribe}
}

func (m *messages) publish(c *client) error {
	var err error
	if publish := formatCommand("PUBLISH", c.space, m.begun.Add(1)); c.space == spread { // publish from a random shard
		err = c.execMulti(formatCommand("INCR", fmt.Sprint("published:", c.rng.IntN(8))), publish).err
	} else {
		err = c.send(publish).err
	}
	m.published = append(m.published, outcomeOf(err))
	return err
}

// subscribe receives messages until it is disconnected. When the workload stops, the connection
// stays open for check.
func (m *messages) subscribe(ctx context.Context, c *client) error {
	if err := c.do("SUBSCRIBE", c.space).err; err != nil {
		c.close()
		return err
	}
	s, conn := &subscription{after: m.begun.Load(), relayed: c.space == spread, ended: make(chan struct{})}, c.conn
	c.conn = nil
	m.mu.Lock()
	m.subs = append(m.subs, s)
	m.mu.Unlock()
	go func() {
		defer close(s.ended)
		defer conn.Close()
		for {
			raw, err := conn.Next()
			if err != nil {
				s.deaf = errors.Is(err, os.ErrDeadlineExceeded)
				return
			}
			if r, _ := c.parseReply(raw); len(r.items) == 3 {
				n := r.items[2].number()
				if s.heard = append(s.heard, n); n == m.last.Load() {
					return
				}
			}
		}
	}()
	select {
	case <-s.ended:
		c.h.countError("a subscriber was disconnected")
		time.Sleep(pollInterval)
	case <-ctx.Done():
	}
	return nil
}

func (m *messages) check(c *client) error {
	m.last.Store(m.begun.Load() + 1)
	if err := m.publish(c); err != nil {
		return err
	}
	heard := 0
	for _, s := range m.subs {
		<-s.ended
		if err := s.checkReceived(m.published); err != nil {
			return err
		}
		heard += len(s.heard)
	}
	if heard == 0 {
		return errors.New("no subscriber received a message")
	}
	return nil
}
