package event

import (
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

func TestOnlyNewTasksMeetTheLimit(t *testing.T) {
	// The version of a catalog is its number of tasks.
	r := New(Deps{})
	r.Register(Source{Kind: "test", Tasks: func(snap *catalog.Snapshot) []Task { return everyMinute(int(snap.Version), succeed) }})
	for _, tt := range []struct {
		before, after uint64
		refused       bool
	}{{maxTasks - 1, maxTasks, false}, {maxTasks, maxTasks + 1, true}, {maxTasks + 2, maxTasks + 1, false}} {
		changes, err := r.ChangedTasks(catalog.Edit(nil).Snapshot(tt.before), catalog.Edit(nil).Snapshot(tt.after), Created)
		if tt.refused && dberr.CodeOf(err) != dberr.ConfigurationLimitExceeded || !tt.refused && len(changes) != 1 {
			t.Errorf("from %d to %d tasks: got %d changes and the error %v", tt.before, tt.after, len(changes), err)
		}
	}
}
