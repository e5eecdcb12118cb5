// Package fakegateway is a gateway for tests of sessions and listeners. It tracks
// transaction state like a real gateway, and understands a few statements, which
// it parses loosely:
//
//	BEGIN, COMMIT, ROLLBACK
//	SAVEPOINT name, RELEASE name, ROLLBACK TO name
//	VALUES (v, ...)        one row; v is an integer, 'text', NULL, or $n
//	ROWS n                 n rows (i int4, t text)
//	SLEEP                  until Cancel, or its context ends
//	FAIL sqlstate-name     that error, at position 1
//	FAILAFTER n            n rows, then division_by_zero
//	SLEEPAFTER n           n rows, then as SLEEP
//	TAG words              the command tag "words"
//	NOTICE text            a notice, then the tag NOTICE
//	SET name TO 'v', RESET name
//	COPY IN ..., COPY OUT n
//	PREPARE name AS sql, EXECUTE name, DEALLOCATE name|ALL
//	DECLARE name [BINARY] [HOLD] FOR sql, FETCH n name, MOVE n name, CLOSE name|ALL
//	PANIC
//
// A parameter has the type that the client specified, or int4. Statements are
// split at every semicolon, even inside quotes. Calls are recorded in Log.
package fakegateway

import (
	"bytes"
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/value"
)

// Gateway is a fake gateway. It is safe for concurrent use.
type Gateway struct {
	// Quiet disables the Log, for benchmarks.
	Quiet bool
	// BatchRows is the number of rows per batch that ROWS returns. Zero means 100.
	BatchRows int
	// Int8Rows makes the first column of ROWS an int8. Tests set it to simulate a changed plan.
	Int8Rows bool

	mu       sync.Mutex
	sessions map[rpcclient.SessionID]*state
	log      []string
	changed  chan struct{}
	produced int
}

type state struct {
	status   rpcclient.TxnStatus
	implicit bool
	copied   []byte
	copying  bool
	cancel   map[*context.CancelCauseFunc]struct{}
}

var _ rpcclient.Gateway = (*Gateway)(nil)

// New returns a fake gateway.
func New() *Gateway {
	return &Gateway{sessions: map[rpcclient.SessionID]*state{}, changed: make(chan struct{})}
}

// Log returns and clears the recorded calls.
func (g *Gateway) Log() []string {
	g.mu.Lock()
	defer g.mu.Unlock()
	log := g.log
	g.log = nil
	return log
}

// Produced returns the number of rows that sinks have accepted.
func (g *Gateway) Produced() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.produced
}

// Sessions returns the number of open sessions.
func (g *Gateway) Sessions() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.sessions)
}

// Await waits until the log contains a call that begins with prefix. It returns false if ctx ends
// first.
func (g *Gateway) Await(ctx context.Context, prefix string) bool {
	for {
		g.mu.Lock()
		for _, l := range g.log {
			if strings.HasPrefix(l, prefix) {
				g.mu.Unlock()
				return true
			}
		}
		changed := g.changed
		g.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

func (g *Gateway) logCall(format string, args ...any) {
	if g.Quiet {
		return
	}
	g.mu.Lock()
	g.log = append(g.log, fmt.Sprintf(format, args...))
	close(g.changed)
	g.changed = make(chan struct{})
	g.mu.Unlock()
}

func (g *Gateway) session(id rpcclient.SessionID) *state {
	g.mu.Lock()
	defer g.mu.Unlock()
	st := g.sessions[id]
	if st == nil {
		st = &state{status: rpcclient.Idle, cancel: map[*context.CancelCauseFunc]struct{}{}}
		g.sessions[id] = st
	}
	return st
}

// Describe returns the parameter types and result columns of a statement.
func (g *Gateway) Describe(ctx context.Context, req *rpcclient.DescribeRequest) (*rpcclient.Description, error) {
	g.logCall("describe %q", req.SQL)
	sql := strings.TrimSpace(req.SQL)
	d := &rpcclient.Description{}
	word, rest, _ := strings.Cut(sql, " ")
	switch strings.ToUpper(word) {
	case "":
		d.Empty = true
	case "VALUES":
		d.Params = paramTypes(sql, req.ParamTypes)
		d.Columns = valueColumns(rest, d.Params)
	case "ROWS", "FAILAFTER", "SLEEPAFTER":
		d.Columns = g.rowColumns()
	case "EXECUTE":
		if req.Prepared == nil {
			return &rpcclient.Description{NeedsPrepared: rest}, nil
		}
		return g.Describe(ctx, &rpcclient.DescribeRequest{
			Session: req.Session, SQL: req.Prepared.SQL, ParamTypes: req.Prepared.ParamTypes,
		})
	case "FETCH":
		f := strings.Fields(rest)
		d.Cursor = f[len(f)-1]
	case "SYNTAX":
		return nil, dberr.New(dberr.SyntaxError, "syntax error at or near %q", rest).At(8)
	}
	return d, nil
}

func paramTypes(sql string, given []uint32) []value.Type {
	var ts []value.Type
	for i := 1; strings.Contains(sql, "$"+strconv.Itoa(i)); i++ {
		t := value.Of(value.Int4)
		if i <= len(given) && given[i-1] != 0 {
			t, _ = value.ByOID(given[i-1])
		}
		ts = append(ts, t)
	}
	return ts
}

func parseList(s string) []string {
	s = strings.TrimSuffix(strings.TrimPrefix(strings.TrimSpace(s), "("), ")")
	parts := strings.Split(s, ",")
	for i := range parts {
		parts[i] = strings.TrimSpace(parts[i])
	}
	return parts
}

func valueColumns(s string, ps []value.Type) []rpcclient.Column {
	var cols []rpcclient.Column
	for i, p := range parseList(s) {
		t := value.Of(value.Int4)
		switch {
		case strings.HasPrefix(p, "$"):
			if n, _ := strconv.Atoi(p[1:]); n >= 1 && n <= len(ps) { // otherwise Execute fails
				t = ps[n-1]
			}
		case strings.HasPrefix(p, "'"), p == "NULL":
			t = value.Of(value.Text)
		}
		cols = append(cols, rpcclient.Column{Name: "column" + strconv.Itoa(i+1), Type: t})
	}
	return cols
}

func (g *Gateway) rowColumns() []rpcclient.Column {
	t := value.Of(value.Int4)
	if g.Int8Rows {
		t = value.Of(value.Int8)
	}
	return []rpcclient.Column{{Name: "i", Type: t, TableOID: 16384, Attr: 1}, {Name: "t", Type: value.Of(value.Text)}}
}

// Execute runs a statement.
func (g *Gateway) Execute(ctx context.Context, req *rpcclient.GatewayRequest, sink rpcclient.Sink) (*rpcclient.Result, error) {
	if !g.Quiet {
		how := ""
		if req.Implicit {
			how += " implicit"
		}
		if req.Session.Failed {
			how += " failed"
		}
		g.logCall("execute%s %q", how, req.SQL)
	}
	st := g.session(req.Session.ID)
	g.mu.Lock()
	if req.Session.Failed && st.status == rpcclient.Open {
		st.status = rpcclient.Failed
	}
	g.mu.Unlock()
	if strings.Contains(req.SQL, ";") {
		if spans := splitStatements(req.SQL); len(spans) != 1 {
			return &rpcclient.Result{Statements: spans, TxnStatus: st.status}, nil
		}
	}
	sql := strings.Trim(req.SQL, " ;\n")
	word, rest, _ := strings.Cut(sql, " ")
	word = strings.ToUpper(word)
	if word == "EXECUTE" {
		if req.Prepared == nil {
			return &rpcclient.Result{NeedsPrepared: rest, TxnStatus: st.status}, nil
		}
		sql = req.Prepared.SQL
		word, rest, _ = strings.Cut(sql, " ")
		word = strings.ToUpper(word)
	}
	res := &rpcclient.Result{}
	if st.status == rpcclient.Failed && word != "ROLLBACK" && word != "COMMIT" {
		res.Err = dberr.New(dberr.InFailedTransaction, "current transaction is aborted, commands ignored until end of transaction block")
	} else {
		if req.Implicit && st.status == rpcclient.Idle && word != "COMMIT" && word != "ROLLBACK" {
			st.status, st.implicit = rpcclient.Open, true
		}
		res.Err = g.runStatement(ctx, st, req, word, rest, sink, res)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if res.Err != nil && st.status == rpcclient.Open {
		st.status = rpcclient.Failed
	}
	res.TxnStatus, res.ImplicitOpen = st.status, st.implicit
	return res, nil
}

// CopyData collects the data of a COPY IN.
func (g *Gateway) CopyData(ctx context.Context, req *rpcclient.CopyDataRequest) (*rpcclient.Result, error) {
	st := g.session(req.Session.ID)
	g.mu.Lock()
	defer g.mu.Unlock()
	res := &rpcclient.Result{}
	switch {
	case !st.copying:
		res.Err = dberr.New(dberr.ProtocolViolation, "there is no COPY")
	case req.Fail != "":
		res.Err = dberr.New(dberr.QueryCanceled, "COPY from stdin failed: %s", req.Fail)
	case req.Done:
		// psql also sends the end-of-data marker.
		st.copied = bytes.TrimSuffix(st.copied, []byte("\\.\n"))
		res.Tag = fmt.Sprintf("COPY %d", strings.Count(string(st.copied), "\n"))
		g.log = append(g.log, fmt.Sprintf("copied %q", st.copied))
		st.copying, st.copied = false, nil
	default:
		st.copied = append(st.copied, req.Data...)
		if strings.Contains(string(st.copied), "bad") {
			res.Err = dberr.New(dberr.BadCopyFileFormat, "bad data")
			break
		}
	}
	if res.Err != nil {
		st.copying, st.copied = false, nil
		if st.status == rpcclient.Open {
			st.status = rpcclient.Failed
		}
	}
	res.TxnStatus, res.ImplicitOpen = st.status, st.implicit
	return res, nil
}

// End commits or rolls back the implicit transaction block.
func (g *Gateway) End(ctx context.Context, s *rpcclient.Session, commit bool) (*rpcclient.Result, error) {
	g.logCall("end commit=%v", commit)
	st := g.session(s.ID)
	g.mu.Lock()
	defer g.mu.Unlock()
	res := &rpcclient.Result{TxnStatus: rpcclient.Idle}
	if !st.implicit {
		return &rpcclient.Result{TxnStatus: st.status, Err: dberr.New(dberr.NoActiveTransaction, "there is no implicit block")}, nil
	}
	if commit && st.status == rpcclient.Failed {
		res.Err = dberr.New(dberr.InFailedTransaction, "current transaction is aborted, commands ignored until end of transaction block")
	}
	st.status, st.implicit = rpcclient.Idle, false
	return res, nil
}

// Close removes a session.
func (g *Gateway) Close(ctx context.Context, id rpcclient.SessionID) error {
	g.logCall("close")
	g.mu.Lock()
	delete(g.sessions, id)
	g.mu.Unlock()
	return nil
}

// Cancel cancels the running statements of a session.
func (g *Gateway) Cancel(ctx context.Context, id rpcclient.SessionID) error {
	g.logCall("cancel")
	st := g.session(id)
	g.mu.Lock()
	defer g.mu.Unlock()
	for c := range st.cancel {
		(*c)(errCanceled)
	}
	return nil
}

var errCanceled = dberr.New(dberr.QueryCanceled, "canceling statement due to user request")

// splitStatements returns the positions of the statements in sql.
func splitStatements(sql string) []rpcclient.StatementSpan {
	spans := []rpcclient.StatementSpan{}
	start := 0
	for start <= len(sql) {
		end := strings.IndexByte(sql[start:], ';')
		if end < 0 {
			end = len(sql) - start
		}
		part := sql[start : start+end]
		if lead := len(part) - len(strings.TrimLeft(part, " \n")); lead < len(part) {
			spans = append(spans, rpcclient.StatementSpan{Start: start + lead, End: start + end})
		}
		start += end + 1
	}
	return spans
}

// Keyspace always fails, because the fake has no keyspaces.
func (g *Gateway) Keyspace(context.Context, *rpcclient.KeyspaceRequest) ([]byte, error) {
	return nil, dberr.New(dberr.FeatureNotSupported, "this gateway has no keyspaces")
}

// AwaitChanges waits until ctx ends, because the fake has no change logs.
func (g *Gateway) AwaitChanges(ctx context.Context, _ []rpcclient.ChangeWatch) ([]rpcclient.ChangeWatch, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}
