package schema

import (
	"cmp"
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
)

// These limits apply to the number of change streams, to the tables of one stream, and to the total size
// of its row filters in bytes.
const (
	maxStreams      = 1000
	maxStreamTables = 256
	maxStreamFilter = maxViewQuery
)

// putStream creates a change stream if it has no Version, and otherwise replaces the given version.
func (b *changeBuilder) putStream(s *catalog.Stream) error {
	old := b.s.Catalog.Stream(s.ID)
	switch {
	case s.Version == 0 && len(catalog.Streams.All(b.s.Catalog)) >= maxStreams:
		return dberr.New(dberr.ConfigurationLimitExceeded, "a cluster can have at most %d change streams", maxStreams)
	case s.Version == 0:
		old, s.ID = &catalog.Stream{}, b.allocateID()
	case old == nil || old.Version != s.Version:
		return errSchemaChanged("change stream %q was changed concurrently", s.Name)
	}
	s.Version, s.Start, s.Tables = s.Version+1, old.Start, slices.Clone(s.Tables)
	if s.Name != old.Name || s.Schema != old.Schema {
		if err := cmp.Or(checkName("change stream", s.Name), b.inSchema(s.Schema), b.s.Catalog.CheckStreamName(s.Schema, s.Name)); err != nil {
			return err
		}
	}
	if err := s.CheckOptions(); err != nil {
		return err
	}
	if len(s.Tables) > maxStreamTables {
		return dberr.New(dberr.ProgramLimitExceeded, "a change stream can have at most %d tables", maxStreamTables)
	}
	size := 0
	for i := range s.Tables {
		t := &s.Tables[i]
		if err := b.defineStreamTable(s, t, old.Table(t.Table)); err != nil {
			return err
		}
		if t.Where != nil {
			size += len(t.Where.SQL) + len(t.Where.Bound)
		}
	}
	if size > maxStreamFilter {
		return dberr.New(dberr.ProgramLimitExceeded, "the row filters of change stream %q exceed %d kB", s.Name, maxStreamFilter>>10)
	}
	return nil
}

// defineStreamTable validates a table of stream s. old is the stream's earlier entry for the table, or nil.
func (b *changeBuilder) defineStreamTable(s *catalog.Stream, t, old *catalog.StreamTable) error {
	if t.Start = 0; old != nil {
		if t.Start = old.Start; t.SelectsAs(old) {
			return nil
		}
	}
	c := b.s.Catalog.TableByObject(t.Table)
	if c == nil {
		return errSchemaChanged("a table of change stream %q no longer exists", s.Name)
	}
	if _, err := b.idleCollection(c.ID); err != nil {
		return err
	}
	if s.Table(t.Table) != t {
		return dberr.New(dberr.DuplicateObject, "table %q is already in change stream %q", c.Name, s.Name)
	}
	if t.Where != nil {
		x, _, err := expr.Decode(t.Where.Bound)
		if err != nil || x == nil {
			return dberr.New(dberr.InvalidParameterValue, "the row filter of table %q cannot be read", c.Name)
		}
		retyped := false
		expr.Columns(x, func(ref *expr.Column) {
			col := c.Column(uint32(ref.Index))
			retyped = retyped || col == nil || col.Type.Bare() != ref.Type().Bare()
		})
		if retyped {
			return errSchemaChanged("a column of %s was changed concurrently", describeCollection(c))
		}
	}
	return c.CheckCapture()
}

func (b *changeBuilder) dropStream(key string) error {
	if catalog.Streams.Get(b.s.Catalog, key) == nil {
		return errSchemaChanged("the change stream no longer exists")
	}
	return nil
}

// checkStreamFilters refuses a change of a table that drops or converts a column that the row filter of a
// change stream uses. was and now are nil if the table does not exist before or after the change.
func checkStreamFilters(after *catalog.Snapshot, was, now *catalog.Collection) error {
	if was == nil || now == nil || was == now {
		return nil
	}
	const hint = "Change the row filter with ALTER CHANGE STREAM, or drop the stream."
	for _, s := range after.StreamsOf(now.Object().ID) {
		for _, id := range s.Table(now.Object().ID).WhereColumns {
			old, col := was.Column(id), now.Column(id)
			if old == nil || col != nil && col.Type.Bare() == old.Type.Bare() {
				continue
			}
			what := "column " + expr.QuoteIdent(old.Name) + " of " + describeCollection(was)
			err := dberr.New(dberr.FeatureNotSupported, "cannot alter type of a column used by a change stream")
			if col == nil {
				err = dberr.New(dberr.DependentObjectsStillExist, "cannot drop %s because other objects depend on it", what)
			}
			return err.WithDetail("change stream %s depends on %s", expr.QuoteIdent(s.Name), what).WithHint(hint)
		}
	}
	return nil
}
