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

// keeper has the locks on tables and the advisory locks of the cluster, for one run of the first
// shard's leader. What is granted is in the log; who waits asks the next leader again. All of it is
// guarded by Shard.mu.
type keeper struct {
	s      *Shard
	claims map[uint64]*claim
	lines  map[lock.Key]*line
	// announced has the claims of LOCK TABLE by a number that is new each time that one comes: a
	// gateway may have ceased to heed it in between.
	announced map[uint64]*claim
	news      chan struct{} // closed, and replaced, when these change
	entry     uint64        // the last one that it wrote to
}

// line is who has a key, and who wants it, in order.
type line struct{ holders, queue []*claim }

type claim struct {
	lock.Claim
	unheard time.Duration
	number  uint64          // in announced
	heeds   map[uint64]bool // of a gateway: such numbers

	try     bool
	txn     plan.TxnID
	born    int64
	waiter  *claimWait    // as the detector knows it
	decided chan struct{} // closed when it waits no more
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

// close sends away all who wait.
func (k *keeper) close() {
	for _, l := range k.lines {
		for _, c := range l.queue {
			k.decide(c)
		}
	}
	close(k.news)
}

// add makes a claim known, which has to get a place in its line.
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

// store adds a claim to the log; nil removes it.
func (k *keeper) store(c *claim, val []byte) {
	if c.Volatile {
		return
	}
	s := k.s
	ent, err := s.proposer.open()
	if err != nil { // too much waits, but these few bytes cannot be refused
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

// enqueue finds or makes the claim of an Acquire or a Try.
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

// impose grants a claim before all who wait; nil if it conflicts with a holder.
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

// remove ends a claim, whether it is granted or not.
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

// handOn grants what can be granted of a key, and tells the detector whom the others wait for.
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

// obstacles returns whom a claim at the end of the queue waits for: holders, or else one before it.
// As in PostgreSQL it goes before the first one who waits for its own session; one that only tries,
// if that has the same mode already.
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

// heeded tells whether every gateway has told of the statements that conflict with a claim, and
// lets no more of them begin.
func (k *keeper) heeded(c *claim) bool {
	all := k.lines[gateways]
	return !c.Announced() || all == nil || !slices.ContainsFunc(all.holders, func(g *claim) bool { return !g.heeds[c.number] })
}

// heard looks at the claims that may have waited for a gateway.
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

// polite is the age of a claim that waits for no holder, only for its turn. It is the youngest of a
// cycle, which ends without harm when it goes first.
const polite = math.MaxInt64

// waits tells the detector whom a claim waits for.
func (k *keeper) waits(c *claim, on []locktable.Target) {
	born := c.born
	if len(on) > 0 && !on[0].Holds {
		born = polite
		if !k.heeded(c) { // there may be holders that are not known yet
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

// refuse ends a wait that is part of a cycle, unless it is over.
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

// expire ends the claims that nobody renews. It counts calls, not time: after a pause of this
// process others need a moment.
func (k *keeper) expire(passed time.Duration) {
	for _, c := range k.claims {
		if c.unheard += passed; c.unheard > lock.Lease && !k.cutOff(c) {
			k.remove(c)
		}
	}
}

// cutOff tells whether a claim that is not renewed is that of a gateway which lives. It goes on
// serving, so LOCK TABLE has to wait for it.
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
