package membership

import (
	"context"
	"slices"
	"sync"
	"time"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/cluster/liveness"
	"nodedb.internal/services/schema/catalog"
)

// leavesOnStop reports whether a graceful stop removes a process from the cluster. That is true for
// gateways and frontends, which are stateless, and for a storage process that has been
// decommissioned.
func leavesOnStop(shards []catalog.Shard, n *catalog.Node) bool {
	switch n.Role {
	case catalog.RoleGateway, catalog.RoleFrontend:
		return true
	case catalog.RoleStorage:
		return n.Decommissioning && !hostsAnyShard(shards, n.Name)
	}
	return false
}

// hostsAnyShard reports whether a node has a replica or a learner of any shard.
func hostsAnyShard(shards []catalog.Shard, node string) bool {
	return slices.ContainsFunc(shards, func(sh catalog.Shard) bool { return sh.On(node) || sh.Learner == node })
}

// Leave removes a permanently stopped process from the node list.
func (s *Service) Leave(ctx context.Context, node string) error {
	if err := s.checkLeader(); err != nil {
		return err
	}
	_, err := s.group.Update(ctx, func(st *metagroup.State) ([]metagroup.Record, error) {
		n := st.Catalog.Node(node)
		switch {
		case n == nil:
			return nil, dberr.New(dberr.UndefinedObject, "there is no node %q", node)
		case s.isMember(node):
			return nil, dberr.New(dberr.ObjectInUse, "%q is a member of the metadata group", node).
				WithHint("Remove it from the group first: nodedb cluster member remove %s", node)
		case hostsAnyShard(st.Catalog.Shards(), node):
			return nil, dberr.New(dberr.ObjectInUse, "%q has replicas of shards", node).
				WithHint("Move them first: nodedb cluster decommission %s", node)
		case n.State != catalog.Left && !s.isUnresponsive(node):
			return nil, dberr.New(dberr.ObjectInUse, "%q is still running", node).
				WithHint("Stop it first: nodedb cluster drain %s", node)
		}
		return []metagroup.Record{catalog.Nodes.Drop(node)}, nil
	})
	return err
}

// isUnresponsive reports whether a process is unresponsive. It returns false if this process has no failure
// detector.
func (s *Service) isUnresponsive(node string) bool {
	if node == s.node || s.peers.Liveness == nil {
		return false
	}
	switch s.peers.Liveness.State(node) {
	case liveness.Alive, liveness.Suspect:
		return false
	}
	return true
}

// nodeTimers tracks since when processes have been unresponsive or draining. It belongs to one leader
// term, so a new leader starts its own observation.
type nodeTimers struct {
	mu               sync.Mutex // guards the fields below
	silent, draining map[string]time.Time
	records          map[string]catalog.Node // node records at the last observation
}

func newNodeTimers() *nodeTimers {
	return &nodeTimers{silent: map[string]time.Time{}, draining: map[string]time.Time{}, records: map[string]catalog.Node{}}
}

// observe records which processes are unresponsive or draining now.
func (a *nodeTimers) observe(nodes []*catalog.Node, silent func(string) bool, now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	is := map[string]*catalog.Node{}
	for _, n := range nodes {
		is[n.Name] = n
		if *n != a.records[n.Name] {
			delete(a.silent, n.Name) // A changed record shows that the process was alive.
		}
	}
	clear(a.records)
	for name, n := range is {
		a.records[name] = *n
	}
	trackSince(a.silent, is, now, func(n *catalog.Node) bool { return silent(n.Name) })
	trackSince(a.draining, is, now, func(n *catalog.Node) bool { return n.State == catalog.Draining })
}

// trackSince updates since so that it holds exactly the nodes that satisfy is, each with the time when it
// first did.
func trackSince(since map[string]time.Time, nodes map[string]*catalog.Node, now time.Time, is func(*catalog.Node) bool) {
	for name, n := range nodes {
		if _, ok := since[name]; !is(n) {
			delete(since, name)
		} else if !ok {
			since[name] = now
		}
	}
	for name := range since {
		if nodes[name] == nil {
			delete(since, name)
		}
	}
}

// elapsedTimes returns how long a process has been unresponsive and how long it has been draining. Each is
// 0 if it is not.
func (a *nodeTimers) elapsedTimes(node string, now time.Time) (silent, draining time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if t, ok := a.silent[node]; ok {
		silent = max(now.Sub(t), 1)
	}
	if t, ok := a.draining[node]; ok {
		draining = max(now.Sub(t), 1)
	}
	return silent, draining
}

// unresponsiveLongerThan reports whether a process has been unresponsive for longer than d. It returns false if d
// is 0.
func (a *nodeTimers) unresponsiveLongerThan(node string, d time.Duration, now time.Time) bool {
	silent, _ := a.elapsedTimes(node, now)
	return d > 0 && silent > d
}

// removeStaleNodes removes from the node list the eligible processes that have been unresponsive for longer
// than ForgetAfter. A process that does come back registers again.
func (s *Service) removeStaleNodes(ctx context.Context, state *metagroup.State, a *nodeTimers, now time.Time) error {
	var gone []catalog.Node
	for _, n := range state.Catalog.Nodes() {
		if a.unresponsiveLongerThan(n.Name, s.cfg.ForgetAfter, now) && (n.State == catalog.Left || leavesOnStop(state.Catalog.Shards(), n)) {
			gone = append(gone, *n)
		}
	}
	if len(gone) == 0 {
		return nil
	}
	_, err := s.group.Update(ctx, func(st *metagroup.State) (records []metagroup.Record, _ error) {
		for _, g := range gone {
			if n := st.Catalog.Node(g.Name); n != nil && *n == g && !hostsAnyShard(st.Catalog.Shards(), g.Name) {
				records = append(records, catalog.Nodes.Drop(g.Name))
			}
		}
		return records, nil
	})
	if err == nil {
		for _, g := range gone {
			s.log.Info("removed an unresponsive process from the node list", "node", g.Name, "role", string(g.Role))
		}
	}
	return err
}
