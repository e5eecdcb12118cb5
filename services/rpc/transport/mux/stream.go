package mux

import (
	"bufio"
	"io"
	"sync/atomic"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
)

// Stream is one byte stream of a connection. When its owner closes it, pending reads and writes
// return.
type Stream interface {
	io.Reader
	io.Writer
	// TryWrite writes all of p if it can do so without blocking, and otherwise writes nothing.
	TryWrite(p []byte) (bool, error)
}

// Streams are the streams of one connection.
type Streams struct {
	Small, Bulk, Snapshot Stream
}

// Stats holds traffic counters. Several sessions may share one Stats.
type Stats struct {
	FramesIn, FramesOut atomic.Uint64
	BytesIn, BytesOut   atomic.Uint64
	Writes              atomic.Uint64 // number of writes used to send the frames
	Busy                atomic.Uint64 // requests that were refused
	Queued              atomic.Int64  // bytes that wait to be written
	Buffered            atomic.Int64  // bytes of messages that are not complete
	Served              atomic.Int64  // incoming requests that are running
	Senders             atomic.Int64  // messages that wait for queue space or for their turn
}

// maxBody is the longest frame body: a deadline followed by a chunk.
const maxBody = wire.MaxChunk + 4

// frames reads frames off a stream.
type frames struct {
	r     *bufio.Reader
	stats *Stats
}

func newFrames(r io.Reader, stats *Stats) *frames {
	return &frames{bufio.NewReaderSize(r, 64<<10), stats}
}

// readHeader reads the next frame's header. The caller must then read or skip the body.
func (f *frames) readHeader() (wire.Header, error) {
	b, err := f.r.Peek(wire.HeaderSize)
	if err != nil {
		if len(b) > 0 && err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		return wire.Header{}, err
	}
	h, err := wire.DecodeHeader(b)
	if err != nil {
		return h, err
	}
	if h.Length > maxBody {
		return h, violationError("frame of %d bytes, more than %d", h.Length, maxBody)
	}
	f.stats.FramesIn.Add(1)
	f.stats.BytesIn.Add(uint64(wire.HeaderSize + h.Length))
	_, err = f.r.Discard(wire.HeaderSize)
	return h, err
}

// readBody appends the body of h to dst.
func (f *frames) readBody(dst []byte, h wire.Header) ([]byte, error) {
	from := len(dst)
	if need := from + int(h.Length); cap(dst) < need {
		grown := make([]byte, from, grownCapacity(from, need))
		copy(grown, dst)
		dst = grown
	}
	dst = dst[:from+int(h.Length)]
	if _, err := io.ReadFull(f.r, dst[from:]); err != nil {
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		return dst[:from], err
	}
	return dst, nil
}

// grownCapacity returns the new capacity for a buffer that has n bytes and needs more. It doubles the
// buffer, because the peer is not trusted to declare the message's total length.
func grownCapacity(n, need int) int {
	if n == 0 {
		return need
	}
	return max(need, 2*n)
}

// skipBody reads and discards the body of the frame with header h.
func (f *frames) skipBody(h wire.Header) error {
	_, err := f.r.Discard(int(h.Length))
	return err
}

func violationError(format string, args ...any) error {
	return dberr.New(dberr.ProtocolViolation, format, args...)
}
