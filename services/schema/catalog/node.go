package catalog

import (
	"net"

	"nodedb.internal/services/base/dberr"
)

// Role is what a process of the cluster does.
type Role string

const (
	RoleMembership Role = "membership"
	RoleStorage    Role = "storage"
	RoleGateway    Role = "gateway"
	RoleFrontend   Role = "frontend"
	// RoleAll is a process with all four services.
	RoleAll Role = "all"
)

// NodeState says how far a process takes part.
type NodeState string

const (
	Serving  NodeState = ""
	Draining NodeState = "draining" // it is stopping: no new work for it
	Left     NodeState = "left"     // it has left for good; a newer epoch may return
)

// Node is a process of the cluster, of any role. Every process is registered
// before it serves. Whether it is alive is not said here.
type Node struct {
	Name string `json:"name"`
	Role Role   `json:"role,omitempty"`
	// Control is the address of its gRPC control interface, Transport that of its
	// QUIC transport: host:port. Empty where it has none.
	Control   string `json:"control,omitempty"`
	Transport string `json:"transport,omitempty"`
	// Epoch counts the starts of the process: an older one is its dead self.
	Epoch uint64    `json:"epoch,omitempty"`
	State NodeState `json:"state,omitempty"`
	// Version is the NodeDB version that the process ran when it last joined.
	Version string `json:"version,omitempty"`
	// Decommissioning: an operator wants it empty. It gets no replicas, and those that
	// it has move to others, in whatever state it is.
	Decommissioning bool `json:"decommissioning,omitempty"`
	// Key names the process's public key. A name belongs to the key that had it
	// first: a process whose directory was wiped is another one. Empty: it has none.
	Key string `json:"key,omitempty"`
	// Number is from 1 to MaxNodeNumber for the frontends of a cluster, and another for each:
	// the PIDs of their sessions begin with it.
	Number int `json:"number,omitempty"`
}

// MaxNodeNumber is how many frontends a cluster may have.
const MaxNodeNumber = 2000

// MaxNodeName is how long a node's name may be, in bytes.
const MaxNodeName = 63

// Hosts reports whether the process runs the service of that role.
func (n *Node) Hosts(r Role) bool { return n.Role == r || n.Role == RoleAll }

// Check reports a node that must not be registered. A record of a version that
// knew names only passes.
func (n *Node) Check() error {
	if err := CheckNodeName(n.Name); err != nil {
		return err
	}
	switch n.Role {
	case "", RoleMembership, RoleStorage, RoleGateway, RoleFrontend, RoleAll:
	default:
		return dberr.New(dberr.InvalidParameterValue, "node %q: there is no role %q", n.Name, n.Role)
	}
	switch n.State {
	case Serving, Draining, Left:
	default:
		return dberr.New(dberr.InvalidParameterValue, "node %q: there is no state %q", n.Name, n.State)
	}
	if len(n.Key) > 128 {
		return dberr.New(dberr.InvalidParameterValue, "node %q: its key's name has %d bytes", n.Name, len(n.Key))
	}
	for _, addr := range []string{n.Control, n.Transport} {
		if addr == "" {
			continue
		}
		if host, port, err := net.SplitHostPort(addr); err != nil || host == "" || port == "" || len(addr) > 255 {
			return dberr.New(dberr.InvalidParameterValue, "node %q: %q is not host:port", n.Name, addr)
		}
	}
	return nil
}

// CheckNodeName reports a name that cannot be a node's: names are part of
// certificates and of host names, so they have letters, digits, '-', '_' and '.'.
func CheckNodeName(name string) error {
	ok := name != "" && len(name) <= MaxNodeName && name[0] != '.' && name[0] != '-'
	for _, r := range name {
		switch {
		case r >= 'a' && r <= 'z', r >= 'A' && r <= 'Z', r >= '0' && r <= '9', r == '-', r == '_', r == '.':
		default:
			ok = false
		}
	}
	if !ok {
		return dberr.New(dberr.InvalidParameterValue, "%q cannot be the name of a node", name).
			WithHint("A name has 1 to %d letters, digits, '-', '_' and '.', and begins with a letter, a digit or '_'.", MaxNodeName)
	}
	return nil
}
