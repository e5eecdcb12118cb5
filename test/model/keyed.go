package model

import "errors"

// key models wire.Idempotency. It identifies one evaluation of one attempt of one statement in an
// idempotency session. The zero value means no key.
type key struct{ lane, seq int }

const perTry, perStatement = 100, 10_000

func (k key) firstSeq() int       { return k.seq / perStatement * perStatement }
func (k key) isRetry() bool       { return k.seq%perStatement >= perTry }
func (k key) nextStatement() key  { return key{k.lane, k.firstSeq() + perStatement} }
func (k key) nextAttempt() key    { return key{k.lane, (k.seq/perTry + 1) * perTry} }
func (k key) nextEvaluation() key { return key{k.lane, k.seq + 1} }

// newLane returns an unused idempotency session.
func (m *Model) newLane() key {
	m.lastLane++
	return key{lane: m.lastLane}
}

// takeKey returns the key for the next statement of an idle idempotency session. It mirrors
// idempotency.Pool.Take.
func (g *gateway) takeKey() key {
	if n := len(g.lanes); n > 0 {
		k := g.lanes[n-1]
		g.lanes = g.lanes[:n-1]
		return k.nextStatement()
	}
	return g.m.newLane().nextStatement()
}

// lastOutcome is the leader's cached outcome of the last statement in an idempotency session.
type lastOutcome struct {
	outcome
	entry uint64
	used  Time
}

// hasOutcome reports whether k, or a later key of the same session, already has an outcome.
func (s *shard) hasOutcome(k key) bool { return k.seq != 0 && s.outcomes[k.lane].seq >= k.seq }

// admitKey rejects a statement whose key already has an outcome. It mirrors outcomes.admit.
func (s *shard) admitKey(k key) error {
	switch s.m.broken {
	case KeyNotChecked, KeyOutsideLatch:
		return nil
	}
	if s.hasOutcome(k) {
		return errSettled
	}
	return nil
}

// recordOutcome adds a statement's outcome to the entry that holds its writes. It mirrors
// outcomes.remember.
func (s *shard) recordOutcome(e *entry, k key, commit uint64, id int) {
	if k.seq == 0 || s.m.broken == OutcomeNotRemembered {
		return
	}
	s.setOutcome(e, k.lane, outcome{seq: k.seq, commit: commit, id: id})
}

func (s *shard) setOutcome(e *entry, lane int, o outcome) {
	s.outcomes[lane] = lastOutcome{o, e.number, s.m.now}
	s.addWrite(e, outcomeKey(lane), 0, &o)
}

// resolveOutcome reports whether an evaluation from first to last was executed. If none was, it records
// that none of them may execute later. It mirrors outcomes.resolveOutcome.
func (s *shard) resolveOutcome(p *proc, epoch uint64, lane, first, last int) (*reply, error) {
	if err := s.checkLeaderAndEpoch(epoch); err != nil {
		return nil, err
	}
	switch o := s.outcomes[lane]; {
	case o.seq > last:
		return nil, errSettled
	case o.seq >= first && !o.aborted:
		return &reply{commit: o.commit, id: o.id}, p.waitFor(s.whenApplied(o.entry), true)
	case o.seq == last:
		return &reply{aborted: true}, p.waitFor(s.whenApplied(o.entry), true)
	}
	if s.m.broken == SettleNotRecorded {
		return &reply{aborted: true}, s.r.confirmLeadership(p)
	}
	e := s.openEntry()
	s.setOutcome(e, lane, outcome{seq: last, aborted: true})
	s.m.maybeDisconnectFollower(s.r.g)
	cmd := &signal{}
	s.submit(e, cmd)
	if s.m.broken == SettleUnconfirmed {
		return &reply{aborted: true}, nil
	}
	return &reply{aborted: true}, p.waitFor(cmd, true)
}

// resolveOutcome asks one shard to resolve the unknown outcome of a statement. It mirrors
// Coordinator.ResolveOutcomeAt.
func (g *gateway) resolveOutcome(p *proc, id int, k key, last int) (*reply, error) {
	rep, err := g.m.sendUntilKnown(p, id, func(q *proc, s *shard, epoch uint64) (*reply, error) {
		return s.resolveOutcome(q, epoch, k.lane, k.firstSeq(), last)
	})
	if err != nil {
		return nil, errUnknown
	}
	return rep, nil
}

// resolveOnAllShards asks all shards for the outcome of the evaluations before k. It returns nil if none of
// them was executed. It mirrors Coordinator.ResolveOutcome.
func (g *gateway) resolveOnAllShards(p *proc, k key) (found *reply, err error) {
	var ids []int
	for id := range shardCount {
		ids = append(ids, id)
	}
	if g.m.broken == SettlesOneShard {
		ids = ids[:1]
	}
	runConcurrently(p, g.host, ids, func(q *proc, id int) {
		rep, e := g.resolveOutcome(q, id, k, k.seq-1)
		switch {
		case e != nil:
			err = e
		case !rep.aborted:
			found = rep
		}
	})
	if found != nil {
		return found, nil
	}
	return nil, err
}

// autocommit executes a write in autocommit mode, as one request if it touches a single shard and as an
// implicit transaction otherwise. k is the client's idempotency key, if any.
func (g *gateway) autocommit(p *proc, keys []string, expect, request int, k key) (*reply, *gtxn, error) {
	m := g.m
	t := g.begin(readCommitted)
	if k.isRetry() {
		if rep, err := g.resolveOnAllShards(p, k); rep != nil || err != nil {
			return rep, t, err
		}
	}
	shards := map[int]bool{}
	for _, k := range keys {
		shards[m.shardOf(k)] = true
	}
	if len(shards) == 1 {
		return g.writeOneShard(p, t, keys, expect, request, k)
	}
	m.history.recordEvaluation(request, t.id)
	st := stmt{expect: expect, claim: keys[len(keys)-1]}
	if m.chance(500) { // send the Prepare with the statement, as Stmt.commitBundles does
		first := st
		first.bundle = true
		if _, err := t.write(p, keys, first, true); err == nil {
			rep, err := t.commit(p, k)
			return rep, t, err
		}
		t.abort(p, t.closeTxn(), false)
		id := t.id
		if t = g.begin(readCommitted); m.broken == BundleKeepsID {
			t.id = id
		} else {
			m.history.recordEvaluation(request, t.id)
		}
	}
	found, err := t.write(p, keys, st, true)
	if err != nil {
		t.rollback()
		if !errors.Is(err, errCheck) {
			err = errAborted
		}
		// The client learns nothing about the statement's other keys.
		return &reply{found: map[string][]int{st.claim: found[st.claim]}}, t, err
	}
	rep, err := t.commit(p, k)
	return rep, t, err
}

// writeOneShard executes an autocommit write on a single shard. It mirrors Stmt.writeSingleShard.
func (g *gateway) writeOneShard(p *proc, t *gtxn, keys []string, expect, request int, k key) (*reply, *gtxn, error) {
	m := g.m
	if k.seq == 0 {
		k = g.takeKey()
		defer func() { g.lanes = append(g.lanes, k) }()
	}
	at := m.shardOf(keys[0])
	for {
		m.history.recordEvaluation(request, t.id)
		st := stmt{id: t.id, keys: keys, expect: expect, claim: keys[len(keys)-1], key: k}
		rep, err := m.sendWithRetry(p, at, false, func(q *proc, s *shard, epoch uint64) (*reply, error) {
			st := st
			st.epoch = epoch
			return s.autocommit(q, &st)
		})
		if err != errUnknown && err != errDeadline {
			return rep, t, err
		}
		if m.broken != ResentUnsettled {
			if rep, err = g.resolveOutcome(p, at, k, k.seq); err != nil || !rep.aborted {
				return rep, t, err
			}
		}
		if m.now >= p.deadline || !m.calm && m.chance(m.mix.hasty) { // the deadline may pass at just this moment
			return nil, t, errAborted
		}
		k = k.nextEvaluation()
		t = g.begin(readCommitted)
	}
}
