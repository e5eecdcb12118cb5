package catalog

import (
	"reflect"
	"slices"
	"sync"
)

// draftVisibility holds what a snapshot from SeenBy knows about drafts.
type draftVisibility struct {
	viewer string
	others []DraftID
	held   map[ID]held
}

// held describes a collection that another transaction's draft has locked.
type held struct {
	by       DraftID
	readable bool
}

// newVisibilityCache returns an empty cache for the results of SeenBy, keyed by DraftID. It returns nil if the
// snapshot has no drafts.
func newVisibilityCache(s *Snapshot) *sync.Map {
	if t := s.tables[Drafts.name]; t == nil || t.len == 0 {
		return nil
	}
	return new(sync.Map)
}

// Committed returns the catalog without the changes of uncommitted DDL.
func (s *Snapshot) Committed() *Snapshot { return s.SeenBy(DraftID{}) }

// SeenBy returns the catalog as a transaction sees it: with its own changes, and without the
// uncommitted changes of others. The result has the same Version, and no drafts or holds.
func (s *Snapshot) SeenBy(id DraftID) *Snapshot {
	if s.sights == nil {
		return s
	}
	if Drafts.Get(s, id.Key()) == nil {
		id = DraftID{}
	}
	seen, ok := s.sights.Load(id)
	if !ok {
		seen, _ = s.sights.LoadOrStore(id, s.seenBy(id))
	}
	return seen.(*Snapshot)
}

func (s *Snapshot) seenBy(id DraftID) *Snapshot {
	b, in := Edit(s), draftVisibility{held: map[ID]held{}}
	for _, d := range Drafts.unsortedValues(s) {
		if b.setRecord(Drafts.Drop(d.ID.Key())); d.ID == id {
			in.viewer = id.Key()
		} else {
			in.others = append(in.others, d.ID)
		}
	}
	for _, h := range RecordLocks.unsortedValues(s) {
		if b.setRecord(RecordLocks.Drop(h.Key())); h.Draft == id {
			continue
		}
		r := *h.At(0)
		if was, ok := r.Value.(*Collection); ok {
			now := s.Collection(was.ID)
			if in.held[was.ID] = (held{h.Draft, readsAs(now, was)}); in.held[was.ID].readable {
				same := *was
				same.Version, r.Value = now.Version, &same // Shards reject older versions.
			}
		}
		b.setRecord(r)
	}
	seen := b.Snapshot(s.Version)
	seen.Schema, seen.sight = s.Schema, in
	return seen
}

// readsAs reports whether shards that use descriptor now can correctly serve reads that were
// planned with descriptor was.
func readsAs(now, was *Collection) bool {
	return now != nil && now.Life == InUse && now.Versioned() && now.Name == was.Name && now.Schema == was.Schema &&
		reflect.DeepEqual(now.Columns, was.Columns) && now.securedAs(was) &&
		!slices.ContainsFunc(was.Indexes, func(x Index) bool { return now.Index(x.ID) == nil || now.Index(x.ID).State != x.State })
}

// Viewer returns the key of the draft whose changes the snapshot includes, or "". It distinguishes
// snapshots with the same Version.
func (s *Snapshot) Viewer() string { return s.sight.viewer }

// Unseen returns the drafts whose changes the snapshot lacks. The caller must not modify the slice.
func (s *Snapshot) Unseen() []DraftID { return s.sight.others }

// Held returns an error if a reader of the collection, or a writer if writes is set, must wait for
// another transaction's uncommitted DDL. The error is the result of that draft's ErrHeld.
func (s *Snapshot) Held(id ID, writes bool) error {
	if h, ok := s.sight.held[id]; ok && (writes || !h.readable) {
		return h.by.ErrHeld()
	}
	return nil
}
