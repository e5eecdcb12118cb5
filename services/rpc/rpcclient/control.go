package rpcclient

import (
	"context"
	"errors"
	"io"
	"time"

	"google.golang.org/grpc"
	grpcbackoff "google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"

	lifecyclev1 "nodedb.internal/proto/gen/nodedb/lifecycle/v1"
	membershipv1 "nodedb.internal/proto/gen/nodedb/membership/v1"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// maxSnapshot bounds the catalog that a watch takes over.
const maxSnapshot = 1 << 30

// maxControlMessage bounds an answer of a control interface.
const maxControlMessage = 16 << 20

// DialControl returns a connection to the control interface at addr, host:port.
// It connects when it is used, and again after it was lost; a call fails at once
// where nobody answers. A process that is paused or cut off is given up after
// some seconds of silence.
func DialControl(addr string, creds credentials.TransportCredentials) (*grpc.ClientConn, error) {
	conn, err := grpc.NewClient("passthrough:///"+addr,
		grpc.WithTransportCredentials(creds),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxControlMessage)),
		// gRPC's own backoff grows to two minutes, during which calls would fail although the
		// process is back.
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           grpcbackoff.Config{BaseDelay: time.Second, Multiplier: 1.6, Jitter: 0.2, MaxDelay: 2 * time.Second},
			MinConnectTimeout: 20 * time.Second,
		}),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 3 * time.Second}),
	)
	if err != nil {
		return nil, dberr.Wrap(err, dberr.InvalidParameterValue, "%q cannot be an address", addr)
	}
	return conn, nil
}

// Control is the control interface of a membership process. Errors are those that
// the process answered with. It is safe for concurrent use.
type Control struct {
	cluster  membershipv1.ClusterServiceClient
	catalog  membershipv1.CatalogServiceClient
	recovery membershipv1.RecoveryServiceClient
}

// NewControl returns the membership process at the other end of conn.
func NewControl(conn grpc.ClientConnInterface) *Control {
	return &Control{
		cluster: membershipv1.NewClusterServiceClient(conn), catalog: membershipv1.NewCatalogServiceClient(conn),
		recovery: membershipv1.NewRecoveryServiceClient(conn),
	}
}

// Watch sends the catalog's snapshot to f, then each later one; versions up to
// from are left out. It returns when ctx ends, f fails, or the connection does.
func (c *Control) Watch(ctx context.Context, from uint64, f func(*catalog.Snapshot) error) error {
	return c.watch(ctx, &membershipv1.WatchRequest{FromVersion: from}, f)
}

func (c *Control) watch(ctx context.Context, r *membershipv1.WatchRequest, f func(*catalog.Snapshot) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := c.catalog.Watch(ctx, r)
	if err != nil {
		return FromStatus(err)
	}
	var doc []byte
	var sent catalog.Receiver
	for {
		m, err := stream.Recv()
		switch {
		case errors.Is(err, io.EOF):
			return dberr.New(dberr.CannotConnectNow, "the membership process ended the watch")
		case err != nil:
			return FromStatus(err)
		case len(doc)+len(m.Piece) > maxSnapshot:
			return dberr.New(dberr.ProgramLimitExceeded, "catalog snapshot of more than %d bytes", maxSnapshot)
		}
		doc = append(doc, m.Piece...)
		if !m.Last {
			continue
		}
		s, err := sent.Decode(doc)
		if err != nil {
			return err
		}
		doc = doc[:0]
		if err := f(s); err != nil {
			return err
		}
	}
}

// JoinRequest is what a process says of itself when it joins.
type JoinRequest struct {
	Node catalog.Node
	// Token of a process without a certificate.
	Token string
	// Request asks for a certificate, see pki.NewRequest; nil does not.
	Request []byte
}

// JoinReply is what the process gets.
type JoinReply struct {
	Cluster string
	// Certificate is the one that was asked for, Authorities whom to trust: DER.
	Certificate []byte
	Authorities [][]byte
}

// Join enters a process into the list of processes, or brings its entry up to
// date.
func (c *Control) Join(ctx context.Context, r JoinRequest) (*JoinReply, error) {
	reply, err := c.cluster.Join(ctx, &membershipv1.JoinRequest{
		Token: r.Token, Role: string(r.Node.Role), Node: r.Node.Name, Epoch: r.Node.Epoch, CertificateRequest: r.Request,
		Control: r.Node.Control, Transport: r.Node.Transport, Key: r.Node.Key, Version: r.Node.Version,
		Draining: r.Node.State == catalog.Draining, Left: r.Node.State == catalog.Left,
	})
	if err != nil {
		return nil, FromStatus(err)
	}
	return &JoinReply{Cluster: reply.Cluster, Certificate: reply.Certificate, Authorities: reply.Authorities}, nil
}

// Liveness is how a process seems to be.
type Liveness string

const (
	Unknown Liveness = ""
	Alive   Liveness = "alive"
	Suspect Liveness = "suspect"
	Dead    Liveness = "dead"
	Left    Liveness = "left" // it said that it goes
)

// NodeStatus is a process and whether it is alive.
type NodeStatus struct {
	Name      string   `json:"name"`
	Role      string   `json:"role"`
	Control   string   `json:"control"`
	Transport string   `json:"transport"`
	Epoch     uint64   `json:"epoch"`
	State     string   `json:"state"`
	Liveness  Liveness `json:"liveness"`
	Version   string   `json:"version"`
	// Decommissioning: its replicas are moved to others.
	Decommissioning bool `json:"decommissioning"`
	// Replicas that it has or gets, and how many of their shards it is to lead.
	Replicas uint32 `json:"replicas"`
	Leads    uint32 `json:"leads"`
}

// Decommissioning is how far the emptying of a storage process has come.
type Decommissioning struct {
	// Replicas and leads that it still has.
	Replicas uint32 `json:"replicas"`
	Leads    uint32 `json:"leads"`
	// Moving are shards with a replica under way from it.
	Moving []uint32 `json:"moving"`
	// Done: it has none and may be stopped.
	Done bool `json:"done"`
}

// ShardStatus is a shard and who leads it; an empty Leader is not known.
type ShardStatus struct {
	ID       uint32   `json:"id"`
	First    uint32   `json:"first"`
	Last     uint32   `json:"last"`
	Epoch    uint64   `json:"epoch"`
	Replicas []string `json:"replicas"`
	Learner  string   `json:"learner,omitempty"`
	Leaving  string   `json:"leaving,omitempty"`
	Leader   string   `json:"leader"`
	Term     uint64   `json:"term"`
	// Lags is by how many entries replicas are behind; who is not in it did not answer.
	Lags map[string]uint64 `json:"lags"`
	// SplitInto has the two shards that are being made out of it, if it is split.
	SplitInto []uint32 `json:"split_into,omitempty"`
}

// MemberStatus is a member of the metadata group.
type MemberStatus struct {
	Node   string `json:"node"`
	Voter  bool   `json:"voter"`
	Leader bool   `json:"leader"`
}

// ClusterStatus is the cluster as one membership process sees it.
type ClusterStatus struct {
	Node                string         `json:"node"`
	Phase               string         `json:"phase"`
	Ready               bool           `json:"ready"`
	ClusterID           string         `json:"cluster_id"`
	CatalogVersion      uint64         `json:"catalog_version"`
	Leader              string         `json:"leader"`
	Term                uint64         `json:"term"`
	Applied             uint64         `json:"applied"`
	Members             []MemberStatus `json:"members"`
	Nodes               uint32         `json:"nodes"`
	Shards              uint32         `json:"shards"`
	SchemaChanges       uint32         `json:"schema_changes"`
	Replication         uint32         `json:"replication"`
	InitialStorageNodes uint32         `json:"initial_storage_nodes"`
}

// Status returns how the process sees the cluster.
func (c *Control) Status(ctx context.Context) (*ClusterStatus, error) {
	r, err := c.cluster.GetStatus(ctx, &membershipv1.GetStatusRequest{})
	if err != nil {
		return nil, FromStatus(err)
	}
	return &ClusterStatus{
		Node: r.Node, Phase: r.Phase, Ready: r.Ready, ClusterID: r.ClusterId, CatalogVersion: r.CatalogVersion,
		Leader: r.Leader, Term: r.Term, Applied: r.Applied, Members: memberList(r.Members), Nodes: r.Nodes, Shards: r.Shards,
		SchemaChanges: r.SchemaChanges, Replication: r.Replication, InitialStorageNodes: r.InitialStorageNodes,
	}, nil
}

// Nodes returns the processes of the cluster by name.
func (c *Control) Nodes(ctx context.Context) ([]NodeStatus, error) {
	r, err := c.cluster.ListNodes(ctx, &membershipv1.ListNodesRequest{})
	if err != nil {
		return nil, FromStatus(err)
	}
	all := make([]NodeStatus, 0, len(r.Nodes))
	for _, n := range r.Nodes {
		all = append(all, NodeStatus{
			Name: n.Name, Role: n.Role, Control: n.Control, Transport: n.Transport, Epoch: n.Epoch, State: n.State, Version: n.Version,
			Liveness: livenessOf[n.Liveness], Decommissioning: n.Decommissioning, Replicas: n.Replicas, Leads: n.Leads,
		})
	}
	return all, nil
}

// Shards returns the shard map.
func (c *Control) Shards(ctx context.Context) ([]ShardStatus, error) {
	r, err := c.cluster.ListShards(ctx, &membershipv1.ListShardsRequest{})
	if err != nil {
		return nil, FromStatus(err)
	}
	all := make([]ShardStatus, 0, len(r.Shards))
	for _, s := range r.Shards {
		all = append(all, ShardStatus{
			ID: s.Id, First: s.First, Last: s.Last, Epoch: s.Epoch, Replicas: s.Replicas, Learner: s.Learner,
			Leader: s.Leader, Term: s.Term, Leaving: s.Leaving, SplitInto: s.SplitInto, Lags: s.Lags,
		})
	}
	return all, nil
}

// Members returns the members of the metadata group.
func (c *Control) Members(ctx context.Context) ([]MemberStatus, error) {
	r, err := c.cluster.ListMembers(ctx, &membershipv1.ListMembersRequest{})
	if err != nil {
		return nil, FromStatus(err)
	}
	return memberList(r.Members), nil
}

// AddMember makes a membership process a voter of the metadata group, and returns
// when it has caught up.
func (c *Control) AddMember(ctx context.Context, node string) ([]MemberStatus, error) {
	r, err := c.cluster.AddMember(ctx, &membershipv1.AddMemberRequest{Node: node})
	if err != nil {
		return nil, FromStatus(err)
	}
	return memberList(r.Members), nil
}

// RemoveMember takes a process out of the metadata group.
func (c *Control) RemoveMember(ctx context.Context, node string) ([]MemberStatus, error) {
	r, err := c.cluster.RemoveMember(ctx, &membershipv1.RemoveMemberRequest{Node: node})
	if err != nil {
		return nil, FromStatus(err)
	}
	return memberList(r.Members), nil
}

// TransferLeader hands over the lead of a shard, or of the metadata group where
// shard is 0; to is empty, or who is to lead.
func (c *Control) TransferLeader(ctx context.Context, shard uint32, to string) error {
	_, err := c.cluster.TransferLeader(ctx, &membershipv1.TransferLeaderRequest{Shard: shard, To: to})
	return FromStatus(err)
}

// Drain has a process shut down in order. It returns when the process has begun.
func (c *Control) Drain(ctx context.Context, node string) error {
	_, err := c.cluster.Drain(ctx, &membershipv1.DrainRequest{Node: node})
	return FromStatus(err)
}

// Leave takes a process off the list that is gone for good.
func (c *Control) Leave(ctx context.Context, node string) error {
	_, err := c.cluster.Leave(ctx, &membershipv1.LeaveRequest{Node: node})
	return FromStatus(err)
}

// Decommission empties a storage process, or, with cancel, stops doing so. It
// returns at once; called again it tells how far that has come.
func (c *Control) Decommission(ctx context.Context, node string, cancel bool) (*Decommissioning, error) {
	r, err := c.cluster.Decommission(ctx, &membershipv1.DecommissionRequest{Node: node, Cancel: cancel})
	if err != nil {
		return nil, FromStatus(err)
	}
	return &Decommissioning{Replicas: r.Replicas, Leads: r.Leads, Moving: r.Moving, Done: r.Done}, nil
}

// SplitShard begins to split a shard at a vshard, 0 for its middle, and returns the IDs
// of the two that it becomes.
func (c *Control) SplitShard(ctx context.Context, shard uint32, at uint16) (lower, upper uint32, err error) {
	r, err := c.cluster.SplitShard(ctx, &membershipv1.SplitShardRequest{Shard: shard, At: uint32(at)})
	if err != nil {
		return 0, 0, FromStatus(err)
	}
	return r.Lower, r.Upper, nil
}

// MoveReplica begins to move a replica of a shard from one node to another.
func (c *Control) MoveReplica(ctx context.Context, shard uint32, from, to string) error {
	_, err := c.cluster.MoveReplica(ctx, &membershipv1.MoveReplicaRequest{Shard: shard, From: from, To: to})
	return FromStatus(err)
}

func memberList(list []*membershipv1.Member) []MemberStatus {
	all := make([]MemberStatus, 0, len(list))
	for _, m := range list {
		all = append(all, MemberStatus{Node: m.Node, Voter: m.Voter, Leader: m.Leader})
	}
	return all
}

// DrainProcess has the process at the other end of conn shut down in order. It
// returns when the process has begun.
func DrainProcess(ctx context.Context, conn grpc.ClientConnInterface) error {
	_, err := lifecyclev1.NewLifecycleServiceClient(conn).Drain(ctx, &lifecyclev1.DrainRequest{})
	return FromStatus(err)
}
