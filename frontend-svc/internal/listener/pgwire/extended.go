package pgwire

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/jackc/pgx/v5/pgproto3"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/value"
)

// fields reads the fields of a message without copying. After a read past the end, bad is set and
// all further reads return zero values.
type fields struct {
	b   []byte
	bad bool
}

func (f *fields) cstring() []byte {
	i := bytes.IndexByte(f.b, 0)
	if i < 0 {
		f.bad, f.b = true, nil
		return nil
	}
	s := f.b[:i]
	f.b = f.b[i+1:]
	return s
}

func (f *fields) bytes(n int) []byte {
	if n < 0 || len(f.b) < n {
		f.bad, f.b = true, nil
		return nil
	}
	b := f.b[:n:n]
	f.b = f.b[n:]
	return b
}

func (f *fields) byte() byte {
	if b := f.bytes(1); b != nil {
		return b[0]
	}
	return 0
}

func (f *fields) uint16() int {
	if b := f.bytes(2); b != nil {
		return int(binary.BigEndian.Uint16(b))
	}
	return 0
}

func (f *fields) uint32() uint32 {
	if b := f.bytes(4); b != nil {
		return binary.BigEndian.Uint32(b)
	}
	return 0
}

// fullyConsumed reports whether all fields were present and no bytes remain.
func (f *fields) fullyConsumed() bool { return !f.bad && len(f.b) == 0 }

// decodeName decodes the name of a statement or portal.
func (c *conn) decodeName(b []byte) (string, error) {
	if len(b) == 0 {
		return "", nil
	}
	return c.text(b)
}

// handleParse handles a Parse message, which prepares a statement.
func (c *conn) handleParse(body []byte) error {
	var m pgproto3.Parse
	if err := m.Decode(body); err != nil {
		return errFormat
	}
	name, err := c.string(m.Name)
	if err != nil {
		return err
	}
	sql, err := c.string(m.Query)
	if err != nil {
		return err
	}
	if err := c.s.Parse(c.ctx, name, sql, m.ParameterOIDs); err != nil {
		return err
	}
	c.sendEmpty('1')
	return nil
}

// handleBind handles a Bind message, which opens a portal.
func (c *conn) handleBind(body []byte) error {
	f := fields{b: body}
	portal, err := c.decodeName(f.cstring())
	if err != nil {
		return err
	}
	statement, err := c.decodeName(f.cstring())
	if err != nil {
		return err
	}
	formats := f.readFormats()
	st, desc, err := c.s.Statement(c.ctx, statement)
	if err != nil {
		return err
	}
	n := f.uint16()
	switch {
	case f.bad:
		return errFormat
	case len(formats) > 1 && len(formats) != n:
		return dberr.New(dberr.ProtocolViolation, "bind message has %d parameter formats but %d parameters", len(formats), n)
	case n != len(desc.Params):
		return dberr.New(dberr.ProtocolViolation, "bind message supplies %d parameters, but prepared statement %q requires %d",
			n, statement, len(desc.Params))
	}
	var params []value.Value
	if n > 0 {
		params = make([]value.Value, n)
	}
	env, cs := c.s.Env(), c.s.Charset()
	for i := range params {
		size := int32(f.uint32())
		if size == -1 {
			continue
		}
		raw := f.bytes(int(size))
		if f.bad {
			return errFormat
		}
		if params[i], err = decodeParam(desc.Params[i], formatOf(formats, i), raw, env, cs); err != nil {
			return err
		}
	}
	results := f.readFormats()
	if !f.fullyConsumed() {
		return errFormat
	}
	if len(results) > 1 && len(results) != len(desc.Columns) {
		return dberr.New(dberr.ProtocolViolation, "bind message has %d result formats but query has %d columns",
			len(results), len(desc.Columns))
	}
	if _, err := c.s.Bind(portal, st, desc, params, results); err != nil {
		return err
	}
	c.sendEmpty('2')
	return nil
}

// These shared slices save an allocation when all columns have the same format, as is usual.
var (
	allText   = []int16{0}
	allBinary = []int16{1}
)

// readFormats reads a list of format codes. The codes are validated when they are used.
func (f *fields) readFormats() []int16 {
	n := f.uint16()
	raw := f.bytes(2 * n)
	switch {
	case f.bad || n == 0:
		return nil
	case n == 1 && raw[0] == 0 && raw[1] == 0:
		return allText
	case n == 1 && raw[0] == 0 && raw[1] == 1:
		return allBinary
	}
	all := make([]int16, n)
	for i := range all {
		all[i] = int16(binary.BigEndian.Uint16(raw[2*i:]))
	}
	return all
}

func errFormatCode(code int16) error {
	return dberr.New(dberr.InvalidParameterValue, "unsupported format code: %d", code)
}

// handleDescribe handles a Describe message for a statement or a portal.
func (c *conn) handleDescribe(body []byte) error {
	f := fields{b: body}
	what := f.byte()
	n, err := c.decodeName(f.cstring())
	if err != nil {
		return err
	}
	if !f.fullyConsumed() {
		return errFormat
	}
	switch what {
	case 'S':
		desc, err := c.s.Describe(c.ctx, n)
		if err != nil {
			return err
		}
		at := c.w.begin('t')
		c.w.buf = binary.BigEndian.AppendUint16(c.w.buf, uint16(len(desc.Params)))
		for _, t := range desc.Params {
			c.w.buf = binary.BigEndian.AppendUint32(c.w.buf, t.OID())
		}
		c.w.end(at)
		c.describeColumns(desc.Columns, nil)
	case 'P':
		p, err := c.s.Portal(n)
		if err != nil {
			return err
		}
		c.describeColumns(p.Columns(), p.Formats)
	default:
		return dberr.New(dberr.ProtocolViolation, "invalid DESCRIBE message subtype %d", what)
	}
	return nil
}

func (c *conn) describeColumns(cols []rpcclient.Column, formats []int16) {
	if cols == nil {
		c.sendEmpty('n')
		return
	}
	c.w.writeRowDescription(cols, formats)
}

// handleExecute handles an Execute message by deferring it until the next message has arrived.
func (c *conn) handleExecute(body []byte) error {
	f := fields{b: body}
	portal, err := c.decodeName(f.cstring())
	if err != nil {
		return err
	}
	limit := f.uint32()
	if !f.fullyConsumed() {
		return errFormat
	}
	if int32(limit) < 0 {
		limit = 0
	}
	c.pending = execute{set: true, portal: portal, limit: limit}
	return nil
}

// runPending runs the deferred Execute, now that the next message (typ and body) has arrived. used
// reports whether the statement was a COPY that consumed that message.
func (c *conn) runPending(typ byte, body []byte) (used bool, err error) {
	e := c.pending
	c.pending = execute{}
	p, err := c.s.Portal(e.portal)
	if err != nil {
		return false, c.finishExtended(err)
	}
	c.out.resetForMessage(p.Columns(), p.Formats, false)
	c.out.next, c.out.nextBody = typ, body
	err = c.s.Execute(c.ctx, p, e.limit, typ != 'S' || c.s.ImplicitOpen(), &c.out)
	used = c.out.next == 0
	c.out.next, c.out.nextBody = 0, nil
	return used, c.finishExtended(err)
}

// handleClose handles a Close message for a statement or a portal.
func (c *conn) handleClose(body []byte) error {
	f := fields{b: body}
	what := f.byte()
	n, err := c.decodeName(f.cstring())
	if err != nil {
		return err
	}
	if !f.fullyConsumed() {
		return errFormat
	}
	switch what {
	case 'S':
		c.s.CloseStatement(n)
	case 'P':
		c.s.ClosePortal(n)
	default:
		return dberr.New(dberr.ProtocolViolation, "invalid CLOSE message subtype %d", what)
	}
	c.sendEmpty('3')
	return nil
}

// sendEmpty sends a message without a body.
func (c *conn) sendEmpty(typ byte) {
	c.w.ensureBuffer()
	c.w.buf = append(c.w.buf, typ, 0, 0, 0, 4)
}

// sameColumns reports whether two results have the same column names and types. A client decodes
// rows according to the description that it received earlier.
func sameColumns(a, b []rpcclient.Column) bool {
	return slices.EqualFunc(a, b, func(x, y rpcclient.Column) bool {
		return x.Name == y.Name && x.Type == y.Type
	})
}
