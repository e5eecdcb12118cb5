package planner

import (
	"cmp"
	"slices"
	"time"

	"nodedb.internal/gateway-svc/internal/event/cron"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value/calendar"
)

// defaultCatchUp is how late a slot of a schedule may start unless the schedule says otherwise.
const defaultCatchUp = time.Hour

// planCreateSchedule plans CREATE SCHEDULE.
func (b *binder) planCreateSchedule(p *physical.Prepared, q *ast.CreateSchedule) error {
	p.Command, p.Changes = "CREATE SCHEDULE", []*catalog.Change{}
	owner, err := b.resolveRole(q.Owner)
	if err != nil {
		return err
	}
	s := catalog.Schedule{Name: q.Name, Owner: owner, TimeZone: "UTC", CatchUp: int64(defaultCatchUp.Seconds()), FromCron: q.FromCron}
	old := b.Snapshot.ScheduleNamed(owner, q.Name)
	switch {
	case old == nil:
	case q.IfNotExists:
		addNotice(p, dberr.DuplicateObject, "schedule \"%s\" already exists, skipping", q.Name)
		return nil
	case !q.Replace:
		return b.errorf(-1, dberr.DuplicateObject, "schedule \"%s\" already exists", q.Name)
	case q.FromCron: // pg_cron cannot express the options, so they stay.
		s = *old
	default:
		s.ID, s.Version, s.Since, s.Paused = old.ID, old.Version, old.Since, old.Paused
	}
	return b.putSchedule(p, old, &s, &q.ScheduleClauses)
}

// planAlterSchedule plans ALTER SCHEDULE.
func (b *binder) planAlterSchedule(p *physical.Prepared, q *ast.AlterSchedule) error {
	p.Command = "ALTER SCHEDULE"
	old, err := b.findScheduleToChange(p, q.Schedule, q.IfExists)
	if old == nil {
		return err
	}
	s := *old
	if s.Name = cmp.Or(q.RenameTo, s.Name); q.Owner != "" {
		if s.Owner, err = b.resolveRole(q.Owner); err != nil {
			return err
		}
	}
	return b.putSchedule(p, old, &s, &q.ScheduleClauses)
}

// planDropSchedule plans DROP SCHEDULE.
func (b *binder) planDropSchedule(p *physical.Prepared, q *ast.DropSchedule) error {
	p.Command = "DROP SCHEDULE"
	s, err := b.findScheduleToChange(p, q.Schedule, q.IfExists)
	if s != nil {
		dropSchedule(p, s)
	}
	return err
}

func dropSchedule(p *physical.Prepared, s *catalog.Schedule) {
	e, _ := catalog.Schedules.Put(s).Entity()
	dropRecords(p, []catalog.Entity{e})
	p.DefinesTask = true
}

// dropCronJobs drops the schedules that the functions of pg_cron have created.
func (b *binder) dropCronJobs(p *physical.Prepared) {
	for _, s := range b.Snapshot.Schedules() {
		if s.FromCron {
			dropSchedule(p, s)
		}
	}
}

// findScheduleToChange finds the target of ALTER or DROP. With ifExists it may return nil without an error.
func (b *binder) findScheduleToChange(p *physical.Prepared, ref ast.ScheduleRef, ifExists bool) (*catalog.Schedule, error) {
	p.Changes = []*catalog.Change{}
	s, err := b.findSchedule(ref)
	if e, ok := dberr.As(err); ok && ifExists && e.Code == dberr.UndefinedObject {
		addNotice(p, dberr.SuccessfulCompletion, "%s, skipping", e.Message)
		return nil, nil
	}
	return s, err
}

// FindSchedule returns the schedule that a statement names, which the current user must own.
func FindSchedule(c *Context, ref ast.ScheduleRef) (*catalog.Schedule, error) {
	return newBinder(c, "").findSchedule(ref)
}

// findSchedule prefers the current user's own schedule to those of the roles whose privileges it has.
func (b *binder) findSchedule(ref ast.ScheduleRef) (*catalog.Schedule, error) {
	found := slices.DeleteFunc(b.Snapshot.Schedules(), func(s *catalog.Schedule) bool {
		if ref.Name == "" {
			return int64(s.ID) != ref.ID
		}
		return s.Name != ref.Name
	})
	if len(found) == 0 && ref.Name == "" {
		return nil, b.errorf(-1, dberr.UndefinedObject, "schedule %d does not exist", ref.ID)
	} else if len(found) == 0 {
		return nil, b.errorf(-1, dberr.UndefinedObject, "schedule \"%s\" does not exist", ref.Name)
	}
	var refusal error
	own := slices.ContainsFunc(found, func(s *catalog.Schedule) bool { return s.Owner == b.User })
	found = slices.DeleteFunc(found, func(s *catalog.Schedule) bool {
		refusal = b.authorizer().MustOwn(s.Owner, "schedule", s.Label())
		return refusal != nil || own && s.Owner != b.User
	})
	switch len(found) {
	case 0:
		return nil, refusal
	case 1:
		return found[0], nil
	}
	return nil, b.errorf(-1, dberr.AmbiguousAlias, "there is more than one schedule named \"%s\"", ref.Name).
		WithHint("Use its ID from SHOW SCHEDULES instead of its name.")
}

// putSchedule applies the clauses to s and plans to store it. old is nil for a new schedule.
func (b *binder) putSchedule(p *physical.Prepared, old, s *catalog.Schedule, q *ast.ScheduleClauses) error {
	if q.Expression != nil {
		if _, err := cron.Parse(*q.Expression); err != nil {
			return err
		}
		s.Expression = *q.Expression
	}
	if q.Command != nil {
		if err := b.checkScheduleCommand(*q.Command); err != nil {
			return err
		}
		if s.Command = *q.Command; !q.FromCron && b.Setting != nil {
			s.SearchPath = b.Setting("search_path")
		}
	}
	for i := range q.Options {
		if err := b.setScheduleOption(s, &q.Options[i]); err != nil {
			return err
		}
	}
	if q.Pause || q.Resume {
		s.Paused = q.Pause
	}
	// Other changes keep the slots that are due, so that a deployment that replaces its schedules loses none.
	now := clock.Now().UnixMicro()
	if old == nil || old.Expression != s.Expression || old.TimeZone != s.TimeZone || old.Paused && !s.Paused || s.Since > now {
		s.Since = now
	}
	p.Changes, p.DefinesTask = append(p.Changes, &catalog.Change{Record: new(catalog.Schedules.Put(s))}), true
	return nil
}

// checkScheduleCommand checks the syntax of a command. Its names are resolved each time it runs.
func (b *binder) checkScheduleCommand(command string) error {
	if len(command) > catalog.MaxScheduleCommand {
		return b.errorf(-1, dberr.ProgramLimitExceeded, "the command of a schedule cannot be longer than %d bytes", catalog.MaxScheduleCommand)
	}
	statements, err := sql.Parse(command)
	if e, ok := dberr.As(err); ok { // Its position refers to the command.
		return b.errorf(-1, e.Code, "%s", e.Message).WithDetail("The error is in the command of the schedule.")
	}
	if err == nil && len(statements) == 0 {
		return b.errorf(-1, dberr.InvalidParameterValue, "the command of a schedule cannot be empty")
	}
	return err
}

func (b *binder) setScheduleOption(s *catalog.Schedule, o *ast.Option) (err error) {
	switch text := o.Text(); {
	case o.Namespace != "":
	case o.Name == "time_zone":
		s.TimeZone = text
		_, err = calendar.LoadZone(text)
		return err
	case o.Name == "timeout" && text == "0":
		s.Timeout = 0
		return nil
	case o.Name == "timeout":
		s.Timeout, err = b.scheduleDuration(o)
		return err
	case o.Name == "catch_up":
		s.CatchUp, err = b.scheduleDuration(o)
		return err
	}
	return b.errorf(o.Pos(), dberr.InvalidParameterValue, "unrecognized parameter \"%s\"", o.Name).
		WithHint("The options of a schedule are time_zone, catch_up and timeout.")
}

// scheduleDuration returns the value of an option in seconds.
func (b *binder) scheduleDuration(o *ast.Option) (int64, error) {
	seconds, err := catalog.ParseRetention(o.Text())
	if err != nil {
		return 0, b.errorf(o.Pos(), dberr.InvalidParameterValue, "invalid value for parameter \"%s\": \"%s\"", o.Name, o.Text()).
			WithHint("Write an interval between '1 second' and '200 years'.")
	}
	return seconds, nil
}

// planCronSchema adds the schema of pg_cron to CREATE EXTENSION. As in PostgreSQL, the extension itself
// may be placed in pg_catalog, which dumps do.
func (b *binder) planCronSchema(p *physical.Prepared, requested string) error {
	if requested != "" && requested != "pg_catalog" && requested != catalog.CronSchema {
		return b.unsupportedError(-1, "extension \"%s\" must be installed in schema \"%s\"", catalog.CronExtension, catalog.CronSchema)
	}
	if !b.hasSchema(catalog.CronSchema) {
		p.Changes = append(p.Changes, &catalog.Change{CreateSchema: &catalog.CreateSchema{Schema: catalog.Schema{Name: catalog.CronSchema, Owner: b.User}}})
	}
	return nil
}

// cronTable returns the table of pg_cron that a name refers to, or nil.
func (b *binder) cronTable(schema, name string) physical.VirtualTable {
	if schema != catalog.CronSchema || b.Virtual == nil || catalog.Extensions.Get(b.Snapshot, catalog.CronExtension) == nil {
		return nil
	}
	return b.Virtual.VirtualTable(catalog.CronExtension, name)
}

// callsCron reports whether the statement calls a function of pg_cron, which runs DDL inside it.
func (b *binder) callsCron() bool {
	return b.callsOnce && slices.ContainsFunc(b.needs, func(n plan.RequiredPrivilege) bool {
		return isExtensionFunction(expr.Lookup(expr.FuncID(n.Function)), []string{catalog.CronExtension})
	})
}
