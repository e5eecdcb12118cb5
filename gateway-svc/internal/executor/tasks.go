package executor

import (
	"context"

	"nodedb.internal/gateway-svc/internal/event"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// This file keeps the cursors of background tasks in step with their definitions. See package event.

var _ event.Tx = (*Tx)(nil)

// UseTasks connects the runner of background tasks. It must be called before the first statement.
func (g *Gateway) UseTasks(r *event.Runner) { g.tasks = r }

// defineTasks runs DDL that can create a background task. The task and its cursor commit together.
func (x *execution) defineTasks(ctx context.Context, do func() error) error {
	if x.g.tasks == nil {
		return unsupportedError("running background tasks on this gateway")
	}
	if err := x.g.tasks.CreateTables(ctx); err != nil {
		return err
	}
	defer func(outer bool) { x.definesTasks = outer }(x.definesTasks)
	x.definesTasks = true
	return x.runInTransaction(ctx, do)
}

// syncCursors writes and deletes the cursors of the tasks that the statement has changed since it saw
// the catalog before.
func (x *execution) syncCursors(ctx context.Context, before *catalog.Snapshot) error {
	if x.g.tasks == nil || x.view.internal || !x.definesTasks && !x.restoresTasks && !event.HasTables(x.view.snap) {
		return nil
	}
	ifNew := event.Created
	if x.restoresTasks {
		ifNew = event.Restored
	}
	changes, err := x.g.tasks.ChangedTasks(before, x.view.snap, ifNew)
	if err != nil || len(changes) == 0 {
		return err
	}
	if err := x.g.tasks.CreateTables(ctx); err != nil {
		return err
	}
	sync := func(tx *Tx) error { return x.g.tasks.SyncCursors(tx, changes) }
	if x.block != nil {
		return x.withTx(ctx, sync)
	}
	// The change has already committed. Unless it is part of a restore, it has dropped a task together
	// with another object, so a failure only leaves rows that nothing reads.
	if err = x.g.RunAs(ctx, x.view.User(), sync); err != nil && !x.restoresTasks {
		x.g.log.Warn("cannot update the cursors of background tasks", "error", err)
		return nil
	}
	return err
}

// QueryEventTables reads the committed rows of the schema pg_nodedb_events for a system view.
func (v *sessionView) QueryEventTables(ctx context.Context, sql string, params ...value.Value) ([][]value.Value, error) {
	if v.x.g.tasks == nil {
		return nil, nil
	}
	return v.x.g.tasks.Query(ctx, sql, params...)
}

// TaskStatuses returns the background tasks of all roles for a system view.
func (v *sessionView) TaskStatuses(ctx context.Context) ([]event.Status, error) {
	if v.x.g.tasks == nil {
		return nil, nil
	}
	return v.x.g.tasks.Statuses(ctx, v.snap)
}
