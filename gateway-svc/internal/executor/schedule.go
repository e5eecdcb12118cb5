package executor

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner"
	"nodedb.internal/gateway-svc/internal/plpgsql/interp"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/expr/extension"
	"nodedb.internal/services/sql/value"
)

var scheduleColumns = textColumns("id", "name", "owner", "schedule", "time_zone", "state", "next_run", "last_run", "last_status", "command")

// showSchedules runs SHOW SCHEDULES and SHOW SCHEDULE.
func (x *execution) showSchedules(ctx context.Context, s *ast.ShowSchedules) error {
	query := `SELECT id::text, name::text, owner::text, schedule, time_zone, state, next_run::text, last_run::text, last_status, command
		FROM pg_catalog.nodedb_schedules`
	if s.Schedule != nil {
		_, _, err := x.view.planBy(ctx, func(c *planner.Context) (*physical.Prepared, error) {
			job, err := planner.FindSchedule(c, *s.Schedule)
			if err == nil {
				query += " WHERE id = " + strconv.FormatUint(uint64(job.ID), 10)
			}
			return &physical.Prepared{}, err
		})
		if err != nil {
			return err
		}
	}
	var rows [][]value.Value
	err := x.withTx(ctx, func(tx *Tx) (err error) {
		rows, _, err = tx.Exec(query)
		return err
	})
	if err != nil {
		return err
	}
	t := newTable(scheduleColumns...)
	for _, row := range rows {
		t.batch.AppendRow(row)
	}
	return x.sendTable(t, "SHOW")
}

var _ extension.CronSession = (*sessionView)(nil)

func cronClauses(job extension.CronJob) ast.ScheduleClauses {
	return ast.ScheduleClauses{
		Expression: job.Schedule, Command: job.Command, Owner: job.User, FromCron: true,
		Pause: job.Active != nil && !*job.Active, Resume: job.Active != nil && *job.Active,
	}
}

// ScheduleJob implements cron.schedule.
func (v *sessionView) ScheduleJob(ctx context.Context, job extension.CronJob) (int64, error) {
	if err := v.x.runForCron(ctx, &ast.CreateSchedule{Name: job.Name, Replace: true, ScheduleClauses: cronClauses(job)}); err != nil {
		return 0, err
	}
	if s := v.snap.ScheduleNamed(cmp.Or(job.User, v.User()), job.Name); s != nil {
		return int64(s.ID), nil
	}
	// A job without a name is the newest one that only this transaction sees.
	committed := v.x.g.deps.Catalog.Current().Committed()
	for _, s := range slices.Backward(v.snap.Schedules()) {
		if committed.Schedule(s.ID) == nil {
			return int64(s.ID), nil
		}
	}
	return 0, catalog.ErrDraftAborted
}

// AlterJob implements cron.alter_job.
func (v *sessionView) AlterJob(ctx context.Context, job extension.CronJob) error {
	return v.x.runForCron(ctx, &ast.AlterSchedule{Schedule: ast.ScheduleRef{ID: job.ID}, ScheduleClauses: cronClauses(job)})
}

// UnscheduleJob implements cron.unschedule.
func (v *sessionView) UnscheduleJob(ctx context.Context, job extension.CronJob) error {
	return v.x.runForCron(ctx, &ast.DropSchedule{Schedule: ast.ScheduleRef{Name: job.Name, ID: job.ID}})
}

// runForCron runs DDL inside the statement that has called a function of pg_cron.
func (x *execution) runForCron(ctx context.Context, stmt ast.Stmt) error {
	if catalog.Extensions.Get(x.view.snap, catalog.CronExtension) == nil {
		return dberr.New(dberr.UndefinedObject, "extension \"%s\" does not exist", catalog.CronExtension)
	}
	if err := x.requirePrivilege(plan.RequiredPrivilege{Schema: catalog.CronSchema, Privileges: catalog.UsagePrivilege}); err != nil {
		return err
	}
	if x.output == nil || x.block == nil { // The plan does not expect statements inside it.
		return unsupportedError("calling a function of pg_cron in this kind of statement")
	}
	return x.withTx(ctx, func(tx *Tx) error {
		return tx.run(func(*expr.Ctx) error {
			return tx.r.runNested(x.text, &nestedStatement{res: interp.NewResult(0, nil)}, func(ctx context.Context) error {
				if err := x.running.beforeNested(ctx, nil); err != nil {
					return err
				}
				return x.runUncached(ctx, func(c *planner.Context) (*physical.Prepared, error) { return planner.Plan(c, x.text, stmt, nil) })
			})
		})
	})
}
