package metagroup

import (
	"encoding/json"
	"maps"
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// State is the complete state of the metadata group at one revision. It is immutable.
type State struct {
	// Revision counts the applied entries that had records. The catalog's version counts only those
	// that are visible to other services.
	Revision uint64
	Catalog  *catalog.Snapshot
	// Kept holds the large record sets that are not sent to catalog followers: the audit log and the
	// quarantine.
	Kept     *catalog.Snapshot
	Jobs     map[uint64]*Job
	Counters Counters
	Cluster  *Cluster // nil before bootstrap
	Bound    uint64   // every issued timestamp is below it
}

// ErrConflict is the result of applying an entry that was computed from a different state.
var ErrConflict = dberr.New(dberr.SchemaChanged, "the catalog was changed concurrently")

func emptyState() *State {
	return &State{
		Catalog:  catalog.Edit(nil).Snapshot(0),
		Kept:     new(catalog.Snapshot),
		Jobs:     map[uint64]*Job{},
		Counters: Counters{NextID: catalog.FirstID, NextJob: 1},
	}
}

// withEntry returns the state after e, or ErrConflict if e was computed from a different state.
func (s *State) withEntry(e *Entry) (*State, error) {
	n := *s
	n.Bound = max(s.Bound, e.Bound)
	if len(e.Records) == 0 {
		return &n, nil
	}
	if e.Expect != s.Revision {
		return nil, ErrConflict
	}
	return n.After(e.Records), nil
}

// After returns the state that results from applying records.
func (s *State) After(records []Record) *State {
	n := *s
	n.Revision++
	n.Jobs = maps.Clone(s.Jobs)
	b, kept := catalog.Edit(s.Catalog), catalog.Edit(s.Kept)
	seen := false // whether any record is visible to other services
	for _, r := range records {
		if k, ok := own[r.Kind]; ok {
			k.put(&n, kept, r)
			continue
		}
		seen = true
		b.Put(r)
	}
	n.Kept = kept.Snapshot(0)
	if seen {
		n.Catalog = b.Snapshot(s.Catalog.Version + 1)
	}
	return &n
}

// JobList returns the jobs, sorted by ID.
func (s *State) JobList() []*Job {
	return slices.SortedFunc(maps.Values(s.Jobs), func(a, b *Job) int {
		if a.ID < b.ID {
			return -1
		}
		return 1
	})
}

// JobOf returns the job that works on a collection, nil if there is none.
func (s *State) JobOf(id catalog.ID) *Job {
	for _, j := range s.Jobs {
		if j.Collection == id || j.Target == id {
			return j
		}
	}
	return nil
}

// totals holds a state's counters and its position in the log.
type totals struct {
	Index    uint64 `json:"index"` // of the last applied entry
	Term     uint64 `json:"term"`
	Revision uint64 `json:"revision"`
	Version  uint64 `json:"version"` // the catalog's version
	Schema   uint64 `json:"schema"`
	Bound    uint64 `json:"bound"`
	// Count is the number of records. It detects a page that has lost its last records, which would
	// otherwise look valid.
	Count int `json:"count"`
	// Sum is the sum of the checksums of a file's records. It detects a record that was replaced by
	// another valid one. It is 0 if unknown.
	Sum uint64 `json:"sum,omitempty"`
}

func (s *State) totals(index, term uint64) totals {
	return totals{index, term, s.Revision, s.Catalog.Version, s.Catalog.Schema, s.Bound, s.Catalog.Len() + s.Kept.Len() + len(s.ownRecords()), 0}
}

// restoreState builds a state from its totals and records.
func restoreState(t totals, records []Record) (*State, error) {
	if err := decodeOwnRecords(records); err != nil {
		return nil, err
	}
	if len(records) != t.Count {
		return nil, dberr.New(dberr.DataCorrupted, "the catalog has %d records, and should have %d", len(records), t.Count)
	}
	s := emptyState()
	s.Revision, s.Bound = t.Revision, t.Bound
	var shared []Record
	kept := catalog.Edit(nil)
	for _, r := range records {
		if k, ok := own[r.Kind]; ok {
			k.put(s, kept, r)
		} else {
			shared = append(shared, r)
		}
	}
	s.Kept = kept.Snapshot(0)
	var err error
	s.Catalog, err = catalog.Restore(t.Version, t.Schema, shared)
	return s, err
}

// image is a Raft snapshot: the complete state as it is sent to another replica.
type image struct {
	Format int `json:"format"`
	totals
	Records []Record `json:"records"`
}

// Append appends everything in the state as JSON; equal states yield equal
// bytes.
func (s *State) Append(dst []byte) ([]byte, error) { return s.appendImage(dst, 0, 0) }

func (s *State) appendImage(dst []byte, index, term uint64) ([]byte, error) {
	b, err := json.Marshal(&image{entryFormat, s.totals(index, term), diffStates(nil, s)})
	if err != nil {
		return dst, dberr.Wrap(err, dberr.Internal, "encode catalog state")
	}
	return append(dst, b...), nil
}
