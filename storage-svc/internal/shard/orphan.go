package shard

import (
	"errors"
	"slices"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/storage-svc/internal/state"
)

// orphanFor is how long the shard waits to learn the outcome of a write that was being replicated
// when the leader changed. It is short, so that the client can soon retry at the new leader.
const orphanFor = time.Second

// An orphan is an entry in flight whose leader epoch has ended. Raft may not know whether it will
// be committed, but the log eventually shows it. Entries of an epoch are applied in order and never
// after an entry of a later epoch, and every new leader begins its epoch immediately. An orphan's
// commands therefore complete when its outcome is known, not when its epoch ends. Otherwise a write
// that failed because of a full disk would be reported as having an unknown outcome.

// orphanSet holds the orphans whose commands are still waiting. Guarded by Shard.mu.
type orphanSet struct {
	s       *Shard
	entries []*proposal
}

// addAll turns entries in flight into orphans. Caller holds Shard.mu.
func (o *orphanSet) addAll(flying []*proposal) {
	for _, e := range flying {
		e.orphan = true
		o.entries = append(o.entries, e)
	}
}

// handleRaftResult completes an orphan if Raft's result determines its outcome. Otherwise it starts a timer
// that limits the wait. Caller holds Shard.mu.
func (o *orphanSet) handleRaftResult(e *proposal, resp any, err error) {
	i := slices.Index(o.entries, e)
	switch {
	case i < 0:
		return // An applied entry has already decided it.
	case err == nil && resp == wasApplied:
		e.fail(nil)
	case err == nil:
		e.fail(o.s.lead.errNotLeader()) // The state machine dropped it.
	case dberr.CodeOf(err).Safety() == dberr.Safe:
		e.fail(err)
	case o.s.closing.Err() != nil || len(e.cmds) == 0:
		e.fail(errUnknownOutcome(err))
	default:
		e.cause = err
		time.AfterFunc(orphanFor, func() { o.expire(e) })
		return
	}
	o.entries = slices.Delete(o.entries, i, i+1)
}

func (o *orphanSet) expire(e *proposal) {
	o.s.mu.Lock()
	defer o.s.mu.Unlock()
	if i := slices.Index(o.entries, e); i >= 0 {
		o.entries = slices.Delete(o.entries, i, i+1)
		e.fail(errUnknownOutcome(e.cause))
	}
}

// resolveByEntry completes the orphans whose outcome follows from an applied entry. Caller holds Shard.mu.
func (o *orphanSet) resolveByEntry(d completion) {
	if len(o.entries) == 0 || !d.ok {
		return
	}
	o.entries = slices.DeleteFunc(o.entries, func(e *proposal) bool {
		switch {
		case e.run == d.run && e.number == d.number:
			e.fail(nil)
		case d.run.After(e.run):
			e.fail(o.s.lead.errNotLeader()) // A later epoch has begun, so it will never be applied.
		default:
			return false
		}
		return true
	})
}

// resolveBySnapshot completes orphans after a Raft snapshot was installed. The snapshot shows only
// which entries of its last leader epoch were applied. Caller holds Shard.mu.
func (o *orphanSet) resolveBySnapshot(a state.Applied) {
	o.entries = slices.DeleteFunc(o.entries, func(e *proposal) bool {
		switch {
		case e.run == a.Run && e.number <= a.Number:
			e.fail(nil)
		case a.Run.After(e.run):
			e.fail(errUnknownOutcome(e.cause)) // It was applied earlier or never will be.
		default:
			return false
		}
		return true
	})
}

// failAll fails all orphans with an unknown outcome when the shard is closed. Caller holds Shard.mu.
func (o *orphanSet) failAll() {
	for _, e := range o.entries {
		e.fail(errUnknownOutcome(e.cause))
	}
	o.entries = nil
}

func errUnknownOutcome(cause error) error {
	if cause == nil {
		cause = errLostLeadership
	}
	return dberr.Wrap(cause, dberr.StatementCompletionUnknown, "the shard lost its leader while the write was being replicated")
}

var errLostLeadership = errors.New("leadership was lost")
