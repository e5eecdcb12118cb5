package executor

import (
	"context"

	"nodedb.internal/gateway-svc/internal/txn"
	"nodedb.internal/services/base/panics"
)

// statementWork names statements in the log entries and findings about panics.
const statementWork = "a statement"

// containPanic runs the work of one request. A panic in it becomes an internal_error (XX000). After a
// panic, here or in another process, the whole transaction is rolled back, including its savepoints,
// because its state can no longer be trusted. The session remains usable.
func (x *execution) containPanic(ctx context.Context, work func() error) error {
	err := panics.Catch(work)
	if err == nil {
		return nil
	}
	// The statement's text is not logged, because it may contain a password.
	panics.Log(x.g.log, statementWork, err, "user", x.req.Session.User)
	if panics.Is(err) {
		for _, t := range []*txn.Txn{x.within, x.openTxn()} {
			if t != nil {
				_ = t.Rollback(ctx) // Shards also drop a transaction that is not renewed.
			}
		}
	}
	return err
}
