package rpcclient

import (
	"cmp"
	"context"
	"errors"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// NewStorage returns a client for the storage service at the other end of c.
func NewStorage(c Conn) Storage { return storageClient{c} }

// NewMembership returns a client for the membership service at the other end of c. The client also
// implements Horizon.
func NewMembership(c Conn) Membership { return membershipClient{c} }

// NewGateway returns a client for the gateway at the other end of c.
func NewGateway(c Conn) Gateway { return gatewayClient{c} }

type storageClient struct{ conn Conn }

var _ Replicas = storageClient{}

func (s storageClient) Execute(ctx context.Context, req *wire.ExecuteRequest, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	req = withDeadline(ctx, req)
	take := func(p []byte) error {
		batch, err := wire.DecodeBatch(p)
		if err != nil || sink == nil {
			return err
		}
		return sink(batch)
	}
	var ahead pieces
	m := executeMethod(req)
	if m == wire.StorageKeyspace || req.Op.Kind() == plan.KindReadChanges { // These responses carry bytes instead of rows.
		take = ahead.addPiece
	}
	b, err := s.conn.Call(ctx, m, req.Append(nil), take)
	if err != nil && ahead != nil {
		return nil, dberr.Wrap(err, dberr.ConnectionFailure, "the response from shard %d was interrupted", req.Shard)
	} else if err != nil {
		return nil, err
	}
	b, refused, err := takeTail(b, take)
	if err = cmp.Or(err, refused); err != nil {
		return nil, err
	}
	reply, err := wire.DecodeExecuteReply(b)
	if err == nil && ahead != nil {
		reply.Data = ahead.join(reply.Data)
	}
	return reply, err
}

func (s storageClient) Shard(ctx context.Context, req *wire.ShardRequest) (*wire.ShardStatus, error) {
	b, err := s.conn.Call(ctx, wire.StorageShard, req.Append(nil), nil)
	if err != nil {
		return nil, err
	}
	return wire.DecodeShardStatus(b)
}

func (s storageClient) Waits(ctx context.Context, w *wire.LockWaits) (wire.LockVictims, error) {
	b, err := s.conn.Call(ctx, wire.StorageWaits, w.Append(nil), nil)
	if err != nil {
		return nil, err
	}
	return wire.DecodeLockVictims(b)
}

// executeMethod returns the RPC method for a request. Operations that renew or end transactions use
// reserved capacity.
func executeMethod(req *wire.ExecuteRequest) wire.Method {
	switch req.Op.Kind() {
	case plan.KindKeyspaceRun, plan.KindKeyspaceAwait, plan.KindKeyspaceStore, plan.KindFeed:
		return wire.StorageKeyspace
	}
	if req.Op.About().Class == plan.Ends {
		return wire.StorageReserved
	}
	return wire.StorageExecute
}

// withDeadline returns req with the time remaining until ctx's deadline as its timeout, because a
// context cannot be sent over the network.
func withDeadline(ctx context.Context, req *wire.ExecuteRequest) *wire.ExecuteRequest {
	left := int64(wire.MaxTimeoutMS)
	if req.TimeoutMS > 0 {
		left = min(left, req.TimeoutMS)
	}
	if deadline, ok := ctx.Deadline(); ok {
		left = min(left, max(1, time.Until(deadline).Milliseconds()))
	}
	if left == req.TimeoutMS {
		return req
	}
	r := *req
	r.TimeoutMS = left
	return &r
}

type membershipClient struct{ conn Conn }

var _ Horizon = membershipClient{}

func (m membershipClient) Watch(ctx context.Context, f func(*catalog.Snapshot) error) error {
	var from catalog.Receiver
	_, err := m.conn.Call(ctx, wire.MembershipWatch, wire.AppendEmpty(nil), func(p []byte) error {
		s, err := from.Decode(p)
		if err != nil {
			return err
		}
		return f(s)
	})
	return err
}

func (m membershipClient) Change(ctx context.Context, c *catalog.Change) (uint64, error) {
	body, err := wire.AppendChange(nil, c)
	if err != nil {
		return 0, err
	}
	return m.callForNumber(ctx, wire.MembershipChange, body)
}

func (m membershipClient) Timestamps(ctx context.Context, n int, oldest uint64) (uint64, error) {
	return m.callForNumber(ctx, wire.MembershipTimestamps, (&wire.TimestampsRequest{N: n, Oldest: oldest}).Append(nil))
}

func (m membershipClient) Horizon(ctx context.Context) (uint64, error) {
	return m.callForNumber(ctx, wire.MembershipHorizon, wire.AppendEmpty(nil))
}

func (m membershipClient) callForNumber(ctx context.Context, method wire.Method, body []byte) (uint64, error) {
	b, err := m.conn.Call(ctx, method, body, nil)
	if err != nil {
		return 0, err
	}
	return wire.DecodeNumber(b)
}

type gatewayClient struct{ conn Conn }

func (g gatewayClient) Describe(ctx context.Context, req *DescribeRequest) (*Description, error) {
	b, err := g.conn.Call(ctx, wire.GatewayDescribe, req.Append(nil), nil)
	if err != nil {
		return nil, err
	}
	return wire.DecodeDescription(b)
}

func (g gatewayClient) Execute(ctx context.Context, req *GatewayRequest, sink Sink) (*Result, error) {
	take := func(b []byte) error {
		p, err := wire.DecodePart(b)
		if err != nil || sink == nil {
			return err
		}
		switch p.Kind {
		case wire.PartColumns:
			return sink.Columns(p.Columns)
		case wire.PartBatch:
			return sink.Batch(p.Batch)
		case wire.PartCopyOut:
			return sink.CopyOut(p.Copy.Columns, p.Copy.Binary)
		case wire.PartNotices:
			return passNotices(sink, p.Notices)
		default:
			return sink.CopyOutData(p.Data)
		}
	}
	b, err := g.conn.Call(ctx, wire.GatewayExecute, req.Append(nil), take)
	if err != nil {
		return nil, err
	}
	b, refused, err := takeTail(b, take)
	if err != nil {
		return nil, err
	}
	res, err := wire.DecodeResult(b, DecodeError)
	if err == nil && refused != nil && !errors.Is(refused, ErrEnough) {
		res.Err = cmp.Or(res.Err, refused)
	}
	return res, err
}

func (g gatewayClient) CopyData(ctx context.Context, req *CopyDataRequest) (*Result, error) {
	return g.callForResult(ctx, wire.GatewayCopyData, req.Append(nil))
}

func (g gatewayClient) End(ctx context.Context, session *Session, commit bool) (*Result, error) {
	return g.callForResult(ctx, wire.GatewayEnd, (&wire.EndRequest{Session: session, Commit: commit}).Append(nil))
}

func (g gatewayClient) Close(ctx context.Context, session SessionID) error {
	_, err := g.conn.Call(ctx, wire.GatewayClose, session.Append(nil), nil)
	return err
}

func (g gatewayClient) Cancel(ctx context.Context, session SessionID) error {
	_, err := g.conn.Call(ctx, wire.GatewayCancel, session.Append(nil), nil)
	return err
}

func (g gatewayClient) callForResult(ctx context.Context, m wire.Method, body []byte) (*Result, error) {
	b, err := g.conn.Call(ctx, m, body, nil)
	if err != nil {
		return nil, err
	}
	return wire.DecodeResult(b, DecodeError)
}
