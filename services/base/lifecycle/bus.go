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

// BusConfig is how patient shutdown is. The zero BusConfig has the defaults.
type BusConfig struct {
	// Budget of each phase; 0 is 500 ms.
	Budget time.Duration
	// LameDuck is how long the process goes on serving, already reported as not
	// ready, before the first phase.
	LameDuck time.Duration
	// LeaveBudget bounds the work of OnLeave, in an orderly stop; 0 is 5 s.
	LeaveBudget time.Duration
	// FsyncBudget bounds the wait for WALFsync, which is reported after Budget,
	// but not given up; 0 is 30 s.
	FsyncBudget time.Duration
	// SlowTask, "<task>:<ms>", makes a task slow to stop. Empty: the environment's
	// NODEDB_TEST_SLOW_DRAIN_TASK.
	SlowTask string
	// Entered is called when a phase begins; may be nil.
	Entered func(Drain)
}

// Bus carries shutdown through the phases.
type Bus struct {
	cfg      BusConfig
	slowName string
	slow     time.Duration
	signal   chan struct{} // closed by Shutdown
	hurry    chan struct{} // closed by Hurry
	done     chan struct{} // closed when report is complete

	mu     sync.Mutex // guards what follows, and the tasks' own fields
	reason error
	hasty  bool
	begun  int  // phases that have begun
	ended  int  // phases that have ended
	left   bool // leaving has begun
	leave  []leaver
	tasks  [drainCount][]*Task
	report Report
}

// leaver is work of OnLeave.
type leaver struct {
	name string
	run  func(context.Context) error
}

// NewBus returns a Bus on which nothing has been said.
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

// Task is one thing that has to end in a phase of shutdown.
type Task struct {
	bus   *Bus
	name  string
	phase Drain
	run   func(context.Context) error // finite work of the phase; nil: a lasting task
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

// Hard returns, for a task's context, the one that ends only when the phase's
// budget is used up: work in flight goes on under it while the loop that takes
// new work stops with ctx. For any other context it returns ctx.
func Hard(ctx context.Context) context.Context {
	if h, ok := ctx.Value(hardKey{}).(context.Context); ok {
		return h
	}
	return ctx
}

// Register adds a lasting task, which is told to stop by its Context and says
// with End that it has. Where the phase has begun already, it is told at once.
func (b *Bus) Register(d Drain, name string) *Task { return b.add(d, name, nil) }

// OnDrain adds finite work to a phase of shutdown. Its context ends with the
// phase's budget. Work of one phase runs concurrently. Where the phase is over
// already, it is not run, and OnDrain reports false.
func (b *Bus) OnDrain(d Drain, name string, run func(context.Context) error) bool {
	return b.add(d, name, run) != nil
}

// OnLeave adds work for an orderly stop that comes before the first phase, while
// everything still serves: what other processes wait for is finished or handed to
// them. All of it runs at once; its context ends with LeaveBudget. It reports
// false, and does not run it, where leaving has begun already.
func (b *Bus) OnLeave(name string, run func(context.Context) error) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.left {
		return false
	}
	b.leave = append(b.leave, leaver{name, run})
	return true
}

// leaving carries out the work of OnLeave.
func (b *Bus) leaving() {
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
			// Its work is told to stop, and is waited for no longer than a phase.
			select {
			case e := <-ends:
				pr.Errors = append(pr.Errors, e.name+": over its budget")
				continue
			case <-time.After(b.cfg.Budget):
				pr.Errors = append(pr.Errors, "work that does not stop was left behind")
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

func (b *Bus) add(d Drain, name string, run func(context.Context) error) *Task {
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

// End says that the task has ended. In shutdown, a task that
// NODEDB_TEST_SLOW_DRAIN_TASK names comes late.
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
	if b.begun <= int(t.phase) { // nothing to wait for any more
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

// Signal is closed when shutdown has been asked for: the flat signal, for whoever
// needs no phases.
func (b *Bus) Signal() <-chan struct{} { return b.signal }

// Draining reports whether shutdown has been asked for.
func (b *Bus) Draining() bool {
	select {
	case <-b.signal:
		return true
	default:
		return false
	}
}

// Phase names the phase under way: "Leaving" before the first, "" before Shutdown.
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

// Shutdown starts the walk through the phases and returns at once; Wait awaits
// its end. Only the first call counts. reason is nil for an orderly stop.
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
	go b.walk()
}

// Hurry takes all patience away: every phase but WALFsync gets no budget. It
// starts shutdown if nobody has.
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

// Reason returns what Shutdown was called with.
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

func (b *Bus) walk() {
	if b.cfg.LameDuck > 0 {
		t := time.NewTimer(b.cfg.LameDuck)
		select {
		case <-t.C:
		case <-b.hurry:
			t.Stop()
		}
	}
	b.leaving()
	for d := range Drain(drainCount) {
		b.drain(d)
	}
	b.mu.Lock()
	b.report.finish(b)
	b.mu.Unlock()
	close(b.done)
}

// drain carries out one phase.
func (b *Bus) drain(d Drain) {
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
			go t.finite()
		} else {
			t.stop(ErrDraining)
		}
	}
	budget := time.NewTimer(b.cfg.Budget)
	defer budget.Stop()
	// A task that ended before the timer is never an offender, whichever the
	// select below sees first.
	late := b.awaitAll(tasks, budget.C, d)
	if d == WALFsync && late {
		// The fsync is not given up because it is slow.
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

// awaitAll waits for the tasks within the phase's patience and reports whether
// one is late.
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

// finite runs the work of an OnDrain task.
func (t *Task) finite() {
	err := ErrDropped // runtime.Goexit leaves it so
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

// Offenders returns how many tasks have outstayed their budget so far.
func (b *Bus) Offenders() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.report.Offenders)
}
