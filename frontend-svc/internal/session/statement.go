package session

import (
	"context"
	"time"

	"nodedb.internal/frontend-svc/internal/subscription"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
)

// Statement is a prepared statement. The protocol's Parse message or PREPARE creates it.
type Statement struct {
	prepared rpcclient.PreparedStatement
	// desc is the gateway's description of the statement. After PREPARE, it is nil until it is first
	// needed.
	desc *rpcclient.Description
	// executes is the name of the statement that this one runs, if this one is an EXECUTE.
	executes string
	text     string // the SQL that the client sent
	since    time.Time
	runs     uint64
}

// Name returns the statement's name, which is empty for the unnamed statement.
func (st *Statement) Name() string { return st.prepared.Name }

// Parse prepares a statement. An unnamed statement replaces the previous one.
func (s *Session) Parse(ctx context.Context, name, sql string, types []uint32) error {
	if name == "" {
		s.dropStatement("")
	} else if s.statements[name] != nil {
		return errStatementExists(name)
	}
	st := &Statement{prepared: rpcclient.PreparedStatement{Name: name, SQL: sql, ParamTypes: types}, text: sql}
	if err := s.checkStatementLimits(st); err != nil {
		return err
	}
	if err := s.describe(ctx, st); err != nil {
		return err
	}
	s.storeStatement(st)
	return nil
}

// Describe returns the parameter types and result columns of a prepared statement.
func (s *Session) Describe(ctx context.Context, name string) (*rpcclient.Description, error) {
	st, err := s.describedStatement(ctx, name)
	if err != nil {
		return nil, err
	}
	return s.resolveCursor(st.desc), nil
}

// Statement returns a prepared statement and its description, for use with Bind.
func (s *Session) Statement(ctx context.Context, name string) (*Statement, *rpcclient.Description, error) {
	st, err := s.describedStatement(ctx, name)
	if err != nil {
		return nil, nil, err
	}
	return st, s.resolveCursor(st.desc), nil
}

// CloseStatement deallocates a prepared statement. It is not an error if the statement does not
// exist.
func (s *Session) CloseStatement(name string) { s.dropStatement(name) }

// describedStatement looks up a prepared statement, and fetches its description from the gateway if it has
// none yet.
func (s *Session) describedStatement(ctx context.Context, name string) (*Statement, error) {
	st := s.statements[name]
	if st == nil {
		return nil, errNoStatement(name)
	}
	if st.desc == nil {
		if err := s.describe(ctx, st); err != nil {
			return nil, err
		}
	}
	return st, nil
}

func (s *Session) describe(ctx context.Context, st *Statement) error {
	ctx, done := s.withStatementTimeout(ctx)
	defer done()
	req := &rpcclient.DescribeRequest{Session: s.info, SQL: st.prepared.SQL, ParamTypes: st.prepared.ParamTypes}
	desc, err := s.gw.Describe(ctx, req)
	if err == nil && desc.NeedsPrepared != "" {
		st.executes = desc.NeedsPrepared
		if req.Prepared, err = s.lookupPrepared(desc.NeedsPrepared); err == nil {
			desc, err = s.gw.Describe(ctx, req)
		}
	}
	if err != nil {
		return s.timeoutError(ctx, err)
	}
	if st.desc = desc; subscription.IsLiveSelect(st.prepared.SQL) {
		st.desc = &rpcclient.Description{Params: desc.Params, Columns: liveSelectColumns}
	}
	return nil
}

// resolveCursor adds the columns of the cursor to the description of a FETCH.
func (s *Session) resolveCursor(d *rpcclient.Description) *rpcclient.Description {
	if d.Cursor == "" {
		return d
	}
	c := *d
	if p := s.portals[d.Cursor]; p != nil {
		c.Columns = p.columns()
	}
	return &c
}

// lookupPrepared finds the statement that EXECUTE names.
func (s *Session) lookupPrepared(name string) (*rpcclient.PreparedStatement, error) {
	st := s.statements[name]
	if st == nil || name == "" {
		return nil, errNoStatement(name)
	}
	return &st.prepared, nil
}

// preparedForExecute looks up the statement that EXECUTE names, and counts one execution of it.
func (s *Session) preparedForExecute(name string) (*rpcclient.PreparedStatement, error) {
	p, err := s.lookupPrepared(name)
	if err == nil {
		s.statements[name].runs++
	}
	return p, err
}

func (s *Session) checkStatementLimits(st *Statement) (err error) {
	defer func() {
		if err != nil {
			s.limits.Counts.StatementsRefused.Add(1)
		}
	}()
	if len(s.statements) >= s.limits.Statements {
		return dberr.New(dberr.ConfigurationLimitExceeded, "too many prepared statements in one session").
			WithHint("Deallocate statements that are not needed. The limit is %d per session.", s.limits.Statements)
	}
	if s.statementBytes+len(st.prepared.SQL) > s.limits.StatementBytes {
		return dberr.New(dberr.ConfigurationLimitExceeded, "the text of the session's prepared statements is too long").
			WithHint("Deallocate statements that are not needed. The limit is %d bytes per session.", s.limits.StatementBytes)
	}
	return nil
}

func (s *Session) storeStatement(st *Statement) {
	if s.statements[st.prepared.Name] == nil {
		s.limits.Counts.Statements.Add(1)
	}
	st.since = clock.Now()
	s.statements[st.prepared.Name] = st
	s.statementBytes += len(st.prepared.SQL)
}

func (s *Session) dropStatement(name string) {
	if st := s.statements[name]; st != nil {
		s.statementBytes -= len(st.prepared.SQL)
		delete(s.statements, name)
		s.limits.Counts.Statements.Add(-1)
	}
}

func errNoStatement(name string) error {
	if name == "" {
		return dberr.New(dberr.InvalidStatementName, "unnamed prepared statement does not exist")
	}
	return dberr.New(dberr.InvalidStatementName, "prepared statement %q does not exist", name)
}

func errStatementExists(name string) error {
	return dberr.New(dberr.DuplicatePreparedStatement, "prepared statement %q already exists", name)
}
