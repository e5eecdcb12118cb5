package rpcclient

import (
	"bytes"
	"context"
	"encoding/binary"
	"math/rand/v2"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
)

// KeyspaceRequest is the argument of Gateway.Keyspace.
type KeyspaceRequest = wire.KeyspaceRequest

func (g gatewayClient) Keyspace(ctx context.Context, req *KeyspaceRequest) ([]byte, error) {
	var ahead pieces
	last, err := g.conn.Call(ctx, wire.GatewayKeyspace, req.Append(nil), ahead.addPiece)
	if err != nil {
		return nil, err
	}
	return ahead.join(last), nil
}

// pieces collects the parts of a raw byte response.
type pieces [][]byte

func (p *pieces) addPiece(piece []byte) error {
	*p = append(*p, bytes.Clone(piece))
	return nil
}

func (p pieces) join(last []byte) []byte { return bytes.Join(append(p, last), nil) }

// sendAhead streams as much of op's response as does not fit into one frame, and returns the rest.
func sendAhead(op plan.Op, answer []byte, part func([]byte) error) (rest []byte, err error) {
	for ; err == nil && len(answer) > wire.ResponseChunkBytes; answer = answer[wire.ResponseChunkBytes:] {
		if part == nil {
			err = dberr.New(dberr.ProtocolViolation, "the caller does not accept a streamed response")
		} else {
			err = part(answer[:wire.ResponseChunkBytes])
		}
	}
	if err != nil && op.About().Class == plan.Writes { // hide err's code, which may claim that nothing was executed
		return nil, dberr.Wrap(err, dberr.ConnectionFailure, "the response was interrupted")
	}
	return answer, err
}

// serveKeyspace serves Gateway.Keyspace, whose response is raw bytes.
func (s *Server) serveKeyspace(ctx context.Context, body []byte, part func([]byte) error) ([]byte, error) {
	if s.Gateway == nil {
		return nil, notHere("gateway")
	}
	req, err := wire.DecodeKeyspaceRequest(body)
	if err != nil {
		return nil, err
	}
	answer, err := s.Gateway.Keyspace(ctx, req)
	if err != nil {
		return nil, err
	}
	return sendAhead(req.Op, answer, part)
}

// Keyspace sends the request to any gateway, and retries at another one if that gateway fails. A
// batch that writes gets an idempotency key, so that the next gateway can find out its outcome.
func (g *gateways) Keyspace(ctx context.Context, req *KeyspaceRequest) (answer []byte, err error) {
	r := *req
	r.Catalog = max(r.Catalog, g.catalog.Load())
	keyed := req.Op.About().Class == plan.Writes
	if keyed {
		r.Idempotency = g.lanes.Take()
	}
	var anybody Session
	binary.BigEndian.PutUint64(anybody.ID[:], rand.Uint64())
	run, _ := req.Op.(*plan.KeyspaceRun)
	began, shared, putOff := time.Now(), keyed && run != nil && !run.Unbatched, false
	more := func() bool {
		putOff = shared && !r.Idempotency.Tried() && time.Since(began) > keyspace.RebatchAfter
		return !putOff && time.Since(began) < gatewaySearch
	}
	err = g.tryGateways(ctx, &anybody, more, func(ctx context.Context, gw Gateway, a *attempt) error {
		a.repeat = true
		if answer, err = gw.Keyspace(ctx, &r); keyed && dberr.CodeOf(err) == dberr.ConnectionFailure {
			r.Idempotency = r.Idempotency.Try()
		}
		return a.recordResult(nil, err)
	})
	if putOff {
		answer, err = keyspace.DeferredResponse(run.Batch)
	}
	if err != nil && keyed && (r.Idempotency.Tried() || ctx.Err() != nil) {
		err = dberr.Wrap(err, dberr.StatementCompletionUnknown, "no gateway could report the outcome of the command")
	}
	if keyed && outcomeKnown(nil, err) {
		g.lanes.Free(r.Idempotency)
	}
	return answer, err
}
