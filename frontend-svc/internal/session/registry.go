package session

import (
	"context"
	"maps"
	"slices"
	"sync"

	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
)

// Registry contains the sessions of a frontend, for all protocols. Gateways call it to list,
// interrupt and notify them. It is safe for concurrent use.
type Registry struct {
	node       string
	catalog    *catalog.Follower
	privileges *security.Registries
	dispatcher dispatcher
	cleanup    chan struct{} // signals that a temporary schema may have lost its session

	mu    sync.Mutex // guards byPID and last
	byPID map[int32]*backend
	last  int32
}

var _ rpcclient.Frontend = (*Registry)(nil)

// NewRegistry returns the Registry for the frontend on the named node.
func NewRegistry(node string, f *catalog.Follower) *Registry {
	r := &Registry{node: node, catalog: f, privileges: security.NewRegistries(), cleanup: make(chan struct{}, 1), byPID: map[int32]*backend{}, last: 1000}
	r.dispatcher.init()
	return r
}

// pids is the size of each frontend's PID range. A PID divided by pids is the number of its node.
const pids = 1_000_000

// add registers b under a PID that is unique in the cluster.
func (r *Registry) add(b *backend) {
	var base int32
	if n := r.catalog.Current().Node(r.node); n != nil {
		base = int32(n.Number) * pids
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for b.pid == 0 || r.byPID[b.pid] != nil {
		r.last = r.last%(pids-1) + 1
		b.pid = base + r.last
	}
	r.byPID[b.pid] = b
}

func (r *Registry) remove(b *backend) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byPID[b.pid] == b {
		delete(r.byPID, b.pid)
	}
	if r.catalog.Current().TempSchema(b.id) != nil {
		r.requestCleanup()
	}
}

// Sessions returns the current activity of all sessions.
func (r *Registry) Sessions(context.Context) (wire.Activities, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := make(wire.Activities, 0, len(r.byPID))
	for _, b := range r.byPID {
		all = append(all, b.activity())
	}
	return all, nil
}

// TerminateRevoked terminates the sessions whose login has lost access, even during a statement.
func (r *Registry) TerminateRevoked() {
	r.mu.Lock()
	all := slices.Collect(maps.Values(r.byPID))
	r.mu.Unlock()
	for _, b := range all {
		b.checkAccess()
	}
}

var errTerminated = dberr.New(dberr.AdminShutdown, "terminating connection due to administrator command")

// SetSecurity sets the security registries that authorize Interrupt. Call it before the Registry is
// used.
func (r *Registry) SetSecurity(rs *security.Registries) { r.privileges = rs }

// Interrupt cancels a session's running statement, or terminates the session. The requesting role
// needs the privileges of the session's user or of pg_signal_backend.
func (r *Registry) Interrupt(ctx context.Context, req *wire.Interruption) (bool, error) {
	r.mu.Lock()
	b := r.byPID[req.PID]
	r.mu.Unlock()
	if b == nil {
		return false, nil
	}
	if err := r.authorizeInterrupt(req, &b.client); err != nil {
		return true, err
	}
	switch {
	case req.Terminate && b.client.End != nil:
		b.terminate(errTerminated)
		return true, nil
	case req.Terminate: // the listener finds out at the next statement
		b.terminate(errTerminated)
		r.remove(b)
		return true, b.gw.Close(ctx, b.id)
	case b.client.Interrupt != nil:
		b.client.Interrupt()
	}
	return true, b.gw.Cancel(ctx, b.id)
}

// authorizeInterrupt returns an error if the requesting role may not interrupt the session of client c.
func (r *Registry) authorizeInterrupt(req *wire.Interruption, c *Client) error {
	rights := r.privileges.For(r.catalog.Current().Committed())
	who, owner := rights.Role(req.User), rights.Known(c.User, catalog.ID(c.UserID))
	verb, done, what := "cancel", "canceled", "query"
	if req.Terminate {
		verb, done, what = "terminate", "terminated", "process"
	}
	switch {
	case owner != nil && owner.Superuser && (who == nil || !who.Superuser):
		return dberr.New(dberr.InsufficientPrivilege, "must be a superuser to %s superuser %s", verb, what)
	case who.Inherits(catalog.SignalBackend) || owner != nil && who.Inherits(owner.ID):
		return nil
	}
	return dberr.New(dberr.InsufficientPrivilege, "must be a member of the role whose %s is being %s or member of pg_signal_backend", what, done)
}

// Post receives notification messages from a gateway.
func (r *Registry) Post(_ context.Context, p *wire.NotifyBatch) error {
	r.dispatcher.receive(p)
	return nil
}

// Waiting returns the total bytes of notifications that are waiting for an outcome or for delivery.
func (r *Registry) Waiting() int64 {
	r.dispatcher.mu.Lock()
	defer r.dispatcher.mu.Unlock()
	return r.dispatcher.inboxes + int64(r.dispatcher.heldBytes)
}

// Watch terminates the listening sessions when this frontend is removed from the catalog, and again
// when it rejoins, because no gateway sends it notifications in between. It returns when ctx ends.
func (r *Registry) Watch(ctx context.Context) error {
	for snap := r.catalog.Current(); ; {
		next, err := r.catalog.Newer(ctx, snap.Version)
		if err != nil {
			return nil
		}
		if was, is := snap.Node(r.node), next.Node(r.node); was == nil || is == nil || was.Number != is.Number {
			r.dispatcher.mu.Lock()
			r.dispatcher.terminateListeners()
			r.dispatcher.mu.Unlock()
		}
		snap = next
	}
}
