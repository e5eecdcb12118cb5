package model

import "slices"

// read returns the values of keys at ts, or the newest values if ts is 0. The writes of transaction
// id on this shard take precedence. It mirrors reads.read.
func (s *shard) read(p *proc, epoch, ts uint64, keys []string, id, statement int) (map[string][]int, error) {
	if ts != 0 && s.m.broken != ReadsTheFuture {
		if err := s.checkIssued(p, ts); err != nil {
			return nil, err
		}
	}
	var own map[string][]int
	if id != 0 {
		if err := s.checkLeaderAndEpoch(epoch); err != nil {
			return nil, err
		}
		tx := s.txns[id]
		if tx == nil || tx.statements < statement {
			return nil, errNotWhole
		}
		tx.renewed = s.m.now
		own = s.ownAll(tx)
		if s.m.broken != OwnReadOverPending {
			if err := p.waitFor(s.whenApplied(tx.dep), false); err != nil {
				return nil, err
			}
		}
	}
	confirmed := false
	for {
		if !confirmed && s.m.broken != ReadUnconfirmed {
			if err := s.r.confirmLeadership(p); err != nil {
				return nil, err
			}
		}
		confirmed = true
		view, asked, wait, err := s.pinView(p, epoch, ts, keys, own)
		switch {
		case err != nil:
			return nil, err
		case wait != nil:
			if err := p.waitFor(wait, false); err != nil {
				return nil, err
			}
		case len(asked) == 0:
			return view, nil
		case ts != 0:
			if _, err := s.fetchOutcomes(p, asked, true); err != nil {
				return nil, err
			}
		default:
			latest, err := s.fetchOutcomes(p, asked, false)
			if err != nil {
				return nil, err
			}
			if latest == 0 {
				return view, nil
			}
			if s.m.broken == NewestMixes {
				// Overlay the intents that turned out to be committed on the earlier view.
				for _, pr := range asked {
					for _, w := range pr.writes {
						if _, mine := own[w.key]; pr.commit != 0 && w.val != nil && !mine && view[w.key] != nil {
							view[w.key] = w.val
						}
					}
				}
				return view, nil
			}
			ts = max(latest, s.maxRead)
			confirmed = false // the newer timestamp needs a new confirmation
		}
	}
}

// pinView tries to build a read's view. It also returns the prepared transactions to ask about, or an
// entry to wait for. It mirrors reads.pin.
func (s *shard) pinView(p *proc, epoch, ts uint64, keys []string, own map[string][]int) (view map[string][]int, asked []*prepared, wait *signal, err error) {
	if err := s.checkLeaderAndEpoch(epoch); err != nil {
		return nil, nil, nil, err
	}
	at := ts
	if ts == 0 {
		at = 1 << 63
	} else {
		if ts < s.horizon && s.m.broken != ReadsBelowHorizon {
			return nil, nil, nil, errTooOld
		}
		if s.m.broken != ReadLeavesNoTrace && s.m.broken != LooksBeforeMaxRead {
			s.maxRead = max(s.maxRead, ts)
		}
		if c := s.inFlightBelow(ts); c != nil && s.m.broken != InFlightIgnored {
			return nil, nil, c, nil
		}
		if s.m.broken == LooksBeforeMaxRead {
			p.sleep(s.m.randomBetween(0, 2*ms))
			if err := s.checkLeaderAndEpoch(epoch); err != nil {
				return nil, nil, nil, err
			}
			s.maxRead = max(s.maxRead, ts)
		}
	}
	committed, asked, ending := s.examineIntents(ts, keys)
	if ending != 0 {
		if c := s.whenApplied(ending); c != nil {
			return nil, nil, c, nil
		}
	}
	if ts != 0 && len(asked) > 0 {
		return nil, asked, nil, nil
	}
	if ts != 0 {
		h := &s.m.history
		h.servedAt[s.r.g.id] = max(h.servedAt[s.r.g.id], ts)
	}
	view = map[string][]int{}
	for _, key := range keys {
		v := s.r.st.get(key, at)
		if s.m.broken != CommittedAreaMissed {
			v = s.overAreas(v, key, at)
		}
		if s.m.broken == EarlySeen {
			v = s.earlySeen(v, key)
		}
		if c, ok := committed[key]; ok && c.ts > v.ts {
			v = c
		}
		if val, ok := own[key]; ok {
			v.val = val
		}
		view[key] = v.val
	}
	return view, asked, nil, nil
}

// inFlightBelow returns a signal for the last unapplied entry that writes at or below ts, or nil.
// It mirrors proposer.inFlightBelow.
func (s *shard) inFlightBelow(ts uint64) *signal {
	number := uint64(0)
	for _, es := range [2][]*entry{s.flying, s.queue} {
		for _, e := range es {
			if e.minTS != 0 && e.minTS <= ts {
				number = e.number
			}
		}
	}
	return s.whenApplied(number)
}

// examineIntents examines the intents on keys. It returns the versions known to be committed, the
// transactions whose outcome is needed, and the entry to wait for. It mirrors reads.captured.
func (s *shard) examineIntents(ts uint64, keys []string) (committed map[string]version, ask []*prepared, ending uint64) {
	if ts == 0 && s.m.broken == NewestOverlooksIntents {
		return nil, nil, 0
	}
	for _, a := range s.committed {
		if ts == 0 || ts >= a.commit {
			ending = max(ending, a.entry)
		}
	}
	for _, pr := range s.preparedInOrder() {
		if a := pr.tx.area; a != nil && (ts == 0 || ts >= pr.minCommit) && slices.ContainsFunc(keys, func(key string) bool {
			_, wrote := s.ownWrite(pr.tx, key)
			return wrote
		}) {
			ask = append(ask, pr)
			continue
		}
		if ts != 0 && ts < pr.minCommit {
			continue
		}
		for _, w := range pr.writes {
			if w.val == nil || !contains(keys, w.key) {
				continue
			}
			if pr.ending != 0 {
				if s.m.broken != DecidedIntentOverlooked {
					ending = max(ending, pr.ending)
				}
				break
			}
			if ts == 0 || !pr.known {
				if ts == 0 || s.m.broken != IntentNotAsked {
					ask = append(ask, pr)
				}
				break
			}
			if pr.commit != 0 && pr.commit <= ts {
				if committed == nil {
					committed = map[string]version{}
				}
				committed[w.key] = version{pr.commit, w.val}
			}
		}
	}
	return committed, ask, ending
}

// fetchOutcomes looks up the outcomes of prepared transactions in parallel and returns the latest commit
// timestamp. It mirrors preparedTxns.fetchOutcomes.
func (s *shard) fetchOutcomes(p *proc, ps []*prepared, wait bool) (latest uint64, err error) {
	done := make([]*signal, len(ps))
	for i, pr := range ps {
		f := &signal{}
		done[i] = f
		s.m.spawn(s.r.host, p.deadline, func(q *proc) {
			commit, err := s.fetchOutcome(q, pr, wait)
			if err == nil {
				pr.commit = max(pr.commit, commit)
			}
			f.fire(commit, err)
		})
	}
	for _, f := range done {
		v, e := p.await(f)
		if e != nil {
			err = e
			continue
		}
		latest = max(latest, v.(uint64))
	}
	return latest, err
}

// checkIssued rejects a read timestamp that the oracle has not issued yet. It mirrors
// reads.checkIssued.
func (s *shard) checkIssued(p *proc, ts uint64) error {
	if ts < s.issued+s.m.step {
		return nil
	}
	fresh, err := s.fetchTimestamp(p)
	if err != nil {
		return err
	}
	s.issued = max(s.issued, fresh)
	if ts > fresh {
		return errFuture
	}
	return nil
}

func contains(keys []string, key string) bool {
	for _, k := range keys {
		if k == key {
			return true
		}
	}
	return false
}
