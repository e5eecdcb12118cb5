package schema

import (
	"slices"
	"time"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/schema/catalog"
)

// ForceRollback returns the records that end a job and give its table the definition that it had before.
// It is the fallback for a rollback whose own steps fail, so it does not depend on them. The
// job must not have removed any data yet. New jobs raise the minimum schema version and remove the rows
// and index entries that the job has written.
func ForceRollback(s *metagroup.State, j *metagroup.Job, now time.Time) []metagroup.Record {
	b := &changeBuilder{s: s, counters: s.Counters, created: now.UnixMicro()}
	b.putRecord(metagroup.EndJob(j.ID))
	current := s.Catalog.Collection(j.Collection)
	if current == nil || j.Before == nil || j.Draft != (catalog.DraftID{}) { // A transaction's abort restores its tables.
		return b.Records
	}
	drop := func(c *catalog.Collection) {
		dropped := nextVersion(c, func(n *catalog.Collection) { n.Life = catalog.Dropping })
		b.putRecord(catalog.Collections.Put(dropped))
		b.startCleanupJob(dropped, nil)
	}
	created := j.Change.CreateCollection != nil
	if created {
		drop(current)
	} else {
		b.restoreDescriptor(current, j)
	}
	for _, c := range s.Catalog.AllCollections() {
		switch owner := c.OwnedBy; {
		case c.ID == j.Target:
			drop(c)
		case owner == nil:
		case owner.Collection == j.Target, owner.Collection == j.Collection && (created || slices.Contains(identitySequences(j), c.ID)):
			drop(c)
		}
	}
	return withACLs(s, append(b.Records, metagroup.IDs.Put(&b.counters)))
}

// restoreDescriptor replaces the current descriptor of a job's table by the one from before the job.
func (b *changeBuilder) restoreDescriptor(current *catalog.Collection, j *metagroup.Job) {
	restored := nextVersion(current, func(n *catalog.Collection) { adoptDescriptor(n, j.Before) })
	b.putRecord(catalog.Collections.Put(restored))
	left := &catalog.Collection{ID: current.ID}
	if x := j.Change.CreateIndex; x != nil {
		left.Indexes = []catalog.Index{{ID: x.Index.ID, Keys: x.Index.Keys}}
	}
	b.startSweep(left)
}
