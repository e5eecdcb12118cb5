package executor

import (
	"cmp"
	"context"
	"errors"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// resolveTable resolves a name to a collection.
func (v *sessionView) resolveTable(ctx context.Context, n ast.Name) (c *catalog.Collection, err error) {
	err = v.retryWhileLocked(ctx, func() error {
		c, err = v.findCollection(n)
		return err
	})
	return c, err
}

func (v *sessionView) findCollection(n ast.Name) (*catalog.Collection, error) {
	full := n.Name
	if n.Schema != "" {
		full = n.Schema + "." + n.Name
	}
	if n.Schema != "" {
		if err := v.x.requirePrivilege(plan.RequiredPrivilege{Schema: n.Schema, Privileges: catalog.UsagePrivilege}); err != nil {
			return nil, err
		}
	}
	for _, schema := range v.schemasToSearch(n.Schema) {
		if c := v.snap.Lookup(schema, n.Name); c != nil {
			return c, v.snap.Held(c.ID, false)
		}
		if err := v.snap.Rewriting(schema, n.Name); err != nil {
			return nil, err
		}
	}
	return nil, dberr.New(dberr.UndefinedTable, "relation \"%s\" does not exist", full)
}

// retryWhileLocked calls do with the view's snapshot. If do finds a table that is being rewritten or is
// locked by uncommitted DDL, unlocked waits for a newer snapshot as it would for a lock, and calls
// do again.
func (v *sessionView) retryWhileLocked(ctx context.Context, do func() error) error {
	patience := ctx
	for {
		err := do()
		if err != nil && dberr.CodeOf(err) != dberr.SchemaChanged { // A name may be missing only because the snapshot is stale.
			err = cmp.Or(v.x.checkDDLAborted(v.x.block), v.checkCommittedDDL(ctx), err)
		}
		if id, held := catalog.HeldBy(err); held {
			if err := v.awaitDDL(ctx, id); err != nil {
				return err
			}
			continue
		}
		if !errors.Is(err, error(catalog.ErrRewriting)) {
			return err
		}
		if limit := v.durationSetting("lock_timeout"); patience == ctx && limit > 0 {
			var cancel context.CancelFunc
			patience, cancel = context.WithTimeout(ctx, limit)
			defer cancel()
		}
		if _, err := v.x.g.deps.Catalog.Newer(patience, v.snap.Version); err != nil {
			if ctx.Err() == nil {
				return dberr.New(dberr.LockNotAvailable, "canceling statement due to lock timeout")
			}
			return err
		}
		v.useSnapshot(v.x.g.deps.Catalog.Current())
	}
}

// useSnapshot switches the view to a newer snapshot, hiding the uncommitted DDL of other transactions.
func (v *sessionView) useSnapshot(s *catalog.Snapshot) {
	if v.snap, v.path = s.Committed(), nil; v.snap != s {
		v.snap = s.SeenBy(v.x.openTxn().DraftID())
	}
}
