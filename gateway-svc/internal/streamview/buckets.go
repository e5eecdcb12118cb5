package streamview

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"nodedb.internal/gateway-svc/internal/feed"
	"nodedb.internal/gateway-svc/internal/planner"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/series"
)

// This file maintains continuous aggregates.

// maxRanges limits the ranges of buckets that one step recomputes, because each takes two statements.
const maxRanges = 32

// applyTimeRanges recomputes the buckets that the changes of a time-series collection touch.
func (u *update) applyTimeRanges(changes []feed.Change) error {
	var ranges []planner.TimeRange
	for i := range changes {
		if c := &changes[i]; !c.Op.IsMarker() {
			first, last, ok := series.DecodeWrittenRange([]byte(c.Position.Key()))
			if !ok {
				return errRebuild
			}
			ranges = append(ranges, planner.TimeRange{From: series.ToSQL(first), To: series.ToSQL(last) + 1})
		}
	}
	return u.recomputeBuckets(ranges)
}

// joinRanges returns at most limit ranges that cover the given ones, in order and without overlap. It bridges
// the smallest gaps first.
func joinRanges(ranges []planner.TimeRange, limit int) []planner.TimeRange {
	slices.SortFunc(ranges, func(a, b planner.TimeRange) int { return cmp.Compare(a.From, b.From) })
	bridge := func(gap int64) (joined []planner.TimeRange) {
		for _, r := range ranges {
			if last := len(joined) - 1; last >= 0 && r.From-joined[last].To <= gap {
				joined[last].To = max(joined[last].To, r.To)
			} else {
				joined = append(joined, r)
			}
		}
		return joined
	}
	if ranges = bridge(0); len(ranges) <= limit {
		return ranges
	}
	gaps := make([]int64, len(ranges)-1)
	for i := range gaps {
		gaps[i] = ranges[i+1].From - ranges[i].To
	}
	slices.Sort(gaps)
	return bridge(gaps[len(gaps)-limit])
}

// recomputeBuckets replaces the rows of the buckets that the ranges touch, except for the frozen ones.
func (u *update) recomputeBuckets(ranges []planner.TimeRange) error {
	buckets, live := u.shape.Buckets, planner.AllTimes
	if frozen := u.position.FrozenBefore; frozen != nil {
		live.From = max(live.From, *frozen)
	}
	var covered []planner.TimeRange
	for _, r := range joinRanges(ranges, maxRanges) {
		if r.From, r.To = max(r.From, live.From), min(r.To, live.To); r.From >= r.To {
			continue
		}
		r, err := buckets.Cover(r)
		if err != nil {
			return err
		}
		covered = append(covered, r)
	}
	for _, r := range joinRanges(covered, maxRanges) {
		if err := u.tx.RunPlan(u.plans.DeleteBuckets(buckets, r), nil); err != nil {
			return err
		}
		if err := u.tx.RunPlan(u.plans.FillBuckets(buckets, r), nil); err != nil {
			return err
		}
	}
	return nil
}

// release records that a continuous aggregate has been asked about a cut, and which cut it has allowed.
type release struct{ asked, allowed int64 }

// ReleaseSlices must be called before retention drops the rows of a collection that are older than cut. It
// returns how far retention may go. Both times are in nanoseconds since the Unix epoch.
//
// Each continuous aggregate first catches up, and then freezes the buckets that end at or before the cut. It
// still needs all rows of the bucket that contains the cut, so the result can be earlier.
func (m *Maintainer) ReleaseSlices(ctx context.Context, snap *catalog.Snapshot, collection catalog.ID, cut int64) (allowed int64, err error) {
	allowed = cut
	for _, c := range snap.Viewing(collection, 0) {
		if !c.IsStreamingView() || !slices.Contains(c.View.Tables(), collection) {
			continue
		}
		m.mu.Lock()
		r, known := m.released[c.ID]
		m.mu.Unlock()
		if !known || r.asked != cut {
			if r.allowed, err = m.freezeBuckets(ctx, snap, c, cut); err != nil {
				return 0, fmt.Errorf("freeze the expired buckets of materialized view %q: %w", c.Name, err)
			}
			m.mu.Lock()
			maps.DeleteFunc(m.released, func(id catalog.ID, _ release) bool { return snap.Collection(id) == nil })
			m.released[c.ID] = release{cut, r.allowed}
			m.mu.Unlock()
		}
		allowed = min(allowed, r.allowed)
	}
	return allowed, nil
}

// freezeBuckets freezes the buckets before the one that contains cut, and returns the start of that one.
func (m *Maintainer) freezeBuckets(ctx context.Context, snap *catalog.Snapshot, c *catalog.Collection, cut int64) (start int64, err error) {
	if err := m.Refresh(ctx, c.ID, false); err != nil {
		return 0, err
	}
	err = transact(ctx, m.deps.Runner.NewStep(Kind, m.taskOf(snap, c)), c.ID, func(u *update) error {
		at := series.ToSQL(cut)
		bucket, err := u.shape.Buckets.Cover(planner.TimeRange{From: at, To: at + 1})
		if frozen := u.position.FrozenBefore; frozen == nil || *frozen < bucket.From {
			u.position.FrozenBefore = &bucket.From
		}
		start, _ = series.FromSQL(bucket.From)
		return err
	})
	return start, err
}

// Restored returns the properties that a view gets when it is restored at the time now. source is the
// first table that it reads. Retention may have dropped more rows while the backup was being taken, so
// a continuous aggregate freezes everything that has expired by now.
func Restored(saved *catalog.Streaming, source *catalog.Collection, now time.Time) *catalog.Streaming {
	if source.Series == nil || source.Retention == nil {
		return saved
	}
	expired := series.ToSQL(now.UnixNano() - source.Retention.DropAfter*int64(time.Second))
	if saved.FrozenBefore != nil && *saved.FrozenBefore > expired {
		return saved
	}
	return &catalog.Streaming{FrozenBefore: &expired}
}
