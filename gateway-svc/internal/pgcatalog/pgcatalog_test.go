package pgcatalog

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/sequence"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/testkit/length"
)

// session is an expr.Session for tests.
type session struct{ path []string }

func (s session) User() string                          { return "ada" }
func (s session) SessionUser() string                   { return "ada" }
func (s session) Database() string                      { return "nodedb" }
func (s session) SearchPath() []string                  { return s.path }
func (s session) Setting(string) (string, bool)         { return "x", true }
func (s session) SetSetting(string, string, bool) error { return nil }
func (s session) BackendPID() int32                     { return 7 }
func (s session) Query() string                         { return "" }
func (s session) TransactionID() int64                  { return 1 }

func (s session) Privileges() *security.Snapshot                           { return sampleRights }
func (s session) Verifiers(context.Context) (map[catalog.ID]string, error) { return nil, nil }

var sampleRights = security.NewRegistries().For(sample())

func sample() *catalog.Snapshot {
	check := expr.Append(nil, &expr.IsNull{X: &expr.Column{Index: 2, Typ: value.Of(value.Text)}, Negate: true})
	def := &catalog.Expr{SQL: "'it''s'", Bound: check}
	strict := &catalog.Collection{
		ID: 16400, Version: 1, Schema: "public", Name: "Mixed Case", Owner: "ada", Engine: catalog.Document,
		Columns: []catalog.Column{
			{ID: 1, Name: "id", Type: value.Of(value.Int8), NotNull: true, State: catalog.Public},
			{ID: 2, Name: "name", Type: value.Of(value.Varchar).WithMod(14), Default: def, State: catalog.Public, Comment: "c"},
			{ID: 4, Name: "tags", Type: value.ArrayOf(value.Text), State: catalog.Public},
			{ID: 5, Name: "late", Type: value.Of(value.Text), State: catalog.WriteOnly},
			{ID: 6, Name: "up", Type: value.Of(value.Text), Generated: &catalog.Expr{SQL: "upper(name)"}, State: catalog.Public},
		},
		NextColumn: 7, PrimaryKey: []uint32{1}, PrimaryKeyName: "mixed_pkey", PrimaryKeyID: 16401, Comment: "people",
		Indexes: []catalog.Index{{
			ID: 16402, Name: "mixed_idx", State: catalog.Public, Where: &catalog.Expr{SQL: "id > 3"}, Comment: "i",
			Parts: []catalog.IndexPart{
				{Column: 2, Type: value.Of(value.Varchar), Desc: true, NullsFirst: true},
				{Expr: &catalog.Expr{SQL: "lower(name)"}, Type: value.Of(value.Text)},
				{Expr: &catalog.Expr{SQL: "id + 1"}, Type: value.Of(value.Int8), NullsFirst: true},
			},
		}, {
			ID: 16404, Keys: 16405, Name: "mixed_name_key", State: catalog.Public, Unique: true, Constraint: true,
			Parts: []catalog.IndexPart{{Column: 2, Type: value.Of(value.Varchar)}}, Comment: "finds", ConstraintComment: "holds",
		}, {
			ID: 16406, Keys: 16407, Name: "mixed_tags_key", State: catalog.Backfilling, Unique: true, Constraint: true,
			Parts: []catalog.IndexPart{{Column: 4, Type: value.ArrayOf(value.Text)}},
		}},
		Checks: []catalog.Check{{ID: 16403, Name: "mixed_check", Expr: catalog.Expr{SQL: "name IS NOT NULL", Bound: check}}},
	}
	hidden := &catalog.Collection{
		ID: 16410, Version: 1, Schema: "other", Name: "pg_class", Owner: "gone", Engine: catalog.Document, HiddenKey: true,
		Columns:    []catalog.Column{{ID: 1, Name: "a", Type: value.Of(value.Int4), State: catalog.Public}},
		NextColumn: 2, PrimaryKey: []uint32{catalog.RowID},
	}
	counted := &catalog.Collection{
		ID: 16420, Version: 1, Schema: "public", Name: "counted", Owner: "ada", Engine: catalog.Document, HiddenKey: true,
		Columns: []catalog.Column{
			{ID: 1, Name: "a", Type: value.Of(value.Int4), NotNull: true, Sequence: 16421, State: catalog.Public},
			{ID: 2, Name: "b", Type: value.Of(value.Int8), NotNull: true, Sequence: 16422, Identity: catalog.Always, State: catalog.Public},
			{ID: 3, Name: "c", Type: value.Of(value.Int8), Default: serialDefault(16423), State: catalog.Public},
		},
		NextColumn: 4, PrimaryKey: []uint32{catalog.RowID},
	}
	counter := func(id catalog.ID, schema, name string, column uint32) *catalog.Collection {
		c := &catalog.Collection{
			ID: id, Version: 1, Schema: schema, Name: name, Owner: "ada", Engine: catalog.Sequence, HiddenKey: true,
			Sequence: &sequence.Options{Type: value.Int4, Start: 1, Increment: 1, Min: 1, Max: 9, Cache: 1},
		}
		if column != 0 {
			c.OwnedBy = &catalog.ColumnRef{Collection: counted.ID, Column: column}
		}
		return c
	}
	return catalog.Edit(catalog.Build(strict, hidden, counted, counter(16421, "public", "counted_a_seq", 1),
		counter(16422, "public", "counted_b_seq", 2), counter(16423, "other", "Free", 0))).
		PutUser(&catalog.User{ID: catalog.FirstUser, Name: "ada", Superuser: true}).
		PutUser(&catalog.User{ID: 16386, Name: "bob"}).
		Snapshot(2)
}

func rowsOf(t *testing.T, tab *table, equal map[int]value.Value) [][]value.Value {
	t.Helper()
	v := &physical.VirtualCtx{
		Snapshot: sample(), Equal: equal,
		SessionObjects: &rpcclient.SessionObjects{
			Statements: []rpcclient.StatementInfo{{Name: "p", Text: "SELECT $1", Params: []uint32{23}}, {}},
			Cursors:    []rpcclient.CursorInfo{{Name: "c", Text: "SELECT 1"}},
		},
		C: &expr.Ctx{Session: session{path: []string{"public"}}, TxnTime: time.Unix(0, 0), StmtTime: time.Unix(0, 0)},
	}
	var all [][]value.Value
	err := tab.Rows(t.Context(), v, func(row []value.Value) error {
		all = append(all, append([]value.Value(nil), row...))
		return nil
	})
	if err != nil {
		t.Fatalf("%s: %v", tab.name, err)
	}
	return all
}

func TestValuesHaveTheTypesOfTheirColumns(t *testing.T) {
	for _, tab := range New().list {
		for _, row := range rowsOf(t, tab, nil) {
			for i, c := range tab.columns {
				v := row[i]
				switch {
				case v.IsNull() && c.NotNull:
					t.Fatalf("%s.%s is NULL: %v", tab.name, c.Name, row)
				case !v.IsNull() && (v.Kind() != c.Type.Kind || v.Elem() != c.Type.Elem):
					t.Fatalf("%s.%s: got %v, want %v", tab.name, c.Name, v.Type(), c.Type)
				}
			}
		}
	}
}

// The equality conditions in VirtualCtx.Equal must never remove a row that satisfies them.
func TestEqualLosesNoRow(t *testing.T) {
	length.Long(t)
	for _, tab := range New().list {
		all := rowsOf(t, tab, nil)
		step := max(1, len(all)/3)
		for i, c := range tab.columns {
			for n := 0; n < len(all); n += step {
				v := all[n][i]
				if v.IsNull() || c.Type.Kind == value.Array {
					continue
				}
				want, got := 0, 0
				for _, row := range all {
					if row[i] == v {
						want++
					}
				}
				for _, row := range rowsOf(t, tab, map[int]value.Value{i: v}) {
					if row[i] == v {
						got++
					}
				}
				if got != want {
					t.Fatalf("%s where %s = %s: got %d rows, want %d", tab.name, c.Name, value.TextOf(v, nil), got, want)
				}
			}
		}
	}
}

// oids returns the values of a column.
func oids(t *testing.T, name, column string) map[uint32]int {
	tab := New().mustTable(name)
	all := map[uint32]int{}
	for _, row := range rowsOf(t, tab, nil) {
		all[uint32(row[tab.index[column]].Int())]++
	}
	return all
}

func TestOIDsAreUnique(t *testing.T) {
	for _, tab := range New().list {
		if _, ok := tab.index["oid"]; !ok || tab.kind != "r" {
			continue
		}
		for oid, n := range oids(t, tab.name, "oid") {
			if n > 1 || oid == 0 {
				t.Errorf("%s has OID %d %d times", tab.name, oid, n)
			}
		}
	}
}

func TestReferencesLeadSomewhere(t *testing.T) {
	for _, c := range [][3]string{
		{"pg_class", "relnamespace", "pg_namespace"}, {"pg_class", "relowner", "pg_roles"}, {"pg_class", "relam", "pg_am"},
		{"pg_attribute", "attrelid", "pg_class"}, {"pg_attribute", "atttypid", "pg_type"},
		{"pg_attribute", "attcollation", "pg_collation"}, {"pg_attrdef", "adrelid", "pg_class"},
		{"pg_index", "indexrelid", "pg_class"}, {"pg_index", "indrelid", "pg_class"},
		{"pg_constraint", "conrelid", "pg_class"}, {"pg_constraint", "conindid", "pg_class"},
		{"pg_type", "typarray", "pg_type"}, {"pg_type", "typelem", "pg_type"}, {"pg_type", "typinput", "pg_proc"},
		{"pg_type", "typoutput", "pg_proc"}, {"pg_type", "typreceive", "pg_proc"}, {"pg_type", "typsubscript", "pg_proc"},
		{"pg_type", "typcollation", "pg_collation"}, {"pg_proc", "prorettype", "pg_type"}, {"pg_proc", "prolang", "pg_language"},
		{"pg_operator", "oprleft", "pg_type"}, {"pg_operator", "oprright", "pg_type"}, {"pg_operator", "oprresult", "pg_type"},
		{"pg_operator", "oprcode", "pg_proc"}, {"pg_cast", "castsource", "pg_type"}, {"pg_cast", "casttarget", "pg_type"},
		{"pg_cast", "castfunc", "pg_proc"}, {"pg_opclass", "opcfamily", "pg_opfamily"}, {"pg_opclass", "opcintype", "pg_type"},
		{"pg_amop", "amopfamily", "pg_opfamily"}, {"pg_aggregate", "aggfnoid", "pg_proc"}, {"pg_database", "datdba", "pg_roles"},
		{"pg_sequence", "seqrelid", "pg_class"},
		{"pg_sequence", "seqtypid", "pg_type"}, {"pg_am", "amhandler", "pg_proc"}, {"pg_namespace", "nspowner", "pg_roles"},
	} {
		there := oids(t, c[2], "oid")
		for oid := range oids(t, c[0], c[1]) {
			if oid != 0 && there[oid] == 0 {
				t.Errorf("%s.%s: there is no %d in %s", c[0], c[1], oid, c[2])
			}
		}
	}
}

func TestNamesLeadBack(t *testing.T) {
	o := NewObjects(sample(), session{path: []string{"public"}})
	for kind, table := range map[value.Kind]string{
		value.Regclass: "pg_class", value.Regtype: "pg_type", value.Regprocedure: "pg_proc", value.Regnamespace: "pg_namespace",
		value.Regrole: "pg_roles",
	} {
		for oid := range oids(t, table, "oid") {
			name := o.RegName(kind, oid)
			got, err := o.RegOID(kind, name)
			if name == "" || err != nil || got != oid {
				t.Errorf("%v %d: %q leads to %d, %v", kind, oid, name, got, err)
			}
		}
	}
}

func TestNames(t *testing.T) {
	o := NewObjects(sample(), session{path: []string{"public"}})
	for name, want := range map[string]uint32{
		`"Mixed Case"`: 16400, `public."Mixed Case"`: 16400, `nodedb.public."Mixed Case"`: 16400, "mixed_idx": 16402,
		"MIXED_IDX": 16402, "public.mixed_pkey": 16401, "pg_class": 1259, "pg_catalog.pg_class": 1259, "other.pg_class": 16410,
		"information_schema.columns": 13295,
	} {
		if got, err := o.RegOID(value.Regclass, name); err != nil || got != want {
			t.Errorf("%s: got %d, %v, want %d", name, got, err, want)
		}
	}
	for _, c := range []struct {
		kind value.Kind
		name string
		code dberr.Code
	}{
		{value.Regclass, "Mixed Case", dberr.InvalidName}, {value.Regclass, "nothing", dberr.UndefinedTable},
		{value.Regclass, "nowhere.x", dberr.InvalidSchemaName}, {value.Regclass, "x.public.t", dberr.FeatureNotSupported},
		{value.Regclass, "a.b.c.d", dberr.SyntaxError}, {value.Regclass, `"open`, dberr.InvalidName},
		{value.Regclass, "a.", dberr.InvalidName}, {value.Regclass, "", dberr.InvalidName},
		{value.Regtype, "nothing", dberr.UndefinedObject}, {value.Regtype, "public.int4", dberr.UndefinedObject},
		{value.Regproc, "nothing", dberr.UndefinedFunction}, {value.Regproc, "abs", dberr.AmbiguousFunction},
		{value.Regprocedure, "abs(text)", dberr.UndefinedFunction}, {value.Regprocedure, "abs", dberr.InvalidTextRepresentation},
		{value.Regoper, "=", dberr.AmbiguousFunction}, {value.Regoper, "=!=", dberr.UndefinedFunction},
		{value.Regrole, "nobody", dberr.UndefinedObject}, {value.Regnamespace, "nowhere", dberr.InvalidSchemaName},
	} {
		if oid, err := o.RegOID(c.kind, c.name); !errors.Is(err, c.code) {
			t.Errorf("%v %q: got %d, %v, want %v", c.kind, c.name, oid, err, c.code)
		}
	}
	for name, want := range map[string]uint32{
		"int": 23, "INT4": 23, "numeric(10,2)": 1700, "timestamp(3) with time zone": 1184, "int4[]": 1007, "_int4": 1007,
		`"char"`: 18, "char": 1042, `"pg_catalog"."_text"`: 1009, "pg_catalog.varchar": 1043, "double  precision": 701,
		"text[][]": 1009,
	} {
		if got, err := o.RegOID(value.Regtype, name); err != nil || got != want {
			t.Errorf("type %s: got %d, %v, want %d", name, got, err, want)
		}
	}
}

func TestDefinitions(t *testing.T) {
	o := NewObjects(sample(), session{path: []string{"public"}})
	for _, c := range []struct {
		fn     string
		oid    uint32
		column int
		pretty bool
		want   string
	}{
		{"pg_get_indexdef", 16401, 0, false, `CREATE UNIQUE INDEX mixed_pkey ON public."Mixed Case" USING btree (id)`},
		{"pg_get_indexdef", 16402, 0, true,
			`CREATE INDEX mixed_idx ON "Mixed Case" USING btree (name DESC, lower(name), (id + 1) NULLS FIRST) WHERE id > 3`},
		{"pg_get_indexdef", 16402, 2, false, "lower(name)"},
		{"pg_get_indexdef", 16402, 9, false, ""},
		{"pg_get_constraintdef", 16401, 0, false, "PRIMARY KEY (id)"},
		{"pg_get_constraintdef", 16403, 0, false, "CHECK ((name IS NOT NULL))"},
		{"pg_get_constraintdef", 16403, 0, true, "CHECK (name IS NOT NULL)"},
		{"pg_get_indexdef", 16404, 0, false, `CREATE UNIQUE INDEX mixed_name_key ON public."Mixed Case" USING btree (name)`},
		{"pg_get_constraintdef", 16405, 0, false, "UNIQUE (name)"},
		{"obj_description", 16404, 0, false, "finds"},
		{"obj_description:pg_class", 16404, 0, false, "finds"},
		{"obj_description:pg_constraint", 16405, 0, false, "holds"},
		{"obj_description", 16405, 0, false, "holds"},
		{"obj_description", 16400, 0, false, "people"},
		{"obj_description", 16402, 0, false, "i"},
		{"col_description", 16400, 2, false, "c"},
	} {
		if got, ok := o.Definition(c.fn, c.oid, c.column, c.pretty); !ok || got != c.want {
			t.Errorf("%s(%d, %d): got %q, %v, want %q", c.fn, c.oid, c.column, got, ok, c.want)
		}
	}
	for _, fn := range []string{"pg_get_indexdef", "pg_get_constraintdef", "obj_description", "pg_get_viewdef", "pg_get_triggerdef"} {
		if got, ok := o.Definition(fn, 16410, 0, false); ok {
			t.Errorf("%s of a table: got %q", fn, got)
		}
	}
}

// A constraint whose index is still being built is not shown, because existing rows may violate it.
func TestConstraintsAreShownOnceTheyHold(t *testing.T) {
	for _, c := range []struct {
		table, column, where, is string
		want                     []string
	}{
		{"pg_constraint", "conname", "contype", "u", []string{"mixed_name_key"}},
		{"pg_constraint", "oid", "conindid", "16404", []string{"16405"}},
		{"pg_index", "indisvalid", "indisunique", "t", []string{"t", "t", "f"}},
		{"information_schema.table_constraints", "constraint_name", "constraint_type", "UNIQUE", []string{"mixed_name_key"}},
	} {
		if got := column(t, c.table, c.column, c.where, c.is); !slices.Equal(got, c.want) {
			t.Errorf("%s.%s where %s is %s: got %q, want %q", c.table, c.column, c.where, c.is, got, c.want)
		}
	}
	o := NewObjects(sample(), session{path: []string{"public"}})
	if got, ok := o.Definition("pg_get_constraintdef", 16407, 0, false); ok {
		t.Errorf("definition of a constraint that is not there yet: got %q", got)
	}
}

func TestDefaultsShowTheirType(t *testing.T) {
	for _, c := range []struct {
		sql  string
		typ  value.Type
		want string
	}{
		{"'a'", value.Of(value.Varchar).WithMod(14), "'a'::character varying"}, {"'it''s'", value.Of(value.Text), "'it''s'::text"},
		{"'{}'", value.ArrayOf(value.Text), "'{}'::text[]"}, {"'7'", value.Of(value.Int4), "7"},
		{"'a' || 'b'", value.Of(value.Text), "'a' || 'b'"}, {"0", value.Of(value.Numeric), "0"}, {"'", value.Of(value.Text), "'"},
		{"-1", value.Of(value.Int8), "'-1'::integer"}, {"-1.5", value.Of(value.Numeric), "'-1.5'::numeric"}, {"'t'", value.Of(value.Bool), "true"},
	} {
		if got := literalText(c.sql, c.typ); got != c.want {
			t.Errorf("%s: got %s, want %s", c.sql, got, c.want)
		}
	}
}

// column returns the values of the column of, as text, from the rows in which the column where has
// the text is.
func column(t *testing.T, name, of, where, is string) (texts []string) {
	t.Helper()
	tab := New().mustTable(name)
	for _, row := range rowsOf(t, tab, nil) {
		if value.TextOf(row[tab.index[where]], nil) != is {
			continue
		}
		text := "NULL"
		if v := row[tab.index[of]]; !v.IsNull() {
			text = value.TextOf(v, nil)
		}
		texts = append(texts, text)
	}
	return texts
}

func TestSequences(t *testing.T) {
	for _, c := range []struct {
		table, column, where, is string
		want                     []string
	}{
		{"pg_class", "relname", "relkind", "S", []string{"counted_a_seq", "counted_b_seq", "Free"}},
		{"pg_attribute", "attname", "attrelid", "16423", []string{"last_value", "log_cnt", "is_called"}},
		{"pg_attribute", "attidentity", "attrelid", "16420", []string{"", "a", ""}},
		{"pg_attribute", "atthasdef", "attrelid", "16420", []string{"t", "f", "t"}},
		{"pg_attrdef", "adbin", "adrelid", "16420", []string{"nextval('counted_a_seq'::regclass)", `nextval('other."Free"'::regclass)`}},
		{"pg_depend", "deptype", "objid", "16421", []string{"n", "a"}},
		{"pg_depend", "deptype", "objid", "16422", []string{"n", "i"}},
		{"pg_depend", "deptype", "refobjid", "16423", []string{"n"}},
		{"pg_sequences", "sequencename", "max_value", "9", []string{"counted_a_seq", "counted_b_seq", "Free"}},
		{"pg_tables", "tablename", "schemaname", "public", []string{"Mixed Case", "counted"}},
		{"information_schema.tables", "table_name", "table_schema", "other", []string{"pg_class"}},
		{"information_schema.sequences", "sequence_name", "maximum_value", "9", []string{"counted_a_seq", "Free"}},
		{"information_schema.columns", "identity_maximum", "table_name", "counted", []string{"NULL", "9", "NULL"}},
	} {
		if got := column(t, c.table, c.column, c.where, c.is); !slices.Equal(got, c.want) {
			t.Errorf("%s.%s where %s is %s: got %q, want %q", c.table, c.column, c.where, c.is, got, c.want)
		}
	}
}

func TestOwnedSequences(t *testing.T) {
	o := NewObjects(sample(), session{path: []string{"public"}}).(*Objects)
	for _, c := range []struct {
		oid          uint32
		column, want string
		code         dberr.Code
	}{
		{oid: 16420, column: "a", want: "public.counted_a_seq"}, {oid: 16420, column: "b", want: "public.counted_b_seq"},
		{oid: 16420, column: "c"}, {oid: 16423, column: "last_value"}, {oid: 1259, column: "oid"},
		{oid: 16420, column: "d", code: dberr.UndefinedColumn},
	} {
		got, err := o.SerialSequence(c.oid, c.column)
		if got != c.want || (err != nil) != (c.code != 0) || err != nil && !errors.Is(err, c.code) {
			t.Errorf("column %s of %d: got %q, %v, want %q", c.column, c.oid, got, err, c.want)
		}
	}
	if _, err := o.SequenceOptions(16420); !errors.Is(err, dberr.WrongObjectType) {
		t.Errorf("options of a table: got %v", err)
	}
	for privilege, want := range map[string]dberr.Code{"usage": dberr.SuccessfulCompletion, "Select, UPDATE with grant option": dberr.SuccessfulCompletion, "insert": dberr.InvalidParameterValue} {
		ok, err := o.HasPrivilege(fn.Question{What: "sequence", Object: value.NewInt(value.OID, 16421), Privileges: privilege})
		if ok.IsTrue() != (want == dberr.SuccessfulCompletion) || err != nil && !errors.Is(err, want) {
			t.Errorf("privilege %q: got %v, %v", privilege, ok, err)
		}
	}
}

func BenchmarkAttributesOfOneTable(b *testing.B) {
	tab := New().mustTable("pg_attribute")
	v := &physical.VirtualCtx{
		Snapshot: sample(), Equal: map[int]value.Value{tab.index["attrelid"]: value.NewInt(value.OID, 16400)},
	}
	b.ReportAllocs()
	for b.Loop() {
		if err := tab.Rows(b.Context(), v, func([]value.Value) error { return nil }); err != nil {
			b.Fatal(err)
		}
	}
}

// pg_dump reads pg_attribute once per index. If each of those reads produced the rows of all tables, a
// dump would take time in proportion to the square of the number of tables.
func TestLookupByIndexOIDReadsOneTable(t *testing.T) {
	var table *catalog.Collection
	for _, c := range sample().Collections() {
		if len(c.Indexes) > 0 {
			table = c
		}
	}
	for name, column := range map[string]string{"pg_attribute": "attrelid", "pg_class": "oid", "pg_index": "indexrelid"} {
		tab := New().mustTable(name)
		lookUp := func(oid catalog.ID) int {
			return len(rowsOf(t, tab, map[int]value.Value{tab.index[column]: value.NewInt(value.OID, int64(oid))}))
		}
		if got, want := lookUp(table.Indexes[0].ID), lookUp(table.ID); got != want {
			t.Errorf("%s produces %d rows for an index, want the %d rows of its table", name, got, want)
		}
	}
}
