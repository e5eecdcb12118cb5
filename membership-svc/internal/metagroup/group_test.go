package metagroup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/cluster/raftgroup"
	"nodedb.internal/services/cluster/raftlog"
	"nodedb.internal/services/schema/catalog"
)

// member is a real one-member Raft group that uses real files.
type member struct {
	log  *raftlog.Log
	fsm  *FSM
	raft *raftgroup.Group
	g    *Group
}

func startMember(t *testing.T, dir string) *member {
	t.Helper()
	fatal := func(err error) { t.Errorf("fatal: %v", err) }
	logger := slog.New(slog.DiscardHandler)
	log, err := raftlog.Open(dir+"/log", raftlog.Options{SegmentSize: 1 << 20, Logger: logger, Fatal: fatal})
	if err != nil {
		t.Fatal(err)
	}
	fsm, err := Open(dir, fatal)
	if err != nil {
		t.Fatal(err)
	}
	// SnapshotBytes is small so that the log is truncated often.
	r, err := raftgroup.Start(raftgroup.Config{ID: 1, Node: "n1", Log: log.Group(1), FSM: fsm, Logger: logger, SnapshotBytes: 4 << 10})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := r.WaitLeading(t.Context()); err != nil {
		t.Fatal(err)
	}
	return &member{log, fsm, r, New(fsm, Raft(r), time.Now)}
}

func (m *member) stop(t *testing.T) {
	t.Helper()
	if err := m.raft.Shutdown(context.Background()); err != nil {
		t.Error(err)
	}
	if err := m.fsm.Close(); err != nil {
		t.Error(err)
	}
	if err := m.log.Close(); err != nil {
		t.Error(err)
	}
}

// Concurrent updates are serialized, and none is lost across log truncation and restarts.
func TestUpdatesOutliveTruncationAndRestarts(t *testing.T) {
	dir := t.TempDir()
	var want []byte
	for round := range 3 {
		m := startMember(t, dir)
		if round > 0 && !bytes.Equal(bytesOf(t, m.g.State()), want) {
			t.Fatalf("round %d: got %s, want %s", round, bytesOf(t, m.g.State()), want)
		}
		began := m.raft.AppliedIndex()
		var wg sync.WaitGroup
		for w := range 4 {
			wg.Go(func() {
				for i := range 20 {
					_, err := m.g.Update(t.Context(), func(s *State) ([]Record, error) {
						id := s.Counters.NextID
						return []Record{catalog.Collections.Put(collection(id, 1)), IDs.Put(&Counters{NextID: id + 2, NextJob: 1})}, nil
					})
					if err != nil {
						t.Error(err)
					}
					if err := m.g.RaiseBound(t.Context(), uint64(round*1000+w*100+i)); err != nil {
						t.Error(err)
					}
				}
			})
		}
		wg.Wait()
		s := m.g.State()
		if got, want := len(s.Catalog.Collections()), 80*(round+1); got != want || s.Catalog.Version != uint64(want) {
			t.Errorf("round %d: got %d collections at version %d, want %d", round, got, s.Catalog.Version, want)
		}
		if got, want := s.Counters.NextID, catalog.FirstID+catalog.ID(160*(round+1)); got != want {
			t.Errorf("round %d: next ID is %d, want %d", round, got, want)
		}
		if want := uint64(round*1000 + 319); s.Bound != want {
			t.Errorf("round %d: bound is %d, want %d", round, s.Bound, want)
		}
		if err := m.fsm.Verify(); err != nil {
			t.Error(err)
		}
		want = bytesOf(t, s)
		first, err := m.log.Group(1).FirstIndex()
		if err != nil {
			t.Fatal(err)
		}
		// The first index is 0 if a snapshot has just emptied the log.
		if first != 0 && first <= began {
			t.Errorf("round %d: the log was not truncated: it begins at %d, as before", round, first)
		}
		m.stop(t)
	}
}

func TestNothingToUpdateNeedsNoEntry(t *testing.T) {
	m := startMember(t, t.TempDir())
	defer m.stop(t)
	before := m.raft.AppliedIndex()
	s, err := m.g.Update(t.Context(), func(*State) ([]Record, error) { return nil, nil })
	if err != nil || s != m.g.State() || m.raft.AppliedIndex() != before {
		t.Errorf("got %v, %v", s, err)
	}
	boom := fmt.Errorf("boom")
	if _, err := m.g.Update(t.Context(), func(*State) ([]Record, error) { return nil, boom }); err != boom {
		t.Errorf("got %v, want boom", err)
	}
	// An entry that cannot be decoded must not enter the log.
	if _, err := m.g.Update(t.Context(), func(*State) ([]Record, error) { return []Record{{}}, nil }); err == nil || m.raft.AppliedIndex() != before {
		t.Errorf("an empty record: got %v", err)
	}
}

func TestAnUpdateThatWaitsCanGiveUp(t *testing.T) {
	m := startMember(t, t.TempDir())
	defer m.stop(t)
	ctx, cancel := context.WithCancel(t.Context())
	_, err := m.g.Update(t.Context(), func(*State) ([]Record, error) {
		cancel()
		if _, err := m.g.Update(ctx, nil); !errors.Is(err, dberr.QueryCanceled) {
			t.Errorf("got %v, want a cancellation", err)
		}
		return nil, nil
	})
	if err != nil {
		t.Error(err)
	}
}
