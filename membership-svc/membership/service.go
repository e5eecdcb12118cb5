package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"nodedb.internal/membership-svc/internal/api"
	"nodedb.internal/membership-svc/internal/jobs"
	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/membership-svc/internal/oracle"
	"nodedb.internal/membership-svc/internal/recovery"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/lifecycle"
	"nodedb.internal/services/base/product"
	"nodedb.internal/services/base/telemetry"
	"nodedb.internal/services/cluster/raftgroup"
	"nodedb.internal/services/cluster/raftlog"
	"nodedb.internal/services/cluster/raftnet"
	"nodedb.internal/services/process"
	control "nodedb.internal/services/process/control"
	"nodedb.internal/services/rpc/pki"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
)

// Directory is the service's subdirectory of the data directory. The Raft log is stored in its
// subdirectory LogDirectory.
const (
	Directory    = "meta"
	LogDirectory = "log"
)

// certificates is the directory, within the data directory, that holds the process's key and
// certificate.
const certificates = "certs"

// LogGroup is the metadata group's number in its log.
const LogGroup = 1

// snapshotBytes is the size of the log at which it is truncated.
const snapshotBytes = 4 << 20

// segmentSize is the size of a log segment. It is small because the entries are few and short.
const segmentSize = 4 << 20

// Service is the membership service.
type Service struct {
	cfg         Config
	findPeers   func(*process.Env) (Peers, error)
	peers       Peers
	node        string
	dir         string
	files       recovery.Files
	log         *slog.Logger
	now         func() time.Time
	leads       *leadership
	startup     func() lifecycle.Snapshot
	unavailable func() error // see process.Env.Unavailable
	storage     func(node string) rpcclient.Storage
	controls    controls
	processes   processes
	// registries is shared with the other services of the process.
	registries *security.Registries
	// admission and credentials are nil in a process without certificates.
	admission   *pki.Admission
	credentials credentials.TransportCredentials
	keys        *pki.Keyring
	absent      atomic.Pointer[nodeTimers] // from this member's latest term as leader
	joins       bool                       // the process joins an existing group
	enrolled    chan struct{}              // signals that the group may have a new learner; capacity 1

	watchers, moving atomic.Int64 // counts of catalog watchers and of running placement steps

	mu     sync.Mutex // guards the fields that lifecycle tasks open and close
	wal    *raftlog.Log
	fsm    *metagroup.FSM
	raft   *raftgroup.Group
	stopUp func() // unsubscribes from leadership changes
	gone   bool   // shutdown has begun, so nothing may be opened

	// These fields are set before ready is closed, and never change afterwards.
	group  *metagroup.Group
	oracle *oracle.Oracle
	engine *jobs.Engine
	ready  chan struct{} // closed when this member can serve requests
}

var (
	_ process.Service      = (*Service)(nil)
	_ process.Configurable = (*Service)(nil)
	_ rpcclient.Membership = (*Service)(nil)
	_ rpcclient.Horizon    = (*Service)(nil)
)

// New returns the service, to be run by a process.
func New(cfg Config, opts ...Option) *Service {
	cfg.applyDefaults()
	s := &Service{cfg: cfg, now: clock.Now, leads: newLeadership(), ready: make(chan struct{}), enrolled: make(chan struct{}, 1)}
	for _, o := range opts {
		o(s)
	}
	return s
}

// Name is "membership-svc".
func (s *Service) Name() string { return "membership-svc" }

// Build wires up the service and registers its startup and shutdown tasks with env.
func (s *Service) Build(env *process.Env) error {
	s.cfg.applyDefaults()
	if err := s.cfg.Validate(); err != nil {
		return err
	}
	if env.DataDir() == "" {
		return dberr.New(dberr.InvalidParameterValue, "membership needs a data directory")
	}
	s.node, s.dir, s.log = env.Node(), filepath.Join(env.DataDir(), Directory), env.Logger()
	s.files, s.registries = filesIn(env.DataDir()), env.Registries()
	if err := s.initPeers(env); err != nil {
		return err
	}
	if s.cfg.PasswordFile == "" {
		s.cfg.PasswordFile = filepath.Join(env.DataDir(), "password")
	}
	s.registerMetrics(env.Metrics())
	env.Serve(s)
	env.Control(func(r grpc.ServiceRegistrar) { api.Register(r, s, control.PeerCertificate) })
	env.Control(func(r grpc.ServiceRegistrar) { api.RegisterRecovery(r, env.Steward()) })
	s.processes = env
	s.startup, s.unavailable = env.Lifecycle().Snapshot, env.Unavailable
	if s.storage = s.peers.Storage; s.storage == nil {
		s.storage = env.Directory().Storage
	}
	if s.admission = env.Admission(); s.admission != nil {
		s.admission.Issued, s.admission.Spend = s.isIssuedToken, s.redeemToken
	}
	if s.keys = env.Keys(); s.keys != nil {
		s.credentials = credentials.NewTLS(s.keys.Client(pki.Expect{}, "h2"))
	}

	env.Hold(lifecycle.WALRecovery, "metadata log", func(context.Context) error { return s.openLog(env.Fatal) })
	env.Hold(lifecycle.CatalogOpen, "catalog", func(context.Context) error { return s.openCatalog(env.Fatal) })
	env.Hold(lifecycle.MetadataReplay, "metadata group", func(ctx context.Context) error {
		return s.joinGroup(ctx, env)
	})
	env.Check(s.runRecoveryCheck)
	env.Trouble(s.haltedJobs)
	env.Go(lifecycle.MetadataReplay, "registration", s.keepRegistered)
	env.Go(lifecycle.MetadataReplay, "placement", s.runPlacement)
	// Jobs need the shards, and must stop before the metadata group does.
	env.Go(lifecycle.ShardReplay, "schema changes", func(ctx context.Context) error { return s.engine.Run(ctx) },
		process.StopIn(lifecycle.DrainingControlPlane))

	// Leadership is transferred first, because timestamp requests stall from the moment this process
	// rejects requests until there is a new leader.
	env.Leave("lead of the metadata group", s.handOver)
	// Shard leadership transfers and writes in flight still need timestamps while the data plane
	// drains.
	env.Drain(lifecycle.DrainingEventPlane, "metadata group", s.stop)
	env.Drain(lifecycle.PersistingWatermarks, "connections to other processes", func(context.Context) error { return s.controls.close() })
	env.Drain(lifecycle.PersistingWatermarks, "catalog", func(context.Context) error { return s.closeCatalog() })
	env.Drain(lifecycle.WALFsync, "metadata log", func(context.Context) error { return s.closeLog() })
	return nil
}

// filesIn returns the paths of the service's files in a data directory.
func filesIn(dataDir string) recovery.Files {
	dir := filepath.Join(dataDir, Directory)
	return recovery.Files{
		Marker: dir + recovery.MarkerSuffix,
		Log:    filepath.Join(dir, LogDirectory), Catalog: filepath.Join(dir, metagroup.FileName),
		Certificates: filepath.Join(dataDir, certificates),
	}
}

func (s *Service) openLog(fatal func(error)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.gone {
		return lifecycle.ErrDraining
	}
	if err := s.files.Check(); err != nil {
		return err
	}
	wal, err := raftlog.Open(s.files.Log, raftlog.Options{
		SegmentSize: segmentSize, Logger: s.log, Fatal: fatal,
	})
	s.wal = wal // nil on error
	return err
}

func (s *Service) openCatalog(fatal func(error)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.gone {
		return lifecycle.ErrDraining
	}
	fsm, err := metagroup.Open(s.dir, fatal)
	if s.fsm = fsm; err != nil {
		return err
	}
	return s.files.Mark()
}

// initPeers determines the node record, the peers and the initial members of this process.
func (s *Service) initPeers(env *process.Env) error {
	if s.findPeers != nil {
		var err error
		if s.peers, err = s.findPeers(env); err != nil {
			return err
		}
	} else if env.Clustered() {
		s.peers = Peers{Self: env.Self(), Network: env.Raft(), Register: env.Register, Spread: env.Spread, Liveness: env.Liveness()}
	}
	if s.peers.Self.Name == "" {
		s.peers.Self = catalog.Node{
			Name: s.node, Role: catalog.RoleAll, Control: env.ControlAddr(), Epoch: env.Identity().Epoch, Version: product.Version,
		}
	}
	if s.peers.Self.Name != s.node {
		return dberr.New(dberr.Internal, "node %q is to be registered as %q", s.node, s.peers.Self.Name)
	}
	if len(s.cfg.InitialMembers) == 0 {
		if s.joins = env.Joins(); !s.joins {
			s.cfg.InitialMembers = []string{s.node}
		}
	}
	if s.peers.Network == nil && len(s.cfg.InitialMembers) > 1 {
		return dberr.New(dberr.InvalidParameterValue, "initial-members names %d nodes, but this process has no transport to reach others", len(s.cfg.InitialMembers))
	}
	return s.peers.Self.Check()
}

// joinGroup starts the Raft group, and returns when this member can serve requests.
func (s *Service) joinGroup(ctx context.Context, env *process.Env) error {
	if s.findPeers == nil && env.Clustered() {
		s.peers.Self = env.Self() // Its addresses may have been unknown during Build.
	}
	if err := s.start(ctx); err != nil {
		return err
	}
	s.group = metagroup.New(s.fsm, metagroup.Raft(s.raft), s.now)
	if n := len(s.group.State().Catalog.Nodes()); s.peers.Network == nil && n > 1 {
		// Other nodes hold votes, or replicas of data that this process would change.
		return dberr.New(dberr.ObjectNotInPrerequisiteState, "%s is one of %d nodes of a cluster, and cannot run without it: start it with --cluster", s.node, n)
	}
	if s.joins && s.group.State().Cluster != nil && s.raft.IsOnlyVoter() {
		return dberr.New(dberr.ObjectNotInPrerequisiteState, "the data directory of %s already has its own cluster and cannot join another", s.node).
			WithHint("Start it without --join, or join with an empty directory.")
	}
	if known := s.group.State().Catalog.Node(s.node); known != nil {
		if err := s.files.CheckKey(known.Key, s.peers.Self.Key); err != nil {
			return err
		}
	}
	s.oracle = oracle.New(s.group, s.now)
	s.engine = jobs.New(jobs.Deps{
		Group: s.group, Registries: s.registries, Storage: env.Directory().Storage, Now: s.now, Logger: s.log,
		Timestamp: func(ctx context.Context, oldest uint64) (uint64, error) { return s.oracle.Fetch(ctx, 1, oldest) },
		Spread:    s.propagateCatalog, LeaderTimeout: env.LeaderTimeout(),
	})
	s.mu.Lock()
	s.stopUp = s.raft.Subscribe(func(l raftgroup.Leadership) {
		s.leads.put(l)
		s.engine.Wake()
	})
	s.mu.Unlock()
	if !slices.Contains(s.cfg.InitialMembers, s.node) && s.peers.Register != nil && s.group.State().Cluster == nil {
		// A process must be registered before it can be added.
		if err := s.registerUntilAccepted(ctx); err != nil {
			return err
		}
	}
	if err := s.waitUntilServing(ctx); err != nil {
		return err
	}
	close(s.ready)
	return nil
}

func (s *Service) start(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.gone {
		return lifecycle.ErrDraining
	}
	entries := s.wal.Group(LogGroup)
	last, err := entries.LastIndex()
	if err != nil {
		return err
	}
	applied, _, err := s.fsm.Persisted(ctx)
	if err != nil {
		return err
	}
	if err := recovery.Position(applied, last); err != nil {
		return err
	}
	s.raft, err = raftgroup.Start(raftgroup.Config{
		ID: raftnet.Metadata, Node: s.node, Log: entries, FSM: s.fsm, Logger: s.log, SnapshotBytes: snapshotBytes,
		Network: s.peers.Network, Voters: s.cfg.InitialMembers,
		Join: !slices.Contains(s.cfg.InitialMembers, s.node),
	})
	if applied == 0 && errors.Is(err, dberr.DataCorrupted) {
		return fmt.Errorf("rebuild the missing file %s: %w", s.files.Catalog, err)
	}
	return err
}

func (s *Service) stop(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.gone = true
	if s.raft == nil {
		return nil
	}
	if s.stopUp != nil {
		s.stopUp()
	}
	return s.raft.Shutdown(ctx)
}

func (s *Service) closeCatalog() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.gone = true
	if s.fsm == nil {
		return nil
	}
	fsm := s.fsm
	s.fsm = nil
	return fsm.Close()
}

func (s *Service) closeLog() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.gone = true
	if s.wal == nil {
		return nil
	}
	wal := s.wal
	s.wal = nil
	return wal.Close()
}

// registerMetrics registers the service's metrics. They report 0 until the service is ready.
func (s *Service) registerMetrics(r prometheus.Registerer) {
	gauge := func(name, help string, f func() float64) {
		r.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Namespace: "nodedb", Subsystem: "membership", Name: name, Help: help,
		}, func() float64 {
			select {
			case <-s.ready:
				return f()
			default:
				return 0
			}
		}))
	}
	queue := func(name string, f func() int64) {
		telemetry.Queue(r, name, func() int64 {
			select {
			case <-s.ready:
				return f()
			default:
				return 0
			}
		}, nil)
	}
	telemetry.Queue(r, "membership_watchers", s.watchers.Load, nil)
	telemetry.Queue(r, "membership_moves", s.moving.Load, nil)
	queue("membership_updates", func() int64 { return s.group.Waiting() })
	queue("membership_timestamps", func() int64 { return s.oracle.Waiting() })
	queue("membership_lanes", func() int64 { return s.engine.InsertsInFlight() })
	queue("membership_schema_changes", func() int64 { return int64(len(s.group.State().Jobs)) })
	queue("membership_log_writes", func() int64 {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.wal == nil {
			return 0
		}
		return int64(s.wal.Stats().Queued)
	})
	queue("membership_proposals", func() int64 {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.raft == nil {
			return 0
		}
		return int64(s.raft.Queued())
	})
	gauge("catalog_version", "Version of the catalog on this member of the metadata group.", func() float64 { return float64(s.group.State().Catalog.Version) })
	gauge("collections", "Collections in the catalog.", func() float64 { return float64(len(s.group.State().Catalog.Collections())) })
	gauge("audit_entries", "Entries ever written to the audit log, including those that have since been removed.", func() float64 { return float64(s.group.State().AuditExtent().Last) })
	gauge("quarantined", "Catalog records that recovery checks have quarantined.", func() float64 { return float64(len(metagroup.Quarantine.All(s.group.State().Kept))) })
	gauge("timestamp_bound", "Upper bound on the timestamps that the timestamp oracle may issue.", func() float64 { return float64(s.group.State().Bound) })
}
