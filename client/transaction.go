package client

import (
	"context"
	"errors"

	"nodedb.internal/client/protocol"
)

// TxOptions configures a transaction. The zero value uses the session's defaults.
type TxOptions struct {
	// Isolation is "read committed", "repeatable read" or "serializable".
	Isolation string
	ReadOnly  bool
}

// Begin opens a transaction.
func (c *Conn) Begin(ctx context.Context, o TxOptions) error {
	return c.call(ctx, protocol.Begin, protocol.Request{Isolation: o.Isolation, ReadOnly: o.ReadOnly})
}

// Commit commits the transaction. If the transaction has failed, it is rolled back and Commit
// returns an error.
func (c *Conn) Commit(ctx context.Context) error {
	return c.call(ctx, protocol.Commit, protocol.Request{})
}

// Rollback rolls the transaction back.
func (c *Conn) Rollback(ctx context.Context) error {
	return c.call(ctx, protocol.Rollback, protocol.Request{})
}

// Transact runs f in a transaction and commits it if f returns nil. It is an error for f to end the
// transaction itself. After a serialization failure, a deadlock or the loss of a server, Transact
// runs f again if it is certain that nothing was committed.
func (p *Pool) Transact(ctx context.Context, o TxOptions, f func(*Conn) error) error {
	again := func(err error) bool {
		return !errors.Is(err, errEnded) && (SafeToRetry(err) || shouldRetryTransaction(err))
	}
	return p.retry(ctx, again, func(c *Conn) error {
		if err := c.Begin(ctx, o); err != nil {
			return err
		}
		switch err := f(c); {
		case c.transaction == "": // f committed or rolled back, so a retry is unsafe.
			return errors.Join(errEnded, err)
		case err != nil:
			c.Rollback(ctx) // If this fails, the pool closes the connection.
			return err
		}
		return c.Commit(ctx)
	})
}
