package model

import "slices"

// orphanFor is how long a shard waits to learn the outcome of a write after a leader change.
const orphanFor = 100 * ms

// answerOrphan handles Raft's result for an orphan, which is an entry that was in flight when its
// leader epoch ended. It mirrors orphanSet.handleRaftResult.
func (s *shard) answerOrphan(e *entry, applied bool, err error) {
	if !slices.Contains(s.orphans, e) {
		return
	}
	switch {
	case err == nil && applied:
		s.respondToOrphan(e, nil)
	case err == nil:
		s.respondToOrphan(e, errNotLeader)
	case err != errUnknown:
		s.respondToOrphan(e, err)
	case s.m.broken == UnknownIsSafe:
		s.respondToOrphan(e, errNotLeader)
	default:
		s.r.scheduleAt(s.m.now+orphanFor, func() { s.respondToOrphan(e, errUnknown) })
	}
}

// respondToOrphan responds to the commands of an orphan, at most once.
func (s *shard) respondToOrphan(e *entry, err error) {
	if i := slices.Index(s.orphans, e); i >= 0 {
		s.orphans = slices.Delete(s.orphans, i, i+1)
		e.fail(err)
	}
}

// settleOrphans responds to the orphans whose outcome follows from an applied entry. It mirrors
// orphanSet.resolveByEntry.
func (s *shard) settleOrphans(d completion) {
	if !d.ok {
		return
	}
	for _, e := range slices.Clone(s.orphans) {
		switch {
		case e.run == d.run && e.number == d.number:
			s.respondToOrphan(e, nil)
		case d.run.after(e.run) && s.m.broken == OvertakenAccepted:
			s.respondToOrphan(e, nil)
		case d.run.after(e.run):
			s.respondToOrphan(e, errNotLeader)
		}
	}
}

// resetAfterSnapshot is called after a Raft snapshot is installed. It ends the leader epoch and responds to
// the orphans that the snapshot covers. It mirrors leaderState.resetAfterSnapshot.
func (s *shard) resetAfterSnapshot() {
	s.epoch = s.r.st.epoch
	s.ready = false
	s.endRun(nil)
	st := s.r.st
	for _, e := range slices.Clone(s.orphans) {
		switch {
		case e.run == st.run && e.number <= st.number:
			s.respondToOrphan(e, nil)
		case st.run.after(e.run) && s.m.broken == InstallProvesLoss:
			s.respondToOrphan(e, errNotLeader)
		case st.run.after(e.run):
			s.respondToOrphan(e, errUnknown)
		}
	}
}
