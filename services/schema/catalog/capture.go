package catalog

import (
	"slices"

	"nodedb.internal/services/base/dberr"
)

// A record that needs the changes of a table says so where it declares its references:
//
//	w.reportCapture(table)    // writers must log the changes of this table
//	w.reportStart(&x.Start)   // optional: store the commit timestamp here while it is 0
//
// The metadata leader does the rest. It accepts such a record only in a transaction, sets
// Collection.Log and raises the table's minimum schema version before the statement returns, and fills
// in the start timestamps when the transaction commits. Every write at a later timestamp is then in the
// log. The leader clears Collection.Log when the last record that needs it is dropped.

// ErrNeedsTransaction is the metadata leader's response to a change that affects a change log but is
// not part of a transaction. The gateway sends the change again in one.
var ErrNeedsTransaction = dberr.New(dberr.NoActiveTransaction, "a schema change that affects change capture must run in a transaction")

// NeedsTransaction reports whether err is ErrNeedsTransaction, even if it came from another process.
func NeedsTransaction(err error) bool {
	e, ok := dberr.As(err)
	return ok && e.Code == ErrNeedsTransaction.Code && e.Message == ErrNeedsTransaction.Message
}

// reportCapture reports that the record needs the changes of a table, which is named by the ID of its
// collection or of its Object. It does not make the record depend on the table.
func (w walker) reportCapture(table ID) {
	if w.visitCapture != nil {
		w.visitCapture(table)
	}
}

// reportStart reports a field that is 0 until it gets the commit timestamp of the transaction that
// has stored it. Remap resets the field, because a restored record starts again.
func (w walker) reportStart(start *uint64) {
	if w.visitStart != nil {
		w.visitStart(start)
	}
}

func (r Record) walk(w walker) {
	if k := kinds[r.Kind]; k != nil {
		w.visit = func(Dependency, *ID) {}
		k.walkReferences(r.Value, w)
	}
}

// CapturedTables returns the Object IDs of the tables whose changes a record of the snapshot needs,
// in ascending order. A collection that is being built or removed needs none.
func (s *Snapshot) CapturedTables(r Record) (tables []ID) {
	if h, _ := r.header(); h.hidden {
		return nil
	}
	r.walk(walker{visitCapture: func(id ID) {
		if c := s.Collection(id); c != nil {
			id = c.Object().ID
		}
		tables = append(tables, id)
	}})
	slices.Sort(tables)
	return slices.Compact(tables)
}

// AllCapturedTables returns the Object IDs of the tables whose changes any record needs. A change
// stream can also name a table that has been dropped.
func (s *Snapshot) AllCapturedTables() map[ID]bool {
	all := map[ID]bool{}
	for r := range s.records(kind.hasReferences) {
		for _, id := range s.CapturedTables(r) {
			all[id] = true
		}
	}
	return all
}

// AwaitsStart reports whether the record has a start timestamp that is not set yet.
func (r Record) AwaitsStart() (awaits bool) {
	r.walk(walker{visitStart: func(start *uint64) { awaits = awaits || *start == 0 }})
	return awaits
}

// Started returns a copy of the record in which every start timestamp that was not set is commit.
func (r Record) Started(commit uint64) (_ Record, err error) {
	if r.Value, err = kinds[r.Kind].clone(r.Value); err != nil {
		return Record{}, err
	}
	r.walk(walker{visitStart: func(start *uint64) {
		if *start == 0 {
			*start = commit
		}
	}})
	return r, nil
}

// CheckCapture returns an error unless the changes of the collection's rows can be captured.
func (c *Collection) CheckCapture() error {
	switch {
	case !c.HasRows():
		return dberr.New(dberr.WrongObjectType, "cannot capture the changes of \"%s\"", c.Name).
			WithDetail("This operation is not supported for %ss.", c.Kind())
	case !c.Engine.Has(Versions) || !c.Engine.Has(Updates):
		return dberr.New(dberr.FeatureNotSupported, "cannot capture the changes of %s collection \"%s\"", c.Engine.Noun(), c.Name).
			WithDetail("Only the changes of tables, document collections and materialized views can be captured.")
	case IsTemp(c.Schema):
		return dberr.New(dberr.FeatureNotSupported, "cannot capture the changes of temporary table \"%s\"", c.Name)
	}
	return nil
}

// TableByObject returns the collection that is the table with the given Object ID now, or nil if the
// table has been dropped. The collection may be Rewriting.
func (s *Snapshot) TableByObject(id ID) *Collection {
	isTable := func(c *Collection) bool { return c != nil && c.Object().ID == id && !c.header().hidden }
	if c := s.Collection(id); isTable(c) {
		return c
	}
	if l := s.ChangeLogOf(id); l != nil {
		if c := s.Collection(l.Last().Collection); isTable(c) {
			return c
		}
	}
	for _, c := range Collections.unsortedValues(s) {
		if isTable(c) {
			return c
		}
	}
	return nil
}
