package shadow

import (
	"context"
	"sync"
	"sync/atomic"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index/kind"
)

// indexID identifies a shadow. A table rewrite keeps the IDs of the indexes, so it needs both parts.
type indexID struct{ coll, index catalog.ID }

// index holds the state of one shadow that feeds, searches and the worker share.
type index struct {
	set   *Set
	id    indexID
	kind  kind.Shadowed
	table atomic.Pointer[catalog.Collection] // the newest descriptor, which has the index
	bytes atomic.Int64                       // the memory that it has charged to the set
	wake  chan struct{}                      // tells the worker that there is work
	drop  context.CancelCauseFunc            // stops the worker

	mu      sync.Mutex // guards the fields below, and those of each source
	shadow  kind.Shadow
	rows    *rowTable // nil with shadow while there is no shadow
	sources map[*Feed]*source
	notes   []note // the row versions that the worker has yet to handle, oldest note first
	noted   uint64 // how many notes there have been
	// forecast estimates the memory that the rows of the notes will need.
	forecast forecast
	// settled is the value that noted had when the worker last had nothing left to do, plus one.
	settled uint64
	// oldest is the earliest timestamp for which no row has been removed.
	oldest uint64
	views  map[*View]struct{}
	// failure says why the last attempt to build or maintain the shadow has failed. It stays set
	// until a later attempt has caught up.
	failure error
	changed chan struct{} // closed at the next progress; nil if nobody waits
}

// source is the state of one feed for one shadow.
type source struct {
	feed *Feed
	// A pass compares the shadow with all rows of the shard. It is needed whenever notes are missing.
	// wanted counts those events, and done is the value that wanted had when the last finished pass began.
	wanted, done uint64
	since        uint64 // the shadow is right for reads from this timestamp on
	detached     bool
}

// note says that a version of a row has been stored.
type note struct {
	source *source
	key    string
	ts     uint64
	size   int // of the stored value
}

// maxNotes limits the notes of a shadow. Further notes are replaced by a pass.
const maxNotes = 1 << 18

func newIndex(s *Set, id indexID, k kind.Shadowed) *index {
	return &index{set: s, id: id, kind: k, wake: make(chan struct{}, 1), sources: map[*Feed]*source{}, views: map[*View]struct{}{}}
}

func (x *index) desc() *catalog.Index { return x.table.Load().Index(x.id.index) }

// isPublic reports whether statements can search the index.
func (x *index) isPublic() bool {
	c := x.table.Load()
	return c.Life != catalog.Building && c.Index(x.id.index).State == catalog.Public
}

// note records changes that f has written to the store.
func (x *index) note(f *Feed, changes []written) {
	x.mu.Lock()
	defer x.mu.Unlock()
	src := x.sources[f]
	if src == nil {
		return
	}
	for i := range changes {
		w := &changes[i]
		if w.ts == 0 || len(x.notes) == maxNotes || x.rows == nil {
			src.wanted++
			for _, missed := range changes[i:] {
				x.forecast.missed += x.forecast.growthFor(int64(missed.size))
			}
			break
		}
		x.notes = append(x.notes, note{src, w.key, w.ts, w.size})
		x.noted++
		x.forecast.queued += int64(w.size)
	}
	x.chargeForecast()
	x.wakeWorker()
}

func (x *index) attach(f *Feed) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.sources[f] = &source{feed: f, wanted: 1}
	x.wakeWorker()
}

func (x *index) detach(f *Feed) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if src := x.sources[f]; src != nil {
		src.detached = true
		delete(x.sources, f)
		x.wakeWorker()
		x.announceProgress()
	}
}

func (x *index) wakeWorker() {
	select {
	case x.wake <- struct{}{}:
	default:
	}
}

// announceProgress wakes the goroutines in awaitProgress. Caller holds x.mu.
func (x *index) announceProgress() {
	if x.changed != nil {
		close(x.changed)
		x.changed = nil
	}
}

// awaitProgress waits until the worker has made progress or ctx ends. Caller holds x.mu, which is
// released meanwhile.
func (x *index) awaitProgress(ctx context.Context) error {
	if x.changed == nil {
		x.changed = make(chan struct{})
	}
	changed := x.changed
	x.mu.Unlock()
	defer x.mu.Lock()
	select {
	case <-changed:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// isCaughtUp reports whether no source needs a pass. Caller holds x.mu.
func (x *index) isCaughtUp() bool {
	for _, src := range x.sources {
		if src.done < src.wanted {
			return false
		}
	}
	return x.rows != nil
}

// replace makes searches use another shadow, or none. Running searches keep the old one, which no
// longer changes.
func (x *index) replace(shadow kind.Shadow, rows *rowTable, failure error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.shadow, x.rows, x.notes, x.settled, x.oldest = shadow, rows, nil, 0, 0
	x.forecast = forecast{charged: x.forecast.charged}
	x.chargeForecast()
	if failure != nil {
		x.failure = failure
	}
	for _, src := range x.sources {
		src.wanted++
		src.done = 0
	}
	x.announceProgress()
}

// afterDetachedViews returns a timestamp above those of all running searches that read a detached
// feed. The rows that they see must not change. Caller holds x.mu.
func (x *index) afterDetachedViews() (ts uint64) {
	for v := range x.views {
		for _, src := range v.sources {
			if src.detached {
				ts = max(ts, v.at+1)
			}
		}
	}
	return ts
}
