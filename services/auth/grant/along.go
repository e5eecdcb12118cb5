package grant

import (
	"cmp"
	"slices"

	"nodedb.internal/services/schema/catalog"
)

// ImpliedChanges returns the ACL changes that follow when records turn catalog before into after. New
// objects get their default privileges, a new owner replaces the old one in ACLs, and ACLs are
// dropped with their objects and columns. It omits ACLs that records already sets.
func ImpliedChanges(before, after *catalog.Snapshot, records []catalog.Record) (more []catalog.Record) {
	was, now := touchedObjects(before, records), touchedObjects(after, records)
	for o, t := range now {
		if was[o] != nil {
			continue
		}
		if acl := firstACL(after, t); acl != nil {
			more = append(more, catalog.ACLs.Put(acl))
		}
	}
	for o, t := range was {
		more = append(more, updateACLs(before, after, t, now[o])...)
	}
	there := map[string]bool{}
	for i := 0; i < len(records) && more != nil; i++ {
		there[records[i].Place()] = true
	}
	slices.SortFunc(more, func(a, b catalog.Record) int { return cmp.Compare(a.Place(), b.Place()) })
	return slices.DeleteFunc(more, func(r catalog.Record) bool { return there[r.Place()] })
}

// updateACLs returns the ACL changes for an object that existed before. now is nil if the object was
// dropped.
func updateACLs(before, after *catalog.Snapshot, was, now *Securable) (more []catalog.Record) {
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
	return more
}

// touchedObjects returns the objects that catalog s has under the keys of the records.
func touchedObjects(s *catalog.Snapshot, records []catalog.Record) map[catalog.Object]*Securable {
	all := map[catalog.Object]*Securable{}
	for i := range records {
		if t := thingAt(s, &records[i]); t != nil {
			all[t.Object] = t
		}
	}
	return all
}

func thingAt(s *catalog.Snapshot, r *catalog.Record) *Securable {
	if r.Kind == catalog.Settings.Name() && r.Key == catalog.DatabaseOwnerSetting {
		return ofDatabase(s)
	}
	if e, ok := s.EntityAt(*r); ok {
		return ofEntity(e)
	}
	return nil
}
