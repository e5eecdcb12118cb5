package schema

import (
	"maps"
	"slices"
	"time"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/schema/catalog"
)

// A draft is rolled back or committed in a single step. Only its own transaction has written with
// the intermediate versions, and those writes are rolled back or committed with it.

// Revert returns the records that roll a draft back to a savepoint. The draft keeps its locks.
func Revert(s *metagroup.State, x *catalog.Revert) (records []metagroup.Record, err error) {
	for _, h := range s.Catalog.RecordLocksOf(x.Draft) {
		if r := h.At(x.Savepoint); r != nil {
			records = append(records, restoredRecord(s.Catalog, r))
		}
	}
	return records, checkNoJobs(s, x.Draft)
}

// End returns the records that end a draft and start removing the rows and index entries that are
// no longer needed. commit is the transaction's commit timestamp, or 0 if it aborted.
func End(s *metagroup.State, id catalog.DraftID, commit uint64, now time.Time) ([]metagroup.Record, error) {
	b := &changeBuilder{s: s, counters: s.Counters, created: now.UnixMicro()}
	for _, h := range s.Catalog.RecordLocksOf(id) {
		r := restoredRecord(s.Catalog, h.At(0))
		if commit != 0 {
			r = committedRecord(s.Catalog, h.At(0), commit)
		}
		starts := commit != 0 && r.AwaitsStart()
		if starts {
			var err error
			if r, err = r.Started(commit); err != nil {
				return nil, err
			}
		}
		c, isCollection := r.Value.(*catalog.Collection)
		if isCollection || starts || commit == 0 { // Other records have their committed value already, and may be large.
			b.putRecord(r)
		}
		if b.putRecord(catalog.RecordLocks.Drop(h.Key())); isCollection {
			b.startCleanupJob(c, h.Indexes)
		}
	}
	return append(b.Records, catalog.Drafts.Drop(id.Key()), metagroup.IDs.Put(&b.counters)), checkNoJobs(s, id)
}

// checkNoJobs returns a *BusyError if a job that belongs to the draft is still running.
func checkNoJobs(s *metagroup.State, id catalog.DraftID) error {
	for _, j := range s.Jobs {
		if j.Draft == id {
			return &BusyError{Job: j.ID}
		}
	}
	return nil
}

// restoredRecord returns the record that restores an earlier value. A collection gets a new version,
// because versions only increase. A collection that did not exist before is marked for dropping,
// because it may have rows by now.
func restoredRecord(s *catalog.Snapshot, before *catalog.Record) metagroup.Record {
	was, _ := before.Value.(*catalog.Collection)
	now, _ := s.Now(before).Value.(*catalog.Collection)
	switch {
	case now == nil:
		return *before
	case was == nil:
		return catalog.Collections.Put(nextVersion(now, func(n *catalog.Collection) { n.Life = catalog.Dropping }))
	}
	return catalog.Collections.Put(nextVersion(was, func(n *catalog.Collection) { n.Version = now.Version + 1 }))
}

// committedRecord returns a record as other transactions will see it. Table copies and new indexes
// contain the transaction's rows at timestamps before its commit, so they must not be read at an
// earlier timestamp. Each collection gets a new version, because other sessions have planned with
// the old descriptor under the current version number.
func committedRecord(s *catalog.Snapshot, before *catalog.Record, commit uint64) metagroup.Record {
	was, _ := before.Value.(*catalog.Collection)
	now, _ := s.Now(before).Value.(*catalog.Collection)
	if now == nil {
		return s.Now(before)
	}
	return catalog.Collections.Put(nextVersion(now, func(n *catalog.Collection) {
		if was == nil && n.Since != 0 {
			n.Since = commit
		}
		for i := range n.Indexes {
			if x := &n.Indexes[i]; x.Since != 0 && (was == nil || was.Index(x.ID) == nil) {
				x.Since = commit
			}
		}
	}))
}

// startCleanupJob starts a job that removes the data that a draft has left behind in a collection. had holds
// every index that the collection had during the draft. The job's Before contains only the indexes
// to remove and the Life.
func (b *changeBuilder) startCleanupJob(c *catalog.Collection, had map[catalog.ID]catalog.ID) {
	left := &catalog.Collection{ID: c.ID, Life: c.Life}
	for _, id := range slices.Sorted(maps.Keys(had)) {
		if c.Index(id) == nil {
			left.Indexes = append(left.Indexes, catalog.Index{ID: id, Keys: had[id]})
		}
	}
	if len(left.Indexes) > 0 || c.Life == catalog.Dropping {
		b.startSweep(left)
	}
}

// startSweep begins a job that removes the entries of left's indexes, and the rows if left is being dropped.
func (b *changeBuilder) startSweep(left *catalog.Collection) {
	b.putRecord(metagroup.Jobs.Put(&metagroup.Job{ID: b.counters.NextJob, Collection: left.ID, Before: left, Sweeps: true, Step: 1, Created: b.created}))
	b.counters.NextJob++
}

// sweepSteps returns the steps of a cleanup job. They first raise the minimum schema version, which
// waits until the transaction's intents are resolved.
func sweepSteps(j *metagroup.Job) []Step {
	steps := []Step{{Name: "remove the entries", Publish: publishNothing, RaiseMinVersion: []catalog.ID{j.Collection}, Complete: true, Final: true}}
	for _, x := range j.Before.Indexes {
		steps[0].Work = append(steps[0].Work, &RemoveEntries{j.Collection, x.ID, x.Keys})
	}
	if j.Before.Life == catalog.Dropping {
		steps = append(steps, removeSteps(j.Collection)...)
	}
	return steps
}
