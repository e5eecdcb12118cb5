package backup

import (
	"context"
	"strings"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/backup"
	"nodedb.internal/services/schema/catalog"
)

// restoreCatalog creates catalog objects from a backup.
func (x *statement) restoreCatalog(ctx context.Context) error {
	var objects []backup.Object
	if err := x.decodeArgument(&objects); err != nil {
		return err
	}
	roles := restoredRoles{}
	for _, o := range objects {
		if o.Restorer != "" {
			if err := x.checkRestorer(ctx, o.Restorer); err != nil {
				return err
			}
			continue
		}
		if o.Collection != nil {
			if err := x.restoreCollection(ctx, &o, roles); err != nil {
				return err
			}
			continue
		}
		if o.User != nil {
			if err := x.restoreUser(ctx, *o.User, roles); err != nil {
				return err
			}
			continue
		}
		if o.Stream != nil {
			if err := x.restoreStream(ctx, o.Stream); err != nil {
				return err
			}
			continue
		}
		if o.Group != nil {
			if err := x.restoreGroup(ctx, o.Group); err != nil {
				return err
			}
			continue
		}
		if s, ok := valueOf(o.Record).(*catalog.Schedule); ok {
			if err := x.restoreSchedule(ctx, *s); err != nil {
				return err
			}
			continue
		}
		if err := x.remapIDs(ctx, &o, roles); err != nil {
			return err
		}
		if err := x.session.Apply(ctx, &catalog.Change{PutSetting: o.Setting, Record: o.Record}); err != nil {
			return err
		}
	}
	return nil
}

// catalogLag is how long a catalog change may take to reach this gateway.
const catalogLag = 5 * time.Second

// checkRestorer fails unless who is the client that is currently restoring the cluster.
func (x *statement) checkRestorer(ctx context.Context, who string) error {
	there, err := x.awaitCatalog(ctx, func() bool {
		now, _ := x.session.Snapshot().Setting(backup.RestoreSetting)
		return strings.HasSuffix(now, " "+who)
	})
	if err == nil && !there {
		err = dberr.New(dberr.ObjectNotInPrerequisiteState, "another restore has taken over, or has ended").
			WithHint("Run only one restore at a time, and let it finish.")
	}
	return err
}

// restoredCollection returns the named collection, which an earlier step of the restore has created.
func (x *statement) restoredCollection(ctx context.Context, n backup.Name) (c *catalog.Collection, err error) {
	there, err := x.awaitCatalog(ctx, func() bool { c = x.session.Snapshot().Lookup(n.Schema, n.Name); return c != nil })
	if err == nil && !there {
		err = dberr.New(dberr.UndefinedTable, "relation \"%s.%s\" does not exist", n.Schema, n.Name)
	}
	return c, err
}

// awaitCatalog waits up to catalogLag until the condition so holds for the catalog, and reports whether it
// does.
func (x *statement) awaitCatalog(ctx context.Context, so func() bool) (bool, error) {
	wait, cancel := context.WithTimeout(ctx, catalogLag)
	defer cancel()
	for !so() {
		next, err := x.Catalog.AtLeast(wait, x.session.Snapshot().Version+1)
		if ctx.Err() != nil {
			return false, ctx.Err()
		} else if err != nil {
			return false, nil
		}
		x.session.UseSnapshot(next)
	}
	return true, nil
}
