package shard

import (
	"context"
	"time"

	"nodedb.internal/services/base/dberr"
)

const (
	// TransferGrace is how long open transactions get to finish before their shard's leadership is
	// transferred.
	TransferGrace = 2 * time.Second
	// transferPause is the delay between attempts to transfer leadership.
	transferPause = 50 * time.Millisecond
	// successorTime is how long a former leader waits for another replica to become the leader.
	successorTime = time.Second
)

// drain holds back new transactions during a leadership transfer or a split. Guarded by Shard.mu.
type drain struct {
	s       *Shard
	users   int           // number of transfers and splits in progress
	emptied chan struct{} // non-nil while draining; closed when no transaction is open
	began   time.Time     // when draining began
}

// HandOver transfers leadership to the replica with the longest log because the process is
// stopping. This replica accepts no new transactions afterwards, and open ones get until patience
// expires to finish (see drain.awaitEmpty). HandOver then waits for a new leader, because the
// election may need this replica's vote. It returns at once if this replica is not the leader or is
// the only voter. Canceling ctx ends the attempt.
func (s *Shard) HandOver(ctx context.Context, patience time.Duration) error {
	if leading, _ := s.group.Leadership(); !leading || s.group.IsOnlyVoter() {
		return nil
	}
	if err := s.drain.awaitEmpty(ctx, patience); err != nil {
		return err
	}
	for {
		err := s.group.Transfer(ctx, "")
		if leading, _ := s.group.Leadership(); !leading {
			led, cancel := context.WithTimeout(ctx, successorTime)
			defer cancel()
			return s.WaitLeaderKnown(led)
		}
		select {
		case <-time.After(transferPause):
		case <-ctx.Done():
			return dberr.Wrap(err, dberr.CodeOf(err), "cannot transfer the leadership of shard %d", s.id)
		}
	}
}

// Transfer transfers leadership to a voter, or to the most up-to-date one if node is empty. Open
// transactions first get until patience expires to finish (see drain.awaitEmpty). If the transfer
// fails, the shard continues as before. If the target cannot become the leader, Transfer fails
// before it holds back any transaction.
func (s *Shard) Transfer(ctx context.Context, node string, patience time.Duration) error {
	if _, err := s.group.Successor(ctx, node); err != nil {
		return err
	}
	defer s.drain.end()
	if err := s.drain.awaitEmpty(ctx, patience); err != nil {
		return err
	}
	return s.group.Transfer(ctx, node)
}

// awaitEmpty waits until no transaction is open or patience expires. Transactions that begin after the
// call are told to retry until drain.end is called. Autocommit statements are not affected.
func (d *drain) awaitEmpty(ctx context.Context, patience time.Duration) error {
	s := d.s
	s.mu.Lock()
	if d.users++; d.emptied == nil {
		d.emptied, d.began = make(chan struct{}), now()
	}
	ended := d.emptied
	s.txns.notifyEnded()
	s.mu.Unlock()
	timer := time.NewTimer(patience)
	defer timer.Stop()
	select {
	case <-ended:
	case <-timer.C:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	// The last transaction may have released its write buffer while its commit is still being
	// logged.
	s.mu.Lock()
	last := s.proposer.whenAllApplied()
	s.mu.Unlock()
	if err := s.proposer.waitFor(ctx, last, false); err != nil && ctx.Err() != nil {
		return err
	}
	return nil
}

// end accepts new transactions again after awaitEmpty.
func (d *drain) end() {
	d.s.mu.Lock()
	defer d.s.mu.Unlock()
	if d.users--; d.users == 0 {
		d.emptied = nil
	}
}

// Draining reports whether the shard is about to transfer its leadership or be replaced by a split.
func (s *Shard) Draining() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.drain.emptied != nil
}

// rejects reports whether a transaction that is new to this shard must wait for the next leader.
// A transaction that began before draining started is admitted, because it may be open in another
// draining shard of this process. Otherwise two shards could wait for each other's transactions
// until the timeout. Caller holds Shard.mu.
func (d *drain) rejects(born int64) bool {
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

// signalIfEmpty wakes awaitEmpty if no transaction is open. Caller holds Shard.mu.
func (d *drain) signalIfEmpty() {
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
