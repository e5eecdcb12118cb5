package rpcclient

import (
	"context"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// Server is the server side of this package's clients. It dispatches calls to the services of this
// process and rejects calls to a service that is nil.
type Server struct {
	Membership Membership
	Storage    Storage
	Gateway    Gateway
	Frontend   Frontend
}

// partBytes is the size above which a response part with rows is split. A batch of typical rows is
// smaller.
const partBytes = 256 << 10

// Serve executes one call. It passes the parts of a streamed response to part, and ends the call if
// part fails.
func (s *Server) Serve(ctx context.Context, m wire.Method, body []byte, part func([]byte) error) ([]byte, error) {
	switch m {
	case wire.StorageExecute, wire.StorageReserved, wire.StorageKeyspace:
		return s.serveStorage(ctx, m, body, part)
	case wire.GatewayKeyspace:
		return s.serveKeyspace(ctx, body, part)
	case wire.GatewayAwaitChanges:
		return s.serveAwaitChanges(ctx, body)
	case wire.StorageShard, wire.StorageWaits:
		return s.serveReplicas(ctx, m, body)
	case wire.MembershipWatch, wire.MembershipChange, wire.MembershipTimestamps, wire.MembershipHorizon:
		if s.Membership == nil {
			return nil, notHere("membership")
		}
		return s.serveMembership(ctx, m, body, part)
	case wire.MembershipVersion, wire.MembershipDigest, wire.MembershipConfirm, wire.MembershipCheck, wire.MembershipQuarantine,
		wire.MembershipAuditLog, wire.MembershipAudit, wire.MembershipJobs, wire.MembershipCancelJob:
		return s.serveAdmin(ctx, m, body, part)
	case wire.GatewayDescribe, wire.GatewayExecute, wire.GatewayCopyData, wire.GatewayEnd, wire.GatewayClose, wire.GatewayCancel,
		wire.GatewayLeaderships, wire.GatewayRenewSessions:
		if s.Gateway == nil {
			return nil, notHere("gateway")
		}
		return s.serveGateway(ctx, m, body, part)
	case wire.GatewayStatementStats, wire.GatewayResetStatementStats:
		return s.serveStatistics(ctx, m, body, part)
	case wire.FrontendSessions, wire.FrontendInterrupt, wire.FrontendPost:
		return s.serveFrontend(ctx, m, body, part)
	}
	return nil, dberr.New(dberr.ProtocolViolation, "unknown method %d", m)
}

func notHere(service string) error {
	return dberr.New(dberr.CannotConnectNow, "the %s service is not up yet", service)
}

func (s *Server) serveStorage(ctx context.Context, m wire.Method, body []byte, part func([]byte) error) ([]byte, error) {
	if s.Storage == nil {
		return nil, notHere("storage")
	}
	req, err := wire.DecodeExecuteRequest(body)
	if err != nil {
		return nil, err
	}
	if m == wire.StorageReserved && executeMethod(req) != m {
		return nil, dberr.New(dberr.ProtocolViolation, "%T may not use reserved capacity", req.Op)
	}
	// The context carries the call's deadline. The shard enforces the request's own timeout.
	t := tail{send: part, holds: fewRows(req.Op)}
	reply, err := s.Storage.Execute(ctx, req, func(b *value.Batch) error {
		return sendBatch(b, nil, t.addPart)
	})
	if err != nil {
		return nil, err
	}
	if len(reply.Data) > wire.ResponseChunkBytes {
		if reply.Data, err = sendAhead(req.Op, reply.Data, part); err != nil {
			return nil, err
		}
	}
	return t.encodeResponse(reply.Append(nil)), nil
}

func (s *Server) serveReplicas(ctx context.Context, m wire.Method, body []byte) ([]byte, error) {
	r, ok := s.Storage.(Replicas)
	if !ok {
		return nil, notHere("storage")
	}
	if m == wire.StorageWaits {
		waits, err := wire.DecodeLockWaits(body)
		if err != nil {
			return nil, err
		}
		victims, err := r.Waits(ctx, waits)
		return victims.Append(nil), err
	}
	req, err := wire.DecodeShardRequest(body)
	if err != nil {
		return nil, err
	}
	st, err := r.Shard(ctx, req)
	if err != nil {
		return nil, err
	}
	return st.Append(nil), nil
}

// sendBatch sends b with the given prefix, in several parts if it is large.
func sendBatch(b *value.Batch, prefix []byte, part func([]byte) error) error {
	for from := 0; ; {
		to := b.Len()
		if size := b.Bytes(); size > partBytes && to > 1 {
			to = min(to, from+max(1, to*partBytes/size))
		}
		piece := b
		if from > 0 || to < b.Len() {
			piece = copyRows(b, from, to)
		}
		body := value.AppendBatch(append([]byte(nil), prefix...), piece)
		if err := wire.CheckSize(body, wire.MaxPart); err != nil {
			return err
		}
		if err := part(body); err != nil {
			return err
		}
		if from = to; from >= b.Len() {
			return nil
		}
	}
}

// copyRows copies rows [from, to) of b into a new batch.
func copyRows(b *value.Batch, from, to int) *value.Batch {
	out := value.NewBatch(b.Types(), to-from)
	row := make([]value.Value, 0, len(b.Cols))
	for i := from; i < to; i++ {
		row = b.Row(row[:0], i)
		out.AppendRow(row)
	}
	return out
}

func (s *Server) serveMembership(ctx context.Context, m wire.Method, body []byte, part func([]byte) error) ([]byte, error) {
	var n uint64
	switch m {
	case wire.MembershipWatch:
		if part == nil {
			return nil, dberr.New(dberr.ProtocolViolation, "the caller does not accept a streamed catalog watch")
		}
		to := catalog.Sender{Public: isPublic(ctx)}
		err := s.Membership.Watch(ctx, func(snap *catalog.Snapshot) error {
			b, err := to.Append(nil, snap)
			if err != nil {
				return err
			}
			if err := wire.CheckSize(b, wire.MaxPart); err != nil {
				return err
			}
			return part(b)
		})
		if err != nil {
			return nil, err
		}
	case wire.MembershipChange:
		c, err := wire.DecodeChange(body)
		if err != nil {
			return nil, err
		}
		if n, err = s.Membership.Change(ctx, c); err != nil {
			return nil, err
		}
	case wire.MembershipTimestamps:
		req, err := wire.DecodeTimestampsRequest(body)
		if err != nil {
			return nil, err
		}
		if n, err = s.Membership.Timestamps(ctx, req.N, req.Oldest); err != nil {
			return nil, err
		}
	case wire.MembershipHorizon:
		h, ok := s.Membership.(Horizon)
		if !ok {
			break // zero means that the horizon is unknown
		}
		var err error
		if n, err = h.Horizon(ctx); err != nil {
			return nil, err
		}
	}
	return wire.AppendNumber(nil, n), nil
}

func (s *Server) serveGateway(ctx context.Context, m wire.Method, body []byte, part func([]byte) error) ([]byte, error) {
	switch m {
	case wire.GatewayDescribe:
		req, err := wire.DecodeDescribeRequest(body)
		if err != nil {
			return nil, err
		}
		d, err := s.Gateway.Describe(ctx, req)
		if err != nil {
			return nil, err
		}
		return d.Append(nil), nil
	case wire.GatewayExecute:
		req, err := wire.DecodeGatewayRequest(body)
		if err != nil {
			return nil, err
		}
		t := &tail{send: part}
		b, err := encodeResult(s.Gateway.Execute(ctx, req, partSink{t}))
		if err != nil {
			return nil, err
		}
		return t.encodeResponse(b), nil
	case wire.GatewayCopyData:
		req, err := wire.DecodeCopyDataRequest(body)
		if err != nil {
			return nil, err
		}
		return encodeResult(s.Gateway.CopyData(ctx, req))
	case wire.GatewayEnd:
		req, err := wire.DecodeEndRequest(body)
		if err != nil {
			return nil, err
		}
		return encodeResult(s.Gateway.End(ctx, req.Session, req.Commit))
	case wire.GatewayLeaderships:
		leads, err := wire.DecodeLeaderships(body)
		if err != nil {
			return nil, err
		}
		if r, ok := s.Gateway.(Router); ok {
			r.Learn(leads)
		}
		return wire.AppendEmpty(nil), nil
	case wire.GatewayRenewSessions:
		ids, err := wire.DecodeSessionIDs(body)
		if err != nil {
			return nil, err
		}
		if k, ok := s.Gateway.(SessionRenewer); ok {
			k.RenewSessions(ids)
		}
		return wire.AppendEmpty(nil), nil
	}
	id, err := wire.DecodeSessionID(body)
	if err != nil {
		return nil, err
	}
	if m == wire.GatewayClose {
		err = s.Gateway.Close(ctx, id)
	} else {
		err = s.Gateway.Cancel(ctx, id)
	}
	if err != nil {
		return nil, err
	}
	return wire.AppendEmpty(nil), nil
}

func encodeResult(r *Result, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	if r == nil {
		r = &Result{} // the response to a COPY chunk other than the last
	}
	return r.Append(nil, AppendError), nil
}

// fewRows reports whether an operation only reads and returns few rows.
func fewRows(op plan.Op) bool {
	a := op.About()
	return a.Few && a.Class == plan.Reads
}

// partSink sends the output of a statement as parts of a response stream.
type partSink struct{ tail *tail }

var _ Reader = partSink{}

func (s partSink) Reads() { s.tail.holds = true }

func (s partSink) Columns(cols []Column) error {
	return s.sendPart(&wire.Part{Kind: wire.PartColumns, Columns: cols})
}

func (s partSink) Batch(b *value.Batch) error {
	return sendBatch(b, []byte{byte(wire.PartBatch)}, s.tail.addPart)
}

func (s partSink) CopyOut(columns int, binary bool) error {
	return s.sendPart(&wire.Part{Kind: wire.PartCopyOut, Copy: wire.CopyIn{Columns: columns, Binary: binary}})
}

func (s partSink) CopyOutData(p []byte) error {
	for len(p) > partBytes {
		if err := s.sendPart(&wire.Part{Kind: wire.PartCopyOutData, Data: p[:partBytes]}); err != nil {
			return err
		}
		p = p[partBytes:]
	}
	return s.sendPart(&wire.Part{Kind: wire.PartCopyOutData, Data: p})
}

func (s partSink) Notices(notices []Notice) error {
	s.tail.holds = false // The client is to see them now.
	for len(notices) > 0 {
		n := 0
		for bytes := 0; n < len(notices) && bytes < partBytes; n++ {
			bytes += notices[n].Size()
		}
		if err := s.sendPart(&wire.Part{Kind: wire.PartNotices, Notices: notices[:n]}); err != nil {
			return err
		}
		notices = notices[n:]
	}
	return nil
}

func (s partSink) sendPart(p *wire.Part) error {
	b := p.Append(nil)
	if err := wire.CheckSize(b, wire.MaxPart); err != nil {
		return err
	}
	return s.tail.addPart(b)
}
