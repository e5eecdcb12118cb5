package alert

import (
	"maps"
	"slices"
	"time"
)

// State is the state of one group of an alert.
type State string

const (
	Pending  State = "pending"  // the condition holds, but not yet for long enough
	Firing   State = "firing"   // the condition has held for the alert's FOR
	Resolved State = "resolved" // the group was firing, and the condition no longer holds
)

const (
	// maxGroups limits the groups for which the condition holds. Resolved groups are forgotten early if
	// all groups together would exceed it.
	maxGroups = 10_000
	// keepResolved is how long a resolved group stays visible.
	keepResolved = time.Hour
)

// group is the stored state of the rows that have the same labels.
type group struct {
	labels string // a JSON object
	state  State  // empty for a group that is forgotten
	since  time.Time
	value  string // JSON; the compared value when the condition was last seen to start holding or to fire
}

// transition is a change of a group's state. before is zero for a new group.
type transition struct{ before, after group }

// isPublished reports whether users are told about the transition. They are not told about a pending
// group, because the purpose of FOR is to keep short spikes from reaching anybody.
func (t *transition) isPublished() bool { return t.after.state == Firing || t.after.state == Resolved }

// findTransitions compares the stored groups with those for which the condition holds at the time now.
// Both maps are keyed by labels, and holding has the compared values.
func findTransitions(stored map[string]group, holding map[string]string, now time.Time, wait time.Duration) (all []transition) {
	for _, labels := range slices.Sorted(maps.Keys(holding)) {
		old := stored[labels]
		next := group{labels: labels, state: Firing, since: now, value: holding[labels]}
		switch {
		case old.state == Firing, old.state == Pending && now.Sub(old.since) < wait:
			continue
		case old.state != Pending && wait > 0:
			next.state = Pending
		}
		all = append(all, transition{old, next})
	}
	room := maxGroups - len(holding)
	for _, labels := range slices.Sorted(maps.Keys(stored)) {
		old := stored[labels]
		switch _, holds := holding[labels]; {
		case holds:
		case old.state == Firing:
			all = append(all, transition{old, group{labels: labels, state: Resolved, since: now, value: old.value}})
		case old.state == Resolved && now.Sub(old.since) < keepResolved && room > 0:
			room--
		default:
			all = append(all, transition{old, group{labels: labels}})
		}
	}
	return all
}
