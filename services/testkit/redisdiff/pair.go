package redisdiff

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

type command struct {
	args []string
	mark byte // ~, % or ?
}

func (c command) name() string { return strings.ToLower(c.args[0]) }

func (c command) String() string {
	var shown []string
	for _, a := range c.args[:min(len(c.args), 24)] {
		shown = append(shown, brief(a))
	}
	if len(shown) < len(c.args) {
		shown = append(shown, fmt.Sprintf("...(%d arguments)", len(c.args)))
	}
	return strings.Join(shown, " ")
}

// step is commands that stay together. Only the last may need an inquiry.
type step struct {
	commands []command
	from     *template // nil: of several, or of none
}

// inquires tells that further commands may have to follow it, so that it ends its pipeline.
func (s step) inquires() bool {
	return s.watches() || inquiries[s.commands[len(s.commands)-1].name()] != nil
}

func (s step) watches() bool { return s.commands[0].name() == "watch" }

// vague tells that its events may differ.
func (s step) vague() bool {
	return slices.ContainsFunc(s.commands, func(c command) bool { return c.mark == '?' })
}

// difference is what the two sides disagree about.
type difference struct {
	step      int    // in the history: where it showed
	about     string // a command's name, or "events"
	command   command
	want, got string
}

// pair is the two sides.
type pair struct {
	redis, target             Target
	redisEvents, targetEvents func() ([]string, error)
	v3                        bool
	passed, needless          int   // EXECs after WATCH that Redis has carried out, and those of them that the target has not
	err                       error // the first of either side, which ends the run
}

func (p *pair) ask(side Target, commands ...[]string) []reply {
	if p.err != nil {
		return make([]reply, len(commands))
	}
	replies, err := side.ask(p.v3, commands...)
	if err != nil {
		p.err = fmt.Errorf("a pipeline of %d commands that ends with %v: %w", len(commands), command{args: commands[len(commands)-1]}, err)
	}
	return replies
}

func (p *pair) one(side Target, args ...string) reply { return p.ask(side, args)[0] }

// events returns those of both sides since it was last called.
func (p *pair) events() (want, got []string) {
	if p.targetEvents != nil && p.err == nil {
		if want, p.err = p.redisEvents(); p.err == nil {
			got, p.err = p.targetEvents()
		}
	}
	return want, got
}

func (p *pair) flush() {
	p.one(p.redis, "FLUSHDB")
	if r := p.one(p.target, "FLUSHDB"); r.text != "OK" && p.err == nil {
		p.err = fmt.Errorf("FLUSHDB: %q", r.raw)
	}
	p.events()
}

// play sends the steps of a history from one on, in pipelines of at most so many.
func (p *pair) play(history []step, from, most int) *difference {
	for from < len(history) && p.err == nil {
		to := from + 1
		for to < min(len(history), from+most) && !history[to-1].inquires() && !history[to-1].vague() && !history[to].vague() {
			to++
		}
		if d := p.pipeline(history[from:to]); d != nil && p.err == nil {
			d.step += from
			return d
		}
		from = to
	}
	return nil
}

func (p *pair) pipeline(steps []step) *difference {
	var all [][]string
	for _, s := range steps {
		for _, c := range s.commands {
			all = append(all, c.args)
		}
	}
	want, got := p.ask(p.redis, all...), p.ask(p.target, all...)
	if steps[len(steps)-1].watches() {
		p.retry(all, want, got)
	}
	wantEvents, gotEvents := p.events()
	for i, s := range steps {
		if d := p.judge(s.commands, want, got); d != nil {
			d.step = i
			return d
		}
		want, got = want[len(s.commands):], got[len(s.commands):]
	}
	if last := steps[len(steps)-1]; !last.vague() && !slices.Equal(wantEvents, gotEvents) {
		return &difference{len(steps) - 1, "events", last.commands[len(last.commands)-1], strings.Join(wantEvents, ", "), strings.Join(gotEvents, ", ")}
	}
	return nil
}

// retry does what clients do when the EXEC at the end of some commands has failed: they must expect that,
// also where nothing has changed. Run sees to it that this is rare.
func (p *pair) retry(commands [][]string, want, got []reply) {
	last := len(commands) - 1
	if want[last].kind != '*' {
		return
	}
	if p.passed++; got[last].kind == '_' {
		multi := last
		for commands[multi][0] != "MULTI" {
			multi--
		}
		p.needless++
		copy(got[multi:], p.ask(p.target, commands[multi:]...))
	}
}

func (p *pair) judge(commands []command, want, got []reply) *difference {
	var queued []command
	for i, c := range commands {
		w, g := want[i], got[i]
		if w.raw == "+QUEUED\r\n" {
			queued = append(queued, c)
		}
		switch inquire := inquiries[c.name()]; {
		case w.raw == g.raw && w.kind != '*', agree(c, w, g):
		case c.name() == "exec" && len(w.items) > 0 && len(w.items) == len(g.items):
			if d := p.judge(queued, w.items, g.items); d != nil {
				return d
			}
		case inquire == nil || w.kind == '-' || w.kind != g.kind || !inquire(p, c, w, g):
			return &difference{about: c.name(), command: c, want: w.raw, got: g.raw}
		}
	}
	return nil
}

// contents returns steps that read all that Redis has.
func (p *pair) contents() []step {
	read := func(args ...string) step { return step{commands: []command{{args: args}}} }
	steps, keys := []step{read("KEYS", "*")}, texts(p.one(p.redis, "KEYS", "*").items)
	slices.Sort(keys)
	for _, key := range keys {
		steps = append(steps, read("TYPE", key), read("PEXPIRETIME", key), map[string]step{
			"":       read("TYPE", key), // after an error
			"string": read("GET", key),
			"list":   read("LRANGE", key, "0", "-1"),
			"hash":   read("HGETALL", key),
			"set":    read("SMEMBERS", key),
			"zset":   read("ZRANGE", key, "0", "-1", "WITHSCORES"),
			"stream": read("XINFO", "STREAM", key, "FULL", "COUNT", "0"),
		}[p.one(p.redis, "TYPE", key).text])
	}
	return steps
}

// shorten leaves out of a history whatever the difference shows without, as far as it comes in some
// seconds. It returns nil if that does not show again.
func (p *pair) shorten(history []step, d *difference) ([]step, *difference) {
	try := func(steps []step, most int) bool {
		p.flush()
		again := p.play(steps, 0, most)
		if again == nil || again.about != d.about {
			return false
		}
		history, d = steps[:again.step+1], again
		return true
	}
	most := longestPipeline
	if d.about == "events" { // which are known by pipeline only
		most = 1
	}
	if !try(history[:d.step+1], most) {
		return nil, d
	}
	end := time.Now().Add(10 * time.Second)
	for n := len(history) / 2; n > 0; n /= 2 {
		for at := 0; at+n < len(history) && time.Now().Before(end); {
			if !try(slices.Concat(history[:at], history[at+n:]), longestPipeline) {
				at += n
			}
		}
	}
	return history, d
}
