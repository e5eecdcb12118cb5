// Package resp encodes and decodes replies in the Redis protocol, RESP2 and RESP3
// (redis.io/docs/latest/develop/reference/protocol-spec). Client requests are parsed by
// frontend-svc/internal/listener/resp.
package resp

import (
	"math"
	"slices"
	"strconv"
)

// Writer appends replies to Buf. In RESP2 it writes RESP3-only types with the same fallbacks as
// Redis.
type Writer struct {
	Buf []byte
	V3  bool
	// Limit, if not 0, is the length of Buf at which bulk strings start being omitted. It becomes -1
	// once a string was omitted.
	Limit int
	// Left counts the bytes of the omitted strings.
	Left int
}

// Full reports whether Limit was reached, in which case Buf is incomplete.
func (w *Writer) Full() bool { return w.Limit != 0 && len(w.Buf) >= w.Limit }

// OK writes the status reply OK.
func (w *Writer) OK() { w.Buf = append(w.Buf, "+OK\r\n"...) }

// Status writes a simple string.
func (w *Writer) Status(s string) { w.writeLine('+', s) }

// Error writes an error, whose first word is its code: "ERR syntax error".
func (w *Writer) Error(s string) { w.writeLine('-', s) }

// writeLine writes a one-line reply. It replaces CR and LF with spaces, so that user input cannot end
// the line.
func (w *Writer) writeLine(kind byte, s string) {
	at := len(w.Buf) + 1
	w.Buf = append(append(w.Buf, kind), s...)
	for i, c := range w.Buf[at:] {
		if c == '\r' || c == '\n' {
			w.Buf[at+i] = ' '
		}
	}
	w.Buf = append(w.Buf, '\r', '\n')
}

func appendHead(dst []byte, kind byte, n int64) []byte {
	if uint64(n) < 10 {
		return append(dst, kind, '0'+byte(n), '\r', '\n')
	}
	return append(strconv.AppendInt(append(dst, kind), n, 10), '\r', '\n')
}

// Int writes an integer.
func (w *Writer) Int(n int64) { w.Buf = appendHead(w.Buf, ':', n) }

// Count is Int for a value of type int.
func (w *Writer) Count(n int) { w.Int(int64(n)) }

// Flag writes the integer 1 or 0.
func (w *Writer) Flag(b bool) {
	if b {
		w.Int(1)
	} else {
		w.Int(0)
	}
}

// Bool writes a boolean. In RESP2 it writes the integer 1 or 0.
func (w *Writer) Bool(b bool) {
	switch {
	case !w.V3:
		w.Flag(b)
	case b:
		w.Buf = append(w.Buf, "#t\r\n"...)
	default:
		w.Buf = append(w.Buf, "#f\r\n"...)
	}
}

func writeBulk[S string | []byte](w *Writer, s S) {
	if w.Limit != 0 && len(w.Buf)+len(s) >= w.Limit {
		w.Limit, w.Left = -1, w.Left+len(s)+16
		return
	}
	w.Buf = append(append(appendHead(w.Buf, '$', int64(len(s))), s...), '\r', '\n')
}

// Bulk writes a binary-safe bulk string.
func (w *Writer) Bulk(b []byte) { writeBulk(w, b) }

// String writes s as a bulk string.
func (w *Writer) String(s string) { writeBulk(w, s) }

// Verbatim writes a verbatim string. format has three letters, for example "txt".
func (w *Writer) Verbatim(format, s string) {
	if !w.V3 {
		w.String(s)
		return
	}
	w.Buf = appendHead(w.Buf, '=', int64(len(format)+1+len(s)))
	w.Buf = append(append(append(append(w.Buf, format...), ':'), s...), '\r', '\n')
}

// Double writes a floating-point number, which is a string in RESP2.
func (w *Writer) Double(f float64) {
	var buf [32]byte
	text := AppendDouble(buf[:0], f)
	if w.V3 {
		w.Buf = append(append(append(w.Buf, ','), text...), '\r', '\n')
	} else {
		w.Bulk(text)
	}
}

// AppendDouble formats f as Redis 7.0 does, with C's %.17g.
func AppendDouble(dst []byte, f float64) []byte {
	switch {
	case math.IsInf(f, 1):
		return append(dst, "inf"...)
	case math.IsInf(f, -1):
		return append(dst, "-inf"...)
	case math.IsNaN(f):
		return append(dst, "nan"...)
	case f != 0 && f == math.Trunc(f) && math.Abs(f) < 1e17:
		return strconv.AppendInt(dst, int64(f), 10)
	}
	return strconv.AppendFloat(dst, f, 'g', 17, 64)
}

// Null writes a null bulk string.
func (w *Writer) Null() { w.writeNull("$-1\r\n") }

// NullArray writes a null array.
func (w *Writer) NullArray() { w.writeNull("*-1\r\n") }

func (w *Writer) writeNull(v2 string) {
	if w.V3 {
		v2 = "_\r\n"
	}
	w.Buf = append(w.Buf, v2...)
}

// Array writes the header of an array of n replies.
func (w *Writer) Array(n int) { w.Buf = appendHead(w.Buf, '*', int64(n)) }

// Map writes the header of a map of n pairs. In RESP2 the map is a flat array.
func (w *Writer) Map(n int) { w.writeAggregateHeader('%', n, 2*n) }

// Set begins an unordered set of n replies.
func (w *Writer) Set(n int) { w.writeAggregateHeader('~', n, n) }

// Push begins an out-of-band push message of n elements.
func (w *Writer) Push(n int) { w.writeAggregateHeader('>', n, n) }

func (w *Writer) writeAggregateHeader(kind byte, n, v2 int) {
	if w.V3 {
		w.Buf = appendHead(w.Buf, kind, int64(n))
	} else {
		w.Array(v2)
	}
}

// ArrayAt inserts an array header at offset at, in front of the n replies that were written after
// that offset.
func (w *Writer) ArrayAt(at, n int) {
	var buf [24]byte
	w.Buf = slices.Insert(w.Buf, at, appendHead(buf[:0], '*', int64(n))...)
}
