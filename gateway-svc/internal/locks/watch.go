package locks

import (
	"context"
	"maps"
	"slices"
	"time"

	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/lock"
)

// watch tracks whether the gateway's knowledge of announced locks is current.
type watch struct {
	until    time.Time         // until then, no explicit lock is granted without this gateway's acknowledgement
	failures int               // consecutive failed polls
	tried    chan struct{}     // closed and replaced after each poll
	ever     map[lock.Key]bool // tables that were ever announced in SHARE mode or higher
}

// unreachableAfter is the number of consecutive failures after which the lock manager counts as unreachable.
// A single failure may be caused by a process pause.
const unreachableAfter = 2

// knowsWantedLocks reports whether c.wanted can be relied on for a table. While the lock manager is
// unreachable, tables that have never been locked explicitly stay in service. The caller holds
// c.mu.
func (c *Client) knowsWantedLocks(table lock.Key) bool {
	w := &c.watch
	return c.standalone || time.Until(w.until) > 0 || w.failures >= unreachableAfter && !w.ever[table]
}

// awaitInformed waits until c.wanted can be relied on for the table of a lock request.
func (c *Client) awaitInformed(ctx context.Context, claim *lock.Request) error {
	var began time.Time
	for !c.standalone && claim.Key.Space == lock.Table {
		c.mu.Lock()
		informed, tried := c.knowsWantedLocks(claim.Key), c.watch.tried
		if claim.Announced() { // An explicit lock requires that the lock manager also waits for this gateway.
			informed = time.Until(c.watch.until) > 0
		}
		c.mu.Unlock()
		if informed {
			break
		}
		if began.IsZero() {
			began = time.Now()
		}
		if d, limit := c.router.Snapshot().ShardOf(0), c.router.LeaderTimeout; d != nil && limit > 0 && time.Since(began) >= limit {
			return rpcclient.ErrLeaderTimeout(d.ID, limit)
		}
		select {
		case <-tried:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// isContested reports whether an announced explicit lock conflicts with claim. The caller holds c.mu.
func (c *Client) isContested(claim *lock.Request) bool {
	return slices.ContainsFunc(c.wanted[claim.Key], func(w lock.Request) bool { return w.Conflicts(claim) })
}

// withdrawAnnouncement removes a lock that a standalone gateway has announced to itself. The caller holds c.mu.
func (c *Client) withdrawAnnouncement(claim *lock.Request) {
	if !c.standalone || !claim.Announced() {
		return
	}
	rest := slices.DeleteFunc(c.wanted[claim.Key], func(w lock.Request) bool { return w.ID == claim.ID })
	if c.wanted[claim.Key] = rest; len(rest) == 0 {
		delete(c.wanted, claim.Key)
	}
}

// Watch polls the lock manager for announcements and acknowledges them, until ctx ends. A restarted
// node takes over the lease of its previous process, so that no lock request waits for that
// process.
func (c *Client) Watch(ctx context.Context) error {
	self := []lock.Request{{ID: rpcclient.WatchID(c.node), Key: lock.Key{Space: lock.Gateway}}}
	op := &plan.Locking{Verb: lock.Watch, Requests: self}
	for ctx.Err() == nil {
		if c.router.Snapshot().ShardOf(0) == nil { // A lock manager that does not exist yet must not count as unreachable.
			time.Sleep(retryDelay)
			continue
		}
		heeded, err := c.pollAnnouncements(ctx, op)
		op = &plan.Locking{Verb: lock.Watch, Requests: self}
		if err != nil {
			time.Sleep(retryDelay)
			continue
		}
		op.IDs, op.Wait = heeded, clock.Until(lock.RenewEvery)
	}
	c.mu.Lock()
	c.watch.until, c.watch.failures = time.Time{}, 0
	c.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), 10*retryDelay)
	defer cancel()
	_, _ = c.Request(ctx, &plan.Locking{Verb: lock.Release, IDs: lock.IDs(self)}) // On failure, explicit locks wait until the lease expires.
	return nil
}

// pollAnnouncements polls for announcements once. It registers the conflicting implicit locks and returns the
// IDs to acknowledge.
func (c *Client) pollAnnouncements(ctx context.Context, op *plan.Locking) ([]uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, op.Wait+2*lock.RenewEvery)
	defer cancel()
	sent := time.Now()
	announced, err := c.Request(ctx, op)
	c.mu.Lock()
	w := &c.watch
	if w.failures++; err == nil {
		w.until, w.failures = sent.Add(lock.Trust), 0
		if clear(c.wanted); len(w.ever) > lock.MaxRequests {
			clear(w.ever)
		}
		for _, a := range announced {
			c.wanted[a.Key] = append(c.wanted[a.Key], a)
			w.ever[a.Key] = w.ever[a.Key] || a.Mode >= lock.Share // Weaker modes block no query or write.
		}
	}
	close(w.tried)
	w.tried = make(chan struct{})
	c.mu.Unlock()
	if err != nil || len(announced) == 0 {
		return nil, err
	}
	return lock.IDs(announced), c.registerContested(ctx)
}

// registerContested registers with the lock manager the locally granted locks that conflict with an announced
// lock.
func (c *Client) registerContested(ctx context.Context) error {
	c.imposing.Lock()
	defer c.imposing.Unlock()
	op, leases, sent := &plan.Locking{Verb: lock.Impose}, map[uint64]*lease{}, time.Now()
	c.mu.Lock()
	for _, h := range c.holders {
		for i := range h.holds {
			x := &h.holds[i]
			if x.waits || x.lease != nil && x.lease.granted || !c.isContested(&x.Request) {
				continue
			}
			if x.lease == nil {
				c.assignLease(h, x)
			}
			op.Requests, leases[x.ID] = append(op.Requests, x.Request), x.lease
		}
	}
	c.mu.Unlock()
	if len(leases) == 0 {
		return nil
	}
	refused, err := c.Request(ctx, op)
	if err == nil {
		c.confirmLeases(leases, refused, sent)
	}
	// If a lock ended in the meantime, its release may have overtaken the registration. Release it
	// again.
	c.mu.Lock()
	maps.DeleteFunc(leases, func(id uint64, _ *lease) bool { return c.leases[id] != nil })
	c.mu.Unlock()
	c.Release(slices.Collect(maps.Keys(leases)))
	return err
}
