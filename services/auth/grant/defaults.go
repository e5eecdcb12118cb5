package grant

import (
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

func (e *edit) alterDefaults(x *catalog.AlterDefaults) error {
	grantees, err := e.lookupGrantees(x.Grantees)
	if err != nil {
		return err
	}
	privileges, _ := x.Kind.Privileges()
	if !x.All {
		privileges &= x.Privileges
	}
	for _, name := range x.Roles {
		role, err := e.lookupUser(name)
		if err != nil {
			return err
		}
		if !e.me.MemberOf(role.ID) {
			return permissionError("must be member of role \"%s\"", name)
		}
		schemas, err := e.schemasOf(x)
		if err != nil {
			return err
		}
		for _, schema := range schemas {
			d := catalog.DefaultACL{Role: role.ID, Schema: schema, Kind: x.Kind}
			if err := e.changeDefaults(d, &x.Granting, grantees, privileges); err != nil {
				return err
			}
		}
	}
	return nil
}

// schemasOf returns the IDs of the schemas to which default privileges apply. ID 0 means all
// schemas.
func (e *edit) schemasOf(x *catalog.AlterDefaults) (ids []catalog.ID, _ error) {
	for _, name := range x.Schemas {
		switch s := e.snap.SchemaNamed(name); {
		case s == nil:
			return nil, dberr.New(dberr.InvalidSchemaName, "schema \"%s\" does not exist", name)
		case x.Kind == catalog.SchemaObject:
			return nil, invalidGrantError("cannot use IN SCHEMA clause when using GRANT/REVOKE ON SCHEMAS")
		default:
			ids = append(ids, s.ID)
		}
	}
	if ids == nil {
		ids = []catalog.ID{0}
	}
	return ids, nil
}

// changeDefaults changes the default privileges that have d's key. A result that equals the
// built-in defaults is not stored.
func (e *edit) changeDefaults(d catalog.DefaultACL, x *catalog.Granting, grantees []catalog.ID, privileges catalog.Privileges) error {
	l := e.newGrantList(defaultGrants(e.snap, d), d.Role)
	if err := l.grantOrRevoke(x, grantees, d.Role, privileges); err != nil {
		return err
	}
	if d.Grants = sortedGrants(l.grants); slices.Equal(d.Grants, sortedGrants(builtIn(d))) {
		e.putRecords(catalog.DefaultACLs.Drop(d.Key()))
	} else {
		e.putRecords(catalog.DefaultACLs.Put(&d))
	}
	return nil
}

// defaultGrants returns the default grants for d's key.
func defaultGrants(s *catalog.Snapshot, d catalog.DefaultACL) []catalog.Grant {
	if set := catalog.DefaultACLs.Get(s, d.Key()); set != nil {
		return set.Grants
	}
	return builtIn(d)
}

func builtIn(d catalog.DefaultACL) []catalog.Grant {
	if d.Schema != 0 {
		return nil
	}
	return catalog.Object{Kind: d.Kind}.FirstGrants(d.Role)
}

// firstACL returns the ACL that default privileges give to a new object, or nil if the built-in
// defaults apply.
func firstACL(s *catalog.Snapshot, t *Securable) *catalog.ACL {
	owner := s.User(t.Owner)
	if owner == nil {
		return nil
	}
	d := catalog.DefaultACL{Role: owner.ID, Kind: t.Kind}
	l := list{grants: slices.Clone(defaultGrants(s, d))}
	if in := s.SchemaNamed(t.Schema); in != nil {
		for _, g := range defaultGrants(s, catalog.DefaultACL{Role: owner.ID, Schema: in.ID, Kind: t.Kind}) {
			l.add(g)
		}
	}
	if grants := sortedGrants(l.grants); !slices.Equal(grants, sortedGrants(builtIn(d))) {
		return &catalog.ACL{Object: t.Object, Grants: grants}
	}
	return nil
}
