package membership

import (
	"context"
	"time"

	"nodedb.internal/services/cluster/raftnet"
	"nodedb.internal/services/cluster/swim/detector"
	"nodedb.internal/services/process"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
)

// Peers holds what the service needs to run in a cluster. The zero value is for a standalone
// server.
type Peers struct {
	// Self is the node record of this process. The zero value means a process with all roles.
	Self catalog.Node
	// Network carries the metadata group's messages.
	Network *raftnet.Network
	// Register asks any member to register this process. It is used when the leader is unknown, for
	// example while the process waits to be added. It may be nil.
	Register func(ctx context.Context, self catalog.Node) error
	// Spread waits until other processes have received a catalog version. It may be nil.
	Spread func(ctx context.Context, version uint64)
	// Storage returns a client for the storage process of a node. If it is nil, the process's
	// Directory is used.
	Storage func(node string) rpcclient.Storage
	// Liveness is the failure detector. If it is nil, liveness is unknown.
	Liveness *detector.Detector
}

// Option changes how a Service is built.
type Option func(*Service)

// WithPeers lets a test connect the service to its peers, which the process normally does. Build
// calls f.
func WithPeers(f func(env *process.Env) (Peers, error)) Option {
	return func(s *Service) { s.findPeers = f }
}

// WithClock makes the service use now as its clock. It is for tests.
func WithClock(now func() time.Time) Option {
	return func(s *Service) { s.now = now }
}
