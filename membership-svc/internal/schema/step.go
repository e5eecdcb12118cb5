package schema

import (
	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// Step is one step of a job. A step publishes its records, raises the minimum schema versions in
// every shard, and then does its work. Only then is the next step published.
type Step struct {
	Name string
	// Publish returns the records that begin the step, if any. It must be set unless PublishAt is.
	Publish func(s *metagroup.State) []metagroup.Record
	// PublishAt replaces Publish in a step that needs a timestamp. ts is greater than that of every
	// write of the earlier steps.
	PublishAt func(s *metagroup.State, ts uint64) []metagroup.Record
	// RaiseMinVersion lists the collections whose current version becomes their minimum schema version.
	RaiseMinVersion []catalog.ID
	Work            []Work
	// Complete is true if the client gets its response once this step is done.
	Complete bool
	// Final is true if the job cannot be rolled back once this step is published.
	Final bool
}

// Records returns the records that begin the step. ts is used only if PublishAt is set.
func (st *Step) Records(s *metagroup.State, ts uint64) []metagroup.Record {
	if st.PublishAt != nil {
		return withACLs(s, st.PublishAt(s, ts))
	}
	return withACLs(s, st.Publish(s))
}

// Work is a task that must be done in every shard before a step is done. Only this package
// implements it. Every task can safely be repeated from the beginning.
type Work interface{ work() }

// Backfill builds index entries for the rows that were written before the index existed.
type Backfill struct{ Collection, Index catalog.ID }

// AwaitShadow waits until the shards' leaders have built the shadow of an index, if it still exists.
type AwaitShadow struct{ Collection, Index catalog.ID }

// CheckRows fails if any row has NULL in a column listed in NotNull, or violates a constraint
// listed in Checks.
type CheckRows struct {
	Collection catalog.ID
	NotNull    []uint32
	Checks     []catalog.ID
	Types      []*catalog.SetType // type changes whose Fits is in Checks
}

// RemoveRows removes all rows of a collection.
type RemoveRows struct{ Collection catalog.ID }

// RemoveEntries removes all entries of an index, and the unique-key entries stored under Keys.
type RemoveEntries struct{ Collection, Index, Keys catalog.ID }

// ClaimKeys creates the unique-key entries of existing rows for one unique index, or for all of
// them if Index is 0. It fails if two rows have the same key.
type ClaimKeys struct{ Collection, Index catalog.ID }

// CheckReferences fails if a row violates a foreign key.
type CheckReferences struct{ Collection, Key catalog.ID }

// CopyRows replaces the contents of Target with the rows of Source. Each attempt begins with a new
// version of Target.
type CopyRows struct {
	Source, Target catalog.ID
	Added          []catalog.Column // new columns, with the values that existing rows get
	Retyped        []*catalog.SetType
}

// RestartSequences resets the sequences that a collection owns. Gateway names a gateway that no
// longer uses the values it allocated from them.
type RestartSequences struct {
	Collection catalog.ID
	Gateway    string
}

// BeginAttempt returns the records that begin an attempt by publishing a new version of Target.
func (w *CopyRows) BeginAttempt(s *metagroup.State) []metagroup.Record {
	return publishEdit(w.Target, func(*catalog.Collection) {})(s)
}

func (*Backfill) work()         {}
func (*AwaitShadow) work()      {}
func (*CheckRows) work()        {}
func (*RemoveRows) work()       {}
func (*RemoveEntries) work()    {}
func (*ClaimKeys) work()        {}
func (*CheckReferences) work()  {}
func (*CopyRows) work()         {}
func (*RestartSequences) work() {}

// Steps returns the steps of a job, or its rollback steps if it is being rolled back.
func Steps(j *metagroup.Job) ([]Step, error) {
	steps, err := allSteps(j)
	if j.Draft != (catalog.DraftID{}) { // No data is removed until the transaction ends.
		steps = untilComplete(steps)
	}
	return steps, err
}

func allSteps(j *metagroup.Job) ([]Step, error) {
	c := &j.Change
	switch {
	case j.Before == nil:
	case j.Sweeps:
		return sweepSteps(j), nil
	case c.CreateCollection != nil && j.Undo:
		return dropSteps(j), nil
	case c.CreateCollection != nil:
		return createTableSteps(j), nil
	case c.AlterCollection != nil && addedForeignKey(c.AlterCollection) != nil && j.Undo:
		return undoForeign(j), nil
	case c.AlterCollection != nil && addedForeignKey(c.AlterCollection) != nil:
		return foreignSteps(j), nil
	case c.CreateIndex != nil && j.Undo:
		return undoCreateIndex(j), nil
	case c.CreateIndex != nil && c.CreateIndex.Replaces != 0:
		return reindexSteps(j), nil
	case c.CreateIndex != nil:
		return createIndexSteps(j), nil
	case c.DropIndexes != nil && !j.Undo:
		return dropIndexSteps(j), nil
	case c.DropCollections != nil && !j.Undo:
		return dropSteps(j), nil
	case c.EmptyCollections != nil && !j.Undo:
		return emptySteps(j), nil
	case c.AlterCollection != nil && needsRewrite(c.AlterCollection) && j.Undo:
		return undoRewrite(j), nil
	case c.AlterCollection != nil && needsRewrite(c.AlterCollection):
		return rewriteSteps(j), nil
	case c.AlterCollection != nil && j.Undo:
		return undoAlter(j), nil
	case c.AlterCollection != nil:
		return alterSteps(j), nil
	}
	return nil, dberr.New(dberr.DataCorrupted, "schema change %d in the catalog has an unknown kind", j.ID)
}

// publishEdit returns a Publish function that creates the next version of a collection. That function
// returns no records if the collection no longer exists.
func publishEdit(id catalog.ID, edit func(n *catalog.Collection)) func(*metagroup.State) []metagroup.Record {
	return func(s *metagroup.State) []metagroup.Record {
		c := s.Catalog.Collection(id)
		if c == nil {
			return nil
		}
		return []metagroup.Record{catalog.Collections.Put(nextVersion(c, edit))}
	}
}

// publishNothing is the Publish function of a step that only does work.
func publishNothing(*metagroup.State) []metagroup.Record { return nil }

// publishRemoval returns a Publish function that removes a descriptor.
func publishRemoval(id catalog.ID) func(*metagroup.State) []metagroup.Record {
	return func(s *metagroup.State) []metagroup.Record {
		if s.Catalog.Collection(id) == nil {
			return nil
		}
		return []metagroup.Record{catalog.Collections.Drop(id.Key())}
	}
}
