package locktable

import (
	"slices"

	"nodedb.internal/services/schema/plan"
)

// Identity is what the deadlock detector knows of a transaction.
type Identity struct {
	ID plan.TxnID
	// StartTime orders transactions by age. The youngest transaction in a deadlock is aborted.
	StartTime int64
	// Session is 0 for a transaction that belongs to no session.
	Session uint64
}

// Owner is a transaction as the lock table of one shard sees it. T is the shard's own record of the
// transaction, which the table only hands back. The table's mutex guards an Owner.
type Owner[T any] struct {
	Identity
	Txn T
	// Statements is the number of the last write statement that was evaluated, and Current that of
	// the running one. The shard maintains both. Statements are counted from 1.
	Statements, Current uint32
	// KeyShares is the number of KEY SHARE locks that the transaction has taken.
	KeyShares int

	locks []*Lock[T]
	// strengthened is the highest statement that has strengthened a lock. unordered is set once locks
	// may not be in the order of the statements that took them.
	strengthened uint32
	unordered    bool
	waits        *Waiter[T] // the latest request that had to wait, which may be granted by now
}

// Locks returns the locks that o holds. The slice is valid until the table next changes.
func (o *Owner[T]) Locks() []*Lock[T] { return o.locks }

// LocksSince returns a new list of the locks that a statement or a later one has taken or strengthened.
// It usually looks only at those.
func (o *Owner[T]) LocksSince(statement uint32) (since []*Lock[T]) {
	for _, l := range slices.Backward(o.locks) {
		if l.Holder(o).LastStatement() >= statement {
			since = append(since, l)
		} else if !o.unordered && o.strengthened < statement {
			break
		}
	}
	return since
}

// Modes returns the mode of each lock that o holds, by key.
func (o *Owner[T]) Modes() map[string]plan.LockMode {
	m := make(map[string]plan.LockMode, len(o.locks))
	for _, l := range o.locks {
		if h := l.Holder(o); h != nil {
			m[l.key] = h.mode
		}
	}
	return m
}

// removeLock removes a lock from the list of o. It searches backwards, because the lock is usually recent.
func (o *Owner[T]) removeLock(l *Lock[T]) {
	for i := len(o.locks) - 1; i >= 0; i-- {
		if o.locks[i] == l {
			o.locks = slices.Delete(o.locks, i, i+1)
			return
		}
	}
}

// Holder is one transaction's hold on a lock. It records which statement took or strengthened the lock,
// so that a rollback to a savepoint can restore the earlier mode.
type Holder[T any] struct {
	owner *Owner[T]
	mode  plan.LockMode
	by    uint32 // the statement that took the lock
	// weaker has the earlier modes, oldest first.
	weaker []upgrade
}

// upgrade is an earlier mode of a lock and the statement that replaced it with a stronger one.
type upgrade struct {
	mode plan.LockMode
	by   uint32
}

// Owner returns the transaction that holds the lock.
func (h *Holder[T]) Owner() *Owner[T] { return h.owner }

// FirstStatement returns the statement that took the lock.
func (h *Holder[T]) FirstStatement() uint32 { return h.by }

// LastStatement returns the statement that gave the lock its current mode.
func (h *Holder[T]) LastStatement() uint32 {
	if n := len(h.weaker); n > 0 {
		return h.weaker[n-1].by
	}
	return h.by
}

// ModeAfter returns the mode that the lock had at the end of a statement.
func (h *Holder[T]) ModeAfter(statement uint32) plan.LockMode {
	for _, w := range h.weaker {
		if w.by > statement {
			return w.mode
		}
	}
	return h.mode
}

// Backdate records that a statement before FirstStatement had already taken the lock in some mode.
func (h *Holder[T]) Backdate(mode plan.LockMode, statement uint32) {
	h.weaker = slices.Insert(h.weaker, 0, upgrade{mode, h.by})
	h.by, h.owner.unordered = statement, true
}

// strengthen raises the mode on behalf of the running statement. It never lowers the mode.
func (h *Holder[T]) strengthen(mode plan.LockMode) {
	if mode > h.mode && h.LastStatement() != h.owner.Current {
		h.weaker = append(h.weaker, upgrade{h.mode, h.owner.Current})
		h.owner.strengthened = max(h.owner.strengthened, h.owner.Current)
	}
	h.mode = max(h.mode, mode)
}

// rollbackTo undoes what all but the first n statements did to the lock, and reports whether the
// transaction still holds it.
func (h *Holder[T]) rollbackTo(n uint32) bool {
	for i := len(h.weaker); i > 0 && h.weaker[i-1].by > n; i-- {
		h.mode, h.weaker = h.weaker[i-1].mode, h.weaker[:i-1]
	}
	return h.by > 0 && h.by <= n
}
