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

// watch is how well a gateway knows which tables others want.
type watch struct {
	until    time.Time         // no LOCK TABLE is granted before without this gateway
	failures int               // in a row
	tried    chan struct{}     // closed, and replaced, after each request
	ever     map[lock.Key]bool // tables that somebody has wanted
}

// cutOff is after how many failures the keeper counts as out of reach. One may come of a pause.
const cutOff = 2

// informed tells whether c.wanted can be relied on for a table. While the keeper is out of reach
// tables that nobody has ever locked stay in service. Caller holds c.mu.
func (c *Client) informed(table lock.Key) bool {
	w := &c.watch
	return c.alone || time.Until(w.until) > 0 || w.failures >= cutOff && !w.ever[table]
}

// inform waits until the gateway is informed of the table of a claim.
func (c *Client) inform(ctx context.Context, claim *lock.Claim) error {
	var began time.Time
	for !c.alone && claim.Key.Space == lock.Table {
		c.mu.Lock()
		informed, tried := c.informed(claim.Key), c.watch.tried
		if claim.Announced() { // the keeper has to wait for this gateway, too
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

// contested tells whether a LOCK TABLE conflicts with a claim. Caller holds c.mu.
func (c *Client) contested(claim *lock.Claim) bool {
	return slices.ContainsFunc(c.wanted[claim.Key], func(w lock.Claim) bool { return w.Conflicts(claim) })
}

// withdraw takes back what a gateway that is alone has announced to itself. Caller holds c.mu.
func (c *Client) withdraw(claim *lock.Claim) {
	if !c.alone || !claim.Announced() {
		return
	}
	rest := slices.DeleteFunc(c.wanted[claim.Key], func(w lock.Claim) bool { return w.ID == claim.ID })
	if c.wanted[claim.Key] = rest; len(rest) == 0 {
		delete(c.wanted, claim.Key)
	}
}

// Watch heeds what the keeper announces, until ctx ends. A node that is started again takes over its
// claim, so that nobody waits for the former process.
func (c *Client) Watch(ctx context.Context) error {
	self := []lock.Claim{{ID: rpcclient.WatchID(c.node), Key: lock.Key{Space: lock.Gateway}}}
	op := &plan.Locking{Verb: lock.Watch, Claims: self}
	for ctx.Err() == nil {
		if c.router.Snapshot().ShardOf(0) == nil { // a keeper that is yet to come is not out of reach
			time.Sleep(pause)
			continue
		}
		heeded, err := c.look(ctx, op)
		op = &plan.Locking{Verb: lock.Watch, Claims: self}
		if err != nil {
			time.Sleep(pause)
			continue
		}
		op.IDs, op.Wait = heeded, clock.Until(lock.RenewEvery)
	}
	c.mu.Lock()
	c.watch.until, c.watch.failures = time.Time{}, 0
	c.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), 10*pause)
	defer cancel()
	_, _ = c.Ask(ctx, &plan.Locking{Verb: lock.Release, IDs: lock.IDs(self)}) // else it is waited for, for a lease
	return nil
}

// look asks for the announcements once, and returns their IDs when they are heeded.
func (c *Client) look(ctx context.Context, op *plan.Locking) ([]uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, op.Wait+2*lock.RenewEvery)
	defer cancel()
	sent := time.Now()
	announced, err := c.Ask(ctx, op)
	c.mu.Lock()
	w := &c.watch
	if w.failures++; err == nil {
		w.until, w.failures = sent.Add(lock.Trust), 0
		if clear(c.wanted); len(w.ever) > lock.MaxClaims {
			clear(w.ever)
		}
		for _, a := range announced {
			c.wanted[a.Key] = append(c.wanted[a.Key], a)
			w.ever[a.Key] = w.ever[a.Key] || a.Mode >= lock.Share // weaker ones keep no query or write out
		}
	}
	close(w.tried)
	w.tried = make(chan struct{})
	c.mu.Unlock()
	if err != nil || len(announced) == 0 {
		return nil, err
	}
	return lock.IDs(announced), c.impose(ctx)
}

// impose tells the keeper of the claims that were granted here and are contested now.
func (c *Client) impose(ctx context.Context) error {
	c.imposing.Lock()
	defer c.imposing.Unlock()
	op, leases, sent := &plan.Locking{Verb: lock.Impose}, map[uint64]*lease{}, time.Now()
	c.mu.Lock()
	for _, h := range c.holders {
		for i := range h.holds {
			x := &h.holds[i]
			if x.waits || x.lease != nil && x.lease.granted || !c.contested(&x.Claim) {
				continue
			}
			if x.lease == nil {
				c.enlist(h, x)
			}
			op.Claims, leases[x.ID] = append(op.Claims, x.Claim), x.lease
		}
	}
	c.mu.Unlock()
	if len(leases) == 0 {
		return nil
	}
	refused, err := c.Ask(ctx, op)
	if err == nil {
		c.confirm(leases, refused, sent)
	}
	// The release of one that has ended meanwhile may have come first.
	c.mu.Lock()
	maps.DeleteFunc(leases, func(id uint64, _ *lease) bool { return c.leases[id] != nil })
	c.mu.Unlock()
	c.Release(slices.Collect(maps.Keys(leases)))
	return err
}
