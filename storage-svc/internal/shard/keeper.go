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

// keeper manages the cluster's table locks and advisory locks, during one leader epoch of the first
// shard. Granted locks are written to the log. Waiting requests are not, so their clients resend
// them to the next leader. Guarded by Shard.mu.
type keeper struct {
	s      *Shard
	claims map[uint64]*claim
	lines  map[lock.Key]*line
	// announced holds the LOCK TABLE requests by announcement number. A request gets a new number
	// each time it is added, because a gateway may have stopped honoring it in between.
	announced map[uint64]*claim
	news      chan struct{} // closed and replaced when announced changes
	entry     uint64        // the last log entry that the lock manager wrote to
}

// line holds the holders of one lock key and the requests that wait for it, in order.
type line struct{ holders, queue []*claim }

type claim struct {
	lock.Claim
	unheard time.Duration
	number  uint64          // its key in announced
	heeds   map[uint64]bool // for a gateway's lease, the announcements that it has acknowledged

	try     bool
	txn     plan.TxnID
	born    int64
	waiter  *claimWait    // its wait in the deadlock detector
	decided chan struct{} // closed when the request stops waiting
	refusal error
}

var gateways = lock.Key{Space: lock.Gateway}

func newKeeper(s *Shard, stored []lock.Claim) *keeper {
	k := &keeper{s: s, claims: map[uint64]*claim{}, lines: map[lock.Key]*line{}, announced: map[uint64]*claim{}, news: make(chan struct{})}
	for i := range stored {
		c, l := k.add(stored[i])
		k.hold(l, c)
	}
	return k
}

// close wakes all waiting requests.
func (k *keeper) close() {
	for _, l := range k.lines {
		for _, c := range l.queue {
			k.decide(c)
		}
	}
	close(k.news)
}

// add registers a lock request. The caller must add it to the holders or the queue of its key.
func (k *keeper) add(of lock.Claim) (*claim, *line) {
	c := &claim{Claim: of, decided: make(chan struct{})}
	k.claims[c.ID] = c
	if c.Announced() {
		c.number = rand.Uint64()
		k.announced[c.number] = c
		k.tell()
	}
	if k.lines[c.Key] == nil {
		k.lines[c.Key] = &line{}
	}
	return c, k.lines[c.Key]
}

func (k *keeper) tell() {
	close(k.news)
	k.news = make(chan struct{})
}

func (k *keeper) hold(l *line, c *claim) {
	c.Waits, l.holders = 0, append(l.holders, c)
	k.decide(c)
}

func (k *keeper) grant(l *line, c *claim) {
	k.hold(l, c)
	k.store(c, wire.PackClaims([]lock.Claim{c.Claim}))
}

// store writes a granted lock to the log. A nil val deletes it.
func (k *keeper) store(c *claim, val []byte) {
	if c.Volatile {
		return
	}
	s := k.s
	ent, err := s.proposer.open()
	if err != nil { // The queue is full, but this small write must not fail.
		ent = s.proposer.apart(func(dst []byte) []byte { return dst })
	}
	s.proposer.setQuiet(ent, binary.BigEndian.AppendUint64(mvcc.AppendSystem(nil, s.id, mvcc.SysLock), c.ID), val)
	k.entry = ent.number
	s.proposer.linger(ent)
}

func (k *keeper) decide(c *claim) {
	k.waits(c, nil)
	close(c.decided)
}

// enqueue finds or creates the lock request for an Acquire or a Try.
func (k *keeper) enqueue(op *plan.Locking) (*claim, error) {
	if c := k.claims[op.Claims[0].ID]; c != nil {
		c.unheard = 0
		return c, nil
	}
	if len(k.claims) >= lock.MaxClaims {
		return nil, dberr.New(dberr.OutOfMemory, "out of shared memory").WithDetail("The cluster has %d locks.", len(k.claims))
	}
	c, l := k.add(op.Claims[0])
	c.Waits, c.try, c.txn, c.born = now().UnixMicro(), op.Verb == lock.Try, op.Txn, op.Born
	if c.txn == (plan.TxnID{}) {
		binary.BigEndian.PutUint64(c.txn[:], c.ID)
	}
	l.queue = append(l.queue, c)
	k.handOn(c.Key)
	return c, nil
}

// impose grants a lock ahead of all waiting requests. It returns nil if the lock conflicts with a
// holder.
func (k *keeper) impose(of lock.Claim) *claim {
	if c := k.claims[of.ID]; c != nil {
		c.unheard = 0
		return c
	}
	if l := k.lines[of.Key]; l != nil && slices.ContainsFunc(l.holders, func(h *claim) bool { return h.Conflicts(&of) }) {
		return nil
	}
	c, l := k.add(of)
	k.grant(l, c)
	k.handOn(c.Key)
	return c
}

// remove releases a granted lock or cancels a waiting request.
func (k *keeper) remove(c *claim) {
	l := k.lines[c.Key]
	l.without(c)
	k.forget(c)
	if k.handOn(c.Key); c.Key == gateways {
		k.heard()
	}
}

func (l *line) without(c *claim) {
	is := func(d *claim) bool { return d == c }
	l.holders, l.queue = slices.DeleteFunc(l.holders, is), slices.DeleteFunc(l.queue, is)
}

func (k *keeper) forget(c *claim) {
	delete(k.claims, c.ID)
	if c.Announced() {
		delete(k.announced, c.number)
		k.tell()
	}
	if c.Waits != 0 {
		k.decide(c)
	} else {
		k.store(c, nil)
	}
}

// handOn grants every waiting request for a key that can be granted, and reports the remaining
// waits to the deadlock detector.
func (k *keeper) handOn(key lock.Key) {
	l := k.lines[key]
	queue := l.queue
	l.queue = queue[:0]
	for _, c := range queue {
		switch on := l.obstacles(c); {
		case len(on) == 0 && k.heeded(c):
			k.grant(l, c)
		case len(on) > 0 && c.try:
			c.refusal = dberr.New(dberr.LockNotAvailable, "could not obtain lock")
			k.forget(c)
		default:
			l.queue = append(l.queue, c)
			k.waits(c, on)
		}
	}
	if clear(queue[len(l.queue):]); len(l.holders)+len(l.queue) == 0 {
		delete(k.lines, key)
	}
}

// obstacles returns what a request at the end of the queue waits for: the conflicting holders or,
// if there are none, an earlier request. As in PostgreSQL, the request goes ahead of the first
// waiter that is blocked by its own session. A Try does so only if the session already holds the
// same mode.
func (l *line) obstacles(c *claim) (on []locktable.Target) {
	var own []*claim
	for _, h := range l.holders {
		if h.Conflicts(&c.Claim) {
			on = append(on, locktable.Target{ID: locktable.SessionTarget(h.Session), Holds: true})
		} else if h.Session == c.Session && (!c.try || h.Mode == c.Mode) {
			own = append(own, h)
		}
	}
	for _, w := range l.queue {
		if len(on) > 0 || slices.ContainsFunc(own, func(h *claim) bool { return h.Conflicts(&w.Claim) }) {
			break
		}
		if w.Conflicts(&c.Claim) {
			on = append(on, locktable.Target{ID: w.txn})
		}
	}
	return on
}

// heeded reports whether every gateway has acknowledged a request. By doing so, a gateway confirms
// that it has registered its conflicting statements and will not start new ones on its own.
func (k *keeper) heeded(c *claim) bool {
	all := k.lines[gateways]
	return !c.Announced() || all == nil || !slices.ContainsFunc(all.holders, func(g *claim) bool { return !g.heeds[c.number] })
}

// heard re-evaluates the requests that may have been waiting for a gateway's acknowledgement.
func (k *keeper) heard() {
	keys := map[lock.Key]bool{}
	for _, c := range k.announced {
		if c.Waits != 0 {
			keys[c.Key] = true
		}
	}
	for key := range keys {
		k.handOn(key)
	}
}

// polite is the start time given to a request that waits only for earlier requests, not for a
// holder. It makes that request the youngest of any cycle, which is then resolved harmlessly by
// moving the request to the front of the queue.
const polite = math.MaxInt64

// waits reports what a request waits for to the deadlock detector.
func (k *keeper) waits(c *claim, on []locktable.Target) {
	born := c.born
	if len(on) > 0 && !on[0].Holds {
		born = polite
		if !k.heeded(c) { // Some holders may not be registered yet.
			on = nil
		}
	}
	d := k.s.opts.Detector
	if w := c.waiter; w != nil && (len(on) == 0 || w.Born != born) {
		d.Done(&w.Wait)
		c.waiter = nil
	}
	if len(on) == 0 {
		return
	}
	if c.waiter == nil {
		c.waiter = &claimWait{shard: k.s, claim: c}
		c.waiter.Wait = locktable.Wait{Identity: locktable.Identity{ID: c.txn, Born: born, Session: c.Session}, Request: c.waiter}
	}
	d.Watch(&c.waiter.Wait, on)
}

// claimWait is a waiting lock request as the deadlock detector sees it.
type claimWait struct {
	locktable.Wait
	shard *Shard
	claim *claim
}

// Abort is called by the detector when it chooses the request as a victim.
func (w *claimWait) Abort() {
	s := w.shard
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lead.ready {
		s.keeper.refuse(w)
	}
}

// refuse resolves a wait that is part of a cycle, unless the wait has already ended.
func (k *keeper) refuse(w *claimWait) {
	c := w.claim
	if c.waiter != w {
		return
	}
	if w.Born != polite {
		c.refusal = dberr.New(dberr.DeadlockDetected, "deadlock detected").
			WithDetail("The transaction waited for a lock (%v) in a cycle with others, and is the youngest of them.", c.Mode)
		k.remove(c)
		return
	}
	l := k.lines[c.Key]
	l.without(c)
	l.queue = slices.Insert(l.queue, 0, c)
	k.handOn(c.Key)
}

// expire removes the locks and requests whose leases were not renewed. It adds up the intervals
// passed by the caller instead of reading the clock, so that clients have time to renew after this
// process was paused.
func (k *keeper) expire(passed time.Duration) {
	for _, c := range k.claims {
		if c.unheard += passed; c.unheard > lock.Lease && !k.cutOff(c) {
			k.remove(c)
		}
	}
}

// cutOff reports whether an expired lease belongs to a gateway that is still alive. Such a gateway
// keeps serving statements, so LOCK TABLE must wait for it.
func (k *keeper) cutOff(c *claim) bool {
	if o := &k.s.opts; c.Key == gateways && o.Lives != nil {
		for _, n := range o.Catalog.Current().Nodes() {
			if rpcclient.WatchID(n.Name) == c.ID {
				return o.Lives(n.Name)
			}
		}
	}
	return false
}
