package api

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

const (
	// retryDelay is the delay before a request to a leaderless shard is retried.
	retryDelay = 20 * time.Millisecond
	// attemptTimeout is the timeout for a non-waiting request to one replica. It keeps an unreachable
	// replica from delaying attempts at the others.
	attemptTimeout = 2 * time.Second
)

// Inquire asks the leader of a transaction's primary shard for the outcome.
func (a *API) Inquire(ctx context.Context, anchor uint16, id plan.TxnID, wait bool) (wire.Outcome, uint64, error) {
	reply, err := a.sendToLeader(ctx, anchor, &plan.Inquire{Txn: id, Primary: anchor, Wait: wait})
	if err != nil {
		return wire.NoOutcome, 0, err
	}
	return reply.Outcome, reply.CommitTS, nil
}

// Resolve sends an outcome to the leader of the shard that holds its first prepare record.
func (a *API) Resolve(ctx context.Context, o plan.Outcome) error {
	if len(o.PreparedVShards) == 0 {
		return nil
	}
	_, err := a.sendToLeader(ctx, o.PreparedVShards[0], &plan.Resolve{Outcomes: []plan.Outcome{o}})
	return err
}

// Send sends an engine's own operation to the leader of the shard that owns a vshard.
func (a *API) Send(ctx context.Context, vshard uint16, op func() plan.Op) error {
	_, err := a.sendEachAttempt(ctx, vshard, op)
	return err
}

// sendToLeader sends op to the leader of the shard that owns a vshard. It tries the last known leader and
// then each replica in turn, until one responds or ctx ends. An operation may be delivered twice,
// unless it is engine-specific.
func (a *API) sendToLeader(ctx context.Context, vshard uint16, op plan.Op) (*wire.ExecuteReply, error) {
	return a.sendEachAttempt(ctx, vshard, func() plan.Op { return op })
}

// sendEachAttempt is like sendToLeader, but calls next to create the operation for each attempt.
func (a *API) sendEachAttempt(ctx context.Context, vshard uint16, next func() plan.Op) (*wire.ExecuteReply, error) {
	wait := rpcclient.LeaderWait{Timeout: a.LeaderTimeout}
	for attempt := 0; ; attempt++ {
		d, op := a.catalog.Current().ShardOf(vshard), next()
		if d == nil || len(d.Replicas) == 0 {
			return nil, dberr.New(dberr.NoLeader, "no replica owns vshard %d", vshard)
		}
		node := a.leaders.chooseReplica(d, a.node, attempt)
		reply, err := a.send(ctx, d, node, op)
		if err == nil {
			a.leaders.recordLeader(d.ID, node, reply.Term)
			return reply, nil
		}
		hinted := a.leaders.recordRefusal(d.ID, node, err)
		if ctx.Err() != nil || a.ctx.Err() != nil || !isRetryable(err) || op.About().Engine != "" && dberr.CodeOf(err).Safety() != dberr.Safe {
			return nil, err
		}
		if timeout := wait.Check(d.ID, err); timeout != nil {
			return nil, timeout
		}
		if hinted && attempt < 2*len(d.Replicas) {
			continue // The error named another leader.
		}
		select {
		case <-time.After(retryDelay):
		case <-ctx.Done():
			return nil, err
		case <-a.ctx.Done():
			return nil, err
		}
	}
}

func (a *API) send(ctx context.Context, d *catalog.Shard, node string, op plan.Op) (*wire.ExecuteReply, error) {
	req := &wire.ExecuteRequest{Shard: d.ID, Epoch: d.Epoch, Op: op}
	if node == a.node {
		return a.Execute(ctx, req, nil)
	}
	if i, ok := op.(*plan.Inquire); !ok || !i.Wait {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, attemptTimeout)
		defer cancel()
	}
	return a.directory.Storage(node).Execute(ctx, req, nil)
}

// isRetryable reports whether a retry, later or at another replica, may succeed.
func isRetryable(err error) bool {
	switch dberr.CodeOf(err).Safety() {
	case dberr.Safe, dberr.Unknown:
		return true
	}
	// The attempt timed out or was canceled. The caller checks its own context separately.
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)
}

// leaders caches the last known leader of each shard. It is safe for concurrent use.
type leaders struct {
	mu    sync.Mutex
	hints map[uint32]leader // guarded by mu
}

// leader is a shard's leader in one term. Information from an earlier term does not replace it.
type leader struct {
	node string
	term uint64
}

// chooseReplica returns the replica to try: the last known leader if there is one, and otherwise each
// replica in turn, starting with the local one.
func (l *leaders) chooseReplica(d *catalog.Shard, own string, attempt int) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if h, ok := l.hints[d.ID]; ok && h.node != "" && d.On(h.node) {
		return h.node
	}
	from := max(0, slices.Index(d.Replicas, own))
	return d.Replicas[(from+attempt)%len(d.Replicas)]
}

// recordLeader records that a replica has responded as the leader.
func (l *leaders) recordLeader(shard uint32, node string, term uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.updateIfNewer(shard, leader{node, term})
}

// recordRefusal updates the cache from a replica's error, and reports whether the error named another
// leader.
func (l *leaders) recordRefusal(shard uint32, node string, err error) (hinted bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if e, ok := dberr.As(err); ok && e.Code == dberr.NotLeader && e.Leader != "" && e.Leader != node {
		if l.updateIfNewer(shard, leader{e.Leader, e.LeaderTerm}) {
			return true
		}
	}
	if h, ok := l.hints[shard]; ok && h.node == node {
		l.hints[shard] = leader{"", h.term}
	}
	return false
}

// updateIfNewer records a leader unless one from a later term is known. Caller holds l.mu.
func (l *leaders) updateIfNewer(shard uint32, n leader) bool {
	if l.hints == nil {
		l.hints = map[uint32]leader{}
	}
	if n.term < l.hints[shard].term {
		return false
	}
	l.hints[shard] = n
	return true
}
