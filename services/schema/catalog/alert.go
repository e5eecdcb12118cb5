package catalog

import (
	"slices"
	"time"

	"nodedb.internal/services/base/dberr"
)

// Alert holds the settings of an alert.
//
// An alert is stored as a view whose query returns the groups for which the condition holds now. The
// last column is the value that the condition compares, and the others are the group's labels. The
// view gives the alert an owner and privileges, follows renames and rewrites, and keeps the objects
// that the condition uses from being dropped. The alert owns its topic as a table owns a sequence.
type Alert struct {
	// Condition is the definition from WHEN to GROUP BY as it was written. It is only displayed.
	Condition string `json:"condition"`
	// For is how long the condition must hold before a group fires. Every is the pause between evaluations.
	For   time.Duration `json:"for,omitempty"`
	Every time.Duration `json:"every"`
	// Channels lists the channels that are notified of each transition.
	Channels []string `json:"channels,omitempty"`
	Paused   bool     `json:"paused,omitempty"`
}

// These are the limits of an alert's settings.
const (
	minAlertInterval  = 100 * time.Millisecond
	maxAlertDuration  = 366 * 24 * time.Hour
	maxAlertChannels  = 16
	maxAlertCondition = 64 << 10
)

// Check returns an error if a setting is out of range.
func (a *Alert) Check() error {
	switch {
	case a.Every < minAlertInterval || a.Every > maxAlertDuration:
		return dberr.New(dberr.InvalidParameterValue, "EVERY of an alert must be between 100 milliseconds and 1 year")
	case a.For < 0 || a.For > maxAlertDuration:
		return dberr.New(dberr.InvalidParameterValue, "FOR of an alert must be between 0 and 1 year")
	case len(a.Channels) > maxAlertChannels:
		return dberr.New(dberr.ProgramLimitExceeded, "an alert can notify at most %d channels", maxAlertChannels)
	case len(a.Condition) > maxAlertCondition:
		return dberr.New(dberr.ProgramLimitExceeded, "the condition of an alert can have at most %d kB", maxAlertCondition>>10)
	}
	return nil
}

// IsAlert reports whether the collection is an alert. IsView is also true for an alert.
func (c *Collection) IsAlert() bool { return c.View != nil && c.View.Alert != nil }

// Alerts returns all alerts.
func (s *Snapshot) Alerts() []*Collection {
	return slices.DeleteFunc(s.Collections(), func(c *Collection) bool { return !c.IsAlert() })
}

// AlertTopics returns the topics to which alerts publish, by the ID of the alert. An alert whose topic
// was dropped has none.
func (s *Snapshot) AlertTopics() map[ID]*Collection {
	topics := map[ID]*Collection{}
	for _, c := range Collections.unsortedValues(s) {
		if c.IsTopic() && c.OwnedBy != nil && c.Life == InUse {
			topics[c.OwnedBy.Collection] = c
		}
	}
	return topics
}

// WithAlert returns a copy of an alert's view, after edit has changed the copy's settings.
func (v *View) WithAlert(edit func(*Alert)) *View {
	n := *v
	n.Alert = new(*v.Alert)
	edit(n.Alert)
	return &n
}
