// Package trim removes old records from the change logs of tables and topics.
//
// Each log is a background task of package event. Its step removes the records that are older than the
// log's retention period, except for those that a consumer still needs and that are less than seven days
// old. It then lets the catalog discard the markers and layouts that only those records needed. Shards
// enforce the size limit of the logs on their own.
//
// A step reads the time before anything else, so a step that is delayed removes less, not more. A reader
// that loses records to a step gets an error, because shards remember how far they have trimmed.
package trim

import (
	"context"
	"time"

	"nodedb.internal/gateway-svc/internal/event"
	"nodedb.internal/gateway-svc/internal/feed"
	"nodedb.internal/services/base/tso"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
)

const (
	// maxConsumerLag is the age up to which a log keeps the records that a consumer needs.
	maxConsumerLag = 7 * 24 * time.Hour
	// schemaLogRetention is how long the schema log keeps its records. They matter only to a gateway whose
	// catalog lags, and such a gateway loses its privilege lease within seconds.
	schemaLogRetention = 24 * time.Hour
	// maxInterval is the time between two steps, unless the retention period is shorter.
	maxInterval = time.Hour
)

// Trimmer trims the logs.
type Trimmer struct {
	Feed    *feed.Feed
	Catalog *catalog.Follower
	// Change submits a change to the metadata group.
	Change func(context.Context, *catalog.Change) (uint64, error)
	// Runner provides the positions of consumers.
	Runner *event.Runner
}

// Source returns the background tasks.
func (t *Trimmer) Source() event.Source {
	return event.Source{Kind: "change_log", Tasks: t.listTasks, NoCursors: true}
}

// step trims one log, given the current time.
type step func(ctx context.Context, now time.Time) error

func (t *Trimmer) listTasks(snap *catalog.Snapshot) (tasks []event.Task) {
	add := func(log catalog.ID, retention time.Duration, trim step) {
		tasks = append(tasks, event.Task{ID: log, Definition: retention.String(), Step: func(ctx context.Context, s *event.Step) (event.Next, error) {
			now, err := s.Now(ctx)
			if err == nil {
				err = trim(ctx, now)
			}
			return event.Next{After: min(max(retention, time.Second), maxInterval)}, err
		}})
	}
	for _, l := range catalog.ChangeLogs.All(snap) {
		add(l.ID, snap.ChangeRetention(l.Table), func(ctx context.Context, now time.Time) error { return t.trimTable(ctx, l.Table, now) })
	}
	if len(tasks) > 0 {
		add(change.SchemaLog, schemaLogRetention, func(ctx context.Context, now time.Time) error {
			return t.Feed.Trim(ctx, change.SchemaLog, before(now, schemaLogRetention))
		})
	}
	for _, c := range snap.Collections() {
		if !c.IsTopic() {
			continue
		}
		if retention, active := c.TopicRetention(); active {
			add(c.ID, retention, func(ctx context.Context, now time.Time) error { return t.trimTopic(ctx, c.ID, now) })
		}
	}
	return tasks
}

// before returns the timestamp of a time in the past, or 0 if that precedes all timestamps.
func before(now time.Time, age time.Duration) uint64 {
	if then := now.Add(-age); then.After(tso.Time(0)) {
		return tso.FromTime(then)
	}
	return 0
}

// cutOff returns the timestamp up to which a log may be trimmed. needed is the lowest timestamp that its
// consumers have read up to.
func cutOff(now time.Time, retention time.Duration, needed uint64) uint64 {
	return min(before(now, retention), max(needed, before(now, maxConsumerLag)))
}

func (t *Trimmer) trimTopic(ctx context.Context, id catalog.ID, now time.Time) error {
	snap := t.Catalog.Current().Committed()
	topic := snap.Collection(id)
	if topic == nil {
		return nil
	}
	retention, active := topic.TopicRetention()
	needed, err := t.neededByGroups(ctx, snap, id)
	if err != nil || !active {
		return err
	}
	return t.Feed.Trim(ctx, id, cutOff(now, retention, needed))
}

func (t *Trimmer) trimTable(ctx context.Context, table catalog.ID, now time.Time) error {
	// In a stale catalog, a log that a new stream has reopened would look exhausted, and would be emptied.
	snap, err := t.Feed.CurrentCatalog(ctx)
	if err != nil {
		return err
	}
	l := snap.ChangeLogOf(table)
	if l == nil {
		return nil
	}
	needed, err := t.neededOfTable(ctx, snap, table)
	if err != nil {
		return err
	}
	upTo := cutOff(now, snap.ChangeRetention(table), needed)
	if snap.Exhausted(l, upTo) { // Writers with an older descriptor may have added records after capture ended.
		upTo = before(now, 0)
	}
	if err := t.Feed.Trim(ctx, l.ID, upTo); err != nil || !snap.Obsolete(l, upTo) {
		return err
	}
	forget := &catalog.Change{TrimChangeLog: &catalog.TrimChangeLog{Table: table, UpTo: upTo}}
	_, err = t.Change(ctx, &catalog.Change{Drafted: &catalog.Drafted{By: &catalog.Client{}, Change: forget}})
	if _, held := catalog.HeldBy(err); held { // A transaction is changing the table, so the next step does it.
		return nil
	}
	return err
}
