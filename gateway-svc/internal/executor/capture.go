package executor

import (
	"context"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/txn"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/schema/plan"
)

// applyInOwnTransaction applies a catalog change of an autocommit statement in a transaction. The metadata
// leader demands that for a change that affects a change log, because such a change needs a commit timestamp.
func (x *execution) applyInOwnTransaction(ctx context.Context, c *catalog.Change) error {
	if x.nested == nil { // The block would wait for the statement's own locks.
		x.g.deps.Locks.RollbackTo(&x.locks, 0)
	}
	changes := []*catalog.Change{c}
	return x.runInTransaction(ctx, func() error {
		if err := x.lockAlteredTables(ctx, &physical.Prepared{Changes: changes}); err != nil {
			return err
		}
		return x.sendCatalogChanges(ctx, changes)
	})
}

// writeLogMarkers adds a marker to the schema log for each change log that a block's DDL has changed. It is
// the block's last statement, so no savepoint can undo it.
//
// A marker gets the block's commit timestamp. A reader that meets it waits until its own catalog has the
// committed DDL, and finds there what has happened to the table.
func (x *execution) writeLogMarkers(ctx context.Context, b *block) error {
	t := b.openTxn()
	if !t.Drafted() {
		return nil
	}
	now := x.g.deps.Catalog.Current()
	var markers []change.Marker
	for _, h := range now.RecordLocksOf(t.DraftID()) {
		if l, ok := now.Now(h.At(0)).Value.(*catalog.ChangeLog); ok {
			markers = append(markers, change.Marker{Log: l.ID, Draft: t.DraftID(), Catalog: now.Version})
		}
	}
	if len(markers) == 0 {
		return nil
	}
	by, err := x.authorize(nil)
	if err != nil {
		return err
	}
	stmt, err := t.Statement(ctx, txn.Statement{
		Snapshot: now.SeenBy(t.DraftID()), Shape: physical.Shape{Writes: physical.One}, By: by, Session: x.req.Session.ID.Short(),
	})
	if err != nil {
		return err
	}
	_, err = stmt.Write(ctx, &physical.Request{Op: &plan.WriteMarkers{Markers: markers}}, nil)
	return stmt.Finish(ctx, 0, err)
}

// checkRestartedCapture fails if a block turns the capture of a table on again after it has written to the
// table and turned its capture off. The records of those writes would be delivered, but they miss whatever
// the block has done to their rows in between.
func (b *block) checkRestartedCapture(before, after *catalog.Snapshot) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.tables) == 0 {
		return nil
	}
	for _, log := range catalog.ChangeLogs.All(after) {
		was, table := before.ChangeLogOf(log.Table), before.TableByObject(log.Table)
		switch {
		case was == nil || table == nil || was.Closed() == log.Closed():
		case log.Closed() && b.tables[table.ID]:
			b.stoppedLogs = append(b.stoppedLogs, log.ID)
		case !log.Closed() && slices.Contains(b.stoppedLogs, log.ID):
			return dberr.New(dberr.FeatureNotSupported, "cannot capture the changes of table \"%s\" again in this transaction", table.Name).
				WithDetail("The transaction has written to the table and then dropped the last object that needed its changes.").
				WithHint("Create the new object before you drop the old one, or use two transactions.")
		}
	}
	return nil
}

// replacesTables reports whether p is a TRUNCATE that replaces captured tables as uncommitted DDL.
func replacesTables(p *physical.Prepared) bool {
	n, ok := p.Root.(*physical.Truncate)
	return ok && len(n.Replaced) > 0
}

// prepareReplacement connects a TRUNCATE of captured tables to the block in which it replaces them.
func (x *execution) prepareReplacement(n *physical.Truncate, restartSequences bool) error {
	if x.block == nil {
		return errNeedsBlock
	}
	n.Replace = func(ctx context.Context) error {
		return x.applyCatalogChanges(ctx, &catalog.Change{EmptyCollections: &catalog.EmptyCollections{IDs: n.Replaced}})
	}
	if !restartSequences {
		return nil
	}
	return x.block.restartSequences(x.view.snap, n.Colls) // Afterwards they belong to the new collections.
}
