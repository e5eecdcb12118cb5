package executor

import (
	"cmp"
	"context"
	"io"
	"time"

	"nodedb.internal/gateway-svc/internal/copyformat"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/transport/capacity"
	"nodedb.internal/services/sql/charset"
	"nodedb.internal/services/sql/value"
)

// copyIn is a COPY FROM STDIN in progress. An insert runs in its own goroutine and consumes the
// rows that CopyData parses from the client's bytes. The queue between them is short, so that
// neither side gets far ahead.
type copyIn struct {
	plan    *physical.Prepared
	text    string
	began   time.Time
	types   []value.Type
	reader  *copyformat.Reader
	binary  bool
	charset *charset.Charset // encoding of the data
	block   *block
	env     *value.Env // settings that affect how values are parsed

	batch   *value.Batch // being filled
	places  *places      // input positions of the rows in batch
	rows    chan copyRows
	taken   *places // input positions of the rows that the insert received last
	wrong   error   // input error that ended the rows; valid once rows is closed
	cancel  context.CancelCauseFunc
	done    chan struct{} // closed when the insert has ended; tag and err are valid from then on
	tag     string
	notices []rpcclient.Notice // of triggers
	view    *sessionView       // with the settings that triggers have changed
	err     error
	// committed is the input position of the last row that a batched COPY has committed. It is valid
	// once done is closed.
	committed string
}

// copyRows is a batch of rows queued for the insert.
type copyRows struct {
	batch  *value.Batch
	places *places
}

// places records the input position of each row of a batch, for the context of error messages.
type places struct {
	text []byte // descriptions of all rows, concatenated
	rows []placed
}

// placed holds two end offsets in places.text: of a row's line number, and of the row's content
// that follows it.
type placed struct{ line, row int }

func (p *places) add(r *copyformat.Reader) {
	p.text = r.AppendLine(p.text)
	line := len(p.text)
	p.text = r.AppendText(p.text)
	p.rows = append(p.rows, placed{line, len(p.text)})
}

func (p *places) rowStart(i int) int {
	if i == 0 {
		return 0
	}
	return p.rows[i-1].row
}

func (p *places) Line(i int) string { return string(p.text[p.rowStart(i):p.rows[i].line]) }
func (p *places) Row(i int) string  { return string(p.text[p.rowStart(i):p.rows[i].row]) }

// Limits on the size of a batch of rows.
const (
	maxCopyBatchRows  = 1000
	maxCopyBatchBytes = 256 << 10
)

// abandon cancels the insert and waits until it has rolled back.
func (c *copyIn) abandon() {
	c.cancel(errClosed)
	<-c.done
}

// copyFrom begins COPY FROM STDIN.
func (x *execution) copyFrom(ctx context.Context, s *ast.Copy, o copyformat.Options) error {
	p, err := x.view.planStatement(ctx, x.text, s, nil)
	if err != nil {
		return err
	}
	if err := cmp.Or(x.authorizePlan(p), x.checkReadOnly(p)); err != nil {
		return err
	}
	names := make([]string, len(p.CopyIn))
	types := make([]value.Type, len(p.CopyIn))
	for i, col := range p.CopyIn {
		names[i], types[i] = col.Name, col.Type
	}
	r, err := copyformat.NewReader(o, s.Table.Name, names, x.g.cfg.CopyMemory)
	if err != nil {
		return err
	}
	env := *x.view.valueEnv()
	env.Now, env.Types = x.evalContext(ctx, nil).TxnTime, x.view.snap
	c := &copyIn{
		plan: p, text: x.text, began: time.Now(),
		env: &env, types: types, reader: r, binary: o.Format == copyformat.Binary, charset: o.Charset, block: x.block,
		batch: value.NewBatch(types, maxCopyBatchRows), places: &places{}, rows: make(chan copyRows, 2), done: make(chan struct{}),
	}
	x.s.mu.Lock()
	defer x.s.mu.Unlock()
	if x.s.copy != nil {
		return dberr.New(dberr.ProtocolViolation, "another COPY is already in progress in this session")
	}
	x.s.copy = c
	// The insert outlives this call.
	ctx, c.cancel = context.WithCancelCause(context.WithoutCancel(ctx))
	go x.runCopyInsert(ctx, c, s, p)
	x.res.CopyIn = &rpcclient.CopyIn{Columns: len(names), Binary: c.binary}
	return nil
}

// runCopyInsert runs the INSERT plan that stores the rows of COPY FROM.
func (x *execution) runCopyInsert(ctx context.Context, c *copyIn, s *ast.Copy, p *physical.Prepared) {
	defer close(c.done)
	inner := &execution{
		g: x.g, s: x.s, req: x.req, res: &rpcclient.Result{}, view: x.view, block: c.block, input: c, text: x.text,
		sink: collect(func(*value.Batch) {}),
	}
	inner.view.x = inner
	c.err = inner.containPanic(ctx, func() error {
		if p.CopyBatchBytes > 0 && c.block == nil {
			return inner.copyInBatches(ctx, c, s, p)
		}
		return inner.runPlan(ctx, p, nil)
	})
	inner.warnOfOmittedNotices()
	c.tag, c.notices, c.view = inner.res.Tag, inner.res.Notices, &inner.view
}

// Next returns the next rows that the client has sent. It makes copyIn the input of the insert.
func (c *copyIn) Next(ctx context.Context, b *value.Batch) error {
	select {
	case in, ok := <-c.rows:
		if !ok {
			b.Reset(c.types)
			if c.wrong != nil {
				return c.wrong
			}
			return io.EOF
		}
		*b, c.taken = *in.batch, in.places
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Places returns the input positions of the rows that Next returned last.
func (c *copyIn) Places() physical.Places { return c.taken }

// CopyData passes data from the client to the session's running COPY FROM STDIN.
func (g *Gateway) CopyData(ctx context.Context, req *rpcclient.CopyDataRequest) (*rpcclient.Result, error) {
	s, err := g.enterSession(ctx, req.Session)
	if err != nil {
		return rejectRequest(err, req.Session.Block)
	}
	defer g.leaveSession(ctx, s)
	ctx, end := s.registerStatement(ctx)
	defer end()
	x := &execution{g: g, s: s, req: &rpcclient.GatewayRequest{Session: req.Session}, res: &rpcclient.Result{}}
	x.view.init(x)
	s.mu.Lock()
	c := s.copy
	s.mu.Unlock()
	if c == nil {
		x.completeResult(ctx, dberr.New(dberr.ProtocolViolation, "received COPY data, but no COPY is in progress"))
		return x.res, nil
	}
	x.block, x.plan = c.block, c.plan
	err = x.containPanic(ctx, func() error { return x.consumeCopyData(ctx, c, req) })
	if err == nil && !req.Done {
		return nil, nil
	}
	if err != nil {
		c.cancel(err)
		<-c.done
		err = c.reportCommitted(err)
	}
	s.mu.Lock()
	if s.copy == c {
		s.copy = nil
	}
	s.mu.Unlock()
	x.res.Tag, x.res.Notices = c.tag, c.notices
	for name := range c.view.changed {
		x.view.storeSetting(name, c.view.sessionValue(name))
	}
	x.completeResult(ctx, err)
	x.recordStatement(c.text, time.Since(c.began))
	return x.res, nil
}

// consumeCopyData parses a chunk of the client's data. After the last chunk or an input error, it waits for
// the insert to end.
func (x *execution) consumeCopyData(ctx context.Context, c *copyIn, req *rpcclient.CopyDataRequest) error {
	var wrong error
	if req.Fail != "" {
		wrong = c.reader.Place(dberr.New(dberr.QueryCanceled, "COPY from stdin failed: %s", req.Fail))
	} else {
		wrong = c.reader.Feed(req.Data, req.Done, func(fields []copyformat.Field) error { return x.appendCopyRow(ctx, c, fields) })
	}
	if wrong == nil && !req.Done {
		return nil
	}
	// The insert may also reject a row that precedes the malformed one. The earliest error is
	// reported.
	if err := c.flush(ctx); err != nil {
		return err
	}
	c.wrong = wrong
	close(c.rows)
	defer releaseCapacityWhileWaiting(ctx)()
	select {
	case <-c.done:
	case <-ctx.Done():
		c.cancel(context.Cause(ctx))
		<-c.done // The insert may have committed, or its outcome may be unknown.
	}
	if c.err == nil {
		return wrong
	}
	return c.err
}

// appendCopyRow parses the fields of one row and appends it to the current batch.
func (x *execution) appendCopyRow(ctx context.Context, c *copyIn, fields []copyformat.Field) error {
	for i, t := range c.types {
		var v value.Value
		var err error
		switch {
		case i >= len(fields):
			err = c.reader.Missing(i)
		case !fields[i].Null:
			v, err = c.parseField(t, fields[i].Data)
		}
		if err != nil {
			for k := range i {
				c.batch.Cols[k].Truncate(c.batch.N)
			}
			if e, ok := dberr.As(err); ok && e.Context == "" {
				err = e.WithContext("%s", c.reader.ContextOf(i, fields[i].Data))
			}
			return err
		}
		c.batch.Cols[i].Append(v)
	}
	c.places.add(c.reader)
	c.batch.N++
	if c.batch.N >= maxCopyBatchRows || c.batch.N%64 == 0 && c.batch.Bytes() >= maxCopyBatchBytes {
		return c.flush(ctx)
	}
	return nil
}

// flush passes the buffered rows to the goroutine that inserts them.
func (c *copyIn) flush(ctx context.Context) error {
	if c.batch.N == 0 {
		return nil
	}
	defer releaseCapacityWhileWaiting(ctx)()
	select {
	case c.rows <- copyRows{c.batch, c.places}:
		c.batch, c.places = value.NewBatch(c.types, maxCopyBatchRows), &places{}
		return nil
	case <-c.done:
		if c.err == nil {
			return dberr.New(dberr.Internal, "the insert of a COPY ended before it had read all rows")
		}
		return c.err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// releaseCapacityWhileWaiting releases the request's admission capacity if it waits long for the insert. The caller calls
// done when the wait is over. This is needed because the insert may be blocked on a row lock, and
// the request that started it has already ended.
func releaseCapacityWhileWaiting(ctx context.Context) (done func() bool) {
	return time.AfterFunc(capacity.ReleaseAfter, func() {
		_ = capacity.Release(ctx) // If too many requests are waiting, this one keeps its capacity.
	}).Stop
}

// parseField parses a field as a value of the column's type.
func (c *copyIn) parseField(t value.Type, data []byte) (v value.Value, err error) {
	if c.binary && t.Kind.Textual() {
		if data, err = c.charset.Text(data); err != nil {
			return v, err
		}
	}
	switch {
	case c.binary:
		v, err = value.ParseBinaryOf(t.Bare(), append([]byte(nil), data...), c.env)
	default:
		v, err = value.Parse(t.Bare(), string(data), c.env)
	}
	if err != nil || t.Mod == 0 {
		return v, err
	}
	return value.ApplyTypmod(v, t, false)
}
