package model

import (
	"cmp"
	"slices"
)

// position is a place in the order of all changes. It mirrors change.Position.
type position struct {
	ts  uint64
	key string
}

// endOf returns the position after all changes with timestamps up to ts. Every key sorts before "z".
func endOf(ts uint64) position { return position{ts, "z"} }

func (a position) compare(b position) int {
	return cmp.Or(cmp.Compare(a.ts, b.ts), cmp.Compare(a.key, b.key))
}

// change is a record of the change log: the ID that a commit appended to a key.
type change struct {
	position
	id int
}

func sortChanges(changes []change) {
	slices.SortFunc(changes, func(a, b change) int { return a.compare(b.position) })
}

// logChange adds a version to the change log, if the simulation has one. It mirrors proposer.addChange and
// SpillArea.Move.
func (s *state) logChange(m *Model, key string, ts uint64, val []int) {
	if m.reader != nil {
		s.changes = append(s.changes, change{position{ts, key}, val[len(val)-1]})
	}
}

// page is a shard's response to a read of its change log. It mirrors change.Page.
type page struct {
	changes []change
	through position
}

// readChanges returns at most limit changes after a position, up to the resolved timestamp. It mirrors
// changeLogs.read.
func (s *shard) readChanges(p *proc, epoch uint64, after position, upTo uint64, limit int) (*page, error) {
	if err := s.checkIssued(p, upTo); err != nil {
		return nil, err
	}
	if s.m.broken != FrontierUnconfirmed {
		if err := s.r.confirmLeadership(p); err != nil {
			return nil, err
		}
	}
	resolved, err := s.awaitResolved(p, epoch, upTo)
	if err != nil {
		return nil, err
	}
	pg := &page{through: endOf(resolved)}
	for _, c := range s.r.st.changes {
		if c.compare(after) > 0 && c.ts <= resolved {
			pg.changes = append(pg.changes, c)
		}
	}
	if sortChanges(pg.changes); len(pg.changes) > limit {
		pg.changes = pg.changes[:limit]
		if pg.through = pg.changes[limit-1].position; s.m.broken == CutEndsTimestamp {
			pg.through = endOf(pg.through.ts)
		}
	}
	return pg, nil
}

// awaitResolved returns the resolved timestamp once all changes up to it are applied. It mirrors
// changeLogs.whenResolved.
func (s *shard) awaitResolved(p *proc, epoch, upTo uint64) (uint64, error) {
	for {
		if err := s.checkLeaderAndEpoch(epoch); err != nil {
			return 0, err
		}
		if s.m.broken != FrontierLeavesNoTrace {
			s.maxRead = max(s.maxRead, upTo)
		}
		resolved, ending := upTo, uint64(0)
		for _, pr := range s.preparedInOrder() {
			if ending = max(ending, pr.ending); pr.ending == 0 && s.m.broken != FrontierPassesPrepared {
				resolved = min(resolved, pr.minCommit-1)
			}
		}
		for _, a := range s.committed {
			if s.m.broken != FrontierPassesArea {
				resolved = min(resolved, a.commit-1)
			}
		}
		if s.m.broken == FrontierPassesInFlight {
			return resolved, nil
		}
		pending := s.whenApplied(ending)
		if pending == nil {
			pending = s.inFlightBelow(resolved)
		}
		if pending == nil {
			return resolved, nil
		}
		if err := p.waitFor(pending, false); err != nil {
			return 0, err
		}
	}
}

// changeReader is a consumer of the change log, together with the gateway that merges the shards for it.
type changeReader struct {
	m         *Model
	oracle    *oracleClient
	frontier  position
	delivered []change
}

// run reads the change log until the simulation ends.
func (r *changeReader) run(p *proc) {
	for m := r.m; ; {
		p.deadline = m.now + 200*ms
		switch more := r.readRound(p); {
		case more:
		case m.calm:
			p.sleep(100 * ms)
		default:
			p.sleep(m.randomBetween(0, 6*ms))
		}
	}
}

// readRound reads all shards at a fresh timestamp and delivers the changes that all of them cover. It
// reports whether it delivered any.
func (r *changeReader) readRound(p *proc) bool {
	m := r.m
	upTo, err := r.oracle.fetch(p)
	if err != nil {
		return false
	}
	after, limit := r.frontier, []int{1, 3, 1000, 1000}[m.rng.IntN(4)]
	var shards []int
	for id := range shardCount {
		shards = append(shards, id)
	}
	pages := make([]*page, shardCount)
	runConcurrently(p, p.host, shards, func(q *proc, id int) {
		rep, err := m.sendWithRetry(q, id, true, func(q *proc, s *shard, epoch uint64) (*reply, error) {
			pg, err := s.readChanges(q, epoch, after, upTo, limit)
			return &reply{page: pg}, err
		})
		if err == nil {
			pages[id] = rep.page
		}
	})
	if slices.Contains(pages, nil) {
		return false
	}
	through := slices.MinFunc(pages, func(a, b *page) int { return a.through.compare(b.through) }).through
	if through.compare(after) <= 0 { // A new leader may report a lower resolved timestamp.
		return false
	}
	var merged []change
	for _, pg := range pages {
		merged = append(merged, pg.changes...)
	}
	merged = slices.DeleteFunc(merged, func(c change) bool { return c.compare(through) > 0 })
	sortChanges(merged)
	m.trace("the reader advances to %v with %v", through, merged)
	r.frontier, r.delivered = through, append(r.delivered, merged...)
	return len(merged) > 0
}

// check verifies that the reader has received every version exactly once, in the order of the positions.
// Replaying its changes up to any frontier then gives the state at that timestamp.
func (r *changeReader) check() {
	var want []change
	for key, chain := range r.m.history.keys {
		for _, w := range chain {
			want = append(want, change{position{w.ts, key}, w.id})
		}
	}
	sortChanges(want)
	for i, c := range want {
		switch {
		case c.compare(r.frontier) > 0:
			r.m.recordViolation("the frontier has stopped at %v, before the change %v", r.frontier, c)
		case i >= len(r.delivered) || r.delivered[i] != c:
			r.m.recordViolation("the reader has passed the change %v without receiving it in order", c)
		}
	}
	if len(r.delivered) > len(want) {
		r.m.recordViolation("the reader has received %d changes, but %d were committed", len(r.delivered), len(want))
	}
	r.m.history.stats.Changes = len(r.delivered)
}
