package event

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// maxTasks limits the tasks with cursors in a cluster.
const maxTasks = 1000

// HasTables reports whether the tables of the schema pg_nodedb_events have been created. If not, no task
// with a cursor has ever existed.
func HasTables(snap *catalog.Snapshot) bool {
	return snap.Lookup(catalog.EventSchema, cursorTable.Name) != nil
}

// CreateTables creates the schema pg_nodedb_events and those of its tables that are missing, in a
// transaction of its own.
func (r *Runner) CreateTables(ctx context.Context) error {
	tables := []Table{cursorTable}
	for _, source := range r.sources {
		tables = append(tables, source.Tables...)
	}
	for {
		snap := r.deps.Catalog.Current().Committed()
		tables = slices.DeleteFunc(tables, func(t Table) bool { return snap.Lookup(catalog.EventSchema, t.Name) != nil })
		if len(tables) == 0 {
			return nil
		}
		err := r.deps.RunAs(ctx, firstSuperuser(snap), func(tx Tx) error {
			_, _, err := tx.ExecInternal("CREATE SCHEMA IF NOT EXISTS " + catalog.EventSchema)
			for i := 0; err == nil && i < len(tables); i++ {
				_, _, err = tx.ExecInternal(tables[i].createStatement())
			}
			return err
		})
		if !errors.Is(err, dberr.DuplicateSchema) && !errors.Is(err, dberr.DuplicateTable) {
			return err
		}
		// Another session has just created them.
		if _, err := r.deps.Catalog.Newer(ctx, snap.Version); err != nil {
			return err
		}
	}
}

// TaskChange says that a statement has created, altered or dropped a task.
type TaskChange struct {
	key  Key
	task *Task // nil if the task was dropped
	why  Reason
}

// ChangedTasks returns the tasks that differ between two catalogs, which a statement has seen before and
// after its changes. New tasks get the reason ifNew. It fails if there are too many tasks.
//
// The result can include what other transactions have changed in the meantime. SyncCursors finds
// nothing left to do for those changes.
func (r *Runner) ChangedTasks(before, after *catalog.Snapshot, ifNew Reason) ([]TaskChange, error) {
	old, now := r.tasksWithCursors(before), r.tasksWithCursors(after)
	var changes []TaskChange
	for key, task := range now {
		if was := old[key]; was == nil {
			changes = append(changes, TaskChange{key, task, ifNew})
		} else if task.Version > was.Version {
			changes = append(changes, TaskChange{key, task, Altered})
		}
	}
	for key := range old {
		if now[key] == nil {
			changes = append(changes, TaskChange{key: key})
		}
	}
	if len(changes) > 0 && after.Viewer() != "" {
		committed := r.tasksWithCursors(r.deps.Catalog.Current().Committed())
		changes = slices.DeleteFunc(changes, func(c TaskChange) bool {
			return c.task != nil && committed[c.key] != nil && committed[c.key].Version >= c.task.Version
		})
	}
	if len(now) > maxTasks && slices.ContainsFunc(changes, func(c TaskChange) bool { return old[c.key] == nil }) {
		return nil, dberr.New(dberr.ConfigurationLimitExceeded, "a cluster cannot have more than %d background tasks", maxTasks).
			WithHint("Drop the schedules, consumer groups, streaming views, alerts and other tasks that you no longer need.")
	}
	// All transactions lock cursors in the same order.
	slices.SortFunc(changes, func(a, b TaskChange) int {
		return cmp.Or(cmp.Compare(a.key.ID, b.key.ID), cmp.Compare(a.key.Kind, b.key.Kind))
	})
	return changes, nil
}

func (r *Runner) tasksWithCursors(snap *catalog.Snapshot) map[Key]*Task {
	all := map[Key]*Task{}
	for _, source := range r.sources {
		if source.NoCursors {
			continue
		}
		tasks := source.Tasks(snap)
		for i := range tasks {
			all[Key{source.Kind, tasks[i].ID}] = &tasks[i]
		}
	}
	return all
}

// SyncCursors writes and deletes the cursors of changed tasks, in the transaction that has changed them.
func (r *Runner) SyncCursors(tx Tx, changes []TaskChange) error {
	for _, c := range changes {
		sync := r.initCursor
		if c.task == nil {
			sync = r.deleteRows
		}
		if err := sync(tx, c); err != nil {
			return err
		}
	}
	return nil
}

func (r *Runner) initCursor(tx Tx, c TaskChange) error {
	stored, err := readCursor(tx, lockCursor, c.key)
	statement := updateCursor
	switch {
	case err != nil:
		return err
	case stored == nil && c.why == Altered:
		stored, statement = &storedCursor{Cursor: missingCursor}, insertCursor
	case stored == nil:
		stored, statement = &storedCursor{Cursor: Cursor{State: Active}}, insertCursor
	case c.why != Altered || stored.version >= c.task.Version:
		return nil // Another transaction has made this change.
	case stored.State != Lost:
		stored.State = Active
	}
	if c.task.Init != nil {
		if err := c.task.Init(tx, &stored.Cursor, c.why); err != nil {
			return err
		}
	}
	if stored.version = c.task.Version; stored.State == Active {
		stored.Error = ""
	}
	return writeCursor(tx, statement, c.key, stored)
}

// deleteRows deletes the cursor first, because its lock makes a running step finish before the rows that
// the step writes are deleted.
func (r *Runner) deleteRows(tx Tx, c TaskChange) error {
	if _, _, err := tx.ExecInternal(deleteCursor, c.key.params()...); err != nil {
		return err
	}
	for _, source := range r.sources {
		for _, t := range source.Tables {
			if source.Kind != c.key.Kind || t.TaskColumn == "" {
				continue
			}
			sql := fmt.Sprintf("DELETE FROM %s.%s WHERE %s = $1", catalog.EventSchema, t.Name, t.TaskColumn)
			if _, _, err := tx.ExecInternal(sql, bigint(uint64(c.key.ID))); err != nil {
				return err
			}
		}
	}
	return nil
}
