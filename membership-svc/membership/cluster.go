package membership

import (
	"context"
	"crypto/x509"
	"slices"
	"time"

	"nodedb.internal/membership-svc/internal/api"
	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/cluster/liveness"
	"nodedb.internal/services/rpc/pki"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
)

var _ api.Cluster = (*Service)(nil)

// Admit authenticates a join request. See api.Cluster.
func (s *Service) Admit(peer *x509.Certificate, r rpcclient.JoinRequest) (catalog.Node, func() (*rpcclient.JoinReply, error), error) {
	if err := s.checkReady(); err != nil {
		return catalog.Node{}, nil, err
	}
	nothing := func() (*rpcclient.JoinReply, error) { return &rpcclient.JoinReply{}, nil }
	if s.admission == nil {
		return catalog.Node{}, nil, dberr.New(dberr.FeatureNotSupported, "other processes cannot join this one, because it runs without certificates").
			WithHint("See `nodedb certs init --help`.")
	}
	if peer != nil && r.Node.Key != "" {
		// Another member has admitted the process and is forwarding the request to the leader.
		id, err := pki.IdentityOf(peer)
		if err != nil || !id.Role.Hosts(pki.Membership) {
			return catalog.Node{}, nil, dberr.New(dberr.InvalidAuthorization, "only a membership process may register the key of another process")
		}
		return r.Node, nothing, nil
	}
	if peer != nil && r.Token != "" {
		if id, err := pki.IdentityOf(peer); err == nil && id.Role.Hosts(pki.Membership) {
			peer = nil // A member is forwarding a request that presented a token.
		}
	}
	grant, err := s.admission.Admit(pki.Application{
		Peer: peer, Token: r.Token, Role: pki.Role(r.Node.Role), Node: r.Node.Name, Request: r.Request,
	})
	if err != nil {
		return catalog.Node{}, nil, err
	}
	self := r.Node
	self.Key = grant.Key
	return self, func() (*rpcclient.JoinReply, error) {
		cert, err := grant.Sign()
		if err != nil {
			return nil, err
		}
		return &rpcclient.JoinReply{Cluster: grant.Identity.Cluster, Certificate: cert, CAs: grant.CAs()}, nil
	}, nil
}

// MayReceiveSecrets reports whether a peer may receive the catalog's secrets. See api.Cluster.
func (s *Service) MayReceiveSecrets(peer *x509.Certificate, superuser string) (bool, error) {
	id, err := pki.IdentityOf(peer)
	if err != nil || id.Role.KnowsSecrets() || superuser == "" {
		return id.Role.KnowsSecrets(), err
	}
	if err := s.checkReady(); err != nil {
		return false, err
	}
	if u := s.group.State().Catalog.Committed().User(superuser); id.Role != pki.Gateway || u == nil || !u.Superuser {
		return false, dberr.New(dberr.InsufficientPrivilege, "%v may not read secrets on behalf of %.64q", id, superuser)
	}
	s.log.Info("a gateway is reading the catalog's secrets", "node", id.Node, "user", superuser)
	return true, nil
}

// Status returns the cluster status as this member sees it.
func (s *Service) Status() rpcclient.ClusterStatus {
	startup := s.startup()
	st := rpcclient.ClusterStatus{Node: s.node, Phase: startup.Phase, Ready: startup.Ready && s.unavailable() == nil}
	if s.checkReady() != nil {
		return st
	}
	state, leader := s.group.State(), s.raft.Leader()
	st.CatalogVersion, st.Leader, st.Term, st.Applied = state.Catalog.Version, leader.Leader, leader.Term, s.raft.AppliedIndex()
	st.Members = s.Members()
	st.Nodes, st.Shards, st.SchemaChanges = uint32(len(state.Catalog.Nodes())), uint32(len(state.Catalog.Shards())), uint32(len(state.Jobs))
	if c := state.Cluster; c != nil {
		g := placementGoal(c)
		st.ClusterID, st.Replication, st.InitialStorageNodes = c.ID, uint32(g.Replication), uint32(g.StorageNodes)
	}
	return st
}

// Members returns the members of the metadata group, as seen by this member.
func (s *Service) Members() []rpcclient.MemberStatus {
	if s.checkReady() != nil {
		return nil
	}
	leader := s.raft.Leader().Leader
	var all []rpcclient.MemberStatus
	for _, m := range s.raft.Members() {
		all = append(all, rpcclient.MemberStatus{Node: m.Node, Voter: m.Voter, Leader: m.Node == leader})
	}
	return all
}

func (s *Service) isMember(node string) bool {
	return slices.ContainsFunc(s.Members(), func(m rpcclient.MemberStatus) bool { return m.Node == node })
}

// Nodes returns the processes and their liveness. It requires leadership.
func (s *Service) Nodes() ([]rpcclient.NodeStatus, error) {
	if err := s.checkLeader(); err != nil {
		return nil, err
	}
	all := []rpcclient.NodeStatus{}
	snap := s.group.State().Catalog
	replicas, leads := countReplicasAndLeaders(snap.Shards())
	for _, n := range snap.Nodes() {
		all = append(all, rpcclient.NodeStatus{
			Name: n.Name, Role: string(n.Role), Control: n.Control, Transport: n.Transport, Epoch: n.Epoch, Version: n.Version,
			State: string(n.State), Liveness: s.nodeLiveness(n.Name), Decommissioning: n.Decommissioning,
			Replicas: replicas[n.Name], Leads: leads[n.Name],
		})
	}
	return all, nil
}

// View returns the liveness of all processes as this process sees it.
func (s *Service) View(ctx context.Context) (*rpcclient.View, error) {
	if s.peers.Liveness == nil {
		return &rpcclient.View{Node: s.node}, nil
	}
	return s.peers.Liveness.View(ctx)
}

var livenessNames = map[liveness.State]rpcclient.Liveness{
	liveness.Alive: rpcclient.Alive, liveness.Suspect: rpcclient.Suspect, liveness.Dead: rpcclient.Dead,
	liveness.Left: rpcclient.Dead,
}

// neverSeenTimeout is how long it takes until a process that has never responded to this member is
// considered dead.
const neverSeenTimeout = 5 * time.Second

func (s *Service) nodeLiveness(node string) rpcclient.Liveness {
	switch {
	case node == s.node:
		return rpcclient.Alive
	case s.peers.Liveness == nil:
		return rpcclient.Unknown
	}
	state := s.peers.Liveness.State(node)
	if a := s.absent.Load(); state == liveness.Unknown && a != nil && a.unresponsiveLongerThan(node, neverSeenTimeout, time.Now()) {
		return rpcclient.Dead // It died before this member became the leader.
	}
	return livenessNames[state]
}

func (s *Service) checkLeader() error {
	if err := s.checkReady(); err != nil {
		return err
	}
	_, err := s.group.Leading()
	return err
}

// AddMember makes a membership process a voter of the metadata group.
func (s *Service) AddMember(ctx context.Context, node string) error {
	if err := s.checkLeader(); err != nil {
		return err
	}
	n := s.group.State().Catalog.Node(node)
	switch {
	case n == nil:
		return dberr.New(dberr.UndefinedObject, "there is no node %q", node).
			WithHint("Start it first: nodedb membership-svc --node %s --join ...", node)
	case !n.Hosts(catalog.RoleMembership):
		return dberr.New(dberr.ObjectNotInPrerequisiteState, "node %q is a %s process", node, n.Role)
	case n.State != catalog.Serving:
		return dberr.New(dberr.ObjectNotInPrerequisiteState, "node %q is %s", node, n.State)
	}
	if err := s.raft.AddLearner(ctx, node); err != nil {
		return err
	}
	return s.raft.Promote(ctx, node)
}

// RemoveMember removes a process from the metadata group.
func (s *Service) RemoveMember(ctx context.Context, node string) error {
	if err := s.checkLeader(); err != nil {
		return err
	}
	if !s.isMember(node) {
		return dberr.New(dberr.UndefinedObject, "%q is not a member of the metadata group", node)
	}
	if node == s.node && !s.raft.IsOnlyVoter() {
		if err := s.raft.Transfer(ctx, ""); err != nil {
			return err
		}
		return dberr.New(dberr.NotLeader, "%s has transferred leadership of the metadata group", node)
	}
	return s.raft.Remove(ctx, node)
}

// TransferLeader transfers leadership of the metadata group to a member. If to is empty, it chooses
// the most up-to-date one.
func (s *Service) TransferLeader(ctx context.Context, to string) error {
	if err := s.checkLeader(); err != nil {
		return err
	}
	return s.raft.Transfer(ctx, to)
}

// MarkDraining records in the catalog that a process has been asked to drain.
func (s *Service) MarkDraining(ctx context.Context, node string) (*catalog.Node, error) {
	if err := s.checkReady(); err != nil {
		return nil, err
	}
	st, err := s.group.Update(ctx, func(st *metagroup.State) ([]metagroup.Record, error) {
		n := st.Catalog.Node(node)
		switch {
		case n == nil:
			return nil, dberr.New(dberr.UndefinedObject, "there is no node %q", node)
		case n.State != catalog.Serving:
			return nil, nil
		}
		next := *n
		next.State = catalog.Draining
		return []metagroup.Record{catalog.Nodes.Put(&next)}, nil
	})
	if err != nil {
		return nil, err
	}
	return st.Catalog.Node(node), nil
}
