package schema

import (
	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// Step is one step of a job. It is done when its floors are in every shard's log
// and then its work is finished; then the next one is published.
type Step struct {
	Name string
	// Publish returns the records that the step begins with; never nil, but it may
	// yield none.
	Publish func(s *metagroup.State) []metagroup.Record
	// PublishAt is Publish for a step that has to know the time: a timestamp above
	// everything that the steps before it have written.
	PublishAt func(s *metagroup.State, ts uint64) []metagroup.Record
	// Floor names collections whose present version becomes a floor.
	Floor []catalog.ID
	Work  []Work
	// Complete: once the step is done, so is the change for who asked for it.
	Complete bool
	// Final: once the step is published there is no way back.
	Final bool
}

// Records returns what the step begins with. ts matters where PublishAt is set.
func (st *Step) Records(s *metagroup.State, ts uint64) []metagroup.Record {
	if st.PublishAt != nil {
		return withACLs(s, st.PublishAt(s, ts))
	}
	return withACLs(s, st.Publish(s))
}

// Work is what has to be done in every shard before a step is done. The set is
// closed. All of it may be done again from the beginning.
type Work interface{ work() }

// Backfill adds the entries of an index for rows written before it.
type Backfill struct{ Collection, Index catalog.ID }

// CheckRows fails if a row has NULL in one of NotNull, or if one of Checks is
// false for it.
type CheckRows struct {
	Collection catalog.ID
	NotNull    []uint32
	Checks     []catalog.ID
	Types      []*catalog.SetType // those whose Fits is among Checks
}

// RemoveRows removes all rows of a collection.
type RemoveRows struct{ Collection catalog.ID }

// RemoveEntries removes all entries of an index, and the claims under Keys.
type RemoveEntries struct{ Collection, Index, Keys catalog.ID }

// ClaimKeys claims the keys that rows have in a unique index; Index 0: in all of them. It
// fails if two rows have the same.
type ClaimKeys struct{ Collection, Index catalog.ID }

// CheckReferences fails if a row has no parent by a foreign key.
type CheckReferences struct{ Collection, Key catalog.ID }

// CopyRows makes Target hold the rows of Source, whatever it held. Each attempt
// begins with a version of Target of its own.
type CopyRows struct {
	Source, Target catalog.ID
	Added          []catalog.Column // those that Source lacks, with what its rows get in them
	Retyped        []*catalog.SetType
}

// RestartSequences lets the sequences that a collection owns begin anew. Gateway uses nothing of
// what it has drawn of them.
type RestartSequences struct {
	Collection catalog.ID
	Gateway    string
}

// Anew returns the records that an attempt begins with.
func (w *CopyRows) Anew(s *metagroup.State) []metagroup.Record {
	return publish(w.Target, func(*catalog.Collection) {})(s)
}

func (*Backfill) work()         {}
func (*CheckRows) work()        {}
func (*RemoveRows) work()       {}
func (*RemoveEntries) work()    {}
func (*ClaimKeys) work()        {}
func (*CheckReferences) work()  {}
func (*CopyRows) work()         {}
func (*RestartSequences) work() {}

// Steps returns the steps of a job: its way back, if it is undone.
func Steps(j *metagroup.Job) ([]Step, error) {
	steps, err := allSteps(j)
	if j.Draft != (catalog.DraftID{}) { // nothing is removed before its end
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
		return bornSteps(j), nil
	case c.AlterCollection != nil && foreign(c.AlterCollection) != nil && j.Undo:
		return undoForeign(j), nil
	case c.AlterCollection != nil && foreign(c.AlterCollection) != nil:
		return foreignSteps(j), nil
	case c.CreateIndex != nil && j.Undo:
		return undoCreateIndex(j), nil
	case c.CreateIndex != nil:
		return createIndexSteps(j), nil
	case c.DropIndexes != nil && !j.Undo:
		return dropIndexSteps(j), nil
	case c.DropCollections != nil && !j.Undo:
		return dropSteps(j), nil
	case c.EmptyCollections != nil && !j.Undo:
		return emptySteps(j), nil
	case c.AlterCollection != nil && rewrites(c.AlterCollection) && j.Undo:
		return undoRewrite(j), nil
	case c.AlterCollection != nil && rewrites(c.AlterCollection):
		return rewriteSteps(j), nil
	case c.AlterCollection != nil && j.Undo:
		return undoAlter(j), nil
	case c.AlterCollection != nil:
		return alterSteps(j), nil
	}
	return nil, dberr.New(dberr.DataCorrupted, "schema change %d of the catalog is of no known kind", j.ID)
}

// publish returns a Publish that makes the next version of a collection, and
// nothing if the collection is gone.
func publish(id catalog.ID, edit func(n *catalog.Collection)) func(*metagroup.State) []metagroup.Record {
	return func(s *metagroup.State) []metagroup.Record {
		c := s.Catalog.Collection(id)
		if c == nil {
			return nil
		}
		return []metagroup.Record{catalog.Collections.Put(next(c, edit))}
	}
}

// nothing is the Publish of a step that is work alone.
func nothing(*metagroup.State) []metagroup.Record { return nil }

// forget drops a descriptor.
func forget(id catalog.ID) func(*metagroup.State) []metagroup.Record {
	return func(s *metagroup.State) []metagroup.Record {
		if s.Catalog.Collection(id) == nil {
			return nil
		}
		return []metagroup.Record{catalog.Collections.Drop(id.Key())}
	}
}
