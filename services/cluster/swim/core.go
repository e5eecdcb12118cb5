package swim

import (
	"fmt"
	"math/rand/v2"
	"time"

	"nodedb.internal/services/rpc/wire"
)

// Event reports a change in a member's state.
type Event struct {
	Contact     *wire.SwimContact
	Incarnation wire.Incarnation
	// From and To are equal if only the Contact changed. To is Unknown if the member was forgotten.
	From, To State
	By       string // the original reporter
	// Confirmations is the number of other members that had confirmed the suspicion when this member
	// declared the suspect dead. It is 0 if another member declared it dead.
	Confirmations int
}

// Input is an event for a Core: Tick, Received, Roster, Drain or Leave.
type Input interface{ input() }

type (
	// Tick reports that the time returned by Next has been reached.
	Tick struct{}

	// Received is a message. From is the sender, according to the connection.
	Received struct {
		From    string
		Message *wire.SwimMessage
	}

	// Roster replaces the list of expected members, which are the catalog's nodes and the seeds.
	Roster struct{ Members []string }

	// Drain says whether this member is about to stop.
	Drain struct{ Draining bool }

	// Leave announces that this member is leaving for the rest of its boot epoch. The Core gossips
	// the update, and Quiet reports when it has finished.
	Leave struct{}
)

func (Tick) input()     {}
func (Received) input() {}
func (Roster) input()   {}
func (Drain) input()    {}
func (Leave) input()    {}

// Send is a message to send. Messages are immutable.
type Send struct {
	To      string
	Message *wire.SwimMessage
}

// Output is the result of a Step. Its slices are valid only until the next Step.
type Output struct {
	Send   []Send
	Events []Event
}

// Stats holds the probe counters of a Core.
type Stats struct {
	Probes uint64 // completed probes
	Failed uint64 // probes that got no Ack
}

// Info is a Core's view of one member.
type Info struct {
	Contact     *wire.SwimContact
	State       State
	Incarnation wire.Incarnation
	// Since is when the state began, or 0 for an Alive member. By names the reporter and, for a
	// suspect, the members that confirmed the suspicion.
	Since time.Duration
	By    []string
	// Confirmations is the number of other members known to have agreed with the first entry of By
	// before the member was declared dead.
	Confirmations int
}

// member is the state of another member.
type member struct {
	contact *wire.SwimContact
	inc     wire.Incarnation
	trouble *trouble // nil while the member is Alive
	state   State
}

// trouble holds the additional state of a member that is not Alive.
type trouble struct {
	since time.Duration
	by    []string
	// agreed is the number of confirmations at the time when this member declared the suspect dead.
	agreed int
	// For a suspect, least and most are the minimum and maximum timeout, and wanted is the number of
	// confirmations that reduces the timeout to the minimum.
	least, most time.Duration
	wanted      int
}

// Core is the state machine of one member. Times are durations since an origin that the driver
// chooses.
type Core struct {
	cfg Config
	rng *rand.Rand

	self   *wire.SwimContact
	inc    wire.Incarnation
	left   bool
	health int // Lifeguard's local health score; 0 is healthy

	members []member
	index   map[string]int32
	living  int // number of members that are Alive or Suspect
	order   []int32
	at      int // position in order of the next member to probe

	stats    Stats
	sequence uint64
	probe    probe
	relays   []relay
	queue    queue

	suspects []suspicion
	lost     []lost
	isLost   map[string]bool
	roster   map[string]bool

	due     time.Duration // when Step should run again
	resumed time.Duration // when this member last resumed after a pause

	nextGossip, nextSync, nextRejoin, nextMeet, nextDead time.Duration

	out Output
}

// never is a time that is later than any real deadline.
const never = time.Duration(1<<63 - 1)

// New returns a member that knows no other members. The boot epoch must be higher than that of any
// earlier boot. The first probe is due one interval after now.
func New(cfg Config, self wire.SwimContact, epoch uint64, rng *rand.Rand, now time.Duration) (*Core, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	switch {
	case self.Member == "" || len(self.Member) > wire.MaxSwimName || len(self.Role) > wire.MaxSwimName || len(self.Addr) > wire.MaxSwimAddr:
		return nil, fmt.Errorf("swim: a member named %q with role %q at %q", self.Member, self.Role, self.Addr)
	case epoch >= wire.MaxIncarnation:
		return nil, fmt.Errorf("swim: epoch %d", epoch)
	}
	c := &Core{
		cfg: cfg, rng: rng, self: &self, inc: wire.Incarnation{Epoch: epoch},
		index: map[string]int32{}, isLost: map[string]bool{}, roster: map[string]bool{},
		probe:   probe{end: now + cfg.Interval, done: true},
		resumed: now - time.Hour, nextGossip: now, nextDead: never, nextRejoin: now,
		nextSync: now + time.Duration(rng.Int64N(int64(cfg.SyncInterval))),
	}
	c.due = c.nextDue()
	return c, nil
}

// Step first runs the timers that are due and then processes the input. The time now must never
// decrease between calls.
func (c *Core) Step(now time.Duration, in Input) Output {
	c.out.Send, c.out.Events = c.out.Send[:0], c.out.Events[:0]
	c.resumeAfterPause(now)
	c.tick(now)
	switch in := in.(type) {
	case Received:
		c.receive(now, in.From, in.Message)
	case Roster:
		c.setRoster(now, in.Members)
	case Drain:
		if !c.left && c.self.Draining != in.Draining {
			self := *c.self
			self.Draining = in.Draining
			c.self = &self
			c.announceAlive(c.inc)
		}
	case Leave:
		if !c.left {
			c.left = true
			c.inc.Counter++
			c.queue.put(c.selfUpdate(Left))
		}
	}
	c.due = max(now, c.nextDue())
	return c.out
}

// Next returns the time at which Step should be called with a Tick, unless another input arrives
// first.
func (c *Core) Next() time.Duration { return c.due }

// Quiet reports whether there are no updates to gossip, or no members to send them to.
func (c *Core) Quiet() bool { return c.queue.len() == 0 || c.living == 0 }

// Self returns this member's contact data and incarnation.
func (c *Core) Self() (*wire.SwimContact, wire.Incarnation) { return c.self, c.inc }

// Health returns the local health score, from 0 (healthy) to Config.MaxHealth (worst).
func (c *Core) Health() int { return c.health }

// Stats returns the current probe counters.
func (c *Core) Stats() Stats { return c.stats }

// State returns the known state of a member.
func (c *Core) State(name string) State {
	if m := c.findMember(name); m != nil {
		return m.state
	}
	return Unknown
}

// Members returns all members except this one, in no particular order.
func (c *Core) Members() []Info {
	all := make([]Info, len(c.members))
	for i, m := range c.members {
		all[i] = Info{Contact: m.contact, State: m.state, Incarnation: m.inc}
		if t := m.trouble; t != nil {
			all[i].Since, all[i].By = t.since, append([]string(nil), t.by...)
			all[i].Confirmations = t.agreed + len(t.by) - 1
		}
	}
	return all
}

// Introduce adds a live member without any message exchange, as if it had long been in the cluster.
// Simulations use it to start with thousands of members.
func (c *Core) Introduce(contact *wire.SwimContact, inc wire.Incarnation) {
	if contact.Member != c.self.Member && c.findMember(contact.Member) == nil {
		c.addMember(member{contact: contact, inc: inc, state: Alive})
	}
}

// resumeAfterPause detects that this member was paused and has not read its messages yet. It restarts the
// timeout of the current probe, at most once, and extends the deadlines of suspects by the length
// of the pause. Both extensions are bounded, so a member that is always late still detects failures
// eventually.
func (c *Core) resumeAfterPause(now time.Duration) {
	late := now - c.due
	if !c.cfg.Rules.Pauses || late <= c.cfg.Timeout/2 {
		return
	}
	if p := &c.probe; !p.done && !p.resumed {
		p.resumed = true
		p.end = now + c.scaleByHealth(c.cfg.Interval)
		if p.asked {
			p.end -= c.scaleByHealth(c.cfg.Timeout)
		} else {
			p.ask = now + c.scaleByHealth(c.cfg.Timeout)
		}
	}
	for _, s := range c.suspects {
		s.trouble.since += late
	}
	if c.nextDead != never {
		c.nextDead += late
		if now-c.resumed > 10*c.cfg.Interval {
			c.nextDead = max(c.nextDead, now+c.cfg.Timeout)
		}
	}
	c.resumed = now
}

// tick runs the probes, relays and timeouts that are due at now.
func (c *Core) tick(now time.Duration) {
	c.tickProbe(now)
	c.tickRelays(now)
	if now >= c.nextDead {
		c.tickSuspects(now)
	}
	if now >= c.nextSync {
		c.startSync(now)
	}
	if now >= c.nextRejoin && len(c.lost) > 0 {
		c.contactLost(now)
	}
	if now >= c.nextGossip && c.queue.len() > 0 {
		c.sendGossip(now)
	}
}

// nextDue returns the earliest time at which any timer is due.
func (c *Core) nextDue() time.Duration {
	t := min(c.probe.dueAt(), c.nextDead, c.nextSync)
	for i := range c.relays {
		t = min(t, c.relays[i].dueAt())
	}
	if c.queue.len() > 0 {
		t = min(t, c.nextGossip)
	}
	if len(c.lost) > 0 {
		t = min(t, c.nextRejoin)
	}
	return t
}

// findMember returns the state of a member, or nil if the member is unknown. The pointer is valid until a
// member is added.
func (c *Core) findMember(name string) *member {
	if i, ok := c.index[name]; ok {
		return &c.members[i]
	}
	return nil
}

// addMember adds a member, and inserts it at a random position among the members that remain to be probed
// in this round.
func (c *Core) addMember(m member) *member {
	i := int32(len(c.members))
	c.members = append(c.members, m)
	c.index[m.contact.Member] = i
	if isLive(m.state) {
		c.living++
	}
	c.order = append(c.order, i)
	at := c.at + c.rng.IntN(len(c.order)-c.at)
	c.order[at], c.order[i] = c.order[i], c.order[at]
	return &c.members[i]
}

// isLive reports whether a member in this state is probed.
func isLive(s State) bool { return s == Alive || s == Suspect }

// liveCount returns the number of live members, including this one.
func (c *Core) liveCount() int { return c.living + 1 }

// pickMembers appends up to n random members that satisfy ok to dst.
func (c *Core) pickMembers(dst []string, n int, ok func(*member) bool) []string {
	if len(c.members) == 0 {
		return dst
	}
	n += len(dst)
next:
	for range 3*len(c.members) + 3*n {
		if len(dst) == n {
			break
		}
		m := &c.members[c.rng.IntN(len(c.members))]
		if !ok(m) {
			continue
		}
		for _, d := range dst {
			if d == m.contact.Member {
				continue next
			}
		}
		dst = append(dst, m.contact.Member)
	}
	return dst
}

// send sends a message with as many piggybacked updates as fit. The updates in first take priority.
func (c *Core) send(to string, m *wire.SwimMessage, first ...wire.SwimUpdate) {
	budget := c.cfg.MaxDatagram - wire.SwimOverhead - len(m.Target)
	m.Updates = make([]wire.SwimUpdate, 0, len(first)+min(c.queue.len(), 8))
	for _, u := range first {
		if u.Size() > budget {
			continue
		}
		m.Updates = append(m.Updates, u)
		budget -= u.Size()
	}
	m.Updates = c.queue.appendUpdates(m.Updates, budget, c.retransmitLimit())
	if len(m.Updates) == 0 {
		m.Updates = nil
	}
	c.out.Send = append(c.out.Send, Send{to, m})
}

// retransmitLimit returns how many times a member sends each update.
func (c *Core) retransmitLimit() int {
	digits := 0 // ceil(log10(size+1))
	for p := 1; p < c.liveCount()+1; p *= 10 {
		digits++
	}
	return c.cfg.RetransmitMult * digits
}
