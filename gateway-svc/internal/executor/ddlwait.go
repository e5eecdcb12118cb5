package executor

import (
	"cmp"
	"context"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// checkUncommittedDDL returns an ErrHeld if the plan must wait for another transaction's uncommitted DDL. In a
// block it also checks the tables at the other end of foreign keys in advance, because a statement
// cannot be restarted there.
func (v *sessionView) checkUncommittedDDL(ctx context.Context, p *physical.Prepared) (err error) {
	s := v.snap
	if len(s.Unseen()) == 0 {
		return nil
	}
	writes := p.Shape.Writes != physical.None
	for _, t := range p.Tables {
		err = cmp.Or(err, s.Held(t.ID, writes || p.Shape.Locks || p.Root == nil))
		c := s.Collection(t.ID)
		if c == nil || !writes || v.x.block == nil {
			continue
		}
		for i := 0; i < len(c.ForeignKeys) && p.Command != "DELETE"; i++ {
			err = cmp.Or(err, s.Held(c.ForeignKeys[i].Parent, false))
		}
		if c.Referenced && p.Command == "DELETE" {
			for _, r := range s.Referring(c.ID) {
				err = cmp.Or(err, s.Held(r.Child.ID, true))
			}
		}
	}
	if err == nil && (p.Root == nil || slices.ContainsFunc(p.Tables, func(t plan.Table) bool { return t.ID < catalog.FirstID })) {
		return v.checkCommittedDDL(ctx) // The plan reads or changes the catalog itself.
	}
	return err
}

// checkCommittedDDL returns an ErrHeld for DDL that has committed but is not yet final in the catalog. A
// session that has seen the rows of that transaction must also see its tables.
func (v *sessionView) checkCommittedDDL(ctx context.Context) error {
	if len(v.snap.Unseen()) == 0 {
		return nil
	}
	return v.x.g.deps.Coordinator.CheckUnpublishedDDL(ctx, v.snap)
}

// awaitDDL waits until a transaction's uncommitted DDL has ended, and then refreshes the view's
// catalog snapshot.
func (v *sessionView) awaitDDL(ctx context.Context, id catalog.DraftID) error {
	err := v.x.g.deps.Coordinator.AwaitDraft(ctx, v.x.openTxn(), v.x.req.Session.ID.Short(), id, v.durationSetting("lock_timeout"))
	v.useSnapshot(v.x.g.deps.Catalog.Current())
	return err
}
