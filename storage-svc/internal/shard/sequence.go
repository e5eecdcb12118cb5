package shard

import (
	"context"
	"time"

	"nodedb.internal/services/catalog"
	"nodedb.internal/services/plan"
	"nodedb.internal/services/sequence"
	"nodedb.internal/services/value"
	"nodedb.internal/services/wire"
)

// leasesOf returns who may use what was drawn of a sequence. Caller holds s.mu.
func (s *Shard) leasesOf(id catalog.ID) *sequence.Leases {
	l := s.leases[id]
	if l == nil {
		l = sequence.NewLeases(s.since)
		s.leases[id] = l
	}
	return l
}

// grant lets a gateway use for a lease what it gets by a request that has just come:
// before the answer is known, so that nobody who sets the sequence overlooks it.
func (s *Shard) grant(id catalog.ID, gateway string) {
	if gateway == "" {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leasesOf(id).Grant(gateway, now())
}

// setSequence answers when no other gateway uses what it has drawn before.
func (s *Shard) setSequence(ctx context.Context, req *wire.ExecuteRequest, op *plan.SetSequence, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	reply, err := s.write(ctx, req, sink)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	left := s.leasesOf(op.Table.ID).Left(op.Gateway, now())
	s.mu.Unlock()
	select {
	case <-time.After(left):
		return reply, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// readSequence returns where a sequence stands.
func (s *Shard) readSequence(ctx context.Context, req *wire.ExecuteRequest, op *plan.ReadSequence, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	a := op.About()
	q, err := s.reads.newQuery(ctx, req, &a)
	if err != nil {
		return nil, err
	}
	run := s.lead.running()
	s.grant(op.Table.ID, op.Gateway)
	return s.reads.runQuery(ctx, req, &a, q, func(b *value.Batch) error {
		if op.Gateway != "" { // only who leads knows of leases
			if err := s.lead.confirm(ctx, run); err != nil {
				return err
			}
		}
		return sink(b)
	})
}
