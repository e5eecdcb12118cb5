package subscription

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/sql/value"
)

// fakeLog is a gateway with one log, which answers every LIVE SELECT. Event n has the position n and the
// timestamp n+1. An empty payload stands for a change that the query's filter skips.
type fakeLog struct {
	rpcclient.Gateway

	mu                     sync.Mutex
	payloads               []string
	appended               chan struct{}
	failures               int // reads that will fail after they have sent their rows
	reads, waits, mostWait int
}

func (g *fakeLog) add(payloads ...string) {
	g.mu.Lock()
	g.payloads = append(g.payloads, payloads...)
	close(g.appended)
	g.appended = make(chan struct{})
	g.mu.Unlock()
	synctest.Wait()
}

func (g *fakeLog) Execute(_ context.Context, req *rpcclient.GatewayRequest, sink rpcclient.Sink) (*rpcclient.Result, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.reads++
	text := value.Of(value.Text)
	sink.Columns([]rpcclient.Column{{Name: "position", Type: text}, {Name: "payload", Type: text}})
	after, _ := strconv.Atoi(req.Live.After)
	end := min(after+req.Live.Limit, len(g.payloads))
	b := value.NewBatch([]value.Type{text, text}, end-after)
	for i := after; i < end; i++ {
		if g.payloads[i] != "" {
			b.AppendRow([]value.Value{value.NewText(strconv.Itoa(i + 1)), value.NewText(g.payloads[i])})
		}
	}
	sink.Batch(b)
	if g.failures > 0 {
		g.failures--
		return nil, dberr.New(dberr.StatementCompletionUnknown, "the gateway failed")
	}
	progress := &wire.Progress{Logs: []uint32{1}, Position: strconv.Itoa(end)}
	if end == len(g.payloads) {
		progress.Frontier = uint64(end + 1)
	}
	return &rpcclient.Result{Progress: progress}, nil
}

func (g *fakeLog) AwaitChanges(ctx context.Context, watches []rpcclient.ChangeWatch) ([]rpcclient.ChangeWatch, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.waits++
	defer func() { g.waits-- }()
	for g.mostWait = max(g.mostWait, g.waits); uint64(len(g.payloads)+1) <= watches[0].After && ctx.Err() == nil; g.mu.Lock() {
		appended := g.appended
		g.mu.Unlock()
		select {
		case <-appended:
		case <-ctx.Done():
		}
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	return []rpcclient.ChangeWatch{{Log: 1, After: uint64(len(g.payloads) + 1)}}, nil
}

func (g *fakeLog) Close(context.Context, rpcclient.SessionID) error { return nil }

// fixture is a frontend in fake time.
type fixture struct {
	*testing.T
	hub *Hub
	log *fakeLog
}

func inFakeTime(t *testing.T, test func(fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := fixture{t, NewHub(nil), &fakeLog{appended: make(chan struct{})}}
		go f.hub.WatchLogs(t.Context(), f.log)
		t.Cleanup(func() {
			if readers, bytes := f.hub.readers.Load(), f.hub.memory.inUse(); readers != 0 || bytes != 0 || len(f.hub.logs) != 0 {
				t.Errorf("%d readers, %d bytes and %d watched logs remain", readers, bytes, len(f.hub.logs))
			}
		})
		test(f)
	})
}

func (f fixture) add(s *Set, role uint32) error {
	c := Client{Gateway: f.log, Session: rpcclient.Session{UserID: role}, CheckAccess: func() error { return nil }}
	r, err := f.hub.Open(c, Source{Live: &Statement{SQL: "LIVE SELECT"}})
	if err == nil {
		_, err = s.Add(f.Context(), r, Continuous)
	}
	synctest.Wait()
	return err
}

// subscribe returns a session with one subscription.
func (f fixture) subscribe(role uint32) *Set {
	f.Helper()
	s := NewSet(func() {})
	f.Cleanup(s.Clear)
	if err := f.add(s, role); err != nil {
		f.Fatal(err)
	}
	return s
}

// receive delivers until nothing more arrives, and returns the positions and the final error.
func (f fixture) receive(s *Set) (positions []string, err error) {
	for more := true; more; synctest.Wait() {
		more = false
		s.Deliver(func(d *Delivery) error {
			if more, err = true, d.Err; err == nil {
				for _, e := range d.Batch.Events {
					positions = append(positions, e.Position)
				}
			}
			return nil
		})
	}
	return positions, err
}

// want checks that a session receives exactly the events from first to last.
func (f fixture) want(s *Set, first, last int) {
	f.Helper()
	var want []string
	for n := first; n <= last; n++ {
		want = append(want, strconv.Itoa(n))
	}
	if got, err := f.receive(s); err != nil || !slices.Equal(got, want) {
		f.Errorf("got %d events %.20s and error %v, want events %d to %d", len(got), got, err, first, last)
	}
}

func TestIdleSubscribersShareOneWait(t *testing.T) {
	inFakeTime(t, func(f fixture) {
		if synctest.Wait(); f.log.mostWait != 0 {
			f.Error("a frontend without subscribers waits at a gateway")
		}
		var sessions []*Set
		for range 50 {
			s := f.subscribe(1)
			f.want(s, 1, 0)
			sessions = append(sessions, s)
		}
		time.Sleep(time.Hour)
		f.log.add("a", "b")
		for _, s := range sessions {
			f.want(s, 1, 2)
		}
		if f.log.reads != 100 || f.log.mostWait != 1 {
			f.Errorf("got %d reads and %d concurrent waits, want 100 and 1", f.log.reads, f.log.mostWait)
		}
	})
}

// A client that resumed before a skipped change would be lost once that change has been trimmed.
func TestPositionAfterSkippedChangeIsReported(t *testing.T) {
	inFakeTime(t, func(f fixture) {
		s := f.subscribe(1)
		f.want(s, 1, 0)
		f.log.add("")
		var positions []string
		for range 3 {
			time.Sleep(time.Hour)
			s.Deliver(func(d *Delivery) error {
				positions = append(positions, d.Batch.Position)
				return nil
			})
		}
		if !slices.Equal(positions, []string{"1"}) {
			f.Errorf("the client got the positions %v, want only 1", positions)
		}
	})
}

func TestSlowSubscriberHoldsOneBatch(t *testing.T) {
	inFakeTime(t, func(f fixture) {
		slow, fast := f.subscribe(1), f.subscribe(1)
		f.want(slow, 1, 0)
		f.log.add(slices.Repeat([]string{strings.Repeat("x", 5000)}, 1000)...)
		f.want(fast, 1, 1000)
		if held := f.hub.memory.inUse(); held == 0 || held > batchBytes {
			f.Errorf("the slow subscriber holds %d bytes, want one batch", held)
		}
		f.want(slow, 1, 1000)
	})
}

func TestStalledRoleLeavesMemoryForOthers(t *testing.T) {
	inFakeTime(t, func(f fixture) {
		f.hub.memory.limit = 5 * batchBytes
		f.log.add(slices.Repeat([]string{strings.Repeat("x", 5000)}, 200)...)
		stalled := f.subscribe(1)
		var err error
		for err == nil && stalled.Len() < 10 {
			err = f.add(stalled, 1)
		}
		if !errors.Is(err, dberr.Busy) || stalled.Len() != 4 {
			f.Errorf("got %d subscriptions and then %v, want 4 and insufficient_resources", stalled.Len(), err)
		}
		f.want(f.subscribe(2), 1, 200)
	})
}

func TestLargeEventWaitsForMemory(t *testing.T) {
	inFakeTime(t, func(f fixture) {
		f.hub.memory.limit = 10 * batchBytes
		a, b := f.subscribe(1), f.subscribe(1)
		f.want(a, 1, 0)
		f.want(b, 1, 0)
		f.log.add("small", strings.Repeat("x", 5*batchBytes), "small")
		var counts [2]int
		for range 3 {
			for i, s := range []*Set{a, b} {
				got, _ := f.receive(s)
				counts[i] += len(got)
			}
		}
		if counts != [2]int{3, 3} {
			f.Errorf("got %v events, want 3 each", counts)
		}
		b.Clear()
		f.log.add(strings.Repeat("x", 9*batchBytes))
		if _, err := f.receive(a); !errors.Is(err, dberr.ProgramLimitExceeded) {
			f.Errorf("an event that can never fit: got %v", err)
		}
	})
}

func TestFailedReadIsRepeatedUntilTheOutageIsTooLong(t *testing.T) {
	inFakeTime(t, func(f fixture) {
		s := f.subscribe(1)
		f.want(s, 1, 0)
		f.log.failures = 5
		f.log.add("a", "b")
		time.Sleep(time.Minute)
		f.want(s, 1, 2)
		f.log.failures = 1 << 30
		f.log.add("c")
		time.Sleep(2 * outageTimeout)
		if got, err := f.receive(s); got != nil || !errors.Is(err, dberr.StatementCompletionUnknown) || s.Len() != 0 {
			f.Errorf("got %v and error %v, and %d subscriptions remain", got, err, s.Len())
		}
	})
}

func TestSubscriptionsAreLimited(t *testing.T) {
	inFakeTime(t, func(f fixture) {
		f.hub.maxReaders = maxPerSession + 5
		for _, want := range []int{maxPerSession, 5} {
			s := f.subscribe(1)
			var err error
			for err == nil && s.Len() <= want {
				err = f.add(s, 1)
			}
			if !errors.Is(err, dberr.ConfigurationLimitExceeded) || s.Len() != want {
				f.Errorf("got %d subscriptions and then %v, want %d", s.Len(), err, want)
			}
		}
	})
}
