package schedule

import (
	"time"

	"nodedb.internal/gateway-svc/internal/event"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// maxHistory is the number of runs that a schedule keeps.
const maxHistory = 1000

// Status is the outcome of a run.
type Status string

const (
	Succeeded Status = "succeeded"
	Failed    Status = "failed"
	Skipped   Status = "skipped" // stands for one or more slots that were too late
	Running   Status = "running" // only for a command that runs outside a transaction
	Unknown   Status = "unknown" // such a command was interrupted
)

// Run is a row of the history. Its times are in microseconds since the Unix epoch.
type Run struct {
	Schedule catalog.ID
	// Number counts the runs of the schedule, from 1.
	Number int64
	// Ended is 0 if the run has not ended, or if the time is unknown.
	Due, Started, Ended int64
	Status              Status
	// Message is the error, or describes the result.
	Message string
}

var historyTable = event.Table{
	Name: "schedule_runs", TaskColumn: "task",
	Columns: `task bigint, run bigint, due bigint NOT NULL, started bigint NOT NULL, ended bigint NOT NULL,
		status text NOT NULL, message text NOT NULL, PRIMARY KEY (task, run)`,
}

const (
	insertRun = "INSERT INTO pg_nodedb_events.schedule_runs VALUES ($1, $2, $3, $4, $5, $6, $7)"
	finishRun = "UPDATE pg_nodedb_events.schedule_runs SET ended = $3, status = $4, message = $5 WHERE task = $1 AND run = $2"
	deleteRun = "DELETE FROM pg_nodedb_events.schedule_runs WHERE task = $1 AND run = $2"

	selectRuns    = "SELECT run, due, started, ended, status, message FROM pg_nodedb_events.schedule_runs WHERE task = $1"
	selectAllRuns = selectRuns + " ORDER BY run"
	selectOneRun  = selectRuns + " AND run = $2"
)

func bigint(n int64) value.Value { return value.NewInt(value.Int8, n) }

// insert adds the run to the history, and deletes the run that no longer fits.
func (r *Run) insert(tx event.Tx) error {
	id := bigint(int64(r.Schedule))
	_, _, err := tx.ExecInternal(insertRun, id, bigint(r.Number), bigint(r.Due), bigint(r.Started), bigint(r.Ended),
		value.NewText(string(r.Status)), value.NewText(r.Message))
	if err == nil && r.Number > maxHistory {
		_, _, err = tx.ExecInternal(deleteRun, id, bigint(r.Number-maxHistory))
	}
	return err
}

// storeOutcome updates a run that was inserted as Running.
func (r *Run) storeOutcome(tx event.Tx) error {
	_, _, err := tx.ExecInternal(finishRun, bigint(int64(r.Schedule)), bigint(r.Number), bigint(r.Ended),
		value.NewText(string(r.Status)), value.NewText(r.Message))
	return err
}

// end sets the outcome of the run.
func (r *Run) end(at time.Time, status Status, message string) {
	r.Ended, r.Status, r.Message = at.UnixMicro(), status, message
}

// Query reads the tables of the schema pg_nodedb_events.
type Query func(sql string, params ...value.Value) ([][]value.Value, error)

// History returns the runs of a schedule, oldest first.
func History(query Query, id catalog.ID) ([]Run, error) {
	rows, err := query(selectAllRuns, bigint(int64(id)))
	return decodeRuns(id, rows), err
}

// LastRun returns the latest run of the schedule whose cursor is c, or nil if there is none.
func LastRun(query Query, id catalog.ID, c event.Cursor) (*Run, error) {
	p, err := parsePosition(c.Position)
	if err != nil || p.run == 0 {
		return nil, nil // The task reports the error.
	}
	rows, err := query(selectOneRun, bigint(int64(id)), bigint(p.run))
	if len(rows) == 0 {
		return nil, err
	}
	return &decodeRuns(id, rows)[0], err
}

func decodeRuns(id catalog.ID, rows [][]value.Value) []Run {
	runs := make([]Run, len(rows))
	for i, row := range rows {
		runs[i] = Run{
			Schedule: id, Number: row[0].Int(), Due: row[1].Int(), Started: row[2].Int(), Ended: row[3].Int(),
			Status: Status(row[4].Str()), Message: row[5].Str(),
		}
	}
	return runs
}

// clearHistory deletes all runs of a schedule.
func clearHistory(tx event.Tx, id catalog.ID) error {
	_, _, err := tx.ExecInternal("DELETE FROM pg_nodedb_events.schedule_runs WHERE task = $1", bigint(int64(id)))
	return err
}
