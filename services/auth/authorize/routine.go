package authorize

import (
	"cmp"
	"slices"

	"nodedb.internal/services/schema/catalog"
)

// OwnsRoutine returns an error unless the client has the privileges of a routine's owner. Unlike for
// other objects, membership in pg_own_all_objects is not enough, because its members could otherwise
// replace a function that runs as a superuser.
func (j *Authorizer) OwnsRoutine(r *catalog.Routine) error {
	return j.mustActAs(r.Owner, string(r.Kind), r.Name)
}

// MayDropRoutine returns an error unless the client owns a routine or its schema.
func (j *Authorizer) MayDropRoutine(r *catalog.Routine) error {
	if j.MayDropSchema(r.Schema) == nil {
		return nil
	}
	return j.OwnsRoutine(r)
}

func (j *Authorizer) putRoutine(r *catalog.Routine) error {
	old := j.snap.Routine(r.ID)
	switch {
	case r.Leakproof && (old == nil || !old.Leakproof):
		return permissionError("only superuser can define a leakproof function")
	case r.ID == 0:
		owner, err := j.forOwner(r.Owner)
		if err != nil {
			return err
		}
		return cmp.Or(owner.MayCreateIn(r.Schema), owner.mayUseSignature(r))
	case r.Version == 0: // restored from a backup
		return errSuperuser
	case old == nil:
		return errGone
	}
	err := j.OwnsRoutine(old)
	if r.Owner != old.Owner {
		err = cmp.Or(err, j.giveTo(r.Owner, r.Schema))
	}
	if r.Schema != old.Schema || r.Name != old.Name {
		err = cmp.Or(err, j.MayCreateIn(r.Schema))
	}
	return err
}

// mayUseSignature requires USAGE on the types of a routine's parameters and result.
func (j *Authorizer) mayUseSignature(r *catalog.Routine) error {
	columns := []catalog.Column{{Type: r.Result.Type, Domain: r.Result.Domain}}
	for _, p := range r.Params {
		columns = append(columns, catalog.Column{Type: p.Type, Domain: p.Domain})
	}
	return j.mayUse(columns...)
}

func (j *Authorizer) dropRoutines(ids []catalog.ID) error {
	for _, id := range ids {
		if err := j.dropRoutine(j.snap.Routine(id)); err != nil {
			return err
		}
	}
	return nil
}

func (j *Authorizer) dropRoutine(r *catalog.Routine) error {
	switch {
	case r == nil:
		return errGone
	case j.routineDroppable(r.ID):
		return nil
	}
	return j.OwnsRoutine(r)
}

// routineDroppable is also true for a routine that no longer exists, because CASCADE drops indexes and
// generated columns after the functions that they call.
func (j *Authorizer) routineDroppable(id catalog.ID) bool {
	r := j.snap.Routine(id)
	if r == nil {
		return catalog.IsRoutineID(id)
	}
	return j.cachedDroppable(r.Object(), func() bool {
		return j.MayDropRoutine(r) == nil || r.Schema == j.by.Temp || r.Body != nil && j.queryDroppable(r.Body) ||
			slices.ContainsFunc(r.Dependencies(), func(id catalog.ID) bool {
				return j.typeDroppable(id) || j.collectionDroppable(j.snap.Collection(id)) || j.routineDroppable(id)
			})
	})
}
