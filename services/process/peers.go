package process

import (
	"nodedb.internal/services/rpc/pki"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
)

// Peers returns the processes that run the service of a role according to the catalog, including
// this one. It does not check whether they are alive.
func (e *Env) Peers(r catalog.Role) (all []rpcclient.Peer) {
	c := e.p.cluster
	if c == nil || e.p.id.Role.Hosts(pki.Role(r)) {
		all = append(all, rpcclient.Peer{Node: e.Node(), Conn: e.p.loop.Conn()})
	}
	if c == nil {
		return all
	}
	for _, n := range c.catalog.Current().Nodes() {
		if n.Hosts(r) && n.State != catalog.Left && n.Name != e.Node() {
			all = append(all, rpcclient.Peer{Node: n.Name, Epoch: n.Epoch, Conn: c.endpoint.Conn(n.Name)})
		}
	}
	return all
}
