package session

import (
	"context"
	"crypto/rand"
	"maps"
	"strings"
	"sync/atomic"
	"time"

	"nodedb.internal/frontend-svc/internal/subscription"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/charset"
	"nodedb.internal/services/sql/value"
)

// Output receives the results of a statement, in the order in which the client must see them. An
// error from one of its methods ends the statement. It means that the client has disconnected, or
// that its request cannot be fulfilled.
type Output interface {
	// Columns is called before the rows, even if the result is empty.
	Columns(cols []rpcclient.Column) error
	// BinaryColumns is called instead of Columns if the statement asks for binary rows. Formats that
	// the client requested through its protocol take precedence.
	BinaryColumns(cols []rpcclient.Column) error
	// Rows receives the rows [from, to) of b. It must not retain b.
	Rows(b *value.Batch, from, to int) error
	CopyOut(columns int, binary bool) error
	CopyOutData(p []byte) error
	// CopyIn requests COPY data from the client. The source is read to its end unless the statement
	// fails.
	CopyIn(in *rpcclient.CopyIn) (CopySource, error)
	Notice(n *rpcclient.Notice) error
	// Complete ends a statement with its command tag. Empty ends an empty statement. Suspended ends
	// an execution that has reached its portal's row limit.
	Complete(tag string) error
	Empty() error
	Suspended() error
}

// CopySource supplies a client's COPY data.
type CopySource interface {
	// Next returns the next chunk, which is valid until the following call. It returns io.EOF at the
	// end of the data, a *CopyFailure if the client aborted the COPY, and any other error if the
	// connection failed.
	Next() ([]byte, error)
}

// CopyFailure reports that the client aborted a COPY.
type CopyFailure struct{ Message string }

// Error returns the client's message.
func (f *CopyFailure) Error() string { return f.Message }

// Limits restricts the resources of one session.
type Limits struct {
	// Statements and Portals limit the number of prepared statements and open portals.
	Statements, Portals int
	// StatementBytes limits the total text of all prepared statements.
	StatementBytes int
	// StreamBytes is how many bytes of rows a suspended portal reads ahead.
	StreamBytes int
	// HeldBytes limits the rows of a WITH HOLD cursor, which are kept in memory.
	HeldBytes int
	// Counts receives the total usage of all sessions with these limits, for metrics. It may be nil.
	Counts *Counts
	// Registry is where these sessions are registered. If it is nil, they are not visible to others.
	Registry *Registry
	// Subscriptions limits and wakes the subscriptions of these sessions. If it is nil, they cannot subscribe.
	Subscriptions *subscription.Hub
}

// Counts contains the resources that sessions hold, and how often they have hit a limit.
type Counts struct {
	Statements, Portals, RowBytes                      atomic.Int64
	StatementsRefused, PortalsRefused, RowBytesRefused atomic.Uint64
}

// DefaultLimits returns limits that ordinary applications do not reach.
func DefaultLimits() Limits {
	return Limits{
		Statements:     10_000,
		Portals:        1_000,
		StatementBytes: 64 << 20,
		StreamBytes:    1 << 20,
		HeldBytes:      64 << 20,
	}
}

// Client describes the client of a session.
type Client struct {
	User       string
	UserID     uint32
	Database   string
	RemoteAddr string
	Superuser  bool
	// Settings contains the role's default settings as name=value, validated and in canonical form.
	Settings []string
	// Protocol is the name of the protocol that the client uses.
	Protocol string

	// The following callbacks may be nil. They are called from other goroutines, and must neither
	// block nor use the Session.

	// Wake signals that notifications or events are pending. A client without it cannot use LISTEN or
	// Subscribe.
	Wake func()
	// End asks the listener to cancel the running statement, send the reason to the client, and
	// close the session.
	End func(why error)
	// Interrupt signals that the statement is being canceled, in case it is waiting for the client.
	Interrupt func()
	// CheckAccess returns the reason if the client has lost access, and nil otherwise.
	CheckAccess func() *dberr.Error
}

// Session is one client's session.
type Session struct {
	gw      rpcclient.Gateway
	limits  Limits
	backend *backend
	locks   lockingGateway // gw points to this field
	own     bool           // see AsFrontend
	// info is the session state that is sent to gateways. It is replaced and never modified, because
	// running statements refer to it.
	info     *rpcclient.Session
	settings settings
	initial  map[string]string // the settings at the end of the handshake

	statements     map[string]*Statement
	statementBytes int
	portals        map[string]*Portal
	spare          *Portal // the last unnamed portal, kept for reuse
	streams        int     // number of portals with a stream
	opened         uint64  // number of portals opened so far
	savepoints     []savepoint
	subscriptions  *subscription.Set // nil until the first one

	status   rpcclient.TxnStatus
	implicit bool // the open transaction is an implicit block
	atomic   bool // statements may not end the open transaction
	errored  bool // a statement failed since the last Sync
	results  uint64
	// receiptChanges counts the calls of setReceipt, so that a portal can tell whether its receipt is outdated.
	receiptChanges uint64
	// unseen is the error that aborted the open transaction, if it came from a portal that was
	// closed before the client had fetched up to the error.
	unseen error

	// These fields belong to the statement that runs in the session's own goroutine.
	req  rpcclient.GatewayRequest
	sink sink
}

// New returns a session for an authenticated client.
func New(gw rpcclient.Gateway, c Client, limits Limits) *Session {
	if limits.Counts == nil {
		limits.Counts = &Counts{}
	}
	s := &Session{
		gw:         gw,
		limits:     limits,
		statements: map[string]*Statement{},
		portals:    map[string]*Portal{},
		status:     rpcclient.Idle,
	}
	s.info = &rpcclient.Session{User: c.User, UserID: c.UserID, Database: c.Database, RemoteAddr: c.RemoteAddr}
	rand.Read(s.info.ID[:])
	s.settings.init(c)
	s.register(c)
	s.locks.Gateway, s.locks.end = s.gw, s.backend.terminate
	s.gw = &s.locks
	s.applyRoleSettings(c.Settings)
	return s
}

// applyRoleSettings applies the role's default settings. It ignores client_encoding, which depends on the
// client and not on the role.
func (s *Session) applyRoleSettings(settings []string) {
	if len(settings) == 0 {
		return
	}
	set := map[string]string{}
	for _, one := range settings {
		if name, v, _ := strings.Cut(one, "="); name != "client_encoding" {
			set[name] = v
		}
	}
	s.applySettings(set, nil)
	s.Started()
}

// ID returns the session's cluster-wide identifier.
func (s *Session) ID() rpcclient.SessionID { return s.info.ID }

// Status returns the transaction status to report to the client.
func (s *Session) Status() rpcclient.TxnStatus {
	if s.status != rpcclient.Idle && s.info.Failed {
		return rpcclient.Failed
	}
	return s.status
}

// Env returns the settings that text input and output depend on. The returned value is never
// modified.
func (s *Session) Env() *value.Env { return s.settings.env }

// Charset returns the encoding of the client's text.
func (s *Session) Charset() *charset.Charset { return s.settings.charset }

// Reports returns the reported settings (PostgreSQL's ParameterStatus) that have changed since the
// last call, with PostgreSQL's capitalization.
func (s *Session) Reports() []Report { return s.settings.takeReports() }

// Setting returns a setting of the session.
func (s *Session) Setting(name string) string { return s.settings.get(name) }

// ReadOnly reports whether default_transaction_read_only is on.
func (s *Session) ReadOnly() bool { return s.settings.readOnly }

// IdleTimeout returns how long the client may stay idle in its current state, and the error that it
// gets after that. Zero means no limit.
func (s *Session) IdleTimeout() (time.Duration, *dberr.Error) {
	if s.status != rpcclient.Idle {
		if d := s.settings.idleInTransaction; d > 0 {
			return d, errIdleInTransaction
		}
		return 0, nil
	}
	if d := s.settings.idleSession; d > 0 {
		return d, errIdleSession
	}
	return 0, nil
}

var (
	errIdleInTransaction = dberr.New(dberr.IdleInTransactionTimeout, "terminating connection due to idle-in-transaction timeout")
	errIdleSession       = dberr.New(dberr.IdleSessionTimeout, "terminating connection due to idle-session timeout")
)

// Fail records an error that the frontend has detected. It aborts the open transaction, and makes
// Sync roll back an implicit block.
func (s *Session) Fail() {
	s.errored = true
	s.setReceipt("")
	if s.status == rpcclient.Open && !s.info.Failed {
		info := *s.info
		info.Failed = true
		s.info = &info
		s.markIdle()
	}
}

// ImplicitOpen reports whether an implicit transaction block is open, which Sync must end.
func (s *Session) ImplicitOpen() bool { return s.implicit }

// Close ends the session and rolls back any open transaction.
func (s *Session) Close(ctx context.Context) error {
	defer s.unregister()
	defer s.locks.release(ctx)
	if s.subscriptions != nil {
		s.subscriptions.Clear()
	}
	for _, p := range s.portals {
		s.stopStream(p)
	}
	s.limits.Counts.Portals.Add(-int64(len(s.portals)))
	s.limits.Counts.Statements.Add(-int64(len(s.statements)))
	s.portals, s.statements = map[string]*Portal{}, map[string]*Statement{}
	return s.gw.Close(ctx, s.info.ID)
}

// Sync ends an implicit transaction block. It commits the block, or rolls it back if one of its
// statements failed.
func (s *Session) Sync(ctx context.Context, out Output) error {
	commit := !s.errored
	s.errored = false
	var err error
	if s.implicit {
		defer s.markIdle()
		err = s.endImplicitBlock(ctx, commit, out)
	}
	if s.status == rpcclient.Idle {
		s.closePortals(false)
	}
	return err
}

// endImplicitBlock commits or rolls back the implicit transaction block.
func (s *Session) endImplicitBlock(ctx context.Context, commit bool, out Output) error {
	s.closePortals(false)
	if !s.implicit {
		return nil // the portal's statement ended before it opened the block
	}
	res, err := s.gw.End(ctx, s.info, commit)
	if err != nil {
		s.resetLostBlock() // whatever the outcome, the client can no longer refer to the block
		return err
	}
	s.noteTransactionEnd(commit && res.Err == nil)
	failed := s.Cause(res.Err)
	if err := s.applyResult(res, out); err != nil {
		return err
	}
	return failed
}

// resetLostBlock resets the session's state after its open transaction block has been lost.
func (s *Session) resetLostBlock() {
	s.implicit, s.status, s.unseen = false, rpcclient.Idle, nil
	s.setReceipt("")
	s.clearFailed()
	s.undoChanges()
	s.noteBlock()
	s.noteTransactionEnd(false)
}

// applyResult applies the transaction status and the settings in a result, and forwards its notices.
func (s *Session) applyResult(res *rpcclient.Result, out Output) error {
	s.results++
	s.rejectUnsupportedListen(res)
	s.status, s.implicit = res.TxnStatus, res.ImplicitOpen
	if s.status == 0 {
		s.status = rpcclient.Idle
	}
	if s.status == rpcclient.Idle {
		s.unseen = nil
	}
	s.clearFailed()
	s.noteBlock()
	if len(s.info.Changes) > 0 || len(res.Changes) > 0 {
		info := *s.info
		info.Changes = res.Changes
		s.info = &info
	}
	if res.SequencesChanged {
		info := *s.info
		info.SequenceValues = res.SequenceValues
		s.info = &info
	}
	s.adoptReceipt(res)
	if len(res.Settings) > 0 || len(res.Unset) > 0 {
		s.applySettings(res.Settings, res.Unset)
	}
	return s.settings.sendNotices(res.Notices, out)
}

// undoChanges restores the settings that a lost transaction block had changed.
func (s *Session) undoChanges() {
	set, unset := map[string]string{}, []string(nil)
	for _, c := range s.info.Changes {
		if c.Before != nil {
			set[c.Name] = *c.Before
		} else {
			unset = append(unset, c.Name)
		}
	}
	s.applySettings(set, unset)
	s.info.Changes = nil // safe, because applySettings has just copied info
}

// Started marks the end of the handshake. The current settings become the values that RESET
// restores.
func (s *Session) Started() { s.initial = s.info.Settings }

func (s *Session) clearFailed() {
	if s.info.Failed {
		info := *s.info
		info.Failed = false
		s.info = &info
	}
}

// noteBlock records in info which kind of transaction block is open, so that gateways receive it.
func (s *Session) noteBlock() {
	block := rpcclient.NoBlock
	switch {
	case s.status == rpcclient.Idle:
	case s.implicit:
		block = rpcclient.ImplicitBlock
	default:
		block = rpcclient.ExplicitBlock
	}
	if s.info.Block != block {
		info := *s.info
		info.Block = block
		s.info = &info
	}
}

func (s *Session) applySettings(set map[string]string, unset []string) {
	info := *s.info
	info.Settings = maps.Clone(s.info.Settings)
	if info.Settings == nil {
		info.Settings = map[string]string{}
	}
	for _, name := range unset {
		if v, ok := s.initial[name]; ok {
			info.Settings[name] = v
			s.settings.set(name, v)
			continue
		}
		if _, known := info.Settings[name]; known && strings.Contains(name, ".") {
			info.Settings[name] = "" // as in PostgreSQL, a custom setting stays known after RESET
			continue
		}
		delete(info.Settings, name)
		s.settings.reset(name)
	}
	for name, v := range set {
		info.Settings[name] = v
		s.settings.set(name, v)
	}
	s.info = &info
	s.publishSettings()
}
