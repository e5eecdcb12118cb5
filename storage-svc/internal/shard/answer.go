package shard

import (
	"github.com/hashicorp/raft"

	"nodedb.internal/services/catalog"
	"nodedb.internal/storage-svc/internal/state"
)

// answered learns from raft how a part of an entry fared. An entry is applied if all of
// its parts are: the first that fails decides. What is left to do here are entries that
// failed, and those whose run ended while they were in flight: the others are answered
// by complete.
func (s *Shard) answered(e *entry, resp any, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e.parts == 0 {
		return // decided
	}
	if e.parts--; err == nil && resp == wasApplied && e.parts > 0 {
		return
	}
	e.parts = 0
	defer s.inFlight.Done()
	if err != nil && s.run == e.run && !e.orphan {
		s.metrics.runsEnded.Inc()
		s.log.Warn("proposal failed; the run ends", "shard", s.id, "term", e.run.Term, "error", err)
		s.endRun()
		if s.ready {
			s.ready = false
			s.relead()
		}
	}
	if e.orphan {
		s.answerOrphan(e, resp, err)
	}
}

func (s *Shard) committedFirst(entries []*raft.Log) (answered bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.flying) == 0 {
		return false
	}
	e := s.flying[0]
	for _, l := range entries {
		if l.Type != raft.LogCommand {
			continue
		}
		h, _, err := decodeHeader(l.Data)
		if err != nil || h.split || h.run != s.run || h.run.Term != l.Term || h.number != e.number || h.epoch != s.epoch {
			continue
		}
		s.committedIndex.Store(l.Index)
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

// complete answers the commands of applied entries. An entry of our run that was
// dropped ends the run.
func (s *Shard) complete(done []completion, a state.Applied) {
	s.standing.end()
	s.appliedIndex.Store(a.Index)
	s.appliedTerm.Store(a.Term)
	s.mu.Lock()
	defer s.mu.Unlock()
	if a.Epoch != 0 {
		s.epoch = a.Epoch
	}
	for _, d := range done {
		s.settleOrphans(d)
		if d.run != s.run || len(s.flying) == 0 || s.flying[0].number != d.number {
			continue
		}
		if !d.ok {
			s.metrics.runsEnded.Inc()
			s.endRun()
			if s.ready {
				s.ready = false
				s.relead()
			}
			return
		}
		e := s.flying[0]
		s.flying = s.flying[1:]
		for _, k := range e.keys {
			s.pending.DeleteNumber(k, e.number)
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
	if len(s.queue) > 0 {
		s.kick()
	}
}

// unapplied returns a command that is done when every write that was answered is
// applied, as a read of the newest needs it; nil if it is.
func (s *Shard) unapplied() *command {
	if s.committedIndex.Load() <= s.appliedIndex.Load() {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.flying) == 0 {
		return nil
	}
	return s.settled(s.flying[0].number)
}

// inFlightBelow returns a command that is done when the writes of a collection
// that may have got timestamps at or below ts are applied; nil if there are
// none. Caller holds s.mu.
func (s *Shard) inFlightBelow(ts uint64, coll catalog.ID) *command {
	if !s.pending.Touches(coll) {
		return nil
	}
	number := uint64(0)
	for _, es := range [2][]*entry{s.flying, s.queue} {
		for _, e := range es {
			if e.minTS != 0 && e.minTS <= ts {
				number = e.number
			}
		}
	}
	return s.settled(number)
}

// fail answers everything that waits for e.
func (e *entry) fail(err error) {
	for _, c := range e.cmds {
		c.done <- err
	}
	e.cmds = nil
}
