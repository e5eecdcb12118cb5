package codec

import (
	"encoding/binary"

	"nodedb.internal/services/base/dberr"
)

// ErrCorrupt reports stored bytes that no encoder has written.
var ErrCorrupt error = dberr.New(dberr.DataCorrupted, "stored time-series data is corrupt")

// Decoder reads encoded values one after another. After the first malformed value its results
// are meaningless but within the requested bounds, so a caller may check Err once at the end.
type Decoder struct {
	rest   []byte
	failed bool

	runValues, runLengths, nulls, lengths []int64
	dictionary                            []string
}

// Reset starts reading p.
func (d *Decoder) Reset(p []byte) { d.rest, d.failed = p, false }

// Rest returns the bytes that have not been read.
func (d *Decoder) Rest() []byte { return d.rest }

// Require marks the input as corrupt unless ok is true. It reports whether the input is still good.
func (d *Decoder) Require(ok bool) bool {
	if !ok {
		d.rest, d.failed = nil, true
	}
	return !d.failed
}

// Err returns ErrCorrupt if anything read since Reset was malformed.
func (d *Decoder) Err() error {
	if d.failed {
		return ErrCorrupt
	}
	return nil
}

// Finish is like Err, but also requires that all input has been read.
func (d *Decoder) Finish() error {
	d.Require(len(d.rest) == 0)
	return d.Err()
}

// Bytes returns the next n bytes without copying them, or nil if fewer are left.
func (d *Decoder) Bytes(n int) []byte {
	if !d.Require(n >= 0 && n <= len(d.rest)) {
		return nil
	}
	p := d.rest[:n]
	d.rest = d.rest[n:]
	return p
}

// Byte reads one byte.
func (d *Decoder) Byte() byte {
	if p := d.Bytes(1); p != nil {
		return p[0]
	}
	return 0
}

// Uvarint reads an unsigned integer of variable length.
func (d *Decoder) Uvarint() uint64 {
	n, width := binary.Uvarint(d.rest)
	if !d.Require(width > 0) {
		return 0
	}
	d.rest = d.rest[width:]
	return n
}

// Varint reads a signed integer of variable length.
func (d *Decoder) Varint() int64 {
	n := d.Uvarint()
	return int64(n>>1) ^ -int64(n&1)
}

// Count reads an unsigned integer that must not exceed limit.
func (d *Decoder) Count(limit int) int {
	n := d.Uvarint()
	if !d.Require(limit >= 0 && n <= uint64(limit)) {
		return 0
	}
	return int(n)
}

func (d *Decoder) fixed64() int64 {
	if p := d.Bytes(8); p != nil {
		return int64(binary.LittleEndian.Uint64(p))
	}
	return 0
}

// Resize returns a slice of n elements with unspecified contents. It reuses the memory of s if it can.
func Resize[T any](s []T, n int) []T {
	if n <= cap(s) {
		return s[:n]
	}
	return make([]T, n, n+n/4)
}
