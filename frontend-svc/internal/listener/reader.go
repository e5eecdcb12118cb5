package listener

import (
	"encoding/binary"
	"io"

	"nodedb.internal/services/base/dberr"
)

const (
	readBuffer = 8 << 10
	// growStep is how much memory a long message gets before its body has arrived.
	growStep = 64 << 10
	// maxDeclaredLength is the largest body length that a valid message header can declare.
	maxDeclaredLength = 1 << 30
	// ProgressStep is how many bytes of a message have to arrive to renew its deadline, so that
	// a client cannot hold memory by sending one byte now and then.
	ProgressStep = 32 << 10
)

// reader splits the client's input into messages. A body is valid until the next call. The memory
// for a body grows with the bytes that have arrived, and not with the length that the header
// declares.
type reader struct {
	src  io.Reader
	buf  []byte
	r, w int // buf[r:w] has been read but not consumed
	max  int // maximum body length
	// reserve accounts for memory beyond readBuffer. It returns false if not enough is available.
	reserve func(n int) bool
	// progress, if set, is called when the reader begins to wait for the rest of a message, and
	// after each ProgressStep bytes of it.
	progress func()
	// nextStep is the number of unused bytes at which progress is due. It is 0 between messages.
	nextStep int
}

func newReader(src io.Reader, max int, reserve func(int) bool) *reader {
	return &reader{src: src, buf: make([]byte, readBuffer), max: max, reserve: reserve}
}

// hasBufferedMessage reports whether the next message is completely buffered, so that next will not block.
func (r *reader) hasBufferedMessage() bool {
	if r.w-r.r < 5 {
		return false
	}
	n := binary.BigEndian.Uint32(r.buf[r.r+1:])
	return n < maxDeclaredLength && r.w-r.r >= 1+int(n)
}

// next returns the type and body of the next message.
func (r *reader) next() (byte, []byte, error) {
	if r.r == r.w {
		r.r, r.w = 0, 0
	}
	if r.nextStep == 0 {
		r.shrink()
	}
	if err := r.fill(5); err != nil {
		if err == io.ErrUnexpectedEOF && r.w == r.r {
			err = io.EOF
		}
		return 0, nil, err
	}
	typ := r.buf[r.r]
	n := binary.BigEndian.Uint32(r.buf[r.r+1:])
	if n < 4 || n > maxDeclaredLength+4 {
		return 0, nil, dberr.New(dberr.ProtocolViolation, "invalid message length %d", int32(n))
	}
	body := int(n) - 4
	if body > r.max {
		return 0, nil, dberr.New(dberr.ProgramLimitExceeded, "a message of %d bytes is longer than the limit of %d", body, r.max)
	}
	if err := r.fill(5 + body); err != nil {
		return 0, nil, err
	}
	b := r.buf[r.r+5 : r.r+5+body : r.r+5+body]
	r.r, r.nextStep = r.r+5+body, 0
	return typ, b, nil
}

// peekType waits for the first byte of the next message and returns it. It may overwrite the body
// of the previous message.
func (r *reader) peekType() (byte, error) {
	if r.r == r.w {
		n, err := io.ReadAtLeast(r.src, r.buf[:readBuffer], 1)
		if r.r, r.w = 0, n; err != nil {
			return 0, err
		}
	}
	return r.buf[r.r], nil
}

// fill reads until n unused bytes are in buf.
func (r *reader) fill(n int) error {
	for r.w-r.r < n {
		if r.r > 0 && r.r+n > len(r.buf) {
			r.w = copy(r.buf, r.buf[r.r:r.w])
			r.r = 0
		}
		if r.w == len(r.buf) {
			if err := r.grow(min(n, max(growStep, 2*len(r.buf)))); err != nil {
				return err
			}
		}
		if have := r.w - r.r; have > 0 && have >= r.nextStep {
			if r.nextStep = have + ProgressStep; r.progress != nil {
				r.progress()
			}
		}
		m, err := r.src.Read(r.buf[r.w:])
		r.w += m
		if err != nil && r.w-r.r < n {
			if err == io.EOF {
				err = io.ErrUnexpectedEOF
			}
			return err
		}
	}
	return nil
}

func (r *reader) grow(n int) error {
	if !r.reserve(n - len(r.buf)) {
		return dberr.New(dberr.OutOfMemory, "out of memory for receiving large messages").
			WithHint("Send the data in smaller pieces, or retry later.")
	}
	buf := make([]byte, n)
	r.w = copy(buf, r.buf[r.r:r.w])
	r.r, r.buf = 0, buf
	return nil
}

// shrink releases the memory of a long message. Its buffer ended where the message did, so the only
// unused bytes are those of peekType, which fit the small buffer.
func (r *reader) shrink() {
	if len(r.buf) > growStep {
		r.reserve(readBuffer - len(r.buf))
		buf := make([]byte, readBuffer)
		r.r, r.w, r.buf = 0, copy(buf, r.buf[r.r:r.w]), buf
	}
}

// release frees all memory. The reader must not be used afterwards.
func (r *reader) release() {
	if r.buf != nil {
		r.reserve(readBuffer - len(r.buf))
		r.buf, r.r, r.w = nil, 0, 0
	}
}
