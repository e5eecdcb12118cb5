package resp

import (
	"bytes"
	"encoding/hex"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/redis/resp"
)

const (
	firstBuffer = 4 << 10
	// keptBuffer is the buffer size that a connection may keep indefinitely without reserving
	// memory.
	keptBuffer = 64 << 10
	// pipelineBuffer is the size to which the input buffer grows for a client that fills it with
	// every read. Longer segments need fewer disk syncs.
	pipelineBuffer = 512 << 10

	maxLine = 64 << 10 // limit for an inline command or a length line
	maxArgs = 1 << 20
	// These limits apply before login, as in Redis.
	maxArgsBeforeLogin, maxBulkBeforeLogin = 10, 16 << 10
)

// reader parses a client's input into commands. Its memory grows with the bytes actually received,
// not with the lengths that the client declares.
type reader struct {
	buf  []byte
	r, w int // buf[r:w] was received but not consumed
	// max is the maximum length of a command. known is set once the client has logged in.
	max      int
	loggedIn bool
	// reserve accounts for memory beyond keptBuffer, and returns false if it is not available.
	reserve func(n int) bool

	args [][]byte
	// For an incomplete command, checked is the number of bytes validated so far and missing is the
	// number of arguments still to come.
	checked, missing int
}

func protocolError(format string, args ...any) error {
	return dberr.New(dberr.ProtocolViolation, "Protocol error: "+format, args...)
}

// next returns the next command, or nil if it is incomplete. The arguments are valid until the next
// call of next or freeSpace.
func (r *reader) next() (args [][]byte, err error) {
	for r.r < r.w {
		b, n := r.buf[r.r:r.w], 0
		if r.args = r.args[:0]; b[0] == '*' {
			n, err = r.parseMultibulk(b)
		} else {
			n, err = r.parseInline(b)
		}
		if n == 0 {
			break
		}
		if r.r += n; len(r.args) > 0 {
			return r.args, nil
		}
	}
	if cap(r.args) > 256 {
		r.args = nil
	}
	return nil, err
}

// parseMultibulk parses the command at the start of b and returns its length, or 0 if it is incomplete.
func (r *reader) parseMultibulk(b []byte) (int, error) {
	if r.missing > 0 { // resume, so that validated bytes are not parsed again on every read
		if err := r.parseBulks(b, false); err != nil || r.missing > 0 {
			return 0, err
		}
	}
	count, n, ok := parseLengthLine(b)
	switch {
	case n == 0 && len(b) > maxLine:
		return 0, protocolError("too big mbulk count string")
	case n == 0:
		return 0, nil
	case !ok || count > maxArgs:
		return 0, protocolError("invalid multibulk length")
	case count > maxArgsBeforeLogin && !r.loggedIn:
		return 0, protocolError("unauthenticated multibulk length")
	}
	r.checked, r.missing = n, int(max(count, 0))
	if err := r.parseBulks(b, true); err != nil || r.missing > 0 {
		return 0, err
	}
	return r.checked, nil
}

// parseBulks advances over the remaining arguments that were received completely. If keep is set, it
// appends them to r.args.
func (r *reader) parseBulks(b []byte, keep bool) error {
	for ; r.missing > 0; r.missing-- {
		rest := b[r.checked:]
		size, n, ok := parseLengthLine(rest)
		switch {
		case n == 0 && len(rest) > maxLine:
			return protocolError("too big bulk count string")
		case n == 0:
			return nil
		case rest[0] != '$':
			return protocolError("expected '$', got '%s'", rest[:1])
		case !ok || size < 0 || size > 512<<20:
			return protocolError("invalid bulk length")
		case size > maxBulkBeforeLogin && !r.loggedIn:
			return protocolError("unauthenticated bulk length")
		case r.checked+n+int(size)+2 > r.max:
			return protocolError("invalid bulk length: a command may have at most %d bytes", r.max)
		case n+int(size)+2 > len(rest):
			return nil
		}
		end := n + int(size)
		if r.checked += end + 2; keep {
			r.args = append(r.args, rest[n:end:end])
		}
	}
	return nil
}

// parseLengthLine parses a line that consists of a type byte and a number. n is the length of the line, or 0
// if it is incomplete.
func parseLengthLine(b []byte) (number int64, n int, ok bool) {
	if len(b) >= 4 && b[0] != '\r' && b[1]-'1' < 9 { // fast path for one or two digits
		if b[2] == '\r' {
			return int64(b[1] - '0'), 4, true
		}
		if len(b) >= 5 && b[2]-'0' < 10 && b[3] == '\r' {
			return int64(b[1]-'0')*10 + int64(b[2]-'0'), 5, true
		}
	}
	end := bytes.IndexByte(b[:min(len(b), maxLine-1)], '\r')
	if end < 0 || end+2 > len(b) {
		return 0, 0, false
	}
	number, ok = resp.ParseInt(b[min(1, end):end])
	return number, end + 2, ok
}

const blanks = " \t\r\n\v\f"

// parseInline is like parseMultibulk for an inline command, as typed by a person. It removes quotes in place.
func (r *reader) parseInline(b []byte) (int, error) {
	end := bytes.IndexByte(b[:min(len(b), maxLine)], '\n')
	switch {
	case end < 0 && len(b) >= maxLine:
		return 0, protocolError("too big inline request")
	case end < 0:
		return 0, nil
	}
	for line := bytes.TrimLeft(b[:end], blanks); len(line) > 0; line = bytes.TrimLeft(line, blanks) {
		arg, rest, ok := parseInlineArg(line)
		if !ok {
			return 0, protocolError("unbalanced quotes in request")
		}
		r.args, line = append(r.args, arg), rest
	}
	return end + 1, nil
}

// parseInlineArg parses the first argument of a line. A quoted section may start in the middle of an
// argument, and ends the argument.
func parseInlineArg(line []byte) (arg, rest []byte, ok bool) {
	i := bytes.IndexAny(line, " \t\r\"'")
	if i < 0 {
		return line, nil, true
	}
	arg, quote := line[:i], line[i]
	if quote != '"' && quote != '\'' {
		return arg, line[i:], true
	}
	for rest = line[i+1:]; len(rest) > 0 && rest[0] != quote; {
		c, n := unescape(rest, quote)
		arg, rest = append(arg, c), rest[n:]
	}
	if len(rest) == 0 || len(rest) > 1 && strings.IndexByte(blanks, rest[1]) < 0 {
		return nil, nil, false
	}
	return arg, rest[1:], true
}

// unescape decodes the first character of quoted text, and returns it with the number of bytes
// consumed.
func unescape(b []byte, quote byte) (c byte, n int) {
	if b[0] != '\\' || len(b) == 1 || quote == '\'' && b[1] != '\'' {
		return b[0], 1
	}
	var one [1]byte
	if len(b) >= 4 && b[1] == 'x' {
		if _, err := hex.Decode(one[:], b[2:4]); err == nil {
			return one[0], 4
		}
	}
	if i := strings.IndexByte("nrtba", b[1]); i >= 0 {
		return "\n\r\t\b\a"[i], 2
	}
	return b[1], 2
}

var errNoMemory = dberr.New(dberr.OutOfMemory, "out of memory for large commands").
	WithHint("Send the data in smaller pieces, or retry later.")

// freeSpace returns the free part of the buffer after next has found no command. The caller reads into
// it and advances r.w.
func (r *reader) freeSpace() ([]byte, error) {
	size, left := len(r.buf), r.w-r.r
	switch filled := r.w == size; {
	case filled && left == size && size >= keptBuffer && !r.loggedIn: // unauthenticated clients may not reserve memory
		return nil, protocolError("unauthenticated command length")
	case filled && left == size:
		if !r.resize(min(max(2*size, firstBuffer), r.max+2*maxLine)) {
			return nil, errNoMemory
		}
	case filled && size < pipelineBuffer && r.loggedIn && r.resize(2*size):
	case size > keptBuffer && left < keptBuffer && (!filled || size > pipelineBuffer):
		r.resize(keptBuffer)
	case r.r > 0:
		r.r, r.w = 0, copy(r.buf, r.buf[r.r:r.w])
	}
	return r.buf[r.w:], nil
}

func (r *reader) resize(size int) bool {
	if !r.reserve(max(size, keptBuffer) - max(len(r.buf), keptBuffer)) {
		return false
	}
	buf := make([]byte, size)
	r.r, r.w = 0, copy(buf, r.buf[r.r:r.w])
	r.buf, r.args = buf, nil
	return true
}
