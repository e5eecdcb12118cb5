package executor

import (
	"context"

	"nodedb.internal/gateway-svc/internal/executor/backup"
	"nodedb.internal/gateway-svc/internal/pgcatalog"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/sequence"
	"nodedb.internal/services/sql/value"
)

// runBackup authorizes BACKUP or RESTORE and passes it to package backup.
func (x *execution) runBackup(ctx context.Context, s *ast.Backup) error {
	what := "back up"
	if s.Restore {
		what = "restore"
	}
	if err := x.requireSuperuser(what); err != nil {
		return err
	}
	if x.block != nil && !x.block.implicit {
		return dberr.New(dberr.ActiveTransaction, "BACKUP and RESTORE cannot run inside a transaction block")
	}
	x.restoresTasks = s.Restore
	deps := &x.g.deps
	runner := backup.Runner{Catalog: deps.Catalog, Coordinator: deps.Coordinator, Feed: deps.Feed, Sequences: backupSequences{deps.Sequences}, RunCommands: x.g.keyspaces.Restore}
	tag, err := runner.Run(ctx, backupSession{x}, s, x.req.Params)
	x.res.Tag = tag
	return err
}

// backupSequences implements backup.Sequences.
type backupSequences struct{ Sequences }

func (s backupSequences) State(ctx context.Context, id catalog.ID) (sequence.State, error) {
	return s.Storage.State(ctx, id)
}

func (s backupSequences) ReturnUnused(ctx context.Context, id catalog.ID) error {
	return s.Cache.ReturnUnused(ctx, id)
}

// backupSession implements backup.Session.
type backupSession struct{ x *execution }

func (s backupSession) User() string                           { return s.x.view.User() }
func (s backupSession) LoginUser() string                      { return nameOf(s.x.loginRole(s.x.privileges())) }
func (s backupSession) Matches(d catalog.Denied) bool          { return s.x.matchesDenial(d) }
func (s backupSession) Setting(name string) string             { return s.x.req.Session.Settings[name] }
func (s backupSession) Describe(cols []rpcclient.Column) error { return s.x.sendColumns(cols) }
func (s backupSession) Send(b *value.Batch) error              { return s.x.sink.Batch(b) }
func (s backupSession) Warn(message string)                    { s.x.warn(dberr.Warning, message) }
func (s backupSession) Snapshot() *catalog.Snapshot            { return s.x.view.snap }
func (s backupSession) UseSnapshot(snap *catalog.Snapshot)     { s.x.view.useSnapshot(snap) }
func (s backupSession) DraftID() catalog.DraftID               { return s.x.openTxn().DraftID() }

func (s backupSession) Principal() wire.Principal {
	return wire.Principal{User: s.User(), Catalog: s.x.privileges().Version()}
}

func (s backupSession) ExprContext(ctx context.Context) *expr.Ctx { return s.x.evalContext(ctx, nil) }

func (s backupSession) AuditRead(ctx context.Context, id catalog.ID) error {
	return s.x.logUse(ctx, "back up", s.x.auditedTables([]plan.Table{{ID: id}}, false), false)
}

func (s backupSession) Records(ctx context.Context) ([]catalog.Record, error) {
	return s.x.withSecrets(ctx)
}

func (s backupSession) RetryWhileLocked(ctx context.Context, do func() error) error {
	return s.x.view.retryWhileLocked(ctx, do)
}

func (s backupSession) CheckCommittedDDL(ctx context.Context) error {
	return s.x.view.checkCommittedDDL(ctx)
}

func (s backupSession) Apply(ctx context.Context, change *catalog.Change) error {
	return s.x.applyCatalogChanges(ctx, change)
}

func (s backupSession) PutGroup(ctx context.Context, g *catalog.Group) error {
	return s.x.changeGroup(ctx, catalog.Groups.Put(g))
}

func (s backupSession) IndexStatement(c *catalog.Collection, x *catalog.Index) string {
	return pgcatalog.IndexStatement(s.x.view.snap, &s.x.view, c, x)
}
