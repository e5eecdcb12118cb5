package pki

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// Role is the function of a process in the cluster.
type Role string

// These are the roles. Admin is for people and tools.
const (
	Membership Role = "membership"
	Storage    Role = "storage"
	Gateway    Role = "gateway"
	Frontend   Role = "frontend"
	// All is a process with all four services.
	All   Role = "all"
	Admin Role = "admin"
)

// Roles returns all roles.
func Roles() []Role { return []Role{Membership, Storage, Gateway, Frontend, All, Admin} }

// Hosts reports whether a process with role r runs the given service.
func (r Role) Hosts(service Role) bool { return r == service || r == All && service != Admin }

// KnowsSecrets reports whether the role receives the catalog with password verifiers and key
// hashes. Membership stores them, frontends authenticate clients with them, and an admin can let
// any process join anyway.
func (r Role) KnowsSecrets() bool { return r.Hosts(Membership) || r.Hosts(Frontend) || r == Admin }

// Validate rejects an unknown role.
func (r Role) Validate() error {
	if !slices.Contains(Roles(), r) {
		return fmt.Errorf("role %.40q is not one of %v", string(r), Roles())
	}
	return nil
}

// Identity identifies a process.
type Identity struct {
	Cluster string
	Role    Role
	Node    string
}

// MaxName is the maximum length of a cluster or node name.
const MaxName = 63

// ValidateName checks that a name consists of 1 to 63 characters from a-z, 0-9, '-', '_' and '.',
// and that it begins with a letter or digit.
func ValidateName(name string) error {
	if name == "" || len(name) > MaxName {
		return fmt.Errorf("a name has 1 to %d characters, %.70q has %d", MaxName, name, len(name))
	}
	for i, c := range []byte(name) {
		switch {
		case c >= 'a' && c <= 'z', c >= '0' && c <= '9':
		case i > 0 && (c == '-' || c == '_' || c == '.'):
		default:
			return fmt.Errorf("name %q: want a-z, 0-9, and after the first character '-', '_' and '.'", name)
		}
	}
	return nil
}

// validateCluster is like ValidateName but also rejects dots, because they separate the parts of a
// join token.
func validateCluster(name string) error {
	if strings.Contains(name, ".") {
		return fmt.Errorf("name %.70q: a cluster name must not contain dots", name)
	}
	return ValidateName(name)
}

// Validate returns an error if the identity is not allowed in a certificate.
func (i Identity) Validate() error {
	if err := validateCluster(i.Cluster); err != nil {
		return fmt.Errorf("cluster: %w", err)
	}
	if err := i.Role.Validate(); err != nil {
		return err
	}
	if err := ValidateName(i.Node); err != nil {
		return fmt.Errorf("node: %w", err)
	}
	return nil
}

const scheme = "nodedb"

// String returns the identity's URI.
func (i Identity) String() string {
	return scheme + "://" + i.Cluster + "/" + string(i.Role) + "/" + i.Node
}

// ParseIdentity decodes the output of String, and nothing else.
func ParseIdentity(s string) (Identity, error) {
	rest, ok := strings.CutPrefix(s, scheme+"://")
	parts := strings.Split(rest, "/")
	if !ok || len(parts) != 3 {
		return Identity{}, fmt.Errorf("identity %.200q: want %s://cluster/role/node", s, scheme)
	}
	i := Identity{Cluster: parts[0], Role: Role(parts[1]), Node: parts[2]}
	if err := i.Validate(); err != nil {
		return Identity{}, fmt.Errorf("identity %.200q: %w", s, err)
	}
	return i, nil
}

var errNoIdentity = errors.New("the certificate names no process of a cluster")

// IdentityOf returns the identity that a certificate names. It does not verify
// the certificate.
func IdentityOf(cert *x509.Certificate) (Identity, error) { return identityIn(cert.URIs) }

// identityIn requires exactly one URI. With two, different readers could disagree about the
// identity.
func identityIn(uris []*url.URL) (Identity, error) {
	if len(uris) != 1 {
		return Identity{}, errNoIdentity
	}
	return ParseIdentity(uris[0].String())
}

// Expect describes the required identity of a peer. Zero fields match anything. The peer must
// always belong to the same cluster.
type Expect struct {
	Roles []Role
	Node  string
}

// Check returns an error if peer does not match e or is in a different cluster than own.
func (e Expect) Check(own, peer Identity) error {
	switch {
	case peer.Cluster != own.Cluster:
		return fmt.Errorf("the other side is %v, of another cluster than %v", peer, own)
	case len(e.Roles) > 0 && !slices.ContainsFunc(e.Roles, peer.Role.Hosts):
		return fmt.Errorf("the other side is %v, want role %v", peer, e.Roles)
	case e.Node != "" && peer.Node != e.Node:
		return fmt.Errorf("the other side is %v, want node %s", peer, e.Node)
	}
	return nil
}
