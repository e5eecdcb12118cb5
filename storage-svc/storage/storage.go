// Package storage is the public entry point of the storage service, which hosts a node's shards and
// executes operations on them.
package storage

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/services/base/config"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/lifecycle"
	"nodedb.internal/services/base/telemetry"
	"nodedb.internal/services/base/tso"
	"nodedb.internal/services/cluster/liveness"
	"nodedb.internal/services/cluster/raftlog"
	"nodedb.internal/services/cluster/raftnet"
	"nodedb.internal/services/process"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/storage-svc/internal/api"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/engine/engines"
	"nodedb.internal/storage-svc/internal/host"
	"nodedb.internal/storage-svc/internal/shard"
	"nodedb.internal/storage-svc/internal/shard/locktable"
	"nodedb.internal/storage-svc/internal/state"
	"nodedb.internal/storage-svc/internal/writebehind"
)

// Directory is the service's directory within the data directory. Within it, LogDirectory holds the
// log of all shards and StateDirectory holds their state.
const (
	Directory      = "storage"
	LogDirectory   = "log"
	StateDirectory = "state"
)

// certificates is the directory, within the data directory, that holds the process's own key and
// certificate.
const certificates = "certs"

// Service is the storage service.
type Service struct {
	cfg     Config
	node    string
	dir     string
	log     *slog.Logger
	fatal   func(error)
	catalog *catalog.Follower
	metrics *shard.Metrics
	api     *api.API
	oracle  *tso.Client
	horizon rpcclient.Horizon // nil if the membership service provides no horizon
	first   chan struct{}     // closed when the first catalog snapshot has arrived

	detector *locktable.Detector
	network  *raftnet.Network // nil on a standalone server
	memory   *exec.Pool
	runtimes []engines.Runtime
	lives    func(node string) bool // nil on a standalone server
	marker   host.Marker
	leads    *host.Announcer // nil on a standalone server

	mu    sync.Mutex // guards the fields that lifecycle tasks open and close
	wal   *raftlog.Log
	state *state.Store
	host  *host.Host
	gone  bool // The service is closed and opens nothing more.
}

var (
	_ process.Service      = (*Service)(nil)
	_ process.Configurable = (*Service)(nil)
)

// New returns the service, to be run by a process.
func New(cfg Config) *Service { return &Service{cfg: cfg, first: make(chan struct{})} }

// Name returns "storage-svc".
func (s *Service) Name() string { return "storage-svc" }

// Configure registers the settings.
func (s *Service) Configure(set *config.Set) { s.cfg.Configure(set) }

// Build connects the service's components and registers their lifecycle tasks with env.
func (s *Service) Build(env *process.Env) error {
	if err := s.cfg.Validate(); err != nil {
		return err
	}
	s.node, s.dir, s.log, s.fatal = env.Node(), filepath.Join(env.DataDir(), Directory), env.Logger(), env.Fatal
	s.network, s.memory = env.Raft(), env.QueryMemory()
	s.runtimes = engines.NewRuntimes(engine.Config{
		KeyMemory: cmp.Or(int64(s.cfg.KeyMemory), process.MemoryShare()), SeriesMemory: int64(s.cfg.SeriesMemory), Metrics: env.Metrics(),
	})
	if d := env.Liveness(); d != nil {
		s.lives = func(node string) bool {
			seems := d.State(node)
			return seems == liveness.Alive || seems == liveness.Suspect
		}
	}
	s.marker = markerIn(env.DataDir())
	if env.Clustered() {
		// Check this before the process requests a new certificate, because it forgets its name if
		// that request is refused.
		if err := s.marker.CheckCertificate(filepath.Join(env.DataDir(), certificates)); err != nil {
			return err
		}
	}
	s.metrics, s.detector = shard.NewMetrics(env.Metrics()), locktable.NewDetector()
	members := env.Directory().Membership()
	s.catalog = env.Catalog()
	s.oracle = tso.NewClient(members, nil)
	s.horizon, _ = members.(rpcclient.Horizon)
	s.api = api.New(s.node, env.Directory(), s.catalog, s.cfg.MaxRequests)
	s.api.LeaderTimeout = env.LeaderTimeout()
	s.registerMetrics(env.Metrics())
	s.api.Queues(env.Metrics(), s.metrics)
	env.Serve(api.Guarded{API: s.api, Registries: env.Registries()})
	env.Trouble(s.checkDiskSpace)
	s.buildShadows(env)

	env.Hold(lifecycle.WALRecovery, "log", func(context.Context) error { return s.openLog() })
	env.Hold(lifecycle.CatalogOpen, "state", func(context.Context) error { return s.openState() })
	env.Hold(lifecycle.RegistryWarmup, "catalog", func(ctx context.Context) error {
		_, err := s.catalog.AtLeast(ctx, 1)
		return err
	})
	env.Hold(lifecycle.ShardReplay, "shards", s.openShards)
	env.Go(lifecycle.ShardReplay, "deadlocks", func(ctx context.Context) error {
		return s.api.FindDeadlocks(ctx, s.detector)
	}, process.StopIn(lifecycle.DrainingDataPlane))
	if d, ok := env.Directory().(interface {
		Announce(context.Context, *wire.Leaderships)
	}); ok {
		s.leads = host.NewAnnouncer(s.node, d.Announce)
		env.Go(lifecycle.ShardReplay, "leads", s.leads.Run, process.StopIn(lifecycle.DrainingControlPlane))
	}
	env.Go(lifecycle.ShardReplay, "placement", s.followCatalog, process.StopIn(lifecycle.DrainingControlPlane))
	env.Go(lifecycle.ShardReplay, "old versions", s.collectGarbage, process.StopIn(lifecycle.DrainingControlPlane))

	env.Leave("shards", s.transferLeadership)
	closed := make(chan struct{})
	env.Drain(lifecycle.DrainingDataPlane, "shards", func(ctx context.Context) error {
		defer close(closed)
		defer s.detector.Close()
		return s.api.Close(ctx)
	})
	env.Drain(lifecycle.PersistingWatermarks, "state", func(context.Context) error {
		<-closed // Shards that have exceeded their shutdown timeout still use the store.
		return s.closeState()
	})
	env.Drain(lifecycle.WALFsync, "log", func(context.Context) error { return s.closeLog() })
	return nil
}

// markerIn returns the service's marker in a data directory.
func markerIn(dataDir string) host.Marker {
	dir := filepath.Join(dataDir, Directory)
	return host.Marker{
		Path: dir + host.MarkerSuffix, Directory: dir,
		Log: filepath.Join(dir, LogDirectory), State: filepath.Join(dir, StateDirectory),
	}
}

func (s *Service) openLog() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.gone {
		return lifecycle.ErrDraining
	}
	if err := s.marker.Check(); err != nil {
		return err
	}
	wal, err := raftlog.Open(filepath.Join(s.dir, LogDirectory), raftlog.Options{
		SegmentSize: int64(s.cfg.SegmentBytes), Reserve: int64(s.cfg.ReserveBytes), Logger: s.log, Fatal: s.fatal,
	})
	s.wal = wal
	return err
}

func (s *Service) openState() (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	wal := s.wal
	if wal == nil {
		return errors.New("the log is closed") // Shutdown has already begun.
	}
	s.state, err = state.Open(filepath.Join(s.dir, StateDirectory), state.Options{
		CacheBytes: int64(s.cfg.CacheBytes), Logger: s.log, Fatal: s.fatal,
		Reserve: func() uint64 { return wal.Space().Reserve },
	})
	if err != nil {
		return err
	}
	return s.marker.Set()
}

// openShards starts the replicas that the catalog places on this node. It waits until the shards
// with a single voter are serving. It waits only a limited time for the others to have leaders,
// because other nodes may still be starting or be down.
func (s *Service) openShards(ctx context.Context) error {
	s.mu.Lock()
	wal, store := s.wal, s.state
	s.mu.Unlock()
	if wal == nil || store == nil {
		return context.Cause(ctx) // Shutdown has already begun.
	}
	var led func(uint32, uint64)
	if s.leads != nil {
		led = s.leads.AnnounceLeadership
	}
	h := host.New(host.Config{
		Node: s.node, Catalog: s.catalog, API: s.api, Log: wal, State: store, Logger: s.log,
		Shard: shard.Options{
			Network: s.network, Oracle: s.oracle, Peers: s.api, Catalog: s.catalog, Tables: &engines.Tables{}, Detector: s.detector,
			SampleThrottle: shard.NewSampleThrottle(),
			Behind:         writebehind.NewBudget(writebehind.DefaultBytes),
			Memory:         s.memory, Runtimes: s.runtimes, Shadows: s.api.Shadows,
			Space:  func() error { return diskFull(wal) },
			Logger: s.log, Metrics: s.metrics, Fatal: s.fatal, IsAlive: s.lives, OnLeadership: led, Config: s.cfg.shardConfig(diskBytes(s.dir)),
		},
	})
	if err := h.Open(ctx); err != nil {
		return err
	}
	s.mu.Lock()
	s.host = h
	s.mu.Unlock()
	return h.AwaitLeaders(ctx, settleTimeout)
}

// settleTimeout is how long startup waits for the shards to have leaders.
const settleTimeout = 10 * time.Second

// followCatalog keeps the local replicas in line with the catalog.
func (s *Service) followCatalog(ctx context.Context) error {
	s.mu.Lock()
	h := s.host
	s.mu.Unlock()
	if h == nil {
		return nil
	}
	return h.Run(ctx)
}

// transferLeadership transfers the leadership of all local shards to other nodes.
func (s *Service) transferLeadership(ctx context.Context) error {
	var mu sync.Mutex
	var wg sync.WaitGroup
	var err error
	patience := shard.TransferGrace
	if d, ok := ctx.Deadline(); ok {
		patience = time.Until(d) / 2
	}
	for _, sh := range s.api.Shards() {
		wg.Go(func() {
			e := sh.HandOver(ctx, patience)
			mu.Lock()
			defer mu.Unlock()
			err = errors.Join(err, e)
		})
	}
	wg.Wait()
	return err
}

// diskBytes returns the size of the disk that holds a directory, or 0 if the file system does not report it.
func diskBytes(dir string) uint64 {
	usage, err := vfs.Default.GetDiskUsage(dir)
	if err != nil {
		return 0
	}
	return usage.TotalBytes
}

// diskFull returns the error for writes while the disk is full, and otherwise nil.
func diskFull(wal *raftlog.Log) error {
	sp := wal.Space()
	if !sp.Low {
		return nil
	}
	return dberr.Wrap(sp.Refused, dberr.DiskFull, "the disk is full: %d MB are free, %d MB are kept in reserve", sp.Free>>20, sp.Reserve>>20)
}

// collectGarbage periodically removes old versions, up to the horizon that the membership service allows.
func (s *Service) collectGarbage(ctx context.Context) error {
	if s.horizon == nil {
		return nil
	}
	tick := time.NewTicker(s.cfg.CollectEvery)
	defer tick.Stop()
	// A garbage collection reads a whole shard, so the shard then rests for this multiple of the
	// time that it took.
	const rest = 20
	due := map[uint32]time.Time{}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		ts, err := s.horizon.Horizon(ctx)
		if err != nil || ts == 0 {
			continue
		}
		for _, sh := range s.api.Shards() {
			began := time.Now()
			if began.Before(due[sh.ID()]) {
				continue
			}
			h, err := sh.RaiseHorizon(ctx, ts)
			if err == nil && h > 0 {
				err = sh.Collect(ctx, h)
			}
			due[sh.ID()] = time.Now().Add(rest * time.Since(began))
			if err != nil && ctx.Err() == nil {
				s.log.Warn("cannot remove old versions", "shard", sh.ID(), "error", err)
			}
			if err := sh.LimitChangeLogs(ctx); err != nil && ctx.Err() == nil {
				s.log.Debug("cannot trim the change logs to their size limit", "shard", sh.ID(), "error", err)
			}
		}
	}
}

func (s *Service) closeState() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state == nil {
		return nil
	}
	st := s.state
	s.state = nil
	return st.Close()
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

// registerMetrics adds the service's metrics.
func (s *Service) registerMetrics(r prometheus.Registerer) {
	gauge := func(name, help string, f func(raftlog.Stats) float64) {
		r.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Namespace: "nodedb", Subsystem: "log", Name: name, Help: help,
		}, func() float64 {
			s.mu.Lock()
			defer s.mu.Unlock()
			if s.wal == nil {
				return 0
			}
			return f(s.wal.Stats())
		}))
	}
	telemetry.Queue(r, "storage_log_writes", func() int64 {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.wal == nil {
			return 0
		}
		return int64(s.wal.Stats().Queued)
	}, nil)
	telemetry.Queue(r, "storage_timestamps", s.oracle.Waiting, nil)
	telemetry.Queue(r, "storage_snapshots", func() int64 {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.state == nil {
			return 0
		}
		return s.state.Exporting()
	}, nil)
	gauge("syncs", "Batches synced to the Raft log since the process started.", func(t raftlog.Stats) float64 { return float64(t.Syncs) })
	gauge("records", "Records written to the Raft log since the process started.", func(t raftlog.Stats) float64 { return float64(t.Records) })
	gauge("written_bytes", "Bytes written to the Raft log since the process started.", func(t raftlog.Stats) float64 { return float64(t.Bytes) })
	gauge("sync_seconds", "Total time spent writing and syncing the Raft log.", func(t raftlog.Stats) float64 { return t.SyncTime.Seconds() })
	gauge("disk_bytes", "Size of the Raft log segment files that contain data.", func(t raftlog.Stats) float64 { return float64(t.DiskBytes) })
	gauge("live_bytes", "Size of the Raft log entries that have not been truncated.", func(t raftlog.Stats) float64 { return float64(t.LiveBytes) })
}
