package transport

import (
	"context"

	"nodedb.internal/services/rpc/wire"
)

// selfConn is an Endpoint's connection to its own process. It exchanges frames like any other
// connection, but does not use the network.
type selfConn struct{ e *Endpoint }

// Call implements rpcclient.Conn.
func (c *selfConn) Call(ctx context.Context, m wire.Method, body []byte, part func([]byte) error) ([]byte, error) {
	self := Peer{Node: c.e.cfg.Node, Epoch: c.e.cfg.Epoch, Role: c.e.cfg.Role}
	return encodedConn{serve: func(ctx context.Context, m wire.Method, body []byte, part func([]byte) error) ([]byte, error) {
		return c.e.serve(ctx, self, m, body, part)
	}}.Call(ctx, m, body, part)
}
