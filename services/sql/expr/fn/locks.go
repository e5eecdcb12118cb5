package fn

import (
	"context"

	"nodedb.internal/services/sql/lock"
)

// Locks is implemented by a Session that supports advisory locks.
type Locks interface {
	// Lock acquires an advisory lock. With xact, the lock is held until the transaction ends. With
	// try, Lock does not wait.
	Lock(ctx context.Context, k lock.Key, m lock.Mode, xact, try bool) (bool, error)
	// Unlock releases one acquisition of a session-level lock and reports whether the session held
	// it.
	Unlock(ctx context.Context, k lock.Key, m lock.Mode) (bool, error)
	UnlockAll(ctx context.Context) error
	// AllLocks returns the advisory locks and table locks of all sessions.
	AllLocks(ctx context.Context) ([]lock.Request, error)
}
