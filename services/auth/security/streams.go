package security

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// CheckStreamRead returns an error unless a role has SELECT on a change stream. role may be nil.
func (r *Snapshot) CheckStreamRead(role *Role, s *catalog.Stream) error {
	if role != nil && (role.Superuser || r.Privileges(role, s.Object(), s.Owner)&catalog.SelectPrivilege != 0) {
		return nil
	}
	return dberr.New(dberr.InsufficientPrivilege, "permission denied for change stream %s", s.Name)
}

// MayListStream reports whether a role may see the definition of a change stream. role may be nil.
func (r *Snapshot) MayListStream(role *Role, s *catalog.Stream) bool {
	return r.Owns(role, s.Owner) || r.CheckStreamRead(role, s) == nil
}
