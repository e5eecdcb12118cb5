package raftgroup

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"nodedb.internal/services/base/dberr"
)

// A member that is restoring a snapshot responds but cannot lead. Transfers to it are rejected, and
// writes continue however often they are tried.
func TestLeadIsNotHandedToWhoRestores(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSimWith(t, 1, cutAt(8<<10), "n1", "n2", "n3")
		s.gather("n1")
		s.nodes["n3"].fsms[0].restoring = 3 * time.Minute
		end := s.load()
		s.wires.Isolate("n3", s.names...)
		time.Sleep(20 * time.Second)
		end()
		s.wires.Heal()
		time.Sleep(5 * time.Second)
		leader := s.nodes["n1"].groups[0]
		for range 3 {
			began := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			if err := leader.Transfer(ctx, "n3"); !errors.Is(err, dberr.ObjectNotInPrerequisiteState) {
				t.Errorf("leadership was transferred: %v", err)
			}
			cancel()
			if _, _, err := leader.Propose(add(1)).Wait(t.Context()); err != nil {
				t.Errorf("a write: %v", err)
			}
			if took := time.Since(began); took > 2*time.Second {
				t.Errorf("a write took %v", took)
			}
			time.Sleep(5 * time.Second)
		}
		s.await("n3", 0, leader.AppliedIndex())
		s.gather("n3")
		s.stop()
	})
}

// Two members campaign at once and one loses. A transfer to the loser succeeds without delaying
// writes.
func TestLeadIsHandedToWhoLostTheElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := network(t, "n1", "n2", "n3")
		for _, m := range all {
			m.start(t, "n1", "n2", "n3")
		}
		first, second := all[0].group, all[1].group
		all[1].wires.Cut("n2", "n1")
		all[1].wires.Cut("n2", "n3")
		second.trans.Campaign()
		await(t, "n2 stands for election", func() bool { return second.raft.State() == raft.Candidate })
		all[0].lead(t)
		all[1].wires.Heal()
		propose(t, first, 1)
		await(t, "n2 has the entry", func() bool { return second.AppliedIndex() == first.AppliedIndex() })
		began := time.Now()
		if err := first.Transfer(t.Context(), "n2"); err != nil {
			t.Error(err)
		}
		if _, err := second.WaitLeading(t.Context()); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took > time.Second {
			t.Errorf("the group had no leader for %v", took)
		}
		propose(t, second, 2)
		for _, m := range all {
			m.stop(t)
		}
	})
}
