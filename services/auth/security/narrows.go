package security

import (
	"reflect"
	"slices"

	"nodedb.internal/services/schema/catalog"
)

// Narrows reports whether any role might have less access in catalog after than in before. It
// assumes so for any change of a record kind that it does not know. A new membership also counts,
// because it can make restrictive policies and login rules apply.
func Narrows(before, after *catalog.Snapshot) bool {
	return slices.ContainsFunc(catalog.Changes(before, after), func(r catalog.Record) bool {
		old := before.Now(&r).Value
		switch r.Kind {
		case catalog.Previous.Name(), catalog.Extensions.Name(), catalog.Schedules.Name(), catalog.ChangeLogs.Name():
			return false
		case catalog.Users.Name(), catalog.Groups.Name(), catalog.Routines.Name():
			return old != nil
		case catalog.Collections.Name():
			return partDiffers(old, r.Value, func(c *catalog.Collection) any {
				return []any{c.Owner, c.Schema, c.View, c.Audit, c.RowSecurity, c.ForceRowSecurity, c.Policies, c.Triggers}
			})
		case catalog.Schemas.Name():
			return partDiffers(old, r.Value, func(s *catalog.Schema) any { return s.Owner })
		case catalog.Types.Name():
			return partDiffers(old, r.Value, func(t *catalog.Type) any { return t.Owner })
		}
		return !r.Places()
	})
}

// partDiffers reports whether a record exists in both catalogs and its access-related part has changed.
func partDiffers[V any](old, new any, part func(*V) any) bool {
	a, was := old.(*V)
	b, is := new.(*V)
	return was && is && !reflect.DeepEqual(part(a), part(b))
}
