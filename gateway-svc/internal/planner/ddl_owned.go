package planner

import (
	"cmp"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/schema/catalog"
)

// planDropOwned plans DROP OWNED: the roles lose their privileges, and their objects are dropped.
func (b *binder) planDropOwned(p *physical.Prepared, q *ast.DropOwned) error {
	p.Command = "DROP OWNED"
	roles := b.roleNames(q.Roles)
	if err := b.changePrivileges(p, catalog.PrivilegeChange{Disown: roles}); err != nil {
		return err
	}
	disown := p.Changes[0] // applied last, because the current user may need the privileges that it revokes
	p.Changes = nil
	set, foreign := b.ownedEntities(roles)
	var lost, why []string
	for _, e := range foreign {
		lost, why = append(lost, b.displayEntity(e)), append(why, b.displayEntity(e)+" depends on schema "+e.Schema)
	}
	if len(why) > 0 && !q.Cascade {
		return b.dependentsError("", nil, why)
	}
	noticeCascades(p, lost)
	if err := b.dropAll(p, set, q.Cascade); err != nil {
		return err
	}
	b.removeRolesFromPolicies(roles, set.collections)
	p.Changes = append(p.Changes, disown)
	if set.rewriting {
		return catalog.ErrRewriting
	}
	return nil
}

// ownedEntities returns what some roles own, together with everything in their schemas. foreign lists
// the entities in those schemas that belong to other roles.
func (b *binder) ownedEntities(roles []string) (set *dropSet, foreign []catalog.Entity) {
	set = &dropSet{}
	ownsSchema := func(name string) bool {
		s := b.Snapshot.SchemaNamed(name)
		return s != nil && slices.Contains(roles, s.Owner)
	}
	all := b.droppableEntities(catalog.Collections.Name(), catalog.Types.Name(), catalog.Extensions.Name())
	// Messages list collections in the order of their creation, which a rewrite does not change.
	n := 0
	for n < len(all) && all[n].Collection != nil {
		n++
	}
	slices.SortFunc(all[:n], func(x, y catalog.Entity) int { return cmp.Compare(x.Object.ID, y.Object.ID) })
	for _, e := range all {
		if slices.Contains(roles, e.Owner) {
			set.add(e)
		} else if ownsSchema(e.Schema) {
			set.add(e)
			foreign = append(foreign, e)
		}
	}
	return set, foreign
}
