package keyspaces

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"time"

	"nodedb.internal/services/redis/resp"
	"nodedb.internal/services/testkit/redisdiff"
)

// The possible outcomes of a command that was not acknowledged.
var (
	errRefused = errors.New("not done")
	errUnknown = errors.New("perhaps done")
)

// outcome is what a client knows about the result of a write.
type outcome byte

const (
	refused outcome = iota // rejected, or never sent
	unknown
	done
)

func outcomeOf(err error) outcome {
	switch {
	case err == nil:
		return done
	case errors.Is(err, errRefused):
		return refused
	}
	return unknown
}

// reply is a parsed reply, including its nested replies.
type reply struct {
	null  bool
	text  string
	items []reply
	err   error // also set if a nested reply is an error
}

// number returns the reply as an integer, or 0 if it is null.
func (r reply) number() int64 {
	n, _ := resp.ParseInt([]byte(r.text))
	return n
}

func (r reply) numbers() (ns []int64) {
	for _, item := range r.items {
		ns = append(ns, item.number())
	}
	return ns
}

// client uses one connection at a time, and moves to the next server address when the connection
// breaks.
type client struct {
	h         *History
	space     string
	addrIndex int
	rng       *rand.Rand
	retries   bool // send retries commands that were rejected
	conn      *redisdiff.Conn
}

func (c *client) close() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

func (c *client) connect() (err error) {
	if c.conn == nil {
		c.addrIndex++
		c.conn, err = redisdiff.Dial(c.h.addrs[c.addrIndex%len(c.h.addrs)], formatCommand("AUTH", c.h.password), formatCommand("SELECT", c.space))
		if err != nil {
			return fmt.Errorf("%w: %v", errRefused, err)
		}
	}
	return nil
}

func formatCommand(args ...any) (words []string) {
	for _, a := range args {
		words = append(words, fmt.Sprint(a))
	}
	return words
}

// do sends one command.
func (c *client) do(args ...any) reply { return c.send(formatCommand(args...)) }

// execMulti sends commands between MULTI and EXEC, and returns the reply to EXEC.
func (c *client) execMulti(commands ...[]string) reply {
	return c.send(append(append([][]string{{"MULTI"}}, commands...), []string{"EXEC"})...)
}

// send sends commands and returns the reply to the last one.
func (c *client) send(commands ...[]string) reply {
	for deadline := time.Now().Add(progressTimeout); ; time.Sleep(pollInterval) {
		r := c.sendPipeline(commands...)[len(commands)-1]
		if !c.retries || !errors.Is(r.err, errRefused) || time.Now().After(deadline) {
			return r
		}
	}
}

// sendPipeline sends commands in one pipeline and returns a reply for each.
func (c *client) sendPipeline(commands ...[]string) []reply {
	var raw []byte
	err := c.connect()
	if err == nil {
		if raw, err = c.conn.Do(false, commands); err != nil {
			err = c.closeBroken(err)
		}
	}
	replies := make([]reply, len(commands))
	for i := range replies {
		if len(raw) == 0 {
			replies[i].err = err
		} else {
			replies[i], raw = c.parseReply(raw)
		}
	}
	return replies
}

// closeBroken closes a failed connection and returns the error for its outstanding commands.
func (c *client) closeBroken(err error) error {
	c.close()
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return fmt.Errorf("no answer: %w", err)
	}
	c.h.countError("the connection broke")
	return fmt.Errorf("%w: %v", errUnknown, err)
}

// parseReply parses the first reply in b, which must contain only complete replies.
func (c *client) parseReply(b []byte) (r reply, rest []byte) {
	t, rest, err := resp.Next(b)
	r = reply{null: t.Kind == '_', text: string(t.Text), err: err}
	for i := int64(0); t.Nests() && i < t.N; i++ {
		var item reply
		if item, rest = c.parseReply(rest); item.err != nil {
			r.err = fmt.Errorf("an error among replies: %s", item.text)
		}
		r.items = append(r.items, item)
	}
	if t.Kind == '-' {
		c.h.countError(r.text)
		switch word, _, _ := strings.Cut(r.text, " "); word {
		case "UNKNOWN":
			r.err = fmt.Errorf("%w: %s", errUnknown, r.text)
		case "WRONGTYPE", "NOGROUP": // no injected fault can cause these errors
			r.err = errors.New(r.text)
		default:
			r.err = fmt.Errorf("%w: %s", errRefused, r.text)
		}
	}
	return r, rest
}
