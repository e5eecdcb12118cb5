package security

import (
	"slices"

	"nodedb.internal/services/catalog"
)

// Policies are those of one version of a table that has row security.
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

// Policies returns all of a table's, and whether they bind a role: those of them that AppliesTo it
// then say which rows it may use.
//
// A plan is made for one version of the table, and shards refuse it if that is old. So where the
// registry has another version, or none, the descriptor counts.
func (r *Rights) Policies(role *Role, c *catalog.Collection) (all []catalog.Policy, binding bool) {
	if !c.RowSecurity || role != nil && (role.Superuser || role.BypassRLS) {
		return nil, false
	}
	p := policiesOf(c)
	if known := r.policies[c.ID]; known != nil && known.Version == c.Version {
		p = *known
	}
	return p.All, p.Forced || !r.Owns(role, p.Owner)
}

// AppliesTo tells whether a policy is about a role.
func AppliesTo(p *catalog.Policy, role *Role) bool {
	return slices.ContainsFunc(p.Roles, role.Inherits)
}
