package pgwire

import (
	"bytes"
	"io"

	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/services/base/dberr"
)

// copyChunk is the size up to which small CopyData messages are combined.
const copyChunk = 64 << 10

var errCopyCanceled = dberr.New(dberr.QueryCanceled, "canceling statement due to user request")

// copySource reads COPY data from a client. It combines small messages, because psql sends one
// message per line.
type copySource struct {
	c    *conn
	buf  []byte
	long []byte // a long message to return after buf
	last error  // the error to return after buf and long
}

func newCopySource(c *conn) *copySource {
	c.mu.Lock()
	c.inCopy, c.canceled = true, false
	c.mu.Unlock()
	return &copySource{c: c}
}

// Next returns the next piece of data.
func (s *copySource) Next() ([]byte, error) {
	if long := s.long; long != nil {
		s.buf, s.long = s.buf[:0], nil
		return long, nil
	}
	s.buf = s.buf[:0]
	for s.last == nil {
		typ, body, err := s.nextMessage()
		if err != nil {
			s.finish(err)
			break
		}
		switch typ {
		case 'd':
			if len(body) >= copyChunk {
				if len(s.buf) == 0 {
					return body, nil
				}
				s.long = body // valid until the next message is read
				return s.buf, nil
			}
			s.buf = append(s.buf, body...)
			if len(s.buf) >= copyChunk || !s.c.Buffered() {
				return s.buf, nil
			}
		case 'c':
			s.finish(io.EOF)
		case 'f':
			reason, _, _ := bytes.Cut(body, []byte{0})
			message, err := s.c.text(reason)
			if err != nil {
				message = "the reason is not in the client's encoding"
			}
			s.finish(&session.CopyFailure{Message: message})
		case 'H', 'S':
			// Clients send Sync or Flush after Execute, before they learn that the statement is a
			// COPY.
		case 'X':
			s.finish(listener.ErrCloseSilently)
		default:
			s.finish(dberr.New(dberr.ProtocolViolation, "unexpected message type 0x%02X during COPY from stdin", typ))
		}
	}
	if len(s.buf) > 0 {
		return s.buf, nil
	}
	return nil, s.last
}

// nextMessage returns the message that was read ahead, if there is one, and otherwise reads the next
// message.
func (s *copySource) nextMessage() (byte, []byte, error) {
	if typ := s.c.out.next; typ != 0 {
		s.c.out.next = 0
		return typ, s.c.out.nextBody, nil
	}
	return s.c.receive()
}

func (s *copySource) finish(last error) {
	s.last = last
	s.c.mu.Lock()
	s.c.inCopy, s.c.canceled = false, false
	s.c.mu.Unlock()
}
