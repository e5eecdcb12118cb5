package session

import (
	"context"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// Backend is implemented by a fn.Session that can signal other sessions.
type Backend interface {
	// Notify sends a notification when the transaction commits.
	Notify(channel, payload string) error
	// Channels returns the channels on which the session listens.
	Channels() []string
	// Interrupt cancels a session's statement or terminates the session. When terminating, it waits
	// up to wait for the session to end.
	Interrupt(ctx context.Context, pid int32, terminate bool, wait time.Duration) (bool, error)
	// ResetStatements deletes matching rows of pg_stat_statements. A zero argument matches
	// everything.
	ResetStatements(ctx context.Context, user, database uint32, query int64) error
}

func notify(c *fn.Ctx, channel, payload value.Value) (value.Value, error) {
	b, ok := c.Session.(Backend)
	if !ok {
		return null, fn.ErrNoSession("pg_notify()")
	}
	return value.NewInt(value.Void, 0), b.Notify(channel.Str(), payload.Str())
}

func listeningChannels(c *fn.Ctx, _ []value.Value) (fn.Rows, error) {
	rows := &fn.Values{}
	if b, ok := c.Session.(Backend); ok {
		for _, name := range b.Channels() {
			rows.Vals = append(rows.Vals, value.NewText(name))
		}
	}
	return rows, nil
}

func cancelBackend(c *fn.Ctx, pid value.Value) (value.Value, error) {
	b, ok := c.Session.(Backend)
	if !ok {
		return null, fn.ErrNoSession("pg_cancel_backend()")
	}
	done, err := b.Interrupt(c.Context, int32(pid.Int()), false, 0)
	return value.NewBool(done), err
}

func terminateBackend(c *fn.Ctx, pid, timeout value.Value) (value.Value, error) {
	b, ok := c.Session.(Backend)
	if !ok {
		return null, fn.ErrNoSession("pg_terminate_backend()")
	}
	if timeout.Int() < 0 {
		return null, dberr.New(dberr.NumericValueOutOfRange, "\"timeout\" must not be negative")
	}
	wait := time.Duration(min(timeout.Int(), maxSleep.Milliseconds())) * time.Millisecond
	done, err := b.Interrupt(c.Context, int32(pid.Int()), true, wait)
	return value.NewBool(done), err
}

func resetStatements(c *fn.Ctx, user, database, query value.Value) (value.Value, error) {
	b, ok := c.Session.(Backend)
	if !ok {
		return null, fn.ErrNoSession("pg_stat_statements_reset()")
	}
	return value.NewInt(value.Void, 0), b.ResetStatements(c.Context, uint32(user.Int()), uint32(database.Int()), query.Int())
}
