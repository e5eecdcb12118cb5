package ast

// CreateSchedule is CREATE [OR REPLACE] SCHEDULE [IF NOT EXISTS] name CRON 'expression' [WITH (...)] AS command.
type CreateSchedule struct {
	At
	Name                 string
	Replace, IfNotExists bool
	ScheduleClauses
}

// ScheduleClauses holds the attributes of a schedule that a statement sets.
type ScheduleClauses struct {
	Expression, Command *string
	Options             []Option
	Owner               string
	Pause, Resume       bool
	// FromCron is set if a function of pg_cron has built the statement.
	FromCron bool
}

// ScheduleRef identifies a schedule by its name or, if that is empty, by its ID.
type ScheduleRef struct {
	Name string
	ID   int64
}

// AlterSchedule is ALTER SCHEDULE [IF EXISTS] name, followed by one change.
type AlterSchedule struct {
	At
	Schedule ScheduleRef
	IfExists bool
	RenameTo string
	ScheduleClauses
}

// DropSchedule is DROP SCHEDULE [IF EXISTS] name.
type DropSchedule struct {
	At
	Schedule ScheduleRef
	IfExists bool
}

// ShowSchedules is SHOW SCHEDULES, or SHOW SCHEDULE name if Schedule is set.
type ShowSchedules struct {
	At
	Schedule *ScheduleRef
}

func (*CreateSchedule) stmt() {}
func (*AlterSchedule) stmt()  {}
func (*DropSchedule) stmt()   {}
func (*ShowSchedules) stmt()  {}
