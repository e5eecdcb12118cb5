package router

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/cluster/liveness"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// Router sends each request to the leader of its shard.
type Router struct {
	// LeaderTimeout is how long Send retries while it finds no leader. Zero means no limit.
	// It must not change after the first request.
	LeaderTimeout time.Duration

	directory rpcclient.Directory
	catalog   *catalog.Follower

	mu    sync.RWMutex // guards hints
	hints map[uint32]hint
}

// hint is the last known leader of a shard. A hint from an older term replaces a newer one only if
// the newer one has been refuted (see followRedirect).
type hint struct {
	node string
	term uint64
}

// New returns a Router that reaches nodes through the given directory.
func New(d rpcclient.Directory, c *catalog.Follower) *Router {
	return &Router{directory: d, catalog: c, hints: map[uint32]hint{}}
}

// Snapshot returns the catalog that contains the shard map.
func (r *Router) Snapshot() *catalog.Snapshot { return r.catalog.Current() }

// Try sends req once to the leader of a shard, and passes the rows to sink. A read that any replica
// may serve goes first to the replica in this process, if there is one.
func (r *Router) Try(ctx context.Context, d *catalog.Shard, req *wire.ExecuteRequest, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	node := r.chooseNode(d)
	if node == "" {
		return nil, errNoReplica(d)
	}
	addressRequest(ctx, req, d)
	if here := r.localReplica(d); here != "" && here != node && anyReplicaMayServe(req) {
		reply, err := r.directory.Storage(here).Execute(ctx, req, sink)
		switch dberr.CodeOf(err) {
		case dberr.NotLeader, dberr.NoLeader: // Fall back to the leader.
			r.updateHint(d, here, err)
		default:
			return reply, err
		}
	}
	reply, err := r.directory.Storage(node).Execute(ctx, req, sink)
	if err != nil {
		r.updateHint(d, node, err)
	}
	return reply, err
}

func errNoReplica(d *catalog.Shard) error {
	return dberr.New(dberr.NoLeader, "shard %d has no replica", d.ID)
}

// addressRequest sets the target shard and the remaining timeout in req.
func addressRequest(ctx context.Context, req *wire.ExecuteRequest, d *catalog.Shard) {
	req.Shard, req.Epoch = d.ID, d.Epoch
	req.TimeoutMS = wire.MaxTimeoutMS
	if t, ok := ctx.Deadline(); ok {
		req.TimeoutMS = max(1, min(req.TimeoutMS, time.Until(t).Milliseconds()))
	}
}

// localReplica returns the name of this node if it has a replica of the shard, or "".
func (r *Router) localReplica(d *catalog.Shard) string {
	if c, ok := r.directory.(interface{ Here() string }); ok {
		if here := c.Here(); here != "" && d.On(here) {
			return here
		}
	}
	return ""
}

// anyReplicaMayServe reports whether any replica may serve a request. That is true for a read of the newest
// state outside a transaction.
func anyReplicaMayServe(req *wire.ExecuteRequest) bool {
	return req.ReadTS == 0 && req.Txn.ID == (plan.TxnID{}) && req.Txn.Snapshot == 0 && isReadOnly(req.Op) && !req.Op.About().AtLeader
}

// Send sends req to the leader of the shard that owns p.VShard. It retries until the deadline as
// long as the error is temporary and proves that nothing was executed. A read is also retried if
// its response was lost. Nothing is retried once rows have been delivered. Send fails with
// LeaderTimeout if it finds no leader for r.LeaderTimeout.
func (r *Router) Send(ctx context.Context, p *Part, req *wire.ExecuteRequest, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	return r.SendUntil(ctx, time.Time{}, p, req, sink)
}

// SendUntil is like Send, but starts no retry after until, unless that is zero. Unlike a deadline,
// it does not cancel a request in flight.
func (r *Router) SendUntil(ctx context.Context, until time.Time, p *Part, req *wire.ExecuteRequest, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	streamed := false
	pass := sink
	if sink != nil {
		pass = func(b *value.Batch) error {
			streamed = true
			return sink(b)
		}
	}
	d := &p.Shard
	wait := rpcclient.LeaderWait{Timeout: r.LeaderTimeout}
	for attempt := 0; ; attempt++ {
		req.Op = p.Op
		reply, err := r.Try(ctx, d, req, pass)
		lost := isReadOnly(p.Op) && dberr.CodeOf(err).Safety() == dberr.Unknown
		if err == nil || streamed || !IsRetryable(err) && !lost || !until.IsZero() && time.Now().After(until) {
			return reply, err
		}
		if timeout := wait.Check(d.ID, err); timeout != nil {
			return nil, timeout
		}
		if !backoff.Sleep(ctx, backoff.Jitter(backoff.Delay(attempt, 2*time.Millisecond, 200*time.Millisecond))) {
			if lost {
				return nil, ctx.Err()
			}
			return nil, errors.Join(err, ctx.Err())
		}
		snap := r.Snapshot()
		if now := snap.ShardOf(p.VShard); now != nil {
			// A transaction's state on a shard is lost when the shard is split, so its next statement
			// must not succeed.
			if now.ID != d.ID && (req.Txn.ID != (plan.TxnID{}) || !fitsOneShard(snap, p.Op)) {
				return nil, dberr.Wrap(err, dberr.ShardMoved, "shard %d was split", d.ID)
			}
			d = now
		}
	}
}

// isReadOnly reports whether an operation neither writes nor locks.
func isReadOnly(op plan.Op) bool { return op.About().Class == plan.Reads }

// IsRetryable reports whether an error is temporary and proves that nothing was executed, so that the
// request can be retried.
func IsRetryable(err error) bool {
	switch dberr.CodeOf(err) {
	case dberr.NotLeader, dberr.NoLeader, dberr.Draining, dberr.Busy, dberr.Overloaded, dberr.ShardMoved, dberr.CannotConnectNow:
		return true
	}
	return false
}

// chooseNode returns the node to send to: the last known leader or, while that is unreachable, another
// replica, which may know the new leader.
func (r *Router) chooseNode(d *catalog.Shard) string {
	r.mu.RLock()
	h, ok := r.hints[d.ID]
	r.mu.RUnlock()
	if len(d.Replicas) == 0 {
		return ""
	}
	node := d.Replicas[0]
	if ok && d.On(h.node) {
		node = h.node
	}
	if r.isReachable(node) {
		return node
	}
	if next := r.nextReplica(d, node); r.isReachable(next) {
		return next
	}
	return node
}

// nextReplica returns the first reachable replica after node, or simply the next one if none is
// reachable.
func (r *Router) nextReplica(d *catalog.Shard, node string) string {
	i := slices.Index(d.Replicas, node)
	for n := 1; n < len(d.Replicas); n++ {
		if next := d.Replicas[(i+n)%len(d.Replicas)]; r.isReachable(next) {
			return next
		}
	}
	return d.Replicas[(i+1)%len(d.Replicas)]
}

// isReachable reports whether a node is believed to be reachable.
func (r *Router) isReachable(node string) bool {
	c, ok := r.directory.(interface{ Connected(node string) bool })
	return !ok || c.Connected(node)
}

// updateHint updates a shard's leader hint after an error from one of its replicas. The new hint is the
// leader that the replica named. If it named none or is unreachable, the hint is the next replica.
func (r *Router) updateHint(d *catalog.Shard, node string, err error) {
	e, ok := dberr.As(err)
	if !ok {
		return
	}
	switch e.Code {
	case dberr.NotLeader:
		if d.On(e.Leader) && (e.Leader == node || r.isReachable(e.Leader)) {
			r.followRedirect(d, node, hint{e.Leader, e.LeaderTerm})
			return
		}
	case dberr.NoLeader, dberr.CannotConnectNow, dberr.ConnectionFailure, dberr.Draining:
	default:
		return
	}
	next := r.nextReplica(d, node)
	r.mu.Lock()
	defer r.mu.Unlock()
	if h, ok := r.hints[d.ID]; !ok || h.node == node || !r.isReachable(h.node) {
		r.hints[d.ID] = hint{next, h.term}
	}
}

// followRedirect adopts the leader that a follower has named. If that follower was itself the presumed
// leader, the old hint is replaced whatever its term, because nothing else would correct it.
func (r *Router) followRedirect(d *catalog.Shard, node string, named hint) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if h := r.hints[d.ID]; named.term >= h.term || h.node == node || !d.On(h.node) {
		r.hints[d.ID] = named
	}
}

// Learn records the shards that a storage process reports to lead, so that requests do not go to a
// former leader first.
func (r *Router) Learn(l *wire.Leaderships) {
	for _, s := range l.Shards {
		r.recordLeader(s.Shard, l.Node, s.Term)
	}
}

// Follow removes the hints for processes that die or leave, until ctx ends.
func (r *Router) Follow(ctx context.Context, t *liveness.Tracker) error {
	events := t.Subscribe()
	defer events.Close()
	for {
		e, err := events.Next(ctx)
		if err != nil {
			return nil // ctx has ended.
		}
		if e.To != liveness.Dead && e.To != liveness.Left {
			continue
		}
		r.mu.Lock()
		maps.DeleteFunc(r.hints, func(_ uint32, h hint) bool { return h.node == e.Member })
		r.mu.Unlock()
	}
}

func (r *Router) recordLeader(shard uint32, node string, term uint64) {
	if node == "" {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if term >= r.hints[shard].term {
		r.hints[shard] = hint{node, term}
	}
}
