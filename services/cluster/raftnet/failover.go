package raftnet

import (
	"maps"
	"slices"
	"sync"
	"time"

	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/rpc/wire"
)

// Failover. A process reports to the others the groups for which it hears nobody
// who leads: the leader is unknown, or its process is silent. Where a majority of
// a group's voters reports it, and raft itself has not heard the leader for
// contactSilence either, the follower with the longest log stands for election,
// the next one stepRank later, and so on in turn until somebody leads. Who is
// handed the lead has that long, too, before others stand. A minority
// that is cut off changes nothing; a leader that lost its followers' ears to a
// cut believes in itself for a while, which is why nothing trusts that belief:
// writes need a quorum, and reads a round of confirmation.
const (
	beatSilence    = 500 * time.Millisecond  // of a process, until it counts as gone
	contactSilence = 650 * time.Millisecond  // of a leader, until somebody stands
	cutOff         = 1500 * time.Millisecond // of a majority, until a leader gives up
	stepRank       = 300 * time.Millisecond  // between those who may stand
	electionLasts  = time.Second             // until votes count as split; twice as long each time
	reportEvery    = 250 * time.Millisecond  // while there is something to report
	reportLasts    = time.Second             // without being repeated
	tickIdle       = 500 * time.Millisecond  // where nothing happens
	tickBusy       = 20 * time.Millisecond
	// ownPause is how late a tick is after which it is this process that was away, and
	// others may have spoken meanwhile.
	ownPause = 300 * time.Millisecond
)

// Beat tells that a process fell silent, or is heard again. It comes from
// whoever exchanges beats with all processes.
type Beat struct {
	Node   string
	Silent bool
	// Since is when it was heard last, if it is silent.
	Since time.Time
}

// Observe takes a Beat. It does not block.
func (n *Network) Observe(b Beat) {
	d := n.detector
	d.mu.Lock()
	if b.Silent {
		d.silent[b.Node] = b.Since
	} else {
		delete(d.silent, b.Node)
	}
	n.cfg.Metrics.silent.Set(float64(len(d.silent)))
	d.mu.Unlock()
	d.look()
}

// place is where a log ends.
type place struct{ index, term uint64 }

func (p place) less(q place) bool { return p.term < q.term || p.term == q.term && p.index < q.index }

// report is what a process told last.
type report struct {
	at     time.Time
	groups map[uint64]place
}

// has tells whether a group hears no leader at the process, as it said lately.
func (r report) has(group uint64, now time.Time) bool {
	_, ok := r.groups[group]
	return ok && now.Sub(r.at) <= reportLasts
}

// detector finds groups without a leader.
type detector struct {
	net  *Network
	wake chan struct{}
	once sync.Once

	mu      sync.Mutex
	silent  map[string]time.Time // guarded by mu: last heard
	reports map[string]report    // guarded by mu

	// Owned by run.
	due     time.Time // when there is a tick at the latest
	resumed time.Time // when this process was back from a pause
	orphans map[uint64]*orphan
	told    map[string]time.Time // peers that were sent a report that says something
	changed bool                 // since the last report
}

// orphan is a group of ours that has no leader as far as we hear.
type orphan struct {
	at place
	// since is when its leader, which was not silent, became unknown, or said that it does
	// not lead: somebody stands for election, or was handed the lead. Zero: the leader fell
	// silent. Who was the leader itself has heard none for as long as it led: that is no
	// silence.
	since time.Time
	due   time.Time // when we stand; zero while no majority agrees
	stood time.Time // when we did last
	split int       // elections that nobody has won
	peer  []string  // the other voters
}

func newDetector(n *Network) *detector {
	return &detector{
		net: n, wake: make(chan struct{}, 1), silent: map[string]time.Time{}, reports: map[string]report{},
		orphans: map[uint64]*orphan{}, told: map[string]time.Time{},
	}
}

// start runs the detector; once there is a group.
func (d *detector) start() {
	d.once.Do(func() { d.net.spawn(d.run) })
	d.look()
}

// look has things looked at now.
func (d *detector) look() {
	select {
	case d.wake <- struct{}{}:
	default:
	}
}

// receive takes a peer's report.
func (d *detector) receive(peer string, body []byte) ([]byte, error) {
	m, err := wire.DecodeRaftOrphans(body)
	if err != nil {
		return nil, err
	}
	r := report{at: time.Now(), groups: make(map[uint64]place, len(m.Groups))}
	for _, g := range m.Groups {
		r.groups[g.Group] = place{g.LastIndex, g.LastTerm}
	}
	d.mu.Lock()
	d.reports[peer] = r
	d.mu.Unlock()
	d.look()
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
	for _, t := range d.net.all() {
		here[t.id] = true
		d.group(t, now, silent, reports)
	}
	for id := range d.orphans {
		if !here[id] {
			delete(d.orphans, id)
			d.changed = true
		}
	}
	d.report(now, silent)
}

// group looks at one group.
func (d *detector) group(t *Transport, now time.Time, silent map[string]time.Time, reports map[string]report) {
	m := t.Member()
	if m != nil && m.Leader() == d.net.cfg.Node && d.alone(m, now, silent) {
		t.stepDown()
		return
	}
	if m != nil && m.Leads() {
		d.serve(t, m, now, reports)
	}
	if m == nil || !d.abandoned(t.id, m, now, silent, reports) {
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
	var at place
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
		if !r.has(t.id, now) {
			continue
		}
		p := r.groups[t.id]
		agree++
		if at.less(p) || at == p && v < d.net.cfg.Node {
			ahead++
		}
	}
	contact := later(later(m.LastContact(), d.resumed), later(o.since, time.Unix(0, t.since.Load())))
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
		d.net.cfg.Logger.Info("standing for election: the leader is not heard", "group", t.id, "leader", m.Leader())
		t.Campaign()
	case o.stood.IsZero():
		o.stood = now
	case now.Sub(o.stood) >= electionLasts<<o.split:
		// Several stood at once and voted for themselves. They try again in turn, before
		// raft's timers have them do so.
		o.stood, o.due = now, now.Add(time.Duration(ahead)*stepRank)
		o.split = min(o.split+1, 4)
		t.stepDown()
	}
}

// serve has followers that hear no leader, as those that were started anew, hear of one.
func (d *detector) serve(t *Transport, m Member, now time.Time, reports map[string]report) {
	for v, r := range reports {
		if !r.has(t.id, now) || !m.Has(v) {
			continue
		}
		t.Announce()
		if last, _ := m.Last(); r.groups[t.id].index < last && now.Sub(t.resent) > reportLasts {
			t.resent = now
			d.net.spawn(m.Resend)
		}
	}
}

// silences tells whether a process is silent.
func (d *detector) silences(peer string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, silent := d.silent[peer]
	return silent
}

// alone tells whether a leader has not heard a majority for long.
func (d *detector) alone(m Member, now time.Time, silent map[string]time.Time) bool {
	if len(silent) == 0 {
		return false
	}
	voters := m.Voters()
	heard := len(voters)
	for _, v := range voters {
		if since, ok := silent[v]; ok && now.Sub(later(since, d.resumed)) >= cutOff {
			heard--
		}
	}
	return heard <= len(voters)/2
}

// abandoned tells whether a member hears nobody who leads, or its leader says that it does
// not. A learner may have a vote without knowing: others need it for their majority.
func (d *detector) abandoned(group uint64, m Member, now time.Time, silent map[string]time.Time, reports map[string]report) bool {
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
	// What it said before it was elected may come later: its log had no entry of its term.
	denies := r.has(group, now) && r.at.After(m.LastContact()) && r.groups[group].term >= m.CurrentTerm()
	return denies || ok && now.Sub(later(since, d.resumed)) >= beatSilence
}

func later(a, b time.Time) time.Time {
	if a.Before(b) {
		return b
	}
	return a
}

// report tells the other voters what changed, and repeats it while it lasts. A
// process to which there is nothing to tell any more is told that.
func (d *detector) report(now time.Time, silent map[string]time.Time) {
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
			d.send(p, nil)
		}
	}
	for p, os := range groups {
		if d.changed || now.Sub(d.told[p]) >= reportEvery {
			d.told[p] = now
			d.send(p, os[:min(len(os), wire.MaxRaftGroups)])
		}
	}
	d.changed = false
}

func (d *detector) send(peer string, os []wire.RaftOrphan) {
	body := (&wire.RaftOrphans{Groups: os}).Append(nil)
	d.net.spawn(func() {
		// A report that is lost is repeated.
		_, _ = d.net.call(d.net.ctx, reportTimeout, peer, wire.RaftReport, body)
	})
}
