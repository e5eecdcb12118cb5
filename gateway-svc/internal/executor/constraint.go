package executor

import (
	"context"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// setConstraints runs SET CONSTRAINTS.
func (x *execution) setConstraints(ctx context.Context, s *ast.SetConstraints) error {
	x.res.Tag = "SET CONSTRAINTS"
	if x.block == nil {
		x.warn(dberr.NoActiveTransaction, "SET CONSTRAINTS can only be used in transaction blocks")
	}
	var keys []catalog.ID
	for _, n := range s.Names {
		tables := x.view.tablesWithConstraint(n)
		for _, c := range tables {
			if id := deferrableConstraintID(c, n.Name); id != 0 {
				keys = append(keys, id)
			} else if s.Deferred {
				return dberr.New(dberr.WrongObjectType, "constraint \"%s\" is not deferrable", n.Name)
			}
		}
		if tables == nil {
			return dberr.New(dberr.UndefinedObject, "constraint \"%s\" does not exist", n.Name)
		}
	}
	if x.block == nil || len(s.Names) > 0 && len(keys) == 0 {
		return nil
	}
	t := x.txn()
	t.WaitAtMost(x.view.durationSetting("lock_timeout"))
	if err := t.SetConstraints(ctx, keys, s.Deferred); err != nil || s.Deferred {
		return err
	}
	return x.fireDeferredTriggers(ctx, x.block, false)
}

// tablesWithConstraint returns the tables that have a constraint named n, from the first schema that
// contains any.
func (v *sessionView) tablesWithConstraint(n ast.Name) (tables []*catalog.Collection) {
	for _, schema := range v.schemasToSearch(n.Schema) {
		for _, c := range v.snap.Collections() {
			if c.Schema == schema && c.HasConstraint(n.Name) {
				tables = append(tables, c)
			}
		}
		if tables != nil {
			break
		}
	}
	return tables
}

// deferrableConstraintID returns the ID of the named constraint, or 0 if it is not deferrable.
func deferrableConstraintID(c *catalog.Collection, name string) catalog.ID {
	if k := c.ForeignKeyNamed(name); k != nil && k.Deferrable {
		return k.ID
	}
	if x := c.IndexNamed(name); x != nil && x.Deferrable {
		return x.ID
	}
	if t := c.TriggerNamed(name); t != nil && t.Deferrable {
		return t.ConstraintID
	}
	return 0
}
