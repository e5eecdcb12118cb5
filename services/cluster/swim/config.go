package swim

import (
	"fmt"
	"time"

	"nodedb.internal/services/base/config"
	"nodedb.internal/services/rpc/wire"
)

// Rules are the parts of the protocol that can be switched off.
type Rules struct {
	LHAProbe, LHASuspicion, Buddy bool // from Lifeguard
	Pauses, Patience              bool // specific to this package
}

// AllRules enables every optional part of the protocol.
var AllRules = Rules{LHAProbe: true, LHASuspicion: true, Buddy: true, Pauses: true, Patience: true}

// Config holds the tunable parameters of a Core. All members should use the same values.
type Config struct {
	Interval time.Duration // time between two probes
	Timeout  time.Duration // time to wait for an Ack before requesting indirect probes
	Helpers  int           // number of members asked to probe indirectly

	GossipInterval time.Duration
	GossipFanout   int           // members that receive gossip in each GossipInterval
	DeadGossip     time.Duration // how long dead members still receive gossip
	RetransmitMult int           // an update is sent mult * ceil(log10(n+1)) times

	SuspicionMult    int // the minimum timeout is mult * max(1, log10 n) * Interval
	SuspicionMaxMult int // the maximum timeout as a multiple of the minimum
	MaxHealth        int // the worst health score

	SyncInterval time.Duration // between full syncs for up to 32 members; longer for more
	RejoinMin    time.Duration // initial delay before a dead member is contacted again
	RejoinMax    time.Duration // longest such wait
	Forget       time.Duration // how long dead members outside the roster are remembered

	MaxDatagram int // maximum bytes per message, except for Sync and Synced
	MaxMembers  int

	Rules Rules
}

// DefaultConfig returns the settings that were chosen with package sim, see
// docs/internals/swim.md.
func DefaultConfig() Config {
	return Config{
		Interval: time.Second, Timeout: 500 * time.Millisecond, Helpers: 3,
		GossipInterval: 200 * time.Millisecond, GossipFanout: 3, DeadGossip: 30 * time.Second, RetransmitMult: 4,
		SuspicionMult: 3, SuspicionMaxMult: 6, MaxHealth: 8,
		SyncInterval: 30 * time.Second, RejoinMin: time.Second, RejoinMax: 8 * time.Second, Forget: 24 * time.Hour,
		MaxDatagram: 1100, MaxMembers: 8192,
		Rules: AllRules,
	}
}

// minDatagram is the smallest allowed message size. It fits a target and one update with names of
// the maximum length.
const minDatagram = wire.SwimOverhead + 4*(wire.MaxSwimName+2) + wire.MaxSwimAddr + 2 + 1 + 2*9

// Configure registers the settings of the failure detector.
func (c *Config) Configure(set *config.Set) {
	set.StartGroup("Failure detector")
	set.Duration(&c.Interval, "swim-interval", "interval between liveness probes; use the same --swim-* settings on all processes")
	set.Duration(&c.Timeout, "swim-timeout", "how long to wait for the response to a probe before asking other processes to probe indirectly")
	set.Int(&c.Helpers, "swim-helpers", "number of processes that are asked to probe indirectly after a probe times out")
	set.Int(&c.SuspicionMult, "swim-suspicion", "minimum number of probe intervals that a suspected process has to respond before it is declared dead")
	set.Duration(&c.GossipInterval, "swim-gossip-interval", "interval between gossip rounds, which spread changes in liveness")
	set.Int(&c.GossipFanout, "swim-gossip-fanout", "number of processes contacted in each gossip round")
	set.Duration(&c.SyncInterval, "swim-sync-interval", "interval between full exchanges of the member list with another process")
	set.Check(func() error { return c.Validate() })
}

// Validate checks the configuration. Its errors use the flag's name if the field has one.
func (c Config) Validate() error {
	for _, x := range []struct {
		name       string
		value      time.Duration
		least, max time.Duration
	}{
		{"swim-interval", c.Interval, 10 * time.Millisecond, time.Hour},
		{"swim-timeout", c.Timeout, time.Millisecond, c.Interval - time.Millisecond},
		{"swim-gossip-interval", c.GossipInterval, time.Millisecond, time.Hour},
		{"DeadGossip", c.DeadGossip, 0, 24 * time.Hour},
		{"swim-sync-interval", c.SyncInterval, c.Interval, 24 * time.Hour},
		{"RejoinMin", c.RejoinMin, time.Millisecond, c.RejoinMax},
		{"RejoinMax", c.RejoinMax, time.Millisecond, time.Hour},
		{"Forget", c.Forget, c.DeadGossip, 10 * 365 * 24 * time.Hour},
	} {
		if x.value < x.least || x.value > x.max {
			return fmt.Errorf("%s: want %v to %v, got %v", x.name, x.least, x.max, x.value)
		}
	}
	for _, x := range []struct {
		name              string
		value, least, max int
	}{
		{"swim-helpers", c.Helpers, 0, 16},
		{"swim-gossip-fanout", c.GossipFanout, 0, 16},
		{"RetransmitMult", c.RetransmitMult, 1, 16},
		{"swim-suspicion", c.SuspicionMult, 1, 64},
		{"SuspicionMaxMult", c.SuspicionMaxMult, 1, 64},
		{"MaxHealth", c.MaxHealth, 0, 64},
		{"MaxDatagram", c.MaxDatagram, minDatagram, 64 << 10},
		{"MaxMembers", c.MaxMembers, 1, wire.MaxSwimUpdates - 1},
	} {
		if x.value < x.least || x.value > x.max {
			return fmt.Errorf("%s: want %d to %d, got %d", x.name, x.least, x.max, x.value)
		}
	}
	return nil
}
