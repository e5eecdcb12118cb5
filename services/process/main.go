package process

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"sync"
	"syscall"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/mattn/go-isatty"
	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/config"
	"nodedb.internal/services/base/telemetry"
	"nodedb.internal/services/rpc/pki"
	"nodedb.internal/services/rpc/rpcclient"
)

// Settings are the settings that every process has.
type Settings struct {
	File     string // configuration file
	DataDir  string
	Claim    bool     // use a free subdirectory of DataDir
	Role     pki.Role // has no flag; empty means all services
	Node     string
	Metrics  string
	Scrape   string
	Gate     telemetry.Gate
	Control  string
	Log      telemetry.LogConfig
	LameDuck time.Duration
	Budget   time.Duration
	Leave    time.Duration
	Memory   config.Size
	Check    time.Duration
	Lease    time.Duration
	// LeaderTimeout is described in Options. Zero selects the default.
	LeaderTimeout time.Duration
	// Cluster is nil for a process that is always standalone.
	Cluster *Cluster
	// Open makes a process that runs all services a cluster node. Otherwise Cluster is ignored,
	// unless it has Join addresses.
	Open bool
}

// DefaultSettings returns the defaults of a process.
func DefaultSettings(name string) Settings {
	return Settings{
		DataDir: "./" + name + "-data",
		Metrics: "127.0.0.1:7402",
		Log:     telemetry.LogConfig{Level: "warn", Format: "text"},
		Budget:  500 * time.Millisecond,
		Leave:   5 * time.Second,
		Check:   defaultCheckEvery,
	}
}

// Configure registers the settings.
func (c *Settings) Configure(set *config.Set) {
	c.LeaderTimeout = cmp.Or(c.LeaderTimeout, rpcclient.DefaultLeaderTimeout)
	set.StartGroup("Process")
	set.String(&c.File, "config", "YAML file with settings")
	set.String(&c.DataDir, "data", "data directory; only one process can use it at a time")
	set.Bool(&c.Claim, "data-claim", "use an unlocked subdirectory of --data, so that several processes can share a volume")
	set.String(&c.Node, "node", "name of this process in the cluster (default: n1 for nodedb start without --join, otherwise a generated name)")
	set.StartGroup("Monitoring and logging")
	set.String(&c.Metrics, "metrics", "HTTP listen address for /livez, /startupz, /readyz, /metrics and /debug/pprof; empty: disabled")
	set.String(&c.Scrape, "scrape", "second HTTP listen address for health checks and /metrics, without /debug/pprof, for Prometheus on other machines; empty: disabled")
	var from, passwordFile string
	set.String(&from, "scrape-from", "comma-separated networks that may read health checks and metrics without a password; local: the networks of this machine")
	set.String(&passwordFile, "scrape-password-file", "file with a password that lets any machine read health checks, metrics and profiles")
	set.Check(func() (err error) {
		c.Gate, err = telemetry.ParseGate(splitList(from), passwordFile)
		return err
	})
	set.String(&c.Control, "control", "listen address of the gRPC control interface, which reports health and startup progress; empty: disabled")
	set.String(&c.Log.Level, "log-level", "minimum level of log messages: debug, info, warn or error")
	set.String(&c.Log.Format, "log-format", "format of log messages: text or json")
	set.StartGroup("Process")
	set.Duration(&c.LameDuck, "lame-duck", "how long to keep serving after a shutdown request, while reporting not ready")
	set.Duration(&c.Budget, "drain-budget", "time limit for each shutdown phase")
	set.Duration(&c.Leave, "leave-budget", "time limit for finishing open transactions and handing work over to other processes, before the shutdown phases begin")
	set.Size(&c.Memory, "query-memory", "total memory for all queries in this process; 0: a quarter of the available memory")
	set.Duration(&c.Check, "check-interval", "interval between recovery checks")
	set.Duration(&c.Lease, "privilege-lease", "how long a gateway or frontend keeps serving clients without contact to the metadata leader; 0: no limit")
	set.Alias("rights-lease", "privilege-lease")
	set.Check(func() error {
		if c.Check < time.Second || c.Lease != 0 && c.Lease < minLease {
			return errors.New("check-interval, and privilege-lease unless it is 0, must be at least 1s")
		}
		return nil
	})
	set.Duration(&c.LeaderTimeout, "leader-timeout", "how long a statement waits for a shard or the metadata group to have a leader before it fails")
	set.Check(func() error {
		if c.LeaderTimeout < time.Second {
			return errors.New("leader-timeout must be at least 1s")
		}
		return nil
	})
	set.Check(func() error { return c.Log.Validate() })
	if c.Cluster != nil {
		set.StartGroup("Cluster")
		if c.Role == "" {
			set.Bool(&c.Open, "cluster", "run as a cluster node that other processes can join at --advertise")
		}
		c.Cluster.registerSettings(set)
		if c.Role == "" {
			set.Check(c.chooseMode)
		}
	}
	set.Check(func() error {
		if c.LameDuck < 0 || c.Budget <= 0 {
			return fmt.Errorf("lame-duck must not be negative, and drain-budget must be positive")
		}
		return nil
	})
}

// chooseMode decides whether a process that runs all services is standalone or a cluster node, and
// adjusts the settings accordingly.
func (c *Settings) chooseMode() error {
	joins := len(c.Cluster.Join) > 0
	if !c.Open && !joins {
		c.Cluster = nil
		return nil
	}
	if c.Cluster.Advertise == "" && !joins {
		return errors.New("cluster: pass the name or address at which other processes reach this one with --advertise HOST")
	}
	if c.Control == "" {
		c.Control = fmt.Sprintf(":%d", controlPorts[pki.Membership])
	}
	return nil
}

// Options returns the options for running a process with these settings. The process logs to w.
func (c *Settings) Options(name string, w io.Writer) (Options, error) {
	log, err := telemetry.NewLogger(w, c.Log)
	if err != nil {
		return Options{}, err
	}
	return Options{
		Name: name, Claim: c.Claim, Role: c.Role, Cluster: c.Cluster, DataDir: c.DataDir, Node: c.Node, Metrics: c.Metrics, Scrape: c.Scrape, Control: c.Control, Logger: log,
		Gate: c.Gate, People: c.Log.Format == "text" && isTerminal(w),
		LameDuck: c.LameDuck, LeaveBudget: c.Leave, Budget: c.Budget, QueryMemory: int64(c.Memory),
		CheckEvery: c.Check, RightsLease: c.Lease, LeaderTimeout: c.LeaderTimeout,
	}, nil
}

// isTerminal tells whether w is a terminal.
func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && isatty.IsTerminal(f.Fd())
}

// Main runs services until a signal or a failure stops them, and exits.
func Main(name string, services ...Service) {
	Exit(name, Command(Spec{Name: name, Use: name}, services...).Execute())
}

// Exit ends the process. If err is not nil, Exit prints it to standard error and uses its exit
// code.
func Exit(name string, err error) {
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", name, err)
	}
	os.Exit(ExitCode(err))
}

// Spec describes the command that runs services.
type Spec struct {
	Name    string
	Use     string
	Short   string
	Long    string
	Example string
	// Settings holds the default settings. If it is nil, DefaultSettings is used.
	Settings *Settings
	// Prepare runs after the settings were loaded and before Start; may be nil.
	Prepare func(*Settings) error
	// Ready runs once every phase of startup has passed; may be nil.
	Ready func(ctx context.Context, p *Process) error
}

// Command returns the command that runs services.
func Command(spec Spec, services ...Service) *cobra.Command {
	settings := spec.Settings
	if settings == nil {
		d := DefaultSettings(spec.Name)
		settings = &d
	}
	set := config.NewSet(spec.Name)
	settings.Configure(set)
	for _, s := range services {
		if c, ok := s.(Configurable); ok {
			c.Configure(set)
		}
	}
	example := spec.Example
	if example == "" {
		example = fmt.Sprintf("  %s --data /var/lib/nodedb\n  NODEDB_LOG_LEVEL=info %s --config nodedb.yaml", spec.Use, spec.Use)
	}
	cmd := &cobra.Command{
		Use: spec.Use, Short: spec.Short, Long: spec.Long, Example: example,
		Args: cobra.NoArgs, SilenceUsage: true, SilenceErrors: true,
	}
	cmd.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return &UsageError{Cause: err} })
	cmd.Flags().SortFlags = false
	cmd.Flags().AddFlagSet(set.Flags())
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		file := settings.File
		if file == "" {
			file = os.Getenv("NODEDB_CONFIG")
		}
		if err := set.Load(file, os.LookupEnv); err != nil {
			return &UsageError{Cause: err}
		}
		if spec.Prepare != nil {
			if err := spec.Prepare(settings); err != nil {
				return err
			}
		}
		opts, err := settings.Options(spec.Name, cmd.ErrOrStderr())
		if err != nil {
			return &UsageError{Cause: err}
		}
		return runUntilStopped(cmd.Context(), opts, spec.Ready, services)
	}
	return cmd
}

// heapFloor is the size of a ballast allocation. It counts as heap but is never touched, so it uses
// no physical memory. The garbage collector runs whenever the heap has doubled, so without the
// ballast a process with a few megabytes of live data would collect many times per second.
const heapFloor = 32 << 20

// runUntilStopped starts the services and waits until they have stopped. The first SIGINT or SIGTERM, or the
// end of ctx, begins a graceful shutdown. A second signal stops waiting for tasks.
func runUntilStopped(ctx context.Context, opts Options, ready func(context.Context, *Process) error, services []Service) error {
	if ctx == nil {
		ctx = context.Background()
	}
	if err := clock.Check(); err != nil {
		return &UsageError{Cause: err}
	}
	// Make every file private, regardless of which code creates it.
	unix.Umask(0o077)
	running, stop := context.WithCancel(ctx)
	defer stop()
	// In a container, make the garbage collector work harder as memory use nears the limit. The
	// limit is refreshed because it can change at run time.
	if _, err := memlimit.Set(
		memlimit.WithProvider(memlimit.FromCgroup), memlimit.WithRatio(0.8), memlimit.WithRefreshInterval(running, limitEvery*fitEvery),
	); err != nil {
		opts.Logger.Debug("no cgroup memory limit was found", "reason", err)
	}
	ballast := make([]byte, heapFloor)
	defer runtime.KeepAlive(ballast)
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	defer signal.Stop(signals)
	p, err := Start(opts, services...)
	if err != nil {
		return err
	}
	var wg sync.WaitGroup
	wg.Go(func() { fitProcessors(running, p.requests) })
	defer wg.Wait()
	defer stop()
	go func() {
		stopped := false
		ended := ctx.Done()
		for {
			select {
			case <-signals:
			case <-ended:
				ended = nil
			case <-p.Done():
				return
			}
			if stopped {
				p.Hurry()
			} else {
				p.Shutdown()
			}
			stopped = true
		}
	}()
	if err := p.Ready(ctx); err == nil && ready != nil {
		if err := ready(ctx, p); err != nil {
			p.fail(err)
		}
	}
	err = p.Wait()
	p.logReport()
	return err
}
