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

// Env is what a process offers to one of its services.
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

// PanicError is what a panic of a task becomes.
type PanicError struct {
	Value any
	Stack []byte
}

// Error returns what was panicked with.
func (e *PanicError) Error() string { return fmt.Sprintf("panic: %v", e.Value) }

// Unwrap returns the panic's value if it is an error.
func (e *PanicError) Unwrap() error {
	err, _ := e.Value.(error)
	return err
}

var errGoexit = errors.New("the goroutine exited without returning")

// Hold runs f in phase p and keeps the phase from passing until it returns. Its
// error fails startup, and every waiter with it. ctx ends when startup fails or
// shutdown begins.
func (e *Env) Hold(p lifecycle.Phase, name string, f func(context.Context) error) {
	gate := e.p.seq.Register(p, e.label(name))
	task := e.p.bus.Register(lifecycle.DrainOf(p), e.label(name))
	go func() {
		defer gate.Drop()
		ctx, cancel := e.p.startupContext(task.Context())
		defer cancel()
		if err := e.p.seq.AwaitEntry(ctx, p); err != nil {
			task.End(nil)
			gate.Fail(err)
			return
		}
		err := call(ctx, f)
		task.End(nil)
		if err != nil {
			gate.Fail(e.failure(name, err))
			return
		}
		gate.Fire()
	}()
}

// TaskOption changes how Go treats a task.
type TaskOption func(*taskOptions)

type taskOptions struct{ drain lifecycle.Drain }

// StopIn chooses the phase of shutdown in which the task stops. The default is
// lifecycle.DrainOf of the phase that it starts behind.
func StopIn(d lifecycle.Drain) TaskOption { return func(o *taskOptions) { o.drain = d } }

// Go runs f once phase p has passed. ctx ends when the task's phase of shutdown
// begins; work in flight may go on under lifecycle.Hard(ctx) until the phase's
// budget is used up. An error before that shuts the process down; nil is a task
// that had nothing more to do.
func (e *Env) Go(p lifecycle.Phase, name string, f func(context.Context) error, opts ...TaskOption) {
	o := taskOptions{drain: lifecycle.DrainOf(p)}
	for _, opt := range opts {
		opt(&o)
	}
	task := e.p.bus.Register(o.drain, e.label(name))
	go func() {
		ctx, cancel := e.p.startupContext(task.Context())
		err := e.p.seq.Await(ctx, p)
		cancel()
		if err != nil { // startup failed, or shutdown came first
			task.End(nil)
			return
		}
		err = call(task.Context(), f)
		if err != nil && task.Context().Err() == nil {
			e.p.fail(e.failure(name, err))
		}
		task.End(err)
	}()
}

// Drain runs f in a phase of shutdown, whether or not startup was complete. ctx
// ends with the phase's budget. It reports false, and does not run f, where the
// phase has begun already.
func (e *Env) Drain(d lifecycle.Drain, name string, f func(context.Context) error) bool {
	return e.p.bus.OnDrain(d, e.label(name), f)
}

// Leave runs f in an orderly stop before the phases of shutdown, while everything
// still serves: see lifecycle.Bus.OnLeave.
func (e *Env) Leave(name string, f func(context.Context) error) bool {
	return e.p.bus.OnLeave(e.label(name), f)
}

// Await returns when phase p has passed.
func (e *Env) Await(ctx context.Context, p lifecycle.Phase) error { return e.p.seq.Await(ctx, p) }

// Fatal shuts the process down because of err: for what must not be survived,
// such as a failed fsync. It returns at once.
func (e *Env) Fatal(err error) { e.p.fail(&TaskError{Service: e.service, Task: "fatal", Cause: err}) }

// Ready reports whether every phase of startup has passed, shutdown was not
// asked for, and the process is not unavailable.
func (e *Env) Ready() bool { return e.p.seq.Ready() && !e.p.bus.Draining() && e.Unavailable() == nil }

// Unavailable returns an error while the process cannot reach a quorum of the metadata
// group, and nil otherwise. The process keeps running and recovers by itself.
func (e *Env) Unavailable() error { return e.p.unavailable() }

// LeaderTimeout is how long a request waits for a shard to have a leader before it fails.
func (e *Env) LeaderTimeout() time.Duration { return e.p.opts.LeaderTimeout }

// Draining is closed when shutdown is asked for.
func (e *Env) Draining() <-chan struct{} { return e.p.bus.Signal() }

// Stopping returns the phase of shutdown, "" before it, and whether a failure is its reason.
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

// Catalog returns the catalog as this process knows it: all of its services see the same. It
// is followed from MetadataReplay on. Call it in Build.
func (e *Env) Catalog() *catalog.Follower {
	if e.p.cluster == nil {
		e.p.following.Do(func() { e.follow(lifecycle.MetadataReplay) })
	}
	return &e.p.catalog
}

// Registries returns what this process decides about access by: all of its services have the same.
func (e *Env) Registries() *security.Registries { return e.p.registries }

// follow keeps the catalog from a phase on.
func (e *Env) follow(from lifecycle.Phase) {
	e.p.checker.replace = make(chan replacement)
	e.Go(from, "catalog watch", func(ctx context.Context) error {
		e.p.checker.follow(ctx, e.Directory().Membership(), e.Logger())
		return nil
	}, StopIn(lifecycle.DrainingEventPlane))
}

// Clustered tells whether the process is one of several.
func (e *Env) Clustered() bool { return e.p.cluster != nil }

// Lossless tells whether all that the process asks of a service reaches it, and is answered.
func (e *Env) Lossless() bool { return !e.Clustered() && e.p.opts.Intercept == nil }

// Joins tells whether the process was told whom to join.
func (e *Env) Joins() bool { return e.p.cluster != nil && len(e.p.cluster.cfg.Join) > 0 }

// Raft is the network of the process's Raft groups; nil in a process alone.
func (e *Env) Raft() *raftnet.Network {
	if c := e.p.cluster; c != nil {
		return c.network
	}
	return nil
}

// registerTimeout is for one attempt to have this process registered.
const registerTimeout = 5 * time.Second

// Register asks the members to register this process as self says. Processes that
// are no members are registered when they join.
func (e *Env) Register(ctx context.Context, self catalog.Node) error {
	ctx, cancel := context.WithTimeout(ctx, registerTimeout)
	defer cancel()
	j := e.p.certs.joiner(e.p)
	j.Control, j.Transport = self.Control, self.Transport
	return j.Join(ctx)
}

// Spread waits until other processes have the catalog of that version: see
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
		return c.self()
	}
	return catalog.Node{Name: e.Node(), Role: catalog.RoleAll}
}

// Liveness is the failure detector: it tells which other processes are alive, and who
// says so. It is nil in a process alone.
func (e *Env) Liveness() *detector.Detector {
	if c := e.p.cluster; c != nil {
		return c.members
	}
	return nil
}

// Serve makes impl, a rpcclient.Membership, Storage, Gateway or Frontend, the process's
// own, so that the Directory finds it.
func (e *Env) Serve(impl any) { e.p.loop.Serve(impl) }

// Trouble has the control interface tell what hinders the service although it runs:
// f is asked for it, and may be called at any time. It is called within Build.
func (e *Env) Trouble(f func() error) { e.p.troubles = append(e.p.troubles, f) }

// Requests tells how busy clients keep the process: f returns the time that all their
// requests have taken together. It is called within Build.
func (e *Env) Requests(f func() time.Duration) {
	if e.p.opts.Role == "" {
		e.p.requests = f
	}
}

// Logger returns the service's logger.
func (e *Env) Logger() *slog.Logger { return e.log }

// QueryMemory is what the executions of all services of the process share.
func (e *Env) QueryMemory() *exec.Pool { return e.p.memory }

// Metrics is where the process's metrics are registered.
func (e *Env) Metrics() prometheus.Registerer { return e.p.registry }

// Handle adds a handler to the process's metrics and health server.
func (e *Env) Handle(pattern string, h http.Handler) { e.p.http.Handle(pattern, h) }

// ControlAddr is where the control interface is served; empty if nowhere.
func (e *Env) ControlAddr() string { return e.p.control.Addr() }

// DataDir is the process's directory; it exists and is locked. Each service
// keeps to a directory of its own within.
func (e *Env) DataDir() string { return e.p.opts.DataDir }

// Node is the process's name in the cluster.
func (e *Env) Node() string { return e.p.id.Node }

// Identity is who the process is: name, role, boot epoch.
func (e *Env) Identity() Identity { return e.p.id }

// Keys are the process's certificates, nil if it is alone.
func (e *Env) Keys() *pki.Keyring { return e.p.Keys() }

// Admission admits processes to the cluster, nil where the authority's key is
// not at hand.
func (e *Env) Admission() *pki.Admission { return e.p.certs.admission() }

// Control lets f add gRPC services to the control interface. It is called within
// Build. Each method needs an entry in api's table of methods.
func (e *Env) Control(f func(grpc.ServiceRegistrar)) { e.p.control.Register(f) }

func (e *Env) label(name string) string { return e.service + ": " + name }

func (e *Env) failure(task string, err error) error {
	var p *PanicError
	if errors.As(err, &p) {
		e.log.Error("task panicked", "task", task, "panic", p.Value, "stack", string(p.Stack))
	}
	return &TaskError{Service: e.service, Task: task, Cause: err}
}

// call runs f and makes an error of a panic, and of an exit by runtime.Goexit.
func call(ctx context.Context, f func(context.Context) error) (err error) {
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
