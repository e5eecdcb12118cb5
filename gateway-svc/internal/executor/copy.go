package executor

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"strconv"
	"unicode/utf8"

	"nodedb.internal/gateway-svc/internal/copyformat"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/value"
)

// runCopy runs COPY.
func (x *execution) runCopy(ctx context.Context, s *ast.Copy) error {
	if s.HasFile {
		return dberr.New(dberr.FeatureNotSupported, "COPY to or from a file on the server is not supported").
			WithHint("Use COPY ... FROM STDIN or TO STDOUT, or psql's \\copy for a file on the client.")
	}
	var o copyformat.Options
	for i := range s.Options {
		p := &s.Options[i]
		if err := o.Set(p.Name, p.Text(), p.Value != nil, p.List, p.Star); err != nil {
			if e, ok := dberr.As(err); ok && p.Name != "" && (e.Code == dberr.SyntaxError && p.Name != "header" || p.Name == "format" || p.Name == "encoding") {
				return e.At(utf8.RuneCountInString(x.text[:min(p.Pos(), len(x.text))]) + 1)
			}
			return err
		}
	}
	if err := o.Complete(s.From, x.view.charset()); err != nil {
		return err
	}
	if s.From {
		return x.copyFrom(ctx, s, o)
	}
	return x.copyTo(ctx, s, o)
}

// copyTo runs COPY TO STDOUT as a query whose rows are encoded in the COPY format.
func (x *execution) copyTo(ctx context.Context, s *ast.Copy, o copyformat.Options) error {
	out := &copySink{x: x, o: o, query: s.Query != nil}
	inner := &execution{g: x.g, s: x.s, req: x.req, res: x.res, sink: out, text: x.text, view: x.view, block: x.block, meter: x.meter}
	inner.view.x = inner
	err := inner.planAndRun(ctx, func() (*physical.Prepared, error) { return inner.view.planStatement(ctx, x.text, s, nil) }, nil)
	x.view.snap = inner.view.snap
	if err != nil {
		_ = out.flush() // Send the rows that precede the error. err takes precedence.
		return err
	}
	if err := out.endCopy(); err != nil && !errors.Is(err, rpcclient.ErrEnough) {
		return err
	}
	return x.setTag("COPY " + strconv.FormatInt(out.rows, 10))
}

// copySink is a Sink that encodes rows in a COPY format.
type copySink struct {
	x     *execution
	o     copyformat.Options
	query bool // copies a query's rows, not a table's
	w     *copyformat.Writer
	buf   []byte // length-prefixed rows for CopyOutData
	at    int    // offset of the last row in buf
	rows  int64
}

// Columns begins the COPY.
func (k *copySink) Columns(cols []rpcclient.Column) error {
	names := make([]string, len(cols))
	for i, c := range cols {
		names[i] = c.Name
	}
	for _, n := range k.o.ForceQuote {
		switch {
		case slices.Contains(names, n):
		case k.query:
			return dberr.New(dberr.UndefinedColumn, "column \"%s\" does not exist", n)
		default:
			return dberr.New(dberr.InvalidColumnReference, "FORCE_QUOTE column \"%s\" not referenced by COPY", n)
		}
	}
	k.w = copyformat.NewWriter(k.o, names, k.x.view.valueEnv())
	if err := k.x.sink.CopyOut(len(cols), k.o.Format == copyformat.Binary); err != nil {
		return err
	}
	k.beginRow()
	k.buf = k.w.AppendBegin(k.buf, names)
	if k.o.Format == copyformat.Binary {
		return nil // The binary header is sent in the first row's message.
	}
	if !k.o.Header {
		k.buf = k.buf[:0]
		return nil
	}
	return k.finishRow()
}

// beginRow starts a row by reserving space for its length.
func (k *copySink) beginRow() {
	k.at = len(k.buf)
	k.buf = append(k.buf, 0, 0, 0, 0)
}

// finishRow converts the row to the COPY's character encoding and fills in its length.
func (k *copySink) finishRow() (err error) {
	row := k.at + 4
	if k.o.Charset.Converts() && k.o.Format != copyformat.Binary {
		if k.buf, err = k.o.Charset.Encode(k.buf[:row], string(k.buf[row:])); err != nil {
			return err
		}
	}
	binary.BigEndian.PutUint32(k.buf[k.at:], uint32(len(k.buf)-row))
	return nil
}

// Batch writes rows.
func (k *copySink) Batch(b *value.Batch) error {
	var err error
	for i := range b.N {
		if k.rows > 0 || k.o.Format != copyformat.Binary {
			k.beginRow()
		}
		if k.buf, err = k.w.AppendRow(k.buf, b, i); err != nil {
			return err
		}
		if err := k.finishRow(); err != nil {
			return err
		}
		k.rows++
		if len(k.buf) >= 32<<10 {
			if err := k.flush(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (k *copySink) flush() error {
	if len(k.buf) == 0 {
		return nil
	}
	err := k.x.sink.CopyOutData(k.buf)
	k.buf = k.buf[:0]
	return err
}

func (k *copySink) endCopy() error {
	if k.o.Format == copyformat.Binary {
		if k.rows > 0 {
			k.beginRow()
		}
		k.buf = k.w.AppendEnd(k.buf)
		if err := k.finishRow(); err != nil {
			return err
		}
	}
	return k.flush()
}

func (*copySink) CopyOut(int, bool) error  { return errNoCopy }
func (*copySink) CopyOutData([]byte) error { return errNoCopy }
