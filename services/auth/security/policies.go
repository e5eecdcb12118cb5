package security

import (
	"slices"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// Policies holds the row security policies of one version of a table.
type Policies struct {
	Version uint32
	Owner   string
	Forced  bool
	All     []catalog.Policy
}

func policiesOf(c *catalog.Collection) Policies {
	return Policies{Version: c.Version, Owner: c.Owner, Forced: c.ForceRowSecurity, All: c.Policies}
}

func loadPolicies(store *catalog.Snapshot) map[catalog.ID]*Policies {
	tables := map[catalog.ID]*Policies{}
	for _, c := range store.Collections() {
		if c.RowSecurity {
			p := policiesOf(c)
			p.All = slices.Clone(p.All)
			tables[c.ID] = &p
		}
	}
	return tables
}

// Policies returns all policies of a table, and whether row security restricts the role. If it
// does, the policies for which AppliesTo is true determine the rows that the role may access.
//
// If the registry has no entry for this version of the table, the descriptor c is used. That is
// safe because a plan is made for one version, and shards reject it if that version is outdated.
func (r *Snapshot) Policies(role *Role, c *catalog.Collection) (all []catalog.Policy, binding bool) {
	if !c.RowSecurity || role != nil && (role.Superuser || role.BypassRLS) {
		return nil, false
	}
	p := policiesOf(c)
	if known := r.policies[c.ID]; known != nil && known.Version == c.Version {
		p = *known
	}
	return p.All, p.Forced || !r.Owns(role, p.Owner)
}

// AppliesTo reports whether a policy applies to a role.
func AppliesTo(p *catalog.Policy, role *Role) bool {
	return slices.ContainsFunc(p.Roles, role.Inherits)
}

// PolicyDigest returns a digest of the policies of a table that bind a role, for
// plan.RequiredPrivilege.Policies.
func (r *Snapshot) PolicyDigest(role *Role, c *catalog.Collection) uint64 {
	all, binding := r.Policies(role, c)
	if !binding {
		return 0
	}
	digest := uint64(14695981039346656037) // FNV-1a over IDs instead of bytes
	for i := range all {
		if AppliesTo(&all[i], role) {
			digest = (digest ^ uint64(all[i].ID)) * 1099511628211
		}
	}
	return max(digest, 1)
}

// FirstPolicyMismatch returns the first required privilege of a statement that was planned with
// different policies than those that apply to the role, or to the view's owner. It returns nil if
// there is none, and does not allocate.
func (r *Snapshot) FirstPolicyMismatch(snap *catalog.Snapshot, role *Role, needs []plan.RequiredPrivilege) *plan.RequiredPrivilege {
	for i := range needs {
		n, as := &needs[i], role
		if n.As != "" {
			as = r.Role(n.As)
		}
		if c := snap.Collection(n.Table.ID); c != nil && r.PolicyDigest(as, c) != n.Policies {
			return n
		}
	}
	return nil
}
