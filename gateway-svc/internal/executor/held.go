package executor

import (
	"cmp"
	"context"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// held returns the ErrHeld of another transaction's draft for which a plan has to wait. In a block it
// waits ahead for the other ends of foreign keys, since a statement cannot begin anew there.
func (v *sessionView) held(ctx context.Context, p *physical.Prepared) (err error) {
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
		return v.behind(ctx) // it is about the catalog itself
	}
	return err
}

// behind returns the ErrHeld of a draft that is committed: who has seen its rows must find its tables.
func (v *sessionView) behind(ctx context.Context) error {
	if len(v.snap.Unseen()) == 0 {
		return nil
	}
	return v.x.g.deps.Coordinator.Unsettled(ctx, v.snap)
}

// await waits for the end of a draft, and gives the view the snapshot behind it.
func (v *sessionView) await(ctx context.Context, id catalog.DraftID) error {
	err := v.x.g.deps.Coordinator.AwaitDraft(ctx, v.x.ongoing(), v.x.req.Session.ID.Short(), id, v.duration("lock_timeout"))
	v.see(v.x.g.deps.Catalog.Current())
	return err
}
