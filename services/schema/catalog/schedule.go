package catalog

import (
	"cmp"
	"slices"
	"strconv"
)

// Schedules is the record kind of Schedule.
var Schedules = defineKind(Kind[Schedule]{
	name: "schedule", key: func(s *Schedule) string { return s.ID.Key() }, id: func(s *Schedule) ID { return s.ID },
	header: (*Schedule).header,
})

// The extension that provides pg_cron's interface to schedules, and the schema that it creates.
const (
	CronExtension = "pg_cron"
	CronSchema    = "cron"
)

// MaxScheduleCommand limits the command of a schedule, in bytes.
const MaxScheduleCommand = 64 << 10

// Schedule describes SQL that the server runs at recurring times, which are called slots. A schedule is
// not in a schema. As in pg_cron, each role has its own names for schedules.
type Schedule struct {
	ID      ID     `json:"id"`
	Version uint32 `json:"version"`        // incremented by every change
	Name    string `json:"name,omitempty"` // empty for an unnamed job of pg_cron
	Owner   string `json:"owner"`

	// Expression is a cron expression or an interval in seconds, which applies in TimeZone.
	Expression string `json:"expression"`
	TimeZone   string `json:"time_zone"`
	// Since is when the schedule was created, resumed or given other times, in microseconds since the
	// Unix epoch. Only later slots run.
	Since int64 `json:"since"`
	// CatchUp is how late a slot may start, and Timeout is how long it may run. Both are in seconds. A
	// Timeout of zero sets no limit.
	CatchUp int64 `json:"catch_up"`
	Timeout int64 `json:"timeout,omitempty"`
	Paused  bool  `json:"paused,omitempty"`

	Command string `json:"command"`
	// SearchPath is the search_path of the command. If it is empty, the owner's default applies.
	SearchPath string `json:"search_path,omitempty"`
	// FromCron is set for a job that a function of pg_cron has created. It is dropped with the extension.
	FromCron bool `json:"from_cron,omitempty"`
}

// Label returns the schedule's name, or its ID if it has none.
func (s *Schedule) Label() string { return cmp.Or(s.Name, strconv.FormatUint(uint64(s.ID), 10)) }

func (s *Schedule) header() header {
	return header{id: s.ID, typ: "schedule", name: s.Label(), owner: &s.Owner, version: &s.Version}
}

// Schedule returns the schedule with the given ID, or nil if there is none.
func (s *Snapshot) Schedule(id ID) *Schedule { return Schedules.Get(s, id.Key()) }

// Schedules returns all schedules, sorted by ID.
func (s *Snapshot) Schedules() []*Schedule {
	all := Schedules.unsortedValues(s)
	slices.SortFunc(all, func(a, b *Schedule) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

// ScheduleNamed returns the oldest schedule of a role that has the given name, or nil if there is none.
// A role can have two with the same name only after REASSIGN OWNED.
func (s *Snapshot) ScheduleNamed(owner, name string) (found *Schedule) {
	for _, job := range Schedules.unsortedValues(s) {
		if job.Name == name && name != "" && job.Owner == owner && (found == nil || job.ID < found.ID) {
			found = job
		}
	}
	return found
}
