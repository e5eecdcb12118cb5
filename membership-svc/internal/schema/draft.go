package schema

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"time"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

const (
	// maxMarks is the maximum number of savepoints between the DDL statements of one transaction.
	maxMarks = 1024
	// maxHeld limits the total Bytes of a draft's record locks, so that a single entry can end the
	// draft. That entry needs about endBytes more per lock, and a quarter of that per index.
	maxHeld  = metagroup.MaxEntry * 7 / 8
	endBytes = 512
)

// Begin returns the records and jobs with which change c begins in state s. now is the creation
// time of the jobs.
//
// Besides the errors that PostgreSQL would report, it returns SchemaChanged if c is based on an
// outdated descriptor, the ErrHeld of a draft (another transaction's uncommitted DDL) that c
// depends on, catalog.ErrNeedsTransaction, or a *BusyError.
func Begin(s *metagroup.State, c *catalog.Change, now time.Time) (*Started, error) {
	in := c.Drafted
	if in == nil || in.Change == nil {
		in = &catalog.Drafted{Change: c}
	}
	own := in.Draft.ID
	if in.Begun && catalog.Drafts.Get(s.Catalog, own.Key()) == nil {
		return nil, catalog.ErrDraftAborted
	}
	for _, d := range catalog.Drafts.All(s.Catalog) {
		if d.ID != own && dependsOnDraft(s, in.Change, d, now) {
			return nil, d.ID.ErrHeld()
		}
	}
	started, err := beginChange(s, in.Change, now)
	if err == nil && own == (catalog.DraftID{}) && started.needsTransaction {
		return nil, catalog.ErrNeedsTransaction
	}
	if err != nil || own == (catalog.DraftID{}) || len(started.Records) == 0 {
		return started, err
	}
	return started, started.addToDraft(s, in)
}

// dependsOnDraft reports whether a change touches a record that a draft has locked, or would have a
// different result if the draft were rolled back. Because of this check, no validation rule needs
// to know about drafts.
func dependsOnDraft(s *metagroup.State, c *catalog.Change, d *catalog.Draft, now time.Time) bool {
	outcome := func(over *catalog.Snapshot) (records []metagroup.Record, failure string) {
		state := *s
		state.Catalog = over
		started, err := beginChange(&state, c, now)
		if err != nil {
			return nil, err.Error()
		}
		return started.PlannedRecords(&state), ""
	}
	records, failure := outcome(s.Catalog)
	for i := range records {
		if h := catalog.RecordLocks.Get(s.Catalog, records[i].Place()); h != nil && h.Draft == d.ID || usesHeld(s.Catalog, records[i], d.ID) {
			return true
		}
	}
	return slices.ContainsFunc(append([]int{0}, d.Savepoints...), func(mark int) bool {
		r, f := outcome(s.Catalog.RolledBackTo(d.ID, mark))
		return f != failure || !reflect.DeepEqual(r, records)
	})
}

// PlannedRecords returns the records that a change will have put in the catalog when it is complete,
// including those of intermediate steps.
func (st *Started) PlannedRecords(s *metagroup.State) []metagroup.Record {
	after := s.After(st.Records)
	all := changesOf(s, after)
	for _, id := range st.Jobs {
		all = append(all, pendingRecords(after, after.Jobs[id])...)
	}
	return all
}

// pendingRecords returns the records that a job has yet to put in the catalog before its change is complete.
func pendingRecords(s *metagroup.State, j *metagroup.Job) (all []metagroup.Record) {
	steps, _ := Steps(j) // A job with invalid steps writes nothing.
	steps = untilComplete(steps)
	for i := j.Step; i < len(steps); i++ {
		after := s.After(steps[i].Records(s, 0))
		all, s = append(all, changesOf(s, after)...), after
	}
	return all
}

// untilComplete omits the cleanup steps that follow the Complete step.
func untilComplete(steps []Step) []Step {
	return steps[:slices.IndexFunc(steps, func(s Step) bool { return s.Complete })+1]
}

func changesOf(from, to *metagroup.State) []metagroup.Record {
	return slices.DeleteFunc(catalog.Changes(from.Catalog, to.Catalog), func(r metagroup.Record) bool { return r.Kind == catalog.Previous.Name() })
}

// addToDraft adds the change to a transaction's uncommitted DDL, and locks every record that the change
// and its jobs will touch.
func (st *Started) addToDraft(s *metagroup.State, in *catalog.Drafted) error {
	if in.Number < 1 || len(in.Draft.Savepoints) > maxMarks {
		return dberr.New(dberr.ProgramLimitExceeded, "the transaction has more than %d savepoints between schema changes", maxMarks)
	}
	holds := map[string]*catalog.RecordLock{}
	for _, r := range st.PlannedRecords(s) {
		if holds[r.Place()] == nil {
			holds[r.Place()] = lockRecord(s.Catalog, in, &r)
		}
		trackLockedValue(holds[r.Place()], r)
	}
	for _, j := range s.JobList() {
		touched := append(pendingRecords(s, j), catalog.Collections.Drop(j.Collection.Key()), catalog.Collections.Drop(j.Target.Key()))
		if slices.ContainsFunc(touched, func(r metagroup.Record) bool { return holds[r.Place()] != nil }) {
			return &BusyError{Job: j.ID}
		}
	}
	for _, r := range st.Records {
		if j, ok := r.Value.(*metagroup.Job); ok {
			j.Draft, j.Statements = in.Draft.ID, in.Statements
		}
	}
	st.Records = append(st.Records, catalog.Drafts.Put(&in.Draft))
	for _, place := range slices.Sorted(maps.Keys(holds)) {
		st.Records = append(st.Records, catalog.RecordLocks.Put(holds[place]))
	}
	size := 0
	for _, h := range s.After(st.Records).Catalog.RecordLocksOf(in.Draft.ID) {
		size += h.Bytes + endBytes + endBytes/4*len(h.Indexes)
	}
	if size > maxHeld {
		return dberr.New(dberr.ProgramLimitExceeded, "the transaction changes more than %d kB of the catalog", maxHeld>>10).
			WithHint("Change the schema in several transactions.")
	}
	return nil
}

// lockRecord returns the lock on a record that is about to change. The lock keeps the earlier values that
// a rollback to each savepoint needs.
func lockRecord(s *catalog.Snapshot, in *catalog.Drafted, r *catalog.Record) *catalog.RecordLock {
	h := &catalog.RecordLock{Draft: in.Draft.ID, Indexes: map[catalog.ID]catalog.ID{}}
	all := []catalog.Before{{Change: in.Number, Record: s.Now(r)}}
	if old := catalog.RecordLocks.Get(s, r.Place()); old != nil {
		all, h.Bytes = slices.Concat(old.Before, all), old.Bytes
		maps.Copy(h.Indexes, old.Indexes)
	}
	for i, b := range all {
		if i == 0 || slices.ContainsFunc(in.Draft.Savepoints, func(m int) bool { return all[i-1].Change <= m && m < b.Change }) {
			h.Before = append(h.Before, b)
		}
	}
	trackLockedValue(h, s.Now(r))
	return h
}

// trackLockedValue updates a lock's size and its set of indexes for one value that the record takes.
func trackLockedValue(h *catalog.RecordLock, r catalog.Record) {
	b, _ := json.Marshal(r) // A failure is reported when the entry is encoded.
	h.Bytes = max(h.Bytes, len(b))
	if c, ok := r.Value.(*catalog.Collection); ok {
		for i := range c.Indexes {
			h.Indexes[c.Indexes[i].ID] = c.Indexes[i].Keys
		}
	}
}
