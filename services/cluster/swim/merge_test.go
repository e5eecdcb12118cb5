package swim

import (
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"nodedb.internal/services/rpc/wire"
)

// rules has one row for each pair of known and reported state. Each letter is the verdict for one
// reported incarnation: an older epoch, an older counter, the same incarnation, a newer counter,
// and a newer epoch.
var rules = []struct {
	known, said State
	verdicts    string
}{
	{Unknown, Alive, "ttttt"},
	{Unknown, Suspect, "ttttt"},
	{Unknown, Dead, "ttttt"},
	{Unknown, Left, "ttttt"},

	{Alive, Alive, "---tt"},
	{Alive, Suspect, "--ttt"},
	{Alive, Dead, "--ttt"},
	{Alive, Left, "--ttt"},

	{Suspect, Alive, "---tt"},
	{Suspect, Suspect, "--ctt"},
	{Suspect, Dead, "--ttt"},
	{Suspect, Left, "--ttt"},

	{Dead, Alive, "---tt"},
	{Dead, Suspect, "---tt"},
	{Dead, Dead, "---tt"},
	{Dead, Left, "--ttt"},

	{Left, Alive, "----t"},
	{Left, Suspect, "----t"},
	{Left, Dead, "----t"},
	{Left, Left, "----t"},
}

func TestEveryPairHasAVerdict(t *testing.T) {
	letters := map[verdict]byte{ignore: '-', take: 't', confirm: 'c'}
	known := wire.Incarnation{Epoch: 5, Counter: 5}
	said := []wire.Incarnation{{Epoch: 4, Counter: 9}, {Epoch: 5, Counter: 4}, known, {Epoch: 5, Counter: 6}, {Epoch: 6}}
	seen := map[[2]State]bool{}
	for _, r := range rules {
		seen[[2]State{r.known, r.said}] = true
		got := ""
		for _, s := range said {
			got += string(letters[compareUpdate(r.known, known, r.said, s)])
		}
		if got != r.verdicts {
			t.Errorf("known %d, said %d: got %s, want %s", r.known, r.said, got, r.verdicts)
		}
	}
	if len(seen) != 5*4 {
		t.Errorf("%d of 20 pairs have a row", len(seen))
	}
}

// The final state does not depend on the order of the updates.
func TestOrderDoesNotMatter(t *testing.T) {
	for seed := range uint64(300) {
		rng := rand.New(rand.NewPCG(seed, 1))
		var news []wire.SwimUpdate
		for range 12 {
			u := wire.SwimUpdate{
				Contact: &wire.SwimContact{Member: "x"}, State: Alive + State(rng.IntN(4)),
				Incarnation: wire.Incarnation{Epoch: 1 + rng.Uint64N(2), Counter: rng.Uint64N(3)}, By: "y",
			}
			if u.State == Left { // Left is a member's last update in an epoch
				u.Incarnation.Counter = 3
			}
			news = append(news, u)
		}
		var want [2]any
		for round := range 4 {
			c := newCore(t, DefaultConfig(), "x")
			c.Step(0, Received{From: "y", Message: &wire.SwimMessage{Kind: wire.SwimGossip, Updates: news}})
			m := c.findMember("x")
			if got := [2]any{m.state, m.inc}; round > 0 && got != want {
				t.Fatalf("seed %d: %v, and in another order %v\n%v", seed, want, got, news)
			}
			want = [2]any{m.state, m.inc}
			rng.Shuffle(len(news), func(i, j int) { news[i], news[j] = news[j], news[i] })
		}
	}
}

// newCore returns a Core named "me" that knows the given members. All of them have epoch 1.
func newCore(t *testing.T, cfg Config, members ...string) *Core {
	t.Helper()
	c, err := New(cfg, wire.SwimContact{Member: "me", Role: "storage", Addr: "me:1"}, 1, rand.New(rand.NewPCG(1, 2)), 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range members {
		c.Introduce(&wire.SwimContact{Member: m, Role: "storage", Addr: m + ":1"}, wire.Incarnation{Epoch: 1})
	}
	return c
}

func TestSuspicionTimeouts(t *testing.T) {
	cfg := DefaultConfig()
	cfg.SuspicionMult = 4 // matches the defaults in the Lifeguard paper
	for _, x := range []struct {
		members           int
		least, one, most_ float64 // seconds: with all, one and no confirmations
	}{{32, 6.0, 17.1, 36.1}, {128, 8.4, 24, 50.6}, {1000, 12, 34.1, 72}} {
		c := newCore(t, cfg, "x")
		c.living = x.members - 1
		m := c.findMember("x")
		m.trouble = &trouble{by: []string{"a"}}
		c.startSuspicion(m)
		at := func(by ...string) float64 {
			m.trouble.by = by
			return float64(c.suspicionDeadline(m.trouble).Round(100*time.Millisecond)) / 1e9
		}
		if a, b, d := at("a"), at("a", "b"), at("a", "b", "d"); a != x.most_ || b != x.one || d != x.least {
			t.Errorf("%d members: %v, %v, %v s; want %v, %v, %v", x.members, a, b, d, x.most_, x.one, x.least)
		}
	}
}

// A member is probed at least once in 2n-1 intervals.
func TestRoundRobinBoundsTheWait(t *testing.T) {
	names := []string{"a", "b", "c", "d", "e", "f", "g"}
	cfg := DefaultConfig()
	c := newCore(t, cfg, names...)
	last := map[string]int{}
	longest := 0
	for round := 1; round <= 2000; round++ {
		now := time.Duration(round) * cfg.Interval
		for _, s := range c.Step(now, Tick{}).Send {
			if s.Message.Kind == wire.SwimPing {
				longest = max(longest, round-last[s.To])
				last[s.To] = round
				c.Step(now, Received{From: s.To, Message: &wire.SwimMessage{Kind: wire.SwimAck, Sequence: s.Message.Sequence}})
			}
		}
	}
	if n := len(names); longest != 2*n-1 {
		t.Errorf("the longest wait was %d intervals, want %d", longest, 2*n-1)
	}
}

func TestSettingsAreChecked(t *testing.T) {
	if err := DefaultConfig().Validate(); err != nil {
		t.Fatal(err)
	}
	v := reflect.TypeFor[Config]()
	for i := range v.NumField() {
		if v.Field(i).Type.Kind() == reflect.Struct {
			continue
		}
		for _, x := range []int64{-1, 1 << 62} {
			c := DefaultConfig()
			reflect.ValueOf(&c).Elem().Field(i).SetInt(x)
			if c.Validate() == nil {
				t.Errorf("%s of %d is accepted", v.Field(i).Name, x)
			}
		}
	}
	rng := rand.New(rand.NewPCG(1, 1))
	for _, self := range []wire.SwimContact{{}, {Member: string(make([]byte, wire.MaxSwimName+1))}} {
		if _, err := New(DefaultConfig(), self, 1, rng, 0); err == nil {
			t.Errorf("a member named %q is accepted", self.Member)
		}
	}
	if _, err := New(DefaultConfig(), wire.SwimContact{Member: "me"}, wire.MaxIncarnation, rng, 0); err == nil {
		t.Error("an epoch without a next is accepted")
	}
}

func TestTheDeadAreForgotten(t *testing.T) {
	cfg := DefaultConfig()
	cfg.Forget = time.Minute
	c := newCore(t, cfg, "a", "b", "d", "e")
	c.Step(0, Roster{Members: []string{"a", "d"}})
	forgotten := ""
	hear := func(now time.Duration, updates ...wire.SwimUpdate) {
		out := c.Step(now, Received{From: "a", Message: &wire.SwimMessage{Kind: wire.SwimGossip, Updates: updates}})
		checkCore(t, c, now, out)
		for _, e := range out.Events {
			if e.To == Unknown {
				forgotten += e.Contact.Member
			}
		}
	}
	said := func(name string, s State) wire.SwimUpdate {
		return wire.SwimUpdate{Contact: &wire.SwimContact{Member: name}, State: s, Incarnation: wire.Incarnation{Epoch: 1}, By: "a"}
	}
	hear(time.Second, said("b", Dead), said("d", Dead), said("e", Left))
	for now := 2 * time.Second; now < 3*time.Minute; now += time.Second {
		hear(now)
	}
	for name, want := range map[string]State{"b": Unknown, "d": Dead, "e": Unknown} {
		if got := c.State(name); got != want {
			t.Errorf("%s is %d, want %d", name, got, want)
		}
	}
	if forgotten != "be" {
		t.Errorf("forgotten are %q", forgotten)
	}
}

func TestPingsForOthersAreLimited(t *testing.T) {
	c := newCore(t, DefaultConfig(), "a", "b")
	for range 2 * maxRelays {
		c.Step(0, Received{From: "a", Message: &wire.SwimMessage{Kind: wire.SwimPingReq, Target: "b"}})
	}
	if len(c.relays) != maxRelays {
		t.Errorf("%d pings for others at once", len(c.relays))
	}
	c.Step(DefaultConfig().Interval, Tick{})
	if len(c.relays) != 0 {
		t.Errorf("%d pings for others are never forgotten", len(c.relays))
	}
}
