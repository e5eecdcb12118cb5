package process

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/credentials"

	"nodedb.internal/services/base/config"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/lifecycle"
	"nodedb.internal/services/base/telemetry"
	"nodedb.internal/services/cluster/liveness"
	"nodedb.internal/services/cluster/raftnet"
	"nodedb.internal/services/cluster/swim"
	"nodedb.internal/services/cluster/swim/detector"
	"nodedb.internal/services/rpc/pki"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/transport"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
)

// Cluster configures how a process finds the other processes of its cluster and authenticates to
// them.
type Cluster struct {
	// Join lists the control addresses of membership processes, as host:port.
	Join []string
	// Certs is the cluster's certificate directory; see pki.InitFiles. Membership processes need the
	// CA in it. Other processes need only the join token, until they have joined.
	Certs string
	// Token is the join token. If it is empty, the token in Certs is used.
	Token string
	// Transport is the UDP address for calls between processes.
	Transport string
	// Advertise is the host by which others reach this process; empty: the address
	// of the interface that leads to Join. Startup waits until a name in Join resolves.
	Advertise string
	// AdvertiseTransport is the host:port at which others reach the transport, if that differs from
	// Advertise with the listening port.
	AdvertiseTransport string
	// Hosts holds the transport addresses of nodes that are not in the catalog yet or may have
	// moved. For other unknown nodes, the node name is used as the host name.
	Hosts map[string]string
	// Names lists additional DNS names and IP addresses for the certificate.
	Names []string
	// Swim tunes the failure detector; its zero value is swim.DefaultConfig.
	Swim swim.Config

	// dial lets tests decide when there is a route to a Join address. It may be nil.
	dial func(ctx context.Context, network, addr string) (net.Conn, error)
}

// controlPorts holds each role's default gRPC port. The QUIC port is one higher, and the metrics
// port two higher.
var controlPorts = map[pki.Role]int{pki.Membership: 7400, pki.Storage: 7500, pki.Gateway: 7600, pki.Frontend: 7700}

// MemberSettings returns the defaults of a process of that role.
func MemberSettings(role pki.Role) Settings {
	port := controlPorts[role]
	s := DefaultSettings(string(role) + "-svc")
	s.Role, s.Node = role, ""
	s.Control = fmt.Sprintf(":%d", port)
	s.Metrics = fmt.Sprintf("127.0.0.1:%d", port+2)
	s.Cluster = &Cluster{Certs: "certs", Transport: fmt.Sprintf(":%d", port+1), Swim: swim.DefaultConfig()}
	return s
}

// registerSettings registers the settings.
func (c *Cluster) registerSettings(set *config.Set) {
	var join, hosts, names string
	set.String(&join, "join", "comma-separated control addresses of membership processes of the cluster to join")
	set.String(&hosts, "hosts", "comma-separated name=host:port pairs with the transport addresses of nodes that are not registered yet or have moved")
	set.String(&c.Certs, "certs", "directory with the cluster's certificates and join token")
	set.String(&c.Transport, "transport", "UDP listen address for traffic between processes")
	set.String(&c.Advertise, "advertise", "host name or IP address at which other processes reach this one (default: the local address on the route to --join)")
	set.String(&c.AdvertiseTransport, "advertise-transport", "host:port at which other processes reach --transport (default: --advertise with the port of --transport)")
	set.String(&names, "names", "comma-separated additional host names and IP addresses for this process's certificate")
	c.Swim.Configure(set)
	set.Check(func() (err error) {
		c.Join, c.Names = splitList(join), splitList(names)
		c.Token = os.Getenv("NODEDB_JOIN_TOKEN")
		c.Hosts, err = parseHosts(hosts)
		return err
	})
}

// splitList splits a setting at commas and spaces.
func splitList(s string) []string {
	return strings.FieldsFunc(s, func(r rune) bool { return r == ',' || r == ' ' })
}

func parseHosts(s string) (map[string]string, error) {
	m := map[string]string{}
	for _, h := range splitList(s) {
		name, addr, ok := strings.Cut(h, "=")
		if _, _, err := net.SplitHostPort(addr); !ok || err != nil {
			return nil, fmt.Errorf("hosts: %q: want name=host:port", h)
		}
		m[name] = addr
	}
	return m, nil
}

// cluster holds the state of a process that belongs to a cluster.
type cluster struct {
	p        *Process
	cfg      Cluster
	endpoint *transport.Endpoint
	network  *raftnet.Network
	catalog  *catalog.Follower
	dir      *rpcclient.Cluster
	members  *detector.Detector

	host      string // under which others reach this process; read it once hostKnown is closed
	hostKnown chan struct{}

	mu    sync.Mutex
	dials map[string]int // guarded by mu: by node, the dials that had several addresses to choose from
}

// openTransport opens the transport socket and sets up the components that use it. No peer can connect
// until the process has a certificate.
func (p *Process) openTransport(cfg Cluster) (err error) {
	c := &cluster{p: p, cfg: cfg, catalog: &p.catalog, dials: map[string]int{}, hostKnown: make(chan struct{})}
	c.findHost(context.Background(), lookupTimeout)
	var members atomic.Pointer[detector.Detector] // Datagrams that arrive before this is set are dropped.
	reset, err := p.certs.own.Secret("QUIC stateless reset")
	if err != nil {
		return fmt.Errorf("the process's key: %w", err)
	}
	c.endpoint, err = transport.Listen(transport.Config{
		Addr: cfg.Transport, Node: c.p.id.Node, Role: string(p.id.Role), Epoch: c.p.id.Epoch,
		Credentials: transport.Credentials{
			Server: func() *tls.Config {
				return p.certs.keys.Server(pki.ServerOptions{Expect: peers, Protocols: []string{transport.ALPN}})
			},
			Client:   func() *tls.Config { return p.certs.keys.Client(peers, transport.ALPN) },
			Identify: c.identifyPeer,
		},
		Resolve: c.resolveNode, ResetKey: reset, Logger: p.log,
		AlwaysHeartbeat: func(role string) bool { return exchangeHeartbeats(p.id.Role, pki.Role(role)) },
		Datagram: func(from transport.Peer, b []byte) {
			if d := members.Load(); d != nil {
				d.Datagram(from, b)
			}
		},
	})
	if err != nil {
		return fmt.Errorf("transport: %w", err)
	}
	if c.members, err = c.newDetector(); err != nil {
		return errors.Join(err, c.endpoint.Close(context.Background()))
	}
	members.Store(c.members)
	c.members.Register(p.registry)
	c.endpoint.Register(p.registry)
	c.network = raftnet.New(raftnet.Config{
		Node: c.p.id.Node, Peers: c.endpoint, Logger: p.log, Metrics: raftnet.NewMetrics(p.registry),
	})
	c.network.Queues(p.registry)
	var hosted []catalog.Role
	for _, r := range processes {
		if p.id.Role.Hosts(r) {
			hosted = append(hosted, catalog.Role(r))
		}
	}
	c.dir = rpcclient.NewCluster(c.p.id.Node, hosted, p.loop, c.endpoint, c.catalog, c.followCatalog)
	c.dir.LeaderTimeout = p.opts.LeaderTimeout
	telemetry.Queue(p.registry, "client_lanes", c.dir.KeyedRequestsInFlight, nil)
	c.endpoint.Handle(c.servePeer)
	p.cluster = c
	return nil
}

// newDetector creates the failure detector of this process.
func (c *cluster) newDetector() (*detector.Detector, error) {
	return detector.New(detector.Config{
		Swim: cmp.Or(c.cfg.Swim, swim.DefaultConfig()), Epoch: c.p.id.Epoch, Logger: c.p.log,
		Contact: wire.SwimContact{Member: c.p.id.Node, Role: string(c.p.id.Role), Addr: c.selfNode().Transport},
	}, c.endpoint)
}

// peers accepts the certificates of all process roles. Admin certificates are not valid on the
// transport.
var peers = pki.Expect{Roles: processes}

// identifyPeer returns the role and name of a connection's peer.
func (c *cluster) identifyPeer(s tls.ConnectionState) (role, node string, err error) {
	id, ok := pki.PeerOf(s)
	if !ok {
		return "", "", dberr.New(dberr.InvalidAuthorization, "the peer presented no certificate")
	}
	if err := c.p.checkNodeKey(id, s.PeerCertificates[0]); err != nil {
		return "", "", err
	}
	return string(id.Role), id.Node, nil
}

// checkNodeKey rejects a valid certificate whose key differs from the one registered for the node. A name
// belongs to the first key that used it. A process that has lost its data directory has also lost
// its Raft votes and its key, and must not return under its old name.
func (p *Process) checkNodeKey(id pki.Identity, cert *x509.Certificate) error {
	if p.cluster == nil {
		return nil // The catalog is not available yet.
	}
	n := p.cluster.catalog.Current().Node(id.Node)
	if n != nil && id.Role != pki.Admin && n.Key != "" && n.Key != pki.KeyID(cert.PublicKey) {
		return dberr.New(dberr.InvalidAuthorization, "%v presented a key that differs from its registered key: its data directory was lost, or the name is taken", id)
	}
	return nil
}

// registerTasks registers the cluster's startup and shutdown tasks.
func (c *cluster) registerTasks(env *Env) {
	if c.advertisedHost() == "" {
		env.Hold(lifecycle.WALRecovery, "resolve a --join address", c.awaitHost)
	}
	c.watchQuorum(env)
	env.followCatalog(lifecycle.InternalBind)
	env.Go(lifecycle.InternalBind, "peers", c.maintainPeers, StopIn(lifecycle.DrainingEventPlane))
	env.Go(lifecycle.InternalBind, "failure detector", c.runDetector, StopIn(lifecycle.DrainingEventPlane))
	env.Go(lifecycle.InternalBind, "silence", c.watchHeartbeats, StopIn(lifecycle.DrainingEventPlane))
	env.Go(lifecycle.InternalBind, "announcement", c.announceDraining, StopIn(lifecycle.DrainingControlPlane))
	if c.p.id.Role.Hosts(pki.Frontend) && !c.p.id.Role.Hosts(pki.Gateway) {
		env.Go(lifecycle.InternalBind, "open sessions", c.dir.RenewSessions, StopIn(lifecycle.DrainingEventPlane))
	}
	if !c.p.id.Role.Hosts(pki.Membership) { // The membership service registers its own process.
		env.Go(lifecycle.InternalBind, "registration", c.keepRegistered)
	}
	if c.p.id.Role == pki.Gateway || c.p.id.Role == pki.Frontend {
		c.awaitOthers(env)
	}
	env.Drain(lifecycle.DrainingControlPlane, "requests of other processes", c.endpoint.Drain)
	env.Drain(lifecycle.DrainingEventPlane, "leaving", c.leaveCluster)
	env.Drain(lifecycle.Closed, "transport", func(ctx context.Context) error {
		c.network.Close()
		return c.endpoint.Close(ctx)
	})
}

// recheck is how often startup polls liveness while it waits for other processes. Polling is needed
// because liveness changes do not change the catalog.
const recheck = 250 * time.Millisecond

// awaitOthers keeps a gateway or frontend from becoming ready until its clients could write a row.
// Each gate is named after what it waits for.
func (c *cluster) awaitOthers(env *Env) {
	await := func(what string, there func(*catalog.Snapshot) bool) {
		env.Hold(lifecycle.GatewayEnable, what, func(ctx context.Context) error {
			for snap := c.catalog.Current(); !there(snap); snap = c.catalog.Current() {
				wait, cancel := context.WithTimeout(ctx, recheck)
				c.catalog.Newer(wait, snap.Version) // The only possible error is the end of wait.
				cancel()
				if err := ctx.Err(); err != nil {
					return err
				}
			}
			return nil
		})
	}
	// Shards are created once enough storage processes have joined. Each shard then needs a quorum
	// of live replicas.
	await(rpcclient.AwaitsStorage, func(s *catalog.Snapshot) bool {
		return len(s.Shards()) > 0 && !slices.ContainsFunc(s.Shards(), func(sh catalog.Shard) bool { return !hasQuorum(sh.Replicas, c.members.State) })
	})
	if c.p.id.Role == pki.Frontend {
		await(rpcclient.AwaitsGateway, func(s *catalog.Snapshot) bool {
			return slices.ContainsFunc(s.Nodes(), func(n *catalog.Node) bool {
				return n.Hosts(catalog.RoleGateway) && c.members.State(n.Name) == liveness.Alive
			})
		})
	}
}

// hasQuorum reports whether a majority of the replicas are on live processes.
func hasQuorum(replicas []string, state func(string) liveness.State) bool {
	alive := 0
	for _, r := range replicas {
		if state(r) == liveness.Alive {
			alive++
		}
	}
	return alive > len(replicas)/2
}

// announceDraining notifies the cluster as soon as shutdown is requested, so that other processes can
// switch away while this one still serves.
func (c *cluster) announceDraining(ctx context.Context) error {
	select {
	case <-c.p.bus.Signal():
	case <-ctx.Done(): // This happens only after the signal.
	}
	_ = c.members.Drain(ctx, true) // The only possible error is the end of ctx.
	patient, cancel := context.WithCancel(lifecycle.Hard(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(leaveTimeout, cancel) })()
	if err := c.registerNode(patient, catalog.Draining); err != nil {
		c.p.log.Info("could not notify the cluster that this process is stopping", "error", err)
	}
	return nil
}

// leaveTimeout is how long a stopping process waits for the members to acknowledge that it is
// leaving.
const leaveTimeout = 300 * time.Millisecond

// leaveCluster registers that this process has left the cluster. The metadata leader decides whether that
// is permanent.
func (c *cluster) leaveCluster(ctx context.Context) error {
	if c.p.id.Role.Hosts(pki.Membership) || c.p.bus.Reason() != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	if err := c.registerNode(ctx, catalog.Left); err != nil {
		c.p.log.Info("could not notify the cluster that this process has stopped", "error", err)
	}
	return nil
}

// runDetector runs the failure detector. At shutdown it announces that this process is leaving, so that
// the others do not have to detect it.
func (c *cluster) runDetector(ctx context.Context) error {
	running, stop := context.WithCancel(lifecycle.Hard(ctx))
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- c.members.Run(running) }()
	<-ctx.Done()
	parting, cancel := context.WithTimeout(running, leaveTimeout)
	defer cancel()
	if err := c.members.Leave(parting); err != nil {
		c.p.log.Info("could not notify all processes that this one is leaving", "error", err)
	}
	stop()
	return <-ended
}

// keepRegistered registers the process again if it was removed from the catalog, which happens when it has
// been unresponsive for a long time.
func (c *cluster) keepRegistered(ctx context.Context) error {
	for version := uint64(0); ; {
		snap, err := c.catalog.Newer(ctx, version)
		if err != nil {
			return nil
		}
		version = snap.Version
		if snap.Node(c.p.id.Node) != nil || c.p.bus.Draining() {
			continue
		}
		c.p.log.Info("this process is not in the catalog; joining again")
		if err := c.registerNode(ctx, catalog.Serving); err != nil && ctx.Err() == nil {
			return err
		}
	}
}

// registerNode reports this process's state and addresses to the membership processes.
func (c *cluster) registerNode(ctx context.Context, state catalog.NodeState) error {
	j := c.p.certs.newJoiner(c.p)
	if len(j.Addrs) == 0 || j.Keys.Credentials() == nil || c.advertisedHost() == "" {
		return nil // This is the only member, or the process never joined.
	}
	self := c.selfNode()
	j.Control, j.Transport, j.State = self.Control, self.Transport, state
	return j.Join(ctx)
}

// memberAddrs returns the control addresses of other membership processes.
func (c *cluster) memberAddrs() []string {
	addrs := slices.Clone(c.cfg.Join)
	for _, n := range c.catalog.Current().Nodes() {
		if n.Name != c.p.id.Node && n.Hosts(catalog.RoleMembership) && n.State == catalog.Serving && n.Control != "" && !slices.Contains(addrs, n.Control) {
			addrs = append(addrs, n.Control)
		}
	}
	return addrs
}

// followCatalog tries the members in random order, and watches the catalog on the first one that sends it.
func (c *cluster) followCatalog(ctx context.Context, f func(*catalog.Snapshot) error) error {
	addrs := c.memberAddrs()
	rand.Shuffle(len(addrs), func(i, j int) { addrs[i], addrs[j] = addrs[j], addrs[i] })
	var err error = dberr.New(dberr.CannotConnectNow, "no membership process is known")
	for _, addr := range addrs {
		sent := false
		err = c.followOne(ctx, addr, func(s *catalog.Snapshot) error {
			sent = true
			return f(s)
		})
		if sent || ctx.Err() != nil {
			return err
		}
	}
	return err
}

func (c *cluster) followOne(ctx context.Context, addr string, f func(*catalog.Snapshot) error) error {
	conn, err := rpcclient.DialControl(addr, credentials.NewTLS(c.p.Keys().Client(pki.Expect{Roles: []pki.Role{pki.Membership}})))
	if err != nil {
		return err
	}
	defer conn.Close()
	return rpcclient.NewControl(conn).Watch(ctx, c.catalog.Current().Version, f)
}

// heartbeatPairs lists the pairs of roles that exchange heartbeats, and therefore notice within
// half a second that the other is unresponsive. These are the roles that share Raft groups or pass
// statements to each other. The failure detector covers all other pairs.
var heartbeatPairs = [][2]pki.Role{
	{pki.Membership, pki.Membership}, {pki.Storage, pki.Storage}, {pki.Gateway, pki.Storage}, {pki.Frontend, pki.Gateway},
}

// exchangeHeartbeats reports whether processes with the roles a and b exchange heartbeats.
func exchangeHeartbeats(a, b pki.Role) bool {
	return slices.ContainsFunc(heartbeatPairs, func(p [2]pki.Role) bool {
		return a.Hosts(p[0]) && b.Hosts(p[1]) || a.Hosts(p[1]) && b.Hosts(p[0])
	})
}

// keepAlive lists the roles to which each role keeps connections open, so that requests do not have
// to dial.
var keepAlive = map[pki.Role][]catalog.Role{
	pki.Membership: {catalog.RoleMembership},
	pki.Storage:    {catalog.RoleStorage, catalog.RoleMembership},
	pki.Gateway:    {catalog.RoleStorage, catalog.RoleMembership},
	pki.Frontend:   {catalog.RoleGateway, catalog.RoleMembership},
}

// keepsConnectionTo reports whether this process keeps a connection open to n.
func (c *cluster) keepsConnectionTo(n *catalog.Node) bool {
	for own, others := range keepAlive {
		if c.p.id.Role.Hosts(own) && slices.ContainsFunc(others, n.Hosts) {
			return true
		}
	}
	return false
}

// maintainPeers follows the catalog to maintain the open connections and the failure detector's member list.
func (c *cluster) maintainPeers(ctx context.Context) error {
	for version := uint64(0); ; {
		var roster, names []string
		snap := c.catalog.Current()
		for _, n := range snap.Nodes() {
			if n.State == catalog.Left || n.Transport == "" {
				continue
			}
			roster = append(roster, n.Name)
			if c.keepsConnectionTo(n) {
				names = append(names, n.Name)
			}
		}
		c.endpoint.KeepConnected(names)
		if err := c.members.Roster(ctx, roster); err != nil {
			return nil
		}
		version = snap.Version
		if _, err := c.catalog.Newer(ctx, version); err != nil {
			return nil
		}
	}
}

// heartbeatTimeout is how long a peer may be unresponsive before the Raft network is notified.
const heartbeatTimeout = 500 * time.Millisecond

// watchHeartbeats notifies the Raft network when peers stop or resume sending heartbeats.
func (c *cluster) watchHeartbeats(ctx context.Context) error {
	pulses := c.endpoint.WatchPeers(heartbeatTimeout)
	defer pulses.Close()
	for {
		p, err := pulses.Next(ctx)
		if err != nil {
			return nil
		}
		c.network.Observe(raftnet.PeerEvent{Node: p.Node, Unresponsive: p.Unresponsive > 0, Since: time.Now().Add(-p.Unresponsive)})
	}
}

// awaitCatalogVersion waits until this process has the catalog version that a member requests.
func (c *cluster) awaitCatalogVersion(ctx context.Context, body []byte) error {
	version, err := wire.DecodeNumber(body)
	if err != nil {
		return err
	}
	_, err = c.catalog.AtLeast(ctx, version)
	return err
}

// servePeer handles a request from another process, if its role is allowed to make it.
func (c *cluster) servePeer(ctx context.Context, peer transport.Peer, m wire.Method, body []byte, part func([]byte) error) ([]byte, error) {
	if !c.mayCall(pki.Role(peer.Role), m) {
		return nil, dberr.New(dberr.InsufficientPrivilege, "a %s process may not call method %d of a %s process", peer.Role, m, c.p.id.Role)
	}
	switch {
	case c.network.Handles(m):
		handle := c.network.HandleShards
		if pki.Role(peer.Role).Hosts(pki.Membership) {
			handle = c.network.Handle
		}
		return handle(ctx, peer.Node, m, body, part)
	case m == wire.SwimSend:
		return c.members.Serve(ctx, peer, body)
	case m == wire.CatalogSeen:
		return nil, c.awaitCatalogVersion(ctx, body)
	case m == wire.MembershipChange:
		if err := requireClient(body); err != nil {
			return nil, err
		}
	case m == wire.MembershipWatch && !pki.Role(peer.Role).KnowsSecrets():
		ctx = rpcclient.Public(ctx)
	case m == wire.ProcessCheck:
		return rpcclient.RespondJSON(body, part, func(struct{}) ([]rpcclient.Repair, error) { return c.p.checker.onDemand(ctx), nil })
	case m.OfSession():
		ctx = rpcclient.Remote(ctx)
	case m.Executes() && !pki.Role(peer.Role).Hosts(pki.Membership):
		ctx = rpcclient.WithoutJobs(ctx)
	}
	return c.p.loop.Server().Serve(ctx, m, body, part)
}
