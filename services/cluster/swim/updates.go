package swim

import (
	"math"
	"math/bits"
	"slices"
	"time"

	"nodedb.internal/services/rpc/wire"
)

// applyUpdate applies an update from another member. The argument all is true if the update is part of a
// full sync.
func (c *Core) applyUpdate(now time.Duration, from string, u *wire.SwimUpdate, all bool) {
	name := u.Contact.Member
	if name == c.self.Member {
		c.aboutSelf(u)
		return
	}
	m := c.findMember(name)
	if m == nil {
		// Other updates may carry only a name, which is not enough to add a member.
		if (u.State == Alive || all) && len(c.members) < c.cfg.MaxMembers {
			m = c.addMember(member{contact: u.Contact})
			c.setState(now, m, u, u.By)
		}
		return
	}
	by := u.By
	said := *u
	if said.State == Dead && all && isLive(m.state) {
		said.State, by = Suspect, from // the member may be alive on this side of a partition
		said.By = from
	}
	switch compareUpdate(m.state, m.inc, said.State, said.Incarnation) {
	case take:
		c.setState(now, m, &said, by)
		if said.State == Alive && from == name {
			c.syncWithReturned(now, name)
		}
	case confirm:
		c.recordConfirmation(now, m, by)
	}
}

// aboutSelf handles an update about this member. It refutes suspicions and supersedes updates from
// an earlier boot.
func (c *Core) aboutSelf(u *wire.SwimUpdate) {
	order := u.Incarnation.Compare(c.inc)
	if c.left || order < 0 || order == 0 && u.State == Alive && *u.Contact == *c.self {
		return
	}
	above := u.Incarnation
	switch u.State {
	case Suspect, Dead:
		c.adjustHealth(1)
	case Left: // leaving is final for that epoch
		above.Counter = wire.MaxIncarnation
	}
	c.announceAlive(above)
}

// announceAlive gossips that this member is alive, with the next incarnation after above. The maximum
// incarnation has no successor. Only an authenticated member that misbehaves could claim it for
// another member.
func (c *Core) announceAlive(above wire.Incarnation) {
	switch {
	case above.Counter < wire.MaxIncarnation:
		above.Counter++
	case above.Epoch < wire.MaxIncarnation:
		above = wire.Incarnation{Epoch: above.Epoch + 1}
	}
	c.inc = above
	c.queue.put(c.selfUpdate(Alive))
}

// selfUpdate returns an update about this member.
func (c *Core) selfUpdate(s State) wire.SwimUpdate {
	return wire.SwimUpdate{Contact: c.self, State: s, Incarnation: c.inc}
}

// setState records an update as the member's state and gossips it.
func (c *Core) setState(now time.Duration, m *member, u *wire.SwimUpdate, by string) {
	old := m.state
	switch {
	case isLive(u.State) && !isLive(old):
		c.living++
	case !isLive(u.State) && isLive(old):
		c.living--
	}
	changed := old != u.State
	if u.State == Alive && *m.contact != *u.Contact {
		m.contact, changed = u.Contact, true
	}
	if by == "" {
		by = u.Contact.Member
	}
	m.state, m.inc = u.State, u.Incarnation
	confirmations := 0
	switch u.State {
	case Alive:
		m.trouble = nil
	case Suspect:
		m.trouble = &trouble{since: now, by: []string{by}}
		c.startSuspicion(m)
	default:
		if m.trouble != nil && by == c.self.Member {
			confirmations = len(m.trouble.by) - 1
		}
		m.trouble = &trouble{since: now, by: []string{by}, agreed: confirmations}
		if u.State == Dead {
			c.markLost(now, m.contact.Member)
		}
	}
	if changed {
		c.out.Events = append(c.out.Events, Event{
			Contact: m.contact, Incarnation: m.inc, From: old, To: m.state, By: by, Confirmations: confirmations,
		})
	}
	c.queue.put(*u)
}

// suspicion is a pending timeout for a suspect. It is obsolete once the member's trouble has been
// replaced.
type suspicion struct {
	name    string
	trouble *trouble
}

// suspectAfterProbe suspects a member because this member's own probe failed.
func (c *Core) suspectAfterProbe(now time.Duration, name string) {
	m := c.findMember(name)
	if m == nil {
		return
	}
	u := wire.SwimUpdate{Contact: &wire.SwimContact{Member: name}, State: Suspect, Incarnation: m.inc, By: c.self.Member}
	switch compareUpdate(m.state, m.inc, Suspect, m.inc) {
	case take:
		c.setState(now, m, &u, c.self.Member)
	case confirm:
		c.recordConfirmation(now, m, c.self.Member)
	}
}

// startSuspicion starts a member's suspicion timeout.
func (c *Core) startSuspicion(m *member) {
	t, n := m.trouble, float64(c.liveCount())
	t.least = time.Duration(float64(c.cfg.SuspicionMult) * max(1, math.Log10(n)) * float64(c.cfg.Interval))
	t.most = t.least
	if c.cfg.Rules.LHASuspicion {
		t.most = t.least * time.Duration(c.cfg.SuspicionMaxMult)
		t.wanted = max(c.cfg.SuspicionMult-2, 0)
		if c.liveCount()-2 < t.wanted {
			t.wanted = 0
		}
	}
	c.suspects = append(c.suspects, suspicion{m.contact.Member, t})
	c.nextDead = min(c.nextDead, c.suspicionDeadline(t))
}

// suspicionDeadline returns the time at which a suspect will be declared dead, given the confirmations so
// far.
func (c *Core) suspicionDeadline(t *trouble) time.Duration {
	d := t.least
	switch {
	case t.wanted > 0:
		d = suspicionTimeout(t.least, t.most, len(t.by)-1, t.wanted)
	case c.health > 0:
		d = t.most // no member can confirm, and this member is unhealthy
	}
	if c.cfg.Rules.Patience && c.health > 0 && 2*c.health >= c.cfg.MaxHealth {
		d = t.most
	}
	return t.since + d
}

// suspicionTimeout returns Lifeguard's suspicion timeout after c of k confirmations.
func suspicionTimeout(least, most time.Duration, c, k int) time.Duration {
	return max(least, most-time.Duration(float64(most-least)*math.Log(float64(c+1))/math.Log(float64(k+1))))
}

// recordConfirmation records another member's confirmation of a suspicion, and gossips it as long as it
// shortens the timeout.
func (c *Core) recordConfirmation(now time.Duration, m *member, by string) {
	t := m.trouble
	if by == "" || len(t.by) > t.wanted || slices.Contains(t.by, by) {
		return
	}
	t.by = append(t.by, by)
	c.nextDead = min(c.nextDead, max(now, c.suspicionDeadline(t)))
	u := verdictOn(m)
	u.By = by
	c.queue.put(u)
}

// tickSuspects declares suspects dead once their timeout has expired.
func (c *Core) tickSuspects(now time.Duration) {
	c.nextDead = never
	waiting := c.suspects
	c.suspects = c.suspects[:0]
	for _, s := range waiting {
		m := c.findMember(s.name)
		if m == nil || m.trouble != s.trouble {
			continue
		}
		if t := c.suspicionDeadline(s.trouble); now < t {
			c.nextDead = min(c.nextDead, t)
			c.suspects = append(c.suspects, s)
			continue
		}
		c.setState(now, m, &wire.SwimUpdate{
			Contact: &wire.SwimContact{Member: s.name}, State: Dead, Incarnation: m.inc, By: c.self.Member,
		}, c.self.Member)
	}
}

// sendGossip sends pending updates to a few random members.
func (c *Core) sendGossip(now time.Duration) {
	c.nextGossip = now + c.cfg.GossipInterval
	var to [16]string
	for _, name := range c.pickMembers(to[:0], c.cfg.GossipFanout, func(m *member) bool {
		return isLive(m.state) || m.state == Dead && now-m.trouble.since < c.cfg.DeadGossip
	}) {
		if c.queue.len() == 0 {
			return
		}
		c.send(name, &wire.SwimMessage{Kind: wire.SwimGossip})
	}
}

// startSync starts a full exchange of member lists with a random member.
func (c *Core) startSync(now time.Duration) {
	every := c.cfg.SyncInterval
	if n := c.liveCount(); n > 32 {
		every *= time.Duration(bits.Len(uint(n-1)) - 4) // ceil(log2 n - 5) + 1
	}
	c.nextSync = now + every
	c.forgetDeparted(now)
	if c.left {
		return
	}
	var to [1]string
	for _, name := range c.pickMembers(to[:0], 1, func(m *member) bool { return m.state == Alive }) {
		c.out.Send = append(c.out.Send, Send{name, c.fullStateMessage(wire.SwimSync)})
	}
}

// fullStateMessage returns a message with the full member list.
func (c *Core) fullStateMessage(kind wire.SwimKind) *wire.SwimMessage {
	m := &wire.SwimMessage{Kind: kind, Updates: make([]wire.SwimUpdate, 0, len(c.members)+1)}
	state := Alive
	if c.left {
		state = Left
	}
	m.Updates = append(m.Updates, c.selfUpdate(state))
	for i := range c.members {
		o := &c.members[i]
		u := wire.SwimUpdate{Contact: o.contact, State: o.state, Incarnation: o.inc}
		if o.trouble != nil && o.state != Left {
			u.By = o.trouble.by[0]
		}
		m.Updates = append(m.Updates, u)
	}
	return m
}
