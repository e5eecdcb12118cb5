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

// NodeState says whether a process is serving, draining or has left the cluster.
type NodeState string

const (
	Serving  NodeState = ""
	Draining NodeState = "draining" // stopping, and gets no new work
	Left     NodeState = "left"     // has left; may rejoin with a newer epoch
)

// Node is a process of the cluster, of any role. Every process is registered before it serves
// requests. The record does not say whether the process is alive.
type Node struct {
	Name string `json:"name"`
	Role Role   `json:"role,omitempty"`
	// Control is the host:port of the process's gRPC control interface, and Transport is the host:port
	// of its QUIC transport. Each is empty if the process does not have that interface.
	Control   string `json:"control,omitempty"`
	Transport string `json:"transport,omitempty"`
	// Epoch counts the starts of the process. A lower epoch belongs to an earlier run.
	Epoch uint64    `json:"epoch,omitempty"`
	State NodeState `json:"state,omitempty"`
	// Version is the NodeDB version that the process ran when it last joined.
	Version string `json:"version,omitempty"`
	// Decommissioning is true if an operator has asked to empty the node. It then receives no
	// replicas, and its replicas move to other nodes, regardless of its State.
	Decommissioning bool `json:"decommissioning,omitempty"`
	// Key identifies the process's public key, and is empty if it has none. A node name belongs to
	// the first key that used it, so a process whose data directory was wiped counts as a different
	// node.
	Key string `json:"key,omitempty"`
	// Number is a unique number from 1 to MaxNodeNumber for each frontend of a cluster. It is the
	// prefix of the PIDs of the frontend's sessions.
	Number int `json:"number,omitempty"`
}

// MaxNodeNumber is the maximum number of frontends in a cluster.
const MaxNodeNumber = 2000

// MaxNodeName is how long a node's name may be, in bytes.
const MaxNodeName = 63

// Hosts reports whether the process runs the service of that role.
func (n *Node) Hosts(r Role) bool { return n.Role == r || n.Role == RoleAll }

// Check returns an error if the node record is invalid. It accepts a record from an early release
// that has only a name.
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
		return dberr.New(dberr.InvalidParameterValue, "node %q: its key ID is too long (%d bytes)", n.Name, len(n.Key))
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

// CheckNodeName validates a node name. Names appear in certificates and host names, so they may
// contain only letters, digits, '-', '_' and '.'.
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
