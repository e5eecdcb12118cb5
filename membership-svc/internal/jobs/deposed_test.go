package jobs

import (
	"context"
	"errors"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// sleeper is a member that has slept through an election: it learns of that when it asks the others.
type sleeper struct{ *world }

func (sleeper) Confirm(context.Context) error { return dberr.New(dberr.NotLeader, "another one leads") }

func TestADeposedLeaderDoesNotSayThatNothingIsToDo(t *testing.T) {
	w := newWorld(t, 1)
	defer w.fsm.Close()
	w.withTable()
	there := &catalog.Change{CreateCollection: &catalog.CreateCollection{Collection: *w.table("t"), IfNotExists: true}}
	if _, err := w.member(sleeper{w}, w, w.timestamp).Change(t.Context(), there); !errors.Is(err, dberr.NotLeader) {
		t.Errorf("got %v, want to be sent to the leader", err)
	}
}
