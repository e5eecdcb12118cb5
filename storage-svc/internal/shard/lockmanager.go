package shard

import (
	"encoding/binary"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/lock"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/shard/locktable"
)

// lockManager manages the cluster's table locks and advisory locks, during one leader epoch of the first
// shard. Granted locks are written to the log. Waiting requests are not, so their clients resend
// them to the next leader. Guarded by Shard.mu.
type lockManager struct {
	s      *Shard
	claims map[uint64]*lockRequest
	queues map[lock.Key]*lockQueue
	// announced holds the LOCK TABLE requests by announcement number. A request gets a new number
	// each time it is added, because a gateway may have stopped honoring it in between.
	announced map[uint64]*lockRequest
	news      chan struct{} // closed and replaced when announced changes
	entry     uint64        // the last log entry that the lock manager wrote to
}

// lockQueue holds the holders of one lock key and the requests that wait for it, in order.
type lockQueue struct{ holders, queue []*lockRequest }

type lockRequest struct {
	lock.Request
	sinceRenewal time.Duration
	number       uint64          // its key in announced
	acknowledged map[uint64]bool // for a gateway's lease, the announcements that it has acknowledged

	try     bool
	txn     plan.TxnID
	born    int64
	waiter  *claimWait    // its wait in the deadlock detector
	decided chan struct{} // closed when the request stops waiting
	refusal error
}

var gateways = lock.Key{Space: lock.Gateway}

func newLockManager(s *Shard, stored []lock.Request) *lockManager {
	k := &lockManager{s: s, claims: map[uint64]*lockRequest{}, queues: map[lock.Key]*lockQueue{}, announced: map[uint64]*lockRequest{}, news: make(chan struct{})}
	for i := range stored {
		c, l := k.addRequest(stored[i])
		k.addHolder(l, c)
	}
	return k
}

// close wakes all waiting requests.
func (k *lockManager) close() {
	for _, l := range k.queues {
		for _, c := range l.queue {
			k.endWait(c)
		}
	}
	close(k.news)
}

// addRequest registers a lock request. The caller must add it to the holders or the queue of its key.
func (k *lockManager) addRequest(of lock.Request) (*lockRequest, *lockQueue) {
	c := &lockRequest{Request: of, decided: make(chan struct{})}
	k.claims[c.ID] = c
	if c.Announced() {
		c.number = rand.Uint64()
		k.announced[c.number] = c
		k.notifyGateways()
	}
	if k.queues[c.Key] == nil {
		k.queues[c.Key] = &lockQueue{}
	}
	return c, k.queues[c.Key]
}

func (k *lockManager) notifyGateways() {
	close(k.news)
	k.news = make(chan struct{})
}

func (k *lockManager) addHolder(l *lockQueue, c *lockRequest) {
	c.Waits, l.holders = 0, append(l.holders, c)
	k.endWait(c)
}

func (k *lockManager) grant(l *lockQueue, c *lockRequest) {
	k.addHolder(l, c)
	k.persistLock(c, wire.PackLockRequests([]lock.Request{c.Request}))
}

// persistLock writes a granted lock to the log. A nil val deletes it.
func (k *lockManager) persistLock(c *lockRequest, val []byte) {
	if c.Volatile {
		return
	}
	s := k.s
	ent, err := s.proposer.currentProposal()
	if err != nil { // The queue is full, but this small write must not fail.
		ent = s.proposer.openSeparate(func(dst []byte) []byte { return dst })
	}
	s.proposer.setQuiet(ent, binary.BigEndian.AppendUint64(mvcc.AppendSystem(nil, s.id, mvcc.SysLock), c.ID), val)
	k.entry = ent.number
	s.proposer.proposeSoon(ent)
}

func (k *lockManager) endWait(c *lockRequest) {
	k.reportWait(c, nil)
	close(c.decided)
}

// enqueue finds or creates the lock request for an Acquire or a Try.
func (k *lockManager) enqueue(op *plan.Locking) (*lockRequest, error) {
	if c := k.claims[op.Requests[0].ID]; c != nil {
		c.sinceRenewal = 0
		return c, nil
	}
	if len(k.claims) >= lock.MaxRequests {
		return nil, dberr.New(dberr.OutOfMemory, "out of shared memory").WithDetail("The cluster has %d locks.", len(k.claims))
	}
	c, l := k.addRequest(op.Requests[0])
	c.Waits, c.try, c.txn, c.born = now().UnixMicro(), op.Verb == lock.Try, op.Txn, op.StartTime
	if c.txn == (plan.TxnID{}) {
		binary.BigEndian.PutUint64(c.txn[:], c.ID)
	}
	l.queue = append(l.queue, c)
	k.grantWaiting(c.Key)
	return c, nil
}

// grantImmediately grants a lock ahead of all waiting requests. It returns nil if the lock conflicts with a
// holder.
func (k *lockManager) grantImmediately(of lock.Request) *lockRequest {
	if c := k.claims[of.ID]; c != nil {
		c.sinceRenewal = 0
		return c
	}
	if l := k.queues[of.Key]; l != nil && slices.ContainsFunc(l.holders, func(h *lockRequest) bool { return h.Conflicts(&of) }) {
		return nil
	}
	c, l := k.addRequest(of)
	k.grant(l, c)
	k.grantWaiting(c.Key)
	return c
}

// remove releases a granted lock or cancels a waiting request.
func (k *lockManager) remove(c *lockRequest) {
	l := k.queues[c.Key]
	l.remove(c)
	k.forgetRequest(c)
	if k.grantWaiting(c.Key); c.Key == gateways {
		k.regrantAnnounced()
	}
}

func (l *lockQueue) remove(c *lockRequest) {
	is := func(d *lockRequest) bool { return d == c }
	l.holders, l.queue = slices.DeleteFunc(l.holders, is), slices.DeleteFunc(l.queue, is)
}

func (k *lockManager) forgetRequest(c *lockRequest) {
	delete(k.claims, c.ID)
	if c.Announced() {
		delete(k.announced, c.number)
		k.notifyGateways()
	}
	if c.Waits != 0 {
		k.endWait(c)
	} else {
		k.persistLock(c, nil)
	}
}

// grantWaiting grants every waiting request for a key that can be granted, and reports the remaining
// waits to the deadlock detector.
func (k *lockManager) grantWaiting(key lock.Key) {
	l := k.queues[key]
	queue := l.queue
	l.queue = queue[:0]
	for _, c := range queue {
		switch on := l.blockers(c); {
		case len(on) == 0 && k.acknowledgedByAll(c):
			k.grant(l, c)
		case len(on) > 0 && c.try:
			c.refusal = dberr.New(dberr.LockNotAvailable, "could not obtain lock")
			k.forgetRequest(c)
		default:
			l.queue = append(l.queue, c)
			k.reportWait(c, on)
		}
	}
	if clear(queue[len(l.queue):]); len(l.holders)+len(l.queue) == 0 {
		delete(k.queues, key)
	}
}

// blockers returns what a request at the end of the queue waits for: the conflicting holders or,
// if there are none, an earlier request. As in PostgreSQL, the request goes ahead of the first
// waiter that is blocked by its own session. A Try does so only if the session already holds the
// same mode.
func (l *lockQueue) blockers(c *lockRequest) (on []locktable.Target) {
	var own []*lockRequest
	for _, h := range l.holders {
		if h.Conflicts(&c.Request) {
			on = append(on, locktable.Target{ID: locktable.SessionTarget(h.Session), Holds: true})
		} else if h.Session == c.Session && (!c.try || h.Mode == c.Mode) {
			own = append(own, h)
		}
	}
	for _, w := range l.queue {
		if len(on) > 0 || slices.ContainsFunc(own, func(h *lockRequest) bool { return h.Conflicts(&w.Request) }) {
			break
		}
		if w.Conflicts(&c.Request) {
			on = append(on, locktable.Target{ID: w.txn})
		}
	}
	return on
}

// acknowledgedByAll reports whether every gateway has acknowledged a request. By doing so, a gateway confirms
// that it has registered its conflicting statements and will not start new ones on its own.
func (k *lockManager) acknowledgedByAll(c *lockRequest) bool {
	all := k.queues[gateways]
	return !c.Announced() || all == nil || !slices.ContainsFunc(all.holders, func(g *lockRequest) bool { return !g.acknowledged[c.number] })
}

// regrantAnnounced re-evaluates the requests that may have been waiting for a gateway's acknowledgement.
func (k *lockManager) regrantAnnounced() {
	keys := map[lock.Key]bool{}
	for _, c := range k.announced {
		if c.Waits != 0 {
			keys[c.Key] = true
		}
	}
	for key := range keys {
		k.grantWaiting(key)
	}
}

// queueOnlyBorn is the start time given to a request that waits only for earlier requests, not for a
// holder. It makes that request the youngest of any cycle, which is then resolved harmlessly by
// moving the request to the front of the queue.
const queueOnlyBorn = math.MaxInt64

// reportWait reports what a request waits for to the deadlock detector.
func (k *lockManager) reportWait(c *lockRequest, on []locktable.Target) {
	born := c.born
	if len(on) > 0 && !on[0].Holds {
		born = queueOnlyBorn
		if !k.acknowledgedByAll(c) { // Some holders may not be registered yet.
			on = nil
		}
	}
	d := k.s.opts.Detector
	if w := c.waiter; w != nil && (len(on) == 0 || w.StartTime != born) {
		d.Done(&w.Wait)
		c.waiter = nil
	}
	if len(on) == 0 {
		return
	}
	if c.waiter == nil {
		c.waiter = &claimWait{shard: k.s, claim: c}
		c.waiter.Wait = locktable.Wait{Identity: locktable.Identity{ID: c.txn, StartTime: born, Session: c.Session}, Request: c.waiter}
	}
	d.Watch(&c.waiter.Wait, on)
}

// claimWait is a waiting lock request as the deadlock detector sees it.
type claimWait struct {
	locktable.Wait
	shard *Shard
	claim *lockRequest
}

// Abort is called by the detector when it chooses the request as a victim.
func (w *claimWait) Abort() {
	s := w.shard
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lead.ready {
		s.lockManager.breakCycle(w)
	}
}

// breakCycle resolves a wait that is part of a cycle, unless the wait has already ended.
func (k *lockManager) breakCycle(w *claimWait) {
	c := w.claim
	if c.waiter != w {
		return
	}
	if w.StartTime != queueOnlyBorn {
		c.refusal = dberr.New(dberr.DeadlockDetected, "deadlock detected").
			WithDetail("The transaction waited for a lock (%v) in a cycle with others, and is the youngest of them.", c.Mode)
		k.remove(c)
		return
	}
	l := k.queues[c.Key]
	l.remove(c)
	l.queue = slices.Insert(l.queue, 0, c)
	k.grantWaiting(c.Key)
}

// expireLeases removes the locks and requests whose leases were not renewed. It adds up the intervals
// passed by the caller instead of reading the clock, so that clients have time to renew after this
// process was paused.
func (k *lockManager) expireLeases(passed time.Duration) {
	for _, c := range k.claims {
		if c.sinceRenewal += passed; c.sinceRenewal > lock.Lease && !k.isLiveGateway(c) {
			k.remove(c)
		}
	}
}

// isLiveGateway reports whether an expired lease belongs to a gateway that is still alive. Such a gateway
// keeps serving statements, so LOCK TABLE must wait for it.
func (k *lockManager) isLiveGateway(c *lockRequest) bool {
	if o := &k.s.opts; c.Key == gateways && o.IsAlive != nil {
		for _, n := range o.Catalog.Current().Nodes() {
			if rpcclient.WatchID(n.Name) == c.ID {
				return o.IsAlive(n.Name)
			}
		}
	}
	return false
}
