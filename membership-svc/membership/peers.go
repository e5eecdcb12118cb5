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

// Peers is what the service needs of a process that is one of several. The zero
// value is that of a process alone.
type Peers struct {
	// Self is this process as it is registered; its zero value stands for a process
	// of all roles.
	Self catalog.Node
	// Network carries the metadata group's messages.
	Network *raftnet.Network
	// Register asks some member to register this process, where the leader is not
	// known, as it is not to a process that waits to be added. May be nil.
	Register func(ctx context.Context, self catalog.Node) error
	// Spread waits until others have the catalog of a version. May be nil.
	Spread func(ctx context.Context, version uint64)
	// Storage reaches the storage process of a node; nil: by the process's Directory.
	Storage func(node string) rpcclient.Storage
	// Liveness tells who is alive; nil: nobody knows.
	Liveness *detector.Detector
}

// Option changes how a Service is built.
type Option func(*Service)

// WithPeers makes the service one of several that a test connects; else the
// process does. f is called by Build.
func WithPeers(f func(env *process.Env) (Peers, error)) Option {
	return func(s *Service) { s.findPeers = f }
}

// WithClock takes the time from now; for tests.
func WithClock(now func() time.Time) Option {
	return func(s *Service) { s.now = now }
}
