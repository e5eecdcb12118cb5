package api

import (
	"context"
	"crypto/x509"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	membershipv1 "nodedb.internal/proto/gen/nodedb/membership/v1"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
)

// Cluster is the membership service. Methods that need the leader of the metadata group fail with
// NotLeader on other members.
type Cluster interface {
	// Watch sends the catalog's snapshot, then each later one.
	Watch(ctx context.Context, f func(*catalog.Snapshot) error) error
	// MayReceiveSecrets reports whether the holder of a certificate may receive the catalog's
	// secrets. A gateway may request them on behalf of a superuser.
	MayReceiveSecrets(peer *x509.Certificate, superuser string) (bool, error)
	// Admit authenticates a join request. peer is the connection's certificate, or nil if none was
	// presented. Admit returns the node to register and a function that builds the response after
	// the registration.
	Admit(peer *x509.Certificate, r rpcclient.JoinRequest) (self catalog.Node, answer func() (*rpcclient.JoinReply, error), err error)
	// Register records a process in the catalog. It requires leadership.
	Register(ctx context.Context, self catalog.Node) error
	// Status returns the cluster status as this member sees it.
	Status() rpcclient.ClusterStatus
	Members() []rpcclient.MemberStatus
	// Nodes returns the processes and their liveness. It requires leadership.
	Nodes() ([]rpcclient.NodeStatus, error)
	// View returns the liveness of all processes as this process sees it.
	View(ctx context.Context) (*rpcclient.View, error)
	Shards(ctx context.Context) []rpcclient.ShardStatus
	// AddMember, RemoveMember and TransferLeader change the metadata group and require leadership.
	// If the leader is asked to remove itself, it transfers leadership and then fails with
	// NotLeader.
	AddMember(ctx context.Context, node string) error
	RemoveMember(ctx context.Context, node string) error
	TransferLeader(ctx context.Context, to string) error
	TransferShard(ctx context.Context, shard uint32, to string) error
	// MarkDraining records that a process has been asked to drain. It requires leadership.
	MarkDraining(ctx context.Context, node string) (*catalog.Node, error)
	// Leave removes a stopped process from the node list. It requires leadership.
	Leave(ctx context.Context, node string) error
	// Decommission and MoveReplica change the placement of replicas, and SplitShard starts a split.
	// They require leadership.
	Decommission(ctx context.Context, node string, cancel bool) (*rpcclient.Decommissioning, error)
	MoveReplica(ctx context.Context, shard uint32, from, to string) error
	SplitShard(ctx context.Context, shard uint32, at uint16) (*catalog.Split, error)
	// Explain returns the cluster's problems. If there is a leader, only the leader can run it.
	Explain(ctx context.Context) ([]rpcclient.Finding, error)
	// CreateToken, Tokens and RevokeToken manage join tokens. They require leadership.
	CreateToken(ctx context.Context, r rpcclient.TokenRequest) (t *rpcclient.JoinToken, text string, err error)
	Tokens() ([]rpcclient.JoinToken, error)
	RevokeToken(ctx context.Context, id string) error
	// Control connects to the control interface of a process.
	Control(node string) (grpc.ClientConnInterface, error)
}

// Server serves a Cluster.
type Server struct {
	membershipv1.UnimplementedClusterServiceServer
	membershipv1.UnimplementedCatalogServiceServer

	cluster Cluster
	// certificate returns the connection's certificate, or nil if none was presented.
	certificate func(ctx context.Context) *x509.Certificate
}

// Register adds the services of c to a gRPC server. certificate returns the caller's verified
// certificate.
func Register(r grpc.ServiceRegistrar, c Cluster, certificate func(context.Context) *x509.Certificate) {
	s := &Server{cluster: c, certificate: certificate}
	membershipv1.RegisterClusterServiceServer(r, s)
	membershipv1.RegisterCatalogServiceServer(r, s)
}

// maxChunkBytes is the maximum number of bytes of an encoded catalog in one message.
const maxChunkBytes = 256 << 10

// errOnce ends a watch made on behalf of a superuser after one version, because the role may no
// longer be a superuser in the next version.
var errOnce = dberr.New(dberr.CannotConnectNow, "secrets are sent once")

// Watch streams the catalog: first a full snapshot, then only the changes.
func (s *Server) Watch(r *membershipv1.WatchRequest, stream grpc.ServerStreamingServer[membershipv1.WatchResponse]) error {
	secrets, err := s.cluster.MayReceiveSecrets(s.certificate(stream.Context()), r.SecretsFor)
	if err != nil {
		return err
	}
	to := catalog.Sender{Public: !secrets}
	return s.cluster.Watch(stream.Context(), func(snap *catalog.Snapshot) error {
		if snap.Version <= r.FromVersion {
			return nil
		}
		doc, err := to.Append(nil, snap)
		if err != nil {
			return err
		}
		for {
			n := min(len(doc), maxChunkBytes)
			m := &membershipv1.WatchResponse{Version: snap.Version, Piece: doc[:n], Last: n == len(doc)}
			if err := stream.Send(m); err != nil {
				return err
			}
			if doc = doc[n:]; m.Last && r.SecretsFor != "" {
				return errOnce
			} else if m.Last {
				return nil
			}
		}
	})
}

// Join registers a process, and signs its certificate.
func (s *Server) Join(ctx context.Context, r *membershipv1.JoinRequest) (*membershipv1.JoinResponse, error) {
	req := rpcclient.JoinRequest{
		Node: catalog.Node{
			Name: r.Node, Role: catalog.Role(r.Role), Epoch: r.Epoch, Control: r.Control, Transport: r.Transport, Key: r.Key, Version: r.Version,
		},
		Token: r.Token, Request: r.CertificateRequest,
	}
	if len(req.Request) == 0 {
		req.Request = nil
	}
	switch {
	case r.Left:
		req.Node.State = catalog.Left
	case r.Draining:
		req.Node.State = catalog.Draining
	}
	self, answer, err := s.cluster.Admit(s.certificate(ctx), req)
	if err != nil {
		// Only the leader knows for certain which tokens are valid.
		return forwardToLeader(ctx, s, err, func(ctx context.Context, c membershipv1.ClusterServiceClient) (*membershipv1.JoinResponse, error) {
			return c.Join(ctx, r)
		})
	}
	if err := s.cluster.Register(ctx, self); err != nil {
		// The leader trusts this member's decision to admit the process.
		_, err = forwardToLeader(ctx, s, err, func(ctx context.Context, c membershipv1.ClusterServiceClient) (*membershipv1.JoinResponse, error) {
			return c.Join(ctx, &membershipv1.JoinRequest{
				Node: self.Name, Role: string(self.Role), Epoch: self.Epoch, Control: self.Control, Transport: self.Transport, Version: self.Version,
				Key: self.Key, Draining: self.State == catalog.Draining, Left: self.State == catalog.Left,
			})
		})
		if err != nil {
			return nil, err
		}
	}
	reply, err := answer()
	if err != nil {
		return nil, err
	}
	return &membershipv1.JoinResponse{Cluster: reply.Cluster, Certificate: reply.Certificate, Authorities: reply.CAs}, nil
}

// forwardedKey is the metadata key that marks a call as forwarded to the leader. Such a call is not
// forwarded again.
const forwardedKey = "nodedb-handed-on"

// forwardToLeader forwards a call to the leader that err names. If err names no leader or the call was
// already forwarded, it returns err.
func forwardToLeader[T any](ctx context.Context, s *Server, err error, call func(context.Context, membershipv1.ClusterServiceClient) (T, error)) (none T, _ error) {
	e, ok := dberr.As(err)
	if !ok || e.Code != dberr.NotLeader || e.Leader == "" {
		return none, err
	}
	if md, _ := metadata.FromIncomingContext(ctx); len(md.Get(forwardedKey)) > 0 {
		return none, err
	}
	conn, dialErr := s.cluster.Control(e.Leader)
	if dialErr != nil {
		return none, dberr.New(dberr.CannotConnectNow, "cannot reach %s, the leader of the metadata group: %v", e.Leader, dialErr)
	}
	t, err := call(metadata.AppendToOutgoingContext(ctx, forwardedKey, "1"), membershipv1.NewClusterServiceClient(conn))
	if err != nil {
		return none, rpcclient.FromStatus(err)
	}
	return t, nil
}

// GetStatus returns how this member sees the cluster.
func (s *Server) GetStatus(context.Context, *membershipv1.GetStatusRequest) (*membershipv1.GetStatusResponse, error) {
	st := s.cluster.Status()
	return &membershipv1.GetStatusResponse{
		Node: st.Node, Phase: st.Phase, Ready: st.Ready, ClusterId: st.ClusterID, CatalogVersion: st.CatalogVersion,
		Leader: st.Leader, Term: st.Term, Applied: st.Applied, Members: membersToProto(st.Members), Nodes: st.Nodes, Shards: st.Shards,
		SchemaChanges: st.SchemaChanges, Replication: st.Replication, InitialStorageNodes: st.InitialStorageNodes,
	}, nil
}

// ListNodes returns the processes.
func (s *Server) ListNodes(ctx context.Context, r *membershipv1.ListNodesRequest) (*membershipv1.ListNodesResponse, error) {
	nodes, err := s.cluster.Nodes()
	if err != nil {
		return forwardToLeader(ctx, s, err, func(ctx context.Context, c membershipv1.ClusterServiceClient) (*membershipv1.ListNodesResponse, error) {
			return c.ListNodes(ctx, r)
		})
	}
	resp := &membershipv1.ListNodesResponse{}
	for _, n := range nodes {
		resp.Nodes = append(resp.Nodes, &membershipv1.Node{
			Name: n.Name, Role: n.Role, Control: n.Control, Transport: n.Transport, Epoch: n.Epoch, State: n.State, Version: n.Version,
			Liveness: n.Liveness.Wire(), Decommissioning: n.Decommissioning, Replicas: n.Replicas, Leads: n.Leads,
		})
	}
	return resp, nil
}

// GetLiveness returns the liveness of all processes as this process sees it.
func (s *Server) GetLiveness(ctx context.Context, _ *membershipv1.GetLivenessRequest) (*membershipv1.GetLivenessResponse, error) {
	v, err := s.cluster.View(ctx)
	if err != nil {
		return nil, err
	}
	return rpcclient.ViewToWire(v), nil
}

// ListShards returns the shard map.
func (s *Server) ListShards(ctx context.Context, _ *membershipv1.ListShardsRequest) (*membershipv1.ListShardsResponse, error) {
	resp := &membershipv1.ListShardsResponse{}
	for _, sh := range s.cluster.Shards(ctx) {
		resp.Shards = append(resp.Shards, &membershipv1.Shard{
			Id: sh.ID, First: sh.First, Last: sh.Last, Epoch: sh.Epoch, Replicas: sh.Replicas, Learner: sh.Learner,
			Leader: sh.Leader, Term: sh.Term, Leaving: sh.Leaving, SplitInto: sh.SplitInto, Lags: sh.Lags,
		})
	}
	return resp, nil
}

// ListMembers returns the members of the metadata group.
func (s *Server) ListMembers(context.Context, *membershipv1.ListMembersRequest) (*membershipv1.ListMembersResponse, error) {
	return &membershipv1.ListMembersResponse{Members: membersToProto(s.cluster.Members())}, nil
}

func membersToProto(all []rpcclient.MemberStatus) []*membershipv1.Member {
	var list []*membershipv1.Member
	for _, m := range all {
		list = append(list, &membershipv1.Member{Node: m.Node, Voter: m.Voter, Leader: m.Leader})
	}
	return list
}

// AddMember adds a voter to the metadata group.
func (s *Server) AddMember(ctx context.Context, r *membershipv1.AddMemberRequest) (*membershipv1.AddMemberResponse, error) {
	if err := s.cluster.AddMember(ctx, r.Node); err != nil {
		return forwardToLeader(ctx, s, err, func(ctx context.Context, c membershipv1.ClusterServiceClient) (*membershipv1.AddMemberResponse, error) {
			return c.AddMember(ctx, r)
		})
	}
	return &membershipv1.AddMemberResponse{Members: membersToProto(s.cluster.Members())}, nil
}

// electionPause is how long a call waits for a new leader before it retries.
const electionPause = 50 * time.Millisecond

// RemoveMember removes a member of the metadata group. If that member is the leader, its successor
// performs the removal.
func (s *Server) RemoveMember(ctx context.Context, r *membershipv1.RemoveMemberRequest) (*membershipv1.RemoveMemberResponse, error) {
	for {
		err := s.cluster.RemoveMember(ctx, r.Node)
		if err == nil {
			return &membershipv1.RemoveMemberResponse{Members: membersToProto(s.cluster.Members())}, nil
		}
		resp, err := forwardToLeader(ctx, s, err, func(ctx context.Context, c membershipv1.ClusterServiceClient) (*membershipv1.RemoveMemberResponse, error) {
			return c.RemoveMember(ctx, r)
		})
		if code := dberr.CodeOf(err); code != dberr.NoLeader && code != dberr.NotLeader || err == nil {
			return resp, err
		}
		if md, _ := metadata.FromIncomingContext(ctx); len(md.Get(forwardedKey)) > 0 {
			return nil, err
		}
		select { // an election is under way
		case <-time.After(electionPause):
		case <-ctx.Done():
			return nil, err
		}
	}
}

// TransferLeader transfers leadership of the metadata group or of a shard.
func (s *Server) TransferLeader(ctx context.Context, r *membershipv1.TransferLeaderRequest) (*membershipv1.TransferLeaderResponse, error) {
	if r.Shard != 0 {
		if err := s.cluster.TransferShard(ctx, r.Shard, r.To); err != nil {
			return nil, err
		}
		return &membershipv1.TransferLeaderResponse{}, nil
	}
	if err := s.cluster.TransferLeader(ctx, r.To); err != nil {
		return forwardToLeader(ctx, s, err, func(ctx context.Context, c membershipv1.ClusterServiceClient) (*membershipv1.TransferLeaderResponse, error) {
			return c.TransferLeader(ctx, r)
		})
	}
	return &membershipv1.TransferLeaderResponse{}, nil
}

// Drain marks a process as draining and asks it to shut down gracefully.
func (s *Server) Drain(ctx context.Context, r *membershipv1.DrainRequest) (*membershipv1.DrainResponse, error) {
	if _, err := s.cluster.MarkDraining(ctx, r.Node); err != nil {
		return forwardToLeader(ctx, s, err, func(ctx context.Context, c membershipv1.ClusterServiceClient) (*membershipv1.DrainResponse, error) {
			return c.Drain(ctx, r)
		})
	}
	conn, err := s.cluster.Control(r.Node)
	if err != nil {
		return nil, err
	}
	if err := rpcclient.DrainProcess(ctx, conn); err != nil {
		return nil, err
	}
	return &membershipv1.DrainResponse{}, nil
}

// Leave removes a stopped process from the node list.
func (s *Server) Leave(ctx context.Context, r *membershipv1.LeaveRequest) (*membershipv1.LeaveResponse, error) {
	if err := s.cluster.Leave(ctx, r.Node); err != nil {
		return forwardToLeader(ctx, s, err, func(ctx context.Context, c membershipv1.ClusterServiceClient) (*membershipv1.LeaveResponse, error) {
			return c.Leave(ctx, r)
		})
	}
	return &membershipv1.LeaveResponse{}, nil
}

// Decommission starts moving all replicas off a storage process and reports the progress.
func (s *Server) Decommission(ctx context.Context, r *membershipv1.DecommissionRequest) (*membershipv1.DecommissionResponse, error) {
	d, err := s.cluster.Decommission(ctx, r.Node, r.Cancel)
	if err != nil {
		return forwardToLeader(ctx, s, err, func(ctx context.Context, c membershipv1.ClusterServiceClient) (*membershipv1.DecommissionResponse, error) {
			return c.Decommission(ctx, r)
		})
	}
	return &membershipv1.DecommissionResponse{Replicas: d.Replicas, Leads: d.Leads, Moving: d.Moving, Done: d.Done}, nil
}

// MoveReplica begins to move a replica.
func (s *Server) MoveReplica(ctx context.Context, r *membershipv1.MoveReplicaRequest) (*membershipv1.MoveReplicaResponse, error) {
	if err := s.cluster.MoveReplica(ctx, r.Shard, r.From, r.To); err != nil {
		return forwardToLeader(ctx, s, err, func(ctx context.Context, c membershipv1.ClusterServiceClient) (*membershipv1.MoveReplicaResponse, error) {
			return c.MoveReplica(ctx, r)
		})
	}
	return &membershipv1.MoveReplicaResponse{}, nil
}

// SplitShard begins to split a shard.
func (s *Server) SplitShard(ctx context.Context, r *membershipv1.SplitShardRequest) (*membershipv1.SplitShardResponse, error) {
	if r.At >= catalog.VShards {
		return nil, dberr.New(dberr.InvalidParameterValue, "vshard %d does not exist: valid vshards are 0 to %d", r.At, catalog.VShards-1)
	}
	sp, err := s.cluster.SplitShard(ctx, r.Shard, uint16(r.At))
	if err != nil {
		return forwardToLeader(ctx, s, err, func(ctx context.Context, c membershipv1.ClusterServiceClient) (*membershipv1.SplitShardResponse, error) {
			return c.SplitShard(ctx, r)
		})
	}
	return &membershipv1.SplitShardResponse{Lower: sp.Lower, Upper: sp.Upper}, nil
}

// Explain lists the problems of the cluster.
func (s *Server) Explain(ctx context.Context, r *membershipv1.ExplainRequest) (*membershipv1.ExplainResponse, error) {
	found, err := s.cluster.Explain(ctx)
	if err != nil {
		return forwardToLeader(ctx, s, err, func(ctx context.Context, c membershipv1.ClusterServiceClient) (*membershipv1.ExplainResponse, error) {
			return c.Explain(ctx, r)
		})
	}
	return rpcclient.FindingsToWire(found), nil
}
