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

// call is a request slot on the calling side. All fields except events are guarded by callsMu.
type call struct {
	id    uint64 // ID of the slot's current or last request
	class wire.Class
	open  bool // the final response has not arrived
	// orphaned means that the caller has stopped waiting. The slot is freed when the response
	// arrives.
	orphaned bool
	waits    bool            // the request has released its capacity
	ctx      context.Context // the caller's context
	via      *writer         // the stream on which partial arrives
	partial  []byte
	dropping bool    // the rest of the current message is discarded
	left     [4]byte // scratch space for the encoded deadline
	// events has a capacity of two, for one unconsumed part and the final response.
	events chan event
}

// event is a complete message from the server.
type event struct {
	kind wire.FrameType // Response or Failure, or 0 if the message exceeded BufferLimit
	part bool
	body []byte
}

// Call implements rpcclient.Conn. When ctx ends, it cancels the request on the server and waits up
// to Config.Grace for the response, so that the outcome is known. An error that wraps ErrNotSent
// means that the request did not leave this process.
func (s *Session) Call(ctx context.Context, m wire.Method, body []byte, part func([]byte) error) ([]byte, error) {
	if err := wire.CheckSize(body, m.MaxRequest()); err != nil {
		return nil, err
	}
	c, err := s.acquireSlot(ctx, m.Class())
	if err != nil {
		return nil, err
	}
	h := wire.Header{Type: wire.Request, Method: m, Request: c.id}
	prefix := c.left[:0]
	if t, ok := ctx.Deadline(); ok {
		h.Flags |= wire.FlagDeadline
		// Round up, so that the caller's own deadline expires first.
		ms := min(max((time.Until(t)+time.Millisecond-1).Milliseconds(), 1), math.MaxUint32)
		prefix = binary.LittleEndian.AppendUint32(prefix, uint32(ms))
	}
	w := s.chooseStream(c.class, len(body))
	began, err := sendMessage(ctx, w, h, prefix, body)
	switch {
	case err == nil:
		return s.awaitResponse(ctx, w, c, m, part)
	case !began:
		s.releaseUnsent(c)
	default: // the server has only part of the request and will not run it
		s.sendCancel(w, c, m, 0, err)
		s.abandonCall(c)
	}
	if ctx.Err() != nil {
		return nil, CanceledError(ctx)
	}
	return nil, s.notSent()
}

// acquireSlot reserves a call slot of the given class.
func (s *Session) acquireSlot(ctx context.Context, class wire.Class) (*call, error) {
	if ctx.Err() != nil {
		return nil, CanceledError(ctx)
	}
	select {
	case s.taken[class] <- struct{}{}:
	default:
		select {
		case s.taken[class] <- struct{}{}:
		case <-ctx.Done():
			return nil, CanceledError(ctx)
		case <-s.dead:
			return nil, s.notSent()
		case <-s.gone:
			return nil, s.notSent()
		}
	}
	if err := s.beginCall(class); err != nil {
		<-s.taken[class]
		return nil, err
	}
	s.callsMu.Lock()
	c := s.takeFreeSlot(class)
	if c == nil {
		s.callsMu.Unlock()
		<-s.taken[class]
		s.endCall()
		return nil, busyError("requests that wait")
	}
	c.id += slotMask + 1
	c.open, c.orphaned, c.waits, c.ctx = true, false, false, ctx
	if c.events == nil {
		c.events = make(chan event, 2)
	}
	s.callsMu.Unlock()
	if s.Err() != nil {
		s.releaseUnsent(c)
		return nil, s.notSent()
	}
	return c, nil
}

// releaseUnsent frees a slot whose request was not sent.
func (s *Session) releaseUnsent(c *call) {
	s.callsMu.Lock()
	c.open = false
	s.callsMu.Unlock()
	s.freeSlot(c)
}

// freeSlot returns a slot to the free list.
func (s *Session) freeSlot(c *call) {
	s.callsMu.Lock()
	s.free[c.class] = append(s.free[c.class], c)
	waits := c.waits
	c.ctx = nil
	s.callsMu.Unlock()
	if !waits {
		<-s.taken[c.class]
	}
	s.endCall()
}

// notSent returns the error for a request that was not sent and can be retried elsewhere.
func (s *Session) notSent() error {
	return dberr.Wrap(ErrNotSent, dberr.CannotConnectNow, "the connection is closing")
}

// awaitResponse waits for the response to a call and returns it.
func (s *Session) awaitResponse(ctx context.Context, w *writer, c *call, m wire.Method, part func([]byte) error) ([]byte, error) {
	var partErr error
	var late *time.Timer
	var tooLate <-chan time.Time
	canceled := ctx.Done()
	for {
		var e event
		select {
		case e = <-c.events:
		case <-canceled:
			s.sendCancel(w, c, m, 0, context.Cause(ctx))
			canceled = nil
			if c.class == wire.Raft || s.cfg.Grace <= 0 {
				if !s.markOrphaned(c) {
					continue
				}
				return nil, CanceledError(ctx)
			}
			late = time.NewTimer(s.cfg.Grace)
			defer late.Stop()
			tooLate = late.C
			continue
		case <-tooLate:
			if !s.markOrphaned(c) {
				tooLate = nil
				continue
			}
			return nil, dberr.Wrap(context.Cause(ctx), dberr.StatementCompletionUnknown, "the call was canceled, and no response arrived")
		case <-s.dead:
			select {
			case e = <-c.events: // the response arrived before the session ended
			default:
				return nil, dberr.Wrap(s.err, dberr.ConnectionFailure, "the connection closed before the response arrived")
			}
		}
		switch {
		case e.part:
			if partErr == nil && part != nil {
				partErr = part(e.body)
			}
			s.sendCredit(w, c, m, partErr)
		case e.kind == wire.Response:
			s.freeSlot(c)
			return e.body, nil
		case e.kind == 0:
			s.sendCancel(w, c, m, 0, errTooMuch)
			s.abandonCall(c)
			return nil, errTooMuch
		default:
			s.freeSlot(c)
			if partErr != nil {
				return nil, partErr
			}
			return nil, Failed(ctx, e.body)
		}
	}
}

// Failed decodes the error in body. If the call ended because ctx did, it returns ctx's own error,
// because the server knows only that it was told to stop. An unknown-outcome error is never
// replaced.
func Failed(ctx context.Context, body []byte) error {
	err := rpcclient.DecodeError(body)
	if dberr.CodeOf(err).Safety() == dberr.Unknown {
		return err
	}
	if ctx.Err() == nil || !errors.Is(err, context.Canceled) && !errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	return CanceledError(ctx)
}

// CanceledError is the error of a call that did nothing because ctx ended.
func CanceledError(ctx context.Context) error {
	code := dberr.QueryCanceled
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		code = dberr.StatementTimeout
	}
	return dberr.Wrap(context.Cause(ctx), code, "the call was canceled")
}

// sendCancel tells the server why the call is cancelled. It uses the request's stream, so that it
// cannot overtake the request.
func (s *Session) sendCancel(w *writer, c *call, m wire.Method, flags uint8, why error) {
	h := wire.Header{Type: wire.Cancel, Flags: flags, Method: m, Request: c.id}
	if err := w.forceSend(h, truncateEncodedError(rpcclient.AppendError(nil, why), why)); err != nil {
		s.closeOnViolation(err)
	}
}

// sendCredit requests the next part of a response. If refused is not nil, it sends that error instead.
func (s *Session) sendCredit(w *writer, c *call, m wire.Method, refused error) {
	if refused != nil {
		s.sendCancel(w, c, m, wire.FlagMore, refused)
		return
	}
	if err := w.forceSend(wire.Header{Type: wire.Credit, Method: m, Request: c.id}, nil); err != nil {
		s.closeOnViolation(err)
	}
}

// closeOnViolation closes the session if err is a protocol violation.
func (s *Session) closeOnViolation(err error) {
	if errors.Is(err, dberr.ProtocolViolation) {
		s.Close(err)
	}
}

// truncateEncodedError returns b, the encoding of err, or a shortened encoding if b does not fit into one frame.
func truncateEncodedError(b []byte, err error) []byte {
	if len(b) <= wire.MaxChunk {
		return b
	}
	e := dberr.From(err)
	return rpcclient.AppendError(nil, dberr.New(e.Code, "%.2000s", e.Message))
}

// markOrphaned stops waiting for a call's response. It returns false if the response has already arrived.
func (s *Session) markOrphaned(c *call) bool {
	s.callsMu.Lock()
	defer s.callsMu.Unlock()
	if !c.open {
		return false
	}
	c.orphaned = true
	select {
	case <-c.events: // discard an unconsumed part
	default:
	}
	return true
}

// abandonCall abandons a call, whether or not its response has arrived.
func (s *Session) abandonCall(c *call) {
	if s.markOrphaned(c) {
		return
	}
	for e := range c.events {
		if !e.part && e.kind != 0 {
			break
		}
	}
	s.freeSlot(c)
}

var errTooMuch = dberr.New(dberr.ConnectionFailure, "the answer was dropped: incomplete answers of more than %d bytes", BufferLimit)

// handleResponse delivers a response frame to its call.
func (s *Session) handleResponse(f *frames, h wire.Header, w *writer) error {
	s.callsMu.Lock()
	c := s.calls.at(h.Request & slotMask)
	partial, dropping, ok := c.partial, c.dropping, c.open && c.id == h.Request
	ok = ok && (len(partial) == 0 && !dropping || c.via == w)
	c.partial, c.via = nil, w
	s.callsMu.Unlock()
	if !ok {
		return violationError("an answer to a request that was not sent")
	}
	if dropping {
		return s.dropOversizedFrame(f, c, h)
	}
	body, err := f.readBody(partial, h)
	if err != nil {
		return err
	}
	part := h.Type == wire.Response && h.Flags&wire.FlagMore != 0
	limit := wire.MaxMessage
	if part {
		limit = wire.MaxPart
	}
	if len(body) > limit {
		return violationError("an answer of more than %d bytes", limit)
	}
	s.callsMu.Lock()
	var free bool
	if h.Flags&wire.FlagChunk != 0 {
		err = s.bufferResponse(c, body, int(h.Length))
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
		s.freeSlot(c)
	}
	return err
}

// bufferResponse buffers an incomplete response, or drops it if BufferLimit is exceeded. The caller must hold
// callsMu.
func (s *Session) bufferResponse(c *call, body []byte, more int) error {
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

// dropOversizedFrame discards a frame of a response that exceeded BufferLimit.
func (s *Session) dropOversizedFrame(f *frames, c *call, h wire.Header) error {
	if err := f.skipBody(h); err != nil || h.Flags&wire.FlagChunk != 0 {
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
		s.freeSlot(c)
	}
	return err
}

// deliver passes a message to the call without blocking. The caller must hold callsMu.
func (c *call) deliver(e event) error {
	select {
	case c.events <- e:
		return nil
	default:
		return violationError("parts that were not asked for")
	}
}
