package schema

import (
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/backup"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/usertype"
)

// putRoutine creates a routine that has no ID, restores one that has no Version, and otherwise replaces
// the given version.
func (b *changeBuilder) putRoutine(r *catalog.Routine) error {
	old, restored := b.s.Catalog.Routine(r.ID), r.ID != 0 && r.Version == 0
	switch {
	case r.ID == 0:
		r.ID = catalog.RoutineID(b.allocateID())
	case restored && old == nil:
		b.counters.NextID = max(b.counters.NextID, r.Origin()+1)
	case restored && old.Schema == r.Schema && old.Name == r.Name: // An interrupted restore is repeated.
		r.Version = old.Version
	case restored:
		return errRoutineExists(old).WithHint("A backup is restored into an empty cluster.")
	case old == nil || old.Version != r.Version || old.Kind != r.Kind || !old.SameInputs(r):
		return errSchemaChanged("%s %q was changed concurrently", r.Kind, r.Name)
	}
	if r.Version++; !catalog.IsRoutineID(r.ID) {
		return dberr.New(dberr.ProgramLimitExceeded, "there are no OIDs left for routines")
	}
	if err := checkRoutine(r); err != nil {
		return err
	}
	named := slices.DeleteFunc(slices.Clone(b.s.Catalog.RoutinesNamed(r.Name)), func(o *catalog.Routine) bool { return o.ID == r.ID || o.Schema != r.Schema })
	if slices.ContainsFunc(named, r.SameInputs) {
		return errRoutineExists(r)
	}
	if len(named) >= catalog.MaxOverloads {
		return dberr.New(dberr.ProgramLimitExceeded, "a schema can have at most %d routines with the same name", catalog.MaxOverloads)
	}
	if err := b.inSchema(r.Schema); err != nil || restored { // A restore may send the routine's dependencies later.
		return err
	}
	return b.checkRoutineDependencies(r)
}

func errRoutineExists(r *catalog.Routine) *dberr.Error {
	return dberr.New(dberr.DuplicateFunction, "function \"%s\" already exists with same argument types", r.Name)
}

func checkRoutine(r *catalog.Routine) error {
	written := r.Language == catalog.SQL || r.Language == catalog.PLpgSQL && r.Body == nil
	sound := r.Kind == catalog.Aggregate && r.Aggregate != nil || (r.Kind == catalog.Function || r.Kind == catalog.Procedure) && written
	switch {
	case !sound || !slices.Contains([]catalog.Volatility{catalog.Immutable, catalog.Stable, catalog.Volatile}, r.Volatility):
		return dberr.New(dberr.InvalidParameterValue, "the definition of routine %q contradicts itself", r.Name)
	case len(r.Source) > catalog.MaxBody || r.Body != nil && len(r.Body.Query) > catalog.MaxBody:
		return dberr.New(dberr.ProgramLimitExceeded, "the body of %s %q has more than %d bytes", r.Kind, r.Name, catalog.MaxBody)
	}
	return checkName(string(r.Kind), r.Name)
}

// checkRoutineDependencies checks that the types, relations and routines that r refers to exist.
func (b *changeBuilder) checkRoutineDependencies(r *catalog.Routine) error {
	for _, id := range r.Dependencies() {
		if id == r.ID || b.s.Catalog.Routine(id) != nil || catalog.Types.Get(b.s.Catalog, id.Key()) != nil {
			continue
		}
		if _, err := b.idleCollection(id); err != nil {
			return err
		}
	}
	if r.Body == nil {
		return nil
	}
	return b.checkSources(r.Body)
}

func (b *changeBuilder) dropRoutine(key string) error {
	r := catalog.Routines.Get(b.s.Catalog, key)
	if r == nil {
		return errSchemaChanged("routine %s no longer exists", key)
	}
	return b.checkRoutinesUnused([]catalog.ID{r.ID}, nil)
}

// checkRoutinesUnused returns an error if a part of a type, or of a collection that is not in gone, calls
// one of the routines. The gateway drops those parts first, so they must be new.
func (b *changeBuilder) checkRoutinesUnused(routines, gone []catalog.ID) error {
	if len(routines) == 0 {
		return nil
	}
	for _, id := range routines {
		if b.s.Catalog.Routine(id) == nil {
			return errSchemaChanged("routine %d no longer exists", id)
		}
	}
	for _, u := range usertype.AllCalls(b.s.Catalog) {
		if !slices.Contains(routines, u.Of) || u.Expanded() || u.Type == nil && slices.Contains(gone, u.Table.ID) {
			continue
		}
		if j := b.s.JobOf(u.Table.ID); j != nil && u.Type == nil {
			return &BusyError{Job: j.ID}
		}
		return errSchemaChanged("%s has concurrently started to call %q", &u, b.s.Catalog.Routine(u.Of).Name)
	}
	return nil
}

// checkNewCalls checks that the functions exist which the changed collections and types have started to
// call. A restore creates functions after the tables whose row types they may use.
func (b *changeBuilder) checkNewCalls() error {
	if marker, _ := b.s.Catalog.Setting(backup.RestoreSetting); marker != "" {
		return nil
	}
	calls := func(r catalog.Record) []usertype.Use {
		switch v := r.Value.(type) {
		case *catalog.Collection:
			return usertype.Calls(v)
		case *catalog.Type:
			return usertype.CallsOfType(v)
		}
		return nil
	}
	for _, r := range b.Records {
		for _, u := range calls(r) {
			if b.s.Catalog.Routine(u.Of) == nil && !u.Expanded() &&
				!slices.ContainsFunc(calls(b.s.Catalog.Now(&r)), func(old usertype.Use) bool { return old.Of == u.Of }) {
				return errSchemaChanged("a function that %s calls no longer exists", &u)
			}
		}
	}
	return nil
}

// checkColumnNotInBodies refuses an action that would change a column that a BEGIN ATOMIC or RETURN body
// uses.
func (b *changeBuilder) checkColumnNotInBodies(c *catalog.Collection, a *catalog.Action) error {
	id := a.DropColumn
	switch {
	case a.SetType != nil:
		id = a.SetType.Column
	case a.RenameColumn != nil:
		id = a.RenameColumn.ID
	}
	if id == 0 || c.Column(id) == nil {
		return nil
	}
	users := b.s.Catalog.RoutinesUsing(c.ID, id)
	if len(users) == 0 {
		return nil
	}
	column := "column " + c.Column(id).Name + " of " + describeCollection(c)
	line := string(users[0].Kind) + " " + users[0].Signature() + " depends on " + column
	switch {
	case a.DropColumn != 0:
		return stillUsed(column+" because other objects depend on it", []string{line})
	case a.SetType != nil:
		return dberr.New(dberr.FeatureNotSupported, "cannot alter type of a column used by a function or procedure").WithDetail("%s", line)
	}
	return dberr.New(dberr.FeatureNotSupported, "cannot rename a column used by a function or procedure").WithDetail("%s", line).
		WithHint("Drop the routine, rename the column, and create the routine again.")
}
