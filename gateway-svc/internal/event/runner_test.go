package event

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nodedb.internal/services/schema/catalog"
)

// cluster is a set of gateways that share a catalog and a list of tasks.
type cluster struct {
	catalog catalog.Follower

	mu    sync.Mutex // guards the fields below
	alive []string
	tasks []Task
	steps map[string]int // by gateway
}

// define replaces the tasks and publishes a new version of the catalog.
func (c *cluster) define(tasks ...Task) {
	c.mu.Lock()
	c.tasks = tasks
	c.mu.Unlock()
	c.catalog.Put(catalog.Edit(nil).Snapshot(c.catalog.Current().Version + 1))
	synctest.Wait()
}

// start runs a gateway until the test ends or stop is called.
func (c *cluster) start(t *testing.T, node string) (r *Runner, stop func()) {
	r = New(Deps{Catalog: &c.catalog, Node: node, Logger: slog.New(slog.DiscardHandler), Gateways: func() []string {
		c.mu.Lock()
		defer c.mu.Unlock()
		return slices.Clone(c.alive)
	}})
	r.Register(Source{Kind: "test", NoCursors: true, Tasks: func(*catalog.Snapshot) []Task { return c.tasksOf(node) }})
	ctx, stop := context.WithCancel(t.Context())
	go r.Run(ctx)
	return r, stop
}

// tasksOf returns the tasks with steps that count themselves for a gateway.
func (c *cluster) tasksOf(node string) []Task {
	c.mu.Lock()
	defer c.mu.Unlock()
	tasks := slices.Clone(c.tasks)
	for i, task := range tasks {
		tasks[i].Step = func(ctx context.Context, s *Step) (Next, error) {
			c.mu.Lock()
			c.steps[node]++
			c.mu.Unlock()
			return task.Step(ctx, s)
		}
	}
	return tasks
}

// run lets time pass and returns the steps that began since the last call, by gateway and in total.
func (c *cluster) run(d time.Duration) (steps map[string]int, total int) {
	time.Sleep(d)
	synctest.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	steps, c.steps = c.steps, map[string]int{}
	for _, n := range steps {
		total += n
	}
	return steps, total
}

func newCluster(alive ...string) *cluster { return &cluster{alive: alive, steps: map[string]int{}} }

// every returns the step of a task that pauses between its steps.
func every(pause time.Duration, step func(context.Context) error) func(context.Context, *Step) (Next, error) {
	return func(ctx context.Context, _ *Step) (Next, error) { return Next{After: pause}, step(ctx) }
}

func everyMinute(n int, step func(context.Context) error) (tasks []Task) {
	for id := range n {
		tasks = append(tasks, Task{ID: catalog.ID(id), Step: every(time.Minute, step)})
	}
	return tasks
}

func succeed(context.Context) error { return nil }

func TestRelistStartsATaskThatARepairHasRevealed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster("a")
		r, _ := c.start(t, "a")
		c.define()
		c.mu.Lock()
		c.tasks = everyMinute(1, succeed)
		c.mu.Unlock()
		if _, total := c.run(time.Hour); total != 0 {
			t.Errorf("%d steps ran before the tasks were listed again", total)
		}
		r.Relist()
		if _, total := c.run(0); total != 1 {
			t.Errorf("%d steps ran after the tasks were listed again, want 1", total)
		}
	})
}

func TestTasksAreSharedAndMoveAwayFromADeadGateway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster("a", "b", "c")
		a, _ := c.start(t, "a")
		b, _ := c.start(t, "b")
		_, stop := c.start(t, "c")
		c.define(everyMinute(90, succeed)...)
		before, total := c.run(0)
		if total != 90 || min(before["a"], before["b"], before["c"]) < 15 {
			t.Errorf("the first round ran %v, want 90 steps spread over three gateways", before)
		}
		stop()
		c.mu.Lock()
		c.alive = c.alive[:2]
		c.mu.Unlock()
		a.Reassign()
		b.Reassign()
		if after, total := c.run(0); total != before["c"] || after["a"] == 0 || after["b"] == 0 {
			t.Errorf("the remaining gateways ran %v after %v, want the steps of c at once", after, before)
		}
	})
}

func TestSecondGatewayCoversForOneThatIsStuck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, standby := newCluster("a", "b"), "a"
		if rankOf("a", c.alive, Key{"test", 0}) == 0 {
			standby = "b"
		}
		c.start(t, standby)
		c.define(everyMinute(1, succeed)...)
		if _, total := c.run(2 * standbyInterval); total != 2 {
			t.Errorf("the standby ran %d steps, want 2", total)
		}
	})
}

func TestFailuresAndPanicsAreRetriedWithBackoff(t *testing.T) {
	for name, fail := range map[string]func() error{
		"error": func() error { return errors.New("broken") },
		"panic": func() error { panic("broken") },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var repaired atomic.Bool
				c := newCluster("a")
				c.start(t, "a")
				c.define(Task{Step: every(time.Hour, func(context.Context) error {
					if repaired.Load() {
						return nil
					}
					return fail()
				})})
				if _, total := c.run(time.Minute); total < 8 || total > 12 {
					t.Errorf("%d attempts in the first minute, want about 10", total)
				}
				repaired.Store(true)
				if _, total := c.run(30 * time.Minute); total != 1 {
					t.Errorf("%d steps after the repair, want 1", total)
				}
			})
		})
	}
}

func TestChangedTaskRestartsAndDroppedTaskStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var running atomic.Int32
		task := Task{Definition: "old", Step: every(time.Hour, func(ctx context.Context) error {
			running.Add(1)
			defer running.Add(-1)
			<-ctx.Done()
			return ctx.Err()
		})}
		c := newCluster("a")
		c.start(t, "a")
		c.define(task)
		c.define(task)
		task.Definition = "new"
		c.define(task)
		if _, total := c.run(0); total != 2 || running.Load() != 1 {
			t.Errorf("%d steps began and %d are running, want 2 and 1", total, running.Load())
		}
		if _, total := c.run(defaultTimeout + time.Second); total != 1 {
			t.Errorf("%d steps followed one that hung, want 1", total)
		}
		c.define()
		if _, total := c.run(2 * time.Hour); total != 0 || running.Load() != 0 {
			t.Errorf("%d steps began and %d are running after the task was dropped", total, running.Load())
		}
	})
}

func TestStepsOfOneRoleLeaveSlotsForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ran atomic.Bool
		tasks := everyMinute(2*maxSteps, func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		})
		for i := range tasks {
			tasks[i].Owner, tasks[i].Timeout = "greedy", -1
		}
		c := newCluster("a")
		c.start(t, "a")
		c.define(tasks...)
		c.define(append(tasks, Task{ID: 1000, Owner: "modest", Step: every(time.Hour, func(context.Context) error {
			ran.Store(true)
			return nil
		})})...)
		if !ran.Load() {
			t.Error("the task of another role did not run")
		}
	})
}

func TestLeaveWaitsForRunningStepsAndStartsNoMore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var finished atomic.Int32
		c := newCluster("a")
		r, _ := c.start(t, "a")
		c.define(everyMinute(3*maxSteps, func(ctx context.Context) error {
			if time.Sleep(time.Second); ctx.Err() == nil {
				finished.Add(1)
			}
			return nil
		})...)
		if err := r.Leave(t.Context()); err != nil || finished.Load() != maxSteps {
			t.Errorf("Leave returned %v after %d steps, want nil after %d", err, finished.Load(), maxSteps)
		}
		if _, total := c.run(time.Hour); total != maxSteps {
			t.Errorf("%d steps began, want %d", total, maxSteps)
		}
	})
}

func TestLeaveCancelsLongStepsAndNamesThoseThatHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster("a")
		r, _ := c.start(t, "a")
		c.define(
			Task{ID: 1, Name: "long", Step: every(time.Hour, func(ctx context.Context) error {
				<-ctx.Done()
				return ctx.Err()
			})},
			Task{ID: 2, Name: "stuck", Step: every(time.Hour, func(context.Context) error {
				time.Sleep(time.Minute)
				return nil
			})})
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if err := r.Leave(ctx); err == nil || !strings.HasSuffix(err.Error(), "running: test stuck") {
			t.Errorf("Leave returned %v, want an error that names only the task that ignores its context", err)
		}
		c.run(time.Minute)
	})
}

func TestTaskWakesWhenItsWaitEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, changes := newCluster("a"), make(chan struct{})
		c.start(t, "a")
		c.define(Task{Step: func(context.Context, *Step) (Next, error) {
			return Next{Wait: func(ctx context.Context) error {
				select {
				case <-changes:
				case <-ctx.Done():
				}
				return nil
			}}, nil
		}})
		if _, total := c.run(24 * time.Hour); total != 1 {
			t.Errorf("an idle task ran %d steps, want 1", total)
		}
		changes <- struct{}{}
		if _, total := c.run(0); total != 1 {
			t.Errorf("a change caused %d steps, want 1", total)
		}
	})
}
