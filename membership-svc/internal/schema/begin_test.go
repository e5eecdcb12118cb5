package schema

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// finish applies a change and all steps of its jobs.
func finish(t *testing.T, s *metagroup.State, c *catalog.Change) *metagroup.State {
	t.Helper()
	started, err := Begin(s, c, time.Unix(1, 0))
	if err != nil {
		t.Fatal(err)
	}
	s = s.After(started.Records)
	for _, id := range started.Jobs {
		steps, err := Steps(s.Jobs[id])
		if err != nil {
			t.Fatal(err)
		}
		for _, step := range steps[1:] {
			s = s.After(step.Records(s, 1))
		}
		s = s.After([]metagroup.Record{metagroup.EndJob(id)})
	}
	return s
}

func int4(id uint32, name string) catalog.Column {
	return catalog.Column{ID: id, Name: name, Type: value.Of(value.Int4)}
}

func tableOf(name string) catalog.Collection {
	return catalog.Collection{
		Schema: "public", Name: name, Engine: catalog.Document,
		Columns: []catalog.Column{int4(1, "a"), int4(2, "b"), {ID: 3, Name: "c", Type: value.Of(value.Varchar).WithMod(14)}},
	}
}

func create(c catalog.Collection) *catalog.Change {
	return &catalog.Change{CreateCollection: &catalog.CreateCollection{Collection: c}}
}

func alter(c *catalog.Collection, actions ...catalog.Action) *catalog.Change {
	return &catalog.Change{AlterCollection: &catalog.AlterCollection{ID: c.ID, Version: c.Version, Actions: actions}}
}

func overB(b uint32) catalog.Expr {
	return catalog.Expr{Bound: expr.Append(nil, &expr.IsNull{X: &expr.Column{Index: int(b), Typ: value.Of(value.Int4)}})}
}

// fixture returns a state with two tables. Table t has the primary key (a), and the index t_b_idx
// and the check t_check on column b. Table h has no primary key.
func fixture(t *testing.T) (*metagroup.State, *catalog.Collection, *catalog.Collection) {
	t.Helper()
	s := &metagroup.State{Catalog: catalog.Edit(nil).Snapshot(1), Jobs: map[uint64]*metagroup.Job{}, Counters: metagroup.Counters{NextID: catalog.FirstID, NextJob: 1}}
	c := tableOf("t")
	c.PrimaryKey = []uint32{1}
	c.Indexes = []catalog.Index{{Parts: []catalog.IndexPart{{Column: 2, Type: value.Of(value.Int4)}}}}
	c.Checks = []catalog.Check{{Expr: overB(2)}}
	s = finish(t, s, create(c))
	s = finish(t, s, create(tableOf("h")))
	return s, s.Catalog.Lookup("public", "t"), s.Catalog.Lookup("public", "h")
}

func TestCreatedCollectionsAreComplete(t *testing.T) {
	s, c, h := fixture(t)
	if c.ID != 16384 || c.Version != 1 || c.PrimaryKeyName != "t_pkey" || c.NextColumn != 4 || c.HiddenKey {
		t.Errorf("got %+v", c)
	}
	if !c.Column(1).NotNull || c.Column(2).NotNull || c.Column(2).State != catalog.Public {
		t.Errorf("got columns %+v", c.Columns)
	}
	if c.Indexes[0].Name != "t_b_idx" || c.Indexes[0].State != catalog.Public || c.Checks[0].Name != "t_check" {
		t.Errorf("got %+v, %+v", c.Indexes, c.Checks)
	}
	ids := []catalog.ID{c.ID, c.PrimaryKeyID, c.Indexes[0].ID, c.Checks[0].ID, h.ID}
	slices.Sort(ids)
	if len(slices.Compact(ids)) != 5 || s.Counters.NextID != ids[4]+1 {
		t.Errorf("got IDs %v, next %d", ids, s.Counters.NextID)
	}
	if !h.HiddenKey || !slices.Equal(h.PrimaryKey, []uint32{catalog.RowID}) || h.PrimaryKeyID != 0 {
		t.Errorf("got %+v", h)
	}
}

// A backup taken during a unique index build can contain a closed table. Restoring it must open the
// table.
func TestCreatedCollectionsAreOpen(t *testing.T) {
	s, _, _ := fixture(t)
	c := tableOf("restored")
	c.Closed = true
	if s = finish(t, s, create(c)); s.Catalog.Lookup("public", "restored").Closed {
		t.Error("the restored table is still closed to writes")
	}
}

func TestChangesThatAreRefused(t *testing.T) {
	s, c, h := fixture(t)
	with := func(f func(*catalog.Collection)) *catalog.Change {
		n := tableOf("n")
		f(&n)
		return create(n)
	}
	index := func(x catalog.Index, version uint32) *catalog.Change {
		return &catalog.Change{CreateIndex: &catalog.CreateIndex{Collection: c.ID, Version: version, Index: x}}
	}
	part := func(col uint32) []catalog.IndexPart {
		return []catalog.IndexPart{{Column: col, Type: value.Of(value.Int4)}}
	}
	add := func(col catalog.Column) catalog.Action { return catalog.Action{AddColumn: &col} }
	for _, x := range []struct {
		name    string
		change  *catalog.Change
		code    dberr.Code
		message string // PostgreSQL's message, if it has one
	}{
		{"nothing", &catalog.Change{}, dberr.InvalidParameterValue, ""},
		{"two things", &catalog.Change{PutSetting: &catalog.PutSetting{Name: "a"}, Comment: &catalog.Comment{}}, dberr.InvalidParameterValue, ""},
		{"a table twice", create(tableOf("t")), dberr.DuplicateTable, `relation "t" already exists`},
		{"a table named as an index", create(tableOf("t_b_idx")), dberr.DuplicateTable, `relation "t_b_idx" already exists`},
		{"a table named as a key", create(tableOf("t_pkey")), dberr.DuplicateTable, `relation "t_pkey" already exists`},
		{"no name", create(tableOf("")), dberr.InvalidName, ""},
		{"a long name", create(tableOf(strings.Repeat("x", 64))), dberr.NameTooLong, ""},
		{"another schema", with(func(n *catalog.Collection) { n.Schema = "s" }), dberr.InvalidSchemaName, `schema "s" does not exist`},
		{"no engine", with(func(n *catalog.Collection) { n.Engine = "x" }), dberr.InvalidParameterValue, ""},
		{"a column twice", with(func(n *catalog.Collection) { n.Columns[1].Name = "a" }), dberr.DuplicateColumn, `column "a" specified more than once`},
		{"a column ID twice", with(func(n *catalog.Collection) { n.Columns[1].ID = 1 }), dberr.InvalidTableDefinition, ""},
		{"too many columns", with(func(n *catalog.Collection) {
			n.Columns = nil
			for i := range 1601 {
				n.Columns = append(n.Columns, int4(0, fmt.Sprint("c", i)))
			}
		}), dberr.TooManyColumns, "tables can have at most 1600 columns"},
		{"a pseudo-type", with(func(n *catalog.Collection) { n.Columns[1].Type = value.Of(value.Trigger) }), dberr.InvalidTableDefinition, `column "b" has pseudo-type trigger`},
		{"an unknown type", with(func(n *catalog.Collection) { n.Columns[1].Type.Kind = 250 }), dberr.InvalidTableDefinition, ""},
		{"a value of another type", alter(c, add(catalog.Column{Name: "z", Type: value.Of(value.Int4), Missing: []byte{0xff}})), dberr.InvalidParameterValue, ""},
		{"a key over nothing", with(func(n *catalog.Collection) { n.PrimaryKey = []uint32{9} }), dberr.UndefinedColumn, ""},
		{"a key column twice", with(func(n *catalog.Collection) { n.PrimaryKey = []uint32{1, 1} }), dberr.DuplicateColumn, `column "a" appears twice in primary key constraint`},
		{"a partition outside of the key", with(func(n *catalog.Collection) { n.PrimaryKey, n.PartitionBy = []uint32{1}, []uint32{2} }), dberr.InvalidTableDefinition, ""},
		{"a partition without key", with(func(n *catalog.Collection) { n.PartitionBy = []uint32{2} }), dberr.InvalidTableDefinition, ""},
		{"a check twice", with(func(n *catalog.Collection) { n.Checks = []catalog.Check{{Name: "k"}, {Name: "k"}} }), dberr.DuplicateObject, `constraint "k" for relation "n" already exists`},
		{"an index over key-value", with(func(n *catalog.Collection) {
			n.Engine, n.Indexes = catalog.KeyValue, []catalog.Index{{Parts: part(1)}}
		}), dberr.FeatureNotSupported, ""},

		{"an index twice", index(catalog.Index{Name: "t_b_idx", Parts: part(1)}, 1), dberr.DuplicateTable, `relation "t_b_idx" already exists`},
		{"an index over nothing", index(catalog.Index{Name: "i"}, 1), dberr.InvalidObjectDefinition, ""},
		{"an index over no column", index(catalog.Index{Name: "i", Parts: part(9)}, 1), dberr.UndefinedColumn, ""},
		{"an index over an old version", index(catalog.Index{Name: "i", Parts: part(1)}, 7), dberr.SchemaChanged, ""},
		{"an index over many columns", index(catalog.Index{Name: "i", Parts: slices.Repeat(part(1), 33)}, 1), dberr.TooManyColumns, "cannot use more than 32 columns in an index"},
		{"drop of the key's index", &catalog.Change{DropIndexes: &catalog.DropIndexes{Indexes: []catalog.ID{c.PrimaryKeyID}}},
			dberr.DependentObjectsStillExist, "cannot drop index t_pkey because constraint t_pkey on table t requires it"},
		{"drop of no index", &catalog.Change{DropIndexes: &catalog.DropIndexes{Indexes: []catalog.ID{1}}}, dberr.SchemaChanged, ""},
		{"drop of no table", &catalog.Change{DropCollections: &catalog.DropCollections{IDs: []catalog.ID{1}}}, dberr.SchemaChanged, ""},

		{"alter of an old version", alter(&catalog.Collection{ID: c.ID, Version: 7}, catalog.Action{RenameTo: "x"}), dberr.SchemaChanged, ""},
		{"an action of two things", alter(c, catalog.Action{RenameTo: "x", DropColumn: 2}), dberr.InvalidParameterValue, ""},
		{"add of a column that is there", alter(c, add(int4(0, "b"))), dberr.DuplicateColumn, `column "b" of relation "t" already exists`},
		{"add of a column twice", alter(c, add(int4(0, "z")), add(int4(0, "z"))), dberr.DuplicateColumn, `column "z" of relation "t" already exists`},
		{"add of a column that nothing generates", alter(c, add(catalog.Column{Name: "z", Type: value.Of(value.Int4), Generated: &catalog.Expr{}})), dberr.InvalidParameterValue, ""},
		{"drop and add of one name as NOT NULL", alter(c, catalog.Action{DropColumn: 2}, add(catalog.Column{Name: "b", Type: value.Of(value.Int4), NotNull: true})), dberr.FeatureNotSupported, ""},
		{"drop and add of one name, and SET NOT NULL", alter(c, catalog.Action{DropColumn: 2}, add(int4(0, "b")), catalog.Action{SetNotNull: 3}), dberr.FeatureNotSupported, ""},
		{"drop of no column", alter(c, catalog.Action{DropColumn: 9}), dberr.UndefinedColumn, ""},
		{"drop of a key column", alter(c, catalog.Action{DropColumn: 1}), dberr.FeatureNotSupported, ""},
		{"drop of a column twice", alter(c, catalog.Action{DropColumn: 2}, catalog.Action{DropColumn: 2}), dberr.UndefinedColumn, ""},
		{"key columns stay not null", alter(c, catalog.Action{DropNotNull: 1}), dberr.InvalidTableDefinition, `column "a" is in a primary key`},
		{"another type", alter(c, catalog.Action{SetType: &catalog.SetType{Column: 2, Type: value.Of(value.Int8)}}), dberr.FeatureNotSupported, ""},
		{"a narrower type", alter(c, catalog.Action{SetType: &catalog.SetType{Column: 3, Type: value.Of(value.Varchar).WithMod(9)}}), dberr.FeatureNotSupported, ""},
		{"a check that is there", alter(c, catalog.Action{AddCheck: &catalog.Check{Name: "t_check"}}), dberr.DuplicateObject, `constraint "t_check" for relation "t" already exists`},
		{"drop of no check", alter(c, catalog.Action{DropCheck: "x"}), dberr.UndefinedObject, `constraint "x" of relation "t" does not exist`},
		{"rename to what is there", alter(c, catalog.Action{RenameTo: "h"}), dberr.DuplicateTable, `relation "h" already exists`},
		{"rename of a column to what is there", alter(c, catalog.Action{RenameColumn: &catalog.Rename{ID: 1, To: "b"}}), dberr.DuplicateColumn, `column "b" of relation "t" already exists`},
		{"rename of no index", alter(c, catalog.Action{RenameIndex: &catalog.Rename{ID: 9, To: "x"}}), dberr.SchemaChanged, ""},
		{"rename of no check", alter(c, catalog.Action{RenameConstraint: &catalog.Rename{ID: 9, To: "x"}}), dberr.SchemaChanged, ""},
		{"rename of a check to what is there", alter(c, catalog.Action{RenameConstraint: &catalog.Rename{ID: uint32(c.Checks[0].ID), To: "t_pkey"}}), dberr.DuplicateObject, `constraint "t_pkey" for relation "t" already exists`},
		{"a second key", alter(c, catalog.Action{AddPrimaryKey: &catalog.AddPrimaryKey{Columns: []uint32{2}}}), dberr.InvalidTableDefinition, `multiple primary keys for table "t" are not allowed`},
		{"a key over no column", alter(h, catalog.Action{AddPrimaryKey: &catalog.AddPrimaryKey{Columns: []uint32{9}}}), dberr.UndefinedColumn, ""},
		{"a key over nothing", alter(h, catalog.Action{AddPrimaryKey: &catalog.AddPrimaryKey{}}), dberr.InvalidTableDefinition, ""},
		{"a key named as a table", alter(h, catalog.Action{AddPrimaryKey: &catalog.AddPrimaryKey{Columns: []uint32{1}, Name: "t"}}), dberr.DuplicateTable, `relation "t" already exists`},
		{"a key and a name", alter(h, catalog.Action{AddPrimaryKey: &catalog.AddPrimaryKey{Columns: []uint32{1}}}, catalog.Action{RenameTo: "other"}), dberr.FeatureNotSupported, ""},

		{"a user without name", &catalog.Change{PutUser: &catalog.PutUser{}}, dberr.InvalidName, ""},
		{"a statement of nobody", asRoot(catalog.PrivilegeChange{DropRoles: []string{"u"}}), dberr.InsufficientPrivilege, ""},
		{"a setting out of range", &catalog.Change{PutSetting: &catalog.PutSetting{Name: GCWindow, Value: "1s"}}, dberr.InvalidParameterValue, `invalid value for parameter "gc_window": "1s"`},
		{"a setting that is no duration", &catalog.Change{PutSetting: &catalog.PutSetting{Name: GCWindow, Value: "x"}}, dberr.InvalidParameterValue, ""},
		{"a comment on no column", &catalog.Change{Comment: &catalog.Comment{Collection: c.ID, Column: 9}}, dberr.SchemaChanged, ""},
		{"a comment on no constraint", &catalog.Change{Comment: &catalog.Comment{Collection: c.ID, Constraint: 9}}, dberr.SchemaChanged, ""},
	} {
		t.Run(x.name, func(t *testing.T) {
			_, err := Begin(s, x.change, time.Unix(1, 0))
			if !errors.Is(err, x.code) || x.message != "" && err.Error() != x.message {
				t.Errorf("got %v, want %v %s", err, x.code, x.message)
			}
		})
	}
}

// A UNIQUE constraint and its index share one name, but have separate comments.
func TestUniqueConstraintsAreNamedAndCommentedOn(t *testing.T) {
	s, c, _ := fixture(t)
	s = finish(t, s, &catalog.Change{CreateIndex: &catalog.CreateIndex{Collection: c.ID, Version: c.Version, Index: catalog.Index{
		Name: "one", Unique: true, Constraint: true, Parts: []catalog.IndexPart{{Column: 2, Type: value.Of(value.Int4)}},
	}}})
	ix := s.Catalog.Lookup("public", "t").IndexNamed("one")
	if ix.ConstraintID() == 0 || ix.ConstraintID() == ix.ID {
		t.Fatalf("got constraint %d of index %d", ix.ConstraintID(), ix.ID)
	}
	s = finish(t, s, &catalog.Change{Comment: &catalog.Comment{Collection: c.ID, Index: ix.ID, Text: "finds"}})
	s = finish(t, s, &catalog.Change{Comment: &catalog.Comment{Collection: c.ID, Constraint: ix.ConstraintID(), Text: "holds"}})
	s = finish(t, s, alter(s.Catalog.Lookup("public", "t"), catalog.Action{RenameIndex: &catalog.Rename{ID: uint32(ix.ID), To: "two"}}))
	s = finish(t, s, alter(s.Catalog.Lookup("public", "t"), catalog.Action{RenameConstraint: &catalog.Rename{ID: uint32(c.Checks[0].ID), To: "small"}}))
	n := s.Catalog.Lookup("public", "t")
	if ix = n.IndexNamed("two"); ix == nil || ix.Comment != "finds" || ix.ConstraintComment != "holds" {
		t.Errorf("got %+v", n.Indexes)
	}
	if n.Checks[0].Name != "small" {
		t.Errorf("got %+v", n.Checks)
	}
}

func TestRenamedForeignKeysKeepTheirNameInOlderVersions(t *testing.T) {
	old := &catalog.Collection{ForeignKeys: []catalog.ForeignKey{{ID: 5, Name: "a"}}}
	n := nextVersion(old, func(n *catalog.Collection) {
		applyAction(n, &catalog.Action{RenameConstraint: &catalog.Rename{ID: 5, To: "b"}})
	})
	if old.ForeignKeys[0].Name != "a" || n.ForeignKeys[0].Name != "b" {
		t.Errorf("got %q, and before %q", n.ForeignKeys[0].Name, old.ForeignKeys[0].Name)
	}
}

func TestIfNotExistsDoesNothing(t *testing.T) {
	s, c, _ := fixture(t)
	ch := create(tableOf("t"))
	ch.CreateCollection.IfNotExists = true
	for _, ch := range []*catalog.Change{ch, {CreateIndex: &catalog.CreateIndex{
		Collection: c.ID, Version: 99, IfNotExists: true, Index: catalog.Index{Name: "t_b_idx"},
	}}} {
		started, err := Begin(s, ch, time.Unix(1, 0))
		if err != nil || len(started.Records) != 0 {
			t.Errorf("got %+v, %v", started, err)
		}
	}
}

func TestATableUnderChangeIsBusy(t *testing.T) {
	s, c, _ := fixture(t)
	started, err := Begin(s, alter(c, catalog.Action{DropColumn: 2}), time.Unix(1, 0))
	if err != nil {
		t.Fatal(err)
	}
	s = s.After(started.Records)
	for _, ch := range []*catalog.Change{
		alter(c, catalog.Action{RenameTo: "x"}),
		{DropCollections: &catalog.DropCollections{IDs: []catalog.ID{c.ID}}},
		{Comment: &catalog.Comment{Collection: c.ID}},
	} {
		var busy *BusyError
		if _, err := Begin(s, ch, time.Unix(1, 0)); !errors.As(err, &busy) || busy.Job != started.Jobs[0] {
			t.Errorf("got %v, want a BusyError for job %d", err, started.Jobs[0])
		}
	}
}

func TestDropColumnTakesIndexAndCheckAlong(t *testing.T) {
	s, c, _ := fixture(t)
	s = finish(t, s, alter(c, catalog.Action{DropColumn: 2}, catalog.Action{AddColumn: &catalog.Column{Name: "b", Type: value.Of(value.Text)}}))
	n := s.Catalog.Lookup("public", "t")
	if len(n.Indexes) != 0 || len(n.Checks) != 0 || n.Column(2) != nil || n.ColumnNamed("b").ID != 4 {
		t.Errorf("got %+v", n)
	}
}

func TestNamesAreChosenAsPostgreSQLDoes(t *testing.T) {
	s, _, _ := fixture(t)
	for _, want := range []string{"t_b_idx1", "t_b_idx2"} {
		c := s.Catalog.Lookup("public", "t")
		s = finish(t, s, &catalog.Change{CreateIndex: &catalog.CreateIndex{Collection: c.ID, Version: c.Version,
			Index: catalog.Index{Parts: []catalog.IndexPart{{Column: 2}}}}})
		if !isNameTaken(s, "public", want) {
			t.Errorf("no index is named %s: %+v", want, s.Catalog.Lookup("public", "t").Indexes)
		}
	}
	long := chooseName(strings.Repeat("ü", 40), "pkey", func(string) bool { return false })
	if len(long) > 63 || !strings.HasSuffix(long, "ü_pkey") {
		t.Errorf("got %q", long)
	}
}

func TestADroppedNameIsFreeAtOnce(t *testing.T) {
	s, c, _ := fixture(t)
	started, err := Begin(s, &catalog.Change{DropCollections: &catalog.DropCollections{IDs: []catalog.ID{c.ID}}}, time.Unix(1, 0))
	if err != nil {
		t.Fatal(err)
	}
	s = s.After(started.Records)
	again := tableOf("t")
	again.PrimaryKey = []uint32{1}
	s = finish(t, s, create(again))
	if n := s.Catalog.Lookup("public", "t"); n == nil || n.ID == c.ID || n.PrimaryKeyName != "t_pkey" {
		t.Errorf("got %+v", n)
	}
}

func TestUsersKeepTheirIDs(t *testing.T) {
	s, _, _ := fixture(t)
	s = finish(t, s, &catalog.Change{PutUser: &catalog.PutUser{User: catalog.User{Name: "u"}}})
	id := s.Catalog.User("u").ID
	s = finish(t, s, &catalog.Change{PutUser: &catalog.PutUser{User: catalog.User{Name: "u", ID: 5, SCRAM: "x"}}})
	if u := s.Catalog.User("u"); u.ID != id || id < catalog.FirstID || u.SCRAM != "x" {
		t.Errorf("got %+v, first had ID %d", u, id)
	}
}

func TestCompatibleTypes(t *testing.T) {
	varchar := func(n int32) value.Type { return value.Of(value.Varchar).WithMod(n + 4) }
	numeric := func(p, s int32) value.Type { return value.Of(value.Numeric).WithMod(p<<16 | s + 4) }
	text := value.Of(value.Text)
	for _, c := range []struct {
		from, to value.Type
		want     bool
	}{
		{varchar(10), varchar(20), true}, {varchar(20), varchar(10), false}, {varchar(10), text, true},
		{varchar(10), value.Of(value.Varchar), true}, {text, value.Of(value.Varchar), true}, {text, varchar(10), false},
		{numeric(10, 2), numeric(12, 2), true}, {numeric(10, 2), numeric(12, 3), false}, {numeric(10, 2), value.Of(value.Numeric), true},
		{value.Of(value.Numeric), numeric(10, 2), false},
		{value.Of(value.Int4), value.Of(value.Int8), false}, {value.Of(value.Int4), value.Of(value.Int4), true},
		{value.Of(value.Timestamp).WithMod(3), value.Of(value.Timestamp), true}, {value.Of(value.Timestamp), value.Of(value.Timestamp).WithMod(3), false},
		{value.Of(value.Bpchar).WithMod(9), value.Of(value.Bpchar).WithMod(14), false},
		{value.ArrayOf(value.Varchar).WithMod(9), value.ArrayOf(value.Varchar).WithMod(14), true}, {value.ArrayOf(value.Int4), value.ArrayOf(value.Int8), false},
	} {
		if got := isBinaryCompatible(c.from, c.to); got != c.want {
			t.Errorf("%+v to %+v: got %v, want %v", c.from, c.to, got, c.want)
		}
	}
}

func TestJobsOfUnknownKindAreReported(t *testing.T) {
	for _, j := range []*metagroup.Job{
		{ID: 1}, {ID: 1, Before: &catalog.Collection{}},
		{ID: 1, Before: &catalog.Collection{}, Undo: true, Change: catalog.Change{DropCollections: &catalog.DropCollections{}}},
	} {
		if _, err := Steps(j); !errors.Is(err, dberr.DataCorrupted) {
			t.Errorf("%+v: got %v", j, err)
		}
	}
}
