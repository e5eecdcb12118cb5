package expr

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

func unknownConst(s string) Expr {
	return &Const{Value: value.NewString(value.Unknown, s), Typ: value.Of(value.Unknown)}
}

// call resolves and builds a call of constants.
func call(t *testing.T, name string, shape CallShape, args ...Expr) (Expr, error) {
	t.Helper()
	types := make([]value.Type, len(args))
	for i, a := range args {
		types[i] = a.Type()
	}
	r, err := ResolveFunc(name, types, shape)
	if err != nil {
		return nil, err
	}
	return r.Build(args, 0)
}

func TestCallShapes(t *testing.T) {
	text := func(s string) Expr { return textConst(s) }
	array := func(elems ...Expr) Expr { return &ArrayCtor{Elems: elems, Typ: sigType("text[]")} }
	tests := []struct {
		name  string
		fn    string
		shape CallShape
		args  []Expr
		want  string
	}{
		{"names", "make_interval", CallShape{Names: []string{"hours", "days"}}, []Expr{intConst(2), intConst(3)}, "3 days 02:00:00"},
		{"positions, then names", "make_interval", CallShape{Names: []string{"secs"}}, []Expr{intConst(1), &Const{Value: fn.Float8(1.5), Typ: value.Of(value.Float8)}}, "1 year 00:00:01.5"},
		{"a default at the end", "jsonb_set", CallShape{}, []Expr{unknownConst(`{"a":1}`), unknownConst("{b}"), unknownConst("2")}, `{"a": 1, "b": 2}`},
		{"variadic any", "concat", CallShape{}, []Expr{text("a"), intConst(1), &Const{Typ: value.Of(value.Text)}}, "a1"},
		{"an array for variadic any", "concat_ws", CallShape{Variadic: true}, []Expr{text("-"), array(text("a"), text("b"))}, "a-b"},
		{"variadic text packs", "jsonb_extract_path_text", CallShape{}, []Expr{unknownConst(`{"a":{"b":7}}`), unknownConst("a"), unknownConst("b")}, "7"},
		{"an array for variadic text", "jsonb_extract_path_text", CallShape{Variadic: true}, []Expr{unknownConst(`{"a":{"b":7}}`), array(text("a"), text("b"))}, "7"},
		{"a type as function", "int4", CallShape{}, []Expr{unknownConst("12")}, "12"},
		{"polymorphic array", "array_append", CallShape{}, []Expr{&ArrayCtor{Elems: []Expr{intConst(1)}, Typ: sigType("int4[]")}, unknownConst("2")}, "{1,2}"},
		{"common type of an array and an element", "array_append", CallShape{}, []Expr{&ArrayCtor{Elems: []Expr{intConst(1)}, Typ: sigType("int4[]")}, &Const{Value: fn.Float8(2.5), Typ: value.Of(value.Float8)}}, "{1,2.5}"},
		{"static type", "pg_typeof", CallShape{}, []Expr{&Const{Typ: value.Of(value.Numeric)}}, "numeric"},
		{"type of a literal", "pg_typeof", CallShape{}, []Expr{unknownConst("x")}, "unknown"},
		{"format", "format", CallShape{}, []Expr{text("%s is %L, %2$I"), text("a"), text("b c")}, `a is 'b c', "b c"`},
		{"buckets of months", "time_bucket", CallShape{}, []Expr{unknownConst("3 months"), &Cast{X: unknownConst("2024-05-17 12:00"), To: value.Of(value.Timestamp)}}, "2024-04-01 00:00:00"},
		{"buckets of minutes", "time_bucket", CallShape{}, []Expr{unknownConst("15 minutes"), &Cast{X: unknownConst("1999-12-31 23:59"), To: value.Of(value.Timestamp)}}, "1999-12-31 23:45:00"},
		{"buckets of weeks begin on Monday", "time_bucket", CallShape{}, []Expr{unknownConst("1 week"), &Cast{X: unknownConst("2024-05-17"), To: value.Of(value.Date)}}, "2024-05-13"},
		{"vectors", "l2_distance", CallShape{}, []Expr{unknownConst("[0,3]"), unknownConst("[4,0]")}, "5"},
		{"size", "pg_size_pretty", CallShape{}, []Expr{&Const{Value: value.NewInt(value.Int8, 123456789), Typ: value.Of(value.Int8)}}, "118 MB"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			e, err := call(t, tt.fn, tt.shape, tt.args...)
			if err != nil {
				t.Fatal(err)
			}
			c := &Ctx{}
			v, err := mustCompile(t, e)(c, nil, 0)
			if err != nil || c.Text(v) != tt.want {
				t.Errorf("got %s, %v, want %s", c.Text(v), err, tt.want)
			}
		})
	}
}

func TestResolutionErrors(t *testing.T) {
	tests := []struct {
		name  string
		fn    string
		types string
		shape CallShape
		code  dberr.Code
		text  string
	}{
		{"unknown name", "nope", "int4 unknown", CallShape{}, dberr.UndefinedFunction, "function nope(integer, unknown) does not exist"},
		{"too many arguments", "upper", "text text", CallShape{}, dberr.UndefinedFunction, "function upper(text, text) does not exist"},
		{"wrong name", "make_interval", "int4", CallShape{Names: []string{"eons"}}, dberr.UndefinedFunction, "function make_interval(eons => integer) does not exist"},
		{"nothing to tell the element by", "array_length", "unknown int4", CallShape{}, dberr.DatatypeMismatch, "could not determine polymorphic type because input has type unknown"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			_, err := ResolveFunc(tt.fn, sigTypes(tt.types), tt.shape)
			if err == nil || dberr.CodeOf(err) != tt.code || err.Error() != tt.text {
				t.Errorf("got %v, want %s", err, tt.text)
			}
		})
	}
}

func TestCommonType(t *testing.T) {
	tests := []struct{ name, types, want string }{
		{"numbers widen", "int4 int8 unknown", "bigint"},
		{"float8 is preferred", "int4 float8 numeric", "double precision"},
		{"literals alone are text", "unknown unknown", "text"},
		{"a date and a timestamp", "date timestamp", "timestamp without time zone"},
		{"varchar and text", "varchar text", "character varying"},
		{"categories do not mix", "int4 text", "CASE types integer and text cannot be matched"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			got, err := CommonType("CASE", sigTypes(tt.types))
			s := value.FormatType(got)
			if err != nil {
				s = err.Error()
			}
			if s != tt.want {
				t.Errorf("got %s, want %s", s, tt.want)
			}
		})
	}
}

// The function tables are consistent: IDs are unique (buildRegistry panics otherwise), every
// function has an implementation, and every comparison has a commutator and a negator.
func TestCatalogue(t *testing.T) {
	if len(Functions()) < 1000 || len(Operators()) < 400 {
		t.Errorf("%d functions, %d operators", len(Functions()), len(Operators()))
	}
	for _, f := range Functions() {
		if f.impl == nil && f.Kind != KindWindow {
			t.Errorf("%s (%d) has no implementation", f.Name, f.ID)
		}
		impl := f.impl
		if typed, ok := impl.(fn.Typed); ok {
			impl = typed(f.Args, f.Ret)
		}
		if _, isSet := impl.(fn.Set); isSet != (f.RetSet || f.AnyRecord()) {
			t.Errorf("%s (%d): implementation and signature disagree on whether it returns a set", f.Name, f.ID)
		}
		if len(f.Defaults) > len(f.Args) || f.ArgNames != nil && len(f.ArgNames) != len(f.Args) {
			t.Errorf("%s (%d): wrong number of argument names or defaults", f.Name, f.ID)
		}
		if op := Comparison(f.ID); op != NoCompare && value.Orderable(f.Args[0]) {
			if id, ok := Commute(f.ID); !ok || Comparison(id) != op.Swapped() {
				t.Errorf("%s (%d) does not commute", f.Name, f.ID)
			}
			if id, ok := Negate(f.ID); !ok || Comparison(id) == op {
				t.Errorf("%s (%d) is not negated", f.Name, f.ID)
			}
		}
	}
	if id, ok := CompareFunc(EQ, value.Of(value.Int4), value.Of(value.Int8)); !ok || Lookup(id).Name != "int48eq" {
		t.Errorf("int4 = int8 is function %d", id)
	}
}

type fakeSession struct{ settings map[string]string }

func (fakeSession) User() string                           { return "alice" }
func (fakeSession) SessionUser() string                    { return "bob" }
func (fakeSession) Database() string                       { return "nodedb" }
func (fakeSession) SearchPath() []string                   { return []string{"public"} }
func (s fakeSession) Setting(name string) (string, bool)   { v, ok := s.settings[name]; return v, ok }
func (s fakeSession) SetSetting(n, v string, _ bool) error { s.settings[n] = v; return nil }
func (fakeSession) BackendPID() int32                      { return 7 }
func (fakeSession) Query() string                          { return "SELECT 1" }
func (fakeSession) TransactionID() int64                   { return 99 }

type objects struct{}

func (objects) RegName(k value.Kind, oid uint32) string {
	if k == value.Regclass && oid == 16400 {
		return "orders"
	}
	return ""
}

func (objects) RegOID(k value.Kind, name string) (uint32, error) {
	if k == value.Regnamespace && name == "public" {
		return 2200, nil
	}
	if k == value.Regclass && name == "orders" {
		return 16400, nil
	}
	return 0, dberr.New(dberr.UndefinedTable, "relation %q does not exist", name)
}
func (objects) Visible(_ value.Kind, oid uint32) (bool, bool) { return true, oid == 16400 }
func (objects) Definition(fn string, oid uint32, column int, _ bool) (string, bool) {
	return fn, oid == 16400
}

func TestSessionFunctions(t *testing.T) {
	at := time.Date(2024, 2, 29, 12, 0, 0, 0, time.UTC)
	c := &Ctx{Session: fakeSession{map[string]string{"search_path": "public"}}, Catalog: objects{}, TxnTime: at}
	oid := func(n int64) Expr { return &Const{Value: value.NewInt(value.OID, n), Typ: value.Of(value.OID)} }
	tests := []struct {
		fn   string
		args []Expr
		want string
	}{
		{"current_user", nil, "alice"},
		{"session_user", nil, "bob"},
		{"current_schemas", []Expr{&Const{Value: trueVal, Typ: value.Of(value.Bool)}}, "{pg_catalog,public}"},
		{"current_setting", []Expr{textConst("search_path")}, "public"},
		{"current_setting", []Expr{textConst("nope"), &Const{Value: trueVal, Typ: value.Of(value.Bool)}}, "NULL"},
		{"set_config", []Expr{textConst("a.b"), textConst("c"), &Const{Value: falseVal, Typ: value.Of(value.Bool)}}, "c"},
		{"now", nil, "2024-02-29 12:00:00+00"},
		{"age", []Expr{&Cast{X: unknownConst("2024-01-01"), To: value.Of(value.Timestamp)}}, "1 mon 28 days"},
		{"to_regclass", []Expr{textConst("nope")}, "NULL"},
		{"pg_table_is_visible", []Expr{oid(16400)}, "t"},
		{"pg_table_is_visible", []Expr{oid(5)}, "NULL"},
		{"pg_get_indexdef", []Expr{oid(16400)}, "pg_get_indexdef"},
		{"format_type", []Expr{oid(1043), intConst(14)}, "character varying(10)"},
		{"format_type", []Expr{oid(1), intConst(-1)}, "???"},
		{"pg_get_function_arguments", []Expr{oid(3464)}, "years integer DEFAULT 0, months integer DEFAULT 0, weeks integer DEFAULT 0, days integer DEFAULT 0, hours integer DEFAULT 0, mins integer DEFAULT 0, secs double precision DEFAULT 0.0"},
		{"txid_current", nil, "99"},
	}
	for _, tt := range tests {
		t.Run(tt.fn, func(t *testing.T) {
			e, err := call(t, tt.fn, CallShape{}, tt.args...)
			if err != nil {
				t.Fatal(err)
			}
			v, err := mustCompile(t, e)(c, nil, 0)
			if err != nil || show(v) != tt.want {
				t.Errorf("got %s, %v, want %s", show(v), err, tt.want)
			}
		})
	}
	// Names are resolved and shown through the catalog.
	e, err := Coerce(unknownConst("orders"), value.Of(value.Regclass), Explicit, 0)
	if err != nil {
		t.Fatal(err)
	}
	v, err := mustCompile(t, &Cast{X: e, To: value.Of(value.Text), Explicit: true})(c, nil, 0)
	if err != nil || show(v) != "orders" {
		t.Errorf("regclass: got %s, %v", show(v), err)
	}
}

func TestUUIDsAscend(t *testing.T) {
	last := ""
	for range 10_000 {
		v, err := callByID(&Ctx{}, 20010)
		if err != nil || v.Str() <= last {
			t.Fatalf("%x after %x, %v", v.Str(), last, err)
		}
		if last = v.Str(); last[6]>>4 != 7 || last[8]>>6 != 2 {
			t.Fatalf("version or variant of %x", last)
		}
	}
}

// The sketches stay within their error bounds, including after partial states are merged.
func TestApproximateAggregates(t *testing.T) {
	const n = 100_000
	col := column(0, "float8")
	agg := func(name string, args ...Expr) *AggCall {
		types := make([]value.Type, len(args))
		for i := range args {
			types[i] = args[i].Type()
		}
		r, err := ResolveFunc(name, types, CallShape{Kind: KindAggregate})
		if err != nil {
			t.Fatal(err)
		}
		c, err := r.BuildAgg(args, false, nil, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	run := func(c *AggCall, second value.Value) value.Value {
		var parts [2]Aggregate
		for i := range parts {
			a, err := NewAggregate(c)
			if err != nil {
				t.Fatal(err)
			}
			parts[i] = a
		}
		for i := range n {
			args := []value.Value{fn.Float8(float64(i)), second}
			if err := parts[i%2].Add(&Ctx{}, args[:len(c.Args)]); err != nil {
				t.Fatal(err)
			}
		}
		if err := parts[0].Merge(parts[1].AppendPartial(nil)); err != nil {
			t.Fatal(err)
		}
		v, err := parts[0].Final(&Ctx{})
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
	near := func(what string, got, want, tolerance float64) {
		if math.Abs(got-want) > tolerance*want {
			t.Errorf("%s: got %v, want about %v", what, got, want)
		}
	}
	near("approx_count_distinct", float64(run(agg("approx_count_distinct", col), null).Int()), n, 0.05)
	p := &Const{Value: fn.Float8(0.9), Typ: value.Of(value.Float8)}
	near("approx_percentile", run(agg("approx_percentile", col, p), p.Value).Float(), 0.9*n, 0.01)

	top, err := NewAggregate(agg("approx_topk", column(0, "text"), intConst(2)))
	if err != nil {
		t.Fatal(err)
	}
	for i := range 5000 {
		word := strings.Repeat("x", i%97)
		if i%3 == 0 {
			word = "often"
		} else if i%5 == 0 {
			word = "less often"
		}
		if err := top.Add(&Ctx{}, []value.Value{value.NewText(word), value.NewInt(value.Int4, 2)}); err != nil {
			t.Fatal(err)
		}
	}
	if v, err := top.Final(&Ctx{}); err != nil || show(v) != `{often,"less often"}` {
		t.Errorf("approx_topk: got %s, %v", show(v), err)
	}
}

func TestWalkAndRewrite(t *testing.T) {
	e := operator(t, "=", operator(t, "+", column(3, "int4"), column(5, "int4")), intConst(1))
	moved := MapColumns(e, func(i int) int { return i - 3 })
	if got, want := Format(moved), "((#0 + #2) = 1)"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if got, want := Format(e), "((#3 + #5) = 1)"; got != want {
		t.Errorf("the original changed: got %s, want %s", got, want)
	}
	var seen []int
	Columns(e, func(c *Column) { seen = append(seen, c.Index) })
	if !slices.Equal(seen, []int{3, 5}) {
		t.Errorf("columns %v", seen)
	}
	if same, _ := Rewrite(e, func(x Expr) (Expr, error) { return x, nil }); same != e {
		t.Error("an unchanged expression was copied")
	}
}

// An implemented function must not remain in the list of unsupported functions.
func TestUnoffered(t *testing.T) {
	names := strings.Fields(unoffered)
	if len(names) < 1000 || !Unoffered("ts_stat") || Unoffered("upper") || Unoffered("nope") || Unoffered("") {
		t.Errorf("%d names", len(names))
	}
	for _, n := range names {
		if Known(n) {
			t.Errorf("%s is implemented but listed as unsupported", n)
		}
	}
}

// Commute returns the function that gives the same result with its arguments
// exchanged: > for <. The second result is false if there is none.
func Commute(id FuncID) (FuncID, bool) {
	r := catalogue()
	op := r.opByFunc[id]
	if op == nil || r.opByID[op.Commutator] == nil {
		return 0, false
	}
	return r.opByID[op.Commutator].Func, true
}
