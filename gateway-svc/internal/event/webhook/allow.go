package webhook

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// AllowList holds the destinations to which the operator lets webhooks connect. The zero value allows
// none. Its methods open no socket and resolve no name.
type AllowList []destination

// destination is one entry of an AllowList. It has either a host or a network.
type destination struct {
	host    string // a name, "*.suffix" or "*"
	network netip.Prefix
	port    uint16 // 0 stands for every port
}

// ParseAllowList reads entries of the form HOST:PORT that are separated by commas. HOST is a name, a
// name that starts with "*.", "*", an address or a network. PORT is a number or "*".
func ParseAllowList(text string) (AllowList, error) {
	var list AllowList
	for entry := range strings.SplitSeq(text, ",") {
		if entry = strings.TrimSpace(entry); entry == "" {
			continue
		}
		d, ok := parseDestination(entry)
		if !ok {
			return nil, fmt.Errorf("webhook-allow has the invalid entry %q: write a host or a network with a port, such as hooks.example.com:443 or 10.1.0.0/16:8080", entry)
		}
		list = append(list, d)
	}
	return list, nil
}

func parseDestination(entry string) (d destination, ok bool) {
	host, port, err := net.SplitHostPort(entry)
	if err != nil {
		return d, false
	}
	if port != "*" {
		n, err := strconv.ParseUint(port, 10, 16)
		if d.port = uint16(n); err != nil || n == 0 {
			return d, false
		}
	}
	if addr, err := netip.ParseAddr(host); err == nil {
		addr = addr.Unmap()
		d.network = netip.PrefixFrom(addr, addr.BitLen())
		return d, true
	}
	if network, err := netip.ParsePrefix(host); err == nil {
		d.network = network.Masked()
		return d, true
	}
	d.host = canonicalName(host)
	name := strings.TrimPrefix(d.host, "*.")
	return d, host == "*" || name != "" && strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789-_.") == ""
}

func canonicalName(host string) string { return strings.ToLower(strings.TrimSuffix(host, ".")) }

func (d destination) hasPort(port uint16) bool { return d.port == 0 || d.port == port }

func (d destination) hasName(host string) bool {
	if suffix, wild := strings.CutPrefix(d.host, "*"); wild {
		return strings.HasSuffix(canonicalName(host), suffix)
	}
	return d.host != "" && d.host == canonicalName(host)
}

// MayAllow reports whether some address of a host could be allowed. If it is false, the name must not
// even be resolved, because a lookup also sends data out of the cluster.
func (l AllowList) MayAllow(host string, port uint16) bool {
	if addr, err := netip.ParseAddr(host); err == nil {
		return l.Allows(host, netip.AddrPortFrom(addr, port))
	}
	return slices.ContainsFunc(l, func(d destination) bool { return d.hasPort(port) && (d.network.IsValid() || d.hasName(host)) })
}

// Allows reports whether a webhook whose URL names host may connect to an address.
//
// A name allows only public addresses, because whoever controls its DNS records could point it into
// the operator's network. Any other address needs a network that lies within the address's reserved
// range, so that a wide entry such as 0.0.0.0/0 does not open the internal ranges by accident.
func (l AllowList) Allows(host string, to netip.AddrPort) bool {
	addr := to.Addr().Unmap().WithZone("")
	if !addr.IsValid() || addr.IsUnspecified() || addr.IsMulticast() {
		return false
	}
	at := slices.IndexFunc(reservedRanges, func(r netip.Prefix) bool { return r.Contains(addr) })
	return slices.ContainsFunc(l, func(d destination) bool {
		switch {
		case !d.hasPort(to.Port()):
			return false
		case at >= 0:
			return d.network.Contains(addr) && d.network.Bits() >= reservedRanges[at].Bits()
		}
		return d.network.Contains(addr) || d.hasName(host)
	})
}

// reservedRanges lists the addresses that are not public. The IPv6 ranges that embed an IPv4 address
// are among them, because a translator could forward them to a private one.
var reservedRanges = []netip.Prefix{
	netip.MustParsePrefix("0.0.0.0/8"),      // this network
	netip.MustParsePrefix("10.0.0.0/8"),     // private
	netip.MustParsePrefix("100.64.0.0/10"),  // carrier-grade NAT
	netip.MustParsePrefix("127.0.0.0/8"),    // loopback
	netip.MustParsePrefix("169.254.0.0/16"), // link-local
	netip.MustParsePrefix("172.16.0.0/12"),  // private
	netip.MustParsePrefix("192.0.0.0/24"),   // protocol assignments
	netip.MustParsePrefix("192.168.0.0/16"), // private
	netip.MustParsePrefix("198.18.0.0/15"),  // benchmarking
	netip.MustParsePrefix("240.0.0.0/4"),    // reserved, and broadcast
	netip.MustParsePrefix("::/8"),           // loopback, IPv4-compatible and NAT64
	netip.MustParsePrefix("2001::/32"),      // Teredo
	netip.MustParsePrefix("2002::/16"),      // 6to4
	netip.MustParsePrefix("fc00::/7"),       // unique local
	netip.MustParsePrefix("fe80::/10"),      // link-local
	netip.MustParsePrefix("fec0::/10"),      // site-local
}
