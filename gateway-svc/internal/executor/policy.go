package executor

import (
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/schema/catalog"
)

// RowSecurityActive reports whether the row-level security policies of a table apply to the current
// user.
func (v *sessionView) RowSecurityActive(oid uint32) bool {
	return v.x.boundBy(v.snap.Collection(catalog.ID(oid)))
}

// boundBy is like RowSecurityActive, but takes a descriptor, which may be nil.
func (x *execution) boundBy(c *catalog.Collection) bool {
	if c == nil {
		return false
	}
	_, binding := x.privileges().Policies(x.currentRole(), c)
	return binding
}

func (v *sessionView) noRowSecurity() bool { return v.getSetting("row_security") == "off" }

// samePolicies reports whether a cached plan contains the policies that a new plan would.
func (v *sessionView) samePolicies(p *physical.Prepared) bool {
	s := &p.Security
	return s.Privileges == nil || s.Privileges == v.x.privileges() && !(s.Binding && v.noRowSecurity())
}
