package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/auth/grant"
	"nodedb.internal/services/schema/catalog"
)

// planDropOwned plans DROP OWNED: the roles lose their privileges, and their objects are dropped.
func (b *binder) planDropOwned(p *physical.Prepared, q *ast.DropOwned) error {
	p.Command = "DROP OWNED"
	roles := b.roleNames(q.Roles)
	if err := b.changeRights(p, catalog.RightsChange{Disown: roles}); err != nil {
		return err
	}
	disown := p.Changes[0] // comes last: the current user may need what it revokes
	p.Changes = nil
	o := b.ownedThings(roles)
	if len(o.foreign) > 0 && !q.Cascade {
		return b.stillNeeded("", nil, o.foreign)
	}
	cascades(p, o.lost)
	if err := b.dropCollections(p, o.collections, q.Cascade); err != nil {
		return err
	}
	if err := b.removeExtensions(p, o.extensions, o.collections, true); err != nil {
		return err
	}
	if d := b.typeDropOf(o.types, o.collections); len(d.lost) > 0 && !q.Cascade {
		return b.stillNeeded("", nil, d.why)
	}
	if err := b.dropTypesBehind(p, o.types, o.collections); err != nil {
		return err
	}
	for _, name := range o.schemas {
		p.Changes = append(p.Changes, &catalog.Change{Record: new(catalog.Schemas.Drop(name))})
	}
	b.leavePolicies(roles, o.collections)
	p.Changes = append(p.Changes, disown)
	if o.rewriting {
		return catalog.ErrRewriting
	}
	return nil
}

// owned is what some roles own, and what others have in their schemas.
type owned struct {
	schemas, extensions []string
	collections         []catalog.ID
	types               []*catalog.Type
	lost, foreign       []string // of others: what, and why
	rewriting           bool
}

func (b *binder) ownedThings(roles []string) *owned {
	o := &owned{}
	for _, s := range b.Snapshot.Schemas() {
		if slices.Contains(roles, s.Owner) {
			o.schemas = append(o.schemas, s.Name)
		}
	}
	goes := func(kind, schema, name, owner string) bool {
		own, within := slices.Contains(roles, owner), slices.Contains(o.schemas, schema)
		if what := kind + " " + b.shownName(schema, name); within && !own {
			o.lost, o.foreign = append(o.lost, what), append(o.foreign, what+" depends on schema "+schema)
		}
		return own || within
	}
	for _, t := range grant.Things(b.Snapshot) {
		switch c := t.Collection; {
		case c != nil && c.OwnedBy == nil && goes(c.Kind(), t.Schema, t.Name, t.Owner):
			o.collections, o.rewriting = append(o.collections, c.ID), o.rewriting || c.Life == catalog.Rewriting
		case t.Kind == catalog.TypeObject && goes("type", t.Schema, t.Name, t.Owner):
			o.types = append(o.types, b.Snapshot.Type(t.ID))
		}
	}
	for _, e := range catalog.Extensions.All(b.Snapshot) {
		if goes("extension", e.Schema, e.Name, e.Owner) {
			o.extensions = append(o.extensions, e.Name)
		}
	}
	return o
}
