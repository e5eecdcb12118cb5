package shard

import (
	"context"
	"time"

	"nodedb.internal/services/base/dberr"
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

// drain keeps new transactions away while the lead is handed over or the shard is split. Guarded by
// Shard.mu.
type drain struct {
	s       *Shard
	users   int           // hand-overs of the lead, and splits, that are under way
	emptied chan struct{} // not nil during them; closed when no transaction is open
	began   time.Time     // when emptied was made
}

// HandOver hands the lead of the shard to the replica whose log is the longest,
// because the process stops: this replica takes no transactions any more. It waits
// until somebody leads, as this replica's vote may be needed, and returns at once
// where this replica does not lead or is the only voter. Before, transactions have
// until patience to end, as empty says. ctx ends the attempt.
func (s *Shard) HandOver(ctx context.Context, patience time.Duration) error {
	if leading, _ := s.group.Leadership(); !leading || s.group.Sole() {
		return nil
	}
	if err := s.drain.empty(ctx, patience); err != nil {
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
	defer s.drain.end()
	if err := s.drain.empty(ctx, patience); err != nil {
		return err
	}
	return s.group.Transfer(ctx, node)
}

// empty waits until no transaction is open: those that were begun by now have until
// patience to end, younger ones are sent to wait until drain.end.
// Autocommit goes on throughout.
func (d *drain) empty(ctx context.Context, patience time.Duration) error {
	s := d.s
	s.mu.Lock()
	if d.users++; d.emptied == nil {
		d.emptied, d.began = make(chan struct{}), now()
	}
	ended := d.emptied
	s.txns.drained()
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

// end takes transactions again, after empty.
func (d *drain) end() {
	d.s.mu.Lock()
	defer d.s.mu.Unlock()
	if d.users--; d.users == 0 {
		d.emptied = nil
	}
}

// Draining tells whether the lead is about to go, to another replica or to new shards.
func (s *Shard) Draining() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.drain.emptied != nil
}

// turnsAway tells whether a transaction that has nothing here has to wait for the
// next leader. One that was begun before all shards of the process began to drain
// may be open in another of them, which waits for it: were it to wait for this one,
// the two could wait for each other's transactions until patience ends. Caller holds
// Shard.mu.
func (d *drain) turnsAway(born int64) bool {
	if d.emptied == nil {
		return false
	}
	select {
	case <-d.emptied:
		return true
	default:
		return born >= d.began.UnixMicro()
	}
}

// check ends the wait of empty if no transaction is open. Caller holds Shard.mu.
func (d *drain) check() {
	if d.emptied == nil {
		return
	}
	for _, tx := range d.s.txns.byID {
		if !tx.implicit {
			return
		}
	}
	select {
	case <-d.emptied:
	default:
		close(d.emptied)
	}
}
