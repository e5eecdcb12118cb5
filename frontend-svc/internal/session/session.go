package session

import (
	"context"
	"crypto/rand"
	"maps"
	"strings"
	"sync/atomic"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/charset"
	"nodedb.internal/services/sql/value"
)

// Output takes what a statement yields, in the order in which the client is to
// see it. Its errors end the statement: the client is gone, or may not have
// what it asked for.
type Output interface {
	// Columns comes before rows, also where there will be none.
	Columns(cols []rpcclient.Column) error
	// BinaryColumns comes instead where the statement asks for binary rows. What the
	// client has asked for counts more.
	BinaryColumns(cols []rpcclient.Column) error
	// Rows hands over rows [from, to) of b; b is the caller's again afterwards.
	Rows(b *value.Batch, from, to int) error
	CopyOut(columns int, binary bool) error
	CopyOutData(p []byte) error
	// CopyIn asks for the client's data. The source is read to its end unless
	// the statement fails.
	CopyIn(in *rpcclient.CopyIn) (CopySource, error)
	Notice(n *rpcclient.Notice) error
	// Complete ends a statement with its command tag; Empty one without content;
	// Suspended a portal whose row limit was reached.
	Complete(tag string) error
	Empty() error
	Suspended() error
}

// CopySource yields a client's COPY data.
type CopySource interface {
	// Next returns the next piece, valid until the following call; io.EOF at the
	// end, a *CopyFailure if the client gave up, and anything else if it is gone.
	Next() ([]byte, error)
}

// CopyFailure says that the client, and not the data, ended a COPY.
type CopyFailure struct{ Message string }

// Error returns the client's message.
func (f *CopyFailure) Error() string { return f.Message }

// Limits bound what one session may hold.
type Limits struct {
	// Statements and Portals count prepared statements and open portals.
	Statements, Portals int
	// StatementBytes bounds the text of all prepared statements.
	StatementBytes int
	// StreamBytes is how far a suspended portal is read ahead.
	StreamBytes int
	// HeldBytes bounds the rows of a cursor WITH HOLD, which are kept in memory.
	HeldBytes int
	// Counts is what sessions with these limits hold together; nil counts nothing
	// that anybody sees.
	Counts *Counts
	// Registry is where others find these sessions; nil is nowhere.
	Registry *Registry
}

// Counts is what sessions hold, and how often they were refused more.
type Counts struct {
	Statements, Portals, RowBytes                      atomic.Int64
	StatementsRefused, PortalsRefused, RowBytesRefused atomic.Uint64
}

// DefaultLimits are generous for applications and bounded for all others.
func DefaultLimits() Limits {
	return Limits{
		Statements:     10_000,
		Portals:        1_000,
		StatementBytes: 64 << 20,
		StreamBytes:    1 << 20,
		HeldBytes:      64 << 20,
	}
}

// Client is who has a session.
type Client struct {
	User       string
	UserID     uint32
	Database   string
	RemoteAddr string
	Superuser  bool
	// Settings are those of the user, as name=value: checked, and in their canonical form.
	Settings []string
	// Door is the protocol that the client speaks.
	Door string

	// These are called by other goroutines, must neither block nor use the Session, and may be nil.

	// Wake says that notifications wait. A client without it cannot LISTEN.
	Wake func()
	// End asks to cancel what runs, to tell the client why, and to close the session.
	End func(why error)
	// Interrupt says that the statement is canceled, which may wait for the client.
	Interrupt func()
	// Standing says why the client may not have its session any more, if so.
	Standing func() *dberr.Error
}

// Session is one client's session.
type Session struct {
	gw      rpcclient.Gateway
	limits  Limits
	backend *backend
	locks   locking // gw is this
	own     bool    // see AsFrontend
	// info is what gateways see. It is replaced and never changed: statements
	// that run hold it.
	info     *rpcclient.Session
	settings settings
	initial  map[string]string // what the client asked for at its start

	statements     map[string]*Statement
	statementBytes int
	portals        map[string]*Portal
	spare          *Portal // the last unnamed portal, for use again
	streams        int     // portals with a running stream
	opened         uint64  // portals so far
	savepoints     []savepoint

	status   rpcclient.TxnStatus
	implicit bool // the open transaction is an implicit block
	atomic   bool // the open transaction is not for statements to end
	errored  bool // a statement failed since the last Sync
	results  uint64
	// unseen is why the open transaction has failed, if that was a portal's statement that
	// was closed before its client came to the error.
	unseen error

	// Of the statement that runs in this goroutine.
	req  rpcclient.GatewayRequest
	sink sink
}

// New returns the session of a client that has proven who it is.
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
	s.locks.Gateway, s.locks.end = s.gw, s.backend.end
	s.gw = &s.locks
	s.beginWith(c.Settings)
	return s
}

// beginWith applies the user's settings. The encoding of a client is not for its user to say.
func (s *Session) beginWith(settings []string) {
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

// ID names the session in the cluster.
func (s *Session) ID() rpcclient.SessionID { return s.info.ID }

// Status is the transaction's as the client is to see it.
func (s *Session) Status() rpcclient.TxnStatus {
	if s.status != rpcclient.Idle && s.info.Failed {
		return rpcclient.Failed
	}
	return s.status
}

// Env returns what text input and output depend on. It is not changed any more.
func (s *Session) Env() *value.Env { return s.settings.env }

// Charset returns the encoding of the client's text.
func (s *Session) Charset() *charset.Charset { return s.settings.charset }

// Reports returns the settings that clients watch and that changed since the
// last call, in PostgreSQL's spelling.
func (s *Session) Reports() []Report { return s.settings.takeReports() }

// Setting returns a setting of the session.
func (s *Session) Setting(name string) string { return s.settings.get(name) }

// ReadOnly tells that default_transaction_read_only is on.
func (s *Session) ReadOnly() bool { return s.settings.readOnly }

// IdleTimeout returns how long the client may be silent now, and the error that
// it gets afterwards; 0 is for ever.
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

// Fail records that the frontend refused something: the open transaction has
// failed, and Sync rolls an implicit block back.
func (s *Session) Fail() {
	s.errored = true
	if s.status == rpcclient.Open && !s.info.Failed {
		info := *s.info
		info.Failed = true
		s.info = &info
		s.rest()
	}
}

// ImplicitOpen reports an implicit block that End has to end.
func (s *Session) ImplicitOpen() bool { return s.implicit }

// Close ends the session; an open transaction is rolled back.
func (s *Session) Close(ctx context.Context) error {
	defer s.unregister()
	defer s.locks.release(ctx)
	for _, p := range s.portals {
		s.stopStream(p)
	}
	s.limits.Counts.Portals.Add(-int64(len(s.portals)))
	s.limits.Counts.Statements.Add(-int64(len(s.statements)))
	s.portals, s.statements = map[string]*Portal{}, map[string]*Statement{}
	return s.gw.Close(ctx, s.info.ID)
}

// Sync ends an implicit block: committed, or rolled back if a statement of it
// failed.
func (s *Session) Sync(ctx context.Context, out Output) error {
	commit := !s.errored
	s.errored = false
	var err error
	if s.implicit {
		defer s.rest()
		err = s.end(ctx, commit, out)
	}
	if s.status == rpcclient.Idle {
		s.closePortals(false)
	}
	return err
}

// end ends the implicit block.
func (s *Session) end(ctx context.Context, commit bool, out Output) error {
	s.closePortals(false)
	if !s.implicit {
		return nil // the portal's statement ended before it began
	}
	res, err := s.gw.End(ctx, s.info, commit)
	if err != nil {
		s.lose() // either way: no client can refer to it any more
		return err
	}
	s.ended(commit && res.Err == nil)
	failed := s.Cause(res.Err)
	if err := s.settle(res, out); err != nil {
		return err
	}
	return failed
}

// lose forgets the block that is open.
func (s *Session) lose() {
	s.implicit, s.status, s.unseen = false, rpcclient.Idle, nil
	s.clearFailed()
	s.undoChanges()
	s.noteBlock()
	s.ended(false)
}

// settle takes over what a result says of transaction and settings, and passes
// its notices on.
func (s *Session) settle(res *rpcclient.Result, out Output) error {
	s.results++
	s.refuseDeaf(res)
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
	if res.Drew {
		info := *s.info
		info.Drawn = res.Drawn
		s.info = &info
	}
	if len(res.Settings) > 0 || len(res.Unset) > 0 {
		s.applySettings(res.Settings, res.Unset)
	}
	for i := range res.Notices {
		if s.settings.shows(&res.Notices[i]) {
			if err := out.Notice(&res.Notices[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

// undoChanges gives the settings that changed in a lost block the values that they
// had before it.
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
	s.info.Changes = nil // of the copy that this has made
}

// Started ends the client's start: the settings that it brought are what RESET
// goes back to.
func (s *Session) Started() { s.initial = s.info.Settings }

func (s *Session) clearFailed() {
	if s.info.Failed {
		info := *s.info
		info.Failed = false
		s.info = &info
	}
}

// noteBlock tells gateways of the block that is open now.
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
	s.publish()
}
