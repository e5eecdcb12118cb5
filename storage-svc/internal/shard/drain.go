package shard

import (
	"context"
	"time"

	"nodedb.internal/services/dberr"
)

const (
	// Patience is how long open transactions have to end before the lead of their
	// shard is handed over.
	Patience = 2 * time.Second
	// transferPause is between attempts to hand over the lead.
	transferPause = 50 * time.Millisecond
	// successorTime is how long a replica that led waits until somebody else does.
	successorTime = time.Second
)

// HandOver hands the lead of the shard to the replica whose log is the longest,
// because the process stops: this replica takes no transactions any more. It waits
// until somebody leads, as this replica's vote may be needed, and returns at once
// where this replica does not lead or is the only voter. Before, transactions have
// until patience to end, as empty says. ctx ends the attempt.
func (s *Shard) HandOver(ctx context.Context, patience time.Duration) error {
	if leading, _ := s.group.Leadership(); !leading || s.group.Sole() {
		return nil
	}
	if err := s.empty(ctx, patience); err != nil {
		return err
	}
	for {
		err := s.group.Transfer(ctx, "")
		if leading, _ := s.group.Leadership(); !leading {
			led, cancel := context.WithTimeout(ctx, successorTime)
			defer cancel()
			return s.WaitLed(led)
		}
		select {
		case <-time.After(transferPause):
		case <-ctx.Done():
			return dberr.Wrap(err, dberr.CodeOf(err), "the lead of shard %d is not handed over", s.id)
		}
	}
}

// Transfer hands the lead to a voter, or, if node is empty, to the one that is most
// caught up. Before, transactions have until patience to end, as empty says. Where
// the lead stays, so does everything else; nobody waits for one who cannot take it.
func (s *Shard) Transfer(ctx context.Context, node string, patience time.Duration) error {
	if _, err := s.group.Successor(ctx, node); err != nil {
		return err
	}
	defer s.endDrain()
	if err := s.empty(ctx, patience); err != nil {
		return err
	}
	return s.group.Transfer(ctx, node)
}

// empty waits until no transaction is open: those that were begun by now have until
// patience to end, younger ones are sent to wait until endDrain.
// Autocommit goes on throughout.
func (s *Shard) empty(ctx context.Context, patience time.Duration) error {
	s.mu.Lock()
	if s.drains++; s.drain == nil {
		s.drain, s.drainBegan = make(chan struct{}), now()
	}
	ended := s.drain
	s.drained()
	s.mu.Unlock()
	timer := time.NewTimer(patience)
	defer timer.Stop()
	select {
	case <-ended:
	case <-timer.C:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	// The last of them may be on its way into the log, without its overlay.
	s.mu.Lock()
	last := s.proposer.allSettled()
	s.mu.Unlock()
	if err := s.proposer.waitFor(ctx, last, false); err != nil && ctx.Err() != nil {
		return err
	}
	return nil
}

// endDrain takes transactions again, after empty.
func (s *Shard) endDrain() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.drains--; s.drains == 0 {
		s.drain = nil
	}
}

// Draining tells whether the lead is about to go, to another replica or to new shards.
func (s *Shard) Draining() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.drain != nil
}

// turnsAway tells whether a transaction that has nothing here has to wait for the
// next leader. One that was begun before all shards of the process began to drain
// may be open in another of them, which waits for it: were it to wait for this one,
// the two could wait for each other's transactions until patience ends. Caller holds
// s.mu.
func (s *Shard) turnsAway(born int64) bool {
	if s.drain == nil {
		return false
	}
	select {
	case <-s.drain:
		return true
	default:
		return born >= s.drainBegan.UnixMicro()
	}
}

// drained tells who waits for it that a transaction is open no more, or none is. Caller
// holds s.mu.
func (s *Shard) drained() {
	if s.left != nil {
		close(s.left)
		s.left = nil
	}
	if s.drain == nil {
		return
	}
	for _, tx := range s.txns {
		if !tx.implicit {
			return
		}
	}
	select {
	case <-s.drain:
	default:
		close(s.drain)
	}
}
