package process

import (
	"context"
	"net"
	"slices"
	"time"

	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/base/product"
	"nodedb.internal/services/rpc/pki"
	"nodedb.internal/services/schema/catalog"
)

const (
	// lookupTimeout bounds the first lookup of a --join name. It doubles with each round up
	// to maxLookupTimeout, so that a slow name server delays startup but does not prevent it.
	lookupTimeout    = time.Second
	maxLookupTimeout = 4 * time.Second
	// lookupPause is the time between two rounds of lookups.
	lookupPause = 250 * time.Millisecond
)

// findHost tries to determine the host that this process advertises, and reports whether it
// has. The host does not change afterwards.
func (c *cluster) findHost(ctx context.Context, timeout time.Duration) bool {
	if c.host = c.cfg.ownHost(ctx, timeout); c.host == "" {
		return false
	}
	close(c.hostKnown)
	return true
}

// awaitHost retries findHost until it succeeds. A container's name resolves only while the
// container runs, so after a reboot no --join name may resolve for a while. The process must
// not guess an address meanwhile, because the catalog would keep the guess.
func (c *cluster) awaitHost(ctx context.Context) error {
	c.p.log.Warn("no --join address can be resolved and routed to yet; waiting for one, because --advertise is not set", "join", c.cfg.Join)
	for round := 0; !c.findHost(ctx, backoff.Delay(round, lookupTimeout, maxLookupTimeout)); round++ {
		if !backoff.Sleep(ctx, lookupPause) {
			return context.Cause(ctx)
		}
	}
	return nil
}

// advertisedHost returns the name or address under which others reach this process, or "" if
// it is not known yet.
func (c *cluster) advertisedHost() string {
	select {
	case <-c.hostKnown:
		return c.host
	default:
		return ""
	}
}

// ownHost derives the host to advertise from the settings. It returns "" if that takes the
// route to a Join address and there is none at the moment.
func (cfg *Cluster) ownHost(ctx context.Context, timeout time.Duration) string {
	if cfg.Advertise != "" {
		return cfg.Advertise
	}
	if host, _, err := net.SplitHostPort(cfg.Transport); err == nil && host != "" && !net.ParseIP(host).IsUnspecified() {
		return host
	}
	if len(cfg.Join) == 0 {
		return "127.0.0.1"
	}
	dial := cfg.dial
	if dial == nil {
		dial = (&net.Dialer{Timeout: timeout}).DialContext
	}
	for _, addr := range cfg.Join {
		// Dialing UDP sends nothing. It only makes the kernel choose the interface that it would use.
		if conn, err := dial(ctx, "udp", addr); err == nil {
			defer conn.Close()
			host, _, _ := net.SplitHostPort(conn.LocalAddr().String())
			return host
		}
	}
	return ""
}

// selfNode is the process as it is registered. Its addresses are empty while its host is unknown.
func (c *cluster) selfNode() catalog.Node {
	host := c.advertisedHost()
	n := catalog.Node{
		Name: c.p.id.Node, Role: catalog.Role(c.p.id.Role), Epoch: c.p.id.Epoch, Version: product.Version,
		Control: replaceHost(c.p.control.Addr(), host), Transport: c.cfg.AdvertiseTransport,
	}
	if creds := c.p.certs.keys.Credentials(); creds != nil {
		n.Key = pki.KeyID(creds.Leaf.PublicKey)
	}
	if n.Transport == "" {
		n.Transport = replaceHost(c.endpoint.Addr().String(), host)
	}
	return n
}

// replaceHost returns the port of addr at another host, or "" if either is missing.
func replaceHost(addr, host string) string {
	_, port, err := net.SplitHostPort(addr)
	if err != nil || host == "" {
		return ""
	}
	return net.JoinHostPort(host, port)
}

// resolveNode returns the address at which to dial a node's transport. If the node may be at
// several, successive dials try them in turn. A wrong address is harmless, because the
// transport checks the name in the peer's certificate.
func (c *cluster) resolveNode(node string) string {
	searching := c.p.id.Role.Hosts(pki.Membership) && (c.p.noQuorum.Load() || !c.p.seq.Ready())
	addrs := c.cfg.transportAddrs(node, c.catalog.Current().Node(node), searching)
	if len(addrs) == 1 {
		return addrs[0]
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	turn := c.dials[node]
	c.dials[node]++
	return addrs[turn%len(addrs)]
}

// transportAddrs returns the addresses at which a node may be, the most likely one first.
// The result has at least one element. known is the node's catalog record, if it has one.
//
// Members that have all moved cannot correct their catalog records before they have found
// each other. So the settings count as well as the catalog, and a member that is searching
// for its quorum also looks for the others at the Join hosts.
func (cfg *Cluster) transportAddrs(node string, known *catalog.Node, searching bool) []string {
	var addrs []string
	add := func(addr string) {
		if addr != "" && !slices.Contains(addrs, addr) {
			addrs = append(addrs, addr)
		}
	}
	if known != nil {
		add(known.Transport)
	}
	add(cfg.Hosts[node])
	if searching && known != nil && known.Hosts(catalog.RoleMembership) && hasIPHost(known.Transport) {
		for _, join := range cfg.Join {
			host, _, _ := net.SplitHostPort(join)
			add(replaceHost(known.Transport, host))
		}
	}
	if len(addrs) == 0 {
		// Before there is a catalog, a member is expected under its name, at this process's port.
		return []string{replaceHost(cfg.Transport, node)}
	}
	return addrs
}

// hasIPHost reports whether addr has an IP address as its host. Unlike a name, an IP address
// does not follow a process that moves.
func hasIPHost(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	return net.ParseIP(host) != nil
}
