package event

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/base/panics"
)

const (
	// defaultTimeout keeps a step that hangs from occupying its slot forever.
	defaultTimeout = time.Minute
	// After a failed step, a task waits between firstRetry and lastRetry. After a temporary error it waits
	// at most lastTemporaryRetry, so that it continues soon after the cluster has recovered.
	firstRetry         = 100 * time.Millisecond
	lastRetry          = time.Minute
	lastTemporaryRetry = 2 * time.Second
	// maxInterruption is how long temporary errors may keep a task from making progress before they are
	// recorded as a failure. It outlasts a failover.
	maxInterruption = time.Minute
	// standbyInterval is how often the gateway ranked second runs a step.
	standbyInterval = time.Minute
)

// The ranks of a gateway for a task. Gateways with a higher rank run no steps.
const (
	primaryRank = 0
	standbyRank = 1
)

// signal wakes a worker. Notifications that arrive before the worker looks count as one.
type signal chan struct{}

func (s signal) notify() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// worker is the goroutine of one task on one gateway.
type worker struct {
	*Step
	hasCursor bool
	stop      context.CancelFunc
	slots     []semaphore // a step holds one element of each

	rank                        atomic.Int32
	rankChanged, catalogChanged signal
	running                     atomic.Bool // set during a step

	// failures counts the steps since the last successful one.
	failures int
	// interruptedSince is when the first of the current run of temporary errors occurred, or zero.
	interruptedSince time.Time
	// failing is set while the cursor holds a failure that this worker has recorded.
	failing bool
	// stalled is set while the task counts in the metric of stalled tasks.
	stalled bool
}

func newWorker(s *Step, hasCursor bool, gateways []string, stop context.CancelFunc) *worker {
	w := &worker{Step: s, hasCursor: hasCursor, stop: stop, rankChanged: make(signal, 1), catalogChanged: make(signal, 1)}
	w.rank.Store(int32(rankOf(s.r.deps.Node, gateways, s.key)))
	return w
}

// assign updates the gateway's rank for the task.
func (w *worker) assign(gateways []string) {
	if rank := int32(rankOf(w.r.deps.Node, gateways, w.key)); w.rank.Swap(rank) != rank {
		w.rankChanged.notify()
	}
}

// run repeats the steps that are assigned to this gateway, until ctx ends or the Runner leaves.
func (w *worker) run(ctx context.Context) {
	defer w.setStalled(false)
	for covering := false; ctx.Err() == nil; {
		rank := w.rank.Load()
		if rank != primaryRank {
			w.setStalled(false)
		}
		if rank > standbyRank {
			w.interruptedSince = time.Time{}
			w.sleep(ctx, Idle, nil)
			continue
		}
		if rank == standbyRank && !covering {
			covering = w.sleep(ctx, Next{After: standbyInterval}, nil)
			continue
		}
		w.Standby = rank == standbyRank
		next, ran, err := w.runInSlot(ctx)
		if !ran {
			return
		}
		// A standby continues only while there is more work.
		if covering = err == nil && next.isImmediate() && w.Standby; w.Standby {
			continue
		}
		if err == nil {
			w.failures = 0
			if !next.isImmediate() {
				w.sleep(ctx, next, nil)
			}
			continue
		}
		longest := lastRetry
		if IsTemporary(err) {
			longest = lastTemporaryRetry
		}
		// A change of the catalog, such as a GRANT, may have removed the cause.
		w.sleep(ctx, Next{After: backoff.Jitter(backoff.Delay(w.failures, firstRetry, longest))}, w.catalogChanged)
		w.failures++
	}
}

// sleep waits until a step is due, and then returns true. It returns false early if ctx ends, the rank
// changes or wake, which may be nil, is notified.
func (w *worker) sleep(ctx context.Context, next Next, wake signal) bool {
	var timeout <-chan time.Time
	if next.After > 0 {
		timeout = time.After(next.After)
	}
	var ready chan struct{}
	if next.Wait != nil {
		waiting, cancel := context.WithCancel(ctx)
		ready = make(chan struct{})
		go func() {
			defer close(ready)
			// The next step finds out why the wait has failed. The pause keeps the two from spinning.
			if err := panics.Catch(func() error { return next.Wait(waiting) }); err != nil {
				backoff.Sleep(waiting, firstRetry)
			}
		}()
		defer func() {
			cancel()
			<-ready
		}()
	}
	select {
	case <-timeout:
		return true
	case <-ready:
		return true
	case <-w.rankChanged:
	case <-wake:
	case <-ctx.Done():
	}
	return false
}

// runInSlot runs one step as soon as the limits allow it. ran is false if no more steps will run.
func (w *worker) runInSlot(ctx context.Context) (next Next, ran bool, err error) {
	r := w.r
	for _, slots := range w.slots {
		if !r.acquire(ctx, slots) {
			return Next{}, false, nil
		}
		defer func() { <-slots }()
	}
	r.metrics.running.Inc()
	defer r.metrics.running.Dec()
	w.running.Store(true)
	defer w.running.Store(false)
	limited := ctx
	if w.task.Timeout >= 0 {
		var cancel context.CancelFunc
		limited, cancel = context.WithTimeout(ctx, cmp.Or(w.task.Timeout, defaultTimeout))
		defer cancel()
	}
	err = panics.Catch(func() (err error) {
		next, err = w.task.Step(limited, w.Step)
		return err
	})
	if errors.As(err, new(stoppedError)) { // The cursor already says why.
		w.setStalled(true)
		return next, true, err
	}
	outcome := w.recordOutcome(ctx, err)
	r.metrics.steps.WithLabelValues(w.key.Kind, outcome).Inc()
	if outcome != stepInterrupted {
		w.setStalled(outcome == stepFailed)
	}
	return next, true, err
}

func (w *worker) setStalled(stalled bool) {
	switch gauge := w.r.metrics.stalled.WithLabelValues(w.key.Kind); {
	case stalled && !w.stalled:
		gauge.Inc()
	case !stalled && w.stalled:
		gauge.Dec()
	}
	w.stalled = stalled
}

// trackInterruption notes the result of a step, and reports whether every step has ended with a temporary
// error for maxInterruption. The cause may then be the task itself, such as a query that always times out.
func (w *worker) trackInterruption(err error) (lasting bool) {
	if !IsTemporary(err) || IsOutdated(err) {
		w.interruptedSince = time.Time{}
		return false
	}
	if w.interruptedSince.IsZero() {
		w.interruptedSince = time.Now()
	}
	return time.Since(w.interruptedSince) >= maxInterruption
}

// recordOutcome logs the error of a step, stores the resulting state in the cursor, and returns the
// outcome for the metrics.
func (w *worker) recordOutcome(ctx context.Context, err error) string {
	log, state, text, outcome := w.r.deps.Logger, Active, "", stepDone
	switch lasting := w.trackInterruption(err); {
	case err == nil:
	case panics.Is(err):
		panics.Log(log, "a background task", err, "kind", w.key.Kind, "id", w.key.ID)
		state, text, outcome = Failing, "internal error", stepFailed
	case ctx.Err() != nil || IsTemporary(err) && !lasting:
		log.Debug("a background task was interrupted", "kind", w.key.Kind, "id", w.key.ID, "error", err)
		return stepInterrupted
	default:
		state, text, outcome = stateAfter(err), ErrorText(err), stepFailed
		log.Warn("a background task failed", "kind", w.key.Kind, "id", w.key.ID, "state", state, "error", err)
	}
	if w.hasCursor && (state != Active || w.failing) {
		limited, cancel := context.WithTimeout(ctx, defaultTimeout)
		defer cancel()
		// If this fails, the next step has the same outcome and records it.
		w.failing = w.recordState(limited, state, text) != nil || state != Active
	}
	return outcome
}
