package shard

import (
	"github.com/hashicorp/raft"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/storage-svc/internal/shard/entry"
	"nodedb.internal/storage-svc/internal/state"
)

// handleRaftResult receives Raft's result for one part of an entry. An entry is applied only if all of its
// parts are, so the first failed part decides. This function handles entries that failed and
// entries whose leader epoch ended while they were in flight. complete responds to all others.
func (pr *proposer) handleRaftResult(e *proposal, resp any, err error) {
	s := pr.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if e.parts == 0 {
		return // An earlier part has failed.
	}
	if e.parts--; err == nil && resp == wasApplied && e.parts > 0 {
		return
	}
	e.parts = 0
	defer pr.inFlight.Done()
	if err != nil && s.lead.run == e.run && !e.orphan {
		s.metrics.runsEnded.Inc()
		s.log.Warn("proposal failed; ending the leader epoch", "shard", s.id, "term", e.run.Term, "error", err)
		s.lead.restartEpoch()
	}
	if e.orphan {
		s.orphans.handleRaftResult(e, resp, err)
	}
}

func (pr *proposer) committedFirst(entries []*raft.Log) (answered bool) {
	s := pr.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(pr.proposed) == 0 {
		return false
	}
	e := pr.proposed[0]
	for _, l := range entries {
		if l.Type != raft.LogCommand {
			continue
		}
		h, _, err := entry.DecodeHeader(l.Data)
		if err != nil || h.Split || h.Run != s.lead.run || h.Run.Term != l.Term || h.Number != e.number || h.Epoch != s.lead.epoch {
			continue
		}
		pr.committedIndex.Store(l.Index)
		rest := e.cmds[:0]
		for _, c := range e.cmds {
			if c.durable {
				c.done <- nil
				answered = true
			} else {
				rest = append(rest, c)
			}
		}
		e.answered += len(e.cmds) - len(rest)
		e.cmds = rest
		break
	}
	return answered
}

// setApplied records the index and term that the state machine has applied.
func (pr *proposer) setApplied(a state.Applied) {
	pr.appliedIndex.Store(a.Index)
	pr.appliedTerm.Store(a.Term)
}

// complete responds to the commands of applied entries. If the state machine dropped an entry of
// the current leader epoch, complete ends the epoch.
func (pr *proposer) complete(done []completion, a state.Applied) {
	s := pr.s
	s.reads.undecided.end()
	pr.setApplied(a)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lead.updateEpoch(a)
	for _, d := range done {
		s.orphans.resolveByEntry(d)
		if d.run != s.lead.run || len(pr.proposed) == 0 || pr.proposed[0].number != d.number {
			continue
		}
		if !d.ok {
			s.metrics.runsEnded.Inc()
			s.lead.restartEpoch()
			return
		}
		e := pr.proposed[0]
		pr.proposed = pr.proposed[1:]
		for _, k := range e.keys {
			pr.pending.DeleteNumber(k, e.number)
		}
		for _, f := range e.then {
			f()
		}
		s.metrics.entries.Inc()
		s.metrics.commands.Add(float64(len(e.cmds) + e.answered))
		for _, c := range e.cmds {
			c.done <- nil
		}
	}
	if len(pr.queue) > 0 {
		pr.wakeLoop()
	}
}

// unappliedBarrier returns a command that completes when every acknowledged write is applied, or nil if
// they all are. A read of the newest state must wait for it.
func (pr *proposer) unappliedBarrier() *command {
	if pr.committedIndex.Load() <= pr.appliedIndex.Load() {
		return nil
	}
	pr.s.mu.Lock()
	defer pr.s.mu.Unlock()
	if len(pr.proposed) == 0 {
		return nil
	}
	return pr.whenApplied(pr.proposed[0].number)
}

// inFlightBelow returns a command that completes when all pending writes to a collection that may
// have a timestamp at or below ts are applied. It returns nil if there are none. Caller holds
// Shard.mu.
func (pr *proposer) inFlightBelow(ts uint64, coll catalog.ID) *command {
	if !pr.pending.Touches(coll) {
		return nil
	}
	number := uint64(0)
	for _, es := range [2][]*proposal{pr.proposed, pr.queue} {
		for _, e := range es {
			if e.minTS != 0 && e.minTS <= ts {
				number = e.number
			}
		}
	}
	return pr.whenApplied(number)
}

// fail completes all commands that wait for e with err, which may be nil.
func (e *proposal) fail(err error) {
	for _, c := range e.cmds {
		c.done <- err
	}
	e.cmds = nil
}

// endRun discards all pending writes. Queued entries were never sent to Raft, so they fail at once.
// Entries in flight become orphans, whose commands complete when their outcome is known. Caller
// holds Shard.mu.
func (pr *proposer) endRun(lost error) {
	pr.s.orphans.addAll(pr.proposed)
	for _, e := range pr.queue {
		e.fail(lost)
	}
	pr.proposed, pr.queue, pr.queued = nil, nil, 0
	pr.pending.Clear()
}
