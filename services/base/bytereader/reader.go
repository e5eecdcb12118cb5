// Package bytereader reads numbers and byte strings from untrusted input, with every length checked.
//
// A Reader keeps its first error. After an error it has no input left and every read returns zero,
// so a decoder can read a whole structure and check Err once:
//
//	r := bytereader.New(message)
//	id, name := r.Uvarint(), r.Bytes()
//	if err := r.End(); err != nil {
//		return fmt.Errorf("decode greeting: %w", err)
//	}
//
// The errors of this package have no SQLSTATE, because only the decoder knows whether bad input
// means corrupt data or a protocol violation. A Reader allocates only to report an error, and is not
// safe for concurrent use.
package bytereader

import (
	"encoding/binary"
	"errors"
	"fmt"
)

var (
	errTruncated = errors.New("input is truncated")
	errNumber    = errors.New("number is truncated or too large")
)

// Reader consumes a byte slice from the front. Decoders usually embed it.
type Reader struct {
	b   []byte
	err error
}

// New returns a Reader of b. The slices that it returns share b's memory.
func New(b []byte) Reader { return Reader{b: b} }

// Err returns the first error.
func (r *Reader) Err() error { return r.err }

// End returns the first error, or an error if input is left.
func (r *Reader) End() error {
	if len(r.b) > 0 {
		r.Fail(fmt.Errorf("%d bytes are left over", len(r.b)))
	}
	return r.err
}

// Fail discards the remaining input and records err, which must not be nil, unless there already is
// an error.
func (r *Reader) Fail(err error) {
	if r.err == nil {
		r.err = err
	}
	r.b = nil
}

// Len returns the number of unread bytes.
func (r *Reader) Len() int { return len(r.b) }

// Rest returns the unread bytes without consuming them.
func (r *Reader) Rest() []byte { return r.b }

// Resume continues after another decoder has consumed a prefix of Rest and has left rest.
func (r *Reader) Resume(rest []byte) {
	if r.err == nil {
		r.b = rest
	}
}

// Take reads n bytes. Appending to the result does not overwrite the input.
func (r *Reader) Take(n int) []byte {
	if uint(n) > uint(len(r.b)) {
		r.Fail(errTruncated)
		return nil
	}
	p := r.b[:n:n]
	r.b = r.b[n:]
	return p
}

// Byte reads one byte.
func (r *Reader) Byte() byte {
	if len(r.b) == 0 {
		r.Fail(errTruncated)
		return 0
	}
	c := r.b[0]
	r.b = r.b[1:]
	return c
}

// Uint16 reads a big-endian number of two bytes.
func (r *Reader) Uint16() uint16 {
	if len(r.b) < 2 {
		r.Fail(errTruncated)
		return 0
	}
	u := binary.BigEndian.Uint16(r.b)
	r.b = r.b[2:]
	return u
}

// Uint32 reads a big-endian number of four bytes.
func (r *Reader) Uint32() uint32 {
	if len(r.b) < 4 {
		r.Fail(errTruncated)
		return 0
	}
	u := binary.BigEndian.Uint32(r.b)
	r.b = r.b[4:]
	return u
}

// Uint64 reads a big-endian number of eight bytes.
func (r *Reader) Uint64() uint64 {
	if len(r.b) < 8 {
		r.Fail(errTruncated)
		return 0
	}
	u := binary.BigEndian.Uint64(r.b)
	r.b = r.b[8:]
	return u
}

// Uvarint reads what binary.AppendUvarint wrote.
func (r *Reader) Uvarint() uint64 {
	u, n := binary.Uvarint(r.b)
	if n <= 0 {
		r.Fail(errNumber)
		return 0
	}
	r.b = r.b[n:]
	return u
}

// Varint reads what binary.AppendVarint wrote.
func (r *Reader) Varint() int64 {
	i, n := binary.Varint(r.b)
	if n <= 0 {
		r.Fail(errNumber)
		return 0
	}
	r.b = r.b[n:]
	return i
}

// UpTo reads a uvarint, and fails if it exceeds limit.
func (r *Reader) UpTo(limit uint64) uint64 {
	u, n := binary.Uvarint(r.b)
	switch {
	case n <= 0:
		r.Fail(errNumber)
	case u > limit:
		r.Fail(fmt.Errorf("number %d exceeds %d", u, limit))
	default:
		r.b = r.b[n:]
		return u
	}
	return 0
}

// Count reads the length of a list as a uvarint. It fails unless the remaining input can hold that
// many elements of minSize bytes, which must be positive, so the caller may allocate the list.
func (r *Reader) Count(minSize int) int {
	n := r.Uvarint()
	if n > uint64(len(r.b)/minSize) {
		r.Fail(fmt.Errorf("a list of %d elements does not fit in %d bytes", n, len(r.b)))
		return 0
	}
	return int(n)
}

// Bytes reads a uvarint and then that many bytes.
func (r *Reader) Bytes() []byte {
	n := r.Uvarint()
	if n > uint64(len(r.b)) {
		r.Fail(fmt.Errorf("a string of %d bytes does not fit in %d bytes", n, len(r.b)))
		return nil
	}
	return r.Take(int(n))
}
