package mux

import (
	"context"
	"encoding/binary"
	"errors"
	"math"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
)

// call is a slot of the calling end. Its fields but events are guarded by callsMu.
type call struct {
	id    uint64 // of the request that holds the slot, or of the last one
	class wire.Class
	open  bool // no final answer has come
	// orphaned means that nobody awaits the answer. The slot is free when it comes.
	orphaned bool
	waits    bool            // takes no capacity
	ctx      context.Context // the caller's
	via      *writer         // the stream that partial comes over
	partial  []byte
	dropping bool    // the rest of the message that partial began is not kept
	left     [4]byte // for the caller: the deadline's form
	// events has room for a part that is not taken yet and the final answer behind it.
	events chan event
}

// event is a complete message from the server.
type event struct {
	kind wire.FrameType // Response or Failure; 0 is a message that was too much
	part bool
	body []byte
}

// Call is rpcclient.Conn's. When ctx ends the server is told, and its answer is
// awaited for Config.Grace: what it did is known then. Errors that wrap ErrNotSent
// mean that the request did not leave this process.
func (s *Session) Call(ctx context.Context, m wire.Method, body []byte, part func([]byte) error) ([]byte, error) {
	if err := wire.CheckSize(body, m.MaxRequest()); err != nil {
		return nil, err
	}
	c, err := s.acquire(ctx, m.Class())
	if err != nil {
		return nil, err
	}
	h := wire.Header{Type: wire.Request, Method: m, Request: c.id}
	prefix := c.left[:0]
	if t, ok := ctx.Deadline(); ok {
		h.Flags |= wire.FlagDeadline
		// Rounded up: the caller's own clock decides when it is too late.
		ms := min(max((time.Until(t)+time.Millisecond-1).Milliseconds(), 1), math.MaxUint32)
		prefix = binary.LittleEndian.AppendUint32(prefix, uint32(ms))
	}
	w := s.route(c.class, len(body))
	began, err := message(ctx, w, h, prefix, body)
	switch {
	case err == nil:
		return s.await(ctx, w, c, m, part)
	case !began:
		s.release(c)
	default: // the server has a piece of it, and runs nothing
		s.cancel(w, c, m, 0, err)
		s.leave(c)
	}
	if ctx.Err() != nil {
		return nil, GivenUp(ctx)
	}
	return nil, s.notSent()
}

// acquire takes a slot of a class.
func (s *Session) acquire(ctx context.Context, class wire.Class) (*call, error) {
	if ctx.Err() != nil {
		return nil, GivenUp(ctx)
	}
	select {
	case s.taken[class] <- struct{}{}:
	default:
		select {
		case s.taken[class] <- struct{}{}:
		case <-ctx.Done():
			return nil, GivenUp(ctx)
		case <-s.dead:
			return nil, s.notSent()
		case <-s.gone:
			return nil, s.notSent()
		}
	}
	if err := s.begin(class); err != nil {
		<-s.taken[class]
		return nil, err
	}
	s.callsMu.Lock()
	c := s.vacant(class)
	if c == nil {
		s.callsMu.Unlock()
		<-s.taken[class]
		s.ended()
		return nil, busy("requests that wait")
	}
	c.id += slotMask + 1
	c.open, c.orphaned, c.waits, c.ctx = true, false, false, ctx
	if c.events == nil {
		c.events = make(chan event, 2)
	}
	s.callsMu.Unlock()
	if s.Err() != nil {
		s.release(c)
		return nil, s.notSent()
	}
	return c, nil
}

// release frees a slot whose request was not sent.
func (s *Session) release(c *call) {
	s.callsMu.Lock()
	c.open = false
	s.callsMu.Unlock()
	s.vacate(c)
}

// vacate gives a slot back.
func (s *Session) vacate(c *call) {
	s.callsMu.Lock()
	s.free[c.class] = append(s.free[c.class], c)
	waits := c.waits
	c.ctx = nil
	s.callsMu.Unlock()
	if !waits {
		<-s.taken[c.class]
	}
	s.ended()
}

// notSent is the error of a request that may be sent again, elsewhere.
func (s *Session) notSent() error {
	return dberr.Wrap(ErrNotSent, dberr.CannotConnectNow, "the connection is closing")
}

// await returns the answer.
func (s *Session) await(ctx context.Context, w *writer, c *call, m wire.Method, part func([]byte) error) ([]byte, error) {
	var partErr error
	var late *time.Timer
	var tooLate <-chan time.Time
	canceled := ctx.Done()
	for {
		var e event
		select {
		case e = <-c.events:
		case <-canceled:
			s.cancel(w, c, m, 0, context.Cause(ctx))
			canceled = nil
			if c.class == wire.Raft || s.cfg.Grace <= 0 {
				if !s.orphan(c) {
					continue
				}
				return nil, GivenUp(ctx)
			}
			late = time.NewTimer(s.cfg.Grace)
			defer late.Stop()
			tooLate = late.C
			continue
		case <-tooLate:
			if !s.orphan(c) {
				tooLate = nil
				continue
			}
			return nil, dberr.Wrap(context.Cause(ctx), dberr.StatementCompletionUnknown, "the call was given up, and no answer came")
		case <-s.dead:
			select {
			case e = <-c.events: // it came before
			default:
				return nil, dberr.Wrap(s.err, dberr.ConnectionFailure, "the connection ended before the answer came")
			}
		}
		switch {
		case e.part:
			if partErr == nil && part != nil {
				partErr = part(e.body)
			}
			s.credit(w, c, m, partErr)
		case e.kind == wire.Response:
			s.vacate(c)
			return e.body, nil
		case e.kind == 0:
			s.cancel(w, c, m, 0, errTooMuch)
			s.leave(c)
			return nil, errTooMuch
		default:
			s.vacate(c)
			if partErr != nil {
				return nil, partErr
			}
			return nil, Failed(ctx, e.body)
		}
	}
}

// Failed returns the error in body. Where the call ended because ctx did, it is
// ctx's own error that shows: the server knows only that it was told to stop. An
// outcome that is not known stays so.
func Failed(ctx context.Context, body []byte) error {
	err := rpcclient.DecodeError(body)
	if dberr.CodeOf(err).Safety() == dberr.Unknown {
		return err
	}
	if ctx.Err() == nil || !errors.Is(err, context.Canceled) && !errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	return GivenUp(ctx)
}

// GivenUp is the error of a call that did nothing because ctx ended.
func GivenUp(ctx context.Context) error {
	code := dberr.QueryCanceled
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		code = dberr.StatementTimeout
	}
	return dberr.Wrap(context.Cause(ctx), code, "the call was given up")
}

// cancel tells the server why the call is given up, behind what it knows already.
func (s *Session) cancel(w *writer, c *call, m wire.Method, flags uint8, why error) {
	h := wire.Header{Type: wire.Cancel, Flags: flags, Method: m, Request: c.id}
	if err := w.force(h, clip(rpcclient.AppendError(nil, why), why)); err != nil {
		s.fail(err)
	}
}

// credit asks for the next part, or says why there should be none.
func (s *Session) credit(w *writer, c *call, m wire.Method, refused error) {
	if refused != nil {
		s.cancel(w, c, m, wire.FlagMore, refused)
		return
	}
	if err := w.force(wire.Header{Type: wire.Credit, Method: m, Request: c.id}, nil); err != nil {
		s.fail(err)
	}
}

// fail ends the session for an error of the peer's.
func (s *Session) fail(err error) {
	if errors.Is(err, dberr.ProtocolViolation) {
		s.Close(err)
	}
}

// clip returns the form b of err, or a shorter one if b does not fit a frame.
func clip(b []byte, err error) []byte {
	if len(b) <= wire.MaxChunk {
		return b
	}
	e := dberr.From(err)
	return rpcclient.AppendError(nil, dberr.New(e.Code, "%.2000s", e.Message))
}

// orphan leaves a call to itself. It is false if the answer has come meanwhile.
func (s *Session) orphan(c *call) bool {
	s.callsMu.Lock()
	defer s.callsMu.Unlock()
	if !c.open {
		return false
	}
	c.orphaned = true
	select {
	case <-c.events: // a part that nobody will take
	default:
	}
	return true
}

// leave leaves a call to itself, whatever has come.
func (s *Session) leave(c *call) {
	if s.orphan(c) {
		return
	}
	for e := range c.events {
		if !e.part && e.kind != 0 {
			break
		}
	}
	s.vacate(c)
}

var errTooMuch = dberr.New(dberr.ConnectionFailure, "the answer was dropped: incomplete answers of more than %d bytes", BufferLimit)

// answer takes a frame of an answer to its call.
func (s *Session) answer(f *frames, h wire.Header, w *writer) error {
	s.callsMu.Lock()
	c := s.calls.at(h.Request & slotMask)
	partial, dropping, ok := c.partial, c.dropping, c.open && c.id == h.Request
	ok = ok && (len(partial) == 0 && !dropping || c.via == w)
	c.partial, c.via = nil, w
	s.callsMu.Unlock()
	if !ok {
		return violation("an answer to a request that was not sent")
	}
	if dropping {
		return s.drop(f, c, h)
	}
	body, err := f.body(partial, h)
	if err != nil {
		return err
	}
	part := h.Type == wire.Response && h.Flags&wire.FlagMore != 0
	limit := wire.MaxMessage
	if part {
		limit = wire.MaxPart
	}
	if len(body) > limit {
		return violation("an answer of more than %d bytes", limit)
	}
	s.callsMu.Lock()
	var free bool
	if h.Flags&wire.FlagChunk != 0 {
		err = s.keep(c, body, int(h.Length))
	} else {
		s.bufIn -= len(partial)
		s.cfg.Stats.Buffered.Add(-int64(len(partial)))
		c.open = part
		if free = c.orphaned && !part; !c.orphaned {
			err = c.deliver(event{h.Type, part, body})
		}
	}
	s.callsMu.Unlock()
	if free {
		s.vacate(c)
	}
	return err
}

// keep stores a message that is not complete yet, or gives up on it if there are
// too many; callsMu is held.
func (s *Session) keep(c *call, body []byte, more int) error {
	s.cfg.Stats.Buffered.Add(int64(more))
	if s.bufIn += more; s.bufIn <= BufferLimit {
		c.partial = body
		return nil
	}
	s.bufIn -= len(body)
	s.cfg.Stats.Buffered.Add(-int64(len(body)))
	c.dropping = true
	if c.orphaned {
		return nil
	}
	return c.deliver(event{})
}

// drop takes a frame of a message that was too much.
func (s *Session) drop(f *frames, c *call, h wire.Header) error {
	if err := f.skip(h); err != nil || h.Flags&wire.FlagChunk != 0 {
		return err
	}
	s.callsMu.Lock()
	c.dropping = false
	free := h.Type == wire.Failure || h.Flags&wire.FlagMore == 0
	var err error
	if free {
		c.open = false
		if !c.orphaned {
			free, err = false, c.deliver(event{kind: wire.Failure})
		}
	}
	s.callsMu.Unlock()
	if free {
		s.vacate(c)
	}
	return err
}

// deliver hands a message to the call; callsMu is held. It never waits.
func (c *call) deliver(e event) error {
	select {
	case c.events <- e:
		return nil
	default:
		return violation("parts that were not asked for")
	}
}
