package schema

import (
	"slices"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/catalog"
	"nodedb.internal/services/dberr"
	"nodedb.internal/services/grant"
)

// rights carries out a statement about roles or privileges.
func (b *beginning) rights(x *catalog.RightsChange) error {
	out, err := grant.Apply(b.s.Catalog, x, b.id)
	if err != nil {
		return err
	}
	for _, r := range out.Records {
		switch v := r.Value.(type) {
		case *catalog.Collection:
			_, err = b.current(v.ID)
		case *catalog.User:
			err = checkName("role", v.Name)
		case nil:
			if r.Kind == catalog.Users.Name() {
				err = b.noHeir(r.Key)
			}
		}
		if err != nil {
			return err
		}
		b.put(r)
	}
	return nil
}

// noHeir returns a *BusyError while a job is about to make a role the owner of something.
func (b *beginning) noHeir(role string) error {
	for _, j := range b.s.JobList() {
		if a := j.Change.AlterCollection; a != nil && slices.ContainsFunc(a.Actions, func(a catalog.Action) bool { return a.SetOwner == role }) {
			return &BusyError{Job: j.ID}
		}
	}
	return nil
}

// withACLs returns records and what follows from them for ACLs.
func withACLs(s *metagroup.State, records []metagroup.Record) []metagroup.Record {
	return append(records, grant.Along(s.Catalog, s.After(records).Catalog, records)...)
}

// ownersStay refuses owners that a draft has dropped or renamed, so that the change waits for that.
// Others need not exist: a restore brings them last.
func (b *beginning) ownersStay() error {
	check := func(owner string) error {
		if b.s.Catalog.User(owner) == nil && b.s.Catalog.Committed().User(owner) != nil {
			return dberr.New(dberr.UndefinedObject, "role \"%s\" does not exist", owner)
		}
		return nil
	}
	for _, r := range b.Records {
		var err error
		switch v := r.Value.(type) {
		case *catalog.Collection:
			err = check(v.Owner)
		case *catalog.Type:
			err = check(v.Owner)
		case *catalog.Schema:
			err = check(v.Owner)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
