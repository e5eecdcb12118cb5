package process

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/lifecycle"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/base/telemetry"
	"nodedb.internal/services/process/control"
	"nodedb.internal/services/rpc/pki"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/transport"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/exec"
)

// Options configures a process. The zero value of each field selects its default.
type Options struct {
	Name    string
	DataDir string // directory to create and lock; empty if there is none
	Claim   bool   // use a free subdirectory of DataDir; see ClaimDir
	// Role selects the service that the process runs. If it is empty, the process runs all services.
	Role pki.Role
	// Node is the process's name in the cluster. It defaults to the name from the previous start. At
	// the first start, the default is n1 for a process that runs all services and joins no cluster,
	// and a generated name otherwise.
	Node string
	// Cluster makes the process part of a cluster. It is nil for a standalone server.
	Cluster *Cluster
	// Metrics is the address that serves health checks, metrics and pprof. If it is empty, that
	// server is not started.
	Metrics string
	// Scrape is an optional address that serves health checks and metrics, but not pprof.
	Scrape string
	// Gate decides which remote clients are served at Metrics and Scrape, and at Control if there
	// are no certificates.
	Gate telemetry.Gate
	// Control is the address of the gRPC control interface. If it is empty, the interface is not
	// served.
	Control string
	Logger  *slog.Logger // logs are discarded by default
	People  bool         // the log goes to a terminal
	// QueryMemory is the total memory for all queries in bytes. The default is a quarter of the
	// available memory.
	QueryMemory int64
	// CheckEvery is the time between recovery checks; 0 is ten minutes.
	CheckEvery time.Duration
	// RightsLease is the duration of the privilege lease; see Env.Lease.
	RightsLease time.Duration
	// LeaderTimeout is how long a request waits for a shard or the metadata group to have a
	// leader before it fails. The default is 30 seconds.
	LeaderTimeout time.Duration
	// Intercept is for tests; see transport.Intercept.
	Intercept func(rpcclient.Conn) rpcclient.Conn
	// These time limits are described in lifecycle.BusConfig.
	Budget, LameDuck, LeaveBudget time.Duration
}

// Process is a set of running services.
type Process struct {
	opts     Options
	id       Identity
	certs    *certificates // nil in a standalone server
	log      *slog.Logger
	registry *prometheus.Registry
	http     *telemetry.Server
	scrape   *telemetry.Server
	control  *control.Server
	seq      *lifecycle.Sequencer
	bus      *lifecycle.Bus
	loop     *transport.Loopback
	cluster  *cluster             // nil in a standalone server
	troubles []func() error       // problem reporters; complete before the control interface serves
	requests func() time.Duration // nil in a single-service process; see fitProcessors
	memory   *exec.Pool
	noQuorum atomic.Bool // see watchQuorum
	started  time.Time

	catalog    catalog.Follower
	following  sync.Once // starts the catalog watch in a standalone server; see Env.Catalog
	registries *security.Registries
	lease      *security.Lease
	checker    *checker
	panics     panics.Recorder
}

// Start builds the services and begins startup. Use Ready to wait for startup to finish. If Start
// returns an error, nothing is running.
func Start(opts Options, services ...Service) (*Process, error) {
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	opts.LeaderTimeout = cmp.Or(opts.LeaderTimeout, rpcclient.DefaultLeaderTimeout)
	mode, err := transport.ModeFromEnv()
	if err != nil {
		return nil, err
	}
	p := &Process{opts: opts, log: opts.Logger, loop: transport.NewLoopback(mode), started: time.Now(), registries: security.NewRegistries()}
	p.log = p.panics.Wrap(p.log)
	if opts.Intercept != nil {
		p.loop = transport.Intercept(opts.Intercept)
	}
	p.registry = telemetry.NewRegistry()
	p.seq = lifecycle.NewSequencer(p.phaseChanged)
	p.bus = lifecycle.NewBus(lifecycle.BusConfig{
		Budget: opts.Budget, LameDuck: opts.LameDuck, LeaveBudget: opts.LeaveBudget, Entered: p.drainEntered,
	})
	registerMetrics(p)
	p.checker = newChecker(p)
	p.memory = newQueryMemory(opts.QueryMemory, p.registry)
	p.troubles = append(p.troubles, p.memory.Short, p.unavailableReason)
	probes := telemetry.Probes{Startup: p.seq.Snapshot, Draining: p.bus.Draining, Unavailable: p.unavailableReason, Gatherer: p.registry, Gate: opts.Gate}
	p.http, p.scrape = telemetry.NewServer(opts.Metrics, probes), telemetry.NewServer(opts.Scrape, probes)
	p.http.Profiles()
	var names []string
	for _, s := range services {
		names = append(names, s.Name())
	}
	if err := p.openDataDir(); err != nil {
		return nil, err
	}
	p.control = control.New(control.Config{Addr: opts.Control, Keys: p.Keys(), Admit: p.checkNodeKey, Gate: opts.Gate}, control.Probes{
		Startup: p.seq.Snapshot, Draining: p.bus.Draining, Unavailable: p.unavailableReason,
		Services: names, Drain: p.Shutdown, Troubles: p.describeTroubles,
	})
	telemetry.Queue(p.registry, "control_calls", p.control.Calls, nil)
	base := p.newEnv("process")
	if opts.Cluster != nil {
		if err := p.openTransport(*opts.Cluster); err != nil {
			return nil, errors.Join(err, p.abortStartup(err))
		}
		p.registry.MustRegister(p.certs.keys)
		p.certs.registerTasks(p, base)
		p.cluster.registerTasks(base)
		p.keepLease(base)
	}
	if opts.Metrics != "" {
		if err := p.http.Listen(); err != nil {
			return nil, errors.Join(err, p.abortStartup(err))
		}
		base.Go(lifecycle.Boot, "health and metrics", p.http.Serve, StopIn(lifecycle.Closed))
	}
	if opts.Scrape != "" {
		if err := p.scrape.Listen(); err != nil {
			return nil, errors.Join(err, p.abortStartup(err))
		}
		if len(opts.Gate.From) == 0 && opts.Gate.Password == "" {
			p.log.Warn("--scrape serves only this machine: allow networks with --scrape-from, or set --scrape-password-file")
		}
		base.Go(lifecycle.Boot, "metrics for others", p.scrape.Serve, StopIn(lifecycle.Closed))
	}
	if opts.Control != "" {
		if err := p.control.Listen(); err != nil {
			return nil, errors.Join(err, p.abortStartup(err))
		}
		base.Go(lifecycle.Boot, "control", p.control.Serve, StopIn(lifecycle.Closed))
	}
	for _, s := range services {
		if err := buildService(s, p.newEnv(s.Name())); err != nil {
			err = fmt.Errorf("%s: %w", s.Name(), err)
			return nil, errors.Join(err, p.abortStartup(err))
		}
	}
	p.checker.scheduleChecks(base)
	go p.watchStartup()
	p.seq.Start()
	return p, nil
}

// firstNode is the default name of a standalone server and of the first node of a cluster.
const firstNode = "n1"

// openDataDir locks the data directory and loads or creates the process's identity.
func (p *Process) openDataDir() error {
	p.id = Identity{Node: p.opts.Node, Role: p.opts.Role, Epoch: 1}
	first := p.id.Node == "" && p.id.Role == "" && (p.opts.Cluster == nil || len(p.opts.Cluster.Join) == 0)
	if p.opts.DataDir == "" {
		if first {
			p.id.Node = firstNode
		}
		return nil
	}
	number := 0
	if p.opts.Role != "" && p.opts.Node == "" {
		number = containerNumber(string(p.opts.Role) + "-svc")
	}
	lock, err := p.lockDataDir(number)
	if err != nil {
		return err
	}
	if _, err := ReadIdentity(p.opts.DataDir); p.id.Node == "" && errors.Is(err, fs.ErrNotExist) {
		if p.id.Node = firstNode; !first {
			p.id.Node = generateName(p.id.Role, number)
		}
	}
	if p.id, err = Boot(p.opts.DataDir, p.id.Role, p.id.Node); err == nil && p.opts.Cluster != nil {
		if p.id.Role == "" {
			p.id.Role = pki.All
		}
		p.certs, err = newCertificates(*p.opts.Cluster, p.id, p.opts.DataDir)
	}
	if err != nil {
		lock.Close()
		return err
	}
	p.bus.OnDrain(lifecycle.Closed, "process: data directory lock", func(context.Context) error { return lock.Close() })
	return nil
}

// lockDataDir locks the data directory. With Claim, it prefers the subdirectory with the given number.
func (p *Process) lockDataDir(number int) (lock *os.File, err error) {
	if !p.opts.Claim {
		return lockOwn(p.opts.DataDir)
	}
	p.opts.DataDir, lock, err = ClaimDir(p.opts.DataDir, number)
	return lock, err
}

// buildService calls the service's Build method and converts a panic to an error.
func buildService(s Service, env *Env) error {
	return callRecovering(context.Background(), func(context.Context) error { return s.Build(env) })
}

// abortStartup cleans up after a startup that failed in Build.
func (p *Process) abortStartup(err error) error {
	p.seq.Fail(err)
	p.bus.Shutdown(err)
	p.bus.Wait()
	p.control.Close()
	return errors.Join(p.http.Close(), p.scrape.Close())
}

func (p *Process) newEnv(service string) *Env {
	return &Env{p: p, service: service, log: p.log.With("service", service)}
}

// startupContext returns a context that ends when parent ends or shutdown begins.
func (p *Process) startupContext(parent context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	go func() {
		select {
		case <-p.bus.Signal():
			cancel(lifecycle.ErrDraining)
		case <-p.seq.Done():
			cancel(p.seq.Err())
		case <-ctx.Done():
		}
	}()
	return ctx, func() { cancel(nil) }
}

// watchStartup shuts the process down when startup fails, and ends startup when
// shutdown comes first.
func (p *Process) watchStartup() {
	select {
	case <-p.seq.Done():
		p.bus.Shutdown(p.seq.Err())
	case <-p.bus.Signal():
		p.seq.Fail(lifecycle.ErrDraining)
	}
	p.control.Changed()
}

// fail shuts the process down because of err.
func (p *Process) fail(err error) {
	p.log.Error("shutting down", "error", err)
	p.seq.Fail(err)
	p.bus.Shutdown(err)
}

// Ready waits until startup has completed. It returns an error if startup fails or ctx ends first.
func (p *Process) Ready(ctx context.Context) error {
	return p.seq.Await(ctx, lifecycle.GatewayEnable)
}

// Shutdown begins a graceful shutdown. Further calls have no effect.
func (p *Process) Shutdown() { p.bus.Shutdown(nil) }

// Hurry begins a shutdown, or speeds up the one in progress, so that it waits only for the log's
// fsync.
func (p *Process) Hurry() { p.bus.Hurry() }

// Wait waits until the process has shut down. It returns nil after a graceful shutdown, and
// otherwise the failure that caused it.
func (p *Process) Wait() error {
	p.bus.Wait()
	if reason := p.bus.Reason(); reason != nil && !errors.Is(reason, lifecycle.ErrDraining) {
		return reason
	}
	return nil
}

// Done is closed when the process has shut down.
func (p *Process) Done() <-chan struct{} { return p.bus.Done() }

// Stop shuts the process down and waits for that. If ctx ends first, it calls Hurry.
func (p *Process) Stop(ctx context.Context) error {
	p.bus.Shutdown(nil)
	select {
	case <-p.bus.Done():
	case <-ctx.Done():
		p.bus.Hurry()
	}
	return p.Wait()
}

// Report waits for the shutdown and returns its report.
func (p *Process) Report() *lifecycle.Report { return p.bus.Wait() }

// Identity returns the process's name, role and boot epoch.
func (p *Process) Identity() Identity { return p.id }

// Keys returns the process's certificates, or nil in a standalone server.
func (p *Process) Keys() *pki.Keyring {
	if p.certs == nil {
		return nil
	}
	return p.certs.keys
}

// Snapshot returns the progress of startup.
func (p *Process) Snapshot() lifecycle.Snapshot { return p.seq.Snapshot() }

// DataDir is the process's data directory.
func (p *Process) DataDir() string { return p.opts.DataDir }

// MetricsAddr returns the address for health checks and metrics, or "" if it is disabled.
func (p *Process) MetricsAddr() string { return p.http.Addr() }

// ControlAddr returns the address of the control interface, or "" if it is disabled.
func (p *Process) ControlAddr() string { return p.control.Addr() }

// Advertised returns the address at which other processes reach the control interface, or "" for a
// standalone server.
func (p *Process) Advertised() string {
	if p.cluster == nil {
		return ""
	}
	return p.cluster.selfNode().Control
}

// describeTroubles returns the current problems of the running process. Each has advice on a second
// line.
func (p *Process) describeTroubles() (all []string) {
	troubles := p.panics.Findings()
	for _, f := range p.troubles {
		troubles = append(troubles, f())
	}
	for _, err := range troubles {
		if err != nil {
			e := dberr.From(err)
			all = append(all, e.Error()+"\n"+cmp.Or(e.Hint, e.Code.Info().Advice))
		}
	}
	return all
}

func (p *Process) phaseChanged() {
	p.control.Changed()
	if p.seq.Ready() {
		p.log.Info("ready", "after", time.Since(p.started).Round(time.Millisecond))
	}
}

func (p *Process) drainEntered(d lifecycle.Drain) {
	p.log.Debug("shutdown", "phase", d.String())
}

// logReport logs the shutdown report as one machine-readable line. On a terminal, it logs only the
// tasks that did not finish in time.
func (p *Process) logReport() {
	r := p.bus.Wait()
	if p.opts.People {
		if s := r.Summary(); s != "" {
			p.log.Warn("shut down", "unfinished", s)
		}
		return
	}
	level := slog.LevelInfo
	if len(r.Offenders) > 0 {
		level = slog.LevelWarn
	}
	p.log.Log(context.Background(), level, "shut down", "report", r.JSON())
}
