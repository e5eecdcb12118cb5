// Package backup executes BACKUP CATALOG, BACKUP ROWS, RESTORE CATALOG and RESTORE ROWS, the statements
// from which the backup and restore commands are built. Package services/schema/backup specifies their
// arguments and results.
//
// This package handles catalog objects, timestamps and routing. The collection's engine encodes and
// decodes rows. The executor checks privileges, and provides the client's session as a Session.
package backup

import (
	"context"
	"encoding/json"

	"nodedb.internal/gateway-svc/internal/feed"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/txn"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/sequence"
	"nodedb.internal/services/sql/value"
)

// Runner executes backup and restore statements. It is safe for concurrent use.
type Runner struct {
	Catalog     *catalog.Follower
	Coordinator *txn.Coordinator
	Sequences   Sequences
	Feed        *feed.Feed
	// RunCommands executes a batch of Redis commands as a user.
	RunCommands func(ctx context.Context, user string, op *plan.KeyspaceRun) ([]byte, error)
}

// Sequences reads and sets the positions of sequences.
type Sequences interface {
	State(ctx context.Context, id catalog.ID) (sequence.State, error)
	Set(ctx context.Context, by wire.Principal, id catalog.ID, last int64, called bool) error
	// ReturnUnused returns the values that this gateway has allocated and not used.
	ReturnUnused(ctx context.Context, id catalog.ID) error
}

// Session is the client session in which a statement runs.
type Session interface {
	CatalogView
	// User returns the current user, and LoginUser the user who logged in.
	User() string
	LoginUser() string
	// Principal is what storage checks the session's requests against.
	Principal() wire.Principal
	// Matches reports whether a login denial covers the session's own user or address.
	Matches(catalog.Denied) bool
	// Setting returns the value that the client has given to a setting.
	Setting(name string) string
	// ExprContext returns the context in which the session evaluates expressions.
	ExprContext(ctx context.Context) *expr.Ctx
	// IndexStatement returns the statement that creates the index x on c.
	IndexStatement(c *catalog.Collection, x *catalog.Index) string
	// AuditRead records in the audit log that a collection is backed up, if it is audited.
	AuditRead(ctx context.Context, id catalog.ID) error
	// FrozenBefore returns the current catalog.Streaming.FrozenBefore of a streaming view. DefineTask is
	// like Apply, for a change that creates a background task.
	FrozenBefore(ctx context.Context, view *catalog.Collection) (*int64, error)
	DefineTask(ctx context.Context, change *catalog.Change) error

	// Describe sends the result's columns to the client, Send its rows, and Warn a warning.
	Describe([]rpcclient.Column) error
	Send(*value.Batch) error
	Warn(message string)
}

// CatalogView is a session's view of the catalog.
type CatalogView interface {
	// Snapshot returns the catalog as the session sees it. UseSnapshot advances the view.
	Snapshot() *catalog.Snapshot
	UseSnapshot(*catalog.Snapshot)
	// DraftID identifies the session's own uncommitted DDL.
	DraftID() catalog.DraftID
	// Records returns all records of Snapshot, including password hashes and other secrets.
	Records(ctx context.Context) ([]catalog.Record, error)
	// RetryWhileLocked calls do. While do fails because a catalog record is locked or a table is
	// being rewritten, it waits, advances the view and calls do again.
	RetryWhileLocked(ctx context.Context, do func() error) error
	// CheckCommittedDDL fails, in a way that RetryWhileLocked retries, if a transaction has
	// committed DDL that the view does not show yet.
	CheckCommittedDDL(ctx context.Context) error
	// Apply changes the catalog and advances the view.
	Apply(ctx context.Context, change *catalog.Change) error
	// PutGroup creates a consumer group and its offsets in one transaction.
	PutGroup(ctx context.Context, g *catalog.Group) error
}

// statement is one execution of a backup or restore statement.
type statement struct {
	*Runner
	session Session
	params  []value.Value
}

// Run executes s and returns its command tag. The caller has checked that the user is a superuser.
func (r *Runner) Run(ctx context.Context, session Session, s *ast.Backup, params []value.Value) (tag string, err error) {
	if want := len(Params(s)); len(params) != want {
		return "", dberr.New(dberr.ProtocolViolation, "the statement has %d parameters, and %d were given", want, len(params))
	}
	x := &statement{Runner: r, session: session, params: params}
	switch {
	case s.Restore && s.Rows:
		return "RESTORE", x.restoreRows(ctx)
	case s.Restore:
		return "RESTORE", x.restoreCatalog(ctx)
	case s.Rows:
		return "BACKUP", x.backupRows(ctx)
	}
	return "BACKUP", x.backupCatalog(ctx)
}

// Params returns the parameter types of s.
func Params(s *ast.Backup) []value.Type {
	text, bytes := value.Of(value.Text), value.Of(value.Bytea)
	switch {
	case s.Restore && s.Rows:
		return []value.Type{text, bytes}
	case s.Restore || s.Rows:
		return []value.Type{text}
	}
	return nil
}

var (
	catalogColumns = []rpcclient.Column{{Name: "object", Type: value.Of(value.Text)}}
	rowColumns     = []rpcclient.Column{{Name: "key", Type: value.Of(value.Bytea)}, {Name: "row", Type: value.Of(value.Bytea)}}
)

// Columns returns the result columns of s.
func Columns(s *ast.Backup) []rpcclient.Column {
	switch {
	case s.Restore:
		return nil
	case s.Rows:
		return rowColumns
	}
	return catalogColumns
}

// decodeArgument decodes the JSON in the statement's first parameter.
func (x *statement) decodeArgument(to any) error {
	if err := json.Unmarshal([]byte(x.params[0].Str()), to); err != nil {
		return dberr.Wrap(err, dberr.InvalidParameterValue, "the statement's argument cannot be read")
	}
	return nil
}
