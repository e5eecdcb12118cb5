package jobs

import (
	"context"
	"errors"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// sleeper is a leader that has missed an election. It finds out only when it confirms its
// leadership.
type sleeper struct{ *world }

func (sleeper) Confirm(context.Context) error { return dberr.New(dberr.NotLeader, "another one leads") }

func TestADeposedLeaderDoesNotSayThatNothingIsToDo(t *testing.T) {
	w := newWorld(t, 1)
	defer w.fsm.Close()
	w.withTable()
	there := &catalog.Change{CreateCollection: &catalog.CreateCollection{Collection: *w.table("t"), IfNotExists: true}}
	if _, err := w.member(sleeper{w}, w, w.timestamp).Change(t.Context(), there); !errors.Is(err, dberr.NotLeader) {
		t.Errorf("got %v, want NotLeader", err)
	}
}
