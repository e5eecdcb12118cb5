package grant

import (
	"slices"

	"nodedb.internal/services/catalog"
)

// Along returns what else changes when records make one catalog of another: new objects get their
// default privileges, a new owner takes the old one's place in ACLs, and these go with their objects
// and columns. What is among the records already is left out.
func Along(before, after *catalog.Snapshot, records []catalog.Record) (more []catalog.Record) {
	was, now := touched(before, records), touched(after, records)
	for _, t := range now {
		if find(was, t.Object) != nil {
			continue
		}
		if acl := firstACL(after, t); acl != nil {
			more = append(more, catalog.ACLs.Put(acl))
		}
	}
	for _, t := range was {
		more = append(more, follow(before, after, t, find(now, t.Object))...)
	}
	return slices.DeleteFunc(more, func(r catalog.Record) bool {
		return slices.ContainsFunc(records, func(o catalog.Record) bool { return o.Kind == r.Kind && o.Key == r.Key })
	})
}

// follow returns what changes with a thing that was there; now is nil if it is gone.
func follow(before, after *catalog.Snapshot, was, now *Thing) (more []catalog.Record) {
	for _, part := range was.Parts() {
		switch acl := catalog.ACLs.Get(after, part.Key()); {
		case acl == nil:
		case now == nil || part.Column != 0 && now.Collection.Column(part.Column) == nil:
			more = append(more, catalog.ACLs.Drop(part.Key()))
		case before.OwnerID(was.Owner) != after.OwnerID(now.Owner):
			grants := withOwner(acl.Grants, before.OwnerID(was.Owner), after.OwnerID(now.Owner))
			more = append(more, catalog.ACLs.Put(&catalog.ACL{Object: part, Grants: grants}))
		}
	}
	if now == nil && was.Kind == catalog.SchemaObject {
		for _, d := range catalog.DefaultACLs.All(after) {
			if d.Schema == was.ID {
				more = append(more, catalog.DefaultACLs.Drop(d.Key()))
			}
		}
	}
	return more
}

// touched returns the things that a catalog has in the places of some records.
func touched(s *catalog.Snapshot, records []catalog.Record) (all []*Thing) {
	for i := range records {
		if t := thingAt(s, &records[i]); t != nil && find(all, t.Object) == nil {
			all = append(all, t)
		}
	}
	return all
}

func thingAt(s *catalog.Snapshot, r *catalog.Record) *Thing {
	switch r.Kind {
	case catalog.Collections.Name():
		if c := catalog.Collections.Get(s, r.Key); live(c) {
			return ofCollection(c)
		}
	case catalog.Types.Name():
		if t := catalog.Types.Get(s, r.Key); t != nil {
			return ofType(t)
		}
	case catalog.Schemas.Name():
		if n := s.SchemaNamed(r.Key); n != nil {
			return ofSchema(n)
		}
	case catalog.Settings.Name():
		if r.Key == catalog.DatabaseOwnerSetting {
			return ofDatabase(s)
		}
	}
	return nil
}

func find(things []*Thing, o catalog.Object) *Thing {
	for _, t := range things {
		if t.Object == o {
			return t
		}
	}
	return nil
}
