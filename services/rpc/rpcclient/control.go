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

// maxSnapshot limits the size of a catalog snapshot that a watch receives.
const maxSnapshot = 1 << 30

// maxControlMessage limits the size of a response from a control interface.
const maxControlMessage = 16 << 20

// DialControl returns a connection to the control interface at addr (host:port). It connects on
// first use and reconnects after a failure. A call fails immediately if nothing is listening. A
// paused or partitioned process is disconnected after several seconds without a response.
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

// Control is a client for the control interface of a membership process. It returns the errors that
// the process reported. It is safe for concurrent use.
type Control struct {
	cluster  membershipv1.ClusterServiceClient
	catalog  membershipv1.CatalogServiceClient
	recovery membershipv1.RecoveryServiceClient
}

// NewControl returns a client for the membership process at the other end of conn.
func NewControl(conn grpc.ClientConnInterface) *Control {
	return &Control{
		cluster: membershipv1.NewClusterServiceClient(conn), catalog: membershipv1.NewCatalogServiceClient(conn),
		recovery: membershipv1.NewRecoveryServiceClient(conn),
	}
}

// Watch calls f with the current catalog snapshot and then with later ones, skipping versions up to
// and including from. It returns when ctx ends, f fails, or the connection fails.
func (c *Control) Watch(ctx context.Context, from uint64, f func(*catalog.Snapshot) error) error {
	return c.watchCatalog(ctx, &membershipv1.WatchRequest{FromVersion: from}, f)
}

func (c *Control) watchCatalog(ctx context.Context, r *membershipv1.WatchRequest, f func(*catalog.Snapshot) error) error {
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

// JoinRequest describes a process that joins the cluster.
type JoinRequest struct {
	Node catalog.Node
	// Token authenticates a process that has no certificate.
	Token string
	// Request is an optional certificate request (see pki.NewRequest).
	Request []byte
}

// JoinReply is the response to a JoinRequest.
type JoinReply struct {
	Cluster string
	// Certificate is the requested certificate, and CAs lists the trusted CAs. Both are in
	// DER form.
	Certificate []byte
	CAs         [][]byte
}

// Join adds a process to the cluster's list of processes, or updates its entry.
func (c *Control) Join(ctx context.Context, r JoinRequest) (*JoinReply, error) {
	reply, err := c.cluster.Join(ctx, &membershipv1.JoinRequest{
		Token: r.Token, Role: string(r.Node.Role), Node: r.Node.Name, Epoch: r.Node.Epoch, CertificateRequest: r.Request,
		Control: r.Node.Control, Transport: r.Node.Transport, Key: r.Node.Key, Version: r.Node.Version,
		Draining: r.Node.State == catalog.Draining, Left: r.Node.State == catalog.Left,
	})
	if err != nil {
		return nil, FromStatus(err)
	}
	return &JoinReply{Cluster: reply.Cluster, Certificate: reply.Certificate, CAs: reply.Authorities}, nil
}

// Liveness is the state of a process according to the failure detector.
type Liveness string

const (
	Unknown Liveness = ""
	Alive   Liveness = "alive"
	Suspect Liveness = "suspect"
	Dead    Liveness = "dead"
	Left    Liveness = "left" // announced that it is leaving
)

// NodeStatus describes a process and its liveness.
type NodeStatus struct {
	Name      string   `json:"name"`
	Role      string   `json:"role"`
	Control   string   `json:"control"`
	Transport string   `json:"transport"`
	Epoch     uint64   `json:"epoch"`
	State     string   `json:"state"`
	Liveness  Liveness `json:"liveness"`
	Version   string   `json:"version"`
	// Decommissioning is true while the node's replicas are being moved to other nodes.
	Decommissioning bool `json:"decommissioning"`
	// Replicas counts the node's current and incoming replicas. Leads counts the shards that it is
	// assigned to lead.
	Replicas uint32 `json:"replicas"`
	Leads    uint32 `json:"leads"`
}

// Decommissioning reports the progress of emptying a storage process.
type Decommissioning struct {
	// Replicas and Leads count the node's remaining replicas and led shards.
	Replicas uint32 `json:"replicas"`
	Leads    uint32 `json:"leads"`
	// Moving lists the shards whose replica is being moved off the node.
	Moving []uint32 `json:"moving"`
	// Done is true when the node has no replicas left and may be stopped.
	Done bool `json:"done"`
}

// ShardStatus describes a shard and its leader. Leader is empty if it is unknown.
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
	// Lags holds each replica's lag in entries. Replicas that did not respond are omitted.
	Lags map[string]uint64 `json:"lags"`
	// SplitInto holds the IDs of the two new shards while this shard is being split.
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

// Status returns the cluster's status as seen by the contacted process.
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

// RemoveMember removes a process from the metadata group.
func (c *Control) RemoveMember(ctx context.Context, node string) ([]MemberStatus, error) {
	r, err := c.cluster.RemoveMember(ctx, &membershipv1.RemoveMemberRequest{Node: node})
	if err != nil {
		return nil, FromStatus(err)
	}
	return memberList(r.Members), nil
}

// TransferLeader transfers the leadership of a shard, or of the metadata group if shard is 0. The
// argument to optionally names the new leader.
func (c *Control) TransferLeader(ctx context.Context, shard uint32, to string) error {
	_, err := c.cluster.TransferLeader(ctx, &membershipv1.TransferLeaderRequest{Shard: shard, To: to})
	return FromStatus(err)
}

// Drain starts the graceful shutdown of a process and returns without waiting for it to finish.
func (c *Control) Drain(ctx context.Context, node string) error {
	_, err := c.cluster.Drain(ctx, &membershipv1.DrainRequest{Node: node})
	return FromStatus(err)
}

// Leave removes a permanently stopped process from the cluster.
func (c *Control) Leave(ctx context.Context, node string) error {
	_, err := c.cluster.Leave(ctx, &membershipv1.LeaveRequest{Node: node})
	return FromStatus(err)
}

// Decommission starts moving all replicas off a storage process, or stops doing so if cancel is
// set. It returns immediately. Repeated calls report the progress.
func (c *Control) Decommission(ctx context.Context, node string, cancel bool) (*Decommissioning, error) {
	r, err := c.cluster.Decommission(ctx, &membershipv1.DecommissionRequest{Node: node, Cancel: cancel})
	if err != nil {
		return nil, FromStatus(err)
	}
	return &Decommissioning{Replicas: r.Replicas, Leads: r.Leads, Moving: r.Moving, Done: r.Done}, nil
}

// SplitShard starts splitting a shard at the given vshard, or in the middle if at is 0. It returns
// the IDs of the two resulting shards.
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

// DrainProcess starts the graceful shutdown of the process at the other end of conn and returns
// without waiting for it to finish.
func DrainProcess(ctx context.Context, conn grpc.ClientConnInterface) error {
	_, err := lifecyclev1.NewLifecycleServiceClient(conn).Drain(ctx, &lifecyclev1.DrainRequest{})
	return FromStatus(err)
}
