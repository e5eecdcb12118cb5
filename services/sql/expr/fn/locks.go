package fn

import (
	"context"

	"nodedb.internal/services/sql/lock"
)

// Locks is implemented by a Session that can have advisory locks.
type Locks interface {
	// Lock takes one, with xact until the transaction ends. With try it does not wait.
	Lock(ctx context.Context, k lock.Key, m lock.Mode, xact, try bool) (bool, error)
	// Unlock gives one of the session's back once, and tells whether it had it.
	Unlock(ctx context.Context, k lock.Key, m lock.Mode) (bool, error)
	UnlockAll(ctx context.Context) error
	// AllLocks returns those of all sessions, and those on tables.
	AllLocks(ctx context.Context) ([]lock.Claim, error)
}
