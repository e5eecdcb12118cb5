package rpcclient

import (
	"context"
	"time"

	"nodedb.internal/services/rpc/wire"
)

// ChangeWatch is an element of the argument and of the result of Gateway.AwaitChanges.
type ChangeWatch = wire.ChangeWatch

func (g gatewayClient) AwaitChanges(ctx context.Context, watches []ChangeWatch) ([]ChangeWatch, error) {
	response, err := g.conn.Call(ctx, wire.GatewayAwaitChanges, wire.ChangeWatches(watches).Append(nil), nil)
	if err != nil {
		return nil, err
	}
	return wire.DecodeChangeWatches(response)
}

func (s *Server) serveAwaitChanges(ctx context.Context, body []byte) ([]byte, error) {
	if s.Gateway == nil {
		return nil, notHere("gateway")
	}
	watches, err := wire.DecodeChangeWatches(body)
	if err != nil {
		return nil, err
	}
	ready, err := s.Gateway.AwaitChanges(ctx, watches)
	if err != nil {
		return nil, err
	}
	return wire.ChangeWatches(ready).Append(nil), nil
}

// AwaitChanges waits at any gateway, and continues at another one if that gateway fails. All calls use
// the same session ID, so that they tend to reach the gateway that already watches these logs.
func (g *gateways) AwaitChanges(ctx context.Context, watches []ChangeWatch) (ready []ChangeWatch, err error) {
	began := time.Now()
	more := func() bool { return time.Since(began) < gatewaySearch }
	err = g.tryGateways(ctx, &Session{}, more, func(ctx context.Context, gw Gateway, a *attempt) (err error) {
		a.repeat = true
		ready, err = gw.AwaitChanges(ctx, watches)
		return a.recordResult(nil, err)
	})
	return ready, err
}
