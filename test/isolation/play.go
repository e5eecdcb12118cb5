package isolation

import (
	"context"
	"fmt"
	"strings"
	"time"
)

const (
	// statementTimeout is the timeout for a statement that is not blocked by another.
	statementTimeout = 10 * time.Second
	// blockedCheckTime is how long the test watches a statement that should be blocked. If the statement
	// finishes in that time, the test reports it. If it is merely slow, the test misses a
	// difference, but it never reports a false one.
	blockedCheckTime = 15 * time.Millisecond
)

// move is one step that was sent, together with the steps that finished before the next was sent.
// Those include the step itself unless it blocked, and any steps that it unblocked.
type move struct {
	session, step int
	sql           string
	ended         []ended
}

// ended is the result of a step and the session that ran it.
type ended struct {
	session int
	answer  answer
}

// transcript is the transcript of one interleaving.
type transcript []move

// formatUpTo formats the transcript up to and including move last.
func (s transcript) formatUpTo(names []session, last int) string {
	var b strings.Builder
	for i := range s {
		if i > last {
			break
		}
		m := &s[i]
		fmt.Fprintf(&b, "    %s: %s\n", names[m.session].name, m.sql)
		for _, e := range m.ended {
			fmt.Fprintf(&b, "      %s <- %s\n", names[e.session].name, e.answer)
		}
	}
	return b.String()
}

// waiting reports whether a session is waiting for a lock.
type waiting func(ctx context.Context, c *conn) (bool, error)

// playOnPostgres runs the steps in the given order on PostgreSQL, which can report the blocked sessions. The
// steps of a blocked session are postponed until it is unblocked.
func playOnPostgres(ctx context.Context, conns []*conn, sc *script, order []int, waits waiting) (transcript, error) {
	var st transcript
	next := make([]int, len(conns))
	queue := append([]int(nil), order...)
	for len(queue) > 0 {
		at := -1
		for i, s := range queue {
			if !conns[s].busy {
				at = i
				break
			}
		}
		if at < 0 { // all sessions are blocked, so a deadlock is about to be detected
			got, err := awaitQuiescence(ctx, conns, -1, true, waits)
			if err != nil {
				return st, err
			}
			if len(got) == 0 {
				return st, fmt.Errorf("all sessions are blocked indefinitely:\n%s", st.formatUpTo(sc.sessions, len(st)))
			}
			st[len(st)-1].ended = append(st[len(st)-1].ended, got...)
			continue
		}
		s := queue[at]
		queue = append(queue[:at:at], queue[at+1:]...)
		step := sc.sessions[s].steps[next[s]]
		conns[s].start(ctx, step.sql, next[s])
		m := move{session: s, step: next[s], sql: step.sql}
		next[s]++
		only := -1
		if step.ends {
			only = s
		}
		got, err := awaitQuiescence(ctx, conns, only, false, waits)
		if err != nil {
			return st, err
		}
		m.ended = got
		st = append(st, m)
	}
	// A session that is still blocked is waiting for sessions that have no steps left. That is an
	// error in the script, unless a deadlock is detected.
	for anyBusy(conns) {
		got, err := awaitQuiescence(ctx, conns, -1, true, waits)
		if err != nil {
			return st, err
		}
		if len(got) == 0 {
			break
		}
		st[len(st)-1].ended = append(st[len(st)-1].ended, got...)
	}
	return st, nil
}

func anyBusy(conns []*conn) bool { return countBusy(conns) > 0 }

// countBusy counts the sessions whose step is still running.
func countBusy(conns []*conn) (n int) {
	for _, c := range conns {
		if c.busy {
			n++
		}
	}
	return n
}

// awaitQuiescence waits until every session has finished its step or is waiting for a lock. If until is a
// session number, that session must finish. If some is set, it waits up to a second for at least
// one session to finish.
func awaitQuiescence(ctx context.Context, conns []*conn, until int, some bool, waits waiting) ([]ended, error) {
	var got []ended
	begun := time.Now()
	calm := 0
	for {
		moved := false
		for i, c := range conns {
			if !c.busy {
				continue
			}
			select {
			case a := <-c.done:
				c.busy = false
				got = append(got, ended{i, a})
				moved = true
			default:
			}
		}
		if moved {
			calm = 0
			continue
		}
		quiet := true
		for i, c := range conns {
			if !c.busy {
				continue
			}
			w, err := waits(ctx, c)
			if err != nil {
				return got, err
			}
			if !w || i == until {
				quiet = false
			}
		}
		if quiet {
			calm++
		} else {
			calm = 0
		}
		// Check several times, because a lock may be handed over between two checks. A deadlock is
		// detected only after deadlock_timeout.
		if calm >= 3 && (!some || len(got) > 0 || time.Since(begun) > time.Second) {
			return got, nil
		}
		if time.Since(begun) > statementTimeout {
			return got, fmt.Errorf("a statement neither ends nor waits for a lock")
		}
		if quiet && some {
			time.Sleep(time.Millisecond)
		}
	}
}

// replayOnNodeDB runs the steps of a transcript on NodeDB and returns the first difference, or "" if there
// is none. stopped reports that the comparison ended early because the servers may legitimately
// diverge: they may choose different deadlock victims or wake waiters in a different order.
func replayOnNodeDB(ctx context.Context, conns []*conn, sc *script, want transcript) (difference string, stopped bool) {
	var got transcript
	for n, m := range want {
		before := countBusy(conns)
		conns[m.session].start(ctx, m.sql, m.step)
		g := move{session: m.session, step: m.step, sql: m.sql}
		expect := map[int]answer{}
		deadlock := false
		queued := before > 1 && len(m.ended) > 1
		for _, e := range m.ended {
			expect[e.session] = e.answer
			deadlock = deadlock || e.answer.code == "40P01"
		}
		fail := func(format string, args ...any) string {
			got = append(got, g)
			return fmt.Sprintf(format, args...) + "\n  postgres:\n" + want.formatUpTo(sc.sessions, n) + "  nodedb:\n" + got.formatUpTo(sc.sessions, n)
		}
		if deadlock {
			// NodeDB aborts the youngest transaction, whereas PostgreSQL aborts the one that detects
			// the deadlock first. The transcripts may differ from here on.
			var e ended
			for e.answer.code != "40P01" {
				var ok bool
				if e, ok = anyOf(conns, statementTimeout); !ok {
					return fail("a deadlock is not found"), false
				}
				g.ended = append(g.ended, e)
				if p, ok := expect[e.session]; e.answer.code != "40P01" && ok && p.sameAs(e.answer) {
					delete(expect, e.session) // unblocked by the victim's abort
				} else if e.answer.code != "40P01" {
					queued = true // NodeDB chose a different victim
				}
			}
			if p, ok := expect[e.session]; queued || !ok || p.code != "40P01" {
				return "", true
			}
			delete(expect, e.session)
		}
		if queued {
			// PostgreSQL wakes all waiters and any of them may go next. NodeDB serves them in order.
			return "", true
		}
		limit := time.After(statementTimeout)
		for len(expect) > 0 {
			e, ok := anyOfUntil(conns, limit)
			if !ok {
				for s := range expect {
					return fail("session %s still waits", sc.sessions[s].name), false
				}
			}
			g.ended = append(g.ended, e)
			w, ok := expect[e.session]
			if !ok {
				return fail("session %s does not wait", sc.sessions[e.session].name), false
			}
			if !w.sameAs(e.answer) {
				return fail("session %s: got %s, want %s", sc.sessions[e.session].name, e.answer, w), false
			}
			delete(expect, e.session)
		}
		if anyBusy(conns) {
			if e, ok := anyOf(conns, blockedCheckTime); ok {
				g.ended = append(g.ended, e)
				return fail("session %s does not wait", sc.sessions[e.session].name), false
			}
		}
		got = append(got, g)
	}
	return "", false
}

// anyOf waits until some session finishes its step.
func anyOf(conns []*conn, limit time.Duration) (ended, bool) {
	return anyOfUntil(conns, time.After(limit))
}

func anyOfUntil(conns []*conn, limit <-chan time.Time) (ended, bool) {
	// There are at most three sessions. An idle session gets a nil channel, which is never ready.
	var ch [3]chan answer
	for i, c := range conns {
		if c.busy {
			ch[i] = c.done
		}
	}
	var e ended
	select {
	case e.answer = <-ch[0]:
		e.session = 0
	case e.answer = <-ch[1]:
		e.session = 1
	case e.answer = <-ch[2]:
		e.session = 2
	case <-limit:
		return e, false
	}
	conns[e.session].busy = false
	return e, true
}

// abortAll cancels all running statements and rolls back every transaction.
func abortAll(ctx context.Context, conns []*conn) error {
	for _, c := range conns {
		for c.busy {
			if err := c.c.PgConn().CancelRequest(ctx); err != nil {
				return err
			}
			select {
			case <-c.done:
				c.busy = false
			case <-time.After(20 * time.Millisecond): // retry, because the cancellation may have come too early
			}
		}
	}
	for _, c := range conns {
		if a := c.run(ctx, "ROLLBACK"); a.code != "" {
			return fmt.Errorf("ROLLBACK: %s", a)
		}
	}
	return nil
}
