package txn

import (
	"context"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
)

// Savepoint records how many statements each shard had executed, and the state of
// deferred constraints.
type Savepoint struct {
	statements map[uint32]uint32
	deferrals
	changes int // number of catalog changes
}

// Savepoint sets a savepoint. While there is one, a failed statement does not abort the
// transaction, so that RollbackTo is possible. The caller must call ReleaseSavepoint later.
func (t *Txn) Savepoint() *Savepoint {
	t.mu.Lock()
	defer t.mu.Unlock()
	m := &Savepoint{make(map[uint32]uint32, len(t.shards)), t.deferrals, t.changes}
	for id, x := range t.shards {
		m.statements[id] = x.statements
	}
	t.savepoints++
	return m
}

// SavepointLike sets a savepoint that replaces one from an earlier transaction.
func (t *Txn) SavepointLike(old *Savepoint) *Savepoint {
	m := t.Savepoint()
	m.constraints = old.constraints
	return m
}

// ReleaseSavepoint forgets a savepoint.
func (t *Txn) ReleaseSavepoint() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.savepoints--
}

// RollbackTo undoes the writes since the savepoint, even after a failed statement. Locks remain
// until the end of the transaction.
func (t *Txn) RollbackTo(ctx context.Context, m *Savepoint) error {
	type undo struct {
		x    *participant
		keep uint32
	}
	t.mu.Lock()
	if t.ended {
		t.mu.Unlock()
		return dberr.New(dberr.InFailedTransaction, "the transaction was aborted as a whole").
			WithHint("Use ROLLBACK, and run the transaction again.")
	}
	var undos []undo
	for id, x := range t.shards {
		if n := m.statements[id]; x.statements > n || x.statements == 0 {
			undos = append(undos, undo{x, n})
		}
	}
	t.mu.Unlock()
	errs := make([]error, len(undos))
	var wg panics.WaitGroup
	for i, u := range undos {
		wg.Go(func() {
			op := &plan.Release{Txn: t.id}
			if u.keep > 0 {
				op.From = u.keep + 1
			}
			_, errs[i] = t.c.router.Try(ctx, &u.x.shard, &wire.ExecuteRequest{Op: op}, nil)
		})
	}
	wg.Wait()
	for _, err := range errs {
		if err != nil {
			// It is unknown which shards have rolled back, so abort the whole transaction.
			t.mu.Lock()
			t.failed = true
			t.mu.Unlock()
			t.Rollback(ctx)
			return asSerializationFailure(err)
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, u := range undos {
		if u.x.statements = u.keep; u.keep == 0 {
			delete(t.shards, u.x.shard.ID)
		}
	}
	t.failed, t.deferrals = false, m.deferrals
	return nil
}

// LeavesIntact reports whether the rest of the transaction can continue after a statement failed with
// err. It cannot after an error that calls for a retry of the transaction, or after a deadlock,
// whose victim must release its locks.
func LeavesIntact(err error) bool {
	switch c := dberr.CodeOf(err); c {
	case dberr.LockNotAvailable, dberr.QueryCanceled, dberr.StatementTimeout:
		return true
	default:
		return c.Safety() == dberr.Final && c != dberr.Internal
	}
}
