package executor

import (
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/schema/catalog"
)

// RowSecurityActive tells whether the policies of a table bind the current user.
func (v *sessionView) RowSecurityActive(oid uint32) bool {
	return v.x.boundBy(v.snap.Collection(catalog.ID(oid)))
}

// boundBy is RowSecurityActive for a descriptor, which may be nil.
func (x *execution) boundBy(c *catalog.Collection) bool {
	if c == nil {
		return false
	}
	_, binding := x.rights().Policies(x.role(), c)
	return binding
}

func (v *sessionView) noRowSecurity() bool { return v.get("row_security") == "off" }

// samePolicies tells whether a kept plan has the policies that a new one would.
func (v *sessionView) samePolicies(p *physical.Prepared) bool {
	s := &p.Security
	return s.Rights == nil || s.Rights == v.x.rights() && !(s.Binding && v.noRowSecurity())
}
