package backup

import (
	"context"
	"slices"

	"nodedb.internal/services/schema/catalog"
)

// restoreSchedule creates a schedule unless an interrupted restore already has. It is paused, because the
// original cluster may still be running it.
func (x *statement) restoreSchedule(ctx context.Context, s catalog.Schedule) error {
	same := func(o *catalog.Schedule) bool {
		return o.Owner == s.Owner && o.Name == s.Name && o.Since == s.Since && o.Command == s.Command
	}
	if slices.ContainsFunc(x.session.Snapshot().Schedules(), same) {
		return nil
	}
	if x.session.Snapshot().ScheduleNamed(s.Owner, s.Name) != nil {
		x.session.Warn("schedule \"" + s.Name + "\" is restored without its name, because its owner has another schedule with that name")
		s.Name = ""
		return x.restoreSchedule(ctx, s)
	}
	s.ID, s.Paused = 0, true
	return x.session.Apply(ctx, &catalog.Change{Record: new(catalog.Schedules.Put(&s))})
}
