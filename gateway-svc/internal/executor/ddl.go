package executor

import (
	"context"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// changeAll runs a plan that changes the catalog, atomically unless the changes are independent.
func (x *execution) changeAll(ctx context.Context, p *physical.Prepared) error {
	if err := x.mayChange(p.Changes); err != nil {
		return err
	}
	if err := x.checkRoutineBodies(ctx, p); err != nil {
		return err
	}
	all := func() error {
		if err := x.lockAltered(ctx, p); err != nil {
			return err
		}
		if err := x.useTables(ctx, p); err != nil {
			return err
		}
		if err := x.applyPlanChanges(ctx, p); err != nil {
			return err
		}
		for _, s := range p.Sequences {
			c := s.Sequence(x.view.snap)
			if c == nil { // It was dropped while the table was being changed.
				return dberr.New(dberr.UndefinedTable, "the identity sequence of table \"%s\" was dropped", s.Table)
			}
			if err := x.setSequence(ctx, p.Command, c, s.Change); err != nil {
				return err
			}
		}
		return nil
	}
	if p.DefinesTask {
		return x.defineTasks(ctx, all)
	}
	if len(p.Changes)+len(p.Sequences) > 1 && !p.Independent || setsType(p, true) || x.callsRoutinesForRows(p.Changes) {
		return x.runInTransaction(ctx, all)
	}
	return all()
}

// applyPlanChanges applies the Changes of a plan and sets the command tag.
func (x *execution) applyPlanChanges(ctx context.Context, p *physical.Prepared) error {
	if err := x.applyPlanned(ctx, p.Changes); err != nil {
		return err
	}
	x.res.Tag = p.Command
	x.res.Notices = append(x.res.Notices, p.Notices...)
	return nil
}

// applyCatalogChanges changes the catalog and waits until this gateway sees the result. In a transaction block,
// the changes become part of the transaction.
func (x *execution) applyCatalogChanges(ctx context.Context, changes ...*catalog.Change) error {
	before := x.view.snap
	if err := x.sendCatalogChanges(ctx, changes); err != nil {
		return err
	}
	return x.syncCursors(ctx, before)
}

func (x *execution) sendCatalogChanges(ctx context.Context, changes []*catalog.Change) (err error) {
	defer func(before *catalog.Snapshot, all []*catalog.Change) {
		if x.block == nil && err == nil {
			x.confirmSince(ctx, before, all)
		}
	}(x.g.deps.Catalog.Current(), changes)
	for len(changes) > 0 && err == nil {
		if c := changes[0]; x.block != nil {
			err = x.applyUncommitted(ctx, c)
		} else { // Wait for locks here, because membership has no deadlock detection or lock_timeout.
			err = x.sendChange(ctx, &catalog.Change{Drafted: &catalog.Drafted{Change: c, By: x.catalogClient()}})
			if catalog.NeedsTransaction(err) {
				err = x.applyInOwnTransaction(ctx, c)
			}
		}
		if id, held := catalog.HeldBy(err); held {
			err = x.awaitNew(ctx, id)
		} else {
			changes = changes[1:]
		}
	}
	return err
}

// awaitNew waits for another transaction's uncommitted DDL to end. This gateway's catalog may not
// contain that DDL yet.
func (x *execution) awaitNew(ctx context.Context, id catalog.DraftID) error {
	if !slices.Contains(x.view.snap.Unseen(), id) {
		if _, err := x.g.deps.Catalog.Newer(ctx, x.view.snap.Version); err != nil {
			return err
		}
	}
	before := x.view.snap
	if err := x.view.awaitDDL(ctx, id); err != nil || !typesRedefined(before, x.view.snap) {
		return err
	}
	return dberr.New(dberr.SchemaChanged, "could not serialize access: a type was altered")
}

// typesRedefined reports whether a domain or composite type has changed. If so, constants of that type
// in a plan may no longer be valid.
func typesRedefined(before, now *catalog.Snapshot) bool {
	return before.TypesStamp() != now.TypesStamp() && slices.ContainsFunc(catalog.Types.All(before), func(t *catalog.Type) bool {
		n := now.Type(t.ID)
		return t.Form != catalog.Enum && n != nil && n.Version != t.Version
	})
}

// sendChange sends a change to the membership service and waits until this gateway's catalog contains it.
func (x *execution) sendChange(ctx context.Context, c *catalog.Change) error {
	if c.Drafted != nil {
		c.Drafted.Text = x.auditText()
	}
	version, err := x.g.deps.Members.Change(ctx, c)
	if dberr.CodeOf(err) == dberr.ConnectionFailure { // It is not the client's connection that failed.
		return dberr.Wrap(err, dberr.StatementCompletionUnknown, "the membership service did not respond: the schema change will be completed or undone later")
	}
	if err != nil {
		return err
	}
	s, err := x.g.deps.Catalog.AtLeast(ctx, version)
	if err == nil {
		x.view.useSnapshot(s)
	}
	return err
}
