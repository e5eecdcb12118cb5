package raftnet

import (
	"maps"
	"slices"
	"sync"
	"time"

	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/rpc/wire"
)

// These timeouts control failover, which works as follows.
//
// Each process reports to the others the groups for which it has no leader, because the leader is
// unknown or its process is unresponsive. An election starts when a majority of a group's voters
// report that, and raft has not heard from the leader for contactSilence either. The follower with
// the longest log campaigns first, the next one stepRank later, and so on until there is a leader.
// The target of a leadership transfer also gets contactSilence before others campaign.
//
// A partitioned minority cannot start an election. A partitioned leader still considers itself the
// leader for a while, so nothing relies on that belief: writes need a quorum, and reads need a
// confirmation round.
const (
	beatSilence    = 500 * time.Millisecond  // until an unresponsive process counts as failed
	contactSilence = 650 * time.Millisecond  // without leader contact until a campaign
	cutOff         = 1500 * time.Millisecond // without a majority until a leader steps down
	stepRank       = 300 * time.Millisecond  // between successive candidates
	electionLasts  = time.Second             // until a vote counts as split; doubles each time
	reportEvery    = 250 * time.Millisecond  // applies only while there is something to report
	reportLasts    = time.Second             // until a report expires unless it is repeated
	tickIdle       = 500 * time.Millisecond  // tick interval while all groups have leaders
	tickBusy       = 20 * time.Millisecond
	// ownPause is the tick delay above which this process assumes that it was paused itself and may
	// have missed messages.
	ownPause = 300 * time.Millisecond
)

// PeerEvent reports that a process has become unresponsive or is responding again. It comes from the
// component that exchanges heartbeats with all processes.
type PeerEvent struct {
	Node         string
	Unresponsive bool
	// Since is the time of the last heartbeat, if Unresponsive is set.
	Since time.Time
}

// Observe records a PeerEvent. It does not block.
func (n *Network) Observe(b PeerEvent) {
	d := n.detector
	d.mu.Lock()
	if b.Unresponsive {
		d.silent[b.Node] = b.Since
	} else {
		delete(d.silent, b.Node)
	}
	n.cfg.Metrics.silent.Set(float64(len(d.silent)))
	d.mu.Unlock()
	d.triggerTick()
}

// logPosition is the position of the last entry of a log.
type logPosition struct{ index, term uint64 }

func (p logPosition) less(q logPosition) bool {
	return p.term < q.term || p.term == q.term && p.index < q.index
}

// report is a peer's latest list of groups without a leader.
type report struct {
	at     time.Time
	groups map[uint64]logPosition
}

// listsGroup reports whether the report is still current and lists the group as leaderless.
func (r report) listsGroup(group uint64, now time.Time) bool {
	_, ok := r.groups[group]
	return ok && now.Sub(r.at) <= reportLasts
}

// detector finds groups without a leader.
type detector struct {
	net  *Network
	wake chan struct{}
	once sync.Once

	mu      sync.Mutex
	silent  map[string]time.Time // guarded by mu; last heartbeat of each unresponsive peer
	reports map[string]report    // guarded by mu

	// Only run uses the fields below.
	due     time.Time // latest expected time of the next tick
	resumed time.Time // when this process resumed after a pause
	orphans map[uint64]*orphan
	told    map[string]time.Time // peers that were sent a non-empty report
	changed bool                 // orphans has changed since the last report
}

// orphan is a local group that has no known live leader.
type orphan struct {
	at logPosition
	// since is the time at which a responsive leader became unknown or reported that it is not the
	// leader, which indicates an election or a leadership transfer. It is zero if the leader became
	// unresponsive. It is needed because a former leader has had no leader contact for its whole
	// term, and that must not count as a timeout.
	since time.Time
	due   time.Time // when to campaign; zero until a majority agrees
	stood time.Time // time of the last campaign
	split int       // number of elections without a winner
	peer  []string  // the other voters
}

func newDetector(n *Network) *detector {
	return &detector{
		net: n, wake: make(chan struct{}, 1), silent: map[string]time.Time{}, reports: map[string]report{},
		orphans: map[uint64]*orphan{}, told: map[string]time.Time{},
	}
}

// start starts the detector when the first group is attached.
func (d *detector) start() {
	d.once.Do(func() { d.net.spawn(d.run) })
	d.triggerTick()
}

// triggerTick triggers an immediate tick.
func (d *detector) triggerTick() {
	select {
	case d.wake <- struct{}{}:
	default:
	}
}

// receiveReport records a peer's report.
func (d *detector) receiveReport(peer string, body []byte) ([]byte, error) {
	m, err := wire.DecodeRaftOrphans(body)
	if err != nil {
		return nil, err
	}
	r := report{at: time.Now(), groups: make(map[uint64]logPosition, len(m.Groups))}
	for _, g := range m.Groups {
		r.groups[g.Group] = logPosition{g.LastIndex, g.LastTerm}
	}
	d.mu.Lock()
	d.reports[peer] = r
	d.mu.Unlock()
	d.triggerTick()
	return wire.AppendEmpty(nil), nil
}

func (d *detector) run() {
	timer := time.NewTimer(0)
	defer timer.Stop()
	d.due = time.Now()
	for {
		select {
		case <-timer.C:
		case <-d.wake:
		case <-d.net.ctx.Done():
			return
		}
		d.tick(time.Now())
		pause := tickBusy
		if len(d.orphans) == 0 && len(d.told) == 0 {
			pause = clock.Until(tickIdle)
		}
		timer.Reset(pause)
		d.due = time.Now().Add(pause)
	}
}

func (d *detector) tick(now time.Time) {
	if now.Sub(d.due) > ownPause {
		d.resumed = now
	}
	d.mu.Lock()
	silent, reports := maps.Clone(d.silent), maps.Clone(d.reports)
	d.mu.Unlock()
	here := map[uint64]bool{}
	for _, t := range d.net.allGroups() {
		here[t.id] = true
		d.checkGroup(t, now, silent, reports)
	}
	for id := range d.orphans {
		if !here[id] {
			delete(d.orphans, id)
			d.changed = true
		}
	}
	d.reportLeaderless(now, silent)
}

// checkGroup checks one group, and campaigns or steps down if necessary.
func (d *detector) checkGroup(t *Transport, now time.Time, silent map[string]time.Time, reports map[string]report) {
	m := t.Member()
	if m != nil && m.Leader() == d.net.cfg.Node && d.lostQuorum(m, now, silent) {
		t.stepDown()
		return
	}
	if m != nil && m.IsLeader() {
		d.contactLostFollowers(t, m, now, reports)
	}
	if m == nil || !d.isLeaderless(t.id, m, now, silent, reports) {
		if d.orphans[t.id] != nil {
			delete(d.orphans, t.id)
			d.changed = true
		}
		return
	}
	o := d.orphans[t.id]
	if o == nil {
		o = &orphan{}
		if _, gone := silent[m.Leader()]; !gone {
			o.since = now
		}
		d.orphans[t.id] = o
		d.changed = true
	}
	voters := m.Voters()
	var at logPosition
	at.index, at.term = m.Last()
	d.changed = d.changed || at != o.at
	o.at, o.peer = at, o.peer[:0]
	agree, ahead := 1, 0
	for _, v := range voters {
		if v == d.net.cfg.Node {
			continue
		}
		o.peer = append(o.peer, v)
		r := reports[v]
		if !r.listsGroup(t.id, now) {
			continue
		}
		p := r.groups[t.id]
		agree++
		if at.less(p) || at == p && v < d.net.cfg.Node {
			ahead++
		}
	}
	contact := laterTime(laterTime(m.LastContact(), d.resumed), laterTime(o.since, time.Unix(0, t.since.Load())))
	switch {
	case agree <= len(voters)/2 || !slices.Contains(voters, d.net.cfg.Node):
		o.due = time.Time{}
		return
	case now.Sub(contact) < contactSilence:
		return
	case o.due.IsZero():
		o.due = now.Add(time.Duration(ahead) * stepRank)
	}
	if now.Before(o.due) {
		return
	}
	o.due = now.Add(time.Duration(agree) * stepRank)
	switch {
	case m.Following():
		o.stood = now
		d.net.cfg.Metrics.injected.Inc()
		d.net.cfg.Logger.Info("starting an election because the leader is unresponsive", "group", t.id, "leader", m.Leader())
		t.Campaign()
	case o.stood.IsZero():
		o.stood = now
	case now.Sub(o.stood) >= electionLasts<<o.split:
		// Several members campaigned at once and split the vote. They retry one after another,
		// without waiting for raft's timeouts.
		o.stood, o.due = now, now.Add(time.Duration(ahead)*stepRank)
		o.split = min(o.split+1, 4)
		t.stepDown()
	}
}

// contactLostFollowers makes a leader contact followers that report having no leader, such as those that have just
// restarted.
func (d *detector) contactLostFollowers(t *Transport, m Member, now time.Time, reports map[string]report) {
	for v, r := range reports {
		if !r.listsGroup(t.id, now) || !m.Has(v) {
			continue
		}
		t.Announce()
		if last, _ := m.Last(); r.groups[t.id].index < last && now.Sub(t.resent) > reportLasts {
			t.resent = now
			d.net.spawn(m.Resend)
		}
	}
}

// isUnresponsive reports whether a process is unresponsive.
func (d *detector) isUnresponsive(peer string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, silent := d.silent[peer]
	return silent
}

// lostQuorum reports whether a leader has been out of contact with a majority for cutOff.
func (d *detector) lostQuorum(m Member, now time.Time, silent map[string]time.Time) bool {
	if len(silent) == 0 {
		return false
	}
	voters := m.Voters()
	heard := len(voters)
	for _, v := range voters {
		if since, ok := silent[v]; ok && now.Sub(laterTime(since, d.resumed)) >= cutOff {
			heard--
		}
	}
	return heard <= len(voters)/2
}

// isLeaderless reports whether a member has no responsive leader, or its leader has reported that it
// is not the leader. Learners are included, because a learner may have been promoted without
// knowing it, and the others then need its report for a majority.
func (d *detector) isLeaderless(group uint64, m Member, now time.Time, silent map[string]time.Time, reports map[string]report) bool {
	if len(m.Voters()) < 2 {
		return false
	}
	leader := m.Leader()
	switch leader {
	case "":
		return true
	case d.net.cfg.Node:
		return false
	}
	since, ok := silent[leader]
	r := reports[leader]
	// Ignore a delayed report from before the leader's election. Such a report shows a log without
	// an entry of the current term.
	denies := r.listsGroup(group, now) && r.at.After(m.LastContact()) && r.groups[group].term >= m.CurrentTerm()
	return denies || ok && now.Sub(laterTime(since, d.resumed)) >= beatSilence
}

func laterTime(a, b time.Time) time.Time {
	if a.Before(b) {
		return b
	}
	return a
}

// reportLeaderless sends the leaderless groups to the other voters whenever the list changes, and repeats it
// periodically. A peer gets an empty report when there is nothing left to report.
func (d *detector) reportLeaderless(now time.Time, silent map[string]time.Time) {
	groups := map[string][]wire.RaftOrphan{}
	for id, o := range d.orphans {
		for _, p := range o.peer {
			if _, gone := silent[p]; !gone {
				groups[p] = append(groups[p], wire.RaftOrphan{Group: id, LastIndex: o.at.index, LastTerm: o.at.term})
			}
		}
	}
	for p := range d.told {
		if groups[p] == nil {
			delete(d.told, p)
			d.sendReport(p, nil)
		}
	}
	for p, os := range groups {
		if d.changed || now.Sub(d.told[p]) >= reportEvery {
			d.told[p] = now
			d.sendReport(p, os[:min(len(os), wire.MaxRaftGroups)])
		}
	}
	d.changed = false
}

func (d *detector) sendReport(peer string, os []wire.RaftOrphan) {
	body := (&wire.RaftOrphans{Groups: os}).Append(nil)
	d.net.spawn(func() {
		// Ignore the error, because reports are repeated.
		_, _ = d.net.call(d.net.ctx, reportTimeout, peer, wire.RaftReport, body)
	})
}
