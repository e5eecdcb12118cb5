package model

import (
	"maps"
	"slices"
)

// run is a leader epoch. It mirrors state.LeaderEpoch.
type run struct {
	term uint64
	id   uint64
}

// after reports whether r is a later leader epoch than o.
func (r run) after(o run) bool { return r.term > o.term || r.term == o.term && r.id > o.id }

// version is one value of a key: the list of all IDs appended so far.
type version struct {
	ts  uint64
	val []int
}

// mark is the prepare record of a transaction on a participant, including its intents.
type mark struct {
	anchor    int
	minCommit uint64
	writes    []intent
	served    uint64 // the highest timestamp at which the shard had served a read before
}

// intent is an undecided write, or only a lock.
type intent struct {
	key string
	val []int // nil if the intent is only a lock
}

// record is the transaction record on the primary shard, which holds the outcome.
type record struct {
	commit       uint64 // 0 if the transaction aborted
	at           uint64 // the timestamp from which its age is measured
	participants []int
}

// outcome is the last outcome in an idempotency session. Either evaluation seq was executed, or
// aborted is set and no evaluation of the statement up to seq may execute.
type outcome struct {
	seq     int
	aborted bool
	commit  uint64
	id      int // the ID that the evaluation appended
}

// write is an entry's change to one key.
type write struct {
	key string
	ts  uint64
	val any // []int, *mark, *record or *outcome; nil deletes the key
}

// entry is a log entry. It holds the writes of several commands from their evaluation until it is
// applied.
type entry struct {
	run     run
	number  uint64
	epoch   uint64
	minTS   uint64
	writes  []write
	horizon uint64
	bump    bool // increments the shard's epoch, as a split does
	keys    []string
	cmds    []*signal
	then    []func()
	orphan  bool // its leader epoch ended while it was in flight
}

// state is a replica's applied state.
type state struct {
	index    int
	term     uint64 // the term of the entry at index
	run      run
	number   uint64
	epoch    uint64
	horizon  uint64
	versions map[string][]version
	marks    map[int]*mark
	records  map[int]*record
	outcomes map[int]*outcome
	areas    map[int]*areaState
	changes  []change // the change log, in the order in which it was written
}

func newState() *state {
	return &state{epoch: 1, versions: map[string][]version{}, marks: map[int]*mark{}, records: map[int]*record{}, outcomes: map[int]*outcome{}, areas: map[int]*areaState{}}
}

// clone copies a state. Only the spill areas are copied deeply, because the other values are
// immutable.
func (s *state) clone() *state {
	c := *s
	c.changes = slices.Clip(s.changes)
	c.versions = make(map[string][]version, len(s.versions))
	for key, vs := range s.versions {
		c.versions[key] = slices.Clip(vs)
	}
	c.marks, c.records, c.outcomes = maps.Clone(s.marks), maps.Clone(s.records), maps.Clone(s.outcomes)
	c.areas = make(map[int]*areaState, len(s.areas))
	for n, a := range s.areas {
		b := *a
		b.writes = maps.Clone(a.writes)
		c.areas[n] = &b
	}
	return &c
}

// equal reports whether two replicas have the same state. It ignores old versions, because each
// replica removes them on its own schedule.
func (s *state) equal(o *state) bool {
	if s.run != o.run || s.number != o.number || s.epoch != o.epoch || s.horizon != o.horizon || len(s.areas) != len(o.areas) {
		return false
	}
	for key := range s.versions {
		if a, b := s.get(key, 1<<63), o.get(key, 1<<63); a.ts != b.ts || !slices.Equal(a.val, b.val) {
			return false
		}
	}
	return maps.Equal(s.marks, o.marks) && maps.Equal(s.records, o.records) && maps.Equal(s.outcomes, o.outcomes)
}

// completion reports whether an entry was applied or dropped.
type completion struct {
	run    run
	number uint64
	ok     bool
}

// follows reports whether e is the valid next entry for s. It mirrors entry.Header.Follows.
func (e *entry) follows(m *Model, s *state, logTerm uint64) bool {
	if e.run.term != logTerm && m.broken != ApplyIgnoresTerm {
		return false
	}
	if e.epoch != s.epoch && m.broken != ApplyIgnoresEpoch {
		return false
	}
	if m.broken == ApplyIgnoresGaps || m.broken == ApplyIgnoresTerm {
		return m.broken == ApplyIgnoresTerm || e.run.after(s.run) || e.run == s.run && e.number > s.number
	}
	if e.run == s.run {
		return e.number == s.number+1
	}
	return e.run.after(s.run) && e.number == 1
}

// apply applies an entry. If this replica is the first to apply it, its effects are added to the
// history. It mirrors fsm.apply.
func (s *state) apply(m *Model, g *group, le *logEntry, first bool) completion {
	e := le.entry
	if !e.follows(m, s, le.term) {
		return completion{e.run, e.number, false}
	}
	s.run, s.number = e.run, e.number
	if e.epoch != s.epoch {
		return completion{e.run, e.number, true} // the writes go to data that was split off and is never read
	}
	for _, w := range e.writes {
		id := idOf(w.key)
		switch v := w.val.(type) {
		case []int:
			if first {
				m.history.recordVersion(m, g.id, s, w.key, w.ts, v)
			}
			s.versions[w.key] = append(s.versions[w.key], version{w.ts, v})
			s.logChange(m, w.key, w.ts, v)
		case *mark:
			if first && v.minCommit <= v.served {
				m.recordViolation("shard %d promises transaction %d to commit from %d on, and has served a read at %d", g.id, id, v.minCommit, v.served)
			}
			s.marks[id] = v
		case *record:
			if first && v.commit != 0 {
				m.history.recordCommitTime(m, id)
			}
			s.records[id] = v
		case *outcome:
			s.outcomes[id] = v
		case areaPut, areaStage, areaMove, areaWipe:
			s.applyArea(m, g, id, v, first)
		case nil:
			switch w.key[0] {
			case 'm':
				delete(s.marks, id)
			case 'r':
				delete(s.records, id)
			case 'o':
				delete(s.outcomes, id)
			}
		}
	}
	s.horizon = max(s.horizon, e.horizon)
	if e.bump {
		s.epoch++
	}
	return completion{e.run, e.number, true}
}

// systemValue returns the value of one of the shard's internal keys.
func (s *state) systemValue(key string) any {
	id := idOf(key)
	switch key[0] {
	case 'r':
		if r := s.records[id]; r != nil {
			return r
		}
	}
	return nil
}

// get returns the newest version at or below ts.
func (s *state) get(key string, ts uint64) version {
	var best version
	for _, v := range s.versions[key] {
		if v.ts <= ts && v.ts >= best.ts {
			best = v
		}
	}
	return best
}

// collectGarbage removes all versions at or below the horizon except the newest. It mirrors Shard.Collect.
func (s *state) collectGarbage(horizon uint64) {
	for key, vs := range s.versions {
		keep := vs[:0:0]
		for i, v := range vs {
			if v.ts > horizon || i+1 == len(vs) || vs[i+1].ts > horizon {
				keep = append(keep, v)
			}
		}
		s.versions[key] = keep
	}
}

// pendingWrite is a write that is proposed but not yet applied.
type pendingWrite struct {
	write
	number uint64
}

// idOf returns the number in a key such as "k3" or "r12".
func idOf(key string) int {
	n := 0
	for _, c := range key[1:] {
		n = 10*n + int(c-'0')
	}
	return n
}

func (s *state) marksInOrder() []int { return sorted(maps.Keys(s.marks)) }
