package shadow

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/base/tso"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/storage-svc/internal/mvcc"
)

const (
	// portionRows is the number of rows after which the worker turns to its other duties.
	portionRows = 512
	// idleCheck is the interval at which an idle worker looks for rows to remove and whether to save.
	idleCheck = 500 * time.Millisecond
	// passHistory is how far before a shard's newest timestamp a pass begins, so that searches which
	// have just begun can use its result.
	passHistory = uint64(10*time.Second/time.Microsecond) * tso.Step
	// A failed shadow is rebuilt after a delay between these.
	firstRetry, lastRetry = time.Second, 5 * time.Minute
)

var (
	errStopped = dberr.New(dberr.Draining, "the storage process no longer maintains the index")
	errSparse  = errors.New("most of its row numbers are unused")
)

// run maintains the shadow until ctx ends. After a failure it discards the shadow, so that searches
// scan, and later builds a new one.
func (x *index) run(ctx context.Context) {
	log := x.set.cfg.Logger.With("table", x.table.Load().Name, "index", x.desc().Name)
	overrun := false
	setOverrun := func(now bool) {
		if now && !overrun {
			x.set.memory.overrun.Add(1)
		} else if overrun && !now {
			x.set.memory.overrun.Add(-1)
		}
		overrun = now
	}
	for failures := 0; ctx.Err() == nil; {
		w := &worker{index: x, log: log, passes: map[*source]*pass{}}
		w.onCaughtUp = func() { setOverrun(false) }
		err := panics.Catch(func() error { return w.run(ctx) })
		if ctx.Err() != nil || errors.Is(err, errStopped) {
			break
		}
		x.removeFile()
		if errors.Is(err, errSparse) {
			log.Info("rebuilding a search index", "reason", err)
			continue
		}
		setOverrun(errors.Is(err, dberr.OutOfMemory) && x.isPublic())
		x.replace(nil, nil, err)
		x.charge(0)
		x.set.metrics.failures.Inc()
		panics.Log(log, "the maintenance of a search index", err)
		log.Warn("discarded a search index; searches scan the table until it is rebuilt", "error", err)
		// A rebuild that took long is not repeated at once.
		backoff.Sleep(ctx, min(lastRetry, max(backoff.Delay(min(failures, 4), firstRetry, lastRetry), 4*time.Since(w.began))))
		failures++
	}
	setOverrun(false)
	x.replace(nil, nil, errStopped)
	x.charge(0)
	if errors.Is(context.Cause(ctx), errDropped) {
		x.removeFile()
	}
}

// worker builds one shadow and keeps it up to date. It is the only goroutine that changes it.
type worker struct {
	*index
	log        *slog.Logger
	onCaughtUp func()
	began      time.Time // when the build began, or when the shadow was last up to date

	// These hide the fields of index, which need its mutex.
	shadow kind.Shadow
	rows   *rowTable

	indexer   Indexer
	indexerOf *catalog.Collection
	passes    map[*source]*pass
	passCount uint32
	changes   int64 // since the shadow was saved
	syncer
	remover
	saver
}

// pass is a comparison of the shadow with all rows of a shard.
type pass struct {
	number uint32 // the value of worker.passCount with which it began
	wanted uint64 // the value of source.wanted with which it began
	from   uint64 // it makes the shadow right from this timestamp on
	next   []byte // the store key at which it continues
	// hot holds the keys of noted rows with many versions that were compared from the timestamp from.
	hot map[string]bool
}

// hotVersions is the number of versions from which on a pass remembers that it has compared a noted row.
const hotVersions = 8

// start loads the shadow or creates an empty one, and makes searches use it once the passes are done.
func (w *worker) start() error {
	w.began, w.savedAt = time.Now(), time.Now()
	w.charge(0)
	if !w.load() {
		w.charge(0)
		var err error
		if w.shadow, err = w.kind.NewShadow(w.desc()); err != nil {
			return err
		}
		w.rows = newRowTable()
	}
	w.replace(w.shadow, w.rows, nil)
	return nil
}

func (w *worker) run(ctx context.Context) error {
	if err := w.start(); err != nil {
		return err
	}
	tick := time.NewTicker(idleCheck)
	defer tick.Stop()
	for {
		busy, err := w.step(ctx)
		if ctx.Err() != nil {
			intact := err == nil || errors.Is(err, ctx.Err()) || errors.Is(err, errStopped)
			// The next start repeats a few changes in less time than it takes to save them.
			if intact && w.changes > w.rows.count.Load()/100 && !errors.Is(context.Cause(ctx), errDropped) {
				w.save()
			}
			return nil
		}
		if err != nil {
			return err
		}
		if !busy {
			select {
			case <-w.wake:
			case <-tick.C:
			case <-ctx.Done():
			}
		}
	}
}

// step does a part of each kind of work, and reports whether more remains.
func (w *worker) step(ctx context.Context) (busy bool, err error) {
	if c := w.table.Load(); c != w.indexerOf {
		if w.indexer, err = w.set.cfg.NewIndexer(c, w.id.index); err != nil {
			return false, err
		}
		w.indexerOf = c
	}
	noted, err := w.readStore(ctx)
	if err != nil {
		return false, err
	}
	busy = w.maintain() || len(w.passes) > 0
	w.removeIfDue()
	if err := w.checkMemory(); err != nil {
		return false, err
	}
	if w.rows.isSparse() {
		return false, errSparse
	}
	w.publishProgress(noted, busy)
	if len(w.passes) == 0 && w.isSaveDue(busy) {
		w.save()
	}
	return busy, nil
}

// readStore handles all notes and continues one pass. It returns how many notes there have been.
func (w *worker) readStore(ctx context.Context) (noted uint64, err error) {
	db := w.set.db
	if !db.Use() {
		return 0, errStopped
	}
	defer db.Done()
	if err := w.beginPasses(); err != nil {
		return 0, err
	}
	if noted, err = w.handleNotes(ctx); err != nil {
		return 0, err
	}
	for src, p := range w.passes {
		before := w.memory()
		err := w.continuePass(src, p)
		w.reduceMissed(w.memory() - before)
		return noted, err
	}
	return noted, nil
}

// reduceMissed takes the memory that a pass has added off the forecast for the rows without notes.
func (w *worker) reduceMissed(growth int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.forecast.missed = max(0, w.forecast.missed-max(0, growth))
	w.chargeForecast()
}

func (w *worker) maintain() (more bool) {
	if more = w.shadow.Maintain(); more {
		w.changes++
	}
	return more
}

func (w *worker) publishProgress(noted uint64, busy bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !busy {
		w.settled = noted + 1
	}
	if w.isCaughtUp() {
		w.forecast.missed = 0
		w.chargeForecast()
		if w.began = time.Now(); w.failure != nil {
			w.failure = nil
			w.onCaughtUp()
			w.log.Info("rebuilt a search index", "rows", w.rows.count.Load())
		}
	}
	w.announceProgress()
}

// checkMemory charges the shadow's memory. It fails if the shadow has grown beyond the limit and
// has too few dead rows to get below it.
func (w *worker) checkMemory() error {
	m := &w.set.memory
	if w.charge(w.memory()) <= 0 || m.used.Load() <= w.memoryLimit() {
		return nil
	}
	for w.removeEnded(forever-1) && m.used.Load() > w.memoryLimit() {
	}
	if m.used.Load() <= w.memoryLimit() {
		return nil
	}
	return errNoMemory(w.desc().Name).WithDetail("The index has grown to %d kB with %d rows. All indexes together may use %d kB, of which a tenth is kept in reserve.",
		w.bytes.Load()>>10, w.rows.count.Load(), m.limit>>10)
}

func (w *worker) memory() int64 { return w.shadow.Memory() + w.rows.memory() }

// beginPasses begins a pass for each source that needs one, and abandons those of detached sources.
func (w *worker) beginPasses() error {
	var due []*source
	w.mu.Lock()
	for src := range w.passes {
		if src.detached {
			delete(w.passes, src)
		}
	}
	for _, src := range w.sources {
		if src.done < src.wanted && w.passes[src] == nil {
			due = append(due, src)
		}
	}
	w.mu.Unlock()
	for _, src := range due {
		src.feed.awaitWrite() // A write that began before the collection was watched leaves no note.
		applied, err := w.set.db.Applied(src.feed.shard)
		if err != nil {
			return err
		}
		w.passCount++
		p := &pass{number: w.passCount, hot: map[string]bool{}, next: mvcc.AppendBare(nil, mvcc.AppendRow(nil, src.feed.shard, w.id.coll, nil))}
		w.mu.Lock()
		p.wanted, p.from = src.wanted, max(applied.MaxTS-min(applied.MaxTS, passHistory), src.since, w.oldest, w.afterDetachedViews())
		src.since, w.settled = p.from, 0
		w.mu.Unlock()
		w.passes[src] = p
	}
	return nil
}

// continuePass compares the next rows of a pass, and finishes it after the last.
func (w *worker) continuePass(src *source, p *pass) (err error) {
	_, end := mvcc.IndexSpan(src.feed.shard, w.id.coll, 0, nil, nil)
	it, err := w.set.db.NewIter(&pebble.IterOptions{UpperBound: mvcc.AppendBare(nil, end)})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for range portionRows {
		if !it.SeekGE(p.next) {
			if it.Error() == nil {
				w.finishPass(src, p)
			}
			return it.Error()
		}
		prefix, _, ok := mvcc.Parse(it.Key())
		if !ok {
			return dberr.New(dberr.DataCorrupted, "stored key %x has no version", it.Key())
		}
		w.prefix = append(w.prefix[:0], prefix...)
		p.next = mvcc.AppendBare(p.next[:0], append(w.prefix, 0))
		if err := w.syncRow(it, true, string(mvcc.UserKey(w.prefix)), p.from); err != nil {
			return err
		}
	}
	return nil
}

// finishPass ends the rows of the shard that the pass has not met, because the store no longer has them.
func (w *worker) finishPass(src *source, p *pass) {
	for n := range w.rows.all() {
		if r, l := w.rows.row(n), w.rows.lifetime(n); r.pass < p.number && src.feed.has(l.vshard) && l.end.Load() > p.from {
			w.endRow(r.key, p.from)
		}
	}
	delete(w.passes, src)
	w.mu.Lock()
	defer w.mu.Unlock()
	src.done = p.wanted
	w.wakeWorker() // The source may need another pass.
}

// handleNotes brings the noted rows up to date, and returns how many notes there have been. A note
// stays in the queue until its row is done, so that searches examine the row themselves until then.
func (w *worker) handleNotes(ctx context.Context) (noted uint64, err error) {
	w.mu.Lock()
	notes, noted := w.notes, w.noted
	attached := make(map[*source]bool, min(len(notes), len(w.sources)))
	for i := 0; i < len(notes); i++ {
		if i == 0 || notes[i].source != notes[i-1].source {
			attached[notes[i].source] = !notes[i].source.detached
		}
	}
	w.mu.Unlock()
	if len(notes) == 0 {
		return noted, nil
	}
	earliest := make(map[string]uint64, len(notes)) // A row with many notes is compared once.
	for _, n := range notes {
		if ts, ok := earliest[n.key]; attached[n.source] && (!ok || n.ts < ts) {
			earliest[n.key] = n.ts
		}
	}
	it, err := w.set.db.NewIter(nil)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for len(notes) > 0 {
		portion, before := notes[:min(len(notes), portionRows)], w.memory()
		for _, n := range portion {
			if from, ok := earliest[n.key]; ok && attached[n.source] {
				delete(earliest, n.key)
				if err := w.syncNotedRow(it, n, from); err != nil {
					return 0, err
				}
			}
		}
		growth := w.memory() - before
		if err := w.checkMemory(); err != nil {
			return 0, err
		}
		w.dropNotes(portion, growth)
		if notes = notes[len(portion):]; len(notes) > 0 {
			w.maintain()
			if err := ctx.Err(); err != nil {
				return 0, err
			}
		}
	}
	return noted, nil
}

// syncNotedRow compares a row from the timestamp of its earliest note on.
//
// A running pass takes the row for done afterwards, so the comparison must cover the period of the pass.
// Once is enough. To repeat it for a row that is updated all the time would make each step slower than
// the one before, and the pass would never finish.
func (w *worker) syncNotedRow(it *pebble.Iterator, n note, from uint64) error {
	p := w.passes[n.source]
	coversPass := p != nil && !p.hot[n.key]
	if coversPass {
		from = min(from, p.from)
	}
	w.prefix = append(mvcc.AppendHeader(w.prefix[:0], n.source.feed.shard, w.id.coll, 0), n.key...)
	w.seek = mvcc.AppendVersion(w.seek[:0], w.prefix, mvcc.Newest)
	err := w.syncRow(it, it.SeekPrefixGE(w.seek), n.key, from)
	if coversPass && len(w.stamps) >= hotVersions {
		p.hot[n.key] = true
	}
	return err
}

// dropNotes removes the oldest notes, whose rows have made the shadow grow by so many bytes.
func (w *worker) dropNotes(handled []note, growth int64) {
	var bytes int64
	for _, n := range handled {
		bytes += int64(n.size)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.forecast.recordHandled(bytes, growth)
	w.chargeForecast()
	if w.notes = w.notes[len(handled):]; len(w.notes) == 0 {
		w.notes = nil
	}
	w.announceProgress()
}
