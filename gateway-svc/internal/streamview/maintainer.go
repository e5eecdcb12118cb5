package streamview

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/gateway-svc/internal/event"
	"nodedb.internal/gateway-svc/internal/feed"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/tso"
	"nodedb.internal/services/schema/catalog"
)

// Kind is the kind of the background task that maintains a view.
const Kind = "view"

// After a step that has applied changes, a view pauses so that the next step finds several of them. A
// continuous aggregate pauses longer, because each of its steps reads whole buckets.
const (
	tablePause  = 50 * time.Millisecond
	seriesPause = time.Second
)

// Deps are the dependencies of a Maintainer.
type Deps struct {
	Catalog    *catalog.Follower
	Registries *security.Registries
	Feed       *feed.Feed
	Runner     *event.Runner
	Logger     *slog.Logger
	Metrics    prometheus.Registerer // may be nil
}

// Maintainer keeps the streaming views of a cluster up to date.
type Maintainer struct {
	deps                                   Deps
	changes, recomputed, rebuilds, cleaned prometheus.Counter

	mu       sync.Mutex
	released map[catalog.ID]release // by continuous aggregate
}

// New returns a Maintainer. It works once its Source is registered with the runner.
func New(deps Deps) *Maintainer {
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
		if deps.Metrics != nil {
			deps.Metrics.MustRegister(c)
		}
		return c
	}
	return &Maintainer{
		deps: deps, released: map[catalog.ID]release{},
		changes:    counter("nodedb_events_view_changes_total", "Changes that this gateway has applied to streaming materialized views."),
		recomputed: counter("nodedb_events_view_recomputed_groups_total", "Groups of streaming materialized views that this gateway has recomputed from their tables."),
		rebuilds:   counter("nodedb_events_view_rebuilds_total", "Rebuilds of streaming materialized views that this gateway has completed."),
		cleaned:    counter("nodedb_events_view_cleaned_rows_total", "Rows of state that this gateway has deleted after their streaming materialized view was dropped."),
	}
}

// Source returns the background tasks that maintain the views.
func (m *Maintainer) Source() event.Source {
	return event.Source{Kind: Kind, Tables: []event.Table{entryTable}, Tasks: func(snap *catalog.Snapshot) (tasks []event.Task) {
		for _, c := range m.deps.Registries.At(snap).StreamingViews() {
			tasks = append(tasks, m.taskOf(snap, c))
		}
		return tasks
	}}
}

func (m *Maintainer) taskOf(snap *catalog.Snapshot, c *catalog.Collection) event.Task {
	return event.Task{
		ID: c.ID, Name: c.Name, Owner: c.Owner, Version: 1, Definition: basisOf(snap, c),
		Timeout: -1, // A rebuild takes as long as the query.
		Step:    func(ctx context.Context, s *event.Step) (event.Next, error) { return m.runStep(ctx, s, c.ID) },
	}
}

// position is what a view stores in its cursor, besides the timestamp that it has reached.
type position struct {
	// Basis is the result of basisOf at the last rebuild. It is empty before the first.
	Basis string `json:"basis,omitempty"`
	// LastRowID is the highest row ID that has been assigned since then.
	LastRowID int64 `json:"last_row_id,omitempty"`
	// FrozenBefore is as in catalog.Streaming.
	FrozenBefore *int64 `json:"frozen_before,omitempty"`
	Rebuilds     int64  `json:"rebuilds,omitempty"`
	Recomputed   int64  `json:"recomputed,omitempty"`
}

func decodePosition(view *catalog.Collection, c *event.Cursor) (p position, err error) {
	if c.Position == "" {
		return position{FrozenBefore: view.View.Streaming.FrozenBefore}, nil
	}
	if err := json.Unmarshal([]byte(c.Position), &p); err != nil {
		return p, dberr.Wrap(err, dberr.DataCorrupted, "the position of materialized view \"%s\" cannot be read", view.Name)
	}
	return p, nil
}

// view is a streaming view in one version of the catalog.
type view struct {
	*catalog.Collection
	basis  string
	logs   []catalog.ID // the logs of its tables, in the order of View.Tables
	series bool         // it is a continuous aggregate
}

func findView(snap *catalog.Snapshot, id catalog.ID) (*view, error) {
	c := snap.Collection(id)
	if c == nil || c.Life != catalog.InUse || !c.IsStreamingView() {
		return nil, dberr.New(dberr.UndefinedTable, "could not open relation with OID %d", id)
	}
	v := &view{Collection: c, basis: basisOf(snap, c)}
	for _, id := range c.View.Tables() {
		table := snap.Collection(id)
		if table == nil || table.Log == 0 {
			return nil, dberr.New(dberr.ObjectNotInPrerequisiteState, "the changes of a table of materialized view \"%s\" are not captured", c.Name)
		}
		v.logs, v.series = append(v.logs, table.Log), table.Series != nil
	}
	return v, nil
}

func (m *Maintainer) runStep(ctx context.Context, s *event.Step, id catalog.ID) (event.Next, error) {
	v, err := findView(m.deps.Catalog.Current().Committed(), id)
	if err != nil {
		return event.Next{}, err
	}
	reached, caughtUp, err := m.advance(ctx, s, v, 0)
	if err != nil || !caughtUp {
		return event.Next{}, err
	}
	pause := tablePause
	if v.series {
		pause = seriesPause
	}
	return event.Next{Wait: func(ctx context.Context) error {
		if !backoff.Sleep(ctx, pause) {
			return ctx.Err()
		}
		return m.deps.Feed.Await(ctx, v.logs, reached)
	}}, nil
}

// errRebuild means that the changes cannot be applied one by one.
var errRebuild = errors.New("the view must be rebuilt")

// advance applies one batch of the changes up to a timestamp, where 0 means the present. It returns the
// timestamp up to which the view is now current, and whether that is all that was asked for.
func (m *Maintainer) advance(ctx context.Context, s *event.Step, v *view, upTo uint64) (reached uint64, caughtUp bool, err error) {
	seen, err := s.Cursor(ctx)
	if err != nil {
		return 0, false, err
	}
	switch p, err := decodePosition(v.Collection, &seen); {
	case err != nil:
		return 0, false, err
	case p.Basis != v.basis:
	case upTo != 0 && seen.At >= upTo:
		return seen.At, true, nil
	default:
		reached, caughtUp, err = m.applyNext(ctx, s, v, seen.At, upTo)
		if err == nil || ctx.Err() != nil || event.IsTemporary(err) {
			return reached, caughtUp, err
		}
		m.deps.Logger.Debug("rebuilding a streaming materialized view", "view", v.Name, "reason", err)
	}
	return 0, false, m.rebuild(ctx, s, v, &seen)
}

// applyNext applies the next changes above the timestamp after. It does nothing if another step has
// moved the cursor in the meantime.
func (m *Maintainer) applyNext(ctx context.Context, s *event.Step, v *view, after, upTo uint64) (reached uint64, caughtUp bool, err error) {
	batch, err := readCommits(ctx, m.deps.Feed, v.logs, after, upTo)
	if err != nil {
		return 0, false, err
	}
	if len(batch.Changes) == 0 && batch.CaughtUp {
		return batch.Next.Timestamp(), true, nil
	}
	var applied, recomputed int
	err = transact(ctx, s, v.ID, func(u *update) error {
		if u.cursor.At != after {
			return nil
		} else if u.position.Basis != u.view.basis {
			return errRebuild
		}
		u.cursor.At = batch.Next.Timestamp()
		err := u.apply(batch.Changes)
		reached, caughtUp, applied, recomputed = u.cursor.At, batch.CaughtUp, len(batch.Changes), u.recomputed
		return err
	})
	if err == nil {
		m.changes.Add(float64(applied))
		m.recomputed.Add(float64(recomputed))
	}
	return reached, caughtUp, err
}

// rebuild replaces all rows of the view. If seen is not nil, it does so only if no other step has moved the
// cursor since it was seen.
func (m *Maintainer) rebuild(ctx context.Context, s *event.Step, v *view, seen *event.Cursor) error {
	rebuilt := false
	err := transact(ctx, s, v.ID, func(u *update) (err error) {
		if seen != nil && u.cursor.At != seen.At {
			return nil
		}
		// The view has been committed, so every write above this timestamp is in the logs.
		if u.cursor.At, err = m.deps.Feed.Now(ctx); err != nil {
			return err
		}
		// A scan of a time series has no timestamp, so it would miss the commits below this one that are
		// still under way, and no later step would read their records.
		if u.view.series {
			if err := awaitCommits(ctx, m.deps.Feed, u.view.logs, u.cursor.At); err != nil {
				return err
			}
		}
		rebuilt = true
		return u.rebuild()
	})
	if err == nil && rebuilt {
		m.rebuilds.Inc()
	}
	if dberr.CodeOf(err) == dberr.SnapshotTooOld { // The runner would give up, but a later timestamp will do.
		return dberr.Wrap(err, dberr.SerializationFailure, "a table was replaced while materialized view \"%s\" was rebuilt", v.Name)
	}
	return err
}

// Refresh returns once the view reflects everything that was committed before the call. It runs the
// necessary steps itself. If rebuild is set, it begins with a rebuild.
func (m *Maintainer) Refresh(ctx context.Context, id catalog.ID, rebuild bool) error {
	target, err := m.deps.Feed.Now(ctx)
	if err != nil {
		return err
	}
	for failures, caughtUp := 0, false; !caughtUp; {
		snap := m.deps.Catalog.Current().Committed()
		v, err := findView(snap, id)
		if err != nil {
			return err
		}
		if s := m.deps.Runner.NewStep(Kind, m.taskOf(snap, v.Collection)); rebuild {
			err = m.rebuild(ctx, s, v, nil)
		} else {
			_, caughtUp, err = m.advance(ctx, s, v, target)
		}
		switch {
		case err == nil:
			rebuild, failures = false, 0
		case failures == maxRefreshRetries || !event.IsTemporary(err) || !backoff.Sleep(ctx, backoff.Delay(failures, 10*time.Millisecond, time.Second)):
			return err
		default:
			caughtUp, failures = false, failures+1
		}
	}
	return nil
}

// maxRefreshRetries limits the consecutive temporary errors that Refresh retries. They outlast a failover.
const maxRefreshRetries = 20

// Status describes the progress of a view.
type Status struct {
	event.Cursor
	Rebuilds, RecomputedGroups int64
	// FrozenBefore is as in catalog.Streaming.
	FrozenBefore *int64
	// Lag is the age of the oldest change that the view lacks. It is negative if it is unknown.
	Lag time.Duration
}

// lagTimeout keeps a shard without a leader from blocking the statements that show the lag.
const lagTimeout = time.Second

// Statuses returns the status of each view. It measures the lag only if withLag is set.
func (m *Maintainer) Statuses(ctx context.Context, views []*catalog.Collection, withLag bool) ([]Status, error) {
	if len(views) == 0 {
		return nil, nil
	}
	cursors, err := m.deps.Runner.Cursors(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, lagTimeout+time.Duration(len(views))*10*time.Millisecond)
	defer cancel()
	all := make([]Status, len(views))
	for i, c := range views {
		cursor := cursors[event.Key{Kind: Kind, ID: c.ID}]
		p, err := decodePosition(c, &cursor)
		if err != nil {
			return nil, err
		}
		all[i] = Status{Cursor: cursor, Rebuilds: p.Rebuilds, RecomputedGroups: p.Recomputed, FrozenBefore: p.FrozenBefore, Lag: -1}
		if withLag && cursor.At != 0 {
			all[i].Lag = m.measureLag(ctx, c.ID, cursor.At)
		}
	}
	return all, nil
}

func (m *Maintainer) measureLag(ctx context.Context, id catalog.ID, applied uint64) time.Duration {
	v, err := findView(m.deps.Catalog.Current().Committed(), id)
	if err != nil {
		return -1
	}
	now, err := m.deps.Feed.Now(ctx)
	if err != nil {
		return -1
	}
	switch batch, err := m.deps.Feed.Read(ctx, feed.Request{Logs: v.logs, After: feed.At(applied), UpTo: now, Limit: 1}); {
	case err != nil:
		return -1
	case len(batch.Changes) > 0:
		return tso.Time(now).Sub(tso.Time(batch.Changes[0].Position.Timestamp()))
	}
	return 0
}
