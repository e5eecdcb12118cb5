package shard

import (
	"context"
	"slices"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/shard/entry"
)

// startMove converts a committed area into row versions in the background. Caller holds Shard.mu.
func (ea *spillAreas) startMove(a *area) {
	s := ea.s
	if a.moving || a.entry != 0 {
		return
	}
	a.moving = true
	s.tasks.Go(func() {
		err := ea.moveAll(a)
		s.mu.Lock()
		defer s.mu.Unlock()
		a.moving = false // After an error, the janitor retries.
		if err != nil && s.ctx.Err() == nil {
			s.log.Debug("cannot convert a spill area into row versions", "shard", s.id, "error", err)
		}
	})
}

func (ea *spillAreas) moveAll(a *area) error {
	s := ea.s
	from := a.visibleUpTo(s.id, mvcc.Everything)
	if a.resume == nil {
		a.resume, _ = from.Bounds()
	}
	for {
		upper, last, err := from.Portion(s.db, a.resume, movePortion)
		if err != nil {
			return err
		}
		cmd, err := ea.movePart(a, &from, upper, last)
		if err != nil {
			return err
		}
		if err := s.proposer.waitFor(s.ctx, cmd, true); err != nil || last {
			return err
		}
		a.resume = upper
	}
}

// movePart proposes the conversion of one part of an area. It fails if the area's leader epoch has
// ended, in which case the next leader continues.
func (ea *spillAreas) movePart(a *area, from *mvcc.SpillArea, upper []byte, last bool) (*command, error) {
	s := ea.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.lead.ready || !slices.Contains(ea.committed, a) {
		return nil, s.lead.errNotLeader()
	}
	ent := s.proposer.openSeparate(func(dst []byte) []byte {
		return entry.AppendMove(dst, a.resume, upper, from.Number, a.commit, a.limits)
	})
	a.indexBytes = max(0, a.indexBytes-a.indexBytesPerPortion)
	s.recountIndexBytes()
	if last {
		s.proposer.setQuiet(ent, areaKey(s.id, a.number), nil)
		ent.then = append(ent.then, func() {
			ea.committed = slices.DeleteFunc(ea.committed, func(b *area) bool { return a == b })
			s.prepared.intentCount.Add(-1)
			s.recountIndexBytes()
			s.changes.recordMoved(a)
			close(a.removed)
		})
	}
	cmd := newCommand()
	s.proposer.submit(ent, cmd)
	return cmd, nil
}

// moveDone returns a channel that is closed when a committed area that may contain rows of a
// collection is fully converted. It returns nil if there is no such area. Caller holds Shard.mu.
func (ea *spillAreas) moveDone(coll catalog.ID) <-chan struct{} {
	for _, a := range ea.committed {
		if a.colls[coll] || len(a.colls) == 0 {
			return a.removed
		}
	}
	return nil
}

// AwaitSpillAreas waits until the spilled writes of all finished transactions are converted into row
// versions or removed.
func (s *Shard) AwaitSpillAreas(ctx context.Context) error { return s.areas.await(ctx) }

func (ea *spillAreas) await(ctx context.Context) error {
	s := ea.s
	for {
		s.mu.Lock()
		var removed <-chan struct{}
		if len(ea.committed) > 0 {
			removed = ea.committed[0].removed
		}
		ea.removeGarbage()
		c := s.proposer.whenAllApplied()
		s.mu.Unlock()
		if removed == nil {
			return s.proposer.waitFor(ctx, c, false)
		}
		select {
		case <-removed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
