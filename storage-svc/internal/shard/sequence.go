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

// leases knows which gateways may still use what they have drawn of sequences. It is in the
// leader's memory alone: a run reckons with leases that were granted before it. Guarded by Shard.mu.
type leases struct {
	s          *Shard
	since      time.Time // when the run became ready
	bySequence map[catalog.ID]*sequence.Leases
}

// beginRun forgets those of the run before. Caller holds Shard.mu.
func (ls *leases) beginRun() {
	ls.since, ls.bySequence = now(), map[catalog.ID]*sequence.Leases{}
}

// of returns who may use what was drawn of a sequence. Caller holds Shard.mu.
func (ls *leases) of(id catalog.ID) *sequence.Leases {
	l := ls.bySequence[id]
	if l == nil {
		l = sequence.NewLeases(ls.since)
		ls.bySequence[id] = l
	}
	return l
}

// grant lets a gateway use for a lease what it gets by a request that has just come:
// before the answer is known, so that nobody who sets the sequence overlooks it.
func (ls *leases) grant(id catalog.ID, gateway string) {
	if gateway == "" {
		return
	}
	ls.s.mu.Lock()
	defer ls.s.mu.Unlock()
	ls.of(id).Grant(gateway, now())
}

// setSequence answers when no other gateway uses what it has drawn before.
func (ls *leases) setSequence(ctx context.Context, req *wire.ExecuteRequest, op *plan.SetSequence, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	s := ls.s
	reply, err := s.write(ctx, req, sink)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	left := ls.of(op.Table.ID).Left(op.Gateway, now())
	s.mu.Unlock()
	select {
	case <-time.After(left):
		return reply, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// readSequence returns where a sequence stands.
func (ls *leases) readSequence(ctx context.Context, req *wire.ExecuteRequest, op *plan.ReadSequence, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	s := ls.s
	a := op.About()
	q, err := s.reads.newQuery(ctx, req, &a)
	if err != nil {
		return nil, err
	}
	run := s.lead.running()
	ls.grant(op.Table.ID, op.Gateway)
	return s.reads.runQuery(ctx, req, &a, q, func(b *value.Batch) error {
		if op.Gateway != "" { // only who leads knows of leases
			if err := s.lead.confirm(ctx, run); err != nil {
				return err
			}
		}
		return sink(b)
	})
}
