package extension

import (
	"context"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// cronFunctions are the functions of pg_cron. They change the catalog in the caller's transaction.
var cronFunctions = []fn.Def{
	{24200, "schedule(schedule text, command text) int8", "vo", scheduleUnnamed},
	{24201, "schedule(job_name text, schedule text, command text) int8", "nvo", scheduleNamed},
	{24202, "schedule_in_database(job_name text, schedule text, command text, database text, username text = NULL, active bool = true) int8", "nvo", scheduleInDatabase},
	{24203, "alter_job(job_id int8, schedule text = NULL, command text = NULL, database text = NULL, username text = NULL, active bool = NULL) void", "nvo", alterJob},
	{24204, "unschedule(job_id int8) bool", "vo", unschedule},
	{24205, "unschedule(job_name text) bool", "vo", unschedule},
}

// CronJob holds the arguments of a function of pg_cron. Those that are NULL or absent are nil or zero.
type CronJob struct {
	ID                int64
	Name, User        string
	Schedule, Command *string
	Active            *bool
}

// CronSession is a session that can change schedules.
type CronSession interface {
	// ScheduleJob creates a job, or replaces the one with the same name and user. It returns the job's ID.
	ScheduleJob(ctx context.Context, job CronJob) (int64, error)
	AlterJob(ctx context.Context, job CronJob) error
	UnscheduleJob(ctx context.Context, job CronJob) error
}

func cronSession(c *fn.Ctx) (CronSession, error) {
	if s, ok := c.Session.(CronSession); ok {
		return s, nil
	}
	return nil, dberr.New(dberr.FeatureNotSupported, "the functions of pg_cron cannot be used here")
}

func optionalText(v value.Value) *string {
	if v.IsNull() {
		return nil
	}
	return new(v.Clone().Str())
}

// cronJob converts the arguments schedule, command, database, username and active.
func cronJob(c *fn.Ctx, args []value.Value) (job CronJob, err error) {
	job.Schedule, job.Command = optionalText(args[0]), optionalText(args[1])
	if database := optionalText(args[2]); database != nil && c.Session != nil && *database != c.Session.Database() {
		return job, dberr.New(dberr.InvalidCatalogName, "database \"%s\" does not exist", *database)
	}
	if user := optionalText(args[3]); user != nil {
		job.User = *user
	}
	if !args[4].IsNull() {
		job.Active = new(args[4].Bool())
	}
	return job, nil
}

func scheduleUnnamed(c *fn.Ctx, schedule, command value.Value) (value.Value, error) {
	return scheduleNamed(c, value.NewText(""), schedule, command)
}

func scheduleNamed(c *fn.Ctx, name, schedule, command value.Value) (value.Value, error) {
	return scheduleInDatabase(c, []value.Value{name, schedule, command, {}, {}, {}})
}

func scheduleInDatabase(c *fn.Ctx, args []value.Value) (value.Value, error) {
	for i, what := range []string{"job_name", "schedule", "command"} {
		if args[i].IsNull() {
			return value.Value{}, dberr.New(dberr.NullValueNotAllowed, "%s can not be NULL", what)
		}
	}
	job, err := cronJob(c, args[1:])
	if err != nil {
		return value.Value{}, err
	}
	s, err := cronSession(c)
	if err != nil {
		return value.Value{}, err
	}
	job.Name = *optionalText(args[0])
	id, err := s.ScheduleJob(c.Context, job)
	return value.NewInt(value.Int8, id), err
}

func alterJob(c *fn.Ctx, args []value.Value) (value.Value, error) {
	if args[0].IsNull() {
		return value.Value{}, dberr.New(dberr.NullValueNotAllowed, "job_id can not be NULL")
	}
	job, err := cronJob(c, args[1:])
	if err != nil {
		return value.Value{}, err
	}
	if job == (CronJob{}) && args[3].IsNull() {
		return value.Value{}, dberr.New(dberr.InvalidParameterValue, "no updates specified").
			WithHint("You must specify at least one job attribute to change when calling alter_job.")
	}
	s, err := cronSession(c)
	if err != nil {
		return value.Value{}, err
	}
	job.ID = args[0].Int()
	return value.NewString(value.Void, ""), s.AlterJob(c.Context, job)
}

func unschedule(c *fn.Ctx, which value.Value) (value.Value, error) {
	s, err := cronSession(c)
	if err != nil {
		return value.Value{}, err
	}
	var job CronJob
	if which.Kind() == value.Int8 {
		job.ID = which.Int()
	} else {
		job.Name = *optionalText(which)
	}
	return value.NewBool(true), s.UnscheduleJob(c.Context, job)
}
