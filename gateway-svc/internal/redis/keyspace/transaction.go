package keyspace

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/txn"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/command"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// maxConflictRetries is how many times a unit is retried after conflicts with other transactions before its
// client gets an error.
const maxConflictRetries = 300

var errKeptLocked = dberr.New(dberr.LockNotAvailable, "keys of the keyspace are still locked by other transactions")

// runTransaction executes the first unit of a segment as a transaction. The idempotency key may be empty.
// Otherwise it is advanced to an unused evaluation.
func (a *access) runTransaction(ctx context.Context, t keyspace.Segment, key *wire.Idempotency) (keyspace.Outcome, error) {
	keys, n, err := declaredKeys(t)
	if err != nil {
		return keyspace.Outcome{}, err
	}
	unit, named := keyspace.Segment{Flags: t.Flags, Commands: t.Commands[:n]}, len(keys)
	for attempt, contest := 0, 0; ; {
		l := newLockedKeys(ctx, a)
		o, err := l.attemptUnit(unit, keys, key)
		l.memory.Close()
		var undone command.Undone
		if errors.As(err, &undone) {
			o, err = keyspace.Outcome{Done: n, Replies: errorReply(string(undone))}, nil
		}
		switch code := dberr.CodeOf(err); {
		case err == nil:
			if o.Stop == keyspace.Finished && n < len(t.Commands) {
				o.Stop = keyspace.Resend
			}
			return o, nil
		case errors.Is(err, command.ErrReplyTooLarge):
			return keyspace.Outcome{Stop: keyspace.Long}, nil
		case (code == dberr.DeadlockDetected || code == dberr.SerializationFailure) && contest < maxConflictRetries:
			contest++
			err = cmp.Or(waitBeforeRetry(ctx, contest), a.authorize())
		default:
			err = a.refreshForRetry(ctx, err, attempt)
			attempt++
		}
		if err != nil {
			return keyspace.Outcome{}, err
		}
		// The next attempt locks the undeclared keys up front, in the standard order.
		keys = append(keys[:named], l.undeclared...)
	}
}

// declaredKeys returns the keys that the first unit of a segment declares, and the unit's length in
// bytes.
func declaredKeys(t keyspace.Segment) (keys [][]byte, n int, err error) {
	var args [][]byte
	for rest := t.Commands; len(rest) > 0 && (n == 0 || t.Flags&keyspace.Atomic != 0); n = len(t.Commands) - len(rest) {
		if args, rest, err = keyspace.NextCommand(rest, args[:0]); err != nil {
			return nil, 0, err
		}
		if s := command.Lookup(args[0]); s != nil && s.Fits(len(args)) {
			keys = s.AppendKeys(keys, args)
		}
	}
	return keys, n, nil
}

// attemptUnit makes one attempt to execute a unit.
func (l *lockedKeys) attemptUnit(unit keyspace.Segment, keys [][]byte, key *wire.Idempotency) (o keyspace.Outcome, err error) {
	s := txn.Statement{Snapshot: l.a.snap, By: l.a.by, Shape: physical.Shape{Reads: physical.Many, Writes: physical.Many, Locks: true}}
	if key.Given() {
		s.Key, *key = new(*key), key.Evaluation()
	}
	if l.stmt, err = l.a.txns.Auto().Statement(l.ctx, s); err != nil {
		return o, err
	}
	wrote := false
	if o, err = l.lockAndRun(unit, keys); err == nil {
		wrote, err = l.writeModifiedKeys()
	}
	// A read-only transaction commits too, which proves that it held all its locks to the end.
	switch err = l.stmt.Finish(l.ctx, 0, err); {
	case isOutcomeUnknown(err) && !wrote:
		return o, dberr.Wrap(err, dberr.SerializationFailure, "a shard did not answer")
	case len(l.Messages) == 0:
	case isOutcomeUnknown(err): // the transaction may have committed
		l.a.reportLostMessages()
	case err == nil && wrote:
		err = l.a.publishMessages(l.ctx, l.Messages, new(wire.Idempotency))
	case err == nil: // a read-only commit did not record the idempotency key
		err = l.a.publishMessages(l.ctx, l.Messages, key)
	}
	return o, err
}

// lockAndRun locks the known keys and runs the unit.
func (l *lockedKeys) lockAndRun(unit keyspace.Segment, keys [][]byte) (o keyspace.Outcome, err error) {
	defer panics.Recover(&err) // Otherwise the transaction's locks would be renewed for ever.
	if err = l.lockAll(keys); err == nil && l.Time == 0 {
		l.Time, err = l.a.readShardClock(l.ctx)
	}
	if err != nil {
		return o, err
	}
	c := command.Call{DB: l, Privileges: l.a.rights, Spread: l.Keyspace.Spread}
	c.AllowMemory = func(script int) bool { return l.accountMemory(script + len(c.Buf)) }
	if unit.Flags&keyspace.AllowLargeReply == 0 {
		c.ReplyLimit = l.a.brief
	}
	if o.Done, err = c.RunGroup(unit); errors.Is(err, command.ErrBlocked) {
		return keyspace.Outcome{Stop: keyspace.Blocked, Retry: c.Retry, Timeout: c.Timeout}, nil
	}
	if o.Replies = c.Buf; err == nil && !c.AllowMemory(0) {
		err = l.err
	}
	return o, err
}

// writeModifiedKeys writes the modified keys and reports whether there were any.
func (l *lockedKeys) writeModifiedKeys() (bool, error) {
	if l.a.rights&(catalog.UpdatePrivilege|catalog.DeletePrivilege) == 0 {
		return false, nil // the only possible changes are expirations, which the shards handle
	}
	var rows plan.Rows
	size := 0
	for key, f := range l.Keys {
		if !f.Changed {
			continue
		}
		row := plan.Row{Key: []byte(key)}
		if row.VShard = l.a.vshard(row.Key); f.Object != nil {
			row.Tuple = f.Object.Append(nil)
		}
		if size += len(row.Key) + len(row.Tuple); size > keyspace.MaxValue {
			return false, errTooLarge
		}
		rows = append(rows, row)
	}
	slices.SortFunc(rows, func(a, b plan.Row) int { return cmp.Or(cmp.Compare(a.VShard, b.VShard), bytes.Compare(a.Key, b.Key)) })
	_, err := l.stmt.Write(l.ctx, &physical.Request{Op: &plan.KeyspaceStore{Table: l.a.table, Rows: rows}}, nil)
	return len(rows) > 0, err
}

// publishTimeout is how long the messages of a committed transaction wait for a leader.
const publishTimeout = 2 * time.Second

// publishMessages forwards messages at most once. If that fails, Run disconnects the subscribers. The
// idempotency key may be empty. Otherwise it is advanced to an unused evaluation.
func (r *Runner) publishMessages(ctx context.Context, messages []byte, key *wire.Idempotency) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), publishTimeout)
	defer cancel()
	used := *key
	if used.Given() {
		*key = used.Evaluation()
	}
	err := r.sendToHome(ctx, &plan.Feed{Verb: plan.FeedPublish, Data: messages}, used)
	if err != nil && dberr.CodeOf(err) == dberr.TooOld { // another gateway has taken over the unit
		return err
	}
	if err != nil {
		r.reportLostMessages()
	}
	return nil
}

func (r *Runner) reportLostMessages() {
	select {
	case r.missed <- struct{}{}:
	default:
	}
}

// Run closes all pub/sub feeds whenever this gateway has lost messages, until ctx ends.
func (r *Runner) Run(ctx context.Context) error {
	for {
		select {
		case <-r.missed:
		case <-ctx.Done():
			return nil
		}
		for attempt, at := 0, time.Now(); ctx.Err() == nil; attempt++ {
			soon, cancel := context.WithTimeout(ctx, publishTimeout)
			err := r.sendToHome(soon, &plan.Feed{Verb: plan.FeedMissed, Age: time.Since(at)}, wire.Idempotency{})
			if cancel(); err == nil || waitBeforeRetry(ctx, attempt) != nil {
				break
			}
		}
	}
}

var askTime = keyspace.Segment{Commands: keyspace.AppendCommand(nil, "time")}.Append(nil)

// readShardClock reads a shard's clock, in Unix milliseconds, for a unit that has not locked any keys.
func (a *access) readShardClock(ctx context.Context) (int64, error) {
	d, err := shardOf(a.snap, keyspace.Home)
	if err != nil {
		return 0, err
	}
	answer, err := a.runOnShard(ctx, time.Time{}, d, plan.KeyspaceRun{Batch: askTime}, nil)
	if err != nil {
		return 0, err
	}
	o, _, _ := keyspace.NextOutcome(answer)
	if parts := replyElements(o.Replies); len(parts) == 2 {
		return replyNumber(parts[0])*1000 + replyNumber(parts[1])/1000, nil
	}
	return 0, keyspace.ErrMalformed
}
