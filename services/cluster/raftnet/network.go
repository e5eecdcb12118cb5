package raftnet

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/telemetry"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
)

// Caller provides connections to other processes.
type Caller interface {
	Conn(node string) rpcclient.Conn
}

// Config holds the parameters of New.
type Config struct {
	// Node is the name of this process, under which its peers know it.
	Node string
	// Peers provides connections to the other processes. It is nil if there are none.
	Peers Caller
	// Logger receives failover messages. It defaults to slog.Default.
	Logger *slog.Logger
	// Metrics may be nil, in which case no metrics are exported.
	Metrics *Metrics
}

// These are the timeouts of the different calls.
const (
	appendTimeout  = 5 * time.Second
	beatTimeout    = 2 * time.Second
	voteTimeout    = 2 * time.Second
	confirmTimeout = time.Second
	reportTimeout  = 300 * time.Millisecond
)

// Network carries the messages of all Raft groups in one process.
type Network struct {
	cfg    Config
	ctx    context.Context
	cancel context.CancelFunc

	mu        sync.RWMutex
	closed    bool                    // guarded by mu
	groups    map[uint64]*Transport   // guarded by mu
	lanes     map[string]*peerBatcher // guarded by mu
	tasks     sync.WaitGroup          // incremented only while mu is held
	transfers transfers
	offers    offers
	incoming  chan struct{} // holds a token while a snapshot is being received
	// installing counts snapshots that were rejected because another one was being received.
	installing atomic.Uint64
	detector   *detector
}

// New returns a Network. It runs no goroutines while it has no groups.
func New(cfg Config) *Network {
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	if cfg.Metrics == nil {
		cfg.Metrics = NewMetrics(nil)
	}
	n := &Network{
		cfg: cfg, groups: map[uint64]*Transport{}, lanes: map[string]*peerBatcher{},
		incoming: make(chan struct{}, 1),
	}
	n.ctx, n.cancel = context.WithCancel(context.Background())
	n.transfers.init()
	n.offers.open = map[uint64]*offer{}
	n.detector = newDetector(n)
	return n
}

// Queues registers metrics for the network's queues.
func (n *Network) Queues(r prometheus.Registerer) {
	telemetry.Queue(r, "raft_requests", func() (waiting int64) {
		for _, t := range n.allGroups() {
			waiting += int64(len(t.rpcs))
		}
		return waiting
	}, nil)
	telemetry.Queue(r, "raft_transfer_bytes", func() int64 {
		n.transfers.mu.Lock()
		defer n.transfers.mu.Unlock()
		return int64(n.transfers.held)
	}, &n.transfers.full)
	telemetry.Queue(r, "raft_snapshots", func() int64 { return int64(len(n.incoming)) }, &n.installing)
}

// Node returns the name of this process.
func (n *Network) Node() string { return n.cfg.Node }

// Close cancels all calls and waits for them to end. The groups must already have been shut down.
func (n *Network) Close() {
	n.mu.Lock()
	n.closed = true
	n.mu.Unlock()
	n.cancel()
	n.tasks.Wait()
}

// Group returns the transport of a group. A group can have only one transport in a process at a
// time. If room is not nil, it is called to reject snapshots that are too large.
func (n *Network) Group(id uint64, room func(size int64) error) (*Transport, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		return nil, dberr.New(dberr.Draining, "the network of %s is closed", n.cfg.Node)
	}
	if n.groups[id] != nil {
		return nil, dberr.New(dberr.ObjectInUse, "raft group %d runs here already", id)
	}
	t := newTransport(n, id, room)
	n.groups[id] = t
	return t, nil
}

func (n *Network) findGroup(id uint64) (*Transport, error) {
	n.mu.RLock()
	defer n.mu.RUnlock()
	if t := n.groups[id]; t != nil {
		return t, nil
	}
	return nil, dberr.New(dberr.ShardMoved, "raft group %d is not at %s", id, n.cfg.Node)
}

// allGroups returns the transports of the groups that are currently on this network.
func (n *Network) allGroups() []*Transport {
	n.mu.RLock()
	defer n.mu.RUnlock()
	ts := make([]*Transport, 0, len(n.groups))
	for _, t := range n.groups {
		ts = append(ts, t)
	}
	return ts
}

// spawn runs f in a goroutine that Close waits for. It returns false without running f if the
// network is closed.
func (n *Network) spawn(f func()) bool {
	n.mu.RLock()
	defer n.mu.RUnlock()
	if n.closed {
		return false
	}
	n.tasks.Go(f)
	return true
}

func (n *Network) batcherFor(peer string) *peerBatcher {
	n.mu.RLock()
	l := n.lanes[peer]
	n.mu.RUnlock()
	if l != nil {
		return l
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if l = n.lanes[peer]; l == nil {
		l = &peerBatcher{net: n, peer: peer, asks: map[uint64][]*round{}}
		n.lanes[peer] = l
	}
	return l
}

// call makes one call to a peer. The call is cancelled after timeout, or when the network closes.
func (n *Network) call(ctx context.Context, timeout time.Duration, peer string, m wire.Method, body []byte) ([]byte, error) {
	if n.cfg.Peers == nil {
		return nil, dberr.New(dberr.CannotConnectNow, "%s has no peers", n.cfg.Node)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return n.cfg.Peers.Conn(peer).Call(ctx, m, body, nil)
}

// Handles reports whether Handle serves a method.
func (n *Network) Handles(m wire.Method) bool { return m >= wire.RaftSend && m <= wire.RaftReport }

// Metadata is the ID of the metadata group. Shard groups have higher IDs.
const Metadata = 0

// Handle serves a call from a peer, whose name the transport has already verified.
func (n *Network) Handle(ctx context.Context, peer string, m wire.Method, body []byte, part func([]byte) error) ([]byte, error) {
	return view{n, true}.handle(ctx, peer, m, body, part)
}

// HandleShards is like Handle, for a peer that may not access the metadata group.
func (n *Network) HandleShards(ctx context.Context, peer string, m wire.Method, body []byte, part func([]byte) error) ([]byte, error) {
	return view{n, false}.handle(ctx, peer, m, body, part)
}

// view restricts a Network to the groups that a peer may access.
type view struct {
	*Network
	metadata bool
}

func (n view) findVisibleGroup(id uint64) (*Transport, error) {
	if id == Metadata && !n.metadata {
		return nil, dberr.New(dberr.InsufficientPrivilege, "only membership processes may send raft messages for the metadata group")
	}
	return n.Network.findGroup(id)
}

func (n view) handle(ctx context.Context, peer string, m wire.Method, body []byte, part func([]byte) error) ([]byte, error) {
	switch m {
	case wire.RaftSend:
		return n.handleAppend(ctx, peer, body)
	case wire.RaftSendChunk:
		return n.receiveChunk(ctx, peer, body)
	case wire.RaftRequestVote, wire.RaftRequestPreVote:
		return n.handleVote(ctx, peer, m == wire.RaftRequestPreVote, body)
	case wire.RaftTimeoutNow:
		return n.timeoutNow(ctx, peer, body)
	case wire.RaftHeartbeat:
		return n.receiveBeats(ctx, peer, body)
	case wire.RaftConfirm:
		return n.reportTerms(peer, body)
	case wire.RaftOffer:
		return n.handleInstall(ctx, peer, body, part)
	case wire.RaftFetch:
		return n.serveFetch(ctx, peer, body, part)
	case wire.RaftReport:
		return n.detector.receiveReport(peer, body)
	}
	return nil, dberr.New(dberr.ProtocolViolation, "method %d is not a raft method", m)
}
