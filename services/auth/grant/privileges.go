package grant

import (
	"fmt"
	"maps"
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

func (e *edit) lookupGrantees(names []string) (ids []catalog.ID, _ error) {
	for _, name := range names {
		if name == catalog.EverybodyName {
			ids = append(ids, catalog.Everybody)
			continue
		}
		u, err := e.lookupUser(name)
		if err != nil {
			return nil, err
		}
		ids = append(ids, u.ID)
	}
	return ids, nil
}

func (e *edit) grantPrivileges(x *catalog.GrantPrivileges) error {
	grantees, err := e.lookupGrantees(x.Grantees)
	if err != nil {
		return err
	}
	known := map[catalog.Object]*Securable{}
	for _, t := range e.allSecurables() {
		known[t.Object] = t
	}
	for _, o := range x.Objects {
		t := known[o]
		if t == nil {
			t = builtinFunction(o)
		}
		if t == nil {
			return dberr.New(dberr.SchemaChanged, "%s %d no longer exists", o.Kind, o.ID)
		}
		if err := e.grantOn(t, x, grantees); err != nil {
			return err
		}
	}
	return nil
}

// grantOn changes the ACLs of an object and of its columns.
func (e *edit) grantOn(t *Securable, x *catalog.GrantPrivileges, grantees []catalog.ID) error {
	all, _ := t.Kind.Privileges()
	whole := x.Privileges
	switch alien := whole &^ all; {
	case x.All:
		whole = all
	case alien == 0:
	case t.Kind == catalog.SequenceObject:
		e.addNotice(dberr.InvalidGrantOperation, "sequence \"%s\" only supports USAGE, SELECT, and UPDATE privileges", t.Name)
		whole &= all
	default:
		return invalidGrantError("invalid privilege type %s for %s", alien.Names()[0], t.Kind)
	}
	g := &granting{edit: e, x: &x.Granting, grantees: grantees, of: t, above: e.snap.Grants(t.Object, t.Owner)}
	if whole != 0 {
		if err := g.changeACL(t.Object, whole, x.All); err != nil {
			return err
		}
	}
	named := map[uint32]catalog.Privileges{}
	for _, name := range slices.Sorted(maps.Keys(x.Columns)) {
		if t.Collection == nil || t.Collection.ColumnNamed(name) == nil {
			return dberr.New(dberr.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", name, t.Name)
		}
		if err := t.Collection.CheckFeature(catalog.FeatureColumnPrivileges); err != nil {
			return err
		}
		named[t.Collection.ColumnNamed(name).ID] = x.Columns[name]
	}
	for _, part := range t.Parts()[1:] {
		wanted := named[part.Column]
		if x.Revoke && catalog.ACLs.Get(e.snap, part.Key()) != nil { // A REVOKE on a table also applies to its columns.
			wanted |= whole
		}
		if wanted &= catalog.ColumnPrivileges; wanted == 0 {
			continue
		}
		if err := g.changeACL(part, wanted, wanted == catalog.ColumnPrivileges); err != nil {
			return err
		}
	}
	return nil
}

// granting is the state of a GRANT or REVOKE on one object.
type granting struct {
	*edit
	x        *catalog.Granting
	grantees []catalog.ID
	of       *Securable
	above    []catalog.Grant // grants on the whole object at the start of the statement
}

// changeACL changes one ACL as far as the current user can. If all is true, a partial result causes no
// warning.
func (g *granting) changeACL(part catalog.Object, wanted catalog.Privileges, all bool) error {
	owner, old := g.snap.OwnerID(g.of.Owner), g.snap.Grants(part, g.of.Owner)
	known, _ := part.Kind.Privileges()
	seen, what := old, fmt.Sprintf("\"%s\"", g.of.Name)
	if part.Column != 0 {
		known, seen = catalog.ColumnPrivileges, slices.Concat(g.above, old)
		what = fmt.Sprintf("column \"%s\" of relation %s", g.of.Collection.Column(part.Column).Name, what)
	}
	grantor, can := g.newGrantList(seen, owner).chooseGrantor(g.me, part.Kind, wanted)
	switch has, _ := g.me.Granted(seen); {
	case can != 0 || (has|g.me.OnAll(part.Kind))&known != 0:
	case part.Column != 0:
		return permissionError("permission denied for %s", what)
	default:
		return permissionError("permission denied for %s %s", part.Kind, g.of.Name)
	}
	code, done := dberr.PrivilegeNotGranted, "were granted"
	if g.x.Revoke {
		code, done = dberr.PrivilegeNotRevoked, "could be revoked"
	}
	if can == 0 {
		g.addNotice(code, "no privileges %s for %s", done, what)
	} else if can != wanted && !all {
		g.addNotice(code, "not all privileges %s for %s", done, what)
	}
	l := g.newGrantList(old, owner)
	if err := l.grantOrRevoke(g.x, g.grantees, grantor, can); err != nil {
		return err
	}
	if part.Column != 0 && len(l.grants) == 0 {
		g.putRecords(catalog.ACLs.Drop(part.Key()))
	} else if !slices.Equal(l.grants, old) || catalog.ACLs.Get(g.snap, part.Key()) == nil {
		g.putRecords(catalog.ACLs.Put(&catalog.ACL{Object: part, Grants: l.grants}))
	}
	return nil
}
