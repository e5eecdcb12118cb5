package shard

import (
	"context"
	"slices"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/transport/capacity"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/lock"
	"nodedb.internal/services/sql/value"
)

// claimsInRow is the number of locks that are packed into one row of a response.
const claimsInRow = 1024

// executeLocking executes plan.Locking. It responds once all of the lock manager's changes so far are in
// the log and leadership is confirmed.
func (s *Shard) executeLocking(ctx context.Context, req *wire.ExecuteRequest, op *plan.Locking, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	s.mu.Lock()
	run := s.lead.run
	answer, err := s.lockManager.execute(ctx, req, op)
	stored := s.proposer.whenApplied(s.lockManager.entry)
	s.mu.Unlock()
	if err != nil && dberr.CodeOf(err) != dberr.LockNotAvailable {
		return nil, err
	}
	if err := s.proposer.waitFor(ctx, stored, false); err != nil {
		return nil, err
	}
	if err := s.lead.confirmLeadership(ctx, run); err != nil {
		return nil, err
	}
	if err != nil {
		return nil, err
	}
	for some := range slices.Chunk(answer, claimsInRow) {
		b := value.NewBatch([]value.Type{value.Of(value.Bytea)}, 1)
		b.AppendRow([]value.Value{value.NewString(value.Bytea, string(wire.PackLockRequests(some)))})
		if err := sink(b); err != nil {
			return nil, err
		}
	}
	return s.newReply(), nil
}

// execute executes one request to the lock manager. Caller holds Shard.mu, which is released during
// waits.
func (k *lockManager) execute(ctx context.Context, req *wire.ExecuteRequest, op *plan.Locking) (answer []lock.Request, err error) {
	if err := k.s.lead.checkRequest(req); err != nil {
		return nil, err
	}
	switch op.Verb {
	case lock.Acquire, lock.Try:
		return k.acquire(ctx, op)
	case lock.Watch:
		return k.watchAnnounced(ctx, op)
	case lock.Impose:
		for _, c := range op.Requests {
			if k.grantImmediately(c) == nil {
				answer = append(answer, c)
			}
		}
	case lock.Renew:
		for _, id := range op.IDs {
			if c := k.claims[id]; c != nil {
				c.sinceRenewal = 0
			} else {
				answer = append(answer, lock.Request{ID: id})
			}
		}
	case lock.Release:
		for _, id := range op.IDs {
			if c := k.claims[id]; c != nil {
				k.remove(c)
			}
		}
	case lock.List:
		for _, c := range k.claims {
			if c.Key != gateways {
				answer = append(answer, c.Request)
			}
		}
	}
	return answer, nil
}

func (k *lockManager) acquire(ctx context.Context, op *plan.Locking) ([]lock.Request, error) {
	c, err := k.enqueue(op)
	if err != nil {
		return nil, err
	}
	if err := k.await(ctx, c.decided, op.Wait, true); err != nil {
		if k.isLeader() && k.claims[c.ID] == c && c.Waits != 0 {
			k.remove(c)
		}
		return nil, err
	}
	if k.claims[c.ID] != c || c.Waits != 0 {
		return op.Requests, c.refusal
	}
	return nil, nil
}

func (k *lockManager) watchAnnounced(ctx context.Context, op *plan.Locking) (answer []lock.Request, err error) {
	g := k.grantImmediately(lock.Request{ID: op.Requests[0].ID, Key: gateways})
	g.acknowledged = map[uint64]bool{}
	for _, number := range op.IDs {
		if k.announced[number] != nil {
			g.acknowledged[number] = true
		}
	}
	known, news := len(g.acknowledged) == len(op.IDs) && len(op.IDs) == len(k.announced), k.news
	if k.regrantAnnounced(); known {
		if err := k.await(ctx, news, op.Wait, false); err != nil {
			return nil, err
		}
	}
	for number, c := range k.announced {
		answer = append(answer, lock.Request{ID: number, Key: c.Key, Mode: c.Mode, Session: c.Session})
	}
	return answer, nil
}

func (k *lockManager) isLeader() bool { return k.s.lead.ready && k.s.lockManager == k }

// await releases Shard.mu until an event occurs or a timeout expires. A request that waits for
// other sessions gives up its capacity slot first.
func (k *lockManager) await(ctx context.Context, event <-chan struct{}, most time.Duration, sessions bool) (err error) {
	select {
	case <-event:
		return nil
	default:
	}
	k.s.mu.Unlock()
	if sessions {
		err = capacity.Release(ctx)
	}
	if err == nil {
		select {
		case <-event:
		case <-time.After(most):
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	k.s.mu.Lock()
	if !k.isLeader() {
		return k.s.lead.errNotLeader()
	}
	return err
}
