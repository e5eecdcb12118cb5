package api

import (
	"context"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/catalog"
	"nodedb.internal/services/dberr"
)

// change carries out a change of the catalog. It takes effect at once.
func (x *execution) change(ctx context.Context, p *physical.Prepared) error {
	if b := x.block; b != nil && len(p.Changes) > 0 {
		if err := x.changeInBlock(ctx, b, p); err != nil {
			return err
		}
	}
	if err := x.applyPlanned(ctx, p.Changes); err != nil {
		return err
	}
	x.res.Tag = p.Command
	x.res.Notices = append(x.res.Notices, p.Notices...)
	return nil
}

// changeInBlock readies a block for a change of the catalog, which is no part of
// its transaction. A change of a table that the block has written to, or has locked rows
// of, would wait for the block's own end.
func (x *execution) changeInBlock(ctx context.Context, b *block, p *physical.Prepared) error {
	b.mu.Lock()
	touched := false
	for _, c := range p.Changes {
		for _, id := range x.view.targets(c) {
			touched = touched || b.tables[id]
		}
	}
	b.mu.Unlock()
	switch {
	case !b.implicit && touched:
		return dberr.New(dberr.ActiveTransaction, "%s cannot run in a transaction that has written to the table or locked rows of it", p.Command).
			WithHint("Commit first: changes of the schema are no part of transactions.")
	case !b.implicit:
		x.warn(dberr.Warning, p.Command+" takes effect at once and is not undone by ROLLBACK")
	case touched:
		// A script: what it has written so far is committed.
		if err := x.commit(ctx, b); err != nil {
			return err
		}
		return x.enter()
	}
	return nil
}

// targets returns the collections that exist and that a change is about.
func (v *sessionView) targets(c *catalog.Change) []catalog.ID {
	switch {
	case c.AlterCollection != nil:
		return []catalog.ID{c.AlterCollection.ID}
	case c.CreateIndex != nil:
		return []catalog.ID{c.CreateIndex.Collection}
	case c.DropCollections != nil:
		return c.DropCollections.IDs
	case c.DropIndexes != nil:
		var ids []catalog.ID
		for _, coll := range v.snap.Collections() {
			for _, id := range c.DropIndexes.Indexes {
				if coll.Index(id) != nil {
					ids = append(ids, coll.ID)
				}
			}
		}
		return ids
	}
	return nil
}

// apply changes the catalog and waits until this gateway sees it.
func (x *execution) apply(ctx context.Context, changes ...*catalog.Change) error {
	for _, c := range changes {
		version, err := x.g.deps.Members.Change(ctx, c)
		if dberr.CodeOf(err) == dberr.ConnectionFailure { // not the client's
			return dberr.Wrap(err, dberr.StatementCompletionUnknown, "membership did not answer: the schema change is completed or undone later")
		}
		if err != nil {
			return err
		}
		if x.view.snap, err = x.g.deps.Catalog.AtLeast(ctx, version); err != nil {
			return err
		}
	}
	return nil
}
