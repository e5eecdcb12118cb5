package shard

import (
	"context"
	"time"

	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/sequence"
	"nodedb.internal/services/sql/value"
)

// leases tracks which gateways may still use the sequence values that they have allocated. It
// exists only in the leader's memory, so a new leader epoch assumes that leases were granted just
// before it began. Guarded by Shard.mu.
type leases struct {
	s          *Shard
	since      time.Time // when the leader epoch became ready
	bySequence map[catalog.ID]*sequence.Leases
}

// beginRun forgets the leases of the previous leader epoch. Caller holds Shard.mu.
func (ls *leases) beginRun() {
	ls.since, ls.bySequence = now(), map[catalog.ID]*sequence.Leases{}
}

// forSequence returns the leases of a sequence. Caller holds Shard.mu.
func (ls *leases) forSequence(id catalog.ID) *sequence.Leases {
	l := ls.bySequence[id]
	if l == nil {
		l = sequence.NewLeases(ls.since)
		ls.bySequence[id] = l
	}
	return l
}

// grant gives a gateway a lease on the values that its current request will return. It runs before
// the request is evaluated, so that a concurrent setval cannot miss the lease.
func (ls *leases) grant(id catalog.ID, gateway string) {
	if gateway == "" {
		return
	}
	ls.s.mu.Lock()
	defer ls.s.mu.Unlock()
	ls.forSequence(id).Grant(gateway, now())
}

// setSequence sets a sequence, and responds once other gateways' leases on previously allocated
// values have expired.
func (ls *leases) setSequence(ctx context.Context, req *wire.ExecuteRequest, op *plan.SetSequence, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	s := ls.s
	reply, err := s.executeWrite(ctx, req, sink)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	left := ls.forSequence(op.Table.ID).Left(op.Gateway, now())
	s.mu.Unlock()
	select {
	case <-time.After(left):
		return reply, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// readSequence returns the state of a sequence.
func (ls *leases) readSequence(ctx context.Context, req *wire.ExecuteRequest, op *plan.ReadSequence, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	s := ls.s
	a := op.About()
	q, err := s.reads.newQuery(ctx, req, &a)
	if err != nil {
		return nil, err
	}
	run := s.lead.currentRun()
	ls.grant(op.Table.ID, op.Gateway)
	return s.reads.runQuery(ctx, req, &a, q, func(b *value.Batch) error {
		if op.Gateway != "" { // Only the leader tracks leases.
			if err := s.lead.confirmLeadership(ctx, run); err != nil {
				return err
			}
		}
		return sink(b)
	})
}
