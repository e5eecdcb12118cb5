package model

import (
	"maps"
	"slices"
)

// area is the leader's view of a spill area, which holds the writes that a transaction has spilled
// before it is decided.
type area struct {
	number, id int
	tx         *txn // owns the locks while the transaction is undecided
	commit     uint64
	entry      uint64 // the entry that commits the area; 0 once it is applied
	moving     bool
}

// The stages of a spill area in the replicated state.
const (
	areaOpen = iota
	areaPrepared
	areaCommitted
)

// areaState is the replicated state of a spill area.
type areaState struct {
	id, stage int
	commit    uint64
	writes    map[string][]int
}

// The entry writes that modify spill areas.
type (
	areaPut   struct{ areaKey }
	areaStage struct {
		id, stage int
		commit    uint64
	}
	areaMove struct { // removes a key from the area, stores it as a version, or both
		areaKey
		commit    uint64
		take, put bool
	}
	areaWipe struct{}
	areaKey  struct {
		key string
		val []int
	}
)

// applyArea applies one write to a spill area.
func (s *state) applyArea(m *Model, g *group, number int, val any, first bool) {
	switch v := val.(type) {
	case areaStage:
		a := s.areas[number]
		if a == nil {
			a = &areaState{id: v.id, writes: map[string][]int{}}
			s.areas[number] = a
		}
		if a.stage, a.commit = v.stage, v.commit; v.stage == areaCommitted && first {
			for _, key := range slices.Sorted(maps.Keys(a.writes)) {
				m.history.recordVersion(m, g.id, s, key, v.commit, a.writes[key])
			}
		}
	case areaPut:
		if s.areas[number] == nil { // happens only with InstalledWithoutAreas
			s.areas[number] = &areaState{writes: map[string][]int{}}
		}
		s.areas[number].writes[v.key] = v.val
	case areaMove:
		if first && v.commit <= s.horizon {
			m.recordViolation("shard %d makes versions at %d, below the horizon %d", g.id, v.commit, s.horizon)
		}
		if v.take && s.areas[number] != nil {
			delete(s.areas[number].writes, v.key)
		}
		if v.put {
			vs := append(slices.Clip(s.versions[v.key]), version{v.commit, v.val})
			slices.SortStableFunc(vs, func(a, b version) int { return int(int64(a.ts) - int64(b.ts)) })
			s.versions[v.key] = vs
			s.logChange(m, v.key, v.commit, v.val)
		}
	case areaWipe:
		delete(s.areas, number)
	}
}

// addAreaWrite adds a spill area write to the entry without making it a pending write. It mirrors
// proposer.setQuiet.
func (e *entry) addAreaWrite(number int, val any) {
	e.writes = append(e.writes, write{key: areaKeyOf(number), val: val})
}

// ownWrite returns the value that tx has written to a key, from its write buffer or its spill area. It
// mirrors eval.own.
func (s *shard) ownWrite(tx *txn, key string) ([]int, bool) {
	if val, ok := tx.overlay[key]; ok || tx.area == nil {
		return val, ok
	}
	val, ok := s.r.st.writesOf(tx.area.number)[key]
	return val, ok
}

// ownAll returns all writes of tx. It mirrors reads.own.
func (s *shard) ownAll(tx *txn) map[string][]int {
	if tx.area == nil {
		return tx.overlay
	}
	all := maps.Clone(s.r.st.writesOf(tx.area.number))
	if all == nil {
		all = map[string][]int{}
	}
	maps.Copy(all, tx.overlay)
	return all
}

func (s *state) writesOf(number int) map[string][]int {
	if a := s.areas[number]; a != nil {
		return a.writes
	}
	return nil
}

// writeOut spills the write buffer of tx into e. The writes and their locks stay in memory until
// the entry is applied. It mirrors spillAreas.writeOut.
func (s *shard) writeOut(e *entry, tx *txn) {
	if tx.area == nil {
		s.areas++
		tx.area = &area{number: s.areas, id: tx.id, tx: tx}
		s.early = append(s.early, tx.area)
		e.addAreaWrite(tx.area.number, areaStage{id: tx.id, stage: areaOpen})
	}
	number := tx.area.number
	for _, key := range slices.Sorted(maps.Keys(tx.overlay)) {
		val := tx.overlay[key]
		e.addAreaWrite(number, areaPut{areaKey{key, val}})
		e.then = append(e.then, func() {
			if slices.Equal(tx.overlay[key], val) {
				delete(tx.overlay, key)
			}
			if l := s.locks[key]; l != nil && l.holder == tx && len(l.queue) == 0 {
				delete(s.locks, key)
			}
		})
	}
}

// commitArea marks the spill area of tx as committed. It mirrors spillAreas.commitArea.
func (s *shard) commitArea(e *entry, tx *txn, commit uint64) {
	a := tx.area
	if a == nil {
		return
	}
	s.early = slices.DeleteFunc(s.early, func(b *area) bool { return a == b })
	for _, key := range slices.Sorted(maps.Keys(tx.overlay)) { // spilled writes that are not applied yet
		w := write{key, commit, tx.overlay[key]}
		s.pending[key] = pendingWrite{w, e.number}
		e.keys = append(e.keys, key)
	}
	a.commit, a.entry, a.tx, tx.area = commit, e.number, nil, nil
	e.addAreaWrite(a.number, areaStage{a.id, areaCommitted, commit})
	s.committed = append(s.committed, a)
	e.then = append(e.then, func() {
		a.entry = 0
		s.moveArea(a)
	})
}

// removeArea discards the spill area of tx. It mirrors spillAreas.removeArea.
func (s *shard) removeArea(e *entry, tx *txn) {
	a := tx.area
	if a == nil {
		return
	}
	tx.area = nil
	s.early = slices.DeleteFunc(s.early, func(b *area) bool { return a == b })
	s.deleteArea(e, a.number)
}

// deleteArea deletes a spill area, in a separate entry if e is nil. It mirrors spillAreas.addRemoval.
func (s *shard) deleteArea(e *entry, number int) {
	if s.m.broken == EarlyLeftBehind || !s.ready && e == nil {
		return
	}
	alone := e == nil
	if alone {
		e = s.openEntry()
	}
	e.addAreaWrite(number, areaWipe{})
	if alone {
		s.submit(e, &signal{})
	}
}

// moveArea turns the writes of a committed spill area into versions, one key at a time. It mirrors
// spillAreas.move.
func (s *shard) moveArea(a *area) {
	if a.moving || a.entry != 0 {
		return
	}
	a.moving = true
	began := s.run
	s.m.spawn(s.r.host, 1<<60, func(p *proc) {
		for {
			p.sleep(s.m.randomBetween(0, 8*ms))
			if !s.m.calm && s.m.chance(100) {
				p.sleep(s.m.randomBetween(0, 600*ms))
			}
			if !s.ready || s.run != began || !slices.Contains(s.committed, a) {
				break
			}
			e, cmd, last := s.openEntry(), &signal{}, false
			left := s.r.st.writesOf(a.number)
			if keys := slices.Sorted(maps.Keys(left)); len(keys) > 0 {
				v := areaMove{areaKey: areaKey{keys[0], left[keys[0]]}, commit: a.commit, take: true, put: true}
				if s.m.broken == MoveTornApart {
					half := v
					half.put, v.take = false, false
					s.number++
					e = &entry{run: s.run, number: s.number}
					e.addAreaWrite(a.number, half)
					s.number++
					next := &entry{run: s.run, number: s.number}
					s.queue = append(s.queue, e, next)
					e = next
				}
				e.addAreaWrite(a.number, v)
			} else {
				last = true
				e.addAreaWrite(a.number, areaWipe{})
				e.then = append(e.then, func() {
					s.committed = slices.DeleteFunc(s.committed, func(b *area) bool { return a == b })
				})
			}
			s.submit(e, cmd)
			if p.waitFor(cmd, true) != nil || last {
				break
			}
		}
		a.moving = false // the janitor tries again
	})
}

// adoptAreas rebuilds a new leader's view of the spill areas from the replicated state.
func (s *shard) adoptAreas() {
	s.areas = 0
	for _, number := range sorted(maps.Keys(s.r.st.areas)) {
		s.areas = max(s.areas, number)
		st := s.r.st.areas[number]
		a := &area{number: number, id: st.id, commit: st.commit}
		pr := s.prepared[st.id]
		switch {
		case st.stage == areaCommitted:
			if s.m.broken != CommittedAreaForgotten {
				s.committed = append(s.committed, a)
				s.moveArea(a)
			}
		case st.stage == areaPrepared && pr != nil && s.m.broken != PreparedAreaDropped:
			a.tx, pr.tx.area = pr.tx, a
			s.early = append(s.early, a)
		default:
			s.deleteArea(nil, number)
		}
	}
}

// isLocked reports whether a key is locked, either in the lock table or by another transaction that
// has spilled a write to it.
func (s *shard) isLocked(tx *txn, key string) bool {
	if s.locks[key] != nil || s.m.broken == EarlyNotLocked {
		return s.locks[key] != nil
	}
	for _, a := range s.early {
		if _, wrote := s.r.st.writesOf(a.number)[key]; wrote && a.tx != tx {
			s.locks[key] = &lock{holder: a.tx}
			return true
		}
	}
	return false
}

// overAreas returns the newest version of key at or below ts, among v and the committed spill
// areas.
func (s *shard) overAreas(v version, key string, ts uint64) version {
	for _, a := range s.committed {
		if val, ok := s.r.st.writesOf(a.number)[key]; ok && a.commit <= ts && a.commit > v.ts {
			v = version{a.commit, val}
		}
	}
	return v
}

// earlySeen implements the EarlySeen bug: it exposes the spilled writes of undecided transactions.
func (s *shard) earlySeen(v version, key string) version {
	for _, a := range s.early {
		if val, ok := s.r.st.writesOf(a.number)[key]; ok {
			v.val = val
		}
	}
	return v
}
