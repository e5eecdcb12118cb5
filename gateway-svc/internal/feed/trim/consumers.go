package trim

import (
	"context"
	"math"
	"slices"

	"nodedb.internal/gateway-svc/internal/event"
	"nodedb.internal/gateway-svc/internal/event/asynctrigger"
	"nodedb.internal/gateway-svc/internal/streamview"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/sql/value"
)

// nothingNeeded is the needed timestamp of a log without consumers.
const nothingNeeded = math.MaxUint64

// neededByGroups returns the lowest timestamp up to which the consumer groups of a change stream or a topic
// have committed their offsets.
func (t *Trimmer) neededByGroups(ctx context.Context, snap *catalog.Snapshot, source catalog.ID) (needed uint64, _ error) {
	needed = nothingNeeded
	for _, g := range snap.GroupsOf(source) {
		rows, err := t.Runner.Query(ctx, "SELECT position FROM pg_nodedb_events.offsets WHERE group_id = $1", value.NewInt(value.Int8, int64(g.ID)))
		if err != nil {
			return 0, err
		}
		for _, row := range rows {
			needed = min(needed, change.Position(row[0].Str()).Completed())
		}
	}
	return needed, nil
}

// neededOfTable returns the lowest timestamp up to which the consumer groups, streaming views and
// asynchronous triggers of a table have processed its changes. table is the ID of its Object.
func (t *Trimmer) neededOfTable(ctx context.Context, snap *catalog.Snapshot, table catalog.ID) (needed uint64, _ error) {
	needed = nothingNeeded
	for _, stream := range snap.StreamsOf(table) {
		byGroups, err := t.neededByGroups(ctx, snap, stream.ID)
		if err != nil {
			return 0, err
		}
		needed = min(needed, byGroups)
	}
	tasks := tasksReading(snap, snap.TableByObject(table))
	if len(tasks) == 0 {
		return needed, nil
	}
	cursors, err := t.Runner.Cursors(ctx)
	for key, start := range tasks {
		// A view that has not been built yet will start at a later timestamp, and a lost task reads nothing.
		if c, ok := cursors[key]; ok && c.State != event.Lost && max(c.At, start) != 0 {
			needed = min(needed, max(c.At, start))
		}
	}
	return needed, err
}

// tasksReading returns the background tasks that read the log of a table, which may be nil. Each has the
// timestamp at which it starts, or 0 if only its cursor knows that.
func tasksReading(snap *catalog.Snapshot, table *catalog.Collection) map[event.Key]uint64 {
	if table == nil {
		return nil
	}
	tasks := map[event.Key]uint64{}
	for i := range table.Triggers {
		if trigger := &table.Triggers[i]; trigger.Async != nil {
			tasks[event.Key{Kind: asynctrigger.Kind, ID: trigger.ID}] = trigger.Async.Since
		}
	}
	for _, c := range snap.Collections() {
		if c.IsStreamingView() && slices.Contains(c.View.Tables(), table.ID) {
			tasks[event.Key{Kind: streamview.Kind, ID: c.ID}] = 0
		}
	}
	return tasks
}
