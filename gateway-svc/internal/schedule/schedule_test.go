package schedule

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nodedb.internal/gateway-svc/internal/event"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/tso"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/testkit/seed"
)

// world is a cluster in simulated time, with the real runner on each gateway.
type world struct {
	t *testing.T
	*store
	catalog catalog.Follower
	// oracleSkew is added to the time of the oracle, which never goes back.
	oracleSkew atomic.Int64

	mu       sync.Mutex // guards the fields below
	gateways map[string]*gateway
	oracle   time.Time
}

type gateway struct {
	*event.Runner
	skew atomic.Int64
	kill context.CancelFunc
}

// newWorld lets the simulated time pass until start.
func newWorld(t *testing.T, start time.Time) *world {
	time.Sleep(time.Until(start))
	w := &world{t: t, store: newStore(seed.Of(t, 1)), gateways: map[string]*gateway{}}
	t.Cleanup(func() { time.Sleep(time.Minute) }) // The steps of stopped gateways end.
	return w
}

func (w *world) liveGateways() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Sorted(maps.Keys(w.gateways))
}

func (w *world) timestamp(context.Context) (uint64, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if now := time.Now().Add(time.Duration(w.oracleSkew.Load())); now.After(w.oracle) {
		w.oracle = now
	}
	return tso.FromTime(w.oracle), nil
}

func (w *world) newGateway(name string, follower *catalog.Follower) *gateway {
	g := &gateway{}
	g.Runner = event.New(event.Deps{
		Catalog: follower, Node: name, Gateways: w.liveGateways, RunAs: w.runAs, Timestamp: w.timestamp,
		Clock: func() time.Time { return time.Now().Add(time.Duration(g.skew.Load())) }, Logger: slog.New(slog.DiscardHandler),
	})
	g.Register(Source(security.NewRegistries(), w.runScript, nil))
	return g
}

// start starts a gateway that follows a catalog.
func (w *world) start(name string, follower *catalog.Follower) *gateway {
	g := w.newGateway(name, follower)
	var ctx context.Context
	ctx, g.kill = context.WithCancel(w.t.Context())
	w.changeGateways(func() { w.gateways[name] = g })
	go g.Run(ctx)
	return g
}

func (w *world) changeGateways(change func()) {
	w.mu.Lock()
	change()
	all := slices.Collect(maps.Values(w.gateways))
	w.mu.Unlock()
	for _, g := range all {
		g.Reassign()
	}
}

// put creates or alters schedules together with their cursors, as DDL does.
func (w *world) put(schedules ...catalog.Schedule) {
	before := w.catalog.Current()
	b := catalog.Edit(before)
	for _, s := range schedules {
		if s.Version++; s.Since == 0 {
			s.Since = time.Now().UnixMicro()
		}
		b.Put(catalog.Schedules.Put(&s))
	}
	after, ddl := b.Snapshot(before.Version+1), w.newGateway("", &w.catalog)
	changes, err := ddl.ChangedTasks(before, after, event.Created)
	if err == nil {
		err = w.runAs(w.t.Context(), "", func(tx event.Tx) error { return ddl.SyncCursors(tx, changes) })
	}
	if err != nil {
		w.t.Fatal(err)
	}
	w.catalog.Put(after)
}

func (w *world) effectsOf(command string) (n int) {
	w.locked(func() { n = w.effects[command] })
	return n
}

func (w *world) statuses(id catalog.ID) string {
	var all []Status
	for _, r := range w.history(id) {
		all = append(all, r.Status)
	}
	return fmt.Sprint(all)
}

func berlin(id catalog.ID, expression, command string) catalog.Schedule {
	return catalog.Schedule{ID: id, Owner: "r", Expression: expression, TimeZone: "Europe/Berlin", CatchUp: 3600, Command: command}
}

func utc(text string) time.Time {
	at, _ := time.Parse("2006-01-02 15:04", text)
	return at
}

// failOver kills and restarts gateways 50 times within 25 hours, usually while commands are running. It also
// sets clocks wrong, and makes commits fail. It then lets one more hour pass without faults.
func (w *world) failOver() {
	random, begin := rand.New(rand.NewPCG(seed.Of(w.t, 1), 2)), time.Now()
	running := []*gateway{w.start("0", &w.catalog), w.start("1", &w.catalog), w.start("2", &w.catalog)}
	jump := func() int64 { return random.Int64N(int64(30*time.Minute)) - int64(15*time.Minute) }
	w.locked(func() { w.faultPercent = 10 })
	for round := 1; round <= 50; round++ {
		time.Sleep(time.Until(begin.Add(time.Duration(round)*30*time.Minute + time.Duration(random.Int64N(int64(2*commandTime))))))
		i := random.IntN(len(running))
		running[i].kill()
		time.Sleep(5 * time.Second) // The failure detector needs some time.
		w.changeGateways(func() { delete(w.gateways, fmt.Sprint(i)) })
		time.Sleep(time.Duration(random.Int64N(int64(20 * time.Minute))))
		running[i] = w.start(fmt.Sprint(i), &w.catalog)
		w.oracleSkew.Store(0)
		switch random.IntN(4) {
		case 0:
			running[i].skew.Store(jump())
		case 1:
			w.oracleSkew.Store(jump())
		}
	}
	w.locked(func() { w.faultPercent = 0 })
	w.oracleSkew.Store(0)
	for _, g := range running {
		g.skew.Store(0)
	}
	time.Sleep(time.Until(begin.Add(26*time.Hour + 5*time.Minute)))
}

// checkOnce returns an error unless the history has exactly the slots in want, and each has taken effect once.
func (w *world) checkOnce(s catalog.Schedule, want []time.Time) error {
	var got []time.Time
	for _, r := range w.history(s.ID) {
		if got = append(got, time.UnixMicro(r.Due).UTC()); r.Status != Succeeded {
			return fmt.Errorf("the run of %q at %v has the status %s: %s", s.Expression, got[len(got)-1], r.Status, r.Message)
		}
	}
	if n := w.effectsOf(s.Command); n != len(want) || !slices.EqualFunc(got, want, time.Time.Equal) {
		return fmt.Errorf("%q has taken effect %d times at %v, want %d times at %v", s.Expression, n, got, len(want), want)
	}
	return nil
}

// quarters returns the quarters of an hour that failOver covers.
func quarters(start time.Time) (all []time.Time) {
	for i := 1; i <= 26*4; i++ {
		all = append(all, start.Add(time.Duration(i)*15*time.Minute))
	}
	return all
}

func TestEachSlotTakesEffectOnceAcrossFailoversClockJumpsAndDaylightSaving(t *testing.T) {
	for name, tt := range map[string]struct{ start, halfPastTwo time.Time }{
		"spring": {utc("2030-03-30 12:00"), utc("2030-03-31 01:00")},
		"autumn": {utc("2030-10-26 12:00"), utc("2030-10-27 00:30")},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, tt.start)
				nightly, often := berlin(1, "30 2 * * *", "nightly"), berlin(2, "*/15 * * * *", "often")
				vacuum, failing := berlin(3, "*/15 * * * *", "VACUUM"), berlin(4, "*/15 * * * *", "FAIL")
				w.put(nightly, often, vacuum, failing)
				w.failOver()
				slots := quarters(tt.start)
				for _, err := range []error{w.checkOnce(nightly, []time.Time{tt.halfPastTwo}), w.checkOnce(often, slots)} {
					if err != nil {
						t.Error(err)
					}
				}
				if got, want := w.statuses(failing.ID), fmt.Sprint(slices.Repeat([]Status{Failed}, len(slots))); got != want {
					t.Errorf("a failing command has the history %s, want one failure for each of %d slots", got, len(slots))
				}
				count := map[Status]int{}
				for _, r := range w.history(vacuum.ID) {
					count[r.Status]++
				}
				if n := w.effectsOf("VACUUM"); count[Succeeded]+count[Unknown] != len(slots) || count[Unknown] == 0 || n < count[Succeeded] || n > len(slots) {
					t.Errorf("VACUUM ran %d times in %d slots, with the outcomes %v", n, len(slots), count)
				}
				w.locked(func() {
					if len(w.faults) < 3 {
						t.Errorf("only these faults occurred: %v", w.faults)
					}
				})
			})
		})
	}
}

func TestCheckFindsEffectsOutsideTheTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start, often := utc("2030-01-01 00:00"), berlin(1, "*/15 * * * *", "often")
		w := newWorld(t, start)
		w.leaky = true
		w.put(often)
		if w.failOver(); w.checkOnce(often, quarters(start)) == nil {
			t.Error("the check has missed repeated effects")
		}
	})
}

func TestStaleGatewayNeverCommitsAnAlteredCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, utc("2030-01-01 00:00"))
		w.put(berlin(1, "* * * * *", "old"))
		var stale catalog.Follower
		stale.Put(w.catalog.Current())
		w.start("stale", &stale)
		time.Sleep(2*time.Minute + commandTime/2) // The second run is under way.
		altered := *w.catalog.Current().Schedule(1)
		altered.Command = "new"
		w.put(altered)
		time.Sleep(10 * time.Minute)
		if old := w.effectsOf("old"); old != 1 {
			t.Errorf("the old command has taken effect %d times, want only the run before the change", old)
		}
		stale.Put(w.catalog.Current())
		time.Sleep(50 * time.Second)
		if n := w.effectsOf("new"); n != 11 {
			t.Errorf("the new command has caught up with %d slots, want 11", n)
		}
	})
}

func TestLateSlotsAreSkippedInOneRow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, utc("2030-01-01 00:00"))
		w.put(berlin(1, "*/20 * * * *", "late"))
		time.Sleep(24*time.Hour + 10*time.Minute)
		w.start("a", &w.catalog)
		time.Sleep(time.Minute)
		if got, want := w.statuses(1), "[skipped succeeded succeeded succeeded]"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

func TestHistoryIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, utc("2030-01-01 00:00"))
		w.put(berlin(1, "10 seconds", "often"))
		w.start("a", &w.catalog)
		time.Sleep((maxHistory+50)*10*time.Second + 5*time.Second)
		if runs := w.history(1); len(runs) != maxHistory || runs[0].Number != 51 {
			t.Errorf("the history has %d runs from number %d on, want %d from 51 on", len(runs), runs[0].Number, maxHistory)
		}
	})
}

func TestIdleScheduleWritesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, utc("2030-01-02 00:00"))
		w.put(berlin(1, "@monthly", "rare"))
		w.start("a", &w.catalog)
		w.start("b", &w.catalog)
		time.Sleep(24 * time.Hour)
		synctest.Wait()
		if w.commitsWithWrites != 1 || !w.oracle.IsZero() {
			t.Errorf("%d transactions wrote, want only CREATE SCHEDULE; the oracle was last asked at %v", w.commitsWithWrites, w.oracle)
		}
	})
}

func TestPositionInTheFutureIsReportedAndResetByAlter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, utc("2030-01-01 00:00"))
		w.put(berlin(1, "*/5 * * * *", "job"))
		g := w.start("a", &w.catalog)
		setClocks := func(skew time.Duration) {
			g.skew.Store(int64(skew))
			w.oracleSkew.Store(int64(skew))
		}
		setClocks(1000 * time.Hour)
		time.Sleep(11 * time.Minute)
		setClocks(0)
		time.Sleep(11 * time.Minute)
		synctest.Wait()
		before := w.effectsOf("job")
		if state := event.State(w.cursors[1][3].Str()); state != event.Failing {
			t.Errorf("the schedule is %s, want failing", state)
		}
		w.put(*w.catalog.Current().Schedule(1))
		time.Sleep(10 * time.Minute)
		synctest.Wait()
		if state, n := event.State(w.cursors[1][3].Str()), w.effectsOf("job")-before; state != event.Active || n != 2 {
			t.Errorf("after ALTER the schedule is %s and ran %d times, want active and 2", state, n)
		}
	})
}

func TestLastingInterruptionsAreReportedAndRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, utc("2030-01-01 00:00"))
		w.put(berlin(1, "* * * * *", "CONFLICT"))
		w.start("a", &w.catalog)
		stateAfter := func(d time.Duration) (state string) {
			time.Sleep(d)
			synctest.Wait()
			w.locked(func() { state = w.cursors[1][3].Str() + " " + w.cursors[1][4].Str() })
			return state + w.statuses(1)
		}
		if got, want := stateAfter(90*time.Second), "active []"; got != want {
			t.Errorf("after 30 seconds of conflicts, got %q, want %q", got, want)
		}
		if got, want := stateAfter(time.Minute), "failing a conflict[]"; got != want {
			t.Errorf("after 90 seconds of conflicts, got %q, want %q", got, want)
		}
		repaired := *w.catalog.Current().Schedule(1)
		repaired.Command = "repaired"
		w.put(repaired)
		if got, want := stateAfter(20*time.Second), "active [succeeded succeeded]"; got != want {
			t.Errorf("after the repair, got %q, want %q", got, want)
		}
	})
}
