package redisdiff

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/peer"
	"nodedb.internal/services/testkit/seed"
)

// Target executes commands in order and returns their concatenated replies.
type Target func(v3 bool, commands [][]string) ([]byte, error)

// EventClasses is the notify-keyspace-events setting under which events are compared.
const EventClasses = "KEAn"

// Config configures a run.
type Config struct {
	Target Target
	// Groups lists the template groups to use. If it is empty, all groups are used.
	Groups []string
	// Rounds is the number of rounds. Each round begins with FLUSHDB and has three phases of a few
	// hundred commands: one with small objects, one in which objects grow, and a final one. Every
	// second round uses RESP3.
	Rounds int
	// Transactions also sends commands between MULTI and EXEC, and after WATCH.
	Transactions bool
	// Unqueued lists commands, in lower case, that are never sent inside MULTI.
	Unqueued []string
	// Events, if not nil, returns the keyspace events of db0 since the last call, each formatted as
	// "channel message".
	Events func() ([]string, error)
	// Pause, if not nil, is called after each phase, before the contents are compared.
	Pause func(round, phase int)
}

const (
	phaseSteps      = 150
	longestPipeline = 40
	mostReports     = 12
)

// Run starts a redis-server and reports a test error for each difference from the target. After a
// difference it continues with the next round, without the template that caused it.
func Run(t testing.TB, cfg Config) {
	t.Helper()
	r := &run{Config: cfg, generator: newGenerator(seed.Of(t, 1)), pair: connectPair(t, cfg)}
	for _, tm := range load().templates {
		if tm.group == common || len(cfg.Groups) == 0 || slices.Contains(cfg.Groups, tm.group) {
			r.templates = append(r.templates, slices.Repeat([]*template{tm}, tm.weight)...)
		}
	}
	reports := 0
	for round := range length.Setting(t, "NODEDB_TEST_ROUNDS", cfg.Rounds) {
		if history, d := r.runRound(round); d != nil {
			t.Errorf("round %d: %s", round, r.reportDifference(history, d))
			reports++
		}
		if r.err != nil {
			t.Fatal(r.err)
		}
		if reports == mostReports {
			return
		}
	}
	if r.needless > 4+r.passed/10 {
		t.Errorf("%d of %d transactions have failed though Redis saw no change of their watched keys", r.needless, r.passed)
	}
}

func connectPair(t testing.TB, cfg Config) *pair {
	addr := peer.Redis(t, "--hz", "500", "--notify-keyspace-events", EventClasses) // Redis checks timeouts at this frequency
	dial := func() *Conn {
		c, err := Dial(addr)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		return c
	}
	p := &pair{redis: dial().Do, target: cfg.Target, targetEvents: cfg.Events}
	if cfg.Events != nil {
		p.redisEvents, p.err = dial().Events(dial().Do)
	}
	return p
}

type run struct {
	Config
	*generator
	*pair
	templates []*template // each is repeated according to its weight
}

func (r *run) runRound(n int) (history []step, d *difference) {
	r.v3 = n%2 == 1
	r.flushDatabases()
	for phase := range 3 {
		from := len(history)
		for i := range phaseSteps {
			history = append(history, r.nextStep(phase == 1 && (i < 6 || r.IntN(25) == 0)))
		}
		if d = r.playHistory(history, from, 1+r.IntN(longestPipeline)); d != nil || r.err != nil {
			break
		}
		if r.Pause != nil {
			r.Pause(n, phase)
		}
		from, history = len(history), append(history, r.readAllKeysSteps()...)
		if d = r.playHistory(history, from, longestPipeline); d != nil {
			break
		}
	}
	return history, d
}

func (r *run) nextStep(grow bool) step {
	if grow || !r.Transactions || r.IntN(12) > 0 {
		return r.generateStep(grow)
	}
	var s step
	say := func(args ...string) { s.commands = append(s.commands, command{args: args}) }
	unqueued := func(c command) bool { return slices.Contains(r.Unqueued, c.name()) }
	some := func(n int) {
		for range n {
			if inner := r.generateStep(false); !inner.needsFollowUp() && !inner.eventsMayDiffer() && !slices.ContainsFunc(inner.commands, unqueued) {
				s.commands = append(s.commands, inner.commands...)
			}
		}
	}
	if r.IntN(2) == 0 {
		say(r.rules["key"](r.generator, r.rules["key"](r.generator, []string{"WATCH"}))...)
		some(r.IntN(6))
	}
	say("MULTI")
	some(r.IntN(6))
	say([]string{"EXEC", "DISCARD"}[r.IntN(10)/9])
	return s
}

func (r *run) generateStep(grow bool) step {
	grow = grow && slices.ContainsFunc(r.templates, func(t *template) bool { return t.grows })
	for {
		t := r.templates[r.IntN(len(r.templates))]
		if t.grows != grow {
			continue
		}
		s := t.generate(r.generator)
		if c := &s.commands[0]; len(s.commands) == 1 && !grow && c.mark != '?' {
			c.args = r.mutateArgs(c.args)
		}
		if slices.ContainsFunc(s.commands, func(c command) bool { return strings.HasPrefix(c.name(), "sort") }) {
			// After an out-of-range number, Redis's SORT rejects all numbers until another command has
			// parsed one.
			s.commands = slices.Insert(s.commands, 0, command{args: []string{"ZADD", "none", "XX", "1", "a"}})
		}
		return s
	}
}

// mutateArgs occasionally mutates a command, by changing its argument list or by converting it to lower
// case.
func (d *generator) mutateArgs(args []string) []string {
	switch at := 1 + d.IntN(len(args)); d.IntN(50) {
	case 0:
		return args[:at]
	case 1:
		return slices.Delete(args, at, min(at+1, len(args)))
	case 2:
		return append(args, "junk")
	case 3:
		return append(args, args[max(at, len(args)-2):]...)
	case 4, 5, 6:
		for i, a := range args {
			if a == strings.ToUpper(a) {
				args[i] = strings.ToLower(a)
			}
		}
	}
	return args
}

// reportDifference formats a difference and excludes its template from the rest of the run.
func (r *run) reportDifference(history []step, d *difference) string {
	var b strings.Builder
	short, d := r.minimizeHistory(history, d)
	if short == nil {
		b.WriteString("the difference could not be reproduced; these commands use its key:\n")
		short = slices.DeleteFunc(history[:d.step+1], func(s step) bool {
			return !slices.ContainsFunc(s.commands, func(c command) bool { return slices.Contains(c.args, d.command.args[min(1, len(d.command.args)-1)]) })
		})
	}
	fmt.Fprintf(&b, "%s differs (RESP3: %v) after\n", d.about, r.v3)
	var last *template
	for _, s := range short[max(0, len(short)-40):] {
		for _, c := range s.commands {
			fmt.Fprintf(&b, "    %v\n", c)
		}
		if s.from != nil {
			last = s.from
		}
	}
	if last != nil && last.group != common {
		fmt.Fprintf(&b, "(the last template is %s)\n", last.place)
		r.templates = slices.DeleteFunc(r.templates, func(t *template) bool { return t == last })
	}
	same := 0
	for same < min(len(d.want), len(d.got)) && d.want[same] == d.got[same] {
		same++
	}
	if same = max(0, same-150); same > 0 {
		fmt.Fprintf(&b, "from byte %d on, ", same)
	}
	fmt.Fprintf(&b, "of %v\nRedis:  %s\ntarget: %s", d.command, abbreviate(d.want[same:]), abbreviate(d.got[same:]))
	return b.String()
}
