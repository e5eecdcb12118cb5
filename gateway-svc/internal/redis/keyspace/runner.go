// Package keyspace forwards the commands of Redis clients to the shards of their keyspace, with the
// privileges of the clients' user.
//
// A batch for a single shard is forwarded unchanged. A batch for a spread keyspace is split by
// shard, and the replies are merged. A unit whose keys are locked, or are in several shards, is
// executed here as a transaction. An error whose Safety is not Unknown means that nothing was
// executed.
//
// Admission control is done by package executor. A Runner is safe for concurrent use.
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

// Runner executes the keyspace requests of one gateway.
type Runner struct {
	txns       *txn.Coordinator
	catalog    *catalog.Follower
	registries *security.Registries
	memory     *exec.Pool
	missed     chan struct{} // signals Run that pub/sub messages were lost
	leaderless leaderless

	brief, maxReply int // keyspace.LargeReplyBytes and keyspace.MaxReply
}

// New returns a Runner whose transactions allocate from the given memory pool.
func New(c *txn.Coordinator, f *catalog.Follower, r *security.Registries, memory *exec.Pool) *Runner {
	return &Runner{
		txns: c, catalog: f, registries: r, memory: memory, missed: make(chan struct{}, 1),
		brief: keyspace.LargeReplyBytes, maxReply: keyspace.MaxReply,
	}
}

// Do executes a request without modifying it. The caller owns the response.
func (r *Runner) Do(ctx context.Context, req *wire.KeyspaceRequest) ([]byte, error) {
	switch op := req.Op.(type) {
	case *plan.KeyspaceRun:
		a := access{Runner: r, user: req.User, table: op.Table}
		return a.executeBatch(ctx, op, req.Idempotency, !op.Unbatched)
	case *plan.KeyspaceAwait:
		a := access{Runner: r, user: req.User, table: op.Table}
		if err := a.authorize(); err != nil {
			return nil, err
		}
		return nil, a.awaitRetry(ctx, op)
	case *plan.Feed:
		return r.forwardFeedOp(ctx, op)
	}
	return nil, dberr.New(dberr.ProtocolViolation, "operation %d is not a valid keyspace request", req.Op.Kind())
}

// Restore is like Do for a batch that no other clients share. It waits for a leader as long as a
// SQL statement would.
func (r *Runner) Restore(ctx context.Context, user string, op *plan.KeyspaceRun) ([]byte, error) {
	a := access{Runner: r, user: user, table: op.Table}
	return a.executeBatch(ctx, op, wire.Idempotency{}, false)
}

func (a *access) executeBatch(ctx context.Context, op *plan.KeyspaceRun, key wire.Idempotency, shared bool) ([]byte, error) {
	switch err := a.authorize(); {
	case op.Writes && key.Tried() && (err != nil || a.keyspace.Spread):
		return nil, unknownOutcomeError(err)
	case err != nil:
		return nil, err
	case a.keyspace.Spread:
		a.shared = shared
		return a.executeSpread(ctx, op)
	}
	return a.executeOnHome(ctx, op, key)
}

// unknownOutcomeError returns the error for a write that may or may not have been executed. cause may be nil.
func unknownOutcomeError(cause error) error {
	if cause != nil && dberr.CodeOf(cause) == dberr.StatementCompletionUnknown {
		return cause
	}
	return dberr.Wrap(cause, dberr.StatementCompletionUnknown, "the outcome of the command is unknown")
}

// access holds a keyspace and a user's privileges on it, as of one catalog version. Each goroutine
// needs its own copy.
type access struct {
	*Runner
	user  string
	table plan.Table
	// shared is set if the batch includes other clients, which must not be kept waiting by one
	// shard.
	shared bool

	snap     *catalog.Snapshot
	keyspace *catalog.Collection
	rights   catalog.Privileges
	by       wire.Principal
}

// commandRights are all privileges that any command can require.
const commandRights = catalog.SelectPrivilege | catalog.InsertPrivilege | catalog.UpdatePrivilege | catalog.DeletePrivilege | catalog.TruncatePrivilege

// authorize resolves the keyspace and the user's privileges in the latest catalog. It fails if the user
// may not run any command.
func (a *access) authorize() error {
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
		return security.Refusal(snap, &plan.RequiredPrivilege{Schema: c.Schema, Privileges: catalog.UsagePrivilege})
	}
	table := plan.Table{ID: c.ID, Version: c.Version}
	has := rights.Privileges(role, c.Object(), c.Owner) & commandRights
	if has == 0 {
		return security.Refusal(snap, &plan.RequiredPrivilege{Table: table, Privileges: commandRights})
	}
	if err := c.RequireKeyspace(); err != nil {
		return err
	}
	a.snap, a.keyspace, a.table, a.rights = snap, c, table, has
	if a.by = (wire.Principal{User: role.Name, Catalog: max(rights.Version(), snap.Schema)}); !role.Superuser {
		a.by.RequiredPrivileges = make([]plan.RequiredPrivilege, 0, 5)
		for ; has != 0; has &= has - 1 {
			a.by.RequiredPrivileges = append(a.by.RequiredPrivileges, plan.RequiredPrivilege{Table: table, Privileges: has & -has})
		}
	}
	return nil
}

// errGone makes the listener look up the keyspace's name again, because another keyspace may have
// that name now.
var errGone = dberr.New(dberr.SchemaChanged, "the keyspace was dropped")

// maxAttempts limits the retries after a catalog mismatch or a lost response.
const maxAttempts = 10

// isCatalogMismatch reports whether err means that the shard has a different catalog version. Nothing was
// executed in that case.
func isCatalogMismatch(err error) bool {
	code := dberr.CodeOf(err)
	return err != nil && (code == dberr.SchemaChanged || code == dberr.ShardMoved)
}

// refreshForRetry refreshes the catalog and privileges after an attempt that failed with err. It returns nil
// if the caller should retry.
func (a *access) refreshForRetry(ctx context.Context, err error, attempt int) error {
	if _, held := catalog.HeldBy(err); !isCatalogMismatch(err) || attempt >= maxAttempts && !held {
		return err
	}
	// Either the gateway or the shard may be behind, so retry even if no newer catalog arrives.
	soon, cancel := context.WithTimeout(ctx, backoff.Delay(attempt, 20*time.Millisecond, 2*time.Second))
	defer cancel()
	if _, _ = a.catalog.Newer(soon, a.snap.Version); ctx.Err() != nil {
		return err
	}
	return a.authorize()
}

// waitBeforeRetry waits before a retry, with exponential backoff.
func waitBeforeRetry(ctx context.Context, attempt int) error {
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
