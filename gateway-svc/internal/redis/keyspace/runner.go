// Package keyspace carries the commands of Redis's clients to the shards of their keyspace, in the name of
// their user.
//
// A batch for one shard passes through as it is. One of a spread keyspace is cut by shard, and its replies
// are put together. A unit whose keys are locked, or lie in several shards, is carried out here, in a
// transaction. An error whose Safety is not Unknown means that nothing was done.
//
// Admission is package api's. A Runner is safe for concurrent use.
package keyspace

import (
	"context"
	"time"

	"nodedb.internal/gateway-svc/internal/txn"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
)

// Runner serves one gateway.
type Runner struct {
	txns       *txn.Coordinator
	catalog    *catalog.Follower
	registries *security.Registries
	memory     *exec.Pool
	missed     chan struct{} // messages were lost, and Run has yet to say so
	leaderless leaderless

	brief, maxReply int // keyspace.Brief and keyspace.MaxReply
}

// New returns a Runner, whose transactions take their memory from a pool.
func New(c *txn.Coordinator, f *catalog.Follower, r *security.Registries, memory *exec.Pool) *Runner {
	return &Runner{
		txns: c, catalog: f, registries: r, memory: memory, missed: make(chan struct{}, 1),
		brief: keyspace.Brief, maxReply: keyspace.MaxReply,
	}
}

// Do carries out a request, which it does not change. The answer is the caller's.
func (r *Runner) Do(ctx context.Context, req *wire.KeyspaceRequest) ([]byte, error) {
	switch op := req.Op.(type) {
	case *plan.KeyspaceRun:
		a := access{Runner: r, user: req.User, table: op.Table}
		return a.carry(ctx, op, req.Idempotency, !op.Alone)
	case *plan.KeyspaceAwait:
		a := access{Runner: r, user: req.User, table: op.Table}
		if err := a.judge(); err != nil {
			return nil, err
		}
		return nil, a.await(ctx, op)
	case *plan.Feed:
		return r.feed(ctx, op)
	}
	return nil, dberr.New(dberr.ProtocolViolation, "operation %d is none that a frontend asks of a keyspace", req.Op.Kind())
}

// Restore is Do for a batch that nobody else waits for: it waits for a leader for as long as a statement would.
func (r *Runner) Restore(ctx context.Context, user string, op *plan.KeyspaceRun) ([]byte, error) {
	a := access{Runner: r, user: user, table: op.Table}
	return a.carry(ctx, op, wire.Idempotency{}, false)
}

func (a *access) carry(ctx context.Context, op *plan.KeyspaceRun, key wire.Idempotency, shared bool) ([]byte, error) {
	switch err := a.judge(); {
	case op.Writes && key.Tried() && (err != nil || a.keyspace.Spread):
		return nil, unknown(err)
	case err != nil:
		return nil, err
	case a.keyspace.Spread:
		a.shared = shared
		return a.spread(ctx, op)
	}
	return a.home(ctx, op, key)
}

// unknown is the error of a write that may have been carried out. The cause may be nil.
func unknown(cause error) error {
	if cause != nil && dberr.CodeOf(cause) == dberr.StatementCompletionUnknown {
		return cause
	}
	return dberr.Wrap(cause, dberr.StatementCompletionUnknown, "the outcome of the command is not known")
}

// access is a keyspace as a user has it by one version of the catalog. Each goroutine needs its own copy.
type access struct {
	*Runner
	user  string
	table plan.Table
	// shared: clients of other shards wait for what is asked.
	shared bool

	snap     *catalog.Snapshot
	keyspace *catalog.Collection
	rights   catalog.Privileges
	by       wire.Authority
}

// commandRights are the privileges that some command needs.
const commandRights = catalog.SelectRight | catalog.InsertRight | catalog.UpdateRight | catalog.DeleteRight | catalog.TruncateRight

// judge looks at the newest catalog, and refuses a user who may do nothing.
func (a *access) judge() error {
	snap := a.catalog.Current().Committed()
	rights := a.registries.For(snap)
	role, c := rights.Role(a.user), snap.Collection(a.table.ID)
	switch err := rights.DeniedUser(role); {
	case err != nil:
		return err
	case role == nil:
		return dberr.New(dberr.InvalidAuthorization, "role \"%s\" does not exist", a.user)
	case c == nil || c.Life == catalog.Dropping:
		return errGone
	case !rights.MayUse(snap, role, c.Schema):
		return security.Refusal(snap, &plan.Need{Schema: c.Schema, Privileges: catalog.UsageRight})
	}
	table := plan.Table{ID: c.ID, Version: c.Version}
	has := rights.Privileges(role, c.Object(), c.Owner) & commandRights
	if has == 0 {
		return security.Refusal(snap, &plan.Need{Table: table, Privileges: commandRights})
	}
	if err := c.RequireKeyspace(); err != nil {
		return err
	}
	a.snap, a.keyspace, a.table, a.rights = snap, c, table, has
	if a.by = (wire.Authority{User: role.Name, Catalog: max(rights.Version(), snap.Schema)}); !role.Superuser {
		a.by.Needs = make([]plan.Need, 0, 5)
		for ; has != 0; has &= has - 1 {
			a.by.Needs = append(a.by.Needs, plan.Need{Table: table, Privileges: has & -has})
		}
	}
	return nil
}

// errGone has a door look for the keyspace's name again, which another one may have by now.
var errGone = dberr.New(dberr.SchemaChanged, "the keyspace was dropped")

// attempts is how often something is tried that fails for the catalog, or whose answer is lost.
const attempts = 10

// outdated tells which errors say that a shard knows another catalog. Nothing was done then.
func outdated(err error) bool {
	code := dberr.CodeOf(err)
	return err != nil && (code == dberr.SchemaChanged || code == dberr.ShardMoved)
}

// renew readies another attempt after one that failed with err. It returns the error to give up with.
func (a *access) renew(ctx context.Context, err error, attempt int) error {
	if _, held := catalog.HeldBy(err); !outdated(err) || attempt >= attempts && !held {
		return err
	}
	// Either of the two may be behind, so that no news is no reason to give up.
	soon, cancel := context.WithTimeout(ctx, backoff.Delay(attempt, 20*time.Millisecond, 2*time.Second))
	defer cancel()
	if _, _ = a.catalog.Newer(soon, a.snap.Version); ctx.Err() != nil {
		return err
	}
	return a.judge()
}

// pause waits before another attempt, for longer each time.
func pause(ctx context.Context, attempt int) error {
	if !backoff.Sleep(ctx, backoff.Jitter(backoff.Delay(attempt, 500*time.Microsecond, 100*time.Millisecond))) {
		return ctx.Err()
	}
	return nil
}

func shardOf(snap *catalog.Snapshot, vshard uint16) (*catalog.Shard, error) {
	if d := snap.ShardOf(vshard); d != nil {
		return d, nil
	}
	return nil, dberr.New(dberr.NoLeader, "no shard owns vshard %d", vshard)
}

func (a *access) vshard(key []byte) uint16 { return keyspace.VShard(a.keyspace, key) }
