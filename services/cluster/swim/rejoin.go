package swim

import (
	"slices"
	"time"

	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/rpc/wire"
)

// lost is a member that is dead, or is in the roster but still unknown.
type lost struct {
	name     string
	next     time.Duration // when it may be tried again
	attempts int           // made so far; they lengthen the backoff
}

// tries limits how many lost members are examined in one interval.
const tries = 64

func (c *Core) markLost(now time.Duration, name string) {
	if !c.isLost[name] {
		c.isLost[name] = true
		c.lost = append(c.lost, lost{name: name, next: now + c.jitter(c.cfg.RejoinMin)})
	}
}

// jitter returns a random duration between 75% and 125% of d.
func (c *Core) jitter(d time.Duration) time.Duration {
	return d*3/4 + time.Duration(c.rng.Int64N(int64(d/2)+1))
}

func (c *Core) setRoster(now time.Duration, names []string) {
	clear(c.roster)
	for _, name := range names {
		if name == c.self.Member || len(c.roster) == c.cfg.MaxMembers {
			continue
		}
		c.roster[name] = true
		if c.findMember(name) == nil && !c.isLost[name] {
			c.isLost[name] = true
			c.lost = append(c.lost, lost{name: name, next: now})
		}
	}
}

// contactLost contacts one lost member, or several while no live member is known.
func (c *Core) contactLost(now time.Duration) {
	c.nextRejoin = now + c.cfg.Interval
	want := 1
	if c.living == 0 {
		want = max(1, c.cfg.Helpers)
	}
	for looked := 0; looked < tries && len(c.lost) > 0 && want > 0 && !c.left; looked++ {
		// Move the first entry to the end, unless the member is no longer lost.
		l := c.lost[0]
		c.lost = c.lost[1:]
		m := c.findMember(l.name)
		if m != nil && m.state != Dead || m == nil && !c.roster[l.name] {
			delete(c.isLost, l.name)
			continue
		}
		if now >= l.next {
			want--
			l.next = now + c.jitter(backoff.Delay(l.attempts, c.cfg.RejoinMin, c.cfg.RejoinMax))
			l.attempts++
			if m == nil {
				c.out.Send = append(c.out.Send, Send{l.name, c.fullStateMessage(wire.SwimSync)})
			} else {
				c.sequence++
				c.sendPing(m, c.sequence)
			}
		}
		c.lost = append(c.lost, l)
	}
}

// syncWithReturned starts a full sync with a lost member that has announced itself again, because it may have
// been on the other side of a partition. It does this at most once per interval.
func (c *Core) syncWithReturned(now time.Duration, name string) {
	if c.isLost[name] && now >= c.nextMeet {
		c.nextMeet = now + c.cfg.Interval
		delete(c.isLost, name)
		c.lost = slices.DeleteFunc(c.lost, func(l lost) bool { return l.name == name })
		c.out.Send = append(c.out.Send, Send{name, c.fullStateMessage(wire.SwimSync)})
	}
}

// forgetDeparted drops members that have long been dead or gone and are not in the roster.
func (c *Core) forgetDeparted(now time.Duration) {
	gone := func(m *member) bool {
		return (m.state == Dead || m.state == Left) && now-m.trouble.since > c.cfg.Forget && !c.roster[m.contact.Member]
	}
	if !slices.ContainsFunc(c.members, func(m member) bool { return gone(&m) }) {
		return
	}
	old := c.members
	c.members = nil
	clear(c.index)
	c.order, c.at, c.living = c.order[:0], 0, 0
	for i := range old {
		if m := &old[i]; !gone(m) {
			c.addMember(*m)
		} else {
			c.out.Events = append(c.out.Events, Event{Contact: m.contact, Incarnation: m.inc, From: m.state, To: Unknown, By: c.self.Member})
		}
	}
}
