package raftgroup

import (
	"context"
	"errors"
	"slices"
	"testing"

	"nodedb.internal/services/base/dberr"
)

func TestMembersComeGoAndLead(t *testing.T) {
	all := network(t, "n1", "n2", "n3")
	ctx := context.Background()
	all[0].start(t, "n1")
	for _, m := range all[1:] { // these members start empty and wait to be added
		g, err := Start(Config{ID: 1, Node: m.name, Log: m.log.Group(1), FSM: m.fsm, Network: m.net, Join: true})
		if err != nil {
			t.Fatal(err)
		}
		m.group = g
	}
	all[0].lead(t)
	g := all[0].group
	propose(t, g, 1)
	if err := g.Remove(ctx, "n1"); !errors.Is(err, dberr.ObjectNotInPrerequisiteState) {
		t.Errorf("removing the only voter: got %v", err)
	}
	if err := g.Transfer(ctx, ""); !errors.Is(err, dberr.ObjectNotInPrerequisiteState) {
		t.Errorf("a transfer without another voter: got %v", err)
	}
	if err := g.Promote(ctx, "n2"); !errors.Is(err, dberr.UndefinedObject) {
		t.Errorf("promoting a stranger: got %v", err)
	}
	for range 2 { // repeating the call must change nothing
		for _, n := range []string{"n2", "n3"} {
			if err := g.AddLearner(ctx, n); err != nil {
				t.Fatal(err)
			}
		}
	}
	if want := []Member{{"n1", true}, {"n2", false}, {"n3", false}}; !slices.Equal(g.Members(), want) || !g.IsOnlyVoter() {
		t.Errorf("got %v, want %v", g.Members(), want)
	}
	await(t, "the learners have caught up", func() bool {
		for _, m := range all[1:] {
			if m.group.AppliedIndex() < g.AppliedIndex() {
				return false
			}
		}
		return true
	})
	if err := g.Transfer(ctx, "n2"); !errors.Is(err, dberr.ObjectNotInPrerequisiteState) {
		t.Errorf("a transfer to a learner: got %v", err)
	}
	for range 2 {
		for _, n := range []string{"n2", "n3"} {
			if err := g.Promote(ctx, n); err != nil {
				t.Fatal(err)
			}
		}
	}
	propose(t, g, 2)
	if err := g.Remove(ctx, "n1"); !errors.Is(err, dberr.ObjectNotInPrerequisiteState) {
		t.Errorf("the leader removes itself: got %v", err)
	}
	if err := g.Transfer(ctx, "n2"); err != nil {
		t.Fatal(err)
	}
	if leading, _ := g.Leadership(); leading {
		t.Error("it leads after a transfer")
	}
	g = all[1].group
	if _, err := g.WaitLeading(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := all[0].group.Remove(ctx, "n3"); !errors.Is(err, dberr.NotLeader) && !errors.Is(err, dberr.NoLeader) {
		t.Errorf("a follower removes a member: got %v", err)
	}
	for range 2 {
		for _, n := range []string{"n1", "n3"} {
			if err := g.Remove(ctx, n); err != nil {
				t.Fatal(err)
			}
		}
	}
	propose(t, g, 3)
	if want := []Member{{"n2", true}}; !slices.Equal(g.Members(), want) || !g.IsOnlyVoter() {
		t.Errorf("got %v, want %v", g.Members(), want)
	}
	for _, m := range all {
		m.stop(t)
	}
}
