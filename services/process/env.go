package process

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"runtime/debug"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/lifecycle"
	"nodedb.internal/services/cluster/raftnet"
	"nodedb.internal/services/cluster/swim/detector"
	"nodedb.internal/services/rpc/pki"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/exec"
)

// Env is the interface through which a service uses its process.
type Env struct {
	p       *Process
	service string
	log     *slog.Logger
}

// TaskError tells which task failed, and why.
type TaskError struct {
	Service, Task string
	Cause         error
}

// Error names service, task and cause.
func (e *TaskError) Error() string { return fmt.Sprintf("%s: %s: %v", e.Service, e.Task, e.Cause) }

// Unwrap returns the cause.
func (e *TaskError) Unwrap() error { return e.Cause }

// PanicError is the error of a task that panicked.
type PanicError struct {
	Value any
	Stack []byte
}

// Error returns the panic's value as text.
func (e *PanicError) Error() string { return fmt.Sprintf("panic: %v", e.Value) }

// Unwrap returns the panic's value if it is an error.
func (e *PanicError) Unwrap() error {
	err, _ := e.Value.(error)
	return err
}

var errGoexit = errors.New("the goroutine exited without returning")

// Hold runs f in phase p, and keeps the phase from passing until f returns. An error from f fails
// startup. The context of f ends when startup fails or shutdown begins.
func (e *Env) Hold(p lifecycle.Phase, name string, f func(context.Context) error) {
	gate := e.p.seq.Register(p, e.taskLabel(name))
	task := e.p.bus.Register(lifecycle.DrainOf(p), e.taskLabel(name))
	go func() {
		defer gate.Drop()
		ctx, cancel := e.p.startupContext(task.Context())
		defer cancel()
		if err := e.p.seq.AwaitEntry(ctx, p); err != nil {
			task.End(nil)
			gate.Fail(err)
			return
		}
		err := callRecovering(ctx, f)
		task.End(nil)
		if err != nil {
			gate.Fail(e.wrapTaskError(name, err))
			return
		}
		gate.Fire()
	}()
}

// TaskOption changes how Go treats a task.
type TaskOption func(*taskOptions)

type taskOptions struct{ drain lifecycle.Drain }

// StopIn chooses the shutdown phase in which the task stops. The default is lifecycle.DrainOf of
// the phase after which it starts.
func StopIn(d lifecycle.Drain) TaskOption { return func(o *taskOptions) { o.drain = d } }

// Go runs f once phase p has passed. The context of f ends when the task's shutdown phase begins.
// Running work may continue under lifecycle.Hard(ctx) until the phase's budget is used up. If f
// returns an error before its context ends, the process shuts down. Returning nil just ends the
// task.
func (e *Env) Go(p lifecycle.Phase, name string, f func(context.Context) error, opts ...TaskOption) {
	o := taskOptions{drain: lifecycle.DrainOf(p)}
	for _, opt := range opts {
		opt(&o)
	}
	task := e.p.bus.Register(o.drain, e.taskLabel(name))
	go func() {
		ctx, cancel := e.p.startupContext(task.Context())
		err := e.p.seq.Await(ctx, p)
		cancel()
		if err != nil { // startup failed, or shutdown came first
			task.End(nil)
			return
		}
		err = callRecovering(task.Context(), f)
		if err != nil && task.Context().Err() == nil {
			e.p.fail(e.wrapTaskError(name, err))
		}
		task.End(err)
	}()
}

// Drain runs f in a shutdown phase, whether or not startup completed. The context of f ends when
// the phase's budget is used up. If the phase has already begun, Drain returns false and f never
// runs.
func (e *Env) Drain(d lifecycle.Drain, name string, f func(context.Context) error) bool {
	return e.p.bus.OnDrain(d, e.taskLabel(name), f)
}

// Leave runs f before the phases of a graceful shutdown, while all services still work. See
// lifecycle.Bus.OnLeave.
func (e *Env) Leave(name string, f func(context.Context) error) bool {
	return e.p.bus.OnLeave(e.taskLabel(name), f)
}

// Await returns when phase p has passed.
func (e *Env) Await(ctx context.Context, p lifecycle.Phase) error { return e.p.seq.Await(ctx, p) }

// Fatal starts to shut the process down and returns immediately. Use it for errors after which it
// is unsafe to continue, such as a failed fsync.
func (e *Env) Fatal(err error) { e.p.fail(&TaskError{Service: e.service, Task: "fatal", Cause: err}) }

// Ready reports whether every phase of startup has passed, shutdown was not
// asked for, and the process is not unavailable.
func (e *Env) Ready() bool { return e.p.seq.Ready() && !e.p.bus.Draining() && e.Unavailable() == nil }

// Unavailable returns an error while the process cannot reach a quorum of the metadata
// group, and nil otherwise. The process keeps running and recovers by itself.
func (e *Env) Unavailable() error { return e.p.unavailableReason() }

// LeaderTimeout is how long a request waits for a shard to have a leader before it fails.
func (e *Env) LeaderTimeout() time.Duration { return e.p.opts.LeaderTimeout }

// Draining returns a channel that is closed when shutdown is requested.
func (e *Env) Draining() <-chan struct{} { return e.p.bus.Signal() }

// Stopping returns the current shutdown phase, or "" before shutdown, and whether a failure caused
// the shutdown.
func (e *Env) Stopping() (phase string, failed bool) {
	reason := e.p.bus.Reason()
	return e.p.bus.Phase(), reason != nil && !errors.Is(reason, lifecycle.ErrDraining)
}

// Lifecycle returns the process's Sequencer, for its Snapshot.
func (e *Env) Lifecycle() *lifecycle.Sequencer { return e.p.seq }

// Directory finds the services of the cluster.
func (e *Env) Directory() rpcclient.Directory {
	if c := e.p.cluster; c != nil {
		return c.dir
	}
	return e.p.loop
}

// Catalog returns this process's copy of the catalog, which all its services share. It is kept up
// to date from the MetadataReplay phase on. Call Catalog during Build.
func (e *Env) Catalog() *catalog.Follower {
	if e.p.cluster == nil {
		e.p.following.Do(func() { e.followCatalog(lifecycle.MetadataReplay) })
	}
	return &e.p.catalog
}

// Registries returns the access control registries, which all services of the process share.
func (e *Env) Registries() *security.Registries { return e.p.registries }

// followCatalog keeps the catalog up to date, starting after the given phase.
func (e *Env) followCatalog(from lifecycle.Phase) {
	e.p.checker.replace = make(chan replacement)
	e.Go(from, "catalog watch", func(ctx context.Context) error {
		e.p.checker.followCatalog(ctx, e.Directory().Membership(), e.Logger())
		return nil
	}, StopIn(lifecycle.DrainingEventPlane))
}

// Clustered reports whether the process belongs to a cluster.
func (e *Env) Clustered() bool { return e.p.cluster != nil }

// Lossless reports whether requests to services and their responses can never be lost. This holds
// in a standalone server without a test interceptor.
func (e *Env) Lossless() bool { return !e.Clustered() && e.p.opts.Intercept == nil }

// Joins reports whether the process was started with --join.
func (e *Env) Joins() bool { return e.p.cluster != nil && len(e.p.cluster.cfg.Join) > 0 }

// Raft returns the network for the process's Raft groups, or nil in a standalone server.
func (e *Env) Raft() *raftnet.Network {
	if c := e.p.cluster; c != nil {
		return c.network
	}
	return nil
}

// registerTimeout limits one attempt to register this process.
const registerTimeout = 5 * time.Second

// Register asks the members to register this process with the addresses in self. Processes that are
// not members are registered when they join.
func (e *Env) Register(ctx context.Context, self catalog.Node) error {
	ctx, cancel := context.WithTimeout(ctx, registerTimeout)
	defer cancel()
	j := e.p.certs.newJoiner(e.p)
	j.Control, j.Transport = self.Control, self.Transport
	return j.Join(ctx)
}

// Spread waits until the other processes have the given catalog version. See
// rpcclient.Cluster.Spread.
func (e *Env) Spread(ctx context.Context, version uint64) {
	if c := e.p.cluster; c != nil {
		c.dir.Spread(ctx, version)
	}
}

// Self is this process as the catalog has it. Its addresses may be empty until the
// WALRecovery phase has passed, because startup may have to wait for a name to resolve.
func (e *Env) Self() catalog.Node {
	if c := e.p.cluster; c != nil {
		return c.selfNode()
	}
	return catalog.Node{Name: e.Node(), Role: catalog.RoleAll}
}

// Liveness returns the failure detector, or nil in a standalone server.
func (e *Env) Liveness() *detector.Detector {
	if c := e.p.cluster; c != nil {
		return c.members
	}
	return nil
}

// Serve registers impl as this process's implementation of rpcclient.Membership, Storage, Gateway
// or Frontend, so that the Directory finds it.
func (e *Env) Serve(impl any) { e.p.loop.Serve(impl) }

// Trouble registers a function that reports a problem of a running service, or nil if there is
// none. The control interface may call f at any time. Call Trouble during Build.
func (e *Env) Trouble(f func() error) { e.p.troubles = append(e.p.troubles, f) }

// Requests registers a function that returns the cumulative duration of all client requests. The
// process uses it to adjust GOMAXPROCS. Call Requests during Build.
func (e *Env) Requests(f func() time.Duration) {
	if e.p.opts.Role == "" {
		e.p.requests = f
	}
}

// Logger returns the service's logger.
func (e *Env) Logger() *slog.Logger { return e.log }

// QueryMemory returns the memory pool that all queries of the process share.
func (e *Env) QueryMemory() *exec.Pool { return e.p.memory }

// Metrics is where the process's metrics are registered.
func (e *Env) Metrics() prometheus.Registerer { return e.p.registry }

// Handle adds a handler to the process's metrics and health server.
func (e *Env) Handle(pattern string, h http.Handler) { e.p.http.Handle(pattern, h) }

// ControlAddr returns the address of the control interface, or "" if it is disabled.
func (e *Env) ControlAddr() string { return e.p.control.Addr() }

// DataDir returns the process's data directory, which exists and is locked. Each service uses its
// own subdirectory.
func (e *Env) DataDir() string { return e.p.opts.DataDir }

// Node is the process's name in the cluster.
func (e *Env) Node() string { return e.p.id.Node }

// Identity returns the process's name, role and boot epoch.
func (e *Env) Identity() Identity { return e.p.id }

// Keys returns the process's certificates, or nil in a standalone server.
func (e *Env) Keys() *pki.Keyring { return e.p.Keys() }

// Admission returns the Admission with which other processes join, or nil if this process lacks the
// CA key.
func (e *Env) Admission() *pki.Admission { return e.p.certs.admission() }

// Control lets f add gRPC services to the control interface. Call it during Build. Each method
// needs an entry in the methods table of package control.
func (e *Env) Control(f func(grpc.ServiceRegistrar)) { e.p.control.Register(f) }

func (e *Env) taskLabel(name string) string { return e.service + ": " + name }

func (e *Env) wrapTaskError(task string, err error) error {
	var p *PanicError
	if errors.As(err, &p) {
		e.log.Error("task panicked", "task", task, "panic", p.Value, "stack", string(p.Stack))
	}
	return &TaskError{Service: e.service, Task: task, Cause: err}
}

// callRecovering runs f, and converts a panic or a call of runtime.Goexit to an error.
func callRecovering(ctx context.Context, f func(context.Context) error) (err error) {
	done := make(chan error, 1)
	go func() {
		err := errGoexit
		defer func() {
			if v := recover(); v != nil {
				err = &PanicError{Value: v, Stack: debug.Stack()}
			}
			done <- err
		}()
		err = f(ctx)
	}()
	return <-done
}
