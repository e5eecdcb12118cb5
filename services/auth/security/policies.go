package security

import (
	"slices"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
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

// Choice returns a digest of the policies of a table that bind a role, for plan.Need.Policies.
func (r *Rights) Choice(role *Role, c *catalog.Collection) uint64 {
	all, binding := r.Policies(role, c)
	if !binding {
		return 0
	}
	digest := uint64(14695981039346656037) // FNV-1a, by IDs instead of bytes
	for i := range all {
		if AppliesTo(&all[i], role) {
			digest = (digest ^ uint64(all[i].ID)) * 1099511628211
		}
	}
	return max(digest, 1)
}

// Mischosen returns the first of a statement's needs whose plan has other policies than bind a
// role that runs it, or the owner of its view; nil if there is none. It allocates nothing.
func (r *Rights) Mischosen(snap *catalog.Snapshot, role *Role, needs []plan.Need) *plan.Need {
	for i := range needs {
		n, as := &needs[i], role
		if n.As != "" {
			as = r.Role(n.As)
		}
		if c := snap.Collection(n.Table.ID); c != nil && r.Choice(as, c) != n.Policies {
			return n
		}
	}
	return nil
}
