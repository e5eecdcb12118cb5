package redisdiff

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"nodedb.internal/services/redis/resp"
)

// replyTimeout is the timeout for a server that hangs.
const replyTimeout = time.Minute

// Conn is a Redis client that returns raw replies. It is not safe for concurrent use.
type Conn struct {
	net.Conn
	v3     bool
	unread []byte
}

// Dial connects to addr and sends initial commands that must succeed, such as AUTH and SELECT.
func Dial(addr string, first ...[]string) (*Conn, error) {
	socket, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	c := &Conn{Conn: socket}
	for _, args := range first {
		if reply, err := c.Do(false, [][]string{args}); err != nil || reply[0] == '-' {
			c.Close()
			return nil, errors.Join(fmt.Errorf("%s: %q", args[0], reply), err)
		}
	}
	return c, nil
}

// Do sends commands in one pipeline and returns their concatenated replies. It can be used as a
// Target.
func (c *Conn) Do(v3 bool, commands [][]string) (replies []byte, err error) {
	if v3 != c.v3 {
		c.v3 = v3
		if _, err := c.Do(v3, [][]string{{"HELLO", map[bool]string{false: "2", true: "3"}[v3]}}); err != nil {
			return nil, err
		}
	}
	var w resp.Writer
	for _, args := range commands {
		w.Array(len(args))
		for _, a := range args {
			w.String(a)
		}
	}
	c.SetWriteDeadline(time.Now().Add(replyTimeout))
	written := make(chan error, 1)
	go func() { // a server may stop reading until the client reads its replies
		_, err := c.Write(w.Buf)
		written <- err
	}()
	for range commands {
		reply, err := c.Next()
		if err != nil {
			return replies, err
		}
		replies = append(replies, reply...)
	}
	return replies, <-written
}

// Next returns the next reply or pushed message.
func (c *Conn) Next() ([]byte, error) {
	c.SetReadDeadline(time.Now().Add(replyTimeout))
	for {
		reply, rest, err := resp.Cut(c.unread)
		if !errors.Is(err, io.ErrUnexpectedEOF) {
			c.unread = rest
			return reply, err
		}
		if len(c.unread) == cap(c.unread) {
			c.unread = slices.Grow(c.unread, 64<<10)
		}
		n, err := c.Read(c.unread[len(c.unread):cap(c.unread)])
		if c.unread = c.unread[:len(c.unread)+n]; err != nil {
			return nil, err
		}
	}
}

// Events subscribes c to keyspace events and returns a function for Config.Events. That function
// waits for the events of all commands sent through writer so far.
func (c *Conn) Events(writer Target) (func() ([]string, error), error) {
	const end = "__key-end"
	_, err := c.Do(false, [][]string{{"PSUBSCRIBE", "__key*"}})
	return func() (events []string, err error) {
		if _, err := writer(false, [][]string{{"PUBLISH", end, ""}}); err != nil {
			return nil, err
		}
		for {
			raw, err := c.Next()
			if err != nil {
				return nil, err
			}
			m, _, _ := parseReply(raw)
			if len(m.items) != 4 {
				return nil, fmt.Errorf("%q is not a pub/sub message", raw)
			}
			if m.items[2].text == end {
				return events, nil
			}
			events = append(events, m.items[2].text+" "+m.items[3].text)
		}
	}, err
}

// reply is a parsed reply, including its nested replies.
type reply struct {
	kind      byte
	raw, text string
	items     []reply
}

func parseReply(b []byte) (r reply, rest []byte, err error) {
	t, rest, err := resp.Next(b)
	if err != nil {
		return r, nil, fmt.Errorf("read %s: %w", abbreviate(string(b)), err)
	}
	r = reply{kind: t.Kind, text: string(t.Text)}
	for i := int64(0); t.Nests() && i < t.N; i++ {
		var item reply
		if item, rest, err = parseReply(rest); err != nil {
			return r, nil, err
		}
		r.items = append(r.items, item)
	}
	r.raw = string(b[:len(b)-len(rest)])
	return r, rest, nil
}

// sendCommands sends the commands and returns one parsed reply for each.
func (t Target) sendCommands(v3 bool, commands ...[]string) ([]reply, error) {
	b, err := t(v3, commands)
	replies := make([]reply, len(commands))
	for i := 0; i < len(replies) && err == nil; i++ {
		replies[i], b, err = parseReply(b)
	}
	if err == nil && len(b) > 0 {
		err = fmt.Errorf("unexpected extra reply: %s", abbreviate(string(bytes.TrimSpace(b))))
	}
	return replies, err
}

// abbreviate formats an argument or a reply for a report, truncating it if it is long.
func abbreviate(s string) string {
	const most = 400
	switch {
	case len(s) > most:
		return fmt.Sprintf("%q...(%d bytes)", s[:most], len(s))
	case s == "" || strings.ContainsFunc(s, func(c rune) bool { return c <= ' ' || c > '~' || c == '"' }):
		return fmt.Sprintf("%q", s)
	}
	return s
}
