package authorize

import (
	"cmp"

	"nodedb.internal/services/schema/catalog"
)

// OwnsStream returns an error unless the client has the privileges of a change stream's owner.
func (j *Authorizer) OwnsStream(s *catalog.Stream) error {
	return j.MustOwn(s.Owner, string(catalog.StreamObject), s.Name)
}

// putStream authorizes the creation or a change of a stream. Capture slows down the writes to a table and
// keeps its old rows, so only the table's owner may add the table or change what is selected from it.
func (j *Authorizer) putStream(s *catalog.Stream) (err error) {
	old := j.snap.Stream(s.ID)
	switch {
	case s.Version == 0:
		old, err = &catalog.Stream{}, j.giveTo(s.Owner, s.Schema)
	case old == nil:
		return errGone
	case s.Owner != old.Owner:
		err = cmp.Or(j.OwnsStream(old), j.giveTo(s.Owner, s.Schema))
	case s.Schema != old.Schema || s.Name != old.Name:
		err = cmp.Or(j.OwnsStream(old), j.MayCreateIn(s.Schema))
	default:
		err = j.OwnsStream(old)
	}
	for i := 0; i < len(s.Tables) && err == nil; i++ {
		t := &s.Tables[i]
		if was := old.Table(t.Table); was != nil && t.SelectsAs(was) {
			continue
		}
		c := j.snap.TableByObject(t.Table)
		if c == nil {
			return errGone
		}
		err = j.Owns(c)
	}
	return err
}

func (j *Authorizer) dropStream(s *catalog.Stream) error {
	if s == nil {
		return errGone
	}
	return j.MayDrop(s.Owner, s.Schema, string(catalog.StreamObject), s.Name)
}
