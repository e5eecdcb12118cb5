package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"
)

// ErrDraining is the cause of a task's context when its phase of shutdown has
// begun.
var ErrDraining = errors.New("shutting down")

// ErrOverBudget is the cause of a task's hard context when the phase's budget is
// used up.
var ErrOverBudget = errors.New("shut down: the budget of the phase is used up")

// BusConfig holds the time limits of shutdown. The zero value selects the defaults.
type BusConfig struct {
	// Budget is the time limit of each phase. The default is 500 ms.
	Budget time.Duration
	// LameDuck is how long the process keeps serving before the first phase, while it reports that
	// it is not ready.
	LameDuck time.Duration
	// LeaveBudget is the time limit for the OnLeave functions. The default is 5 seconds.
	LeaveBudget time.Duration
	// FsyncBudget is the additional time that the WALFsync phase may take. Exceeding Budget in that
	// phase is reported, but does not cancel it. The default is 30 seconds.
	FsyncBudget time.Duration
	// SlowTask has the form "<task>:<ms>" and delays the end of that task, for tests. It defaults to
	// the variable NODEDB_TEST_SLOW_DRAIN_TASK.
	SlowTask string
	// Entered is called when a phase begins; may be nil.
	Entered func(Drain)
}

// Bus runs the phases of shutdown.
type Bus struct {
	cfg      BusConfig
	slowName string
	slow     time.Duration
	signal   chan struct{} // closed by Shutdown
	hurry    chan struct{} // closed by Hurry
	done     chan struct{} // closed when report is complete

	mu     sync.Mutex // guards the fields below and the fields of the tasks
	reason error
	hasty  bool
	begun  int  // number of phases that have begun
	ended  int  // number of phases that have ended
	left   bool // the OnLeave functions have started
	leave  []leaver
	tasks  [drainCount][]*Task
	report Report
}

// leaver is a function registered with OnLeave.
type leaver struct {
	name string
	run  func(context.Context) error
}

// NewBus returns a Bus on which shutdown has not started.
func NewBus(cfg BusConfig) *Bus {
	if cfg.Budget <= 0 {
		cfg.Budget = 500 * time.Millisecond
	}
	if cfg.LeaveBudget <= 0 {
		cfg.LeaveBudget = 5 * time.Second
	}
	if cfg.FsyncBudget <= 0 {
		cfg.FsyncBudget = 30 * time.Second
	}
	if cfg.SlowTask == "" {
		cfg.SlowTask = os.Getenv("NODEDB_TEST_SLOW_DRAIN_TASK")
	}
	b := &Bus{cfg: cfg, signal: make(chan struct{}), hurry: make(chan struct{}), done: make(chan struct{})}
	if i := strings.LastIndexByte(cfg.SlowTask, ':'); i > 0 {
		if ms, err := strconv.Atoi(cfg.SlowTask[i+1:]); err == nil {
			b.slowName, b.slow = cfg.SlowTask[:i], time.Duration(ms)*time.Millisecond
		}
	}
	return b
}

// Task is a unit of work that must end during a particular shutdown phase.
type Task struct {
	bus   *Bus
	name  string
	phase Drain
	run   func(context.Context) error // the OnDrain function; nil for a long-running task
	soft  context.Context             // done when the phase begins
	stop  context.CancelCauseFunc
	hard  context.Context // done when its budget is used up
	kill  context.CancelCauseFunc
	ended chan struct{}

	// Guarded by bus.mu.
	over     bool
	err      error
	began    time.Time
	returned time.Time
}

type hardKey struct{}

// Hard returns the hard context that belongs to a task's context. It ends only when the phase's
// budget is used up. A task stops accepting new work when ctx ends, and finishes running work under
// the hard context. For any other context, Hard returns ctx.
func Hard(ctx context.Context) context.Context {
	if h, ok := ctx.Value(hardKey{}).(context.Context); ok {
		return h
	}
	return ctx
}

// Register adds a long-running task. The task's Context ends when it should stop, and the task
// calls End when it has stopped. If the phase has already begun, the Context ends immediately.
func (b *Bus) Register(d Drain, name string) *Task { return b.addTask(d, name, nil) }

// OnDrain registers a function to run in a shutdown phase. Its context ends when the phase's budget
// is used up. The functions of one phase run concurrently. If the phase has already begun, OnDrain
// returns false and the function never runs.
func (b *Bus) OnDrain(d Drain, name string, run func(context.Context) error) bool {
	return b.addTask(d, name, run) != nil
}

// OnLeave registers a function that runs before the first phase of a graceful shutdown, while all
// services still work. Use it to finish or hand over work that other processes depend on. All such
// functions run concurrently, with a context that ends after LeaveBudget. If they have already
// started, OnLeave returns false and the function never runs.
func (b *Bus) OnLeave(name string, run func(context.Context) error) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.left {
		return false
	}
	b.leave = append(b.leave, leaver{name, run})
	return true
}

// runLeaveFuncs runs the OnLeave functions, unless the shutdown was caused by a failure.
func (b *Bus) runLeaveFuncs() {
	b.mu.Lock()
	b.left = true
	all, failed := b.leave, b.reason != nil
	b.mu.Unlock()
	if len(all) == 0 || failed {
		return
	}
	start := time.Now()
	ctx, cancel := context.WithTimeoutCause(context.Background(), b.cfg.LeaveBudget, ErrOverBudget)
	defer cancel()
	type end struct {
		name string
		err  error
	}
	ends := make(chan end, len(all))
	for _, l := range all {
		go func() {
			err := ErrDropped
			defer func() {
				if p := recover(); p != nil {
					err = fmt.Errorf("panic: %v", p)
				}
				ends <- end{l.name, err}
			}()
			err = l.run(ctx)
		}()
	}
	pr := PhaseReport{Phase: "Leaving"}
	for range all {
		select {
		case e := <-ends:
			if e.err != nil {
				pr.Errors = append(pr.Errors, e.name+": "+e.err.Error())
			}
			continue
		case <-b.hurry:
		case <-ctx.Done():
			// The context has ended. Wait at most one phase budget for the function to return.
			select {
			case e := <-ends:
				pr.Errors = append(pr.Errors, e.name+": over its budget")
				continue
			case <-time.After(b.cfg.Budget):
				pr.Errors = append(pr.Errors, "a task did not stop and was abandoned")
			case <-b.hurry:
			}
		}
		break
	}
	pr.Milliseconds = millis(time.Since(start))
	b.mu.Lock()
	b.report.Phases = append(b.report.Phases, pr)
	b.mu.Unlock()
}

func (b *Bus) addTask(d Drain, name string, run func(context.Context) error) *Task {
	t := &Task{bus: b, name: name, phase: d, run: run, ended: make(chan struct{})}
	t.hard, t.kill = context.WithCancelCause(context.Background())
	t.soft, t.stop = context.WithCancelCause(context.WithValue(t.hard, hardKey{}, t.hard))
	b.mu.Lock()
	defer b.mu.Unlock()
	if run != nil && b.begun > int(d) {
		return nil
	}
	if b.begun > int(d) {
		t.stop(ErrDraining)
	}
	if b.ended > int(d) {
		t.kill(ErrOverBudget)
	}
	b.tasks[d] = append(b.tasks[d], t)
	return t
}

// Context is done, with cause ErrDraining, when the task's phase begins.
func (t *Task) Context() context.Context { return t.soft }

// End records that the task has ended. During shutdown, it first sleeps if the task is the
// configured SlowTask.
func (t *Task) End(err error) {
	b := t.bus
	if b.slow > 0 && t.name == b.slowName && t.soft.Err() != nil {
		time.Sleep(b.slow)
	}
	b.mu.Lock()
	if t.over {
		b.mu.Unlock()
		return
	}
	t.over, t.err, t.returned = true, err, time.Now()
	if b.begun <= int(t.phase) { // Shutdown no longer has to wait for this task.
		tasks := b.tasks[t.phase]
		for i, other := range tasks {
			if other == t {
				b.tasks[t.phase] = append(tasks[:i:i], tasks[i+1:]...)
				break
			}
		}
	}
	b.mu.Unlock()
	close(t.ended)
	t.stop(nil)
	t.kill(nil)
}

// Signal returns a channel that is closed when shutdown is requested, for code that does not need
// phases.
func (b *Bus) Signal() <-chan struct{} { return b.signal }

// Draining reports whether shutdown has been requested.
func (b *Bus) Draining() bool {
	select {
	case <-b.signal:
		return true
	default:
		return false
	}
}

// Phase returns the name of the current phase. It returns "" before Shutdown, and "Leaving" between
// Shutdown and the first phase.
func (b *Bus) Phase() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.begun > 0:
		return Drain(b.begun - 1).String()
	case b.Draining():
		return "Leaving"
	}
	return ""
}

// Shutdown starts the shutdown and returns immediately; use Wait to wait for it. Only the first
// call has an effect. The reason is nil for a graceful shutdown.
func (b *Bus) Shutdown(reason error) {
	b.mu.Lock()
	if b.Draining() {
		b.mu.Unlock()
		return
	}
	b.reason = reason
	b.report.Started = time.Now()
	if reason != nil {
		b.report.Reason = reason.Error()
	}
	close(b.signal)
	b.mu.Unlock()
	go b.runPhases()
}

// Hurry stops waiting for tasks in every phase except WALFsync. It starts the shutdown if
// necessary.
func (b *Bus) Hurry() {
	b.mu.Lock()
	if !b.hasty {
		b.hasty = true
		close(b.hurry)
	}
	b.mu.Unlock()
	b.Shutdown(errors.New("told to stop at once"))
}

// Done is closed when shutdown is complete.
func (b *Bus) Done() <-chan struct{} { return b.done }

// Reason returns the error that was passed to Shutdown.
func (b *Bus) Reason() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.reason
}

// Wait returns the report once shutdown is complete.
func (b *Bus) Wait() *Report {
	<-b.done
	b.mu.Lock()
	defer b.mu.Unlock()
	r := b.report
	return &r
}

func (b *Bus) runPhases() {
	if b.cfg.LameDuck > 0 {
		t := time.NewTimer(b.cfg.LameDuck)
		select {
		case <-t.C:
		case <-b.hurry:
			t.Stop()
		}
	}
	b.runLeaveFuncs()
	for d := range Drain(drainCount) {
		b.runDrainPhase(d)
	}
	b.mu.Lock()
	b.report.finish(b)
	b.mu.Unlock()
	close(b.done)
}

// runDrainPhase runs one phase.
func (b *Bus) runDrainPhase(d Drain) {
	if b.cfg.Entered != nil {
		b.cfg.Entered(d)
	}
	start := time.Now()
	b.mu.Lock()
	b.begun = int(d) + 1
	tasks := b.tasks[d]
	for _, t := range tasks {
		t.began = start
	}
	b.mu.Unlock()

	for _, t := range tasks {
		if t.run != nil {
			go t.runDrainFunc()
		} else {
			t.stop(ErrDraining)
		}
	}
	budget := time.NewTimer(b.cfg.Budget)
	defer budget.Stop()
	// A task that ended before the timer fired is never reported as an offender, regardless of which
	// case select chooses.
	late := b.awaitAll(tasks, budget.C, d)
	if d == WALFsync && late {
		// Keep waiting, because a slow fsync must not be abandoned.
		more := time.NewTimer(b.cfg.FsyncBudget)
		defer more.Stop()
		b.awaitEach(tasks, more.C, nil)
	}
	for _, t := range tasks {
		t.kill(ErrOverBudget)
	}
	b.mu.Lock()
	b.ended = int(d) + 1
	pr := PhaseReport{Phase: d.String(), Milliseconds: millis(time.Since(start))}
	for _, t := range tasks {
		if !t.over || t.returned.Sub(start) > b.cfg.Budget {
			b.report.Offenders = append(b.report.Offenders, Offender{
				Task: t.name, Phase: d.String(), BudgetMilliseconds: millis(b.cfg.Budget), task: t,
			})
		}
		if t.over && t.err != nil && !errors.Is(t.err, context.Canceled) && !errors.Is(t.err, ErrDraining) {
			pr.Errors = append(pr.Errors, t.name+": "+t.err.Error())
		}
	}
	b.report.Phases = append(b.report.Phases, pr)
	b.mu.Unlock()
}

// awaitAll waits for the tasks until the phase's budget is used up, and reports whether any is
// still running.
func (b *Bus) awaitAll(tasks []*Task, budget <-chan time.Time, d Drain) bool {
	hurry := b.hurry
	if d == WALFsync {
		hurry = nil
	}
	return b.awaitEach(tasks, budget, hurry)
}

func (b *Bus) awaitEach(tasks []*Task, budget <-chan time.Time, hurry <-chan struct{}) bool {
	for _, t := range tasks {
		select {
		case <-t.ended:
			continue
		default:
		}
		select {
		case <-t.ended:
		case <-budget:
			return true
		case <-hurry:
			return true
		}
	}
	return false
}

// runDrainFunc runs the work of an OnDrain task.
func (t *Task) runDrainFunc() {
	err := ErrDropped // runtime.Goexit leaves this value in place.
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
		t.End(err)
	}()
	if t.bus.slow > 0 && t.name == t.bus.slowName {
		time.Sleep(t.bus.slow)
	}
	err = t.run(t.hard)
}

// Offenders returns the number of tasks that have exceeded their budget so far.
func (b *Bus) Offenders() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.report.Offenders)
}
