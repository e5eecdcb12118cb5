package listener

import (
	"bytes"
	"encoding/binary"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"nodedb.internal/services/base/dberr"
)

func raw(typ byte, claim uint32, body string) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{typ}, claim), body...)
}

// The reader returns the same messages however the input is split into reads, and releases the
// memory of large ones.
func TestReader(t *testing.T) {
	var in []byte
	var want []string
	for _, n := range []int{0, 1, 100, readBuffer - 5, readBuffer, 3 * readBuffer, 300_000, 7, 0} {
		body := strings.Repeat("x", n)
		in = append(in, raw('d', uint32(n+4), body)...)
		want = append(want, body)
	}
	for name, src := range map[string]io.Reader{
		"at once":      bytes.NewReader(in),
		"byte by byte": iotest.OneByteReader(bytes.NewReader(in)),
		"half":         iotest.HalfReader(bytes.NewReader(in)),
		"with the end": iotest.DataErrReader(bytes.NewReader(in)),
	} {
		reserved := 0
		r := newReader(src, 1<<20, func(n int) bool { reserved += n; return true })
		for i, w := range want {
			typ, body, err := r.next()
			if err != nil || typ != 'd' || string(body) != w {
				t.Fatalf("%s: message %d: got %c, %d bytes, %v, want %d", name, i, typ, len(body), err, len(w))
			}
		}
		if _, _, err := r.next(); err != io.EOF {
			t.Errorf("%s: got %v at the end", name, err)
		}
		r.release()
		if reserved != 0 {
			t.Errorf("%s: %d bytes stay reserved", name, reserved)
		}
	}
}

func TestReaderRefuses(t *testing.T) {
	for _, c := range []struct {
		name string
		in   []byte
		code dberr.Code
	}{
		{"length 0", raw('Q', 0, ""), dberr.ProtocolViolation},
		{"length 3", raw('Q', 3, ""), dberr.ProtocolViolation},
		{"negative length", raw('Q', 0xffffffff, ""), dberr.ProtocolViolation},
		{"2 GB", raw('Q', 0x7fffffff, ""), dberr.ProtocolViolation},
		{"1 GB", raw('Q', 1<<30, ""), dberr.ProgramLimitExceeded},
		{"above the limit", raw('Q', 4+1<<20+1, ""), dberr.ProgramLimitExceeded},
	} {
		r := newReader(bytes.NewReader(c.in), 1<<20, func(int) bool { t.Errorf("%s: memory was taken", c.name); return true })
		if _, _, err := r.next(); dberr.CodeOf(err) != c.code || err == nil {
			t.Errorf("%s: got %v, want %v", c.name, err, c.code)
		}
	}
}

// Memory is reserved for the bytes that arrive, and not for the length that a header declares.
func TestReaderGrowsWithTheBytes(t *testing.T) {
	reserved, peak := 0, 0
	r := newReader(bytes.NewReader(raw('Q', 60<<20, strings.Repeat("x", 100_000))), 64<<20, func(n int) bool {
		reserved += n
		peak = max(peak, reserved)
		return true
	})
	if _, _, err := r.next(); err != io.ErrUnexpectedEOF {
		t.Errorf("got %v", err)
	}
	if peak > 400_000 {
		t.Errorf("%d bytes were taken for 100000 that came", peak)
	}
	r = newReader(bytes.NewReader(raw('Q', 60<<20, strings.Repeat("x", 100_000))), 64<<20, func(n int) bool { return n < 60_000 })
	if _, _, err := r.next(); dberr.CodeOf(err) != dberr.OutOfMemory {
		t.Errorf("got %v", err)
	}
}
