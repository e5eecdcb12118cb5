// Package retention enforces the retention policies of tables and time-series collections. Each active
// policy is a background task of package event.
//
// For a table, a step runs an ordinary DELETE of one batch of rows as the table's owner. For a time-series
// collection, it asks every shard to drop the slices that ended before the retention period began. Three
// rules keep a step from deleting too much:
//
//   - It uses only committed policies, so a change that is rolled back deletes nothing.
//   - Its request carries the version of the collection. Shards refuse it once the policy has changed,
//     even if it comes from a gateway that was frozen in the middle of a step.
//   - It takes the earlier of the gateway's clock and the timestamp oracle as the current time. One
//     wrong clock therefore cannot erase a collection, and the times of the rows play no part.
package retention

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"time"

	"nodedb.internal/gateway-svc/internal/event"
	"nodedb.internal/gateway-svc/internal/router"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/tso"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// leaderWait is how long a step waits for one shard before it goes on to the others.
const leaderWait = time.Second

// Enforcer drops expired slices.
type Enforcer struct {
	Router     *router.Router
	Registries *security.Registries
	// Clock is the gateway's clock, and Timestamp fetches a timestamp from the oracle.
	Clock     func() time.Time
	Timestamp func(context.Context) (uint64, error)
	// Release lets the continuous aggregates of a collection freeze their buckets before a cut. It returns
	// the cut that they allow, which may be earlier.
	Release func(ctx context.Context, snap *catalog.Snapshot, collection catalog.ID, cut int64) (int64, error)
}

// Source returns the background tasks that enforce the policies.
func (e *Enforcer) Source() event.Source {
	return event.Source{Kind: "retention", Tasks: e.listTasks, NoCursors: true}
}

func (e *Enforcer) listTasks(snap *catalog.Snapshot) []event.Task {
	var tasks []event.Task
	for _, id := range e.Registries.For(snap).WithRetention() {
		c := snap.Collection(id)
		if c == nil || c.Retention == nil {
			continue // The registry is newer than snap, so the tasks will be listed again.
		}
		if c.Series == nil {
			continue
		}
		period := time.Duration(c.Retention.DropAfter) * time.Second
		tasks = append(tasks, event.Task{
			ID: id, Definition: period.String(),
			Step: func(ctx context.Context, _ *event.Step) (event.Next, error) {
				return event.Next{After: min(max(period/60, time.Second), time.Minute)}, e.dropExpired(ctx, id)
			},
		})
	}
	return tasks
}

// dropExpired drops the expired slices of a collection on all shards. It always covers everything up
// to the cut, because a transaction may have committed rows to a slice that an earlier step dropped.
func (e *Enforcer) dropExpired(ctx context.Context, id catalog.ID) error {
	// The time is read before the policy, so a step that is delayed in between deletes less, not more.
	ts, err := e.Timestamp(ctx)
	if err != nil {
		return err
	}
	now := e.Clock()
	if oracle := tso.Time(ts); oracle.Before(now) {
		now = oracle
	}
	snap := e.Router.Snapshot().Committed()
	c := snap.Collection(id)
	if c == nil || c.Life != catalog.InUse || c.Retention == nil || c.Retention.Paused {
		return nil
	}
	cut, err := e.Release(ctx, snap, id, sliceStart(c, c.OldestRetained(now)))
	if err != nil {
		return err
	}
	parts, err := router.Split(snap, &plan.SeriesDelete{
		Source:          plan.Source{Table: plan.Table{ID: c.ID, Version: c.Version}},
		SeriesSelection: plan.SeriesSelection{From: math.MinInt64, To: sliceStart(c, cut)},
		Expire:          true,
	}, nil)
	for i := range parts {
		// Upkeep exempts the request from row policies and from the owner's privileges.
		req := &wire.ExecuteRequest{By: wire.Principal{User: c.Owner, Enforcement: true, Catalog: snap.Version}}
		if _, failed := e.Router.SendUntil(ctx, time.Now().Add(leaderWait), &parts[i], req, nil); failed != nil {
			err = cmp.Or(err, fmt.Errorf("drop expired slices of %q on shard %d: %w", c.Name, parts[i].Shard.ID, failed))
		}
	}
	return err
}

// sliceStart returns the beginning of the slice that contains a time. Both are in nanoseconds since the Unix epoch.
func sliceStart(c *catalog.Collection, nanos int64) int64 {
	length := c.Series.Slice * int64(time.Second)
	return nanos - (nanos%length+length)%length
}
