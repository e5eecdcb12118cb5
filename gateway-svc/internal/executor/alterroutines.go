package executor

import (
	"context"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner"
	"nodedb.internal/gateway-svc/internal/txn"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/schema/usertype"
)

// A schema job checks and fills existing rows in the shards, which cannot call user-defined functions. If
// ALTER TABLE needs such a function, the job skips that work. The gateway does it afterwards, in the
// same transaction and while the table is locked.

// rowWork is what the gateway does for the existing rows after one change of a table.
type rowWork struct {
	checks []*catalog.Check
	// columns holds the new columns, as the statement defines them.
	columns []*catalog.Column
}

func (w rowWork) isEmpty() bool { return w.checks == nil && w.columns == nil }

// rowWorkOf returns the work for a change that needs user-defined functions.
func rowWorkOf(snap *catalog.Snapshot, change *catalog.AlterCollection) (w rowWork) {
	for i := 0; change != nil && i < len(change.Actions); i++ {
		a := &change.Actions[i]
		check := a.AddCheck
		if table := snap.Collection(change.ID); a.ValidateCheck != "" && table != nil {
			check = table.CheckNamed(a.ValidateCheck)
		}
		if check != nil && check.NotValid == (a.ValidateCheck != "") && usertype.Called(&check.Expr) != nil {
			w.checks = append(w.checks, check)
		}
		if col := a.AddColumn; col != nil && col.Fill != nil && usertype.Called(&catalog.Expr{Bound: col.Fill.Bound}) != nil {
			w.columns = append(w.columns, col)
		}
	}
	return w
}

// callsRoutinesForRows reports whether any of the changes needs a user-defined function for existing rows.
func (x *execution) callsRoutinesForRows(changes []*catalog.Change) bool {
	return slices.ContainsFunc(changes, func(c *catalog.Change) bool { return !rowWorkOf(x.view.snap, c.AlterCollection).isEmpty() })
}

// applyWithRoutines applies one change of a statement, and then does its rowWork.
func (x *execution) applyWithRoutines(ctx context.Context, c *catalog.Change) error {
	work := rowWorkOf(x.view.snap, c.AlterCollection)
	if work.isEmpty() || x.view.snap.Collection(c.AlterCollection.ID) == nil {
		return x.applyCatalogChanges(ctx, c)
	}
	if x.mayHaveOldSnapshot() {
		return dberr.New(dberr.FeatureNotSupported, "cannot apply a user-defined function to existing rows after a REPEATABLE READ or SERIALIZABLE transaction has taken its snapshot").
			WithHint("Alter the table first, or use READ COMMITTED.")
	}
	table, change := x.view.snap.Collection(c.AlterCollection.ID), *c.AlterCollection
	change.Actions = slices.Clone(change.Actions)
	for i, a := range change.Actions {
		if a.AddPrimaryKey != nil && work.columns != nil {
			return dberr.New(dberr.FeatureNotSupported, "cannot add a primary key together with a column whose default calls a user-defined function").
				WithHint("Use two statements.")
		}
		if slices.Contains(work.columns, a.AddColumn) {
			empty := *a.AddColumn
			empty.Fill, empty.NotNull, change.Actions[i].AddColumn = nil, false, &empty
		}
	}
	if err := x.applyCatalogChanges(ctx, &catalog.Change{AlterCollection: &change}); err != nil {
		return err
	}
	return x.doRowWork(ctx, table.Schema, table.Name, work)
}

// mayHaveOldSnapshot reports whether the transaction could miss rows that were committed before it locked a
// table.
func (x *execution) mayHaveOldSnapshot() bool {
	b := x.block
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.options.level != txn.ReadCommitted && b.ran > 0
}

// doRowWork fills the new columns and validates the checks of a table, as its owner.
func (x *execution) doRowWork(ctx context.Context, schema, name string, work rowWork) error {
	defer func(own *physical.Prepared) { x.plan = own }(x.plan)
	run := func(plan func(*planner.Context, *catalog.Collection) (*physical.Prepared, error)) error {
		return x.asOwnerInBlock(x.view.snap.Lookup(schema, name), func() error {
			return x.runUncached(ctx, func(c *planner.Context) (*physical.Prepared, error) { return plan(c, c.Snapshot.Lookup(schema, name)) })
		})
	}
	for _, col := range work.columns {
		err := run(func(c *planner.Context, table *catalog.Collection) (*physical.Prepared, error) {
			return planner.FillColumn(c, table, col.Name, col.Fill)
		})
		if table := x.view.snap.Lookup(schema, name); err == nil && col.NotNull {
			actions := []catalog.Action{{SetNotNull: table.ColumnNamed(col.Name).ID}}
			err = x.applyCatalogChanges(ctx, &catalog.Change{AlterCollection: &catalog.AlterCollection{ID: table.ID, Actions: actions}})
		}
		if err != nil {
			return err
		}
	}
	for _, check := range work.checks {
		err := run(func(c *planner.Context, table *catalog.Collection) (*physical.Prepared, error) {
			return planner.CheckExistingRows(c, table, check)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// errOwnRoutine refuses a statement that the server issues for itself. Such a statement runs as a
// superuser, and other roles may be able to attach code to the tables that it uses.
var errOwnRoutine = dberr.New(dberr.InsufficientPrivilege, "a statement of the server cannot run user-defined functions or triggers").
	WithHint("Remove the triggers, defaults, checks and policies that call functions from the server's own tables.")

// usesRoutines reports whether a plan can run a user-defined function, or contains the body of one.
func usesRoutines(p *physical.Prepared) bool {
	return p.Shape.RunsRoutines() || slices.ContainsFunc(p.RequiredPrivileges, func(n plan.RequiredPrivilege) bool { return catalog.IsRoutineID(n.Function) })
}
