package pki

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// Role is what a process is for.
type Role string

// The roles. Admin is that of people and tools.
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

// Hosts reports whether a process of role r has the service of another role.
func (r Role) Hosts(service Role) bool { return r == service || r == All && service != Admin }

// KnowsSecrets tells who gets the catalog with verifiers and hashes of keys: who keeps them, who
// lets clients in, and admins, who may let any process join.
func (r Role) KnowsSecrets() bool { return r.Hosts(Membership) || r.Hosts(Frontend) || r == Admin }

// Validate refuses what is none of the roles.
func (r Role) Validate() error {
	if !slices.Contains(Roles(), r) {
		return fmt.Errorf("role %.40q is none of %v", string(r), Roles())
	}
	return nil
}

// Identity is who a process is.
type Identity struct {
	Cluster string
	Role    Role
	Node    string
}

// MaxName is the length of the longest name of a cluster or a node.
const MaxName = 63

// ValidateName refuses names that are not 1 to 63 characters of a-z, 0-9, '-',
// '_' and '.', or begin with one of the last three.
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

// validateCluster also refuses dots, which separate the parts of a token.
func validateCluster(name string) error {
	if strings.Contains(name, ".") {
		return fmt.Errorf("name %.70q: a cluster's has no dots", name)
	}
	return ValidateName(name)
}

// Validate refuses identities that no certificate may have.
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

// ParseIdentity reads what String returns, and nothing else.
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

// identityIn wants exactly one URI: with two, one reader could take the first for
// the identity and another the second.
func identityIn(uris []*url.URL) (Identity, error) {
	if len(uris) != 1 {
		return Identity{}, errNoIdentity
	}
	return ParseIdentity(uris[0].String())
}

// Expect says who the other end of a connection must be. Zero fields are not
// compared; the cluster always is, with one's own.
type Expect struct {
	Roles []Role
	Node  string
}

// Check refuses a peer that is not who was expected by own.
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
