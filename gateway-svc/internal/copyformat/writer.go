package copyformat

import (
	"encoding/binary"
	"slices"

	"nodedb.internal/services/sql/value"
)

// Writer encodes rows in one of the COPY formats.
type Writer struct {
	o     Options
	quote []bool // columns that are always quoted
	env   *value.Env
	cell  []byte
}

// NewWriter returns a Writer for rows of these columns.
func NewWriter(o Options, columns []string, env *value.Env) *Writer {
	w := &Writer{o: o, env: env, quote: make([]bool, len(columns))}
	for i, c := range columns {
		w.quote[i] = o.ForceQuoteAll || slices.Contains(o.ForceQuote, c)
	}
	return w
}

// AppendBegin appends what comes before the rows: a signature, or the header.
func (w *Writer) AppendBegin(dst []byte, columns []string) []byte {
	if w.o.Format == Binary {
		dst = append(dst, signature...)
		return append(dst, 0, 0, 0, 0, 0, 0, 0, 0)
	}
	if !w.o.Header {
		return dst
	}
	for i, c := range columns {
		if i > 0 {
			dst = append(dst, w.o.Delimiter)
		}
		dst = w.appendText(dst, []byte(c), false, len(columns) == 1)
	}
	return append(dst, '\n')
}

// AppendEnd appends what comes after the rows.
func (w *Writer) AppendEnd(dst []byte) []byte {
	if w.o.Format == Binary {
		return append(dst, 0xff, 0xff)
	}
	return dst
}

// AppendRow appends row i of a batch.
func (w *Writer) AppendRow(dst []byte, b *value.Batch, i int) ([]byte, error) {
	if w.o.Format == Binary {
		return w.appendBinary(dst, b, i)
	}
	for c := range b.Cols {
		if c > 0 {
			dst = append(dst, w.o.Delimiter)
		}
		v := b.Cols[c].At(i)
		if v.IsNull() {
			dst = append(dst, w.o.Null...)
			continue
		}
		w.cell = value.AppendText(w.cell[:0], v, w.env)
		dst = w.appendText(dst, w.cell, w.quote[c], len(b.Cols) == 1)
	}
	return append(dst, '\n'), nil
}

func (w *Writer) appendBinary(dst []byte, b *value.Batch, i int) ([]byte, error) {
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(b.Cols)))
	for c := range b.Cols {
		v := b.Cols[c].At(i)
		if v.IsNull() {
			dst = append(dst, 0xff, 0xff, 0xff, 0xff)
			continue
		}
		at := len(dst)
		dst = append(dst, 0, 0, 0, 0)
		var err error
		if dst, err = value.AppendBinary(dst, v); err != nil {
			return nil, err
		}
		if kind := b.Cols[c].Type.Kind; kind.Textual() && w.o.Charset.Converts() {
			if dst, err = w.o.Charset.Encode(dst[:at+4], string(dst[at+4:])); err != nil {
				return nil, err
			}
		}
		binary.BigEndian.PutUint32(dst[at:], uint32(len(dst)-at-4))
	}
	return dst, nil
}

// appendText appends a field in the text or CSV format. alone is true if it is the row's only
// field.
func (w *Writer) appendText(dst, s []byte, force, alone bool) []byte {
	if w.o.Format == CSV {
		return w.appendCSV(dst, s, force, alone)
	}
	for _, b := range s {
		switch b {
		case '\b':
			dst = append(dst, '\\', 'b')
		case '\f':
			dst = append(dst, '\\', 'f')
		case '\n':
			dst = append(dst, '\\', 'n')
		case '\r':
			dst = append(dst, '\\', 'r')
		case '\t':
			dst = append(dst, '\\', 't')
		case '\v':
			dst = append(dst, '\\', 'v')
		case '\\', w.o.Delimiter:
			dst = append(dst, '\\', b)
		default:
			dst = append(dst, b)
		}
	}
	return dst
}

func (w *Writer) appendCSV(dst, s []byte, force, alone bool) []byte {
	quote := force || string(s) == w.o.Null || alone && string(s) == `\.`
	for _, b := range s {
		quote = quote || b == w.o.Delimiter || b == w.o.Quote || b == '\n' || b == '\r'
	}
	if !quote {
		return append(dst, s...)
	}
	dst = append(dst, w.o.Quote)
	for _, b := range s {
		if b == w.o.Quote || b == w.o.Escape {
			dst = append(dst, w.o.Escape)
		}
		dst = append(dst, b)
	}
	return append(dst, w.o.Quote)
}
