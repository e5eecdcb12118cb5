package security

import (
	"net/netip"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

func loadDenied(store *catalog.Snapshot) map[catalog.Denied]*catalog.Denial {
	denied := map[catalog.Denied]*catalog.Denial{}
	for _, d := range catalog.Denials.All(store) {
		denied[d.Denied] = new(*d)
	}
	return denied
}

// DeniedUser returns an error if the role is on the deny list.
func (r *Snapshot) DeniedUser(role *Role) error {
	if role != nil && r.denied[catalog.Denied{Role: role.ID}] != nil {
		return authorizationError("role \"%s\" is denied access", role.Name)
	}
	return nil
}

// DeniedAddress returns an error if the address is in a network on the deny list.
func (r *Snapshot) DeniedAddress(a netip.Addr) error {
	for bits := a.BitLen(); bits >= 0 && len(r.denied) > 0 && a.IsValid(); bits-- {
		if network, _ := a.Prefix(bits); r.denied[catalog.Denied{Network: network}] != nil {
			return authorizationError("host \"%s\" is denied access", a)
		}
	}
	return nil
}

func authorizationError(format string, args ...any) *dberr.Error {
	return dberr.New(dberr.InvalidAuthorization, format, args...)
}

// Address extracts the IP address from host:port and normalizes it for comparison with networks.
// For invalid input it returns the zero address, which is in no network.
func Address(hostPort string) netip.Addr {
	a, _ := netip.ParseAddrPort(hostPort)
	return a.Addr().Unmap().WithZone("")
}

// ParseNetwork reads an address, or a network in CIDR notation.
func ParseNetwork(s string) (netip.Prefix, error) {
	p, err := netip.ParsePrefix(s)
	if a, bad := netip.ParseAddr(s); bad == nil && a.Zone() == "" {
		p, err = a.Unmap().Prefix(a.Unmap().BitLen())
	}
	switch {
	case err != nil || p.Addr().Is4In6():
		return p, dberr.New(dberr.InvalidParameterValue, "invalid address or network: %.80q", s).
			WithHint("Write it as 192.0.2.7, 192.0.2.0/24 or 2001:db8::/32.")
	case p != p.Masked():
		return p, dberr.New(dberr.InvalidParameterValue, "network %q has bits set to the right of its mask", s).
			WithHint("Write %s, or %s.", p.Masked(), p.Addr())
	}
	return p, nil
}
