package shadow

import (
	"slices"
	"time"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index/kind"
)

// A dead row stays in the shadow for a while, because transactions with an earlier snapshot must scan
// once it is gone, and because each removal visits the whole shadow.
const (
	keepDead      = time.Minute
	keepFewDead   = 10 * time.Minute       // if less than a hundredth of the rows are dead
	keepDeadTight = 250 * time.Millisecond // if memory is short
	// keepOrphans is how long the rows of a replica that has left wait for a successor, which a split provides.
	keepOrphans = 3 * time.Second
	// maxRemoval limits the rows of one call of Remove, during which new rows wait.
	maxRemoval = 1 << 16
)

// remover holds the worker's state for the removal of rows.
type remover struct {
	newestEnd uint64 // the latest end that any row has had
	// Rows that end at or before markedEnd have been dead since markedAt, unless that is zero.
	markedEnd uint64
	markedAt  time.Time

	feeds     []*Feed   // the feeds at the last check; nil before the first
	changedAt time.Time // when one of them was detached; zero if no rows can be orphans
}

// removeIfDue removes rows that have been dead for long enough.
func (w *worker) removeIfDue() {
	w.endOrphans()
	dead, keep := w.rows.dead.Load(), keepDead
	switch {
	case dead == 0:
		w.markedAt = time.Time{}
		return
	case w.markedAt.IsZero():
		w.markedEnd, w.markedAt = w.newestEnd, time.Now()
	case w.set.memory.isTight():
		keep = keepDeadTight
	case dead < w.rows.count.Load()/100:
		keep = keepFewDead
	}
	if time.Since(w.markedAt) < keep {
		return
	}
	if w.removeEnded(w.markedEnd) {
		w.wakeWorker()
	} else {
		w.markedAt = time.Time{}
	}
}

// removeEnded removes rows that end at or before limit and that no running search sees. It reports
// whether it has stopped before the last of them.
func (w *worker) removeEnded(limit uint64) (more bool) {
	if w.rows.dead.Load() == 0 {
		return false
	}
	w.mu.Lock()
	limit = min(limit, w.newestEnd)
	for v := range w.views {
		limit = min(limit, v.at)
	}
	w.oldest = max(w.oldest, limit)
	w.mu.Unlock()
	var removed []kind.RowNumber
	for n := range w.rows.all() {
		if more = len(removed) >= maxRemoval; more {
			break
		}
		if w.rows.lifetime(n).end.Load() <= limit {
			removed = w.unlinkEnded(removed, w.rows.row(n).key, limit)
		}
	}
	if len(removed) > 0 {
		slices.Sort(removed)
		w.shadow.Remove(removed)
		w.rows.dropEmptyPages()
		w.changes += int64(len(removed))
		w.set.metrics.removed.Add(float64(len(removed)))
		w.charge(w.memory())
	}
	return more
}

// unlinkEnded frees the numbers of a row that end at or before limit, and appends them to removed.
func (w *worker) unlinkEnded(removed []kind.RowNumber, key string, limit uint64) []kind.RowNumber {
	var kept *row
	n := w.rows.first(key)
	for n != noRow && w.rows.lifetime(n).end.Load() > limit {
		kept = w.rows.row(n)
		n = kept.older
	}
	if kept == nil {
		delete(w.rows.newest, key)
	} else {
		kept.older = noRow
	}
	for n != noRow {
		older := w.rows.row(n).older
		w.rows.free(n)
		removed, n = append(removed, n), older
	}
	return removed
}

// endOrphans ends the rows of the vshards that the process no longer has.
func (w *worker) endOrphans() {
	w.mu.Lock()
	if w.feeds == nil || slices.ContainsFunc(w.feeds, func(f *Feed) bool { return w.sources[f] == nil }) {
		w.changedAt = time.Now()
	}
	w.feeds = slices.Grow(w.feeds[:0], 1)
	for f := range w.sources {
		w.feeds = append(w.feeds, f)
	}
	from := max(1, w.afterDetachedViews())
	w.mu.Unlock()
	if w.changedAt.IsZero() || time.Since(w.changedAt) < keepOrphans {
		return
	}
	w.changedAt = time.Time{}
	var fed [catalog.VShards]bool
	for _, f := range w.feeds {
		for v := f.first; v <= f.last; v++ {
			fed[v] = true
		}
	}
	for n := range w.rows.all() {
		if l := w.rows.lifetime(n); !fed[l.vshard] && l.end.Load() == forever {
			w.endRow(w.rows.row(n).key, from)
		}
	}
}
