package group

import (
	"cmp"
	"context"
	"slices"
	"time"

	"nodedb.internal/gateway-svc/internal/feed"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/tso"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
)

// State is the condition of a partition.
type State string

const (
	Idle     State = "idle"
	Leased   State = "leased"
	Snapshot State = "snapshot" // it is reading the initial rows
	Lost     State = "lost"
	Denied   State = "denied" // the group's owner may no longer read the source
)

// Status describes a partition for system views.
type Status struct {
	Partition int
	State     State
	// Offset is the commit time of the offset, and LeasedUntil the end of the lease. Each is zero if there is none.
	Offset, LeasedUntil time.Time
	// Lag is the age of the oldest event after the offset. It is unknown in the states Lost and Denied.
	Lag time.Duration
}

// Statuses returns the committed state of a group's partitions, in order.
func Statuses(ctx context.Context, query Querier, log Log, g *catalog.Group, source *Source) ([]Status, error) {
	offsets, err := query.offsets(ctx, g)
	if err != nil {
		return nil, err
	}
	all := make([]Status, g.Partitions)
	for i := range all {
		all[i] = Status{Partition: i, State: Lost}
	}
	if len(offsets) != g.Partitions {
		return all, nil
	}
	now := clock.Now()
	for i := range offsets {
		o, s := &offsets[i], &all[offsets[i].partition]
		if o.position = source.firstAfter(o.position); o.position.Timestamp() != 0 {
			s.Offset = tso.Time(o.position.Timestamp())
		}
		if s.State = Idle; o.isLeased(g, now) {
			s.State, s.LeasedUntil = Leased, o.leasedUntil
		}
		if feed.IsSnapshot(o.position) {
			s.State = Snapshot
		}
	}
	err = measureLag(ctx, log, source, offsets, all)
	if state := map[dberr.Code]State{dberr.SnapshotTooOld: Lost, dberr.InsufficientPrivilege: Denied}[dberr.CodeOf(err)]; state != "" {
		for i := range all {
			all[i].State = state
		}
		return all, nil
	}
	return all, err
}

// measureLag finds the first event of each partition. Each read continues where the previous one ended,
// so that the log is scanned at most once.
func measureLag(ctx context.Context, log Log, source *Source, unknown []offset, all []Status) error {
	now, err := log.Now(ctx)
	if err != nil {
		return err
	}
	slices.SortFunc(unknown, func(a, b offset) int { return cmp.Compare(a.position, b.position) })
	receives := func(o offset, p change.Position, hash uint32) bool {
		return p > o.position && int(hash%uint32(len(all))) == o.partition
	}
	for after := change.Beginning; len(unknown) > 0; {
		events, err := log.ReadEvents(ctx, feed.EventRequest{
			Source: source.ID, After: max(after, unknown[0].position), UpTo: now, Limit: 1,
			Keep: func(p change.Position, hash uint32) bool {
				return slices.ContainsFunc(unknown, func(o offset) bool { return receives(o, p, hash) })
			},
		})
		if err != nil || len(events.List) == 0 {
			return err
		}
		e := events.List[0]
		after, unknown = e.Position, slices.DeleteFunc(unknown, func(o offset) bool {
			first := e.Marker && e.Position > o.position || !e.Marker && receives(o, e.Position, e.Hash)
			if first {
				all[o.partition].Lag = max(time.Microsecond, tso.Time(now).Sub(tso.Time(e.Position.Timestamp())))
			}
			return first
		})
	}
	return nil
}
