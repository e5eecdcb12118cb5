package oracle

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/tso"
	"nodedb.internal/services/testkit/length"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// cluster simulates a metadata group with one leader at a time, without running Raft.
type cluster struct {
	mu    sync.Mutex
	term  uint64
	lead  *member
	bound uint64 // the committed bound
	rng   *rand.Rand

	// The remaining fields inject bugs.
	confirmsBlindly bool // Confirm always succeeds
	forgetsBound    bool // a new leader starts with a bound of 0
	raisesAlone     bool // RaiseBound commits nothing
}

// member is one member's view of the cluster. It may not know yet that it has been deposed.
type member struct {
	c    *cluster
	term uint64 // term in which it believes it is the leader, or 0
}

func (m *member) Leading() (uint64, error) {
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	if m.term == 0 {
		return 0, dberr.New(dberr.NotLeader, "not here")
	}
	return m.term, nil
}

func (m *member) Confirm(context.Context) error {
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	if m.c.confirmsBlindly || m.c.lead == m {
		return nil
	}
	m.term = 0
	return dberr.New(dberr.NotLeader, "deposed")
}

func (m *member) Bound() uint64 {
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	if m.c.forgetsBound {
		return 0
	}
	return m.c.bound
}

func (m *member) RaiseBound(_ context.Context, bound uint64) error {
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	if m.c.lead != m {
		return dberr.New(dberr.NotLeader, "deposed")
	}
	if !m.c.raisesAlone {
		m.c.bound = max(m.c.bound, bound)
	}
	return nil
}

// elect makes m the leader without notifying the old leader.
func (c *cluster) elect(m *member) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.term++
	m.term = c.term
	c.lead = m
}

// history runs random elections, restarts, clock jumps and fetches, and returns the first
// violation. A fetch that begins after another has ended must get a greater timestamp.
func history(seed uint64, plant func(*cluster)) error {
	rng := rand.New(rand.NewPCG(seed, 1))
	c := &cluster{rng: rng}
	if plant != nil {
		plant(c)
	}
	clock := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	now := func() time.Time { return clock }
	members := make([]*member, 3)
	oracles := make([]*Oracle, 3)
	for i := range members {
		members[i] = &member{c: c}
		oracles[i] = New(members[i], now)
	}
	c.elect(members[0])
	issued := map[uint64]bool{}
	var last uint64
	for step := range 300 {
		i := rng.IntN(3)
		switch rng.IntN(8) {
		case 0:
			c.elect(members[i])
		case 1: // A restart loses the state in memory.
			oracles[i] = New(members[i], now)
			c.mu.Lock()
			members[i].term = 0
			again := c.lead == members[i]
			c.mu.Unlock()
			if again {
				c.elect(members[i])
			}
		case 2:
			clock = clock.Add(time.Duration(rng.IntN(5000)-2000) * time.Millisecond)
		default:
			n := 1 + rng.IntN(2000)
			first, err := oracles[i].Fetch(context.Background(), n, 0)
			if err != nil {
				if !errors.Is(err, dberr.NotLeader) {
					return fmt.Errorf("step %d: %w", step, err)
				}
				continue
			}
			if first <= last {
				return fmt.Errorf("step %d: %d was issued after %d", step, first, last)
			}
			for k := range n {
				ts := first + uint64(k)*tso.Step
				if issued[ts] {
					return fmt.Errorf("step %d: %d was issued twice", step, ts)
				}
				issued[ts] = true
			}
			last = first + uint64(n-1)*tso.Step
		}
	}
	return nil
}

func TestTimestampsRiseWhoeverLeads(t *testing.T) {
	length.Long(t)
	for seed := range uint64(300) {
		if err := history(seed, nil); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

// Each of the three rules is necessary: without it, the history shows a violation.
func TestPlantedBugsAreCaught(t *testing.T) {
	for name, plant := range map[string]func(*cluster){
		"leadership is not confirmed":           func(c *cluster) { c.confirmsBlindly = true },
		"a new leader does not begin at bound":  func(c *cluster) { c.forgetsBound = true },
		"the bound is not agreed on before use": func(c *cluster) { c.raisesAlone = true },
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(300) {
				if err := history(seed, plant); err != nil {
					t.Logf("seed %d: %v", seed, err)
					return
				}
			}
			t.Error("the injected bug was not detected")
		})
	}
}

func TestTheClockIsFollowedAndNeverBackwards(t *testing.T) {
	c := &cluster{}
	m := &member{c: c}
	c.elect(m)
	clock := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	o := New(m, func() time.Time { return clock })
	a, err := o.Fetch(t.Context(), 1, 0)
	if err != nil || !tso.Time(a).Equal(clock) {
		t.Fatalf("got %v, %v; want %v", tso.Time(a), err, clock)
	}
	clock = clock.Add(time.Hour)
	if a, err = o.Fetch(t.Context(), 1, 0); err != nil || !tso.Time(a).Equal(clock) {
		t.Fatalf("an hour later: got %v, %v; want %v", tso.Time(a), err, clock)
	}
	clock = clock.Add(-2 * time.Hour)
	b, err := o.Fetch(t.Context(), 1, 0)
	if err != nil || b != a+tso.Step {
		t.Errorf("clock set back: got %d, %v; want %d", b, err, a+tso.Step)
	}
}

// gated is a group whose Confirm blocks until the test releases it.
type gated struct {
	*member
	calls chan chan error
}

func (g gated) Confirm(ctx context.Context) error {
	answer := make(chan error)
	select {
	case g.calls <- answer:
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case err := <-answer:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func TestFetchesShareAConfirmation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{}
		g := gated{&member{c: c}, make(chan chan error)}
		c.elect(g.member)
		o := New(g, time.Now)
		got := make(chan uint64, 1000)
		fetch := func() {
			ts, err := o.Fetch(t.Context(), 1, 0)
			if err != nil {
				t.Error(err)
			}
			got <- ts
		}
		go fetch()
		first := <-g.calls
		for range 999 {
			go fetch()
		}
		synctest.Wait()
		if len(got) != 0 {
			t.Fatal("answered before the confirmation")
		}
		first <- nil
		second := <-g.calls
		synctest.Wait()
		if len(got) != 1 {
			t.Errorf("the first confirmation answered %d fetches, want the one that came before it", len(got))
		}
		second <- nil
		seen := map[uint64]bool{}
		for range 1000 {
			seen[<-got] = true
		}
		if len(seen) != 1000 {
			t.Errorf("got %d different timestamps, want 1000", len(seen))
		}
	})
}

func TestAFetchThatIsGivenUpDoesNotHoldOthersUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{}
		g := gated{&member{c: c}, make(chan chan error)}
		c.elect(g.member)
		o := New(g, time.Now)
		ctx, cancel := context.WithCancel(t.Context())
		carrier, other := make(chan error, 1), make(chan error, 1)
		go func() {
			_, err := o.Fetch(ctx, 1, 0)
			carrier <- err
		}()
		<-g.calls
		// These two wait for the next round. The one that is canceled may already have received the
		// baton.
		left := make(chan error, 1)
		go func() {
			_, err := o.Fetch(ctx, 1, 0)
			left <- err
		}()
		go func() {
			_, err := o.Fetch(t.Context(), 1, 0)
			other <- err
		}()
		synctest.Wait()
		cancel()
		for _, ch := range []chan error{carrier, left} {
			if err := <-ch; !errors.Is(err, dberr.QueryCanceled) {
				t.Errorf("canceled fetch: got %v", err)
			}
		}
		for {
			select {
			case call := <-g.calls:
				call <- nil
				continue
			case err := <-other:
				if err != nil {
					t.Errorf("the other one: got %v", err)
				}
			}
			break
		}
	})
}

func TestHorizonStaysBelowReaders(t *testing.T) {
	c := &cluster{}
	m := &member{c: c}
	c.elect(m)
	clock := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	o := New(m, func() time.Time { return clock })
	horizon := func() uint64 {
		t.Helper()
		h, err := o.Horizon(t.Context(), time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		return h
	}
	if h := horizon(); h != 0 {
		t.Errorf("a new leader: got %d, want 0", h)
	}
	clock = clock.Add(Lease)
	if h, want := horizon(), tso.FromTime(clock.Add(-time.Hour)); h != want {
		t.Errorf("without readers: got %d, want %d", h, want)
	}
	old := tso.FromTime(clock.Add(-2 * time.Hour))
	if _, err := o.Fetch(t.Context(), 1, old); err != nil {
		t.Fatal(err)
	}
	if _, err := o.Fetch(t.Context(), 1, old+tso.Step); err != nil {
		t.Fatal(err)
	}
	for range int(Lease / time.Second) {
		if h := horizon(); h != old {
			t.Fatalf("%v after the report: got %d, want %d", clock, h, old)
		}
		clock = clock.Add(time.Second)
	}
	clock = clock.Add(2 * time.Second)
	if h, want := horizon(), tso.FromTime(clock.Add(-time.Hour)); h != want {
		t.Errorf("after the lease: got %d, want %d", h, want)
	}
	c.elect(m) // In a new term, reports to other leaders are unknown.
	if h := horizon(); h != 0 {
		t.Errorf("after an election: got %d, want 0", h)
	}
	clock = clock.Add(2 * Lease)
	c.elect(&member{c: c}) // m is not notified.
	if _, err := o.Horizon(t.Context(), time.Hour); !errors.Is(err, dberr.NotLeader) {
		t.Errorf("deposed: got %v", err)
	}
}

func TestTooManyAtOnceAreRefused(t *testing.T) {
	o := New(&member{c: &cluster{}}, time.Now)
	for _, n := range []int{0, -1, MaxFetch + 1} {
		if _, err := o.Fetch(t.Context(), n, 0); !errors.Is(err, dberr.InvalidParameterValue) {
			t.Errorf("%d: got %v", n, err)
		}
	}
}

// BenchmarkFetch measures fetches of 1 and of 1000 timestamps from a single voter.
func BenchmarkFetch(b *testing.B) {
	for _, n := range []int{1, 1000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			c := &cluster{}
			m := &member{c: c}
			c.elect(m)
			o := New(m, time.Now)
			b.ReportAllocs()
			b.RunParallel(func(pb *testing.PB) {
				for pb.Next() {
					if _, err := o.Fetch(context.Background(), n, 0); err != nil {
						b.Error(err)
					}
				}
			})
		})
	}
}
