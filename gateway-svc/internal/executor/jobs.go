package executor

import (
	"context"
	"strconv"
	"time"

	"nodedb.internal/gateway-svc/internal/sql/ast"
)

var schemaJobColumns = textColumns("id", "table", "change", "state", "step", "started", "cancelable", "error")

// showSchemaJobs runs SHOW SCHEMA JOBS.
func (x *execution) showSchemaJobs(ctx context.Context, _ *ast.ShowSchemaJobs) error {
	if err := x.requireSuperuser("list schema jobs"); err != nil {
		return err
	}
	jobs, err := x.g.deps.SecurityAdmin.SchemaJobs(ctx)
	if err != nil {
		return err
	}
	var rows [][]string
	for _, j := range jobs {
		rows = append(rows, []string{
			strconv.FormatUint(j.ID, 10), j.Table, j.Change, j.State, j.Step, j.Started.Format(time.RFC3339), strconv.FormatBool(j.Cancelable), j.Error,
		})
	}
	return x.sendRows(schemaJobColumns, rows, "SHOW")
}

// cancelSchemaJob runs CANCEL SCHEMA JOB. Like pg_cancel_backend, it takes effect at once and is not
// undone by a rollback.
func (x *execution) cancelSchemaJob(ctx context.Context, s *ast.CancelSchemaJob) error {
	if err := x.requireSuperuser("cancel schema jobs"); err != nil {
		return err
	}
	if err := x.g.deps.SecurityAdmin.CancelSchemaJob(ctx, s.ID); err != nil {
		return err
	}
	x.g.log.Info("a schema job was canceled", "job", s.ID, "user", x.view.User())
	return x.setTag("CANCEL SCHEMA JOB")
}
