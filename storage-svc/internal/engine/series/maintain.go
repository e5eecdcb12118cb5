package series

import (
	"errors"
	"sync/atomic"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/engine/series/store"
)

const (
	// maintenanceInterval is the time between two rounds that no write has asked for.
	maintenanceInterval = time.Second
	// maxSteps and maxSealSteps limit the steps of each kind per collection and round, so that
	// collections take turns. Merging gets more steps, because it rewrites each row several times.
	maxSteps     = 64
	maxSealSteps = 16
	// maxBacklog is the size of a collection's unsealed batches in a shard at which ingestion is refused.
	maxBacklog = 256 << 20
)

// backlog is how writes report their work to the maintenance task.
type backlog struct {
	// changed is set if the collection was written to since the last round.
	changed atomic.Bool
	// bytes estimates the size of all unsealed batches. Each round corrects it.
	bytes atomic.Int64
	// newBytes and newBatches count the batches since the last round.
	newBytes, newBatches atomic.Int64
}

// add counts new batches, and reports whether they are enough to start a round early.
func (b *backlog) add(batches []engine.Write) bool {
	var size, count int64
	for i := range batches {
		if batches[i].Stamped { // The others are change records.
			size, count = size+int64(len(batches[i].Value)), count+1
		}
	}
	b.changed.Store(true)
	b.bytes.Add(size)
	return b.newBytes.Add(size) >= sealBytes/2 || b.newBatches.Add(count) >= sealBatches/2
}

func (l *leader) requestMaintenance() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// maintain runs rounds of maintenance until the epoch ends, and then frees the leader's memory.
func (l *leader) maintain() {
	defer l.forgetUnless(func(catalog.ID) bool { return false })
	ticker := time.NewTicker(maintenanceInterval)
	defer ticker.Stop()
	for {
		select {
		case <-l.ctx.Done():
			return
		case <-ticker.C:
		case <-l.wake:
		}
		listed := map[catalog.ID]bool{}
		for _, desc := range l.Host.Collections() {
			listed[desc.ID] = true
			if err := panics.Catch(func() error { return l.maintainCollection(desc) }); err != nil {
				l.reportFailure(desc, err)
			}
		}
		l.forgetDropped(listed)
	}
}

// forgetDropped discards the state of collections that were missing from the catalog in two successive
// rounds. One round is not enough, because a request may have used a newer catalog than the round.
func (l *leader) forgetDropped(listed map[catalog.ID]bool) {
	l.forgetUnless(func(id catalog.ID) bool {
		s := &l.collections[id].schedule
		keep := listed[id] || !s.unlisted
		s.unlisted = !listed[id]
		return keep
	})
}

// reportFailure logs an error of maintenance, unless it is a normal result of concurrent events.
func (l *leader) reportFailure(desc *catalog.Collection, err error) {
	if l.ctx.Err() != nil || errors.Is(err, engine.ErrStopped) || dberr.CodeOf(err).Safety() == dberr.Safe {
		return
	}
	l.failures.Inc()
	panics.Log(l.Logger, "time-series maintenance", err, "shard", l.Shard, "collection", desc.ID)
	l.Logger.Warn("cannot seal or merge time-series rows", "shard", l.Shard, "collection", desc.Name, "error", err)
}

// maintainCollection does the work that is due for one collection.
func (l *leader) maintainCollection(desc *catalog.Collection) error {
	c, err := l.collectionFor(desc)
	if err != nil {
		return err
	}
	if err := c.releaseMemory(); err != nil {
		return err
	}
	now, s := time.UnixMilli(l.Host.Now()), &c.schedule
	if now.Before(s.retryAt) || l.Host.Space() != nil || !c.backlog.changed.Swap(false) && now.Before(s.nextRound) {
		return nil
	}
	s.retryAt, s.nextRound = now.Add(retryDelay), now.Add(pollInterval) // The delay stays if the round fails.
	err = c.runRound(now)
	if err == nil || dberr.CodeOf(err).Safety() == dberr.Safe {
		s.retryAt = time.Time{}
	}
	return err
}

// releaseMemory shrinks the index of an idle collection when other collections need the memory.
func (c *collection) releaseMemory() error {
	if !c.mu.TryLock() {
		return nil
	}
	defer c.mu.Unlock()
	return c.shrinkIndex()
}

// runRound applies delete markers, seals the slices that are due, and merges their runs.
func (c *collection) runRound(now time.Time) error {
	ctx, s := c.leader.ctx, &c.schedule
	c.backlog.newBytes.Store(0)
	c.backlog.newBatches.Store(0)
	if _, err := c.repeatStep(func(src store.Source) (*store.Change, error) { return src.ApplyMarker(ctx) }); err != nil {
		return err
	}
	unsealed, err := c.findUnsealed(now)
	if err != nil {
		return err
	}
	due := s.dueForSealing(unsealed, now)
	for _, slice := range due[:min(len(due), maxSealSteps)] {
		if _, err := c.runMaintenanceStep(func(src store.Source) (*store.Change, error) { return src.Seal(ctx, slice) }); err != nil {
			return err
		}
		s.noteRun(slice, now)
	}
	if len(due) > 0 {
		c.requestRound()
	}
	for slice, m := range s.unmerged {
		_, end := c.layout.SliceRange(slice)
		all := s.isCold(slice, end, now)
		if !all && !m.newRun {
			continue
		}
		finished, err := c.repeatStep(func(src store.Source) (*store.Change, error) { return src.Merge(ctx, slice, all) })
		if err != nil || !finished {
			return err
		}
		if m.newRun = false; all {
			delete(s.unmerged, slice)
		}
	}
	return nil
}

// findUnsealed returns the unsealed batches by slice. The first call also lists the slices that an
// earlier leader may have left unmerged.
func (c *collection) findUnsealed(now time.Time) (unsealed []store.Backlog, err error) {
	view, err := c.leader.appliedView(c.leader.ctx)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, view.Close()) }()
	if c.schedule.unmerged == nil {
		sealed, err := c.source(view).SealedSlices()
		if err != nil {
			return nil, err
		}
		c.schedule.unmerged = map[uint32]*unmergedSlice{}
		for _, slice := range sealed {
			c.schedule.noteRun(slice, now)
		}
	}
	if unsealed, err = c.source(view).Unsealed(c.leader.ctx); err == nil {
		c.backlog.bytes.Store(totalBytes(unsealed))
	}
	return unsealed, err
}

// requestRound makes another round for the collection follow at once.
func (c *collection) requestRound() {
	c.backlog.changed.Store(true)
	c.leader.requestMaintenance()
}

// repeatStep runs a step until it has nothing to do. After maxSteps it leaves the rest to the next round.
func (c *collection) repeatStep(compute func(store.Source) (*store.Change, error)) (finished bool, err error) {
	for range maxSteps {
		if wrote, err := c.runMaintenanceStep(compute); err != nil || !wrote {
			return err == nil, err
		}
	}
	c.requestRound()
	return false, nil
}

// runMaintenanceStep computes one change from the applied state and proposes it. Writes go on meanwhile, but they
// only add keys with higher stamps, which the change does not touch. Only an expiry or a purge
// can remove its inputs, and then the change is discarded, because it would bring rows back.
func (c *collection) runMaintenanceStep(compute func(store.Source) (*store.Change, error)) (wrote bool, err error) {
	l, expiries := c.leader, c.expiries.Load()
	view, err := l.appliedView(l.ctx)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, view.Close()) }()
	select {
	case l.workers <- struct{}{}:
		defer func() { <-l.workers }()
	case <-l.ctx.Done():
		return false, engine.ErrStopped
	}
	change, err := compute(c.source(view))
	if err != nil || change == nil {
		return false, err
	}
	writes := make([]engine.Write, 0, len(change.Delete)+len(change.Set))
	for _, prefix := range change.Delete {
		writes = append(writes, engine.Write{Prefix: prefix})
	}
	for _, entry := range change.Set {
		writes = append(writes, engine.Write{Prefix: entry.Prefix, Value: entry.Value})
	}
	p := c.newProposal(writes)
	p.Check = func() error {
		if c.expiries.Load() != expiries {
			return errStale
		}
		return c.checkCurrent()
	}
	if err := l.Host.Propose(p); err != nil {
		return false, err
	}
	l.steps.Inc()
	return true, nil
}
