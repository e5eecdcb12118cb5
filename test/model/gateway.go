package model

import "maps"

// gateway models txn.Coordinator.
type gateway struct {
	m      *Model
	host   *host
	oracle *oracleClient
	open   map[int]*gtxn
	lanes  []key // idle idempotency sessions
}

// gtxn models txn.Txn.
type gtxn struct {
	g        *gateway
	id       int
	level    level
	snapshot uint64
	anchor   int
	anchored bool
	parts    map[int]*participant
}

type level int

const (
	readCommitted level = iota
	repeatableRead
)

type participant struct {
	shard      int
	statements int
	prepared   bool // its statement included the Prepare
}

func (g *gateway) begin(l level) *gtxn {
	g.m.lastID++
	return &gtxn{g: g, id: g.m.lastID, level: l, parts: map[int]*participant{}}
}

// renewLeases periodically renews the leases of open transactions. It mirrors Coordinator.Run.
func (g *gateway) renewLeases(p *proc) {
	for {
		p.sleep(renewEvery)
		byShard := map[int][]int{}
		for _, id := range sorted(maps.Keys(g.open)) {
			for at := range g.open[id].parts {
				byShard[at] = append(byShard[at], id)
			}
		}
		for _, at := range sorted(maps.Keys(byShard)) {
			ids := byShard[at]
			g.m.spawn(g.host, g.m.now+renewEvery, func(q *proc) {
				_, _ = g.m.sendOnce(q, at, true, func(r *proc, s *shard, epoch uint64) (*reply, error) {
					return &reply{}, s.renewLeases(epoch, ids)
				})
			})
		}
	}
}

// hint is a host's cached guess of a shard's leader.
type hint struct {
	replica int
	term    uint64
}

// sendOnce sends a request once, to the presumed leader. It mirrors Router.Try.
func (m *Model) sendOnce(p *proc, id int, twice bool, f func(q *proc, s *shard, epoch uint64) (*reply, error)) (*reply, error) {
	g := m.groups[id]
	i := p.host.hints[id].replica
	if !m.calm && m.chance(m.mix.astray) {
		i = m.rng.IntN(len(g.reps))
	}
	r, epoch := g.reps[i], m.epochs[id]
	names := hint{replica: nobody}
	v, err := m.call(p, r.host, twice, func(q *proc) (any, error) {
		rep, err := f(q, r.shard, epoch)
		names = hint{r.leader, r.term}
		return rep, err
	})
	if err != nil {
		m.updateLeaderHint(p.host, id, i, names, err)
	}
	rep, _ := v.(*reply)
	return rep, err
}

// updateLeaderHint updates the leader hint after a failed request. It mirrors Router.updateHint.
func (m *Model) updateLeaderHint(h *host, id, asked int, names hint, err error) {
	if m.calm && err == errMoved { // the shard map missed an epoch change
		m.epochs[id] = max(m.epochs[id], m.groups[id].reps[asked].st.epoch)
	}
	old := h.hints[id]
	if h.hints == nil {
		h.hints = map[int]hint{}
	}
	switch {
	case err == errNotLeader && names.replica != nobody && names.replica != asked:
		if names.term >= old.term {
			h.hints[id] = names
		}
	case err == errNotLeader || err == errUnknown && (m.calm || m.chance(500)):
		if old.replica == asked {
			h.hints[id] = hint{(asked + 1) % len(m.groups[id].reps), old.term}
		}
	}
}

// sendWithRetry retries a request for as long as the error proves that it had no effect. It mirrors
// Router.Send.
func (m *Model) sendWithRetry(p *proc, id int, twice bool, f func(q *proc, s *shard, epoch uint64) (*reply, error)) (*reply, error) {
	for {
		rep, err := m.sendOnce(p, id, twice, f)
		if err == nil || !isRetryable(err) {
			return rep, err
		}
		if m.now >= p.deadline {
			return nil, err
		}
		p.sleep(m.randomBetween(ms, 15*ms))
		if m.now >= p.deadline {
			return nil, err
		}
	}
}

// sendUntilKnown is like send, but also retries when the response was lost. Once an outcome is unknown, it
// stays unknown until a replica gives a definite response. It mirrors Coordinator.sendIdempotent.
func (m *Model) sendUntilKnown(p *proc, id int, f func(q *proc, s *shard, epoch uint64) (*reply, error)) (*reply, error) {
	unknown := false
	for {
		rep, err := m.sendWithRetry(p, id, true, f)
		if err == errUnknown || err == errDeadline {
			unknown = true
		} else if err == nil || !unknown || !isRetryable(err) || m.broken == UnknownForgotten {
			return rep, err
		}
		if m.now >= p.deadline {
			return nil, errUnknown
		}
		p.sleep(m.randomBetween(2*ms, 20*ms))
	}
}

// askAnchor sends a request from one shard to another, retrying until the deadline. It mirrors
// Peers.
func (m *Model) askAnchor(p *proc, id int, f func(q *proc, s *shard, epoch uint64) (*reply, error)) (*reply, error) {
	for {
		rep, err := m.sendWithRetry(p, id, true, f)
		if err == nil || m.now >= p.deadline {
			return rep, err
		}
		p.sleep(m.randomBetween(2*ms, 20*ms))
	}
}

// write executes a write statement on each of its shards, sequentially or in parallel. It mirrors
// Stmt.Write.
func (t *gtxn) write(p *proc, keys []string, st stmt, parallel bool) (map[string][]int, error) {
	m := t.g.m
	byShard := map[int][]string{}
	var order []int
	for _, k := range keys {
		id := m.shardOf(k)
		if byShard[id] == nil {
			order = append(order, id)
		}
		byShard[id] = append(byShard[id], k)
	}
	found := map[string][]int{}
	var failed error
	one := func(q *proc, id int) {
		x := t.parts[id]
		if x == nil {
			x = &participant{shard: id}
			t.parts[id] = x
		}
		t.g.open[t.id] = t
		if !t.anchored {
			t.anchored, t.anchor = true, id
		}
		part := st
		part.id, part.txn, part.keys, part.number, part.anchor, part.snapshot = t.id, t.id, byShard[id], x.statements+1, t.anchor, t.snapshot
		f := func(r *proc, s *shard, epoch uint64) (*reply, error) {
			part := part
			part.epoch = epoch
			return s.runStatement(r, &part)
		}
		var rep *reply
		var err error
		if x.statements == 0 && !st.bundle {
			rep, err = m.sendWithRetry(q, id, false, f)
		} else {
			rep, err = m.sendOnce(q, id, false, f) // no retry: a new leader would not know the transaction
		}
		if rep != nil {
			maps.Copy(found, rep.found)
		}
		if err != nil {
			failed = err
			return
		}
		x.statements++
		x.prepared = st.bundle && id != t.anchor
		if !st.bundle {
			t.anchor = id
		}
	}
	if !parallel || len(order) == 1 {
		for _, id := range order {
			if one(p, id); failed != nil {
				break
			}
		}
		return found, failed
	}
	if !t.anchored {
		t.anchored, t.anchor = true, order[0]
	}
	runConcurrently(p, t.g.host, order, one)
	return found, failed
}

// runConcurrently runs f concurrently for each ID and waits for all calls to return.
func runConcurrently(p *proc, h *host, ids []int, f func(q *proc, id int)) {
	done := make([]*signal, len(ids))
	for i, id := range ids {
		s := &signal{}
		done[i] = s
		p.m.spawn(h, p.deadline, func(q *proc) {
			f(q, id)
			s.fire(nil, nil)
		})
	}
	for _, s := range done {
		_, _ = p.awaitUntil(s, 1<<60)
	}
}

// read reads keys at ts. For a single shard, a ts of 0 reads the newest state. It mirrors
// Stmt.Read.
func (t *gtxn) read(p *proc, keys []string, ts uint64) (map[string][]int, error) {
	m := t.g.m
	byShard := map[int][]string{}
	for _, k := range keys {
		byShard[m.shardOf(k)] = append(byShard[m.shardOf(k)], k)
	}
	found := map[string][]int{}
	var failed error
	runConcurrently(p, t.g.host, sorted(maps.Keys(byShard)), func(q *proc, id int) {
		txn, statement := 0, 0
		if x := t.parts[id]; x != nil && x.statements > 0 {
			txn, statement = t.id, x.statements
		}
		rep, err := m.sendWithRetry(q, id, false, func(r *proc, s *shard, epoch uint64) (*reply, error) {
			view, err := s.read(r, epoch, ts, byShard[id], txn, statement)
			return &reply{found: view}, err
		})
		if err != nil {
			failed = err
			return
		}
		maps.Copy(found, rep.found)
	})
	return found, failed
}

// commit prepares the participants and then commits on the primary shard. It mirrors Txn.Commit.
func (t *gtxn) commit(p *proc, k key) (*reply, error) {
	defer delete(t.g.open, t.id)
	var parts []*participant
	for _, id := range sorted(maps.Keys(t.parts)) {
		if x := t.parts[id]; x.statements > 0 {
			parts = append(parts, x)
		}
	}
	if len(parts) == 0 {
		return &reply{}, nil
	}
	if err := t.prepare(p, parts); err != nil && (err != errUnknown || t.g.m.broken != CommitWithoutPrepare) {
		t.abort(p, parts, false)
		return nil, errAborted
	}
	return t.recordCommit(p, parts, k)
}

// secondaryShards returns the shards of parts, except the primary shard.
func (t *gtxn) secondaryShards(parts []*participant) (ids []int) {
	for _, x := range parts {
		if x.shard != t.anchor {
			ids = append(ids, x.shard)
		}
	}
	return ids
}

// prepare prepares every participant except the primary shard. It mirrors Txn.prepare.
func (t *gtxn) prepare(p *proc, parts []*participant) (failed error) {
	runConcurrently(p, t.g.host, t.secondaryShards(parts), func(q *proc, id int) {
		x := t.parts[id]
		if x.prepared {
			return
		}
		q.deadline -= (q.deadline - q.m.now) / 4 // leave time for the remaining steps
		_, err := t.g.m.sendUntilKnown(q, id, func(r *proc, s *shard, epoch uint64) (*reply, error) {
			return s.prepare(r, epoch, t.id, t.anchor, x.statements)
		})
		if err != nil {
			failed = err
		}
	})
	return failed
}

// recordCommit commits on the primary shard, which commits the whole transaction. It mirrors Txn.recordCommit.
func (t *gtxn) recordCommit(p *proc, parts []*participant, k key) (*reply, error) {
	m, others := t.g.m, t.secondaryShards(parts)
	if len(others) > 0 && !m.calm && m.chance(m.mix.absent) {
		t.g.host.paused = m.now + m.randomBetween(200*ms, 450*ms)
		p.sleep(us)
	}
	if m.broken == ResolveBeforeDecide {
		t.sendOutcome(m.issued+m.step, parts)
	}
	rep, err := m.sendUntilKnown(p, t.anchor, func(q *proc, s *shard, epoch uint64) (*reply, error) {
		return s.commitOp(q, epoch, t.id, t.parts[t.anchor].statements, others, k)
	})
	unknown := err == errUnknown || err == errDeadline
	switch {
	case err == nil:
		t.sendOutcome(rep.commit, parts)
	case len(others) > 0:
		if rep = t.abort(p, parts, unknown); m.broken == AbortAnswerIgnored {
			return nil, errAborted
		}
	case unknown:
		rep = nil
	default:
		t.release(parts)
		return nil, errAborted
	}
	switch {
	case rep == nil:
		return nil, errUnknown // the record determines the outcome once it is written
	case rep.aborted:
		return nil, errAborted
	}
	return rep, nil
}

// abort asks the primary shard to abort, and returns the outcome. It returns nil if a Commit is in
// flight and the primary shard does not respond. It mirrors Txn.abort.
func (t *gtxn) abort(p *proc, parts []*participant, underWay bool) (outcome *reply) {
	if !underWay {
		outcome = &reply{aborted: true}
	}
	runConcurrently(p, t.g.host, []int{t.anchor}, func(q *proc, id int) {
		q.deadline = q.m.now + 40*ms
		rep, err := t.g.m.sendUntilKnown(q, id, func(r *proc, s *shard, epoch uint64) (*reply, error) {
			return s.decideAbort(r, epoch, t.id)
		})
		if err == nil {
			outcome = rep
		}
	})
	if outcome != nil {
		t.sendOutcome(outcome.commit, parts)
	}
	return outcome
}

// sendOutcome sends the outcome to the participants in the background. It mirrors Txn.publishOutcome and the
// resolver.
func (t *gtxn) sendOutcome(commit uint64, parts []*participant) {
	m := t.g.m
	for _, x := range parts {
		if x.shard == t.anchor {
			continue
		}
		m.spawn(t.g.host, m.now+500*ms, func(p *proc) {
			if !m.calm && m.chance(m.mix.untold) {
				p.sleep(m.randomBetween(0, 150*ms))
			}
			_, _ = m.sendWithRetry(p, x.shard, true, func(q *proc, s *shard, epoch uint64) (*reply, error) {
				return &reply{}, s.resolve(q, epoch, t.id, commit)
			})
		})
	}
}

// release asks the participants to drop the transaction and its locks. It mirrors Txn.release.
func (t *gtxn) release(parts []*participant) {
	m := t.g.m
	for _, x := range parts {
		m.spawn(t.g.host, m.now+100*ms, func(p *proc) {
			_, _ = m.sendOnce(p, x.shard, true, func(q *proc, s *shard, epoch uint64) (*reply, error) {
				s.releaseTxn(t.id)
				return &reply{}, nil
			})
		})
	}
}

// rollback mirrors Txn.Rollback.
func (t *gtxn) rollback() { t.release(t.closeTxn()) }

// closeTxn closes the transaction and returns all shards that it was sent to.
func (t *gtxn) closeTxn() (parts []*participant) {
	delete(t.g.open, t.id)
	for _, id := range sorted(maps.Keys(t.parts)) {
		parts = append(parts, t.parts[id])
	}
	return parts
}
