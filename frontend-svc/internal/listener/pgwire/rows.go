package pgwire

import (
	"encoding/binary"
	"strconv"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/charset"
	"nodedb.internal/services/sql/value"
)

// maxRow limits the length of a DataRow, because clients reject longer messages.
const maxRow = 1 << 30

// rows encodes the rows of one statement.
type rows struct {
	binary  []bool // one entry per column
	env     *value.Env
	charset *charset.Charset
}

// reset prepares for rows with the given columns. formats is as in a Bind message: empty means
// text, and a single code applies to all columns.
func (r *rows) reset(cols []rpcclient.Column, formats []int16, env *value.Env, cs *charset.Charset) error {
	r.binary = r.binary[:0]
	r.env, r.charset = env, cs
	for i := range cols {
		format := formatOf(formats, i)
		if format != 0 && format != 1 {
			return errFormatCode(format)
		}
		if format == 1 && cs.Converts() && cols[i].Type.Kind == value.Array && cols[i].Type.Elem.Textual() {
			return errBinaryArray(cs)
		}
		r.binary = append(r.binary, format == 1)
	}
	return nil
}

// BinaryColumns is Columns for a binary cursor. The rows are sent in binary, unless the client has
// chosen the formats with Bind.
func (o *output) BinaryColumns(cols []rpcclient.Column) error {
	if !o.described {
		formats := o.formats
		o.formats = allBinary
		defer func() { o.formats = formats }()
	}
	return o.Columns(cols)
}

// InBinary reports whether a column is sent in binary.
func (o *output) InBinary(column int) bool { return o.rows.binary[column] }

// formatOf returns the format of value i: 0 is text, 1 binary.
func formatOf(formats []int16, i int) int16 {
	switch {
	case len(formats) == 1:
		return formats[0]
	case i < len(formats):
		return formats[i]
	}
	return 0
}

// appendDataRow encodes row i of b as a DataRow.
func (r *rows) appendDataRow(dst []byte, b *value.Batch, i int) ([]byte, error) {
	start := len(dst)
	dst = append(dst, 'D', 0, 0, 0, 0)
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(r.binary)))
	for c := range r.binary {
		vec := &b.Cols[c]
		if vec.IsNull(i) {
			dst = append(dst, 0xff, 0xff, 0xff, 0xff)
			continue
		}
		at := len(dst)
		dst = append(dst, 0, 0, 0, 0)
		var err error
		if r.binary[c] {
			dst, err = appendBinary(dst, vec, i)
		} else {
			dst = appendText(dst, vec, i, r.env)
		}
		if err == nil && r.charset.Converts() && (!r.binary[c] || vec.Type.Kind.Textual()) {
			dst, err = r.charset.Encode(dst[:at+4], string(dst[at+4:]))
		}
		if err != nil {
			return dst[:start], err
		}
		binary.BigEndian.PutUint32(dst[at:], uint32(len(dst)-at-4))
	}
	if len(dst)-start > maxRow {
		return dst[:start], dberr.New(dberr.ProgramLimitExceeded, "a row of %d bytes is too long for the protocol", len(dst)-start)
	}
	binary.BigEndian.PutUint32(dst[start+1:], uint32(len(dst)-start-1))
	return dst, nil
}

func appendText(dst []byte, vec *value.Vec, i int, env *value.Env) []byte {
	switch vec.Type.Kind {
	case value.Int2, value.Int4, value.Int8:
		return strconv.AppendInt(dst, vec.Fixed()[i], 10)
	case value.Bool:
		if vec.Fixed()[i] != 0 {
			return append(dst, 't')
		}
		return append(dst, 'f')
	case value.Text, value.Varchar, value.Name:
		return append(dst, vec.At(i).Str()...)
	}
	return value.AppendText(dst, vec.At(i), env)
}

func appendBinary(dst []byte, vec *value.Vec, i int) ([]byte, error) {
	switch vec.Type.Kind {
	case value.Int2:
		return binary.BigEndian.AppendUint16(dst, uint16(vec.Fixed()[i])), nil
	case value.Int4, value.Date:
		return binary.BigEndian.AppendUint32(dst, uint32(vec.Fixed()[i])), nil
	case value.Int8, value.Float8, value.Timestamp, value.Timestamptz, value.Time:
		return binary.BigEndian.AppendUint64(dst, uint64(vec.Fixed()[i])), nil
	case value.Bool:
		return append(dst, byte(vec.Fixed()[i])), nil
	case value.Text, value.Varchar, value.Name:
		return append(dst, vec.At(i).Str()...), nil
	}
	return value.AppendBinary(dst, vec.At(i))
}

// writeRowDescription appends a RowDescription.
func (w *writer) writeRowDescription(cols []rpcclient.Column, formats []int16) {
	at := w.begin('T')
	w.buf = binary.BigEndian.AppendUint16(w.buf, uint16(len(cols)))
	for i := range cols {
		c := &cols[i]
		w.writeCString(c.Name)
		w.buf = binary.BigEndian.AppendUint32(w.buf, c.TableOID)
		w.buf = binary.BigEndian.AppendUint16(w.buf, uint16(c.Attr))
		oid, size := c.Type.OID(), c.Type.Size()
		if c.Type.Kind == value.Null || c.Type.Kind == value.Unknown {
			// PostgreSQL reports text for an expression of unknown type.
			oid, size = value.Of(value.Text).OID(), -1
		}
		w.buf = binary.BigEndian.AppendUint32(w.buf, oid)
		w.buf = binary.BigEndian.AppendUint16(w.buf, uint16(size))
		w.buf = binary.BigEndian.AppendUint32(w.buf, uint32(c.Type.Typmod()))
		w.buf = binary.BigEndian.AppendUint16(w.buf, uint16(formatOf(formats, i)))
	}
	w.end(at)
}

// writeCString appends s, in the client's encoding, and a zero byte.
func (w *writer) writeCString(s string) {
	if w.charset != nil && w.charset().Converts() {
		w.buf = w.charset().EncodeAll(w.buf, s)
	} else {
		w.buf = append(w.buf, s...)
	}
	w.buf = append(w.buf, 0)
}
