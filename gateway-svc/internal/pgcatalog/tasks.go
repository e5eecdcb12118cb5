package pgcatalog

import (
	"context"

	"nodedb.internal/gateway-svc/internal/event"
	"nodedb.internal/services/base/tso"
	"nodedb.internal/services/sql/value"
)

// taskSession is a session that can read the committed state of background tasks.
type taskSession interface {
	QueryEventTables(ctx context.Context, sql string, params ...value.Value) ([][]value.Value, error)
	TaskStatuses(ctx context.Context) ([]event.Status, error)
}

// queryEventTables runs a query on the schema pg_nodedb_events. It returns the rows of all roles, so the
// caller must hide those that the current user may not see.
func (m *rowGenerator) queryEventTables(sql string, params ...value.Value) ([][]value.Value, error) {
	if s, ok := m.objects().s.(taskSession); ok {
		return s.QueryEventTables(m.v.C.Context, sql, params...)
	}
	return nil, nil
}

// taskStatuses returns the background tasks of all roles.
func (m *rowGenerator) taskStatuses() ([]event.Status, error) {
	if s, ok := m.objects().s.(taskSession); ok {
		return s.TaskStatuses(m.v.C.Context)
	}
	return nil, nil
}

// taskCursors returns the cursors of the background tasks of all roles.
func (m *rowGenerator) taskCursors() (map[event.Key]event.Cursor, error) {
	tasks, err := m.taskStatuses()
	cursors := make(map[event.Key]event.Cursor, len(tasks))
	for _, t := range tasks {
		cursors[t.Key] = t.Cursor
	}
	return cursors, err
}

// actsAsOwner reports whether the current user has the privileges of the role that owns an object.
func (m *rowGenerator) actsAsOwner(owner string) bool {
	o := m.objects()
	return o.privilegeSnapshot().Owns(o.currentRole(), owner)
}

// backgroundTasks generates the rows of nodedb_tasks.
func backgroundTasks(m *rowGenerator) error {
	tasks, err := m.taskStatuses()
	if err != nil {
		return err
	}
	for _, t := range tasks {
		if !m.actsAsOwner(t.Owner) {
			continue
		}
		row := cols{"kind": t.Kind, "id": t.ID, "name": t.Name, "owner": t.Owner, "state": string(t.State)}
		if t.Error != "" {
			row["error"] = t.Error
		}
		if t.At != 0 {
			row["processed_until"] = timestampFromUnixMicros(tso.Time(t.At).UnixMicro())
		}
		if err := m.emitRow(row); err != nil {
			return err
		}
	}
	return nil
}
