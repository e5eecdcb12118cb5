package keyspace

import (
	"cmp"
	"context"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/telemetry"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
)

var _ engine.Stateful = Engine{}

// NewRuntime creates the memory budget that the stores of a process share.
func (Engine) NewRuntime(cfg engine.Config) engine.Runtime {
	memory := NewMemory(cfg.KeyMemory)
	telemetry.Queue(cfg.Metrics, "storage_key_bytes", memory.Used, nil)
	return starter{memory}
}

// Bounds covers the heads and the elements of a keyspace.
func (Engine) Bounds(shard uint32, id catalog.ID) (lower, upper []byte) {
	return mvcc.KeyspaceBounds(shard, id)
}

// starter implements engine.Runtime.
type starter struct{ memory *Memory }

// Stores is true at the home shard, and at all shards for a spread keyspace.
func (starter) Stores(c *catalog.Collection, firstVShard uint16) bool {
	return c.Spread || firstVShard == keyspace.Home
}

// Start creates a Store. An earlier leader of a shard other than home may have had messages that it
// never forwarded, so the subscribers from that time are disconnected.
func (s starter) Start(ctx context.Context, e engine.Epoch) engine.Leader {
	ctx, stop := context.WithCancel(ctx)
	home := e.FirstVShard == keyspace.Home
	l := &leader{store: NewStore(ctx, e.Shard, home, e.Host, s.memory), stop: stop}
	e.Go(l.store.RunMaintenance)
	if !home && !e.LostUntil.IsZero() {
		l.store.Lost(e.LostUntil)
	}
	return l
}

// leader implements engine.Leader. It passes operations to the Store, and confirms each step with the
// shard before its result reaches the client.
type leader struct {
	store *Store
	stop  context.CancelFunc
}

func (l *leader) Stop() { l.stop() }

func (l *leader) Execute(ctx context.Context, r engine.Request) (*wire.ExecuteReply, error) {
	switch op := r.Wire().Op.(type) {
	case *plan.KeyspaceRun:
		return l.runCommands(ctx, r, op)
	case *plan.KeyspaceAwait:
		return l.awaitKeys(ctx, r, op)
	case *plan.Feed:
		return l.serveFeed(ctx, r, op)
	case *plan.KeyspaceGet:
		return l.get(ctx, r, op)
	case *plan.KeyspaceScan:
		return l.scan(ctx, r, op)
	case *plan.KeyspaceLend:
		return l.lend(ctx, r, op)
	case *plan.KeyspaceStore:
		return l.storeLockedKeys(ctx, r, op)
	default:
		return nil, dberr.New(dberr.FeatureNotSupported, "operation %T is not supported on keyspaces", op)
	}
}

// newReply returns a response that carries data, or err.
func newReply(r engine.Request, data []byte, err error) (*wire.ExecuteReply, error) {
	if err != nil {
		return nil, err
	}
	reply := r.Reply()
	reply.Data = data
	return reply, nil
}

// runCommands executes a batch of commands, and delivers the messages that they publish before it responds.
func (l *leader) runCommands(ctx context.Context, r engine.Request, op *plan.KeyspaceRun) (*wire.ExecuteReply, error) {
	if op.Writes {
		r.UseIdempotencyKey()
	}
	answer, err := l.store.Run(ctx, r.Collection(), op, r.Propose)
	publishes := r.AwaitsApply()
	if err = r.Confirm(ctx, err); publishes && err == nil {
		l.store.Deliver(ctx)
	}
	return newReply(r, answer, err)
}

func (l *leader) awaitKeys(ctx context.Context, r engine.Request, op *plan.KeyspaceAwait) (*wire.ExecuteReply, error) {
	r.Park()
	defer r.Unpark()
	ready, err := l.store.Await(ctx, r.Collection(), op)
	if err != nil {
		return nil, r.Fail(err)
	}
	reply := r.Reply()
	if ready {
		reply.Affected = 1
	}
	return reply, nil
}

func (l *leader) serveFeed(ctx context.Context, r engine.Request, op *plan.Feed) (*wire.ExecuteReply, error) {
	r.Park()
	defer r.Unpark()
	if op.Verb == plan.FeedPublish {
		if err := confirmPublish(ctx, r); err != nil {
			return nil, err
		}
	}
	messages, err := l.store.Feed(ctx, op)
	if err == nil && (len(messages) > 0 || op.Verb == plan.FeedPublish) {
		return newReply(r, messages, nil)
	}
	return newReply(r, nil, r.Confirm(ctx, err))
}

// confirmPublish comes before messages are published. It records the idempotency key, so that a retry
// does not publish them again, and confirms leadership, because a deposed leader lacks the newer feeds.
func confirmPublish(ctx context.Context, r engine.Request) error {
	if r.Wire().Idempotency.Given() {
		r.UseIdempotencyKey()
		if err := r.RecordIdempotencyKey(); err != nil {
			return err
		}
	}
	return r.Confirm(ctx, nil)
}

// sendConfirmed confirms a step that ended with err, and then sends the rows that it has read.
func sendConfirmed(ctx context.Context, r engine.Request, batches []*value.Batch, err error) error {
	err = r.Confirm(ctx, err)
	for i := 0; err == nil && i < len(batches); i++ {
		err = r.Send(batches[i])
	}
	return err
}

func (l *leader) get(ctx context.Context, r engine.Request, op *plan.KeyspaceGet) (*wire.ExecuteReply, error) {
	own, err := r.Uncommitted(ctx)
	if err != nil {
		return nil, err
	}
	err = l.store.Get(ctx, r.Collection(), op.Keys, own, r.Propose, func(batches []*value.Batch) error {
		return cmp.Or(sendConfirmed(ctx, r, batches, nil), ctx.Err())
	})
	if err != nil {
		err = r.Confirm(ctx, err)
	}
	return newReply(r, nil, err)
}

func (l *leader) scan(ctx context.Context, r engine.Request, op *plan.KeyspaceScan) (*wire.ExecuteReply, error) {
	own, err := r.Uncommitted(ctx)
	if err != nil {
		return nil, err
	}
	sc, err := l.store.Scan(ctx, r.Collection(), op, own)
	for err == nil && !sc.Done() {
		batches, failed := sc.Next(ctx, r.Propose)
		if err = sendConfirmed(ctx, r, batches, failed); err == nil {
			err = ctx.Err()
		}
	}
	return newReply(r, nil, err)
}

// requireTransaction refuses a request that locks or writes keys outside a transaction.
func requireTransaction(r engine.Request) error {
	if r.Wire().Txn.ID == (plan.TxnID{}) {
		return dberr.New(dberr.ProtocolViolation, "keys can be locked or written only in a transaction")
	}
	return nil
}

// requireLocks makes the following steps fail unless the transaction has locked these keys.
func (l *leader) requireLocks(r engine.Request, keys plan.Keys) {
	at := layout{l.store.shard, r.Collection()}
	heads := make([][]byte, len(keys))
	for i, k := range keys {
		heads[i] = at.appendHeadPrefix(nil, k.Key)
	}
	if len(heads) > 0 {
		r.RequireLocks(heads)
	}
}

// lend locks keys as a statement of the transaction, and then reads them. If the read fails, the
// statement is rolled back, because COMMIT would otherwise find more statements than the gateway counted.
func (l *leader) lend(ctx context.Context, r engine.Request, op *plan.KeyspaceLend) (*wire.ExecuteReply, error) {
	if err := requireTransaction(r); err != nil {
		return nil, err
	}
	if r.Wire().Prepare != nil {
		return nil, dberr.New(dberr.ProtocolViolation, "a request that locks keys cannot also prepare the transaction")
	}
	reply, err := r.Write(ctx)
	if err != nil {
		return nil, err
	}
	if err := l.readLocked(ctx, r, op); err != nil {
		r.UndoWrite()
		return nil, err
	}
	return reply, nil
}

func (l *leader) readLocked(ctx context.Context, r engine.Request, op *plan.KeyspaceLend) error {
	own, err := r.Uncommitted(ctx)
	if err != nil {
		return err
	}
	l.requireLocks(r, op.Keys)
	sent := false
	err = l.store.FetchLocked(ctx, r.Collection(), op, own, r.Propose, func(batches []*value.Batch) error {
		sent = sent || len(batches) > 0
		return sendConfirmed(ctx, r, batches, nil)
	})
	if err == nil {
		return nil
	}
	err = r.Confirm(ctx, err)
	if code := dberr.CodeOf(err); sent && (code == dberr.Busy || code == dberr.Overloaded) { // A retry would repeat rows.
		return dberr.Wrap(err, dberr.SerializationFailure, "shard %d returned only some of the locked keys", l.store.shard)
	}
	return err
}

// storeLockedKeys stores new values for keys that the transaction has locked with lend.
func (l *leader) storeLockedKeys(ctx context.Context, r engine.Request, op *plan.KeyspaceStore) (*wire.ExecuteReply, error) {
	if err := requireTransaction(r); err != nil {
		return nil, err
	}
	keys := make(plan.Keys, len(op.Rows))
	for i, row := range op.Rows {
		keys[i].Key = row.Key
	}
	l.requireLocks(r, keys)
	if err := l.store.BeforeWrite(ctx, r.Collection(), keys, r.Propose); err != nil {
		return nil, r.Fail(err)
	}
	return r.Write(ctx)
}
