// Package resp writes and reads the replies of Redis's protocol, RESP2 and RESP3
// (redis.io/docs/latest/develop/reference/protocol-spec). What clients send is read by their door.
package resp

import (
	"math"
	"slices"
	"strconv"
)

// Writer appends replies to Buf. What RESP2 lacks is written as Redis writes it there.
type Writer struct {
	Buf []byte
	V3  bool
	// Limit, unless 0, is the length of Buf from which on strings are left out. It is -1 once one was.
	Limit int
	// Left counts the bytes of those.
	Left int
}

// Full tells that Limit was reached: what was written is not whole.
func (w *Writer) Full() bool { return w.Limit != 0 && len(w.Buf) >= w.Limit }

// OK writes the status that most commands answer with.
func (w *Writer) OK() { w.Buf = append(w.Buf, "+OK\r\n"...) }

// Status writes a simple string.
func (w *Writer) Status(s string) { w.line('+', s) }

// Error writes an error, whose first word is its code: "ERR syntax error".
func (w *Writer) Error(s string) { w.line('-', s) }

// line keeps users' text within its line.
func (w *Writer) line(kind byte, s string) {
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

// Count writes an integer that is an int.
func (w *Writer) Count(n int) { w.Int(int64(n)) }

// Flag writes the integer 1 or 0.
func (w *Writer) Flag(b bool) {
	if b {
		w.Int(1)
	} else {
		w.Int(0)
	}
}

// Bool writes a boolean, which is a Flag in RESP2.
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

func bulk[S string | []byte](w *Writer, s S) {
	if w.Limit != 0 && len(w.Buf)+len(s) >= w.Limit {
		w.Limit, w.Left = -1, w.Left+len(s)+16
		return
	}
	w.Buf = append(append(appendHead(w.Buf, '$', int64(len(s))), s...), '\r', '\n')
}

// Bulk writes a string of any bytes.
func (w *Writer) Bulk(b []byte) { bulk(w, b) }

// String is Bulk for a string.
func (w *Writer) String(s string) { bulk(w, s) }

// Verbatim writes text that is shown as it is; format has three letters: "txt".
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

// AppendDouble appends f as Redis 7.0 shows it, by C's %.17g.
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

// Null writes that there is no string.
func (w *Writer) Null() { w.null("$-1\r\n") }

// NullArray writes that there is no array.
func (w *Writer) NullArray() { w.null("*-1\r\n") }

func (w *Writer) null(v2 string) {
	if w.V3 {
		v2 = "_\r\n"
	}
	w.Buf = append(w.Buf, v2...)
}

// Array begins an array of n replies.
func (w *Writer) Array(n int) { w.Buf = appendHead(w.Buf, '*', int64(n)) }

// Map begins n pairs, which are a flat array in RESP2.
func (w *Writer) Map(n int) { w.aggregate('%', n, 2*n) }

// Set begins n replies without an order.
func (w *Writer) Set(n int) { w.aggregate('~', n, n) }

// Push begins n replies that no command has asked for.
func (w *Writer) Push(n int) { w.aggregate('>', n, n) }

func (w *Writer) aggregate(kind byte, n, v2 int) {
	if w.V3 {
		w.Buf = appendHead(w.Buf, kind, int64(n))
	} else {
		w.Array(v2)
	}
}

// ArrayAt makes an array of the n replies that were written since Buf had the length at.
func (w *Writer) ArrayAt(at, n int) {
	var buf [24]byte
	w.Buf = slices.Insert(w.Buf, at, appendHead(buf[:0], '*', int64(n))...)
}
