package authorize

import "nodedb.internal/services/schema/catalog"

// mayHaveSchedules reports whether the client may create schedules. As in pg_cron, the USAGE privilege on
// the schema cron is enough.
func (j *Authorizer) mayHaveSchedules() bool {
	s := j.snap.SchemaNamed(catalog.CronSchema)
	return j.onDatabase(catalog.CreatePrivilege) ||
		s != nil && catalog.Extensions.Get(j.snap, catalog.CronExtension) != nil && j.hasAnyPrivilege(catalog.UsagePrivilege, s.Object(), s.Owner)
}

func (j *Authorizer) putSchedule(s *catalog.Schedule) error {
	if s.ID != 0 {
		old := j.snap.Schedule(s.ID)
		if old == nil {
			return errGone
		}
		if err := j.mustActAs(old.Owner, "schedule", old.Label()); err != nil || old.Owner == s.Owner {
			return err
		}
	}
	owner, err := j.forOwner(s.Owner)
	if err == nil && !owner.mayHaveSchedules() {
		return permissionError("permission denied to create a schedule").
			WithHint("Role \"%s\" needs the CREATE privilege on the database, or the USAGE privilege on the schema cron of pg_cron.", s.Owner)
	}
	return err
}

// mayDropSchedule also allows dropping the jobs of pg_cron to a client that may drop the extension.
func (j *Authorizer) mayDropSchedule(s *catalog.Schedule) error {
	switch {
	case s == nil:
		return errGone
	case s.FromCron && j.dropExtension(catalog.Extensions.Get(j.snap, catalog.CronExtension)) == nil:
		return nil
	}
	return j.MustOwn(s.Owner, "schedule", s.Label())
}
