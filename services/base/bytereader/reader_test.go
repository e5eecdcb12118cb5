package bytereader

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"math/rand/v2"
	"testing"
)

// operation is one kind of read, and the writer of its input. Both reduce the value to a number.
type operation struct {
	write func(dst []byte, v uint64) (out []byte, want uint64)
	read  func(r *Reader) uint64
}

func sum(p []byte) (total uint64) {
	for _, c := range p {
		total += 1 + uint64(c)
	}
	return total
}

var operations = []operation{
	{
		func(dst []byte, v uint64) ([]byte, uint64) { return append(dst, byte(v)), uint64(byte(v)) },
		func(r *Reader) uint64 { return uint64(r.Byte()) },
	},
	{
		func(dst []byte, v uint64) ([]byte, uint64) {
			return binary.BigEndian.AppendUint16(dst, uint16(v)), uint64(uint16(v))
		},
		func(r *Reader) uint64 { return uint64(r.Uint16()) },
	},
	{
		func(dst []byte, v uint64) ([]byte, uint64) {
			return binary.BigEndian.AppendUint32(dst, uint32(v)), uint64(uint32(v))
		},
		func(r *Reader) uint64 { return uint64(r.Uint32()) },
	},
	{
		func(dst []byte, v uint64) ([]byte, uint64) { return binary.BigEndian.AppendUint64(dst, v), v },
		(*Reader).Uint64,
	},
	{
		func(dst []byte, v uint64) ([]byte, uint64) { return binary.AppendUvarint(dst, v), v },
		(*Reader).Uvarint,
	},
	{
		func(dst []byte, v uint64) ([]byte, uint64) { return binary.AppendVarint(dst, int64(v)), v },
		func(r *Reader) uint64 { return uint64(r.Varint()) },
	},
	{
		func(dst []byte, v uint64) ([]byte, uint64) { return binary.AppendUvarint(dst, v%1001), v % 1001 },
		func(r *Reader) uint64 { return r.UpTo(1000) },
	},
	{
		func(dst []byte, v uint64) ([]byte, uint64) {
			p := bytes.Repeat([]byte{byte(v)}, int(v%200))
			return append(binary.AppendUvarint(dst, v%200), p...), sum(p)
		},
		func(r *Reader) uint64 { return sum(r.Bytes()) },
	},
	{
		func(dst []byte, v uint64) ([]byte, uint64) {
			p := bytes.Repeat([]byte{byte(v)}, 3*int(v%5))
			return append(binary.AppendUvarint(dst, v%5), p...), sum(p)
		},
		func(r *Reader) uint64 { return sum(r.Take(3 * r.Count(3))) },
	},
}

func TestMessagesRoundTripAndEveryPrefixFails(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		var message []byte
		ops, want := make([]operation, 1+rng.IntN(8)), make([]uint64, 8)
		for i := range ops {
			ops[i] = operations[rng.IntN(len(operations))]
			message, want[i] = ops[i].write(message, rng.Uint64()>>rng.IntN(64))
		}
		for size := range len(message) + 1 {
			r := New(message[:size])
			for i, op := range ops {
				if got := op.read(&r); r.Err() == nil && got != want[i] {
					t.Fatalf("read %d of %x: got %d, want %d", i, message[:size], got, want[i])
				}
			}
			if err := r.End(); (err == nil) != (size == len(message)) {
				t.Fatalf("%d bytes of %x: got error %v", size, message, err)
			}
		}
	}
}

func TestBadInputFails(t *testing.T) {
	huge := binary.AppendUvarint(nil, math.MaxUint64)
	for _, c := range []struct {
		name  string
		input []byte
		read  func(*Reader)
	}{
		{"a negative length", []byte{1}, func(r *Reader) { r.Take(-1) }},
		{"a string longer than any int", huge, func(r *Reader) { r.Bytes() }},
		{"a list longer than any int", huge, func(r *Reader) { r.Count(1) }},
		{"a list whose elements do not fit", []byte{2, 0, 0, 0}, func(r *Reader) { r.Count(2) }},
		{"a number above its limit", []byte{8}, func(r *Reader) { r.UpTo(7) }},
		{"a number above 64 bits", bytes.Repeat([]byte{0xff}, 11), func(r *Reader) { r.Uvarint() }},
		{"input that is left over", []byte{1}, func(r *Reader) { _ = r.End() }},
	} {
		r := New(c.input)
		if c.read(&r); r.Err() == nil || r.Len() != 0 {
			t.Errorf("%s: got error %v with %d bytes left", c.name, r.Err(), r.Len())
		}
	}
}

func TestTheFirstErrorStays(t *testing.T) {
	r, first := New([]byte{1, 2}), errors.New("first")
	r.Fail(first)
	r.Resume([]byte{2})
	if got := r.Byte(); got != 0 || !errors.Is(r.End(), first) {
		t.Errorf("got %d and error %v", got, r.Err())
	}
}

func TestAppendingToAResultKeepsTheInput(t *testing.T) {
	r := New([]byte{1, 2})
	if p := append(r.Take(1), 9); len(p) != 2 || r.Byte() != 2 {
		t.Error("the append overwrote unread input")
	}
}

// FuzzReader runs the reads that program selects on arbitrary input.
func FuzzReader(f *testing.F) {
	f.Add([]byte{7, 4, 8}, []byte{2, 'a', 'b', 0x80, 1, 1, 1, 2, 3})
	f.Add([]byte{7, 0}, binary.AppendUvarint(nil, math.MaxUint64))
	f.Fuzz(func(t *testing.T, program, input []byte) {
		r := New(input)
		for _, code := range program {
			before, failed := r.Len(), r.Err()
			got := operations[int(code)%len(operations)].read(&r)
			switch {
			case failed != nil && r.Err() != failed:
				t.Fatalf("error %v replaced %v", r.Err(), failed)
			case r.Err() != nil && (got != 0 || r.Len() != 0):
				t.Fatalf("after an error, got %d with %d bytes left", got, r.Len())
			case r.Err() == nil && (r.Len() >= before || !bytes.HasSuffix(input, r.Rest())):
				t.Fatalf("a read of %x left %x", input[len(input)-before:], r.Rest())
			}
		}
	})
}
