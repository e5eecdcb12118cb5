package pki

import (
	"fmt"
	"net"
	"slices"
	"strings"
)

// Names holds the DNS names and IP addresses in a certificate, for clients that do not understand
// NodeDB identities.
type Names struct {
	DNS []string
	IPs []net.IP
}

const (
	maxNames   = 32
	maxDNSName = 253
)

// LocalNames returns localhost and the loopback addresses.
func LocalNames() Names {
	return Names{DNS: []string{"localhost"}, IPs: []net.IP{net.IPv4(127, 0, 0, 1).To4(), net.IPv6loopback}}
}

// ParseNames classifies each host as a DNS name or an IP address, and returns them as Names.
func ParseNames(hosts ...string) (Names, error) {
	var n Names
	for _, h := range hosts {
		n.add(h)
	}
	return n, n.Validate()
}

func (n *Names) add(host string) {
	if ip := net.ParseIP(host); ip != nil {
		if v4 := ip.To4(); v4 != nil {
			ip = v4
		}
		if !slices.ContainsFunc(n.IPs, ip.Equal) {
			n.IPs = append(n.IPs, ip)
		}
		return
	}
	host = strings.ToLower(host)
	if !slices.Contains(n.DNS, host) {
		n.DNS = append(n.DNS, host)
	}
}

// With returns the union of n and o, without duplicates.
func (n Names) With(o Names) Names {
	r := Names{DNS: slices.Clone(n.DNS), IPs: slices.Clone(n.IPs)}
	for _, d := range o.DNS {
		r.add(d)
	}
	for _, ip := range o.IPs {
		r.add(ip.String())
	}
	return r
}

// Validate rejects too many names, malformed names and wildcards.
func (n Names) Validate() error {
	if len(n.DNS)+len(n.IPs) > maxNames {
		return fmt.Errorf("%d names, at most %d are allowed", len(n.DNS)+len(n.IPs), maxNames)
	}
	for _, d := range n.DNS {
		if !validDNS(d) {
			return fmt.Errorf("%.70q is neither a DNS name nor an address", d)
		}
	}
	for _, ip := range n.IPs {
		if len(ip) != net.IPv4len && len(ip) != net.IPv6len {
			return fmt.Errorf("an address of %d bytes", len(ip))
		}
	}
	return nil
}

// Strings returns all names.
func (n Names) Strings() []string {
	all := slices.Clone(n.DNS)
	for _, ip := range n.IPs {
		all = append(all, ip.String())
	}
	return all
}

// validDNS accepts letters, digits, '-' and '_' in labels of 1 to 63 characters.
func validDNS(s string) bool {
	if len(s) > maxDNSName {
		return false
	}
	for label := range strings.SplitSeq(s, ".") {
		if label == "" || len(label) > 63 || label[0] == '-' || label[len(label)-1] == '-' {
			return false
		}
		for _, c := range []byte(label) {
			switch {
			case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9', c == '-', c == '_':
			default:
				return false
			}
		}
	}
	return true
}
