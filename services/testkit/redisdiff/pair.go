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
		shown = append(shown, abbreviate(a))
	}
	if len(shown) < len(c.args) {
		shown = append(shown, fmt.Sprintf("...(%d arguments)", len(c.args)))
	}
	return strings.Join(shown, " ")
}

// step is a group of commands that are sent together. Only the last command may need an inquiry.
type step struct {
	commands []command
	from     *template // nil if it comes from several templates or none
}

// needsFollowUp reports whether the step may need follow-up commands and so must end its pipeline.
func (s step) needsFollowUp() bool {
	return s.startsWithWatch() || inquiries[s.commands[len(s.commands)-1].name()] != nil
}

func (s step) startsWithWatch() bool { return s.commands[0].name() == "watch" }

// eventsMayDiffer reports whether the step's events may differ between the two sides.
func (s step) eventsMayDiffer() bool {
	return slices.ContainsFunc(s.commands, func(c command) bool { return c.mark == '?' })
}

// difference describes a mismatch between Redis and the target.
type difference struct {
	step      int    // index in the history at which it appeared
	about     string // a command name, or "events"
	command   command
	want, got string
}

// pair holds the two sides of a comparison: Redis and the target.
type pair struct {
	redis, target             Target
	redisEvents, targetEvents func() ([]string, error)
	v3                        bool
	passed, needless          int   // EXECs after WATCH that Redis executed, and how many of those the target aborted
	err                       error // the first error of either side, which ends the run
}

func (p *pair) sendCommands(side Target, commands ...[]string) []reply {
	if p.err != nil {
		return make([]reply, len(commands))
	}
	replies, err := side.sendCommands(p.v3, commands...)
	if err != nil {
		p.err = fmt.Errorf("a pipeline of %d commands that ends with %v: %w", len(commands), command{args: commands[len(commands)-1]}, err)
	}
	return replies
}

func (p *pair) sendCommand(side Target, args ...string) reply { return p.sendCommands(side, args)[0] }

// collectEvents returns the keyspace events of both sides since the last call.
func (p *pair) collectEvents() (want, got []string) {
	if p.targetEvents != nil && p.err == nil {
		if want, p.err = p.redisEvents(); p.err == nil {
			got, p.err = p.targetEvents()
		}
	}
	return want, got
}

func (p *pair) flushDatabases() {
	p.sendCommand(p.redis, "FLUSHDB")
	if r := p.sendCommand(p.target, "FLUSHDB"); r.text != "OK" && p.err == nil {
		p.err = fmt.Errorf("FLUSHDB: %q", r.raw)
	}
	p.collectEvents()
}

// playHistory sends the steps of history starting at index from, in pipelines of at most most steps. It
// returns the first difference.
func (p *pair) playHistory(history []step, from, most int) *difference {
	for from < len(history) && p.err == nil {
		to := from + 1
		for to < min(len(history), from+most) && !history[to-1].needsFollowUp() && !history[to-1].eventsMayDiffer() && !history[to].eventsMayDiffer() {
			to++
		}
		if d := p.runPipeline(history[from:to]); d != nil && p.err == nil {
			d.step += from
			return d
		}
		from = to
	}
	return nil
}

func (p *pair) runPipeline(steps []step) *difference {
	var all [][]string
	for _, s := range steps {
		for _, c := range s.commands {
			all = append(all, c.args)
		}
	}
	want, got := p.sendCommands(p.redis, all...), p.sendCommands(p.target, all...)
	if steps[len(steps)-1].startsWithWatch() {
		p.retryAbortedExec(all, want, got)
	}
	wantEvents, gotEvents := p.collectEvents()
	for i, s := range steps {
		if d := p.compareReplies(s.commands, want, got); d != nil {
			d.step = i
			return d
		}
		want, got = want[len(s.commands):], got[len(s.commands):]
	}
	if last := steps[len(steps)-1]; !last.eventsMayDiffer() && !slices.Equal(wantEvents, gotEvents) {
		return &difference{len(steps) - 1, "events", last.commands[len(last.commands)-1], strings.Join(wantEvents, ", "), strings.Join(gotEvents, ", ")}
	}
	return nil
}

// retryAbortedExec repeats a transaction on the target if its EXEC was aborted there but succeeded on Redis.
// Clients must expect such an abort even if no watched key changed. Run checks that it is rare.
func (p *pair) retryAbortedExec(commands [][]string, want, got []reply) {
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
		copy(got[multi:], p.sendCommands(p.target, commands[multi:]...))
	}
}

func (p *pair) compareReplies(commands []command, want, got []reply) *difference {
	var queued []command
	for i, c := range commands {
		w, g := want[i], got[i]
		if w.raw == "+QUEUED\r\n" {
			queued = append(queued, c)
		}
		switch inquire := inquiries[c.name()]; {
		case w.raw == g.raw && w.kind != '*', repliesMatch(c, w, g):
		case c.name() == "exec" && len(w.items) > 0 && len(w.items) == len(g.items):
			if d := p.compareReplies(queued, w.items, g.items); d != nil {
				return d
			}
		case inquire == nil || w.kind == '-' || w.kind != g.kind || !inquire(p, c, w, g):
			return &difference{about: c.name(), command: c, want: w.raw, got: g.raw}
		}
	}
	return nil
}

// readAllKeysSteps returns steps that read every key that Redis holds.
func (p *pair) readAllKeysSteps() []step {
	read := func(args ...string) step { return step{commands: []command{{args: args}}} }
	steps, keys := []step{read("KEYS", "*")}, replyTexts(p.sendCommand(p.redis, "KEYS", "*").items)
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
		}[p.sendCommand(p.redis, "TYPE", key).text])
	}
	return steps
}

// minimizeHistory minimizes a history by removing steps that are not needed to reproduce the difference. It
// stops after ten seconds, and returns a nil history if the difference cannot be reproduced.
func (p *pair) minimizeHistory(history []step, d *difference) ([]step, *difference) {
	try := func(steps []step, most int) bool {
		p.flushDatabases()
		again := p.playHistory(steps, 0, most)
		if again == nil || again.about != d.about {
			return false
		}
		history, d = steps[:again.step+1], again
		return true
	}
	most := longestPipeline
	if d.about == "events" { // events are collected per pipeline, not per step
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
