// Package schedule runs the commands of schedules at the times that their expressions select, which are
// called slots.
//
// Each schedule is a background task of package event, whose cursor holds the last slot that was handled.
// A step handles the next slot once both the gateway's clock and the timestamp oracle have passed it:
//
//  1. The step runs the command, adds a row to the history and moves the cursor, all in one transaction.
//     The slot therefore takes effect exactly once, however often the step is interrupted and repeated.
//  2. If the command fails, a second transaction records the failure, unless the cursor has moved.
//  3. If the command cannot run inside a transaction, the step first commits the cursor together with a
//     history row that says "running". It then runs the command and stores the result. Such a command
//     runs at most once. If its gateway dies, the next step changes the row to "unknown".
//
// A step holds a lock on its task meanwhile, so that runs of one schedule do not overlap. The lock also
// tells other gateways that a run that is marked as running is still alive.
package schedule

import (
	"context"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/gateway-svc/internal/event"
	"nodedb.internal/gateway-svc/internal/event/cron"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value/calendar"
)

// Kind is the kind of the tasks that run schedules.
const Kind = "schedule"

// maxRuns limits the commands that a gateway runs at the same time, so that slow commands leave room for
// the steps of other tasks.
const maxRuns = 8

// RunScript runs the statements of a command as a role, outside a transaction block. It returns the tag
// of the last one. An empty searchPath means the role's default.
type RunScript func(ctx context.Context, role, searchPath, command string) (tag string, err error)

// Source returns the background tasks that run the schedules. r may be nil.
func Source(registries *security.Registries, runScript RunScript, r prometheus.Registerer) event.Source {
	m := newMetrics(r)
	return event.Source{Kind: Kind, MaxSteps: maxRuns, Tables: []event.Table{historyTable}, Tasks: func(snap *catalog.Snapshot) []event.Task {
		var tasks []event.Task
		for _, s := range registries.At(snap).Schedules() {
			j := &job{Schedule: s, runScript: runScript, metrics: m}
			tasks = append(tasks, event.Task{
				ID: s.ID, Name: s.Name, Owner: s.Owner, Version: uint64(s.Version), Paused: s.Paused, Timeout: -1, Init: j.initCursor, Step: j.step,
			})
		}
		return tasks
	}}
}

// position is the content of a schedule's cursor. Its zero value is that of a new schedule.
type position struct {
	// run is the number of the last row of the history.
	run int64
	// slot is the time up to which the slots have been handled, in microseconds since the Unix epoch.
	slot int64
	// open is set while the last row of the history says "running".
	open bool
}

func parsePosition(text string) (p position, err error) {
	if text == "" {
		return p, nil
	}
	if _, err := fmt.Sscan(text, &p.run, &p.slot, &p.open); err != nil {
		return p, dberr.Wrap(err, dberr.DataCorrupted, "the position of the schedule cannot be read")
	}
	return p, nil
}

func (p position) String() string { return fmt.Sprint(p.run, p.slot, p.open) }

// handledUntil returns the time after which the next slot of a schedule lies.
func (p position) handledUntil(s *catalog.Schedule) time.Time {
	return time.UnixMicro(max(p.slot, s.Since))
}

// nextSlot returns the first slot of a schedule after a time, or the zero time if there is none.
func nextSlot(s *catalog.Schedule, after time.Time) (time.Time, error) {
	expression, err := cron.Parse(s.Expression)
	if err != nil {
		return time.Time{}, err
	}
	zone, err := calendar.LoadZone(s.TimeZone)
	if err != nil {
		return time.Time{}, err
	}
	return expression.Next(after, zone), nil
}

// NextRun returns the slot that a schedule runs next, or the zero time if it has none.
func NextRun(s *catalog.Schedule, c event.Cursor) time.Time {
	p, err := parsePosition(c.Position)
	if err != nil || s.Paused {
		return time.Time{}
	}
	slot, _ := nextSlot(s, p.handledUntil(s)) // The task reports the error.
	return slot
}
