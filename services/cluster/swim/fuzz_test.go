package swim

import (
	"math/rand/v2"
	"testing"
	"time"

	"nodedb.internal/services/rpc/wire"
)

// FuzzStep feeds a Core arbitrary messages from peers, and advances the time between them.
func FuzzStep(f *testing.F) {
	for _, m := range []*wire.SwimMessage{
		{Kind: wire.SwimPing, Sequence: 1},
		{Kind: wire.SwimPingReq, Sequence: 1, Target: "b"},
		{Kind: wire.SwimAck, Sequence: 1},
		{Kind: wire.SwimSync, Updates: []wire.SwimUpdate{
			{Contact: &wire.SwimContact{Member: "me"}, State: Left, Incarnation: wire.Incarnation{Epoch: 4, Counter: 4}},
			{Contact: &wire.SwimContact{Member: "b", Draining: true}, State: Dead, Incarnation: wire.Incarnation{Epoch: 4}, By: "c"},
			{Contact: &wire.SwimContact{Member: "x", Addr: "x:1"}, State: Alive, Incarnation: wire.Incarnation{Epoch: 4}},
		}},
	} {
		f.Add(m.Append(nil), m.Append(nil), uint64(3))
	}
	f.Fuzz(func(t *testing.T, one, two []byte, seed uint64) {
		cfg := DefaultConfig()
		cfg.MaxMembers = 6
		rng := rand.New(rand.NewPCG(seed, 1))
		c := newCore(t, cfg, "a", "b", "c")
		c.Step(0, Roster{Members: []string{"a", "r"}})
		now := time.Duration(0)
		_, inc := c.Self()
		for range 40 {
			now += time.Duration(rng.Int64N(int64(3 * time.Second)))
			b, in := one, Input(Tick{})
			if rng.IntN(2) == 0 {
				b = two
			}
			if m, err := wire.DecodeSwimMessage(b); err == nil && rng.IntN(3) > 0 {
				in = Received{From: string(rune('a' + rng.IntN(5))), Message: m}
			}
			out := c.Step(now, in)
			checkCore(t, c, now, out)
			_, next := c.Self()
			if next.Compare(inc) < 0 {
				t.Fatalf("the incarnation went from %v to %v", inc, next)
			}
			inc = next
		}
	})
}

// checkCore checks the invariants of a Core.
func checkCore(t *testing.T, c *Core, now time.Duration, out Output) {
	t.Helper()
	living := 0
	for i, m := range c.members {
		if isLive(m.state) {
			living++
		}
		if (m.state == Alive) != (m.trouble == nil) || c.index[m.contact.Member] != int32(i) || m.state == Unknown {
			t.Fatalf("member %+v", m)
		}
	}
	if living != c.living || len(c.members) > c.cfg.MaxMembers || len(c.order) != len(c.members) || len(c.index) != len(c.members) {
		t.Fatalf("%d living, %d counted, %d known", living, c.living, len(c.members))
	}
	if c.Next() < now || c.health < 0 || c.health > c.cfg.MaxHealth || c.queue.len() > c.cfg.MaxMembers+1 || len(c.lost) != len(c.isLost) {
		t.Fatalf("next %v at %v, health %d, %d in the queue, %d and %d lost", c.Next(), now, c.health, c.queue.len(), len(c.lost), len(c.isLost))
	}
	for _, s := range out.Send {
		b := s.Message.Append(nil)
		if s.Message.Kind < wire.SwimSync && len(b) > c.cfg.MaxDatagram {
			t.Fatalf("a message of %d bytes", len(b))
		}
		if _, err := wire.DecodeSwimMessage(b); err != nil {
			t.Fatalf("what it sends is not read: %v", err)
		}
		if s.To == c.self.Member {
			t.Fatal("it speaks to itself")
		}
	}
}
