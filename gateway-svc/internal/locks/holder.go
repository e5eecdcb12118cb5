package locks

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/lock"
)

// Holder owns a set of locks that are released together, usually those of a transaction. The zero
// Holder has no locks.
type Holder struct {
	holds   []hold
	first   [1]hold // inline storage, so that most statements do not allocate
	at      int     // index in Client.holders
	taken   Savepoint
	ended   bool
	lasting bool        // the locks belong to a session and can outlive this gateway
	leased  atomic.Bool // at least one lock was sent to the lock manager
}

// Savepoint is a position in the sequence of a Holder's locks, for savepoints. 0 is the beginning.
type Savepoint uint32

type hold struct {
	lock.Request
	lease *lease    // nil if only this gateway knows of the lock
	mark  Savepoint // the Holder's position before this lock
	waits bool
}

// WaitOptions holds the options for waiting for a lock.
type WaitOptions struct {
	NoWait  bool
	Timeout time.Duration // 0 means no limit
	// Txn and StartTime are the ID and start time of the waiting transaction, if any, for deadlock
	// detection.
	Txn       plan.TxnID
	StartTime int64
}

// ErrTaken means that a lock is not available without waiting.
var ErrTaken = dberr.New(dberr.LockNotAvailable, "could not obtain lock")

// ErrTooMany means that a session or transaction has reached its maximum number of locks.
var ErrTooMany = dberr.New(dberr.OutOfMemory, "out of shared memory").
	WithDetail("A session or a transaction can hold at most %d locks.", lock.MaxOwned)

var (
	errTimeout = dberr.New(dberr.LockNotAvailable, "canceling statement due to lock timeout")
	errEnded   = dberr.New(dberr.QueryCanceled, "canceling statement because its transaction has ended")
	errLost    = dberr.New(dberr.SerializationFailure, "could not serialize access: a lock of the transaction could not be renewed").
			WithHint("Run the transaction again.")
)

// TryLocal takes a lock if that is possible without contacting the lock manager, and reports
// whether h holds it.
func (c *Client) TryLocal(h *Holder, claim *lock.Request) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range h.holds {
		if x := &h.holds[i]; x.Key == claim.Key && x.Mode == claim.Mode && x.Implicit == claim.Implicit && !x.waits {
			return true
		}
	}
	if h.ended || !claim.Implicit || c.isContested(claim) || !c.knowsWantedLocks(claim.Key) {
		return false
	}
	c.addHold(h, claim)
	return true
}

// addHold adds a lock to h. The returned pointer is valid only while the caller holds c.mu.
func (c *Client) addHold(h *Holder, claim *lock.Request) *hold {
	if len(h.holds) == 0 {
		h.holds, h.at = h.first[:0], len(c.holders)
		c.holders = append(c.holders, h)
	}
	h.holds = append(h.holds, hold{Request: *claim, mark: h.taken})
	h.taken++
	return &h.holds[len(h.holds)-1]
}

// assignLease gives a lock an ID and a lease, so that it can be sent to the lock manager. The caller
// holds c.mu.
func (c *Client) assignLease(h *Holder, x *hold) {
	x.ID, x.Volatile = c.newID(h), c.standalone
	x.lease = &lease{id: x.ID}
	c.leases[x.ID] = x.lease
	h.leased.Store(true)
}

// Take takes a lock, waiting if necessary. If it contacts the lock manager, it sets claim.ID.
func (c *Client) Take(ctx context.Context, h *Holder, claim *lock.Request, p WaitOptions) error {
	if p.Timeout > 0 { // The lock manager enforces the timeout. This covers the case that it is unreachable.
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, p.Timeout+lock.Trust/2, errTimeout)
		defer cancel()
	}
	err := c.awaitInformed(ctx, claim)
	if err == nil && !c.TryLocal(h, claim) {
		err = c.takeRemote(ctx, h, claim, p)
	}
	if err != nil && context.Cause(ctx) == error(errTimeout) {
		return errTimeout
	}
	return err
}

func (c *Client) takeRemote(ctx context.Context, h *Holder, claim *lock.Request, p WaitOptions) error {
	if err := c.addWaiting(h, claim); err != nil {
		return err
	}
	is := func(x hold) bool { return x.ID == claim.ID }
	sent, err := c.acquire(ctx, claim, p)
	c.mu.Lock()
	if i := slices.IndexFunc(h.holds, is); err != nil {
		c.dropHolds(h, is)
	} else if i < 0 {
		err = errEnded
	} else {
		x := &h.holds[i]
		x.waits, x.lease.granted, x.lease.renewed = false, true, sent
	}
	c.mu.Unlock()
	if err != nil && err != error(ErrTaken) {
		c.Release([]uint64{claim.ID})
	}
	return err
}

// addWaiting records a lock that h is about to wait for.
func (c *Client) addWaiting(h *Holder, claim *lock.Request) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case h.ended:
		return errEnded
	case len(h.holds) >= lock.MaxOwned && !claim.Implicit:
		return ErrTooMany
	}
	x := c.addHold(h, claim)
	c.assignLease(h, x)
	if x.waits, *claim = true, x.Request; c.standalone && claim.Announced() {
		c.wanted[claim.Key] = append(c.wanted[claim.Key], *claim)
	}
	return nil
}

// acquire waits for a lock at the lock manager. It returns the time at which the successful request
// was sent.
func (c *Client) acquire(ctx context.Context, claim *lock.Request, p WaitOptions) (sent time.Time, err error) {
	if c.standalone && claim.Announced() {
		if err := c.registerContested(ctx); err != nil {
			return sent, err
		}
	}
	for end := time.Now().Add(p.Timeout); ; {
		op := &plan.Locking{Verb: lock.Acquire, Requests: []lock.Request{*claim}, Wait: time.Minute, Txn: p.Txn, StartTime: p.StartTime}
		if p.NoWait {
			op.Verb = lock.Try
		}
		if sent = time.Now(); p.Timeout > 0 {
			op.Wait = min(op.Wait, end.Sub(sent))
		}
		switch waiting, err := c.Request(ctx, op); {
		case dberr.CodeOf(err) == dberr.LockNotAvailable:
			return sent, ErrTaken
		case err != nil || len(waiting) == 0:
			return sent, err
		case p.Timeout > 0 && !time.Now().Before(end):
			return sent, errTimeout
		}
	}
}

// dropHolds removes the locks of h that match which, and returns the IDs of those that the lock manager
// may know about. The caller holds c.mu.
func (c *Client) dropHolds(h *Holder, which func(hold) bool) (ids []uint64) {
	if len(h.holds) == 0 {
		return nil
	}
	h.holds = slices.DeleteFunc(h.holds, func(x hold) bool {
		goes := which(x)
		if goes && x.lease != nil {
			ids = append(ids, x.ID)
			delete(c.leases, x.ID)
			c.withdrawAnnouncement(&x.Request)
		}
		return goes
	})
	if last := len(c.holders) - 1; len(h.holds) == 0 {
		c.holders[last].at, c.holders[h.at] = h.at, c.holders[last]
		c.holders[last], c.holders = nil, c.holders[:last]
	}
	return ids
}

// Savepoint returns the current position of h, for a later call to RollbackTo.
func (c *Client) Savepoint(h *Holder) Savepoint {
	c.mu.Lock()
	defer c.mu.Unlock()
	return h.taken
}

// RollbackTo releases the locks that were taken since a savepoint.
func (c *Client) RollbackTo(h *Holder, to Savepoint) {
	c.mu.Lock()
	ids := c.dropHolds(h, func(x hold) bool { return x.mark >= to })
	c.mu.Unlock()
	c.Release(ids)
}

// End releases all locks of h. h cannot take further locks.
func (c *Client) End(h *Holder) { c.Release(c.abandonLocks(h)) }

// abandonLocks is like End, but only returns the IDs. Renewing or releasing the locks is left to the
// caller or the frontend.
func (c *Client) abandonLocks(h *Holder) []uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	h.ended = true
	return c.dropHolds(h, func(hold) bool { return true })
}

// maxRenewalAge is the maximum age of a renewal that Check relies on.
const maxRenewalAge = 2 * lock.RenewEvery

// Check fails unless h still has all its locks and will keep them for at least lock.Trust.
func (c *Client) Check(ctx context.Context, h *Holder) error {
	for h.leased.Load() {
		stale, lost := c.staleLeases(h)
		if lost || c.renewLeases(ctx, stale, lock.Lease) != nil {
			return errLost
		}
		if len(stale) == 0 {
			break
		}
	}
	return nil
}

func (c *Client) staleLeases(h *Holder) (stale []*lease, lost bool) {
	old := time.Now().Add(-maxRenewalAge)
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range h.holds {
		if l := h.holds[i].lease; l != nil && l.granted {
			if lost = lost || l.lost; l.renewed.Before(old) {
				stale = append(stale, l)
			}
		}
	}
	return stale, lost
}
