package session

import (
	"context"
	"strconv"
	"strings"
	"time"

	"nodedb.internal/frontend-svc/internal/subscription"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/value"
)

var errNotQuery = dberr.New(dberr.FeatureNotSupported, "only queries can be executed with a row limit")

// Portal is a statement with its parameters, which is ready to run or is running. The protocol's
// Bind message or DECLARE creates it.
type Portal struct {
	name      string
	statement *Statement // nil for a cursor
	cursor    *rpcclient.Cursor
	desc      *rpcclient.Description // as described to the client; nil for a cursor
	params    []value.Value
	// Formats contains the column formats that the client requested, as the listener passed them.
	Formats []int16

	stream          *stream
	ran             bool // the statement has run to completion
	failureReported bool // the client has received its error, so it cannot run again
	since           uint64
	receiptChanges  uint64 // the value of Session.receiptChanges when the statement began
	number          uint64 // sequence number within the session
	kept            bool   // a WITH HOLD cursor whose transaction has committed
	binary          bool   // a cursor whose rows are sent in binary
	text            string // the SQL that the client sent
	made            time.Time
}

// Columns returns the portal's result columns, or nil if it returns no rows.
func (p *Portal) Columns() []rpcclient.Column { return p.columns() }

func (p *Portal) columns() []rpcclient.Column {
	if p.desc != nil {
		return p.desc.Columns
	}
	if p.stream != nil {
		return p.stream.columns()
	}
	return nil
}

// Bind opens a portal. An unnamed portal replaces the previous one. The portal takes ownership of
// formats and params.
func (s *Session) Bind(name string, st *Statement, desc *rpcclient.Description, params []value.Value, formats []int16) (*Portal, error) {
	if old := s.portals[name]; old != nil {
		if name != "" {
			return nil, errCursorExists(name)
		}
		s.dropPortal(old)
	}
	if len(s.portals) >= s.limits.Portals {
		return nil, s.errPortals()
	}
	p := s.spare
	if p == nil || name != "" {
		p = &Portal{}
	} else {
		s.spare = nil
	}
	*p = Portal{name: name, statement: st, desc: desc, params: params, Formats: formats, text: st.text}
	s.addPortal(p)
	return p, nil
}

// Portal returns an open portal.
func (s *Session) Portal(name string) (*Portal, error) {
	p := s.portals[name]
	if p == nil {
		return nil, dberr.New(dberr.InvalidCursorName, "portal %q does not exist", name)
	}
	return p, nil
}

// ClosePortal closes a portal. It is not an error if the portal does not exist.
func (s *Session) ClosePortal(name string) {
	if p := s.portals[name]; p != nil {
		s.dropPortal(p)
	}
}

func (s *Session) addPortal(p *Portal) {
	s.opened++
	p.number, p.made = s.opened, clock.Now()
	s.portals[p.name] = p
	s.limits.Counts.Portals.Add(1)
}

// dropPortal closes p. Its statement is stopped without an error.
func (s *Session) dropPortal(p *Portal) {
	s.stopStream(p)
	delete(s.portals, p.name)
	s.limits.Counts.Portals.Add(-1)
	if p.name == "" {
		s.spare = p
	}
}

func (s *Session) stopStream(p *Portal) {
	if p.stream == nil {
		return
	}
	p.stream.stop()
	s.streams--
	if !p.ran && s.results == p.since && p.stream.res != nil {
		// No statement has completed since this one began, so its transaction status is the latest.
		s.status, s.implicit = p.stream.res.TxnStatus, p.stream.res.ImplicitOpen
	}
	if !p.ran && !p.failureReported && s.unseen == nil {
		s.unseen = p.stream.failure()
	}
	p.stream = nil
}

// closePortals closes the portals that end with a transaction. If held is set, it also closes WITH
// HOLD cursors.
func (s *Session) closePortals(held bool) {
	for _, p := range s.portals {
		if held || p.cursor == nil || !p.cursor.Hold {
			s.dropPortal(p)
		}
	}
}

// Execute runs or resumes a portal, and returns at most limit rows, or all rows if limit is 0. If
// implicit is set, the statement runs in an implicit transaction block.
func (s *Session) Execute(ctx context.Context, p *Portal, limit uint32, implicit bool, out Output) error {
	if err := s.markActive(p.text); err != nil {
		return err
	}
	defer s.markIdle()
	switch {
	case p.failureReported, p.ran && p.columns() == nil:
		return dberr.New(dberr.ObjectNotInPrerequisiteState, "portal %q cannot be run", p.name)
	case p.ran:
		return out.Complete("SELECT 0")
	case p.stream != nil || limit > 0 && p.desc != nil && p.desc.Columns != nil && p.desc.Cursor == "" && !subscription.IsLiveSelect(p.text):
		return s.executePart(ctx, p, limit, out)
	}
	p.ran = true
	if err := s.buildRequest(&s.req, p, implicit); err != nil {
		return err
	}
	res, err := s.run(ctx, &s.req, out)
	if err == nil && res.Statements != nil {
		err = dberr.New(dberr.SyntaxError, "cannot insert multiple commands into a prepared statement")
	}
	if err != nil {
		p.failureReported = true
		return err
	}
	return s.finishStatement(ctx, res, out)
}

// buildRequest fills in req for the statement of p.
func (s *Session) buildRequest(req *rpcclient.GatewayRequest, p *Portal, implicit bool) (err error) {
	st := p.statement
	if implicit && s.status == rpcclient.Idle && requiresAutocommit(st.prepared.SQL) {
		implicit = false
	}
	*req = rpcclient.GatewayRequest{
		Session: s.info, SQL: st.prepared.SQL, ParamTypes: st.prepared.ParamTypes, Params: p.params, Implicit: implicit,
		Formats: p.Formats,
	}
	st.runs++
	if st.executes != "" {
		req.Prepared, err = s.preparedForExecute(st.executes)
	}
	return err
}

// executePart runs a portal through a stream. It always uses a transaction block, because the
// client may fetch more rows later.
func (s *Session) executePart(ctx context.Context, p *Portal, limit uint32, out Output) error {
	if s.Status() == rpcclient.Failed {
		return errInFailed
	}
	if p.stream == nil {
		req := new(rpcclient.GatewayRequest)
		if err := s.buildRequest(req, p, true); err != nil {
			return err
		}
		if err := s.pausePortals(); err != nil {
			return err
		}
		s.startPortal(ctx, p, s.limits.StreamBytes, false, req)
		if s.status == rpcclient.Idle {
			s.status, s.implicit = rpcclient.Open, true
		}
	}
	late := s.timedPortal(p)
	if cols := p.stream.columns(); cols != nil {
		s.noteBlock() // the statement may have begun a block
		if err := out.Columns(cols); err != nil {
			late()
			return err
		}
	}
	n := int64(limit)
	if limit == 0 {
		n = -1
	}
	cols := p.stream.columns()
	taken, end, err := p.stream.takeRows(n, func(b *value.Batch, from, to int) error { return sendRows(out, cols, b, from, to) })
	if err == nil && !end && rpcclient.TakesLocks(p.text) {
		p.stream.quiesce() // the next statement must include the locks that this one takes
	}
	if lateErr := late(); err == nil && !end {
		err = lateErr
	}
	if err != nil {
		return err
	}
	if !end {
		if err := s.settings.sendNotices(p.stream.takeNotices(), out); err != nil {
			return err
		}
		return out.Suspended()
	}
	res, err := s.endStream(ctx, p, out)
	if err != nil {
		return err
	}
	return out.Complete(lastPart(res.Tag, taken))
}

// lastPart returns the command tag for a statement whose rows were fetched in several parts. Its
// count covers only the last part.
func lastPart(tag string, rows int64) string {
	i := strings.LastIndexByte(tag, ' ') + 1
	if i == len(tag) || strings.Trim(tag[i:], "0123456789") != "" {
		return tag
	}
	return tag[:i] + strconv.FormatInt(rows, 10)
}

// startPortal starts the statement of a portal in a new goroutine.
func (s *Session) startPortal(ctx context.Context, p *Portal, limit int, whole bool, req *rpcclient.GatewayRequest) {
	p.since, p.receiptChanges = s.results, s.receiptChanges
	s.streams++
	p.stream = startStream(ctx, limit, s.limits.Counts, whole, func(ctx context.Context, sink rpcclient.Sink) (*rpcclient.Result, error) {
		res, err := s.gw.Execute(ctx, req, sink)
		if err == nil && res.NeedsSessionObjects {
			req.SessionObjects = s.describeKept() // safe, because the session is waiting for the statement to begin
			res, err = s.gw.Execute(ctx, req, sink)
		}
		if err != nil {
			return nil, s.timeoutError(ctx, err)
		}
		if res.Err != nil {
			res.Err = s.timeoutError(ctx, res.Err)
		}
		return res, nil
	})
}

// timedPortal applies statement_timeout to one wait for the statement of p. The caller must call
// late exactly once when the wait is over. If late returns an error, the statement was canceled,
// and the client must get that error unless it gets the statement's own.
func (s *Session) timedPortal(p *Portal) (late func() error) {
	if s.settings.statementTimeout <= 0 {
		return func() error { return nil }
	}
	cancel := p.stream.cancel
	timer := time.AfterFunc(s.settings.statementTimeout, func() { cancel(errStatementTimeout) })
	return func() error {
		if timer.Stop() {
			return nil
		}
		p.failureReported = true
		return errStatementTimeout
	}
}

// endStream applies the result of a statement whose rows have all been consumed or queued.
func (s *Session) endStream(ctx context.Context, p *Portal, out Output) (*rpcclient.Result, error) {
	if err := p.stream.wait(ctx); err != nil {
		return nil, err
	}
	p.ran = true
	if err := s.settings.sendNotices(p.stream.takeNotices(), out); err != nil {
		return nil, err
	}
	res, err := p.stream.res, p.stream.err
	if err != nil {
		s.noteRequestLost(false)
		return nil, err
	}
	if s.results == p.since {
		if err := s.applyResult(res, out); err != nil {
			return nil, err
		}
	} else if s.receiptChanges == p.receiptChanges {
		s.adoptReceipt(res)
	}
	if res.Err != nil {
		p.failureReported = true
		s.Fail() // the gateway may have left the transaction intact, in case the client never fetched this far
		return nil, res.Err
	}
	return res, nil
}

// declareCursor opens a cursor and waits until its statement has begun to read, so that the cursor sees
// the data as of its DECLARE.
func (s *Session) declareCursor(ctx context.Context, c *rpcclient.Cursor, req *rpcclient.GatewayRequest, out Output) error {
	if s.portals[c.Name] != nil {
		return errCursorExists(c.Name)
	}
	if len(s.portals) >= s.limits.Portals {
		return s.errPortals()
	}
	p := &Portal{name: c.Name, cursor: c, binary: declaresBinary(req.SQL), text: req.SQL}
	q := &rpcclient.GatewayRequest{
		Session: s.info, SQL: c.SQL, ParamTypes: req.ParamTypes, Params: req.Params, Implicit: req.Implicit,
		Formats: []int16{rpcclient.EitherFormat},
	}
	limit := s.limits.StreamBytes
	if c.Hold {
		limit = s.limits.HeldBytes
	}
	s.startPortal(ctx, p, limit, c.Hold, q)
	late := s.timedPortal(p)
	p.stream.awaitRows()
	if err := late(); err != nil {
		s.stopStream(p)
		return err
	}
	if p.stream.columns() == nil || c.Hold {
		// The statement has failed, or the cursor is WITH HOLD and needs all its rows now.
		if err := p.stream.wait(ctx); err != nil {
			return err
		}
		if p.stream.over {
			s.stopStream(p)
			return dberr.New(dberr.ProgramLimitExceeded, "the rows of cursor %q do not fit into memory", c.Name).
				WithHint("A cursor WITH HOLD is limited to %d bytes. A cursor without HOLD has no limit.", s.limits.HeldBytes)
		}
		if _, err := s.endStream(ctx, p, out); err != nil {
			s.stopStream(p)
			return err
		}
	}
	p.kept = s.status == rpcclient.Idle
	s.addPortal(p)
	return nil
}

// fetchFromCursor moves a cursor forward and returns the number of rows that it moved.
func (s *Session) fetchFromCursor(ctx context.Context, f *rpcclient.Fetch, out Output) (int64, error) {
	p := s.portals[f.Name]
	if p == nil || f.Name == "" {
		return 0, errNoCursor(f.Name)
	}
	if p.stream == nil || p.failureReported {
		return 0, dberr.New(dberr.ObjectNotInPrerequisiteState, "portal %q cannot be run", p.name)
	}
	rows := func(b *value.Batch, from, to int) error {
		if err := sendRows(out, p.stream.columns(), b, from, to); err != rpcclient.ErrEnough {
			return err
		}
		return nil // the cursor still moves by the requested count
	}
	columns := out.Columns
	if p.binary {
		columns = out.BinaryColumns
	}
	late := s.timedPortal(p)
	if f.Move {
		rows = func(*value.Batch, int, int) error { return nil }
	} else if f.Count == 0 || !p.stream.failsNext() {
		if err := columns(p.stream.columns()); err != nil {
			late()
			return 0, err
		}
	}
	n, end, err := p.stream.takeRows(f.Count, rows)
	if lateErr := late(); err == nil && !end {
		err = lateErr
	}
	if err == nil {
		err = s.settings.sendNotices(p.stream.takeNotices(), out)
	}
	if err != nil || !end || p.ran {
		return n, err
	}
	_, err = s.endStream(ctx, p, out)
	return n, err
}

// Cause returns the error to report to the client instead of err. A portal's statement can fail in
// the background, after which the client's next statement is rejected because the transaction is
// aborted. In that case Cause returns the portal's error, once.
func (s *Session) Cause(err error) error {
	if dberr.CodeOf(err) != dberr.InFailedTransaction {
		return err
	}
	for _, p := range s.portals {
		if p.stream == nil || p.ran || p.failureReported {
			continue
		}
		if cause := p.stream.failure(); cause != nil {
			p.failureReported = true
			return cause
		}
	}
	if cause := s.unseen; cause != nil {
		s.unseen = nil
		return cause
	}
	return err
}

func errNoCursor(name string) error {
	return dberr.New(dberr.InvalidCursorName, "cursor %q does not exist", name)
}

func errCursorExists(name string) error {
	return dberr.New(dberr.DuplicateCursor, "cursor %q already exists", name)
}

func (s *Session) errPortals() error {
	s.limits.Counts.PortalsRefused.Add(1)
	return dberr.New(dberr.ConfigurationLimitExceeded, "too many open portals in one session").
		WithHint("The limit is %d per session.", s.limits.Portals)
}

var errInFailed = dberr.New(dberr.InFailedTransaction,
	"current transaction is aborted, commands ignored until end of transaction block")
