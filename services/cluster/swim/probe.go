package swim

import (
	"slices"
	"time"

	"nodedb.internal/services/rpc/wire"
)

// maxRelays limits the number of pings in flight on behalf of other members.
const maxRelays = 1024

// probe is the state of the probe in the current interval.
type probe struct {
	target   string
	sequence uint64
	ask, end time.Duration // when indirect probes are requested, and when the next probe begins
	asked    bool
	resumed  bool // the timeout was restarted after this member was paused
	done     bool // answered, or there was no member to probe
	helpers  []string
	nacked   []string // helpers that sent Nack
}

func (p *probe) dueAt() time.Duration {
	if p.done || p.asked {
		return p.end
	}
	return p.ask
}

// relay is a ping on behalf of another member.
type relay struct {
	target, asker    string
	sequence, theirs uint64
	nack, end        time.Duration
	nacked           bool
}

func (r *relay) dueAt() time.Duration {
	if r.nacked {
		return r.end
	}
	return r.nack
}

// scaleByHealth scales a duration by the local health score.
func (c *Core) scaleByHealth(d time.Duration) time.Duration { return d * time.Duration(c.health+1) }

func (c *Core) tickProbe(now time.Duration) {
	p := &c.probe
	if !p.done && !p.asked && now >= p.ask && now < p.end {
		p.asked = true
		p.helpers = c.pickMembers(p.helpers[:0], c.cfg.Helpers, func(m *member) bool {
			return m.state == Alive && m.contact.Member != p.target
		})
		for _, h := range p.helpers {
			c.send(h, &wire.SwimMessage{Kind: wire.SwimPingReq, Sequence: p.sequence, Target: p.target})
		}
	}
	if now < p.end {
		return
	}
	if p.target != "" {
		c.stats.Probes++
	}
	if !p.done {
		c.stats.Failed++
		if n := len(p.helpers); c.usesNacks() && n > 0 {
			c.adjustHealth(n - len(p.nacked))
		} else {
			c.adjustHealth(1)
		}
		c.suspectAfterProbe(now, p.target)
	}
	c.startProbe(now)
}

// usesNacks reports whether helpers send Nacks.
func (c *Core) usesNacks() bool { return c.cfg.Rules.LHAProbe }

// adjustHealth adjusts the local health score. Higher is worse.
func (c *Core) adjustHealth(by int) {
	if c.cfg.Rules.LHAProbe {
		c.health = min(max(c.health+by, 0), c.cfg.MaxHealth)
	}
}

func (c *Core) startProbe(now time.Duration) {
	p := &c.probe
	*p = probe{helpers: p.helpers[:0], nacked: p.nacked[:0], end: now + c.scaleByHealth(c.cfg.Interval), done: true}
	if c.left {
		return
	}
	for range len(c.order) {
		if c.at == len(c.order) {
			c.rng.Shuffle(len(c.order), func(i, j int) { c.order[i], c.order[j] = c.order[j], c.order[i] })
			c.at = 0
		}
		m := &c.members[c.order[c.at]]
		c.at++
		if !isLive(m.state) {
			continue
		}
		c.sequence++
		p.target, p.sequence, p.ask, p.done = m.contact.Member, c.sequence, now+c.scaleByHealth(c.cfg.Timeout), false
		c.sendPing(m, p.sequence)
		return
	}
}

// sendPing sends a ping. It tells a dead member that it is considered dead and, with the Buddy rule,
// tells a suspect that it is suspected.
func (c *Core) sendPing(m *member, sequence uint64) {
	msg := &wire.SwimMessage{Kind: wire.SwimPing, Sequence: sequence}
	if m.state == Dead || m.state == Suspect && c.cfg.Rules.Buddy {
		c.send(m.contact.Member, msg, verdictOn(m))
		return
	}
	c.send(m.contact.Member, msg)
}

// verdictOn returns an update with a member's state and name, without the rest of its contact data.
func verdictOn(m *member) wire.SwimUpdate {
	u := wire.SwimUpdate{Contact: &wire.SwimContact{Member: m.contact.Member}, State: m.state, Incarnation: m.inc}
	if m.trouble != nil && len(m.trouble.by) > 0 {
		u.By = m.trouble.by[0]
	}
	return u
}

func (c *Core) receive(now time.Duration, from string, m *wire.SwimMessage) {
	if from == c.self.Member {
		return
	}
	all := m.Kind == wire.SwimSync || m.Kind == wire.SwimSynced
	outdated := false // the sender holds a suspicion that this member has already refuted
	for i := range m.Updates {
		u := &m.Updates[i]
		if u.Contact.Member == c.self.Member && u.State != Alive && u.Incarnation.Compare(c.inc) < 0 {
			outdated = true
		}
		c.applyUpdate(now, from, u, all)
	}
	switch m.Kind {
	case wire.SwimPing:
		if outdated && !c.left {
			c.sendResponse(from, wire.SwimAck, m.Sequence, c.selfUpdate(Alive))
		} else {
			c.sendResponse(from, wire.SwimAck, m.Sequence)
		}
	case wire.SwimPingReq:
		c.relayPing(now, from, m)
	case wire.SwimAck:
		c.handleAck(from, m.Sequence)
	case wire.SwimNack:
		if p := &c.probe; !p.done && p.sequence == m.Sequence && slices.Contains(p.helpers, from) && !slices.Contains(p.nacked, from) {
			p.nacked = append(p.nacked, from)
		}
	case wire.SwimSync:
		c.out.Send = append(c.out.Send, Send{from, c.fullStateMessage(wire.SwimSynced)})
	}
}

// sendResponse responds to a ping or ping request. If the recipient is considered dead, the response says
// so.
func (c *Core) sendResponse(to string, kind wire.SwimKind, sequence uint64, first ...wire.SwimUpdate) {
	if m := c.findMember(to); m != nil && m.state == Dead {
		first = append(first, verdictOn(m))
	}
	c.send(to, &wire.SwimMessage{Kind: kind, Sequence: sequence}, first...)
}

func (c *Core) relayPing(now time.Duration, from string, m *wire.SwimMessage) {
	if m.Target == c.self.Member {
		c.sendResponse(from, wire.SwimAck, m.Sequence)
		return
	}
	target := c.findMember(m.Target)
	if target == nil || len(c.relays) >= maxRelays {
		return
	}
	c.sequence++
	c.relays = append(c.relays, relay{
		target: m.Target, asker: from, sequence: c.sequence, theirs: m.Sequence,
		nack: now + c.cfg.Timeout*8/10, end: now + c.cfg.Interval, nacked: !c.usesNacks(),
	})
	c.sendPing(target, c.sequence)
}

func (c *Core) handleAck(from string, sequence uint64) {
	if p := &c.probe; !p.done && p.sequence == sequence && (from == p.target || slices.Contains(p.helpers, from)) {
		p.done = true
		c.adjustHealth(-1)
		return
	}
	for i := range c.relays {
		if r := &c.relays[i]; r.sequence == sequence && r.target == from {
			c.sendResponse(r.asker, wire.SwimAck, r.theirs)
			c.relays = slices.Delete(c.relays, i, i+1)
			return
		}
	}
}

func (c *Core) tickRelays(now time.Duration) {
	for i := range c.relays {
		if r := &c.relays[i]; !r.nacked && now >= r.nack {
			r.nacked = true
			c.sendResponse(r.asker, wire.SwimNack, r.theirs)
		}
	}
	c.relays = slices.DeleteFunc(c.relays, func(r relay) bool { return now >= r.end })
}
