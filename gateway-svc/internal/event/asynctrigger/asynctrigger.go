// Package asynctrigger fires asynchronous triggers.
//
// Each such trigger is a background task of package event. A step reads the next changes of the table
// from its change log. One transaction of the table's owner then calls the function for each change, in
// order, and moves the cursor past them. The function's effects therefore happen exactly once.
//
// If the transaction fails for a reason other than the state of the cluster, its changes are tried one
// at a time. A change that keeps failing alone becomes a dead letter, so that it does not hold back the
// later ones. The failures are counted in memory, and the count starts again on another gateway.
package asynctrigger

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/gateway-svc/internal/event"
	"nodedb.internal/gateway-svc/internal/event/deadletter"
	"nodedb.internal/gateway-svc/internal/feed"
	"nodedb.internal/gateway-svc/internal/trigger"
	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/sql/value"
)

// Kind is the kind of a trigger's task.
const Kind = "trigger"

const (
	// A step fires at most batchSize changes, and starts no further call after maxStepTime, so that a
	// slow function neither holds its locks for long nor runs into the timeout of the step.
	batchSize   = 100
	maxStepTime = time.Second
	// maxAttempts is how often a change may fail alone. The pause starts at firstRetry and doubles.
	maxAttempts = 5
	firstRetry  = 100 * time.Millisecond
)

// Deps are the dependencies of the triggers.
type Deps struct {
	Feed    *feed.Feed
	Catalog *catalog.Follower
	// DeadLetters counts the changes that became dead letters.
	DeadLetters prometheus.Counter
}

// Source returns the tasks that fire asynchronous triggers.
func Source(deps Deps) event.Source {
	return event.Source{Kind: Kind, Tables: []event.Table{deadletter.Table}, MaxSteps: 8, Tasks: func(snap *catalog.Snapshot) (tasks []event.Task) {
		for _, t := range snap.Triggers(func(t *catalog.Trigger) bool { return t.Async != nil }) {
			c := &consumer{Deps: &deps, id: t.ID, async: *t.Async, table: t.Table.Object().ID, log: t.Table.Log}
			tasks = append(tasks, event.Task{
				ID: t.ID, Name: t.Name + " on " + t.Table.Schema + "." + t.Table.Name, Owner: t.Table.Owner, Version: t.Async.Revision,
				Definition: fmt.Sprint(c.async.Since, c.log), Paused: !t.Mode.Fires(false), Init: initCursor, Step: c.step,
			})
		}
		return tasks
	}}
}

// initCursor lets an altered trigger try again. After RESTART it is no longer lost, and otherwise its next
// step finds that it still is.
func initCursor(_ event.Tx, c *event.Cursor, why event.Reason) error {
	if c.State = event.Active; why == event.Restored {
		c.State, c.Error = event.Paused, "the trigger was restored from a backup, without the changes that it had yet to process"
	}
	return nil
}

// consumer runs the steps of one trigger.
type consumer struct {
	*Deps
	id, table, log catalog.ID // table is an Object ID
	async          catalog.AsyncTrigger

	// singles is the number of changes that are still to be tried one at a time.
	singles int
	// failure describes the change that has last failed alone.
	failure struct {
		position change.Position
		attempts int
	}
}

func (c *consumer) step(ctx context.Context, s *event.Step) (event.Next, error) {
	if c.async.Since == 0 { // The task restarts when the catalog has the trigger's commit timestamp.
		return event.Idle, nil
	}
	from, err := s.Cursor(ctx)
	if err != nil {
		return event.Next{}, err
	}
	after, err := change.ParsePosition(from.Position)
	if err != nil {
		return event.Next{}, err
	}
	req := feed.Request{Logs: []catalog.ID{c.log}, After: max(after, change.End(c.async.Since)), Limit: batchSize}
	if c.singles > 0 {
		req.Limit = 1
	}
	b, err := c.Feed.Read(ctx, req)
	if err != nil {
		return event.Next{}, err
	}
	caughtUp := event.Next{Wait: func(ctx context.Context) error { return c.Feed.Await(ctx, req.Logs, b.Next.Completed()) }}
	if len(b.Changes) == 0 {
		return caughtUp, nil
	}
	fired, failure, err := c.fire(ctx, s, from.Position, b)
	switch {
	case err != nil:
		return event.Next{}, err
	case failure != nil:
		return c.handleFailure(ctx, s, from.Position, b, fired, failure)
	}
	if c.singles = max(c.singles-fired, 0); b.CaughtUp && fired == len(b.Changes) {
		return caughtUp, nil
	}
	return event.Next{}, nil
}

// fire calls the function for the first changes of a batch that was read from a position of the cursor,
// and returns their number. failure is set if they have failed, and err if they could not be tried.
func (c *consumer) fire(ctx context.Context, s *event.Step, from string, b *feed.Batch) (fired int, failure, err error) {
	snap := c.Catalog.Current().Committed()
	t := catalog.TableTrigger{Table: snap.TableByObject(c.table)}
	if t.Table != nil {
		t.Trigger = t.Table.Trigger(c.id)
	}
	if t.Trigger == nil || t.Async == nil || *t.Async != c.async {
		return 0, nil, event.ErrOutdated
	}
	ready, err := trigger.NewAsync(t)
	if err != nil {
		return 0, nil, err
	}
	env := &value.Env{Types: snap, ExtraFloatDigits: 1}
	err = s.Transact(ctx, func(tx event.Tx, cursor *event.Cursor) error {
		if cursor.Position != from {
			return event.ErrOutdated
		}
		for began := time.Now(); fired < len(b.Changes) && (fired == 0 || time.Since(began) < maxStepTime); {
			ch := &b.Changes[fired]
			if fired++; ch.Op.IsMarker() {
				continue
			}
			old, new, err := currentRows(ch, t.Table, env)
			if err == nil {
				err = tx.FireAsync(ready, ch.Depth, old, new)
			}
			if err != nil {
				return err
			}
		}
		moveCursor(cursor, b, fired)
		return nil
	})
	if err != nil && fired > 0 && ctx.Err() == nil && !event.IsTemporary(err) {
		return fired, err, nil
	}
	return fired, nil, err
}

// moveCursor moves a cursor past the first n changes of a batch.
func moveCursor(cursor *event.Cursor, b *feed.Batch, n int) {
	to := b.Next
	if n < len(b.Changes) {
		to = b.Changes[n-1].Position
	}
	cursor.Position, cursor.At = to.String(), to.Completed()
}

// handleFailure decides how to go on after a transaction with the first n changes of a batch has failed.
func (c *consumer) handleFailure(ctx context.Context, s *event.Step, from string, b *feed.Batch, n int, failure error) (event.Next, error) {
	first := &b.Changes[0]
	if c.singles = max(c.singles, n); n > 1 {
		return event.Next{}, nil
	}
	if first.Op.IsMarker() { // No function was called, so the failure is not one of the change.
		return event.Next{}, failure
	}
	if c.failure.position != first.Position {
		c.failure.position, c.failure.attempts = first.Position, 0
	}
	if c.failure.attempts++; c.failure.attempts < maxAttempts && !errors.Is(failure, trigger.ErrTooDeep) {
		return event.Next{After: backoff.Delay(c.failure.attempts-1, firstRetry, time.Minute)}, nil
	}
	err := s.Transact(ctx, func(tx event.Tx, cursor *event.Cursor) error {
		if cursor.Position != from {
			return event.ErrOutdated
		}
		moveCursor(cursor, b, 1)
		env := &value.Env{Types: c.Catalog.Current().Committed(), ExtraFloatDigits: 1}
		return deadletter.Add(tx, c.id, describeChange(first, env), c.failure.attempts, failure)
	})
	if err == nil {
		c.singles--
		c.DeadLetters.Inc()
	}
	return event.Next{}, err
}
