package mux

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
)

// rawPeer is the other end of a session, which the test drives directly.
type rawPeer struct {
	t           *testing.T
	small, bulk net.Conn
}

// against returns a session and its raw peer. Unless keep is set, everything that the session sends is
// read and discarded.
func against(t *testing.T, cfg Config, keep bool) (*Session, *rawPeer) {
	t.Helper()
	var st Streams
	var mine, conns []net.Conn
	for _, s := range []*Stream{&st.Small, &st.Bulk, &st.Snapshot} {
		p, q := net.Pipe()
		*s = blocking{p}
		mine, conns = append(mine, q), append(conns, p, q)
	}
	cfg.Closed = func(error) {
		for _, c := range conns {
			c.Close()
		}
	}
	if cfg.Stats == nil {
		cfg.Stats = new(Stats)
	}
	if cfg.Gate == nil {
		cfg.Gate = NewGate(1 << 20)
	}
	if cfg.Handler == nil {
		cfg.Handler = echo
	}
	s := New(st, cfg)
	var wg sync.WaitGroup
	if !keep {
		for _, c := range mine {
			wg.Go(func() { io.Copy(io.Discard, c) })
		}
	}
	t.Cleanup(func() {
		s.Close(nil)
		s.Wait()
		wg.Wait()
		if n := cfg.Stats.Buffered.Load() + cfg.Stats.Served.Load(); n != 0 {
			t.Errorf("%d bytes or requests are still counted", n)
		}
	})
	return s, &rawPeer{t, mine[0], mine[1]}
}

// frame returns an encoded frame whose header has the length of body.
func frame(typ wire.FrameType, flags uint8, m wire.Method, request uint64, body []byte) []byte {
	h := wire.Header{Length: uint32(len(body)), Type: typ, Flags: flags, Method: m, Request: request}
	return append(h.Append(nil), body...)
}

// next reads a frame off a stream.
func next(t *testing.T, r io.Reader) (wire.Header, []byte) {
	t.Helper()
	head := make([]byte, wire.HeaderSize)
	if _, err := io.ReadFull(r, head); err != nil {
		t.Fatal(err)
	}
	h, err := wire.DecodeHeader(head)
	if err != nil {
		t.Fatal(err)
	}
	body := make([]byte, h.Length)
	if _, err := io.ReadFull(r, body); err != nil {
		t.Fatal(err)
	}
	return h, body
}

// A protocol violation closes the connection and has no other effect.
func TestBreachesEndTheSession(t *testing.T) {
	const m = wire.StorageExecute
	long := make([]byte, wire.MaxChunk)
	for name, b := range map[string][]byte{
		"garbage":                             bytes.Repeat([]byte("GET / HTTP/1.1\r\n"), 10),
		"a frame of 2 GiB":                    (wire.Header{Length: 1 << 31, Type: wire.Request, Method: m}).Append(nil),
		"a frame of 4 MiB":                    (wire.Header{Length: wire.MaxMessage, Type: wire.Request, Method: m}).Append(nil),
		"a part of 64 MiB":                    (wire.Header{Length: wire.MaxPart, Type: wire.Response, Flags: wire.FlagMore, Method: m}).Append(nil),
		"an unknown type":                     frame(77, 0, m, 0, nil),
		"a beat":                              frame(wire.Heartbeat, 0, 0, 0, nil),
		"a slot out of range":                 frame(wire.Request, 0, m, slotMask, nil),
		"an ordinary request elsewhere":       frame(wire.Request, 0, m, uint64(slots[wire.Ordinary]), nil),
		"a reserved request elsewhere":        frame(wire.Request, 0, wire.StorageReserved, 0, nil),
		"a deadline of two bytes":             frame(wire.Request, wire.FlagDeadline, m, 0, []byte{1, 2}),
		"an answer to nothing":                frame(wire.Response, 0, m, 0, nil),
		"a failure of nothing":                frame(wire.Failure, 0, m, 1<<16, nil),
		"a request without end":               bytes.Repeat(frame(wire.Request, wire.FlagChunk, m, 0, long), wire.MaxMessage/wire.MaxChunk+2),
		"two requests in one slot, in pieces": append(frame(wire.Request, wire.FlagChunk, m, 0, long), frame(wire.Request, 0, m, 1<<16, nil)...),
		"two methods in one request":          append(frame(wire.Request, wire.FlagChunk, m, 0, long), frame(wire.Request, 0, wire.GatewayEnd, 0, nil)...),
	} {
		t.Run(name, func(t *testing.T) {
			s, peer := against(t, Config{}, false)
			go peer.small.Write(b)
			<-s.Done()
			if err := s.Err(); !errors.Is(err, dberr.ProtocolViolation) {
				t.Errorf("the session ended with %v", err)
			}
		})
	}
}

func TestARequestOverTwoStreamsIsABreach(t *testing.T) {
	s, peer := against(t, Config{}, false)
	go func() {
		peer.bulk.Write(frame(wire.Request, wire.FlagChunk, wire.StorageExecute, 0, []byte("x")))
		peer.bulk.Write(frame(wire.Credit, 0, 0, 1<<16, nil)) // once this frame is read, the previous one has been handled
		peer.small.Write(frame(wire.Request, 0, wire.StorageExecute, 0, []byte("y")))
	}()
	<-s.Done()
	if err := s.Err(); !errors.Is(err, dberr.ProtocolViolation) {
		t.Errorf("the session ended with %v", err)
	}
}

// A slot stays occupied until the response to its request has been sent.
func TestASecondRequestInASlotIsABreach(t *testing.T) {
	entered := make(chan struct{})
	s, peer := against(t, Config{Handler: func(ctx context.Context, _ wire.Method, _ []byte, _ func([]byte) error) ([]byte, error) {
		close(entered)
		<-ctx.Done()
		return nil, ctx.Err()
	}}, false)
	peer.small.Write(frame(wire.Request, 0, wire.StorageExecute, 5, nil))
	<-entered
	peer.small.Write(frame(wire.Request, 0, wire.StorageExecute, 1<<16|5, nil))
	<-s.Done()
	if err := s.Err(); !errors.Is(err, dberr.ProtocolViolation) {
		t.Errorf("the session ended with %v", err)
	}
}

// A server that sends parts without waiting for credit is disconnected.
func TestAServerThatDoesNotWaitForCredit(t *testing.T) {
	s, peer := against(t, Config{}, true)
	got := make(chan error, 1)
	taken := make(chan struct{}, 3)
	go func() {
		_, err := s.Call(t.Context(), wire.StorageExecute, nil, func([]byte) error {
			taken <- struct{}{}
			<-s.Done()
			return nil
		})
		got <- err
	}()
	h, _ := next(t, peer.small)
	part := frame(wire.Response, wire.FlagMore, h.Method, h.Request, []byte("part"))
	peer.small.Write(part)
	<-taken
	for range 3 {
		peer.small.Write(part)
	}
	if err := <-got; dberr.CodeOf(err).Safety() != dberr.Unknown {
		t.Errorf("the call: %v", err)
	}
	if err := s.Err(); !errors.Is(err, dberr.ProtocolViolation) {
		t.Errorf("the session ended with %v", err)
	}
}

// Memory is allocated as bytes arrive, not according to declared lengths.
func TestMemoryIsTakenAsBytesCome(t *testing.T) {
	stats := new(Stats)
	_, peer := against(t, Config{Stats: stats}, false)
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	for slot := range uint64(slots[wire.Ordinary]) {
		peer.bulk.Write(frame(wire.Request, wire.FlagChunk, wire.StorageExecute, slot, []byte("x")))
	}
	peer.bulk.Write(frame(wire.Credit, 0, 0, 1<<16, nil))
	runtime.ReadMemStats(&after)
	if got := after.TotalAlloc - before.TotalAlloc; got > 4<<20 {
		t.Errorf("a byte of each of 1,024 requests takes %d bytes of memory", got)
	}
	if n := stats.Buffered.Load(); n != int64(slots[wire.Ordinary]) {
		t.Errorf("%d bytes are counted", n)
	}
}

// An incomplete frame blocks only its own stream.
func TestHalfAFrame(t *testing.T) {
	s, peer := against(t, Config{}, true)
	whole := frame(wire.Request, 0, wire.StorageExecute, 0, make([]byte, 100))
	peer.bulk.Write(whole[:50])
	peer.small.Write(frame(wire.Request, 0, wire.StorageExecute, 1, []byte("y")))
	if h, body := next(t, peer.small); h.Request != 1 || string(body) != "y" {
		t.Errorf("got %+v, %q", h, body)
	}
	peer.bulk.Write(whole[50:])
	if h, body := next(t, peer.bulk); h.Request != 0 || len(body) != 100 {
		t.Errorf("got %+v, %d bytes", h, len(body))
	}
	if s.Err() != nil {
		t.Error(s.Err())
	}
}

// Cancel and Credit frames for requests that are not running are ignored.
func TestACancelStorm(t *testing.T) {
	s, peer := against(t, Config{}, true)
	why := rpcclient.AppendError(nil, context.Canceled)
	for i := range uint64(5000) {
		peer.small.Write(frame(wire.Cancel, uint8(i)&wire.FlagMore, 0, i<<16|i%1024, why))
		peer.small.Write(frame(wire.Credit, 0, 0, i%1024, nil))
	}
	peer.small.Write(frame(wire.Request, 0, wire.StorageExecute, 7, []byte("z")))
	if h, body := next(t, peer.small); h.Type != wire.Response || h.Request != 7 || string(body) != "z" {
		t.Errorf("got %+v, %q", h, body)
	}
	if s.Err() != nil {
		t.Error(s.Err())
	}
}

// A request can be canceled at any moment, even before all its chunks have arrived, and gets
// exactly one response.
func TestCancelsAtAnyMoment(t *testing.T) {
	_, peer := against(t, Config{Handler: func(ctx context.Context, _ wire.Method, body []byte, _ func([]byte) error) ([]byte, error) {
		if len(body) > 0 {
			<-ctx.Done()
		}
		return nil, ctx.Err()
	}}, true)
	why := rpcclient.AppendError(nil, dberr.New(dberr.QueryCanceled, "user asked"))
	peer.bulk.Write(frame(wire.Request, wire.FlagChunk, wire.StorageExecute, 0, []byte("x")))
	peer.bulk.Write(frame(wire.Cancel, 0, wire.StorageExecute, 0, why))
	if h, body := next(t, peer.bulk); h.Type != wire.Failure || !errors.Is(rpcclient.DecodeError(body), dberr.QueryCanceled) {
		t.Errorf("in pieces: %+v, %v", h, rpcclient.DecodeError(body))
	}
	peer.small.Write(frame(wire.Request, 0, wire.StorageExecute, 1<<16, []byte("x")))
	peer.small.Write(frame(wire.Cancel, 0, wire.StorageExecute, 1<<16, why))
	if h, body := next(t, peer.small); h.Type != wire.Failure || !errors.Is(rpcclient.DecodeError(body), dberr.QueryCanceled) {
		t.Errorf("running: %+v, %v", h, rpcclient.DecodeError(body))
	}
}

// A peer that sends requests but never reads the responses ties up a bounded number of goroutines
// and bytes, and other peers are still served.
func TestAPeerThatNeverReads(t *testing.T) {
	gate, stats := NewGate(1<<20), new(Stats)
	big := make([]byte, 1<<20)
	var peak atomic.Int64
	handler := func(context.Context, wire.Method, []byte, func([]byte) error) ([]byte, error) {
		for n := stats.Served.Load(); ; {
			if p := peak.Load(); n <= p || peak.CompareAndSwap(p, n) {
				return big, nil
			}
		}
	}
	s, peer := against(t, Config{Gate: gate, Stats: stats, Handler: handler}, true)
	var sent int
	for n := uint64(0); s.Err() == nil; n++ { // ends when the rejections fill their queue
		body := []byte("please")
		if _, err := peer.small.Write(frame(wire.Request, 0, wire.StorageExecute, n<<16|n%1024, body)); err != nil {
			break
		}
		sent++
	}
	<-s.Done()
	if err := s.Err(); !errors.Is(err, dberr.ProtocolViolation) {
		t.Errorf("after %d requests the session ended with %v", sent, err)
	}
	if p := peak.Load(); p > int64(2*slots[wire.Ordinary]+1) {
		t.Errorf("%d requests ran at once", p)
	}
	other, _, _ := pair(t, Config{Gate: gate}, Config{Gate: gate})
	if _, err := other.Call(t.Context(), wire.StorageExecute, nil, nil); err != nil {
		t.Errorf("another peer: %v", err)
	}
	s.Wait()
	if n := gate.Running(); n != 0 {
		t.Errorf("%d requests are counted after the end", n)
	}
}

// An incomplete request that exceeds the limit fails with Busy once it is complete. The session stays
// open.
func TestTooManyIncompleteRequests(t *testing.T) {
	if testing.Short() {
		t.Skip("moves 128 MiB")
	}
	s, peer := against(t, Config{}, true)
	chunk := frame(wire.Request, wire.FlagChunk, wire.StorageExecute, 0, make([]byte, wire.MaxChunk))
	perRequest := wire.MaxMessage / wire.MaxChunk
	full := BufferLimit / wire.MaxMessage
	for slot := range uint64(full + 1) {
		binary.LittleEndian.PutUint64(chunk[8:], slot)
		for range perRequest {
			peer.bulk.Write(chunk)
		}
	}
	end := frame(wire.Request, 0, wire.StorageExecute, uint64(full), nil)
	peer.bulk.Write(end)
	h, body := next(t, peer.bulk)
	if h.Type != wire.Failure || h.Request != uint64(full) || !errors.Is(rpcclient.DecodeError(body), dberr.Busy) {
		t.Errorf("got %+v, %v; want Busy", h, rpcclient.DecodeError(body))
	}
	peer.small.Write(frame(wire.Request, 0, wire.StorageExecute, 1000, []byte("y")))
	if h, body := next(t, peer.small); h.Type != wire.Response || string(body) != "y" {
		t.Errorf("another request: %+v, %q", h, body)
	}
	if s.Err() != nil {
		t.Error(s.Err())
	}
}

// On the calling side, a response that exceeds the buffer limit fails only its own call.
func TestTooManyIncompleteAnswers(t *testing.T) {
	if testing.Short() {
		t.Skip("moves 128 MiB")
	}
	s, peer := against(t, Config{Grace: time.Millisecond}, true)
	var wg sync.WaitGroup
	const calls = 3
	errs := make(chan error, calls)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for range calls {
		wg.Go(func() {
			_, err := s.Call(ctx, wire.StorageExecute, nil, func([]byte) error { return nil })
			errs <- err
		})
	}
	var ids []uint64
	for range calls {
		h, _ := next(t, peer.small)
		ids = append(ids, h.Request)
	}
	drained := make(chan struct{})
	go func() { defer close(drained); io.Copy(io.Discard, peer.small) }()
	chunk := frame(wire.Response, wire.FlagMore|wire.FlagChunk, wire.StorageExecute, 0, make([]byte, wire.MaxChunk))
	for n := 0; n <= BufferLimit/wire.MaxChunk; n++ {
		binary.LittleEndian.PutUint64(chunk[8:], ids[n%calls])
		peer.bulk.Write(chunk)
	}
	if err := <-errs; err != errTooMuch {
		t.Errorf("one call: %v", err)
	}
	if s.Err() != nil {
		t.Error(s.Err())
	}
	for _, id := range ids {
		peer.bulk.Write(frame(wire.Response, wire.FlagMore, wire.StorageExecute, id, nil))
		peer.bulk.Write(frame(wire.Response, 0, wire.StorageExecute, id, nil))
	}
	wg.Wait()
	for range calls - 1 {
		if err := <-errs; err != nil {
			t.Errorf("the others: %v", err)
		}
	}
	for s.InFlight() > 0 {
		runtime.Gosched()
	}
	s.Close(nil)
	<-drained
}

// scripted is a stream that reads prepared bytes and accepts every write.
type scripted struct {
	io.Reader
	closed chan struct{}
}

func (s *scripted) Read(p []byte) (int, error) {
	n, err := s.Reader.Read(p)
	if err == io.EOF {
		<-s.closed
	}
	return n, err
}
func (*scripted) Write(p []byte) (int, error)     { return len(p), nil }
func (*scripted) TryWrite(p []byte) (bool, error) { return len(p)%3 != 0, nil }

// FuzzSession has a peer send arbitrary bytes over two streams during calls. The session must end when
// it is closed, and its counters must then be zero.
func FuzzSession(f *testing.F) {
	const m = wire.StorageExecute
	f.Add(frame(wire.Request, 0, m, 0, []byte("x")), frame(wire.Request, wire.FlagChunk, m, 1, []byte("y")))
	f.Add(frame(wire.Response, 0, m, 1<<16, []byte("x")), frame(wire.GoAway, 0, 0, 0, nil))
	f.Add(frame(wire.Response, wire.FlagMore, m, 1<<16, []byte("x")), frame(wire.Response, wire.FlagMore|wire.FlagChunk, m, 1<<16, []byte("x")))
	f.Add(frame(wire.Failure, 0, m, 1<<16, []byte("x")), frame(wire.Cancel, 0, m, 1<<16, nil))
	f.Add(frame(wire.Request, wire.FlagDeadline, m, 3, []byte{0, 0, 0, 0, 9}), frame(wire.Cancel, wire.FlagMore, m, 3, nil))
	f.Add(append(frame(wire.Request, wire.FlagChunk, m, 2, nil), frame(wire.Cancel, 0, m, 2, nil)...), frame(wire.Heartbeat, 0, 0, 0, nil))
	f.Fuzz(func(t *testing.T, small, bulk []byte) {
		closed := make(chan struct{})
		stream := func(b []byte) Stream { return &scripted{bytes.NewReader(b), closed} }
		stats, gate := new(Stats), NewGate(100)
		s := New(Streams{stream(small), stream(bulk), stream(nil)}, Config{
			Stats: stats, Gate: gate, Grace: time.Millisecond, Closed: func(error) { close(closed) },
			Handler: func(_ context.Context, _ wire.Method, body []byte, part func([]byte) error) ([]byte, error) {
				if len(body)%2 == 1 {
					if err := part(body); err != nil {
						return nil, err
					}
				}
				return body, nil
			},
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		s.Call(ctx, m, []byte("call"), func([]byte) error { return nil })
		s.Close(nil)
		s.Wait()
		if n := stats.Buffered.Load() + stats.Served.Load() + int64(gate.Running()); n != 0 {
			t.Errorf("%d bytes or requests are still counted", n)
		}
	})
}
