package backup

import (
	"cmp"
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"nodedb.internal/gateway-svc/internal/engine"
	"nodedb.internal/gateway-svc/internal/engine/engines"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/txn"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/schema/backup"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

var errAltered = dberr.New(dberr.ObjectNotInPrerequisiteState, "a table was altered, truncated or dropped while it was backed up").
	WithHint("Run the backup again. It resumes, and reuses the tables that have not changed.")

// nowMicros returns the current time in microseconds since 2000, the epoch of stored timestamps.
func nowMicros() int64 {
	return clock.Now().Sub(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)).Microseconds()
}

// backupRows sends rows of a collection as of the backup's timestamp. Without a collection it only
// reports that timestamp to the oracle, which keeps its row versions from being collected.
func (x *statement) backupRows(ctx context.Context) error {
	var p backup.Part
	if err := x.decodeArgument(&p); err != nil {
		return err
	}
	if err := x.session.Describe(rowColumns); err != nil {
		return err
	}
	c := collectionOf(x.session.Snapshot(), &p)
	if c == nil && p.Collection != 0 {
		return errAltered
	}
	if err := x.session.AuditRead(ctx, p.Collection); err != nil {
		return err
	}
	st := txn.Statement{By: x.session.Principal(), Snapshot: x.session.Snapshot(), Shape: physical.Shape{Reads: physical.Many}, Now: nowMicros(), AsOf: p.Time}
	if c != nil && c.Engine.Lacks(catalog.Versions) {
		st.AsOf = 0
	}
	remote, err := x.Coordinator.Auto().Statement(ctx, st)
	if err != nil {
		return err
	}
	if c == nil {
		_, err = x.Coordinator.Timestamp(ctx)
	} else {
		err = engines.Of(c).BackUp(ctx, &engine.Backup{
			Coll: c, Columns: p.Columns, After: p.After, Remote: remote, Expr: x.session.ExprContext(ctx), Send: x.session.Send,
			Time: p.Time, Logs: feedLogs{x.Feed},
		})
	}
	if err = remote.Finish(ctx, 0, err); dberr.CodeOf(err) == dberr.SchemaChanged && p.Columns == nil {
		return errAltered
	}
	return err // After SchemaChanged the client asks again, from its last position.
}

// collectionOf returns the descriptor by which a part is read, or nil if the collection has changed too much.
func collectionOf(snap *catalog.Snapshot, p *backup.Part) *catalog.Collection {
	if p.Columns == nil {
		if c := snap.At(p.Collection, p.Version); c != nil {
			return withoutPendingChanges(c)
		}
		return nil
	}
	c := snap.Collection(p.Collection)
	if c == nil || c.Life != catalog.InUse || !backup.GrowsDuringBackup(c) {
		return nil
	}
	for _, id := range p.Columns {
		if col := c.Column(id); col == nil || col.State != catalog.Public {
			return nil
		}
	}
	return c
}

// restoreRows writes rows of a backup over the existing rows. The statement is not atomic: each write
// commits separately, and a client that gets an error repeats them all.
func (x *statement) restoreRows(ctx context.Context) error {
	var to backup.Target
	if err := x.decodeArgument(&to); err != nil {
		return err
	}
	if err := x.checkRestorer(ctx, to.Restorer); err != nil {
		return err
	}
	snap, by := x.session.Snapshot(), x.session.Principal()
	c := snap.Lookup(to.Schema, to.Name)
	if c == nil {
		return dberr.New(dberr.UndefinedTable, "relation \"%s.%s\" does not exist", to.Schema, to.Name)
	}
	if c.IsStreamingView() { // A repeated restore has already completed it, and it maintains its own rows.
		return nil
	}
	writes, ctx := errgroup.WithContext(ctx)
	writes.SetLimit(engine.RestoreWrites)
	write := func(op plan.Op) (err error) {
		defer panics.Recover(&err)
		remote, err := x.Coordinator.Auto().Statement(ctx, txn.Statement{By: by, Snapshot: snap, Shape: physical.Shape{Writes: physical.One}, Now: nowMicros()})
		if err != nil {
			return err
		}
		n, err := remote.Write(ctx, &physical.Request{Op: op}, nil)
		return remote.Finish(ctx, n, err)
	}
	err := engines.Of(c).Restore(ctx, &engine.Restore{
		Coll: c, Rows: []byte(x.params[1].Str()), Snapshot: snap, Now: nowMicros(), WriteNow: write, Logs: feedLogs{x.Feed},
		Write: func(op plan.Op) { writes.Go(func() error { return write(op) }) },
		RunCommands: func(ctx context.Context, op *plan.KeyspaceRun) ([]byte, error) {
			return x.RunCommands(ctx, by.User, op)
		},
	})
	return cmp.Or(writes.Wait(), err)
}
