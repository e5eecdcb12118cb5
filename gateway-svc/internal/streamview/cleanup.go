package streamview

import (
	"context"
	"fmt"
	"time"

	"nodedb.internal/gateway-svc/internal/event"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// This file deletes the entries of dropped views. DROP leaves them behind, because a view can have more
// entries than one transaction may delete.

const (
	selectNextView = "SELECT task FROM pg_nodedb_events.view_rows WHERE task > $1 ORDER BY task LIMIT 1"
	selectNextKeys = "SELECT key FROM pg_nodedb_events.view_rows WHERE task = $1 AND key >= $2 ORDER BY key LIMIT $3"
)

// recheckInterval is the pause after the cleanup could not tell whether a view has been dropped.
const recheckInterval = 10 * time.Second

// CleanupSource returns the background task that deletes the entries of dropped views. The task looks for
// such entries when the gateway starts and whenever the set of views changes.
func (m *Maintainer) CleanupSource() event.Source {
	return event.Source{Kind: "view_cleanup", NoCursors: true, Tasks: func(snap *catalog.Snapshot) []event.Task {
		table := snap.Lookup(catalog.EventSchema, entryTable.Name)
		if table == nil {
			return nil
		}
		var views []catalog.ID
		for _, c := range m.deps.Registries.At(snap).StreamingViews() {
			views = append(views, c.ID)
		}
		// The first scan can take long, because it passes over all entries that were deleted recently.
		return []event.Task{{ID: table.ID, Definition: fmt.Sprint(views), Timeout: -1, Step: (&cleanup{Maintainer: m}).step}}
	}}
}

// cleanup is the progress of one pass over the views that have entries, in the order of their IDs.
type cleanup struct {
	*Maintainer
	view catalog.ID // the view that the pass has reached
	// deleting is set if that view has been dropped. Its entries below fromKey are then gone.
	deleting bool
	fromKey  string
	// undecided is set if the pass has met a view that may be new or in the middle of being dropped.
	undecided bool
}

func (c *cleanup) viewParam() value.Value { return value.NewInt(value.Int8, int64(c.view)) }

// step deletes one batch of entries, or moves on to the next view.
func (c *cleanup) step(ctx context.Context, _ *event.Step) (event.Next, error) {
	if c.deleting {
		return event.Next{}, c.deleteBatch(ctx)
	}
	rows, err := c.deps.Runner.Query(ctx, selectNextView, c.viewParam())
	if err != nil {
		return event.Next{}, err
	}
	if len(rows) == 0 {
		next := event.Idle
		if c.undecided {
			next = event.Next{After: recheckInterval}
		}
		*c = cleanup{Maintainer: c.Maintainer}
		return next, nil
	}
	id := catalog.ID(rows[0][0].Int())
	if view := c.deps.Catalog.Current().Committed().Collection(id); view == nil || view.Life != catalog.InUse {
		// This gateway's catalog may be behind. A cursor commits before the first entry of its view, so
		// only a missing cursor proves that the view has been dropped.
		cursors, err := c.deps.Runner.Cursors(ctx)
		if err != nil {
			return event.Next{}, err
		}
		_, hasCursor := cursors[event.Key{Kind: Kind, ID: id}]
		c.deleting, c.fromKey, c.undecided = !hasCursor, "", c.undecided || hasCursor
	}
	c.view = id
	return event.Next{}, nil
}

func (c *cleanup) deleteBatch(ctx context.Context) error {
	rows, err := c.deps.Runner.Query(ctx, selectNextKeys, c.viewParam(), bytea(c.fromKey), value.NewInt(value.Int8, physical.MaxWriteRows))
	if err != nil {
		return err
	}
	if len(rows) == 0 {
		c.deleting = false
		return nil
	}
	keys := make([]value.Value, len(rows))
	for i, row := range rows {
		keys[i] = row[0]
	}
	if _, err := c.deps.Runner.Query(ctx, deleteEntries, c.viewParam(), arrayOf(value.Bytea, keys)); err != nil {
		return err
	}
	c.cleaned.Add(float64(len(keys)))
	c.fromKey = keys[len(keys)-1].Str()
	return nil
}
