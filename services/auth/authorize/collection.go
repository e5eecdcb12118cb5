package authorize

import (
	"cmp"
	"slices"

	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
)

// withCollection calls f with a collection's descriptor, or fails if the collection no longer exists.
func (j *Authorizer) withCollection(id catalog.ID, f func(*catalog.Collection) error) error {
	if c := j.snap.Collection(id); c != nil {
		return f(c)
	}
	return errGone
}

func (j *Authorizer) forEachCollection(ids []catalog.ID, f func(*catalog.Collection) error) error {
	for _, id := range ids {
		if err := j.withCollection(id, f); err != nil {
			return err
		}
	}
	return nil
}

// Owns returns an error unless the client has the privileges of the collection's owner.
func (j *Authorizer) Owns(c *catalog.Collection) error { return j.MustOwn(c.Owner, c.Kind(), c.Name) }

// RequireAny returns an error unless the client has at least one of the privileges on a collection.
func (j *Authorizer) RequireAny(some catalog.Privileges, c *catalog.Collection) error {
	if j.hasAnyPrivilege(some, c.Object(), c.Owner) {
		return nil
	}
	return permissionError("permission denied for %s %s", c.Kind(), c.Name)
}

// MayIndex returns an error unless the client may create an index on a collection.
func (j *Authorizer) MayIndex(c *catalog.Collection) error {
	return cmp.Or(j.Owns(c), j.MayCreateIn(c.Schema))
}

// MayTruncate returns an error unless the client may truncate a table and, if restart is true,
// restart its sequences.
func (j *Authorizer) MayTruncate(c *catalog.Collection, restart bool) error {
	if err := j.RequireAny(catalog.TruncatePrivilege, c); err != nil || !restart {
		return err
	}
	for _, s := range j.snap.Collections() {
		if s.OwnedBy != nil && s.OwnedBy.Collection == c.ID {
			return j.Owns(s) // All owned sequences have the same owner.
		}
	}
	return nil
}

func (j *Authorizer) createCollection(c *catalog.Collection) error {
	owner, err := j.forOwner(c.Owner)
	if err != nil {
		return err
	}
	err = cmp.Or(owner.MayCreateIn(c.Schema), owner.mayUse(c.Columns...))
	for i := range c.ForeignKeys {
		if c.ForeignKeys[i].Parent != 0 { // 0 means the table itself.
			err = cmp.Or(err, owner.mayRefer(&c.ForeignKeys[i]))
		}
	}
	return err
}

// mayRefer requires REFERENCES on the parent table of a foreign key, or on each referenced column.
func (j *Authorizer) mayRefer(k *catalog.ForeignKey) error {
	return j.withCollection(k.Parent, func(parent *catalog.Collection) error {
		lacks := func(column uint32) bool {
			o := parent.Object()
			o.Column = column
			return !j.hasAnyPrivilege(catalog.ReferencesPrivilege, o, parent.Owner)
		}
		if columns := k.ParentColumns(parent); len(columns) > 0 && !slices.ContainsFunc(columns, lacks) {
			return nil
		}
		return j.RequireAny(catalog.ReferencesPrivilege, parent)
	})
}

func (j *Authorizer) dropCollection(c *catalog.Collection) error {
	if j.collectionDroppable(c) {
		return nil
	}
	return j.Owns(c)
}

func (j *Authorizer) dropIndexes(ids []catalog.ID) error {
	all := j.snap.AllCollections()
	for _, id := range ids {
		at := slices.IndexFunc(all, func(c *catalog.Collection) bool { return c.Index(id) != nil })
		if at < 0 {
			return errGone
		}
		if c, x := all[at], all[at].Index(id); !j.indexDroppable(c, x) {
			return j.MustOwn(c.Owner, "index", x.Name)
		}
	}
	return nil
}

func (j *Authorizer) alterCollection(c *catalog.Collection, actions []catalog.Action) error {
	others := j.Owns(c)
	if len(actions) == 0 {
		return others
	}
	for i := range actions {
		if others != nil && actions[i].PutTrigger == nil && !j.isCascadedAction(c, &actions[i]) {
			return others
		}
		if err := j.authorizeAction(c, &actions[i]); err != nil {
			return err
		}
	}
	return nil
}

// authorizeAction checks the privileges that an action requires in addition to ownership of the collection.
func (j *Authorizer) authorizeAction(c *catalog.Collection, a *catalog.Action) error {
	switch {
	case a.SetOwner != "" && a.SetOwner != c.Owner:
		return j.giveTo(a.SetOwner, c.Schema)
	case a.RenameTo != "", a.AddPrimaryKey != nil, a.SetIdentity != nil && a.SetIdentity.New != nil:
		return j.MayCreateIn(c.Schema)
	case a.AddColumn != nil:
		return j.addColumn(c, a.AddColumn)
	case a.SetType != nil:
		return cmp.Or(j.mayUse(catalog.Column{Type: a.SetType.Type, Domain: a.SetType.Domain}), j.mayFill(a.SetType.Using))
	case a.AddForeignKey != nil:
		return j.mayRefer(a.AddForeignKey)
	case a.PutTrigger != nil && (a.PutTrigger.Async != nil || c.Trigger(a.PutTrigger.ID) != nil && c.Trigger(a.PutTrigger.ID).Async != nil):
		return cmp.Or(j.mustActAs(c.Owner, c.Kind(), c.Name), j.mayExecuteTrigger(a.PutTrigger.Function))
	case a.PutTrigger != nil:
		return cmp.Or(j.RequireAny(catalog.TriggerPrivilege, c), j.mayExecuteTrigger(a.PutTrigger.Function))
	case a.SetRetention != nil && a.SetRetention.Column != 0: // Its deletes fire the table's triggers as the owner.
		return j.mustActAs(c.Owner, c.Kind(), c.Name)
	case a.SetView != nil && c.IsAlert():
		return cmp.Or(j.mustActAs(c.Owner, c.Kind(), c.Name), j.mayUse(a.SetView.Added...))
	case a.SetView != nil:
		return j.mayUse(a.SetView.Added...)
	}
	return nil
}

// mayExecuteTrigger requires EXECUTE on the function of a new trigger. Firing the trigger requires no
// privilege.
func (j *Authorizer) mayExecuteTrigger(function catalog.ID) error {
	n := plan.RequiredPrivilege{Privileges: catalog.ExecutePrivilege, Function: function}
	if j.isSuperuser() || j.rights.FirstMissing(j.snap, j.role, []plan.RequiredPrivilege{n}) == nil {
		return nil
	}
	return security.Refusal(j.snap, &n)
}

func (j *Authorizer) addColumn(c *catalog.Collection, col *catalog.Column) error {
	err := cmp.Or(j.mayUse(*col), j.mayFill(col.Fill))
	switch {
	case col.New != nil:
		return cmp.Or(err, j.MayCreateIn(c.Schema))
	case col.Sequence != 0:
		return cmp.Or(err, j.mayUseSequence(col.Sequence))
	}
	return err
}

// mayFill authorizes an expression that a job will evaluate, because a job checks no privileges
// itself. The only privileged function that a job can call is nextval().
func (j *Authorizer) mayFill(f *catalog.Fill) error {
	if f == nil {
		return nil
	}
	e, _, err := expr.Decode(f.Bound)
	if err != nil {
		return err
	}
	expr.Walk(e, func(x expr.Expr) bool {
		if call, ok := x.(*expr.Call); ok && calledFunctionName(call) == "nextval" {
			switch named, ok := call.Args[0].(*expr.Const); {
			case !ok:
				err = permissionError("must be superuser to fill a column from a sequence that is not named by a constant")
			case !named.Value.IsNull():
				err = cmp.Or(err, j.mayUseSequence(catalog.ID(named.Value.Int())))
			}
		}
		return true
	})
	return err
}

func (j *Authorizer) mayUseSequence(id catalog.ID) error {
	return j.withCollection(id, func(s *catalog.Collection) error {
		return j.RequireAny(catalog.UsagePrivilege|catalog.UpdatePrivilege, s)
	})
}

// calledFunctionName returns the name of the function that c calls.
func calledFunctionName(c *expr.Call) string {
	if f := expr.Lookup(c.Func); f != nil {
		return f.Name
	}
	return ""
}
