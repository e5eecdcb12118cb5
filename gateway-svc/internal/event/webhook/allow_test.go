package webhook

import (
	"net/netip"
	"testing"
)

// These tests only compare addresses. They open no socket and resolve no name.

func TestAllowList(t *testing.T) {
	for _, c := range []struct {
		name, list, host, to string
		want                 bool
	}{
		{"an empty list allows no public address", "", "a.example", "203.0.113.7:443", false},
		{"an empty list does not allow loopback", "", "localhost", "127.0.0.1:80", false},
		{"a name allows its public address", "a.example:443", "a.example", "203.0.113.7:443", true},
		{"names ignore case and the final dot", "A.example:443", "a.EXAMPLE.", "[2001:db8::1]:443", true},
		{"a name allows only its port", "a.example:443", "a.example", "203.0.113.7:80", false},
		{"a name does not allow another name", "a.example:443", "ba.example", "203.0.113.7:443", false},
		{"a wildcard allows subdomains", "*.a.example:443", "x.y.a.example", "203.0.113.7:443", true},
		{"a wildcard ends at a dot", "*.a.example:443", "xa.example", "203.0.113.7:443", false},
		{"a star allows every public address", "*:443", "b.example", "203.0.113.7:443", true},
		{"a name does not allow a private address", "a.example:443", "a.example", "10.1.2.3:443", false},
		{"a name does not allow loopback", "localhost:80", "localhost", "127.0.0.1:80", false},
		{"a name does not allow IPv6 loopback", "localhost:80", "localhost", "[::1]:80", false},
		{"a star does not allow link-local", "*:*", "a.example", "169.254.10.20:80", false},
		{"a star does not allow IPv6 link-local", "*:*", "a.example", "[fe80::1%eth0]:80", false},
		{"a star does not allow unique local", "*:*", "a.example", "[fd00::1]:80", false},
		{"a star does not allow carrier-grade NAT", "*:*", "a.example", "100.64.0.1:80", false},
		{"a mapped address counts as IPv4", "*:*", "a.example", "[::ffff:192.168.0.1]:80", false},
		{"a star does not allow NAT64", "*:*", "a.example", "[64:ff9b::a00:1]:80", false},
		{"a star does not allow 6to4", "*:*", "a.example", "[2002:a00:1::]:80", false},
		{"a network allows its private addresses", "a.example:443, 10.1.0.0/16:8080", "b.example", "10.1.2.3:8080", true},
		{"a network allows only its port", "10.1.0.0/16:8080", "10.1.2.3", "10.1.2.3:22", false},
		{"a network does not allow its neighbour", "10.1.0.0/16:*", "10.2.0.1", "10.2.0.1:80", false},
		{"an address is a network", "127.0.0.1:9000", "localhost", "127.0.0.1:9000", true},
		{"an IPv6 network", "[fd00::/64]:443", "a.example", "[fd00::5]:443", true},
		{"the whole internet has public addresses", "0.0.0.0/0:443", "a.example", "203.0.113.7:443", true},
		{"the whole internet has no private ones", "0.0.0.0/0:443,[::/0]:443", "a.example", "172.16.0.1:443", false},
		{"the unspecified address is never allowed", "0.0.0.0/8:*", "0.0.0.0", "0.0.0.0:80", false},
		{"multicast is never allowed", "224.0.0.0/4:*,*:*", "a.example", "224.0.0.1:80", false},
	} {
		list, err := ParseAllowList(c.list)
		if got := list.Allows(c.host, netip.MustParseAddrPort(c.to)); err != nil || got != c.want {
			t.Errorf("%s: got %v, %v, want %v", c.name, got, err, c.want)
		}
	}
}

func TestUnlistedNamesAreNotResolved(t *testing.T) {
	for _, c := range []struct {
		list, host string
		want       bool
	}{
		{"", "a.example", false},
		{"a.example:443", "a.example", true},
		{"a.example:443", "b.example", false},
		{"10.0.0.0/8:80", "a.example", false},
		{"10.0.0.0/8:443", "a.example", true},
		{"10.0.0.0/8:443", "192.168.0.1", false},
	} {
		list, err := ParseAllowList(c.list)
		if got := list.MayAllow(c.host, 443); err != nil || got != c.want {
			t.Errorf("%q, %s: got %v, %v, want %v", c.list, c.host, got, err, c.want)
		}
	}
}

func TestInvalidAllowListEntries(t *testing.T) {
	for _, entry := range []string{"a.example", ":443", "a.example:0", "a.example:65536", "https://a.example:443", "10.0.0.0/33:80", "a*b:80", "*.:80", "::1:80"} {
		if _, err := ParseAllowList(entry); err == nil {
			t.Errorf("%q was accepted", entry)
		}
	}
}
