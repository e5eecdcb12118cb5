package model

import (
	"fmt"
	"maps"
	"slices"
)

// history records what the logs applied and what the clients observed.
type history struct {
	keys      map[string][]written
	ids       map[int]uint64 // commit timestamp of each ID that was written
	ops       []*op
	floor     uint64 // the highest timestamp returned to a client
	requests  int
	byRequest map[int][]int // IDs of a statement's evaluations
	decided   map[int]Time  // the latest time by which each ID had committed
	acked     map[int]Time  // when its client received the acknowledgement
	servedAt  map[int]uint64
	renewed   map[renewal]Time
	recovered int
	stats     Stats
}

// written is one version: the ID that it appended, and its timestamp.
type written struct {
	id int
	ts uint64
}

// renewal identifies a transaction together with the replica incarnation that received its lease
// renewal.
type renewal struct {
	r   *replica
	gen int
	id  int
}

func (h *history) init() {
	h.keys, h.ids = map[string][]written{}, map[int]uint64{}
	h.decided, h.acked = map[int]Time{}, map[int]Time{}
	h.byRequest, h.servedAt, h.renewed = map[int][]int{}, map[int]uint64{}, map[renewal]Time{}
}

func (h *history) recordEvaluation(request, id int) {
	h.byRequest[request] = append(h.byRequest[request], id)
}

// recordVersion is called for each version in log order. It checks that the version extends its predecessor
// by one ID, at a later timestamp, above the GC horizon.
func (h *history) recordVersion(m *Model, shard int, s *state, key string, ts uint64, val []int) {
	chain := h.keys[key]
	if len(val) != len(chain)+1 {
		m.recordViolation("%s at %d: %v follows %v: an update is lost", key, ts, val, chain)
		return
	}
	for i, w := range chain {
		if val[i] != w.id {
			m.recordViolation("%s at %d: %v follows %v: an update is lost", key, ts, val, chain)
			return
		}
	}
	id := val[len(val)-1]
	if n := len(chain); n > 0 && ts <= chain[n-1].ts {
		m.recordViolation("%s: %d comes at %d, after %d at %d", key, id, ts, chain[n-1].id, chain[n-1].ts)
	}
	if ts <= s.horizon {
		m.recordViolation("%s: %d comes at %d, below the horizon %d", key, id, ts, s.horizon)
	}
	if slices.Contains(val[:len(val)-1], id) {
		m.recordViolation("%s: %d is applied twice: %v", key, id, val)
	}
	if at, ok := h.ids[id]; ok && at != ts {
		m.recordViolation("%d is committed at %d and at %d", id, at, ts)
	}
	h.ids[id] = ts
	h.recordCommitTime(m, id)
	h.keys[key] = append(chain, written{id, ts})
	h.stats.Versions++
}

// recordCommitTime records when an ID committed, which is when its commit record or its entry was first
// applied.
func (h *history) recordCommitTime(m *Model, id int) {
	if _, ok := h.decided[id]; !ok {
		h.decided[id] = m.now
	}
}

// checkLockWait checks that a transaction that starts waiting for a lock is not prepared on any shard.
// Readers wait for prepared transactions without deadlock detection, and the lock holder may be
// such a reader.
func (m *Model) checkLockWait(id int) {
	for _, g := range m.groups {
		if l := g.currentLeader(); l != nil && l.shard.prepared[id] != nil {
			m.recordViolation("%d waits for a lock, and is prepared at shard %d", id, g.id)
		}
	}
}

// recordResult records the result of a client operation.
func (h *history) recordResult(m *Model, o *op) {
	h.ops = append(h.ops, o)
	h.stats.Ops++
	h.stats.Reads += len(o.reads)
	switch o.state {
	case done:
		h.floor = max(h.floor, o.ts)
		h.acked[o.id] = o.end
		if o.id != 0 {
			h.stats.Commits++
		}
	case aborted:
		h.stats.Aborts++
	case unknown:
		h.stats.Unknown++
	}
}

// check verifies all client observations.
func (h *history) check(m *Model) {
	for _, o := range h.ops {
		if m.violated != nil {
			return
		}
		h.checkOutcome(m, o)
		for i := range o.reads {
			if err := h.checkRead(m, &o.reads[i]); err != nil {
				m.recordViolation("%s from %d us to %d us: %v", o.kind, o.start, o.end, err)
			}
		}
	}
	for r, ids := range h.byRequest {
		n := 0
		for _, id := range ids {
			if _, ok := h.ids[id]; ok {
				n++
			}
		}
		if n > 1 {
			m.recordViolation("request %d was executed %d times: %v", r, n, ids)
		}
	}
}

// appendTimestamp returns the timestamp at which an ID was appended to a key, or 0 if it was not.
func (h *history) appendTimestamp(key string, id int) uint64 {
	for _, w := range h.keys[key] {
		if w.id == id {
			return w.ts
		}
	}
	return 0
}

// checkOutcome checks that a transaction's writes match the outcome reported to its client, that they
// are atomic, and that its timestamp is later than any returned before it began.
func (h *history) checkOutcome(m *Model, o *op) {
	if o.id == 0 || len(o.keys) == 0 || o.state == checked {
		if o.id != 0 && h.ids[o.id] != 0 {
			m.recordViolation("%s: %d wrote, but its client received a failed check", o.kind, o.id)
		}
		return
	}
	there := 0
	for _, k := range o.keys {
		if h.appendTimestamp(k, o.id) != 0 {
			there++
		}
	}
	switch {
	case there != 0 && there != len(o.keys) && (o.state != unknown || o.ts != 0 || o.kind != "read committed" && o.kind != "repeatable read"):
		m.recordViolation("%s: %d is at %d of its keys %v", o.kind, o.id, there, o.keys)
	case o.state == done && there == 0:
		m.recordViolation("%s: %d was acknowledged but is missing: %v", o.kind, o.id, o.keys)
	case o.state == aborted && there != 0:
		m.recordViolation("%s: %d was reported as aborted, but its writes exist", o.kind, o.id)
	}
	if o.state != done {
		return
	}
	if o.key.lane == 0 && o.ts <= o.floor {
		m.recordViolation("%s: %d is committed at %d, but timestamp %d was returned before it began", o.kind, o.id, o.ts, o.floor)
	}
	if o.snapshot == 0 {
		return
	}
	for _, k := range o.keys {
		chain := h.keys[k]
		i := slices.IndexFunc(chain, func(w written) bool { return w.id == o.id })
		if i > 0 && chain[i-1].ts > o.snapshot {
			m.recordViolation("%s: %d follows %v at %s, which came after its snapshot %d", o.kind, o.id, chain[i-1], k, o.snapshot)
		}
	}
}

// checkRead checks that one read is a consistent cut of the history, at the read's timestamp if it had
// one, and that it includes everything acknowledged before it began.
func (h *history) checkRead(m *Model, r *seen) error {
	low, high := uint64(0), uint64(1<<63) // the cut is in [low, high)
	for _, key := range slices.Sorted(maps.Keys(r.values)) {
		val, chain := r.values[key], h.keys[key]
		if r.own != 0 {
			if i := slices.Index(val, r.own); i >= 0 {
				if i != len(val)-1 {
					return fmt.Errorf("%s is %v: another transaction appended after %d before it committed", key, val, r.own)
				}
				if i > 0 && h.appendTimestamp(key, val[i-1]) == 0 {
					return fmt.Errorf("%s was read as %v, and %d was never committed", key, val, val[i-1])
				}
				continue // the transaction's own write hides the committed value
			}
		}
		if len(val) > len(chain) {
			return fmt.Errorf("%s was read as %v, and its history is %v", key, val, chain)
		}
		for i, id := range val {
			if chain[i].id != id {
				return fmt.Errorf("%s was read as %v, and its history is %v", key, val, chain)
			}
		}
		if n := len(val); n > 0 {
			low = max(low, chain[n-1].ts)
		}
		if n := len(val); n < len(chain) {
			high = min(high, chain[n].ts)
			if next := chain[n]; next.ts <= r.floor {
				return fmt.Errorf("%s was read as %v without %v, but timestamp %d was returned before the read began", key, val, next, r.floor)
			}
		}
	}
	if r.ts != 0 && (r.ts < low || r.ts >= high) {
		return fmt.Errorf("the read at %d saw %v, which is the state in [%d, %d)", r.ts, r.values, low, high)
	}
	if r.ts == 0 && !r.loose {
		if err := h.checkNewestRead(r); err != nil {
			return err
		}
	}
	if past := r.ts != 0 && r.floor == 0; past {
		return nil
	}
	for _, o := range h.ops {
		if o.state != done || o.end >= r.start || o.id == 0 {
			continue
		}
		for _, k := range o.keys {
			if val, ok := r.values[k]; ok && !slices.Contains(val, o.id) && (r.own == 0 || !slices.Contains(val, r.own)) {
				return fmt.Errorf("%s was read as %v at %d us, and %d was acknowledged at %d us", k, val, r.start, o.id, o.end)
			}
		}
	}
	return nil
}

// checkNewestRead checks a read of the newest state. The read may omit a transaction that was undecided,
// even if that one commits at an earlier timestamp than others that the read includes. It must not
// omit a transaction that was acknowledged before any included transaction was decided.
func (h *history) checkNewestRead(r *seen) error {
	last, lastID := Time(-1), 0
	for _, val := range r.values {
		for _, id := range val {
			if d, ok := h.decided[id]; ok && id != r.own && (d > last || d == last && id > lastID) {
				last, lastID = d, id
			}
		}
	}
	for _, val := range r.values { // no transaction may be partially visible
		for _, id := range val {
			for key, other := range r.values {
				if id != r.own && !slices.Contains(other, r.own) && h.appendTimestamp(key, id) != 0 && !slices.Contains(other, id) {
					return fmt.Errorf("%v includes %d, but not at key %s", r.values, id, key)
				}
			}
		}
	}
	for key, val := range r.values {
		if r.own != 0 && slices.Contains(val, r.own) {
			continue
		}
		for _, w := range h.keys[key][len(val):] {
			if end, ok := h.acked[w.id]; ok && end < last {
				return fmt.Errorf("%v lacks %d of %s, acknowledged at %d us, and has %d, decided at %d us", r.values, w.id, key, end, lastID, last)
			}
		}
	}
	return nil
}
