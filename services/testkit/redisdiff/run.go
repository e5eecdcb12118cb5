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

// Target carries out commands in their order, and returns their replies, one after the other.
type Target func(v3 bool, commands [][]string) ([]byte, error)

// EventClasses is the notify-keyspace-events under which events are compared.
const EventClasses = "KEAn"

// Config says what a run does.
type Config struct {
	Target Target
	// Groups are those whose templates are drawn; none: all.
	Groups []string
	// Rounds each begin with FLUSHDB, and have three phases of some hundred commands: one with small objects, one
	// in which they grow, and one more. Every other round is in RESP3.
	Rounds int
	// Transactions has commands sent within MULTI and EXEC too, and after WATCH.
	Transactions bool
	// Unqueued names commands, in lower case, that are not sent within MULTI.
	Unqueued []string
	// Events, unless nil, returns the keyspace events of db0 since it was last called: channel, space, message.
	Events func() ([]string, error)
	// Pause, unless nil, is called after each phase, before contents are compared.
	Pause func(round, phase int)
}

const (
	phaseSteps      = 150
	longestPipeline = 40
	mostReports     = 12
)

// Run starts a redis-server, and fails the test for each difference. After one it goes on with the next
// round, without the template that has shown it.
func Run(t testing.TB, cfg Config) {
	t.Helper()
	r := &run{Config: cfg, drawing: newDrawing(seed.Of(t, 1)), pair: connect(t, cfg)}
	for _, tm := range load().templates {
		if tm.group == common || len(cfg.Groups) == 0 || slices.Contains(cfg.Groups, tm.group) {
			r.templates = append(r.templates, slices.Repeat([]*template{tm}, tm.weight)...)
		}
	}
	reports := 0
	for round := range length.Setting(t, "NODEDB_TEST_ROUNDS", cfg.Rounds) {
		if history, d := r.round(round); d != nil {
			t.Errorf("round %d: %s", round, r.report(history, d))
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

func connect(t testing.TB, cfg Config) *pair {
	addr := peer.Redis(t, "--hz", "500", "--notify-keyspace-events", EventClasses) // timeouts are seen at that rate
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
	*drawing
	*pair
	templates []*template // each as often as its weight says
}

func (r *run) round(n int) (history []step, d *difference) {
	r.v3 = n%2 == 1
	r.flush()
	for phase := range 3 {
		from := len(history)
		for i := range phaseSteps {
			history = append(history, r.next(phase == 1 && (i < 6 || r.IntN(25) == 0)))
		}
		if d = r.play(history, from, 1+r.IntN(longestPipeline)); d != nil || r.err != nil {
			break
		}
		if r.Pause != nil {
			r.Pause(n, phase)
		}
		from, history = len(history), append(history, r.contents()...)
		if d = r.play(history, from, longestPipeline); d != nil {
			break
		}
	}
	return history, d
}

func (r *run) next(grow bool) step {
	if grow || !r.Transactions || r.IntN(12) > 0 {
		return r.draw(grow)
	}
	var s step
	say := func(args ...string) { s.commands = append(s.commands, command{args: args}) }
	unqueued := func(c command) bool { return slices.Contains(r.Unqueued, c.name()) }
	some := func(n int) {
		for range n {
			if inner := r.draw(false); !inner.inquires() && !inner.vague() && !slices.ContainsFunc(inner.commands, unqueued) {
				s.commands = append(s.commands, inner.commands...)
			}
		}
	}
	if r.IntN(2) == 0 {
		say(r.rules["key"](r.drawing, r.rules["key"](r.drawing, []string{"WATCH"}))...)
		some(r.IntN(6))
	}
	say("MULTI")
	some(r.IntN(6))
	say([]string{"EXEC", "DISCARD"}[r.IntN(10)/9])
	return s
}

func (r *run) draw(grow bool) step {
	grow = grow && slices.ContainsFunc(r.templates, func(t *template) bool { return t.grows })
	for {
		t := r.templates[r.IntN(len(r.templates))]
		if t.grows != grow {
			continue
		}
		s := t.draw(r.drawing)
		if c := &s.commands[0]; len(s.commands) == 1 && !grow && c.mark != '?' {
			c.args = r.spoil(c.args)
		}
		if slices.ContainsFunc(s.commands, func(c command) bool { return strings.HasPrefix(c.name(), "sort") }) {
			// After a number out of range Redis's SORT refuses all numbers, until another command has read one.
			s.commands = slices.Insert(s.commands, 0, command{args: []string{"ZADD", "none", "XX", "1", "a"}})
		}
		return s
	}
}

// spoil sometimes makes a mistake in a command, or writes it in lower case.
func (d *drawing) spoil(args []string) []string {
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

// report shows a difference, and has its template drawn no more.
func (r *run) report(history []step, d *difference) string {
	var b strings.Builder
	short, d := r.shorten(history, d)
	if short == nil {
		b.WriteString("this did not show again; the commands that name its key:\n")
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
	fmt.Fprintf(&b, "of %v\nRedis:  %s\ntarget: %s", d.command, brief(d.want[same:]), brief(d.got[same:]))
	return b.String()
}
