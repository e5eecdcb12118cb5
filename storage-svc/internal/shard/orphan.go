package shard

import (
	"errors"
	"slices"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/storage-svc/internal/state"
)

// orphanFor is how long the fate of a write is waited for whose leader changed
// while it was being replicated. Who asks again elsewhere should not wait longer.
const orphanFor = time.Second

// An orphan is an entry in flight whose run has ended. Raft may not know whether
// it will be committed; the log does: entries of a run come in order, and none
// comes after one of a later run, which every new leader begins at once. So it is
// answered when its fate is known, not when its run ends: a write that a full disk has
// refused would look like one whose outcome is unknown.

// orphanage keeps the orphans that are not answered yet. Guarded by Shard.mu.
type orphanage struct {
	s       *Shard
	entries []*proposal
}

// take makes orphans of entries in flight. Caller holds Shard.mu.
func (o *orphanage) take(flying []*proposal) {
	for _, e := range flying {
		e.orphan = true
		o.entries = append(o.entries, e)
	}
}

// answer answers an orphan if raft knows how it ended, and sees to it that
// it does not wait for ever otherwise. Caller holds Shard.mu.
func (o *orphanage) answer(e *proposal, resp any, err error) {
	i := slices.Index(o.entries, e)
	switch {
	case i < 0:
		return // the log was faster
	case err == nil && resp == wasApplied:
		e.fail(nil)
	case err == nil:
		e.fail(o.s.lead.errNotLeader()) // dropped
	case dberr.CodeOf(err).Safety() == dberr.Safe:
		e.fail(err)
	case o.s.closing.Err() != nil || len(e.cmds) == 0:
		e.fail(unknownFate(err))
	default:
		e.cause = err
		time.AfterFunc(orphanFor, func() { o.expire(e) })
		return
	}
	o.entries = slices.Delete(o.entries, i, i+1)
}

func (o *orphanage) expire(e *proposal) {
	o.s.mu.Lock()
	defer o.s.mu.Unlock()
	if i := slices.Index(o.entries, e); i >= 0 {
		o.entries = slices.Delete(o.entries, i, i+1)
		e.fail(unknownFate(e.cause))
	}
}

// settle answers those whose fate an applied entry decides. Caller holds
// Shard.mu.
func (o *orphanage) settle(d completion) {
	if len(o.entries) == 0 || !d.ok {
		return
	}
	o.entries = slices.DeleteFunc(o.entries, func(e *proposal) bool {
		switch {
		case e.run == d.run && e.number == d.number:
			e.fail(nil)
		case d.run.After(e.run):
			e.fail(o.s.lead.errNotLeader()) // passed over: it will never be applied
		default:
			return false
		}
		return true
	})
}

// settleInstalled answers orphans by a state that was received, which does not
// tell of runs before its last one. Caller holds Shard.mu.
func (o *orphanage) settleInstalled(a state.Applied) {
	o.entries = slices.DeleteFunc(o.entries, func(e *proposal) bool {
		switch {
		case e.run == a.Run && e.number <= a.Number:
			e.fail(nil)
		case a.Run.After(e.run):
			e.fail(unknownFate(e.cause)) // applied before, or never
		default:
			return false
		}
		return true
	})
}

// drop gives up at the shard's end. Caller holds Shard.mu.
func (o *orphanage) drop() {
	for _, e := range o.entries {
		e.fail(unknownFate(e.cause))
	}
	o.entries = nil
}

func unknownFate(cause error) error {
	if cause == nil {
		cause = errLostLead
	}
	return dberr.Wrap(cause, dberr.StatementCompletionUnknown, "the shard lost its leader while the write was being replicated")
}

var errLostLead = errors.New("leadership was lost")
