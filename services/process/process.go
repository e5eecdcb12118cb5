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

// Options say how a process runs. The zero value of each field is its default.
type Options struct {
	Name    string
	DataDir string // created and locked; empty: none
	Claim   bool   // take a free directory within DataDir: see ClaimDir
	// Role is what the process is for; empty: all services.
	Role pki.Role
	// Node is the process's name in the cluster. Empty: the one that it had at its
	// last start, else n1 for a process of all services that joins nobody, and a made-up
	// one for others.
	Node string
	// Cluster makes the process one of several; nil is a process alone.
	Cluster *Cluster
	// Metrics is the address of health, metrics and pprof; empty: no server.
	Metrics string
	// Scrape is the address of health and metrics without pprof; empty: none.
	Scrape string
	// Gate says who beside this machine is answered there, and at a Control without certificates.
	Gate telemetry.Gate
	// Control is the address of the control interface, gRPC; empty: none.
	Control string
	Logger  *slog.Logger // default: silent
	People  bool         // the log goes to a terminal
	// QueryMemory is how many bytes all queries may keep together; 0 is a quarter of
	// the memory that there is.
	QueryMemory int64
	// CheckEvery is the time between recovery checks; 0 is ten minutes.
	CheckEvery time.Duration
	// RightsLease: see Env.Lease.
	RightsLease time.Duration
	// LeaderTimeout is how long a request waits for a shard or the metadata group to have a
	// leader before it fails. The default is 30 seconds.
	LeaderTimeout time.Duration
	// Intercept is a test's: see transport.Intercept.
	Intercept func(rpcclient.Conn) rpcclient.Conn
	// Budget and LameDuck: see lifecycle.BusConfig.
	Budget, LameDuck, LeaveBudget time.Duration
}

// Process is services that run.
type Process struct {
	opts     Options
	id       Identity
	certs    *certificates // nil: none
	log      *slog.Logger
	registry *prometheus.Registry
	http     *telemetry.Server
	scrape   *telemetry.Server
	control  *control.Server
	seq      *lifecycle.Sequencer
	bus      *lifecycle.Bus
	loop     *transport.Loopback
	cluster  *cluster             // nil: a process alone
	troubles []func() error       // its own and of services; complete before the control interface serves
	requests func() time.Duration // nil in a process of one service: see fitProcessors
	memory   *exec.Pool
	noQuorum atomic.Bool // see watchQuorum
	started  time.Time

	catalog    catalog.Follower
	following  sync.Once // where cluster does not see to it: see Env.Catalog
	registries *security.Registries
	lease      *security.Lease
	checker    *checker
	panics     panics.Recorder
}

// Start builds the services and begins startup; it does not await its end, see
// Ready. An error means that nothing runs.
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
	p.troubles = append(p.troubles, p.memory.Short, p.unavailable)
	probes := telemetry.Probes{Startup: p.seq.Snapshot, Draining: p.bus.Draining, Unavailable: p.unavailable, Gatherer: p.registry, Gate: opts.Gate}
	p.http, p.scrape = telemetry.NewServer(opts.Metrics, probes), telemetry.NewServer(opts.Scrape, probes)
	p.http.Profiles()
	var names []string
	for _, s := range services {
		names = append(names, s.Name())
	}
	if err := p.boot(); err != nil {
		return nil, err
	}
	p.control = control.New(control.Config{Addr: opts.Control, Keys: p.Keys(), Admit: p.admit, Gate: opts.Gate}, control.Probes{
		Startup: p.seq.Snapshot, Draining: p.bus.Draining, Unavailable: p.unavailable,
		Services: names, Drain: p.Shutdown, Troubles: p.sayTroubles,
	})
	telemetry.Queue(p.registry, "control_calls", p.control.Calls, nil)
	base := p.env("process")
	if opts.Cluster != nil {
		if err := p.enter(*opts.Cluster); err != nil {
			return nil, errors.Join(err, p.abandon(err))
		}
		p.registry.MustRegister(p.certs.keys)
		p.certs.run(p, base)
		p.cluster.run(base)
		p.keepLease(base)
	}
	if opts.Metrics != "" {
		if err := p.http.Listen(); err != nil {
			return nil, errors.Join(err, p.abandon(err))
		}
		base.Go(lifecycle.Boot, "health and metrics", p.http.Serve, StopIn(lifecycle.Closed))
	}
	if opts.Scrape != "" {
		if err := p.scrape.Listen(); err != nil {
			return nil, errors.Join(err, p.abandon(err))
		}
		if len(opts.Gate.From) == 0 && opts.Gate.Password == "" {
			p.log.Warn("--scrape answers this machine only: name networks with --scrape-from, or give --scrape-password-file")
		}
		base.Go(lifecycle.Boot, "metrics for others", p.scrape.Serve, StopIn(lifecycle.Closed))
	}
	if opts.Control != "" {
		if err := p.control.Listen(); err != nil {
			return nil, errors.Join(err, p.abandon(err))
		}
		base.Go(lifecycle.Boot, "control", p.control.Serve, StopIn(lifecycle.Closed))
	}
	for _, s := range services {
		if err := build(s, p.env(s.Name())); err != nil {
			err = fmt.Errorf("%s: %w", s.Name(), err)
			return nil, errors.Join(err, p.abandon(err))
		}
	}
	p.checker.schedule(base)
	go p.watchStartup()
	p.seq.Start()
	return p, nil
}

// firstNode is the name of a process that is alone, or the first of a cluster.
const firstNode = "n1"

// boot takes the data directory and finds out who the process is.
func (p *Process) boot() error {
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
		number = place(string(p.opts.Role) + "-svc")
	}
	lock, err := p.lock(number)
	if err != nil {
		return err
	}
	if _, err := ReadIdentity(p.opts.DataDir); p.id.Node == "" && errors.Is(err, fs.ErrNotExist) {
		if p.id.Node = firstNode; !first {
			p.id.Node = makeUpName(p.id.Role, number)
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

// lock takes the data directory: of those that are shared that of the number, if it can.
func (p *Process) lock(number int) (lock *os.File, err error) {
	if !p.opts.Claim {
		return lockOwn(p.opts.DataDir)
	}
	p.opts.DataDir, lock, err = ClaimDir(p.opts.DataDir, number)
	return lock, err
}

// build turns a panic of Build into an error.
func build(s Service, env *Env) error {
	return call(context.Background(), func(context.Context) error { return s.Build(env) })
}

// abandon undoes a start that failed in Build.
func (p *Process) abandon(err error) error {
	p.seq.Fail(err)
	p.bus.Shutdown(err)
	p.bus.Wait()
	p.control.Close()
	return errors.Join(p.http.Close(), p.scrape.Close())
}

func (p *Process) env(service string) *Env {
	return &Env{p: p, service: service, log: p.log.With("service", service)}
}

// startupContext ends with parent, and when shutdown begins.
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

// Ready returns nil when every phase of startup has passed, and else the reason
// why it never will.
func (p *Process) Ready(ctx context.Context) error {
	return p.seq.Await(ctx, lifecycle.GatewayEnable)
}

// Shutdown begins an orderly shutdown; more calls are the same shutdown.
func (p *Process) Shutdown() { p.bus.Shutdown(nil) }

// Hurry begins a shutdown, or takes the patience from the one under way: only
// the log's fsync is waited for.
func (p *Process) Hurry() { p.bus.Hurry() }

// Wait returns when the process has shut down: nil after an orderly stop, else
// why it stopped.
func (p *Process) Wait() error {
	p.bus.Wait()
	if reason := p.bus.Reason(); reason != nil && !errors.Is(reason, lifecycle.ErrDraining) {
		return reason
	}
	return nil
}

// Done is closed when the process has shut down.
func (p *Process) Done() <-chan struct{} { return p.bus.Done() }

// Stop shuts down and waits. When ctx ends first, it hurries.
func (p *Process) Stop(ctx context.Context) error {
	p.bus.Shutdown(nil)
	select {
	case <-p.bus.Done():
	case <-ctx.Done():
		p.bus.Hurry()
	}
	return p.Wait()
}

// Report returns what became of the shutdown, once there was one.
func (p *Process) Report() *lifecycle.Report { return p.bus.Wait() }

// Identity returns who the process is.
func (p *Process) Identity() Identity { return p.id }

// Keys are the process's certificates, nil if it is alone.
func (p *Process) Keys() *pki.Keyring {
	if p.certs == nil {
		return nil
	}
	return p.certs.keys
}

// Snapshot returns how far startup has come.
func (p *Process) Snapshot() lifecycle.Snapshot { return p.seq.Snapshot() }

// DataDir is the process's data directory.
func (p *Process) DataDir() string { return p.opts.DataDir }

// MetricsAddr is where health and metrics are served; empty if nowhere.
func (p *Process) MetricsAddr() string { return p.http.Addr() }

// ControlAddr is where the control interface is served; empty if nowhere.
func (p *Process) ControlAddr() string { return p.control.Addr() }

// Advertised is where other processes reach the control interface; empty for a process
// alone.
func (p *Process) Advertised() string {
	if p.cluster == nil {
		return ""
	}
	return p.cluster.self().Control
}

// sayTroubles returns what hinders the process although it runs, each with what to do about
// it on a line of its own.
func (p *Process) sayTroubles() (all []string) {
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

// logReport writes the report: one line, machine readable, or for people only what
// they may want to know.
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
