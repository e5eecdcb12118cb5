package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"nodedb.internal/frontend-svc/internal/subscription"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/sqlword"
	"nodedb.internal/services/sql/value"
)

// sink forwards a statement's rows from the gateway to the client. It records the Output's first
// error, which takes precedence over the error that the gateway returns. ErrEnough is not recorded,
// because it only makes the statement complete without further rows.
type sink struct {
	out      Output
	settings *settings
	err      error
}

func (k *sink) recordError(err error) error {
	if err != nil && k.err == nil && err != rpcclient.ErrEnough {
		k.err = err
	}
	return err
}

// Columns forwards the description of the rows.
func (k *sink) Columns(cols []rpcclient.Column) error { return k.recordError(k.out.Columns(cols)) }

// Batch forwards rows.
func (k *sink) Batch(b *value.Batch) error { return k.recordError(k.out.Rows(b, 0, b.Len())) }

// CopyOut forwards the start of a COPY TO STDOUT.
func (k *sink) CopyOut(columns int, binary bool) error {
	return k.recordError(k.out.CopyOut(columns, binary))
}

// CopyOutData forwards COPY data.
func (k *sink) CopyOutData(p []byte) error { return k.recordError(k.out.CopyOutData(p)) }

// Notices forwards the notices of a running statement, and makes the Output send them now.
func (k *sink) Notices(notices []rpcclient.Notice) error {
	err := k.settings.sendNotices(notices, k.out)
	if out, ok := k.out.(interface{ Flush() error }); ok && err == nil {
		err = out.Flush()
	}
	return k.recordError(err)
}

// Script runs one or more statements. Several statements run in one implicit transaction block, and
// the first error rolls it back and skips the rest.
func (s *Session) Script(ctx context.Context, sql string, out Output) error {
	return s.runScript(ctx, sql, nil, "", out)
}

func (s *Session) runScript(ctx context.Context, sql string, types []uint32, arguments string, out Output) error {
	if err := s.markActive(sql); err != nil {
		return err
	}
	defer s.markIdle()
	s.dropStatement("")
	s.ClosePortal("")
	s.req = rpcclient.GatewayRequest{Session: s.info, SQL: sql, ParamTypes: types, Arguments: arguments, Implicit: s.implicit}
	res, err := s.run(ctx, &s.req, out)
	if err == nil && res.Statements == nil {
		err = s.finishStatement(ctx, res, out)
	} else if err == nil {
		err = s.runStatements(ctx, sql, res.Statements, out)
	}
	if err != nil {
		s.Fail()
	}
	if s.implicit {
		// End the implicit block if it is still open, as it is after an error.
		if endErr := s.endImplicitBlock(ctx, err == nil, out); err == nil {
			err = endErr
		}
	}
	s.errored = false
	if s.status == rpcclient.Idle && len(s.portals) > 0 {
		s.closePortals(false)
	}
	return err
}

func (s *Session) runStatements(ctx context.Context, sql string, spans []rpcclient.StatementSpan, out Output) error {
	if len(spans) == 0 {
		return out.Empty()
	}
	before, at := 0, 0 // before counts the characters that precede byte offset at
	for i, span := range spans {
		if span.Start < at || span.End < span.Start || span.End > len(sql) {
			return dberr.New(dberr.Internal, "the gateway returned the invalid statement range %d to %d for a script of %d bytes", span.Start, span.End, len(sql))
		}
		before += utf8.RuneCountInString(sql[at:span.Start])
		at = span.Start
		// The text is copied so that a cached plan does not keep the whole script in memory.
		s.req = rpcclient.GatewayRequest{Session: s.info, SQL: strings.Clone(sql[span.Start:span.End]), Implicit: true}
		res, err := s.run(ctx, &s.req, out)
		if err == nil && i == len(spans)-1 && s.implicit && res.CopyIn == nil && len(res.Session) == 0 {
			// Commit first, so that a commit error is reported instead of the last statement's command
			// tag.
			err = s.endImplicitBlock(ctx, true, out)
		}
		if err == nil {
			err = s.finishStatement(ctx, res, out)
		}
		if err != nil {
			return shiftErrorPosition(err, before)
		}
	}
	return nil
}

// shiftErrorPosition converts an error position within one statement to a position within the whole script.
func shiftErrorPosition(err error, chars int) error {
	e, ok := dberr.As(err)
	if !ok || e.Position <= 0 || chars == 0 {
		return err
	}
	c := *e
	c.Position += chars
	return &c
}

// run executes a statement in the calling goroutine. It returns an error if the statement fails.
func (s *Session) run(ctx context.Context, req *rpcclient.GatewayRequest, out Output) (*rpcclient.Result, error) {
	req.Own = s.own
	if subscription.IsLiveSelect(req.SQL) {
		return s.runLiveSelect(ctx, req, out)
	}
	if s.atomic && endsTransaction(req.SQL) {
		return nil, errNotAtomic(req.SQL)
	}
	told := s.Status() == rpcclient.Failed && s.unseen == nil
	if s.streams > 0 && endsTransaction(req.SQL) {
		// The portals' statements must end before the transaction does.
		s.closePortals(false)
		req.Session = s.info
	}
	if len(s.savepoints) > 0 && len(s.portals) > 0 {
		s.closePortalsForRollbackTo(req.SQL)
	}
	if s.streams > 0 && mayWrite(req.SQL) {
		if err := s.pausePortals(); err != nil {
			return nil, err
		}
	}
	if req.Implicit && s.status == rpcclient.Idle && beginsTransaction(req.SQL) {
		req.Implicit = false
	}
	ctx, done := s.withStatementTimeout(ctx)
	defer done()
	s.sink = sink{out: out, settings: &s.settings}
	res, err := s.gw.Execute(ctx, req, &s.sink)
	if err == nil && res.NeedsPrepared != "" {
		if req.Prepared, err = s.preparedForExecute(res.NeedsPrepared); err != nil {
			return nil, err
		}
		res, err = s.gw.Execute(ctx, req, &s.sink)
	}
	if err == nil && res.NeedsSessionObjects {
		req.SessionObjects = s.describeKept()
		res, err = s.gw.Execute(ctx, req, &s.sink)
	}
	if err != nil && s.status != rpcclient.Idle && !s.implicit && endsTransaction(req.SQL) && !sqlword.Chains(req.SQL) {
		return s.abandonBlock(ctx, req.SQL, err)
	}
	if err != nil {
		if s.status == rpcclient.Idle && !s.atomic && beginsTransaction(req.SQL) && noGateway(err) {
			s.backend.terminate(errNoGatewayForBegin)
		}
		s.noteRequestLost(req.Implicit)
		return nil, s.timeoutError(ctx, cmp.Or(s.sink.err, err))
	}
	if res.Statements != nil {
		return res, nil
	}
	if res.Err == nil && res.Tag == "ROLLBACK" && !told && sqlword.Commits(req.SQL) {
		// The COMMIT rolled back, but the client has not seen an error yet, and would take any
		// successful response for a commit.
		if res.Err = s.unseen; res.Err == nil {
			res.Err = dberr.New(dberr.SerializationFailure, "the transaction has failed, and was rolled back").WithHint("Run the transaction again.")
		}
	}
	open := s.status != rpcclient.Idle
	if err := s.applyResult(res, out); err != nil {
		return nil, err
	}
	if open && s.status == rpcclient.Idle && res.Err != nil {
		s.noteTransactionEnd(false) // the COMMIT failed
	}
	s.trackTransaction(req.SQL, res.Tag)
	s.endUnwantedSubscriptions(req.SQL, res.Tag)
	if err := cmp.Or(s.sink.err, res.Err); err != nil {
		return nil, s.timeoutError(ctx, err)
	}
	return res, nil
}

// pausePortals waits until the statement of each open portal has finished or is blocked, because it
// must not see later writes.
func (s *Session) pausePortals() error {
	for _, p := range s.portals {
		if p.stream == nil {
			continue
		}
		late := s.timedPortal(p)
		p.stream.quiesce()
		if err := late(); err != nil {
			return err
		}
	}
	return nil
}

// errNoGatewayForBegin ends a session whose BEGIN reached no gateway. An error would not be
// enough: a client that ignores errors, as psql does by default, would run the rest of the
// transaction in autocommit as soon as a gateway is back.
var errNoGatewayForBegin = dberr.New(dberr.AdminShutdown, "terminating connection because no gateway is reachable to begin the transaction")

// noGateway reports whether a request failed after it was offered to every gateway.
func noGateway(err error) bool {
	switch dberr.CodeOf(err) {
	case dberr.CannotConnectNow, dberr.Draining, dberr.SerializationFailure, dberr.StatementCompletionUnknown:
		return true
	}
	return false
}

// abandonBlock ends a transaction block whose COMMIT or ROLLBACK got no result from the gateway. The
// client's next statement runs outside the block. A COMMIT returns err, and a ROLLBACK always
// succeeds.
func (s *Session) abandonBlock(ctx context.Context, sql string, err error) (*rpcclient.Result, error) {
	_ = s.gw.Close(ctx, s.info.ID) // an unreachable gateway ends the block by itself
	s.resetLostBlock()
	if sqlword.Commits(sql) {
		return nil, s.timeoutError(ctx, err)
	}
	return &rpcclient.Result{Tag: "ROLLBACK"}, nil
}

// noteRequestLost records that a request got no result from the gateway. An open transaction is aborted.
// An implicit block may or may not have begun, so it is treated as open.
func (s *Session) noteRequestLost(implicit bool) {
	if implicit && s.status == rpcclient.Idle {
		s.status, s.implicit = rpcclient.Open, true
	}
	s.Fail()
}

// finishStatement performs the session actions of a successful statement, and sends its command tag.
func (s *Session) finishStatement(ctx context.Context, res *rpcclient.Result, out Output) error {
	if res.CopyIn != nil {
		return s.copyIn(ctx, res.CopyIn, out)
	}
	if res.Empty || res.Tag == "" {
		return out.Empty()
	}
	tag := res.Tag
	if len(res.Session) > 0 {
		req := s.req
		for i := range res.Session {
			t, err := s.applyAction(ctx, &res.Session[i], &req, out)
			if err != nil {
				return err
			}
			if t != "" {
				tag = t
			}
		}
	}
	return out.Complete(tag)
}

// applyAction performs one session action. If it returns a tag, that replaces the gateway's command tag.
func (s *Session) applyAction(ctx context.Context, a *rpcclient.SessionAction, req *rpcclient.GatewayRequest, out Output) (tag string, err error) {
	switch {
	case a.Prepare != nil:
		if s.statements[a.Prepare.Name] != nil {
			return "", errStatementExists(a.Prepare.Name)
		}
		st := &Statement{prepared: *a.Prepare, text: req.SQL}
		st.prepared.FromSQL = true
		if err := s.checkStatementLimits(st); err != nil {
			return "", err
		}
		s.storeStatement(st)
	case a.Deallocate != "":
		if s.statements[a.Deallocate] == nil {
			return "", errNoStatement(a.Deallocate)
		}
		s.dropStatement(a.Deallocate)
	case a.DeallocateAll:
		clear(s.statements)
		s.statementBytes = 0
	case a.Declare != nil:
		return "", s.declareCursor(ctx, a.Declare, req, out)
	case a.Fetch != nil:
		n, err := s.fetchFromCursor(ctx, a.Fetch, out)
		if a.Fetch.Move {
			return fmt.Sprintf("MOVE %d", n), err
		}
		return fmt.Sprintf("FETCH %d", n), err
	case a.CloseCursor != "":
		p := s.portals[a.CloseCursor]
		if p == nil {
			return "", errNoCursor(a.CloseCursor)
		}
		s.dropPortal(p)
	case a.CloseAll:
		s.closePortals(true)
	}
	return "", nil
}

// copyIn forwards the client's data to the COPY that the gateway has begun.
func (s *Session) copyIn(ctx context.Context, in *rpcclient.CopyIn, out Output) error {
	src, err := out.CopyIn(in)
	if err != nil {
		return err
	}
	ctx, done := s.withStatementTimeout(ctx)
	defer done()
	var broken error
	for {
		req := &rpcclient.CopyDataRequest{Session: s.info}
		data, err := src.Next()
		var failure *CopyFailure
		switch {
		case err == nil:
			req.Data = data
		case err == io.EOF:
			req.Done = true
		case errors.As(err, &failure):
			req.Fail = failure.Message
			if req.Fail == "" {
				req.Fail = "no reason given"
			}
		default:
			// The client canceled the COPY, violated the protocol or disconnected.
			req.Fail, broken = err.Error(), err
		}
		res, err := s.gw.CopyData(ctx, req)
		if err != nil {
			s.noteRequestLost(false)
			return s.timeoutError(ctx, cmp.Or(broken, err))
		}
		if res == nil || !req.Done && req.Fail == "" && res.Err == nil {
			continue
		}
		if err := s.applyResult(res, out); err != nil {
			return err
		}
		if err := cmp.Or(broken, res.Err); err != nil {
			return s.timeoutError(ctx, err)
		}
		return out.Complete(res.Tag)
	}
}

// Set applies a setting that the client specified when it connected.
func (s *Session) Set(ctx context.Context, name, v string, out Output) error {
	var b strings.Builder
	b.WriteString("SET ")
	for i, part := range strings.SplitN(name, ".", 2) {
		if i > 0 {
			b.WriteByte('.')
		}
		b.WriteString(quote(part, '"'))
	}
	b.WriteString(" TO ")
	if strings.EqualFold(name, "search_path") {
		for i, part := range strings.Split(v, ",") {
			if i > 0 {
				b.WriteString(", ")
			}
			b.WriteString(quote(strings.Trim(strings.TrimSpace(part), `"`), '\''))
		}
	} else {
		b.WriteString(quote(v, '\''))
	}
	s.req = rpcclient.GatewayRequest{Session: s.info, SQL: b.String()}
	if _, err := s.run(ctx, &s.req, out); err != nil {
		return err
	}
	return nil
}

func quote(s string, q byte) string {
	var b strings.Builder
	if q == '\'' && strings.Contains(s, `\`) {
		b.WriteByte('E')
		s = strings.ReplaceAll(s, `\`, `\\`)
	}
	b.WriteByte(q)
	for i := range len(s) {
		if s[i] == q {
			b.WriteByte(q)
		}
		b.WriteByte(s[i])
	}
	b.WriteByte(q)
	return b.String()
}

// withStatementTimeout returns a context that expires after statement_timeout.
func (s *Session) withStatementTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if s.settings.statementTimeout <= 0 {
		return ctx, func() {}
	}
	return context.WithTimeoutCause(ctx, s.settings.statementTimeout, errStatementTimeout)
}

var errStatementTimeout = dberr.New(dberr.StatementTimeout, "canceling statement due to statement timeout")

// timeoutError returns the statement timeout error if the timeout caused err. An error that reports
// an unknown outcome is never replaced.
func (s *Session) timeoutError(ctx context.Context, err error) error {
	if context.Cause(ctx) != error(errStatementTimeout) {
		return err
	}
	if e, ok := dberr.As(err); ok {
		switch e.Code {
		case dberr.QueryCanceled, dberr.TooOld, dberr.Internal, dberr.LockNotAvailable:
		default:
			return err
		}
	}
	return errStatementTimeout
}

// endsTransaction reports whether a statement begins with a keyword that ends a transaction. It
// looks only at the first words. If it misses a statement, the gateway still ends the transaction.
func endsTransaction(sql string) bool {
	switch w, _ := sqlword.Next(sql); w {
	case "commit":
		return !sqlword.CommitsOffsets(sql)
	case "end", "abort":
		return true
	case "rollback":
		_, to := rollbackTo(sql)
		return !to
	}
	return false
}

// mayWrite reports whether a statement may modify rows, as a query does through a function. A false
// positive costs only a wait.
func mayWrite(sql string) bool {
	switch sqlword.First(sql) {
	case "fetch", "move", "close", "show", "set", "reset",
		"commit", "end", "abort", "rollback", "savepoint", "release", "deallocate", "prepare":
		return false
	}
	return true
}

// requiresAutocommit reports whether a statement cannot run inside a transaction block, including the
// implicit block of a pipeline. Such a statement runs in autocommit if it is the first of its
// pipeline.
func requiresAutocommit(sql string) bool {
	switch sqlword.First(sql) {
	case "vacuum", "discard":
		return true
	case "create", "drop":
		return sqlword.Follows(sql, "index", "concurrently")
	}
	return false
}

// beginsTransaction reports whether a statement opens a transaction, and so needs no implicit
// block. If it misses a statement, the gateway converts the implicit block into an explicit one.
func beginsTransaction(sql string) bool {
	word := sqlword.First(sql)
	return word == "begin" || word == "start"
}
