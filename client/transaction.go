package client

import (
	"context"
	"errors"

	"nodedb.internal/client/protocol"
)

// TxOptions say how a transaction runs. The zero value has the session's defaults.
type TxOptions struct {
	// Isolation is "read committed", "repeatable read" or "serializable".
	Isolation string
	ReadOnly  bool
}

// Begin opens a transaction.
func (c *Conn) Begin(ctx context.Context, o TxOptions) error {
	return c.call(ctx, protocol.Begin, protocol.Request{Isolation: o.Isolation, ReadOnly: o.ReadOnly})
}

// Commit ends the transaction. One that has failed is rolled back, which is an error.
func (c *Conn) Commit(ctx context.Context) error {
	return c.call(ctx, protocol.Commit, protocol.Request{})
}

// Rollback ends the transaction without a trace.
func (c *Conn) Rollback(ctx context.Context) error {
	return c.call(ctx, protocol.Rollback, protocol.Request{})
}

// Transact runs f in a transaction, and commits unless f fails; it is an error if f ends it.
// After a conflict, a deadlock or the end of a server f runs again, if it is sure that nothing
// was committed.
func (p *Pool) Transact(ctx context.Context, o TxOptions, f func(*Conn) error) error {
	again := func(err error) bool { return !errors.Is(err, errEnded) && (SafeToRetry(err) || restarts(err)) }
	return p.retry(ctx, again, func(c *Conn) error {
		if err := c.Begin(ctx, o); err != nil {
			return err
		}
		switch err := f(c); {
		case c.transaction == "": // a part may be committed, or all rolled back
			return errors.Join(errEnded, err)
		case err != nil:
			c.Rollback(ctx) // or else the pool closes the connection
			return err
		}
		return c.Commit(ctx)
	})
}
