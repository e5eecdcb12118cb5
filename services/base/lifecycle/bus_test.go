package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/datadriven"
)

// TestShutdownStories runs the scenarios in testdata/bus in virtual time. Each lists tasks with
// their behavior, and the expected report.
func TestShutdownStories(t *testing.T) {
	datadriven.RunTest(t, "testdata/bus", func(t *testing.T, d *datadriven.TestData) string {
		if d.Cmd != "shutdown" {
			t.Fatalf("unknown command %q", d.Cmd)
		}
		var out string
		synctest.Test(t, func(t *testing.T) { out = shutdownStory(t, d) })
		return out
	})
}

// shutdownStory reads lines "<phase> <task> <lasting|finite> stops=<ms>|never
// [after-cancel=<ms>] [fails=<text>]".
func shutdownStory(t *testing.T, d *datadriven.TestData) string {
	var mu sync.Mutex
	var log []string
	var start time.Time
	say := func(format string, args ...any) {
		mu.Lock()
		defer mu.Unlock()
		log = append(log, fmt.Sprintf("%5dms ", time.Since(start).Milliseconds())+fmt.Sprintf(format, args...))
	}
	cfg := BusConfig{SlowTask: "none:0", Entered: func(p Drain) {
		synctest.Wait() // Let the effects of the previous phase be logged first.
		say("%s", p)
	}}
	var hurry int
	for _, a := range d.CmdArgs {
		switch a.Key {
		case "lame-duck":
			cfg.LameDuck = atoms(t, a.Vals[0])
		case "slow":
			cfg.SlowTask = a.Vals[0]
		case "hurry":
			hurry = int(atoms(t, a.Vals[0]).Milliseconds())
		}
	}
	b := NewBus(cfg)
	release := make(chan struct{}) // ends the tasks that never stop by themselves
	for line := range strings.SplitSeq(strings.TrimSpace(d.Input), "\n") {
		f := strings.Fields(line)
		if len(f) == 0 {
			continue
		}
		phase := Drain(slices.Index(drainNames[:], f[0]))
		name, opts := f[1], map[string]string{}
		for _, o := range f[3:] {
			k, v, _ := strings.Cut(o, "=")
			opts[k] = v
		}
		habit := func(soft, hard context.Context) error {
			<-soft.Done()
			var stop <-chan time.Time
			if v := opts["stops"]; v != "never" {
				stop = time.After(atoms(t, v))
			}
			select {
			case <-stop:
			case <-hard.Done():
				say("%s cancelled: %v", name, context.Cause(hard))
				if v, ok := opts["after-cancel"]; ok {
					time.Sleep(atoms(t, v))
				} else if opts["stops"] == "never" {
					<-release
				} else {
					<-stop
				}
			}
			say("%s ended", name)
			if v, ok := opts["fails"]; ok {
				return errors.New(v)
			}
			return nil
		}
		if f[2] == "finite" {
			done, cancel := context.WithCancel(context.Background())
			cancel()
			b.OnDrain(phase, name, func(ctx context.Context) error { return habit(done, ctx) })
			continue
		}
		task := b.Register(phase, name)
		go func() { task.End(habit(task.Context(), Hard(task.Context()))) }()
	}
	start = time.Now()
	if hurry > 0 {
		time.AfterFunc(time.Duration(hurry)*time.Millisecond, func() { say("hurry"); b.Hurry() })
	}
	b.Shutdown(nil)
	b.Shutdown(errors.New("a second call is the same shutdown"))
	r := b.Wait()
	close(release)
	time.Sleep(time.Minute) // Advance virtual time so that the remaining tasks end.
	synctest.Wait()
	mu.Lock()
	defer mu.Unlock()
	log = byTime(log)
	for _, p := range r.Phases {
		for _, e := range p.Errors {
			log = append(log, "error in "+p.Phase+": "+e)
		}
	}
	for _, o := range r.Offenders {
		log = append(log, fmt.Sprintf("offender %s in %s: budget %gms, returned %v, %gms", o.Task, o.Phase, o.BudgetMilliseconds, o.Returned, o.Milliseconds))
	}
	return strings.Join(log, "\n") + "\n"
}

// byTime sorts the lines that concurrent tasks logged at the same moment. Phase lines, which have
// one word, keep their position.
func byTime(log []string) []string {
	same := func(a, b string) bool {
		return a[:7] == b[:7] && strings.Contains(a[9:], " ") && strings.Contains(b[9:], " ")
	}
	for i := 0; i < len(log); {
		j := i + 1
		for j < len(log) && same(log[i], log[j]) {
			j++
		}
		slices.Sort(log[i:j])
		i = j
	}
	return log
}

func atoms(t *testing.T, ms string) time.Duration {
	d, err := time.ParseDuration(ms + "ms")
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func TestShutdownIsSignalledFlatAndOnlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBus(BusConfig{})
		if b.Draining() {
			t.Fatal("draining before Shutdown")
		}
		why := errors.New("first")
		var wg sync.WaitGroup
		b.Shutdown(why)
		for range 10 {
			wg.Go(func() { b.Shutdown(errors.New("later")) })
		}
		<-b.Signal()
		wg.Wait()
		if r := b.Wait(); r.Reason != "first" || len(r.Phases) != drainCount || !errors.Is(b.Reason(), why) {
			t.Fatalf("report %s, want one shutdown for the first reason", r.JSON())
		}
	})
}

func TestTasksThatEndBeforeShutdownAreForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBus(BusConfig{})
		for range 1000 {
			b.Register(DrainingListeners, "session").End(nil)
		}
		if n := len(b.tasks[DrainingListeners]); n != 0 {
			t.Fatalf("%d tasks are remembered that ended", n)
		}
		b.Shutdown(nil)
		if r := b.Wait(); r.Milliseconds != 0 || len(r.Offenders) != 0 {
			t.Fatalf("report %s, want nobody waited for", r.JSON())
		}
	})
}

func TestLatecomersAreToldAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBus(BusConfig{})
		b.Shutdown(nil)
		b.Wait()
		task := b.Register(DrainingDataPlane, "late")
		if cause := context.Cause(task.Context()); !errors.Is(cause, ErrDraining) && !errors.Is(cause, ErrOverBudget) {
			t.Errorf("cause %v, want ErrDraining or ErrOverBudget", cause)
		}
		if Hard(task.Context()).Err() == nil {
			t.Error("the hard context of a task whose phase is over is alive")
		}
		task.End(nil)
		if b.OnDrain(WALFsync, "late", func(context.Context) error { t.Error("ran"); return nil }) {
			t.Error("OnDrain accepted work for a phase that is over")
		}
	})
}

func TestAPanicInShutdownWorkIsAnErrorOfItsPhase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBus(BusConfig{})
		b.OnDrain(PersistingWatermarks, "flush", func(context.Context) error { panic("out of cheese") })
		synced := false
		b.OnDrain(WALFsync, "log", func(context.Context) error { synced = true; return nil })
		b.Shutdown(nil)
		r := b.Wait()
		if got := r.Phases[PersistingWatermarks].Errors; len(got) != 1 || !strings.Contains(got[0], "flush: panic: out of cheese") {
			t.Errorf("errors %v, want the panic under the task's name", got)
		}
		if !synced {
			t.Error("WALFsync was skipped after a panic")
		}
	})
}
