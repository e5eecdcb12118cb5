package events

import (
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/seed"
	"nodedb.internal/test/replay"
)

// Random transactions run beside two consumers, one of which starts with a snapshot in the middle. Each
// equals the tables AS OF every frontier that it reaches. Consumers that lose, repeat or change an event do not.
func TestReplayedStreamEqualsTablesAtEveryFrontier(t *testing.T) {
	length.Long(t)
	ctx, dsn, first := t.Context(), open(t), seed.Of(t, 1)
	for _, sql := range replay.Schema {
		connect(t, dsn).do(sql)
	}
	pool, err := pgxpool.New(ctx, dsn)
	if err != nil {
		t.Fatal(err)
	}
	defer pool.Close()
	work := &replay.Workload{Pool: pool}
	var writers sync.WaitGroup
	var stop atomic.Bool
	defer writers.Wait()
	defer stop.Store(true)
	for i := range uint64(3) {
		writers.Go(func() {
			for random := rand.New(rand.NewPCG(first, i)); !stop.Load(); {
				if err := work.Write(ctx, random); err != nil {
					t.Error(err)
					stop.Store(true)
				}
			}
		})
	}

	random, goal := rand.New(rand.NewPCG(first, 9)), int64(length.Of(300, 600, 100_000))
	replicas := []*replay.Replica{{Pool: pool}}
	followUntil := func(commits int64) {
		for checks := replicas[len(replicas)-1].Checks + 4; !stop.Load() && (work.Commits.Load() < commits || replicas[len(replicas)-1].Checks < checks); {
			for _, r := range replicas {
				if _, err := r.Step(ctx, 1<<random.IntN(10)); err != nil && !replay.IsTransient(err) {
					t.Fatal(err)
				}
			}
		}
	}
	followUntil(goal / 3)
	for err := work.Truncate(ctx); err != nil; err = work.Truncate(ctx) {
		if !replay.IsTransient(err) {
			t.Fatal(err)
		}
	}
	replicas = append(replicas, &replay.Replica{Pool: pool, Snapshot: true})
	followUntil(goal)
	stop.Store(true)
	writers.Wait()

	catchUp := func(r *replay.Replica) error {
		for {
			if caughtUp, err := r.Step(ctx, 1000); caughtUp || err != nil {
				return err
			}
		}
	}
	for _, r := range replicas {
		if err := catchUp(r); err != nil {
			t.Fatal(err)
		}
		t.Logf("%d comparisons after the events %v", r.Checks, r.Events)
	}
	if e := replicas[0].Events; e["insert"]*e["update"]*e["delete"]*e["truncate"]*replicas[1].Events["read"] == 0 {
		t.Error("the workload lacks a kind of event")
	}

	last := func(events []replay.Event) int { return len(events) - 1 }
	for name, fault := range map[string]func([]replay.Event) []replay.Event{
		"loses an event":   func(events []replay.Event) []replay.Event { return events[:last(events)] },
		"repeats an event": func(events []replay.Event) []replay.Event { return append(events, events[last(events)]) },
		"reorders events":  func(events []replay.Event) []replay.Event { slices.Reverse(events); return events },
		"changes an image": func(events []replay.Event) []replay.Event { events[last(events)].After = "{}"; return events },
	} {
		connect(t, dsn).do("INSERT INTO replay_heap VALUES (100, 0)")
		r := &replay.Replica{Pool: pool, Tamper: func(events []replay.Event) []replay.Event {
			if len(events) == 0 {
				return nil
			}
			return fault(events)
		}}
		err := catchUp(r)
		if err == nil { // The last event may be in the microsecond of the frontier.
			err = catchUp(r)
		}
		if _, found := errors.AsType[replay.Mismatch](err); !found {
			t.Errorf("a consumer that %s: got %v, want a mismatch", name, err)
		}
	}
}
