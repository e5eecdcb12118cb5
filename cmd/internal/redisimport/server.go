package redisimport

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"strconv"
	"strings"
	"time"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/resp"
)

// Server holds the address of a server and the credentials for it.
type Server struct {
	Addr           string // host:port
	TLS            bool
	User, Password string
	// Database is the path of the URL, and may be empty.
	Database string
}

// String returns the address without the password.
func (s Server) String() string { return s.Addr }

// errAddress does not quote the address, because any part of it could be a password.
var errAddress = errors.New("want HOST:PORT, or redis://USER:PASSWORD@HOST:PORT/DATABASE (rediss:// for TLS) " +
	"with special characters written as %XX")

// ParseServer parses host:port, or a redis:// or rediss:// URL.
func ParseServer(address string, usualPort int) (Server, error) {
	if !strings.Contains(address, "://") {
		address = "redis://" + address
	}
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "redis" && u.Scheme != "rediss" || u.Hostname() == "" ||
		strings.ContainsAny(address, "?#") || strings.Contains(u.Path, "@") {
		return Server{}, errAddress
	}
	s := Server{Addr: u.Host, TLS: u.Scheme == "rediss", User: u.User.Username(), Database: strings.TrimPrefix(u.Path, "/")}
	if u.Port() == "" {
		s.Addr = net.JoinHostPort(u.Hostname(), strconv.Itoa(usualPort))
	}
	var hasPassword bool
	if s.Password, hasPassword = u.User.Password(); !hasPassword { // Like redis-cli, treat a single value as the password.
		s.User, s.Password = "", s.User
	}
	return s, nil
}

// ioTimeout limits the wait for a server that neither reads nor sends anything.
const ioTimeout = 2 * time.Minute

// conn is a RESP2 connection.
type conn struct {
	server      Server
	socket      net.Conn
	in          *bufio.Reader
	stop        func() bool
	replyBudget int64 // remaining byte budget for the current pipeline's replies
}

type command = []string

// reply is a string, an integer, an array, or an error with its message in text.
type reply struct {
	kind  byte // as in resp.Token
	text  string
	n     int64
	items []reply
}

// refusal is an error reply, or another error that affects only one key.
type refusal string

func (r refusal) Error() string { return string(r) }

var errTooLarge = refusal(fmt.Sprintf("it has a value of more than %d MiB", keyspace.MaxValue>>20))

// err returns the first error in a reply.
func (r reply) err() error {
	if r.kind == '-' {
		return refusal(r.text)
	}
	return firstError(r.items)
}

func firstError(replies []reply) error {
	for _, r := range replies {
		if err := r.err(); err != nil {
			return err
		}
	}
	return nil
}

// at returns an item of an array, or a null reply if i is out of range.
func (r reply) at(i int) reply {
	if i < len(r.items) {
		return r.items[i]
	}
	return reply{kind: '_'}
}

// field returns the value for name in an array of alternating names and values.
func (r reply) field(name string) reply {
	for i := 0; i < len(r.items); i += 2 {
		if r.items[i].text == name {
			return r.at(i + 1)
		}
	}
	return reply{kind: '_'}
}

func (r reply) texts() []string {
	all := make([]string, len(r.items))
	for i, item := range r.items {
		all[i] = item.text
	}
	return all
}

// dial connects and logs in. The connection is closed when ctx ends.
func dial(ctx context.Context, s Server) (*conn, error) {
	dialer := &net.Dialer{Timeout: 10 * time.Second}
	connect := dialer.DialContext
	if s.TLS {
		connect = (&tls.Dialer{NetDialer: dialer}).DialContext
	}
	socket, err := connect(ctx, "tcp", s.Addr)
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", s, err)
	}
	c := &conn{server: s, socket: socket, in: bufio.NewReaderSize(socket, 64<<10), stop: context.AfterFunc(ctx, func() { socket.Close() })}
	hello := command{"PING"}
	if s.User != "" {
		hello = command{"AUTH", s.User, s.Password}
	} else if s.Password != "" {
		hello = command{"AUTH", s.Password}
	}
	if _, err := c.call(hello...); err != nil {
		c.close()
		text := err.Error()
		if s.Password != "" { // A server that does not know AUTH echoes its arguments.
			text, _, _ = strings.Cut(text, ", with args")
		}
		return nil, fmt.Errorf("log in at %s: %s", s, text)
	}
	return c, nil
}

func (c *conn) close() {
	c.stop()
	c.socket.Close()
}

// call sends one command and returns its reply. An error reply is returned as a refusal.
func (c *conn) call(args ...string) (reply, error) {
	replies, err := c.pipeline([]command{args})
	if err != nil {
		return reply{}, err
	}
	return replies[0], replies[0].err()
}

// pipeline sends the commands and returns one reply for each. After an error, the connection is
// unusable.
func (c *conn) pipeline(commands []command) ([]reply, error) {
	var w resp.Writer
	for _, args := range commands {
		w.Array(len(args))
		for _, a := range args {
			w.String(a)
		}
	}
	c.socket.SetDeadline(time.Now().Add(ioTimeout))
	written := make(chan error, 1)
	go func() { // Write concurrently, because a server may stop reading until its replies are read.
		_, err := c.socket.Write(w.Buf)
		written <- err
	}()
	replies := make([]reply, len(commands))
	c.replyBudget = maxReplies
	var err error
	for i := 0; i < len(replies) && err == nil; i++ {
		c.socket.SetDeadline(time.Now().Add(ioTimeout))
		replies[i], err = c.readReply(0)
	}
	if err != nil {
		c.socket.Close()
		<-written
	} else if err = <-written; err == nil {
		return replies, nil
	}
	return nil, fmt.Errorf("talk to %s: %w", c.server, err)
}

// maxReplies limits the memory for the replies to one pipeline, which normally need far less. Each
// reply counts as replySize plus the length of its text.
const (
	maxReplies = 1 << 30
	replySize  = 256
)

var (
	errNotRESP = errors.New("its reply is not valid in the Redis protocol")
	errEndless = fmt.Errorf("its reply is larger than %d MiB", maxReplies>>20)
)

// readReply reads one reply. It converts a string that is too large for a keyspace to an error reply.
func (c *conn) readReply(depth int) (r reply, err error) {
	line, err := c.in.ReadSlice('\n')
	if err != nil {
		return r, err
	} else if len(line) < 3 || depth > 8 {
		return r, errNotRESP
	} else if c.replyBudget -= replySize + int64(len(line)); c.replyBudget < 0 {
		return r, errEndless
	}
	r = reply{kind: line[0], text: string(line[1 : len(line)-2])}
	n, ok := resp.ParseInt(r.text)
	switch {
	case r.kind == '+' || r.kind == '-':
	case !ok || !strings.ContainsRune(":$*", rune(r.kind)):
		err = errNotRESP
	case r.kind == ':':
		r.n = n
	case n < 0:
		r = reply{kind: '_'}
	case r.kind == '*':
		for ; n > 0 && err == nil; n-- {
			var item reply
			item, err = c.readReply(depth + 1)
			r.items = append(r.items, item)
		}
	case n > keyspace.MaxValue:
		r = reply{kind: '-', text: string(errTooLarge)}
		_, err = io.CopyN(io.Discard, c.in, n+2)
	default:
		c.replyBudget -= n
		b := make([]byte, n+2)
		_, err = io.ReadFull(c.in, b)
		r.text = string(b[:n])
	}
	return r, err
}
