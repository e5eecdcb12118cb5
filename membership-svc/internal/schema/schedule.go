package schema

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// putSchedule creates a schedule if its ID is 0, and otherwise replaces the version that it names.
func (b *changeBuilder) putSchedule(s *catalog.Schedule) error {
	old := b.s.Catalog.Schedule(s.ID)
	switch {
	case s.ID == 0:
		s.ID, s.Version = b.allocateID(), 0
	case old == nil || old.Version != s.Version:
		return errSchemaChanged("schedule %q was changed concurrently", s.Label())
	}
	s.Version++
	if len(s.Command) > catalog.MaxScheduleCommand {
		return dberr.New(dberr.ProgramLimitExceeded, "the command of a schedule cannot be longer than %d bytes", catalog.MaxScheduleCommand)
	}
	if len(s.SearchPath) > catalog.MaxScheduleCommand {
		return dberr.New(dberr.ProgramLimitExceeded, "the search path of a schedule cannot be longer than %d bytes", catalog.MaxScheduleCommand)
	}
	if s.Name == "" || old != nil && old.Name == s.Name && old.Owner == s.Owner {
		return nil
	}
	if b.s.Catalog.ScheduleNamed(s.Owner, s.Name) != nil {
		return dberr.New(dberr.DuplicateObject, "schedule \"%s\" already exists", s.Name)
	}
	return checkName("schedule", s.Name)
}

func (b *changeBuilder) dropSchedule(key string) error {
	if catalog.Schedules.Get(b.s.Catalog, key) == nil {
		return errSchemaChanged("the schedule was dropped concurrently")
	}
	return nil
}
