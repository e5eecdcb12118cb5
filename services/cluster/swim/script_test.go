package swim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"nodedb.internal/services/rpc/wire"
)

// TestStories runs the scripts in testdata/stories. Each checks how one member reacts to the messages
// of other members, or to their absence.
//
//	new [epoch=N] [members=(a,b)] [off=(Buddy,...)]   a member named me
//	until t=2.5s                                      time passes; ticks come when due
//	wake t=2.5s                                       time passes; one tick at its end
//	hear from=a kind=ping [seq=N] [target=b]          a message; a line of input each update:
//	                                                  member state epoch.counter [by=x] [draining] [addr=...]
//	roster members=(a,b) / drain / serve / leave
//	members                                           what is known
func TestStories(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		if strings.Contains(path, "fuzz") {
			return
		}
		s := &story{}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			s.out = nil
			s.run(t, d)
			if len(s.out) == 0 {
				return "nothing\n"
			}
			return strings.Join(s.out, "\n") + "\n"
		})
	})
}

type story struct {
	c   *Core
	now time.Duration
	out []string
}

var stateNames = map[State]string{Unknown: "unknown", Alive: "alive", Suspect: "suspect", Dead: "dead", Left: "left"}

func stateNamed(t *testing.T, d *datadriven.TestData, name string) State {
	for s, n := range stateNames {
		if n == name {
			return s
		}
	}
	d.Fatalf(t, "no state %q", name)
	return 0
}

func (s *story) say(format string, args ...any) { s.out = append(s.out, fmt.Sprintf(format, args...)) }

func (s *story) step(in Input) {
	out := s.c.Step(s.now, in)
	for _, e := range out.Events {
		line := fmt.Sprintf("%.1fs %s is %s, was %s, %d.%d by %s", s.now.Seconds(), e.Contact.Member, stateNames[e.To], stateNames[e.From], e.Incarnation.Epoch, e.Incarnation.Counter, e.By)
		if e.Contact.Draining {
			line += ", draining"
		}
		if e.Confirmations > 0 {
			line += fmt.Sprintf(", %d confirmed", e.Confirmations)
		}
		s.say("%s", line)
	}
	for _, m := range out.Send {
		var news []string
		for _, u := range m.Message.Updates {
			n := fmt.Sprintf("%s %s %d.%d", u.Contact.Member, stateNames[u.State], u.Incarnation.Epoch, u.Incarnation.Counter)
			if u.By != "" {
				n += " by " + u.By
			}
			if u.Contact.Draining {
				n += " draining"
			}
			news = append(news, n)
		}
		line := fmt.Sprintf("%.1fs > %s %v", s.now.Seconds(), m.To, m.Message.Kind)
		if m.Message.Sequence > 0 {
			line += fmt.Sprintf(" %d", m.Message.Sequence)
		}
		if m.Message.Target != "" {
			line += " of " + m.Message.Target
		}
		if len(news) > 0 {
			line += ": " + strings.Join(news, ", ")
		}
		s.say("%s", line)
	}
}

func (s *story) run(t *testing.T, d *datadriven.TestData) {
	var epoch, seq uint64 = 1, 0
	var members, off []string
	var from, kind, target, at string
	for _, a := range d.CmdArgs {
		switch a.Key {
		case "members":
			members = a.Vals
		case "off":
			off = a.Vals
		case "epoch":
			epoch, _ = strconv.ParseUint(a.Vals[0], 10, 64)
		case "seq":
			seq, _ = strconv.ParseUint(a.Vals[0], 10, 64)
		case "from":
			from = a.Vals[0]
		case "kind":
			kind = a.Vals[0]
		case "target":
			target = a.Vals[0]
		case "t":
			at = a.Vals[0]
		default:
			d.Fatalf(t, "no argument %q", a.Key)
		}
	}
	switch d.Cmd {
	case "new":
		s.now = 0
		cfg := DefaultConfig()
		for _, o := range off {
			switch o {
			case "LHAProbe":
				cfg.Rules.LHAProbe = false
			case "LHASuspicion":
				cfg.Rules.LHASuspicion = false
			case "Buddy":
				cfg.Rules.Buddy = false
			case "Pauses":
				cfg.Rules.Pauses = false
			case "Patience":
				cfg.Rules.Patience = false
			case "Sync":
				cfg.SyncInterval = 24 * time.Hour
			default:
				d.Fatalf(t, "no rule %q", o)
			}
		}
		c, err := New(cfg, wire.SwimContact{Member: "me", Role: "storage", Addr: "me:1"}, epoch, rand.New(rand.NewPCG(1, 2)), 0)
		if err != nil {
			d.Fatalf(t, "%v", err)
		}
		for _, m := range members {
			c.Introduce(&wire.SwimContact{Member: m, Role: "storage", Addr: m + ":1"}, wire.Incarnation{Epoch: 1})
		}
		s.c = c
	case "until", "wake":
		end, err := time.ParseDuration(at)
		if err != nil {
			d.Fatalf(t, "%v", err)
		}
		for d.Cmd == "until" && s.c.Next() <= end {
			s.now = s.c.Next()
			s.step(Tick{})
		}
		s.now = end
		if d.Cmd == "wake" {
			s.step(Tick{})
		}
	case "hear":
		m := &wire.SwimMessage{Sequence: seq, Target: target}
		for k := wire.SwimPing; k <= wire.SwimSynced; k++ {
			if k.String() == kind {
				m.Kind = k
			}
		}
		for line := range strings.Lines(d.Input) {
			f := strings.Fields(line)
			u := wire.SwimUpdate{State: stateNamed(t, d, f[1])}
			c := wire.SwimContact{Member: f[0]}
			if u.State == Alive || m.Kind >= wire.SwimSync {
				c.Role, c.Addr = "storage", f[0]+":1"
			}
			if _, err := fmt.Sscanf(f[2], "%d.%d", &u.Incarnation.Epoch, &u.Incarnation.Counter); err != nil {
				d.Fatalf(t, "%v", err)
			}
			for _, x := range f[3:] {
				switch k, v, _ := strings.Cut(x, "="); k {
				case "by":
					u.By = v
				case "draining":
					c.Draining = true
				case "addr":
					c.Addr = v
				}
			}
			u.Contact = &c
			m.Updates = append(m.Updates, u)
		}
		s.step(Received{From: from, Message: m})
	case "roster":
		s.step(Roster{Members: members})
	case "drain":
		s.step(Drain{Draining: true})
	case "serve":
		s.step(Drain{})
	case "leave":
		s.step(Leave{})
	case "members":
		all := s.c.Members()
		slices.SortFunc(all, func(a, b Info) int { return strings.Compare(a.Contact.Member, b.Contact.Member) })
		for _, i := range all {
			line := fmt.Sprintf("%s at %s %s %d.%d", i.Contact.Member, i.Contact.Addr, stateNames[i.State], i.Incarnation.Epoch, i.Incarnation.Counter)
			if len(i.By) > 0 {
				line += fmt.Sprintf(" since %.1fs by %s", i.Since.Seconds(), strings.Join(i.By, ", "))
			}
			s.say("%s", line)
		}
		_, inc := s.c.Self()
		s.say("me %d.%d, health %d", inc.Epoch, inc.Counter, s.c.Health())
	default:
		d.Fatalf(t, "no command %q", d.Cmd)
	}
}
