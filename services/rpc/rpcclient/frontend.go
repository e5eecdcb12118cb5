package rpcclient

import (
	"context"
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
)

// Frontend is the interface through which gateways reach a process that holds client sessions.
type Frontend interface {
	// Sessions returns all sessions of the process.
	Sessions(ctx context.Context) (wire.Activities, error)
	// Interrupt cancels or terminates a session, and reports whether a session with that PID exists.
	Interrupt(ctx context.Context, req *wire.Interruption) (found bool, err error)
	// Post delivers notifications to the sessions. It is idempotent.
	Post(ctx context.Context, p *wire.NotifyBatch) error
}

// StatsReporter is a Gateway that reports its statement statistics to other gateways.
type StatsReporter interface {
	StatementStats(ctx context.Context) (wire.StatementStatsList, error)
	ResetStatementStats(ctx context.Context, f *wire.StatsFilter) error
}

// NewFrontend returns a client for the frontend at the other end of c.
func NewFrontend(c Conn) Frontend { return frontendClient{c} }

// NewStatsReporter returns a client for the statement statistics of the gateway at the other end of
// c.
func NewStatsReporter(c Conn) StatsReporter { return tallierClient{c} }

type frontendClient struct{ conn Conn }

func (f frontendClient) Sessions(ctx context.Context) (wire.Activities, error) {
	return takeList(ctx, f.conn, wire.FrontendSessions, wire.DecodeActivities)
}

func (f frontendClient) Interrupt(ctx context.Context, req *wire.Interruption) (bool, error) {
	b, err := f.conn.Call(ctx, wire.FrontendInterrupt, req.Append(nil), nil)
	if err != nil {
		return false, err
	}
	n, err := wire.DecodeNumber(b)
	return n > 0, err
}

func (f frontendClient) Post(ctx context.Context, p *wire.NotifyBatch) error {
	_, err := f.conn.Call(ctx, wire.FrontendPost, p.Append(nil), nil)
	return err
}

type tallierClient struct{ conn Conn }

func (t tallierClient) StatementStats(ctx context.Context) (wire.StatementStatsList, error) {
	return takeList(ctx, t.conn, wire.GatewayStatementStats, wire.DecodeStatementStatsList)
}

func (t tallierClient) ResetStatementStats(ctx context.Context, f *wire.StatsFilter) error {
	_, err := t.conn.Call(ctx, wire.GatewayResetStatementStats, f.Append(nil), nil)
	return err
}

func (s *Server) serveFrontend(ctx context.Context, m wire.Method, body []byte, part func([]byte) error) ([]byte, error) {
	if s.Frontend == nil {
		return nil, notHere("frontend")
	}
	switch m {
	case wire.FrontendSessions:
		return sendList(ctx, s.Frontend.Sessions, wire.Activities.Append, part)
	case wire.FrontendInterrupt:
		req, err := wire.DecodeInterruption(body)
		if err != nil {
			return nil, err
		}
		if found, err := s.Frontend.Interrupt(ctx, req); err != nil || !found {
			return wire.AppendNumber(nil, 0), err
		}
		return wire.AppendNumber(nil, 1), nil
	}
	p, err := wire.DecodeNotifyBatch(body)
	if err != nil {
		return nil, err
	}
	return wire.AppendEmpty(nil), s.Frontend.Post(ctx, p)
}

func (s *Server) serveStatistics(ctx context.Context, m wire.Method, body []byte, part func([]byte) error) ([]byte, error) {
	t, ok := s.Gateway.(StatsReporter)
	if !ok {
		return nil, notHere("gateway")
	}
	if m == wire.GatewayStatementStats {
		return sendList(ctx, t.StatementStats, wire.StatementStatsList.Append, part)
	}
	f, err := wire.DecodeStatsFilter(body)
	if err != nil {
		return nil, err
	}
	return wire.AppendEmpty(nil), t.ResetStatementStats(ctx, f)
}

// listPart is the number of list elements per response part.
const listPart = 512

// sendList streams a list as response parts.
func sendList[L ~[]E, E any](ctx context.Context, list func(context.Context) (L, error), form func(L, []byte) []byte, part func([]byte) error) ([]byte, error) {
	if part == nil {
		return nil, dberr.New(dberr.ProtocolViolation, "the caller does not accept a streamed list")
	}
	all, err := list(ctx)
	if err != nil {
		return nil, err
	}
	for some := range slices.Chunk(all, listPart) {
		if err := part(form(some, nil)); err != nil {
			return nil, err
		}
	}
	return wire.AppendEmpty(nil), nil
}

// takeList requests a list and collects the parts that sendList streams.
func takeList[L ~[]E, E any](ctx context.Context, c Conn, m wire.Method, decode func([]byte) (L, error)) (all L, err error) {
	_, err = c.Call(ctx, m, wire.AppendEmpty(nil), func(b []byte) error {
		some, err := decode(b)
		all = append(all, some...)
		return err
	})
	return all, err
}
