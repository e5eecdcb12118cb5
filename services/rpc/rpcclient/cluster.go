package rpcclient

import (
	"context"
	"sync"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/idempotency"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
)

// Dialer provides connections to processes by node name. A Conn may be kept, because each call
// resolves the node's current address.
type Dialer interface {
	Conn(node string) Conn
	// Connected reports whether the process is connected and responsive.
	Connected(node string) bool
}

// Cluster is the Directory of a process in a cluster. It calls local services directly and reaches
// all others through a Dialer.
type Cluster struct {
	// LeaderTimeout bounds each search for the metadata group's leader. NewCluster sets it to
	// DefaultLeaderTimeout. It must not change after the first call.
	LeaderTimeout time.Duration

	node    string
	own     Directory
	hosts   map[catalog.Role]bool // the services of this process
	dialer  Dialer
	catalog *catalog.Follower
	watch   Watch

	members  *members
	gateways *gateways

	mu      sync.RWMutex // guards storage
	storage map[string]Storage
}

var _ Directory = (*Cluster)(nil)

// Watch is a function that follows the catalog on any membership process, as Membership.Watch does.
type Watch func(ctx context.Context, f func(*catalog.Snapshot) error) error

// NewCluster returns the Directory of the process named node. The process hosts the services in
// roles, which it finds in own. It reads the other nodes from f. If the process is not a member of
// the metadata group, or was removed, it gets the catalog from watch. A caller that uses Gateway
// must also run RenewSessions, because gateways end sessions whose lease is not renewed.
func NewCluster(node string, roles []catalog.Role, own Directory, d Dialer, f *catalog.Follower, watch Watch) *Cluster {
	c := &Cluster{
		node: node, own: own, hosts: map[catalog.Role]bool{}, dialer: d, catalog: f, watch: watch,
		storage: map[string]Storage{}, LeaderTimeout: DefaultLeaderTimeout,
	}
	for _, r := range roles {
		c.hosts[r] = true
	}
	c.members = &members{c: c}
	c.gateways = &gateways{c: c, sessions: map[SessionID]*binding{}, load: map[string]int{}, lanes: idempotency.New()}
	return c
}

// KeyedRequestsInFlight returns the number of in-flight gateway requests that have an idempotency
// key.
func (c *Cluster) KeyedRequestsInFlight() int64 { return c.gateways.lanes.Taken() }

// Membership returns a client that finds the metadata group's leader.
func (c *Cluster) Membership() Membership { return c.members }

// ConfirmQuorum returns nil once the metadata group's leader has confirmed with a majority
// of the voters that it is still the leader. It retries until ctx or the leader timeout ends.
// A member that follows a leader sends no request, because Raft's heartbeats show the same.
func (c *Cluster) ConfirmQuorum(ctx context.Context) error {
	if c.ownMemberHasQuorum(ctx) {
		return nil
	}
	_, err := c.members.Horizon(ctx)
	if err != nil && c.ownMemberHasQuorum(ctx) { // An election has ended meanwhile.
		return nil
	}
	return err
}

// ownMemberHasQuorum reports whether this process is a member of the metadata group that is
// its confirmed leader or follows one. A leader that loses its majority steps down, and a
// follower forgets a leader whose heartbeats stop.
func (c *Cluster) ownMemberHasQuorum(ctx context.Context) bool {
	if !c.hosts[catalog.RoleMembership] {
		return false
	}
	own, ok := c.own.Membership().(Horizon)
	if !ok {
		return false
	}
	// The caller's deadline may have passed in the search for a leader.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), memberFirstTimeout)
	defer cancel()
	leader := c.node
	if _, err := own.Horizon(ctx); err != nil {
		e, ok := dberr.As(err)
		if !ok || e.Code != dberr.NotLeader || e.Leader == "" || e.Leader == c.node {
			return false
		}
		leader = e.Leader
	}
	c.members.recordAnswer(leader)
	return true
}

// Connected reports whether a node is connected and responsive. A node without a connection may
// still be reachable, because calls dial on demand.
func (c *Cluster) Connected(node string) bool { return c.dialer.Connected(node) }

// Here returns this node's name if it hosts a storage service, and "" otherwise.
func (c *Cluster) Here() string {
	if c.hosts[catalog.RoleStorage] {
		return c.node
	}
	return ""
}

// Storage returns a client for the storage service on the given node.
func (c *Cluster) Storage(node string) Storage {
	if node == c.node && c.hosts[catalog.RoleStorage] {
		return c.own.Storage(node)
	}
	c.mu.RLock()
	s := c.storage[node]
	c.mu.RUnlock()
	if s != nil {
		return s
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if s = c.storage[node]; s == nil {
		s = NewStorage(c.dialer.Conn(node))
		c.storage[node] = s
	}
	return s
}

// Gateway returns a client that finds a gateway for each session.
func (c *Cluster) Gateway() Gateway {
	if c.hosts[catalog.RoleGateway] {
		return c.own.Gateway()
	}
	return c.gateways
}

// RenewSessions renews this frontend's session leases at the gateways until ctx ends.
func (c *Cluster) RenewSessions(ctx context.Context) error {
	c.gateways.renewLeases(ctx)
	return nil
}

// announceFor is the timeout of Announce.
const announceFor = time.Second

// Announce tells the connected gateways which shards this node leads. A gateway that misses the
// announcement finds the leader with its next request.
func (c *Cluster) Announce(ctx context.Context, l *wire.Leaderships) {
	ctx, cancel := context.WithTimeout(ctx, announceFor)
	defer cancel()
	var wg sync.WaitGroup
	for _, n := range c.catalog.Current().Nodes() {
		switch {
		case !n.Hosts(catalog.RoleGateway):
		case n.Name == c.node:
			if r, ok := c.own.Gateway().(Router); ok {
				r.Learn(l)
			}
		case c.dialer.Connected(n.Name):
			wg.Go(func() { _, _ = c.dialer.Conn(n.Name).Call(ctx, wire.GatewayLeaderships, l.Append(nil), nil) })
		}
	}
	wg.Wait()
}

// spreadFor is how long Spread waits for a process to receive the newest catalog.
const spreadFor = time.Second

// Spread waits until all gateways and frontends have the given catalog version, so that a client
// sees a schema change whichever of them it uses next. It skips processes that are unreachable or
// too slow.
func (c *Cluster) Spread(ctx context.Context, version uint64) {
	ctx, cancel := context.WithTimeout(ctx, spreadFor)
	defer cancel()
	var wg sync.WaitGroup
	for _, n := range c.catalog.Current().Nodes() {
		if (n.Hosts(catalog.RoleGateway) || n.Hosts(catalog.RoleFrontend)) && n.Name != c.node && c.dialer.Connected(n.Name) {
			wg.Go(func() { _, _ = c.dialer.Conn(n.Name).Call(ctx, wire.CatalogSeen, wire.AppendNumber(nil, version), nil) })
		}
	}
	wg.Wait()
}

// nodesWithRole returns the names of the serving nodes that host a role.
func (c *Cluster) nodesWithRole(r catalog.Role) []string {
	var names []string
	for _, n := range c.catalog.Current().Nodes() {
		if n.Hosts(r) && n.State == catalog.Serving {
			names = append(names, n.Name)
		}
	}
	return names
}

// wasNotStarted reports whether err proves that a call was not started, so that it can be sent to
// another process.
func wasNotStarted(err error) bool {
	switch dberr.CodeOf(err) {
	case dberr.CannotConnectNow, dberr.Draining, dberr.Busy, dberr.Overloaded:
		return true
	}
	return false
}
