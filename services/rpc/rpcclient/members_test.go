package rpcclient

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// slowChange is a leader whose catalog changes take a long time, like indexing a large table.
type slowChange struct{ Membership }

func (slowChange) Horizon(context.Context) (uint64, error) { return 1, nil }

func (slowChange) Change(ctx context.Context, _ *catalog.Change) (uint64, error) {
	select {
	case <-time.After(10 * time.Hour):
		return 7, nil
	case <-ctx.Done():
		return 0, context.Cause(ctx)
	}
}

// A caller without a deadline waits indefinitely for a change, but only 30 s for a leader.
func TestALongChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &network{nodes: map[string]*remote{"m1": {Server: Server{Membership: slowChange{}}}}}
		m := n.cluster(catalog.Node{Name: "m1", Role: catalog.RoleMembership}).Membership()
		change := &catalog.Change{PutSetting: &catalog.PutSetting{}}
		if v, err := m.Change(t.Context(), change); v != 7 || err != nil {
			t.Errorf("got %d, %v", v, err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		if _, err := m.Change(ctx, change); dberr.CodeOf(err) != dberr.StatementTimeout && ctx.Err() == nil {
			t.Errorf("with a deadline: %v", err)
		}
		n.nodes["m1"].refuse = refused
		begin := time.Now()
		if _, err := m.Change(t.Context(), change); dberr.CodeOf(err) != dberr.LeaderTimeout {
			t.Errorf("without a leader: %v", err)
		}
		if took := time.Since(begin); took < DefaultLeaderTimeout || took > 2*DefaultLeaderTimeout {
			t.Errorf("the leader was looked for during %v", took)
		}
	})
}

var errUnanswered = dberr.New(dberr.StatementCompletionUnknown, "no answer")

// stopped is a leader whose process is suspended while its connections stay open.
type stopped struct{ Membership }

func (stopped) Timestamps(ctx context.Context, _ int, _ uint64) (uint64, error) {
	<-ctx.Done()
	return 0, errUnanswered
}

// slow is a leader that responds slowly.
type slow struct{ Membership }

func (slow) Timestamps(ctx context.Context, _ int, _ uint64) (uint64, error) {
	select {
	case <-time.After(memberTimeout * 9 / 10):
		return 7, nil
	case <-ctx.Done():
		return 0, errUnanswered
	}
}

// The client quickly moves on from an unresponsive leader, and still succeeds with a slow one.
func TestALeaderThatStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &network{nodes: map[string]*remote{
			"m1": {Server: Server{Membership: stopped{}}}, "m2": {Server: Server{Membership: slow{}}},
		}}
		m := n.cluster(catalog.Node{Name: "m1", Role: catalog.RoleMembership}, catalog.Node{Name: "m2", Role: catalog.RoleMembership}).Membership().(*members)
		m.setLeader("m1")
		begin := time.Now()
		if ts, err := m.Timestamps(t.Context(), 1, 0); ts != 7 || err != nil {
			t.Errorf("got %d, %v", ts, err)
		}
		if took := time.Since(begin); took > 5*time.Second {
			t.Errorf("it took %v", took)
		}
		n.nodes["m2"].Server.Membership = quick{}
		m.setLeader("m1")
		begin = time.Now()
		if ts, err := m.Timestamps(t.Context(), 1, 0); ts != 8 || err != nil {
			t.Errorf("got %d, %v", ts, err)
		}
		if took := time.Since(begin); took > memberFirstTimeout {
			t.Errorf("the next leader was asked after %v", took)
		}
	})
}

type quick struct{ Membership }

func (quick) Timestamps(context.Context, int, uint64) (uint64, error) { return 8, nil }
