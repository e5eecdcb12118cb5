package mux

import (
	"context"
	"encoding/binary"
	"errors"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/transport/capacity"
	"nodedb.internal/services/rpc/wire"
)

// request is a slot on the server side. Its fields are guarded by servedMu.
type request struct {
	class    wire.Class
	state    state
	id       uint64
	method   wire.Method
	via      *writer // the stream on which a partial request is arriving
	partial  []byte
	dropping bool // the rest of the message is discarded and answered with Busy
	waits    bool // the request has released its capacity
	ctx      *requestContext
	credit   chan error
}

type state uint8

const (
	vacant  state = iota // free, although the last response may still be unsent
	partial              // the request has partly arrived
	running
)

// job is a request for a worker. Jobs are reused, so the body and context, which a handler may
// keep, are allocated separately.
type job struct {
	s        *Session
	r        *request
	h        wire.Header
	body     []byte
	ctx      *requestContext
	credit   chan error
	bulk     bool // the response must use the bulk stream
	ordinary bool
	waited   bool               // the request has released its capacity
	part     func([]byte) error // caches the method value sendPart
}

// incoming combines the context and body of a short request in one allocation.
type incoming struct {
	ctx  requestContext
	body [shortBody]byte
}

// shortBody is the longest body that fits into an incoming.
const shortBody = 256

// handleRequestFrame handles a request frame.
func (s *Session) handleRequestFrame(f *frames, h wire.Header, w *writer) error {
	class := h.Method.Class()
	s.servedMu.Lock()
	r := s.requests.at(h.Request & slotMask)
	if class != r.class {
		s.servedMu.Unlock()
		return violationError("a request of class %d in a slot of class %d", class, r.class)
	}
	first := r.state == vacant
	if !first && (r.state == running || r.id != h.Request || r.method != h.Method || r.via != w) {
		s.servedMu.Unlock()
		return violationError("a request in a slot that is taken")
	}
	r.state, r.id, r.method, r.via = partial, h.Request, h.Method, w
	body, dropping := r.partial, r.dropping
	r.partial = nil
	s.servedMu.Unlock()
	if dropping {
		if err := f.skipBody(h); err != nil || h.Flags&wire.FlagChunk != 0 {
			return err
		}
		s.vacateRequest(r)
		return s.rejectRequest(h, w, busyError("incomplete requests"))
	}
	had := len(body)
	var ctx *requestContext
	if had == 0 && h.Length <= shortBody {
		in := new(incoming)
		ctx, body = &in.ctx, in.body[:0]
	} else {
		ctx = new(requestContext)
	}
	body, err := f.readBody(body, h)
	if err != nil {
		return err
	}
	if limit := h.Method.MaxRequest(); len(body) > limit+4 {
		return violationError("a request of more than %d bytes", limit)
	}
	if h.Flags&wire.FlagChunk != 0 {
		s.keepRequest(r, body, int(h.Length))
		return nil
	}
	if had > 0 {
		s.servedMu.Lock()
		s.bufServe -= had
		s.servedMu.Unlock()
		s.cfg.Stats.Buffered.Add(-int64(had))
	}
	return s.startRequest(r, h, ctx, body, w)
}

// keepRequest buffers an incomplete request, unless that would exceed the buffer limit.
func (s *Session) keepRequest(r *request, body []byte, more int) {
	s.servedMu.Lock()
	defer s.servedMu.Unlock()
	s.cfg.Stats.Buffered.Add(int64(more))
	if s.bufServe += more; s.bufServe <= BufferLimit {
		r.partial = body
		return
	}
	s.bufServe -= len(body)
	s.cfg.Stats.Buffered.Add(-int64(len(body)))
	r.dropping = true
}

// vacateRequest frees r's slot and reports whether the request had released its capacity.
func (s *Session) vacateRequest(r *request) (waited bool) {
	s.servedMu.Lock()
	defer s.servedMu.Unlock()
	waited = r.waits
	r.state, r.dropping, r.waits, r.ctx, r.credit = vacant, false, false, nil, nil
	return waited
}

// startRequest passes a complete request to a worker, or rejects it.
func (s *Session) startRequest(r *request, h wire.Header, ctx *requestContext, body []byte, w *writer) error {
	if h.Flags&wire.FlagDeadline != 0 {
		if len(body) < 4 {
			return violationError("a deadline of %d bytes", len(body))
		}
		ctx.deadline = time.Now().Add(time.Duration(binary.LittleEndian.Uint32(body)) * time.Millisecond)
		body = body[4:]
	}
	j, err := s.admitRequest(r, ctx)
	if err != nil {
		s.vacateRequest(r)
		return s.rejectRequest(h, w, err)
	}
	j.h, j.body, j.bulk = h, body, w == s.bulk
	select {
	case s.work <- j:
	default:
		s.wg.Add(1)
		go s.runWorker(j)
	}
	return nil
}

// admitRequest acquires capacity for a request. A request's goroutine outlives its slot while the response
// waits to be written. To bound that for a peer that does not read, the goroutines are limited to
// twice the number of slots.
func (s *Session) admitRequest(r *request, ctx *requestContext) (*job, error) {
	ordinary := r.class == wire.Ordinary
	if ordinary && s.cfg.Draining != nil && s.cfg.Draining() {
		return nil, dberr.New(dberr.Draining, "the process is about to stop")
	}
	if ordinary && !s.cfg.Gate.enter() {
		return nil, busyError("requests")
	}
	s.servedMu.Lock()
	defer s.servedMu.Unlock()
	count := s.running[r.class]
	if ordinary {
		count -= s.waiting
	}
	if s.stopped || count >= 2*slots[r.class] {
		if ordinary {
			s.cfg.Gate.leave()
		}
		return nil, busyError("requests")
	}
	s.running[r.class]++
	s.cfg.Stats.Served.Add(1)
	ctx.session, ctx.request = s, r
	r.state, r.ctx, r.credit = running, ctx, nil
	j := s.takeJob()
	j.r, j.ctx, j.ordinary = r, ctx, ordinary
	return j, nil
}

// takeJob returns a job that is not in use. The caller must hold servedMu.
func (s *Session) takeJob() *job {
	if n := len(s.jobs); n > 0 {
		j := s.jobs[n-1]
		s.jobs = s.jobs[:n-1]
		return j
	}
	j := &job{s: s}
	j.part = j.sendPart
	return j
}

// finishJob releases the resources that admit reserved.
func (s *Session) finishJob(j *job) {
	if j.ordinary {
		s.cfg.Gate.leave()
	}
	if j.waited {
		s.cfg.Gate.waiting.Add(-1)
	}
	s.cfg.Stats.Served.Add(-1)
	s.servedMu.Lock()
	defer s.servedMu.Unlock()
	s.running[j.r.class]--
	if j.waited {
		s.waiting--
	}
	*j = job{s: s, part: j.part}
	if len(s.jobs) < spareJobs {
		s.jobs = append(s.jobs, j)
	}
}

// rejectRequest sends a failure from the reader goroutine, which must not block.
func (s *Session) rejectRequest(h wire.Header, w *writer, why error) error {
	if errors.Is(why, dberr.Busy) {
		s.cfg.Stats.Busy.Add(1)
	}
	return w.forceSend(wire.Header{Type: wire.Failure, Method: h.Method, Request: h.Request}, truncateEncodedError(rpcclient.AppendError(nil, why), why))
}

// runWorker runs a request and then waits for more, unless enough workers are idle already.
func (s *Session) runWorker(j *job) {
	defer s.wg.Done()
	for {
		s.serveJob(j)
		if s.idle.Add(1) > idleWorkers {
			s.idle.Add(-1)
			return
		}
		select {
		case j = <-s.work:
			s.idle.Add(-1)
		case <-s.dead:
			s.idle.Add(-1)
			return
		}
	}
}

// serveJob runs a request and sends its response.
func (s *Session) serveJob(j *job) {
	defer s.finishJob(j)
	body, err := s.callHandler(j)
	if err == nil {
		err = wire.CheckSize(body, wire.MaxMessage)
	}
	j.ctx.cancel(context.Canceled)
	j.waited = s.vacateRequest(j.r)
	h := wire.Header{Type: wire.Response, Method: j.h.Method, Request: j.h.Request}
	if err != nil {
		h.Type = wire.Failure
		body = rpcclient.AppendError(nil, err)
	}
	// An error means that the session has ended, so the response is not needed.
	_ = s.sendResponse(j, h, body)
}

// callHandler calls the handler and converts a panic to an error.
func (s *Session) callHandler(j *job) (body []byte, err error) {
	defer func() {
		if s.cfg.Logger != nil {
			panics.Log(s.cfg.Logger, "a request of another process", err)
		}
	}()
	defer panics.Recover(&err)
	return s.cfg.Handler(j.ctx, j.h.Method, j.body, j.part)
}

// sendResponse sends one message of the response. Once a message has used the bulk stream, all later
// messages of that response use it too.
func (s *Session) sendResponse(j *job, h wire.Header, body []byte) error {
	w := s.chooseStream(j.r.class, len(body))
	if j.bulk && w == s.small {
		w = s.bulk
	}
	j.bulk = w == s.bulk
	_, err := sendMessage(context.Background(), w, h, nil, body)
	return err
}

// sendPart sends a part and waits for the caller to accept or reject it.
func (j *job) sendPart(p []byte) error {
	s := j.s
	if err := wire.CheckSize(p, wire.MaxPart); err != nil {
		return err
	}
	if j.credit == nil {
		j.credit = make(chan error, 1)
		s.servedMu.Lock()
		j.r.credit = j.credit
		s.servedMu.Unlock()
	}
	if err := j.ctx.Err(); err != nil {
		return err
	}
	h := wire.Header{Type: wire.Response, Flags: wire.FlagMore, Method: j.h.Method, Request: j.h.Request}
	if err := s.sendResponse(j, h, p); err != nil {
		return dberr.Wrap(err, dberr.ConnectionFailure, "the caller's connection ended")
	}
	long := time.NewTimer(capacity.ReleaseAfter)
	defer long.Stop()
	for {
		select {
		case err := <-j.credit:
			return err
		case <-j.ctx.Done():
			return j.ctx.Err()
		case <-long.C: // a client that fetches slowly must not block other requests
			if err := j.ctx.Release(); err != nil {
				return err
			}
		}
	}
}

// handleControl handles a Credit or Cancel frame. It ignores the frame if the request has already ended.
func (s *Session) handleControl(f *frames, h wire.Header, w *writer) error {
	body, err := f.readBody(nil, h)
	if err != nil {
		return err
	}
	s.servedMu.Lock()
	r := s.requests.at(h.Request & slotMask)
	if r.id != h.Request || r.state == vacant {
		s.servedMu.Unlock()
		return nil
	}
	ctx, credit, st := r.ctx, r.credit, r.state
	s.servedMu.Unlock()
	switch {
	case h.Type == wire.Credit || h.Flags&wire.FlagMore != 0:
		var refused error
		if h.Type == wire.Cancel {
			refused = rpcclient.DecodeError(body)
		}
		select {
		case credit <- refused: // the channel is nil if no part has been sent
		default:
		}
	case st == running:
		ctx.cancel(rpcclient.DecodeError(body))
	case r.via != w:
		return violationError("a request is canceled on another stream than its own")
	default: // the rest will not come
		s.dropPartialRequest(r)
		return s.rejectRequest(h, w, rpcclient.DecodeError(body))
	}
	return nil
}

// dropPartialRequest drops a partially received request.
func (s *Session) dropPartialRequest(r *request) {
	s.servedMu.Lock()
	defer s.servedMu.Unlock()
	s.bufServe -= len(r.partial)
	s.cfg.Stats.Buffered.Add(-int64(len(r.partial)))
	r.state, r.partial, r.dropping = vacant, nil, false
}

// cancelAll cancels the running requests after the session has ended.
func (s *Session) cancelAll() {
	why := dberr.Wrap(context.Canceled, dberr.QueryCanceled, "the caller's connection ended")
	var all []*requestContext
	s.servedMu.Lock()
	s.stopped = true
	for r := range s.requests.all {
		if r.ctx != nil {
			all = append(all, r.ctx)
		}
	}
	s.servedMu.Unlock()
	for _, ctx := range all {
		ctx.cancel(why)
	}
}
