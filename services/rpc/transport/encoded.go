package transport

import (
	"context"
	"fmt"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/transport/mux"
	"nodedb.internal/services/rpc/wire"
)

// encodedConn is an in-process connection that encodes each call as frames, as a network would.
// Each call is served by its own goroutine, with a context that inherits only the caller's deadline
// and cancellation.
type encodedConn struct{ serve mux.Handler }

var _ rpcclient.Conn = encodedConn{}

// call is one in-flight call. Frames flow to the caller and credits flow back. The server waits for
// a part's credit before it produces the next part.
type call struct {
	method  wire.Method
	frames  chan []byte
	credits chan []byte // each element is empty or a Cancel frame
}

// Call sends the request, forwards the parts and returns the response. When ctx ends, it cancels
// the server's context but still waits for the response, so that the outcome is known.
func (c encodedConn) Call(ctx context.Context, m wire.Method, body []byte, part func([]byte) error) ([]byte, error) {
	if err := wire.CheckSize(body, m.MaxRequest()); err != nil {
		return nil, err
	}
	if err := context.Cause(ctx); err != nil {
		return nil, err
	}
	x := &call{method: m, frames: make(chan []byte), credits: make(chan []byte, 1)}
	serverCtx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	if t, ok := ctx.Deadline(); ok { // the deadline is sent with the request, as over QUIC
		var end context.CancelFunc
		serverCtx, end = context.WithDeadline(serverCtx, t)
		defer end()
	}
	stop := context.AfterFunc(ctx, func() {
		f := x.encodeFrame(wire.Cancel, 0, rpcclient.AppendError(nil, context.Cause(ctx)))
		cancel(rpcclient.DecodeError(f[wire.HeaderSize:]))
	})
	defer stop()
	go c.serveCall(serverCtx, x, x.encodeFrame(wire.Request, 0, body))
	var partErr error
	for f := range x.frames {
		h, body, err := splitFrame(f)
		switch {
		case err != nil:
			return nil, err
		case h.Type == wire.Response && h.Flags&wire.FlagMore == 0:
			return body, nil
		case h.Type == wire.Failure && partErr != nil:
			return nil, partErr
		case h.Type == wire.Failure:
			return nil, mux.Failed(ctx, body)
		}
		if partErr == nil && part != nil {
			partErr = part(body)
		}
		if partErr != nil {
			x.credits <- x.encodeFrame(wire.Cancel, 0, rpcclient.AppendError(nil, partErr))
		} else {
			x.credits <- nil
		}
	}
	return nil, dberr.New(dberr.ConnectionFailure, "the call ended without an answer")
}

// serveCall is the server side of Call.
func (c encodedConn) serveCall(ctx context.Context, x *call, request []byte) {
	defer close(x.frames)
	answer, err := c.handleRequest(ctx, x, request)
	if err == nil {
		err = wire.CheckSize(answer, wire.MaxMessage)
	}
	if err != nil {
		x.frames <- x.encodeFrame(wire.Failure, 0, rpcclient.AppendError(nil, err))
		return
	}
	x.frames <- x.encodeFrame(wire.Response, 0, answer)
}

func (c encodedConn) handleRequest(ctx context.Context, x *call, request []byte) (answer []byte, err error) {
	defer panics.Recover(&err)
	h, body, err := splitFrame(request)
	if err != nil {
		return nil, err
	}
	return c.serve(ctx, h.Method, body, func(p []byte) error {
		x.frames <- x.encodeFrame(wire.Response, wire.FlagMore, p)
		credit := <-x.credits
		if credit == nil {
			return nil
		}
		_, body, err := splitFrame(credit)
		if err != nil {
			return err
		}
		return rpcclient.DecodeError(body)
	})
}

// Server returns a server for the services that the process currently hosts.
func (l *Loopback) Server() *rpcclient.Server {
	s := new(rpcclient.Server)
	if m := l.membership.Load(); m != nil {
		s.Membership = *m
	}
	if st := l.storage.Load(); st != nil {
		s.Storage = *st
	}
	if g := l.gateway.Load(); g != nil {
		s.Gateway = *g
	}
	if f := l.frontend.Load(); f != nil {
		s.Frontend = *f
	}
	return s
}

// encodeFrame copies the header and body into a new buffer, so that the two ends share no memory.
func (x *call) encodeFrame(t wire.FrameType, flags uint8, body []byte) []byte {
	h := wire.Header{Length: uint32(len(body)), Type: t, Flags: flags, Method: x.method}
	f := make([]byte, 0, wire.HeaderSize+len(body))
	return append(h.Append(f), body...)
}

// splitFrame validates a frame and returns its header and body.
func splitFrame(f []byte) (wire.Header, []byte, error) {
	h, err := wire.DecodeHeader(f)
	if err != nil {
		return h, nil, err
	}
	if len(f) != wire.HeaderSize+int(h.Length) {
		return h, nil, fmt.Errorf("frame of %d bytes announces %d", len(f)-wire.HeaderSize, h.Length)
	}
	return h, f[wire.HeaderSize:], nil
}
