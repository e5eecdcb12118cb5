package mux

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var _ rpcclient.Conn = (*Session)(nil)

// blocking is a stream on which every write may block.
type blocking struct{ net.Conn }

func (blocking) TryWrite([]byte) (bool, error) { return false, nil }

// pair returns two sessions that are connected, and the stats that they share.
func pair(t testing.TB, a, b Config) (*Session, *Session, *Stats) {
	t.Helper()
	stats := new(Stats)
	var sa, sb Streams
	var conns []net.Conn
	for _, x := range []struct{ a, b *Stream }{{&sa.Small, &sb.Small}, {&sa.Bulk, &sb.Bulk}, {&sa.Snapshot, &sb.Snapshot}} {
		p, q := net.Pipe()
		*x.a, *x.b = blocking{p}, blocking{q}
		conns = append(conns, p, q)
	}
	closed := func(error) {
		for _, c := range conns {
			c.Close()
		}
	}
	start := func(st Streams, c Config) *Session {
		c.Stats, c.Closed = stats, closed
		if c.Gate == nil {
			c.Gate = NewGate(1 << 20)
		}
		if c.Handler == nil {
			c.Handler = echo
		}
		return New(st, c)
	}
	x, y := start(sa, a), start(sb, b)
	t.Cleanup(func() {
		x.Close(nil)
		y.Close(nil)
		x.Wait()
		y.Wait()
		if n := stats.Buffered.Load(); n != 0 {
			t.Errorf("%d bytes of incomplete messages are still counted", n)
		}
		if n := stats.Served.Load(); n != 0 {
			t.Errorf("%d requests are still counted", n)
		}
	})
	return x, y, stats
}

func echo(_ context.Context, _ wire.Method, body []byte, _ func([]byte) error) ([]byte, error) {
	return body, nil
}

func TestCallsOfAllSizesAreAnswered(t *testing.T) {
	a, b, _ := pair(t, Config{}, Config{})
	for _, n := range []int{0, 1, 200, wire.MaxChunk - 1, wire.MaxChunk, wire.MaxChunk + 1, 3 * wire.MaxChunk, 1 << 20, wire.MaxMessage} {
		body := bytes.Repeat([]byte{byte(n)}, n)
		for _, s := range []*Session{a, b} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			got, err := s.Call(ctx, wire.StorageExecute, body, nil)
			cancel()
			if err != nil || !bytes.Equal(got, body) {
				t.Errorf("%d bytes: got %d, %v", n, len(got), err)
			}
		}
	}
	if _, err := a.Call(t.Context(), wire.StorageExecute, make([]byte, wire.MaxMessage+1), nil); !errors.Is(err, dberr.ProgramLimitExceeded) {
		t.Errorf("a request above the limit: %v", err)
	}
}

func TestManyCallsAtOnceKeepApart(t *testing.T) {
	a, b, stats := pair(t, Config{}, Config{})
	var wg sync.WaitGroup
	for i := range 100 {
		wg.Go(func() {
			for j := range 10 {
				body := bytes.Repeat([]byte(fmt.Sprintf("%d/%d.", i, j)), 1+5*i*j)
				s, m := a, wire.StorageExecute
				if i%2 == 0 {
					s = b
				}
				if i%3 == 0 {
					m = wire.StorageReserved
				}
				if got, err := s.Call(t.Context(), m, body, nil); err != nil || !bytes.Equal(got, body) {
					t.Errorf("call %d/%d: %d bytes, %v; want %d", i, j, len(got), err, len(body))
				}
			}
		})
	}
	wg.Wait()
	if n := a.InFlight() + b.InFlight(); n != 0 {
		t.Errorf("%d calls are in flight after all were answered", n)
	}
	if in, out := stats.FramesIn.Load(), stats.FramesOut.Load(); in != out {
		t.Errorf("%d frames were sent, %d came", out, in)
	}
}

// The next part is not produced until the previous one has been consumed, even for large parts.
func TestPartsComeOneAtATime(t *testing.T) {
	var taken atomic.Int64
	a, _, _ := pair(t, Config{}, Config{Handler: func(_ context.Context, _ wire.Method, _ []byte, part func([]byte) error) ([]byte, error) {
		for i := range int64(50) {
			if n := taken.Load(); n != i {
				return nil, fmt.Errorf("part %d is made, %d are taken", i, n)
			}
			if err := part(bytes.Repeat([]byte{byte(i)}, int(i)*7000)); err != nil {
				return nil, err
			}
		}
		return []byte("end"), nil
	}})
	got, err := a.Call(t.Context(), wire.StorageExecute, nil, func(p []byte) error {
		i := taken.Load()
		if want := bytes.Repeat([]byte{byte(i)}, int(i)*7000); !bytes.Equal(p, want) {
			t.Errorf("part %d has %d bytes", i, len(p))
		}
		taken.Add(1)
		return nil
	})
	if err != nil || string(got) != "end" || taken.Load() != 50 {
		t.Errorf("%q, %v after %d parts", got, err, taken.Load())
	}
}

func TestARefusedPartReachesTheSink(t *testing.T) {
	why := errors.New("no more")
	a, _, _ := pair(t, Config{}, Config{Handler: func(ctx context.Context, _ wire.Method, body []byte, part func([]byte) error) ([]byte, error) {
		err := part([]byte("1"))
		if err == nil || ctx.Err() != nil {
			return nil, fmt.Errorf("the sink said %v, the context %v", err, ctx.Err())
		}
		if again := part([]byte("2")); again == nil || again.Error() != err.Error() {
			return nil, fmt.Errorf("then the sink said %v", again)
		}
		if string(body) == "fail" {
			return nil, err
		}
		return []byte("went on"), nil
	}})
	calls := 0
	sink := func([]byte) error { calls++; return why }
	if got, err := a.Call(t.Context(), wire.StorageExecute, nil, sink); err != nil || string(got) != "went on" {
		t.Errorf("%q, %v", got, err)
	}
	if _, err := a.Call(t.Context(), wire.StorageExecute, []byte("fail"), sink); err != why {
		t.Errorf("got %v, want the sink's own error", err)
	}
	if calls != 2 {
		t.Errorf("the sink was called %d times, want once a call", calls)
	}
}

func TestEndsOfContexts(t *testing.T) {
	entered := make(chan struct{}, 8)
	a, _, _ := pair(t, Config{Grace: time.Minute}, Config{Handler: func(ctx context.Context, _ wire.Method, body []byte, _ func([]byte) error) ([]byte, error) {
		_, has := ctx.Deadline()
		if want := string(body) == "deadline"; has != want {
			t.Errorf("%q: a deadline: %v", body, has)
		}
		if !has {
			entered <- struct{}{}
		}
		<-ctx.Done()
		if string(body) == "unknown" {
			return nil, dberr.New(dberr.StatementCompletionUnknown, "who knows")
		}
		return nil, ctx.Err()
	}})
	canceled := func(body string) error {
		ctx, cancel := context.WithCancelCause(t.Context())
		go func() { <-entered; cancel(dberr.New(dberr.AdminShutdown, "shutting down")) }()
		_, err := a.Call(ctx, wire.StorageExecute, []byte(body), nil)
		return err
	}
	if err := canceled(""); !errors.Is(err, dberr.AdminShutdown) {
		t.Errorf("canceled: %v, want the cause", err)
	}
	if err := canceled("unknown"); dberr.CodeOf(err) != dberr.StatementCompletionUnknown {
		t.Errorf("an outcome that is not known: %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	for _, when := range []string{"too late", "over before it begins"} {
		_, err := a.Call(ctx, wire.StorageExecute, []byte("deadline"), nil)
		if !errors.Is(err, context.DeadlineExceeded) || dberr.CodeOf(err) != dberr.StatementTimeout {
			t.Errorf("%s: %v", when, err)
		}
		<-ctx.Done()
	}
}

// The caller does not wait forever for an unresponsive server, and the call's slot is not reused
// until the server responds.
func TestCallsThatAreGivenUp(t *testing.T) {
	entered, release, answered := make(chan struct{}), make(chan struct{}), make(chan struct{}, 1)
	a, _, _ := pair(t, Config{Grace: time.Millisecond}, Config{Handler: func(_ context.Context, _ wire.Method, _ []byte, part func([]byte) error) ([]byte, error) {
		close(entered)
		<-release
		answered <- struct{}{}
		return nil, part([]byte("late"))
	}})
	ctx, cancel := context.WithCancel(t.Context())
	go func() { <-entered; cancel() }()
	_, err := a.Call(ctx, wire.StorageExecute, nil, nil)
	if dberr.CodeOf(err).Safety() != dberr.Unknown || !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want an unknown outcome", err)
	}
	if n := a.InFlight(); n != 1 {
		t.Errorf("%d calls in flight, want the one that was given up", n)
	}
	close(release)
	<-answered
	for a.InFlight() > 0 {
		time.Sleep(time.Millisecond)
	}
}

func TestPanicsStayOnTheirSide(t *testing.T) {
	a, _, _ := pair(t, Config{}, Config{Handler: func(context.Context, wire.Method, []byte, func([]byte) error) ([]byte, error) { panic("boom") }})
	for range 3 {
		if _, err := a.Call(t.Context(), wire.StorageExecute, nil, nil); err == nil || !strings.Contains(err.Error(), "boom") {
			t.Errorf("got %v", err)
		}
	}
}

// Blocked requests do not delay others, reserved requests get through when all ordinary slots are
// taken, and a full server returns Busy.
func TestCapacity(t *testing.T) {
	release := make(chan struct{})
	var waiting sync.WaitGroup
	waiting.Add(slots[wire.Ordinary])
	gate := NewGate(1024)
	a, _, stats := pair(t, Config{}, Config{Gate: gate, Handler: func(_ context.Context, m wire.Method, body []byte, _ func([]byte) error) ([]byte, error) {
		if string(body) == "wait" {
			waiting.Done()
			<-release
		}
		return body, nil
	}})
	var wg sync.WaitGroup
	for range slots[wire.Ordinary] {
		wg.Go(func() {
			if _, err := a.Call(t.Context(), wire.StorageExecute, []byte("wait"), nil); err != nil {
				t.Error(err)
			}
		})
	}
	waiting.Wait()
	if _, err := a.Call(t.Context(), wire.StorageReserved, nil, nil); err != nil {
		t.Errorf("a reserved request: %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if _, err := a.Call(ctx, wire.StorageExecute, nil, nil); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("one more ordinary request: %v, want it to wait for a slot", err)
	}
	if gate.enter() {
		t.Errorf("the gate has room with %d running", gate.Running())
	}
	close(release)
	wg.Wait()
	if err := gate.Idle(t.Context()); err != nil {
		t.Fatal(err)
	}
	gate.limit = 0
	if _, err := a.Call(t.Context(), wire.StorageExecute, nil, nil); !errors.Is(err, dberr.Busy) || dberr.CodeOf(err).Safety() != dberr.Safe {
		t.Errorf("at a full server: %v, want Busy", err)
	}
	if stats.Busy.Load() != 1 {
		t.Errorf("%d busy answers are counted", stats.Busy.Load())
	}
}

func TestDrainRefusesOrdinaryRequests(t *testing.T) {
	var draining atomic.Bool
	a, b, _ := pair(t, Config{}, Config{Draining: draining.Load})
	draining.Store(true)
	if _, err := a.Call(t.Context(), wire.StorageExecute, nil, nil); !errors.Is(err, dberr.Draining) {
		t.Errorf("before the GoAway: %v", err)
	}
	b.Drain()
	for !a.Stopping() {
		time.Sleep(time.Millisecond)
	}
	if _, err := a.Call(t.Context(), wire.StorageExecute, nil, nil); !errors.Is(err, dberr.Draining) {
		t.Errorf("an ordinary request: %v", err)
	}
	if _, err := a.Call(t.Context(), wire.StorageReserved, nil, nil); err != nil {
		t.Errorf("a reserved request: %v", err)
	}
	if _, err := b.Call(t.Context(), wire.StorageExecute, nil, nil); err != nil {
		t.Errorf("a request of the one that drains: %v", err)
	}
}

// After GoAway, in-flight requests complete, new ones are rejected, and the session then ends.
func TestGoAwayLosesNothing(t *testing.T) {
	release, entered := make(chan struct{}), make(chan struct{}, 2)
	wait := func(_ context.Context, _ wire.Method, body []byte, _ func([]byte) error) ([]byte, error) {
		entered <- struct{}{}
		<-release
		return body, nil
	}
	a, b, _ := pair(t, Config{Handler: wait}, Config{Handler: wait})
	var wg sync.WaitGroup
	for _, s := range []*Session{a, b} {
		wg.Go(func() {
			if _, err := s.Call(t.Context(), wire.StorageExecute, make([]byte, 100_000), nil); err != nil {
				t.Error(err)
			}
		})
	}
	<-entered
	<-entered
	a.GoAway()
	if _, err := a.Call(t.Context(), wire.StorageExecute, nil, nil); !errors.Is(err, ErrNotSent) || dberr.CodeOf(err).Safety() != dberr.Safe {
		t.Errorf("got %v, want an error that says that nothing was sent", err)
	}
	<-b.gone
	if _, err := b.Call(t.Context(), wire.StorageExecute, nil, nil); !errors.Is(err, ErrNotSent) {
		t.Errorf("got %v", err)
	}
	close(release)
	wg.Wait()
	<-a.Done()
	<-b.Done()
}

// When the connection dies, calls that were already sent have an unknown outcome, and running
// requests are canceled.
func TestADeadConnection(t *testing.T) {
	ended, entered := make(chan error, 1), make(chan struct{})
	a, b, _ := pair(t, Config{}, Config{Handler: func(ctx context.Context, _ wire.Method, _ []byte, _ func([]byte) error) ([]byte, error) {
		close(entered)
		<-ctx.Done()
		ended <- ctx.Err()
		return nil, ctx.Err()
	}})
	go func() { <-entered; a.Close(io.ErrUnexpectedEOF) }()
	_, err := a.Call(t.Context(), wire.StorageExecute, nil, nil)
	if dberr.CodeOf(err).Safety() != dberr.Unknown {
		t.Errorf("the call: %v, want an unknown outcome", err)
	}
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Errorf("the request's context: %v", err)
	}
	<-b.Done()
	if _, err := b.Call(t.Context(), wire.StorageExecute, nil, nil); !errors.Is(err, ErrNotSent) {
		t.Errorf("a call after the end: %v", err)
	}
}

func TestRequestContextsWorkWithPackageContext(t *testing.T) {
	c := &requestContext{deadline: time.Now().Add(time.Hour)}
	child, cancel := context.WithTimeout(c, time.Minute)
	defer cancel()
	stop := context.AfterFunc(c, func() { t.Error("was called although it was stopped") })
	if !stop() || stop() {
		t.Error("stop does not say whether it stopped")
	}
	why := dberr.Wrap(context.Canceled, dberr.QueryCanceled, "user asked")
	c.cancel(why)
	<-child.Done()
	<-c.Done()
	if !errors.Is(context.Cause(child), dberr.QueryCanceled) || !errors.Is(child.Err(), context.Canceled) {
		t.Errorf("the child: %v, %v", context.Cause(child), child.Err())
	}
	over := &requestContext{deadline: time.Now().Add(-time.Second)}
	if err := over.Err(); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("after its deadline: %v", err)
	}
	called := make(chan struct{})
	context.AfterFunc(over, func() { close(called) })
	<-called
}
