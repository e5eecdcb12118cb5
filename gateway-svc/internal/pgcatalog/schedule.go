package pgcatalog

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/event"
	"nodedb.internal/gateway-svc/internal/schedule"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// ownSchedules returns the schedules that the current user may see and the query may select. idColumn and
// nameColumn are the table's columns for the ID and the name of a schedule.
func (m *rowGenerator) ownSchedules(idColumn, nameColumn string) []*catalog.Schedule {
	id, hasID := m.requiredValue(idColumn)
	hasID = hasID && (id.Kind() == value.Int8 || id.Kind() == value.Int4)
	return slices.DeleteFunc(m.v.Snapshot.Schedules(), func(s *catalog.Schedule) bool {
		return hasID && id.Int() != int64(s.ID) || !m.mayMatch(nameColumn, s.Name) || !m.actsAsOwner(s.Owner)
	})
}

// textOrNull and timeOrNull turn zero values into NULL.
func textOrNull(text string) value.Value {
	if text == "" {
		return value.Value{}
	}
	return value.NewText(text)
}

func timeOrNull(unixMicros int64) value.Value {
	if unixMicros == 0 {
		return value.Value{}
	}
	return timestampFromUnixMicros(unixMicros)
}

// schedules generates the rows of nodedb_schedules.
func schedules(m *rowGenerator) error {
	cursors, err := m.taskCursors()
	if err != nil {
		return err
	}
	for _, s := range m.ownSchedules("id", "name") {
		c := cursors[event.Key{Kind: schedule.Kind, ID: s.ID}]
		row := cols{
			"id": s.ID, "name": nameOrNull(s.Name), "owner": s.Owner, "schedule": s.Expression, "time_zone": s.TimeZone,
			"catch_up": value.NewInterval(0, 0, s.CatchUp*1e6), "command": s.Command, "state": string(c.State), "error": textOrNull(c.Error),
		}
		if s.Timeout != 0 {
			row["timeout"] = value.NewInterval(0, 0, s.Timeout*1e6)
		}
		if next := schedule.NextRun(s, c); !next.IsZero() {
			row["next_run"] = timeOrNull(next.UnixMicro())
		}
		last, err := schedule.LastRun(m.queryEventTables, s.ID, c)
		if err != nil {
			return err
		}
		if last != nil {
			row["last_run"], row["last_status"] = timeOrNull(last.Started), string(last.Status)
		}
		if err := m.emitRow(row); err != nil {
			return err
		}
	}
	return nil
}

// emitRuns emits a row for each run of the schedules.
func (m *rowGenerator) emitRuns(of []*catalog.Schedule, rowOf func(*catalog.Schedule, *schedule.Run) cols) error {
	for _, s := range of {
		runs, err := schedule.History(m.queryEventTables, s.ID)
		for i := 0; err == nil && i < len(runs); i++ {
			err = m.emitRow(rowOf(s, &runs[i]))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// scheduleRuns generates the rows of nodedb_schedule_runs.
func scheduleRuns(m *rowGenerator) error {
	return m.emitRuns(m.ownSchedules("schedule_id", "schedule_name"), func(s *catalog.Schedule, r *schedule.Run) cols {
		return cols{
			"schedule_id": s.ID, "schedule_name": nameOrNull(s.Name), "run_id": r.Number, "due_at": timeOrNull(r.Due),
			"started_at": timeOrNull(r.Started), "ended_at": timeOrNull(r.Ended), "status": string(r.Status), "message": textOrNull(r.Message),
		}
	})
}

// cronJobs generates the rows of cron.job.
func cronJobs(m *rowGenerator) error {
	for _, s := range m.ownSchedules("jobid", "jobname") {
		err := m.emitRow(cols{
			"jobid": s.ID, "schedule": s.Expression, "command": s.Command, "nodename": "localhost", "nodeport": 5432,
			"database": m.databaseName(), "username": s.Owner, "active": !s.Paused, "jobname": textOrNull(s.Name),
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// cronRuns generates the rows of cron.job_run_details. Clients sort the runs of all jobs by runid, so it
// is the start time.
func cronRuns(m *rowGenerator) error {
	return m.emitRuns(m.ownSchedules("jobid", ""), func(s *catalog.Schedule, r *schedule.Run) cols {
		return cols{
			"jobid": s.ID, "runid": r.Started, "database": m.databaseName(), "username": s.Owner, "command": s.Command,
			"status": string(r.Status), "return_message": textOrNull(r.Message), "start_time": timeOrNull(r.Started), "end_time": timeOrNull(r.Ended),
		}
	})
}
