package planner

import (
	"cmp"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/schema/catalog"
)

// dropSet holds the entities that DROP SCHEMA or DROP OWNED drops, grouped by how they are dropped.
type dropSet struct {
	collections []catalog.ID
	types       []*catalog.Type
	extensions  []string
	// plain are the entities of all other kinds. Dropping their record is all that they need.
	plain, schemas []catalog.Entity
	// rewriting is set if one of the collections is being replaced, so that the statement must wait.
	rewriting bool
}

func (s *dropSet) add(e catalog.Entity) {
	switch v := e.Record.Value.(type) {
	case *catalog.Collection:
		s.collections, s.rewriting = append(s.collections, e.ID), s.rewriting || v.Life == catalog.Rewriting
	case *catalog.Type:
		s.types = append(s.types, v)
	case *catalog.Extension:
		s.extensions = append(s.extensions, e.Name)
	case *catalog.Schema:
		s.schemas = append(s.schemas, e)
	default:
		s.plain = append(s.plain, e)
	}
}

// droppableEntities returns all entities except for sequences that a table owns, which are dropped
// with that table. The kinds that are named come first and in that order, for the sake of messages.
func (b *binder) droppableEntities(kinds ...string) []catalog.Entity {
	rank := func(e catalog.Entity) int {
		if i := slices.Index(kinds, e.Record.Kind); i >= 0 {
			return i
		}
		return len(kinds)
	}
	all := slices.DeleteFunc(b.Snapshot.Entities(), func(e catalog.Entity) bool { return e.Collection != nil && e.Collection.OwnedBy != nil })
	slices.SortStableFunc(all, func(x, y catalog.Entity) int { return cmp.Compare(rank(x), rank(y)) })
	return all
}

// dropAll adds the changes that drop a set. With cascade, they also drop what depends on it.
func (b *binder) dropAll(p *physical.Prepared, set *dropSet, cascade bool) error {
	dropRecords(p, set.plain)
	if err := b.dropCollections(p, set.collections, cascade); err != nil {
		return err
	}
	gone := slices.Clone(set.collections)
	for _, e := range set.plain {
		gone = append(gone, e.ID)
	}
	if err := b.removeExtensions(p, set.extensions, gone, true); err != nil {
		return err
	}
	if !cascade {
		if why := b.callersOutside(set); len(why) > 0 {
			return b.dependentsError("", nil, why)
		}
		if d := b.typeDropOf(set.types, gone); len(d.dropped) > 0 {
			return b.dependentsError("", nil, d.why)
		}
	}
	if err := b.dropTypesAfter(p, set.types, gone); err != nil {
		return err
	}
	dropRecords(p, set.schemas)
	return nil
}

// dropRecords adds a change that drops the record of each entity, unless the plan already has one. It
// drops the last entity first, because Snapshot.Dependents lists an entity before its dependents.
func dropRecords(p *physical.Prepared, entities []catalog.Entity) {
	for _, e := range slices.Backward(entities) {
		if !dropsRecord(p, e) {
			p.Changes = append(p.Changes, &catalog.Change{Record: new(e.Drop())})
		}
	}
}

// dropsRecord reports whether the plan already drops the record of an entity.
func dropsRecord(p *physical.Prepared, e catalog.Entity) bool {
	return slices.ContainsFunc(p.Changes, func(c *catalog.Change) bool { return c.Record != nil && *c.Record == e.Drop() })
}

// displayEntity returns the type and the name of an entity as messages show them.
func (b *binder) displayEntity(e catalog.Entity) string {
	return e.Type + " " + b.displayName(e.Schema, e.Name) + b.revealTypes(e.InputTypes())
}
