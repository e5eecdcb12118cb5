package expr

import (
	"strings"
	"sync"
	"testing"

	"nodedb.internal/services/sql/value"
)

func column(i int, t string) *Column { return &Column{Index: i, Typ: sigType(t)} }

func intConst(n int64) *Const {
	return &Const{Value: value.NewInt(value.Int4, n), Typ: value.Of(value.Int4)}
}

func textConst(s string) *Const {
	return &Const{Value: value.NewText(s), Typ: value.Of(value.Text)}
}

// operator builds the expression l op r, including any implicit casts.
func operator(t testing.TB, op string, l, r Expr) Expr {
	t.Helper()
	res, err := ResolveOperator(op, l.Type(), r.Type())
	if err != nil {
		t.Fatal(err)
	}
	e, err := res.Build([]Expr{l, r}, 0)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func mustCompile(t testing.TB, e Expr) Func {
	t.Helper()
	f, err := Compile(e)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// show formats a value in the notation of the test cases.
func show(v value.Value) string {
	if v.IsNull() {
		return "NULL"
	}
	return value.TextOf(v, nil)
}

func testBatch() *value.Batch {
	b := value.NewBatch(sigTypes("int4 text bool int8"), 4)
	b.AppendRow([]value.Value{value.NewInt(value.Int4, 1), value.NewText("one"), trueVal, value.NewInt(value.Int8, 1)})
	b.AppendRow([]value.Value{value.NewInt(value.Int4, 2), value.NewText("two"), falseVal, value.NewInt(value.Int8, 1)})
	b.AppendRow([]value.Value{null, null, null, null})
	b.AppendRow([]value.Value{value.NewInt(value.Int4, -7), value.NewText(""), trueVal, value.NewInt(value.Int8, 9)})
	return b
}

func TestCompileOverRows(t *testing.T) {
	n, s, flag, wide := column(0, "int4"), column(1, "text"), column(2, "bool"), column(3, "int8")
	nullBool := &Const{Typ: value.Of(value.Bool)}
	eq := func(l, r Expr) Expr { return operator(t, "=", l, r) }
	list := func(ns ...int64) []Expr {
		var es []Expr
		for _, n := range ns {
			es = append(es, intConst(n))
		}
		return es
	}
	long := list(2, 20, 21, 22, 23, 24, 25, 26, 27, 28)
	int4eq := FuncID(65)
	tests := []struct {
		name string
		e    Expr
		want [4]string
	}{
		{"column and constant", operator(t, ">", n, intConst(1)), [4]string{"f", "t", "NULL", "f"}},
		{"constant on the left", operator(t, ">", intConst(1), n), [4]string{"f", "f", "NULL", "t"}},
		{"columns of two widths", eq(n, wide), [4]string{"t", "f", "NULL", "f"}},
		{"text", eq(s, textConst("two")), [4]string{"f", "t", "NULL", "f"}},
		{"comparison with NULL", eq(n, &Const{Typ: value.Of(value.Int4)}), [4]string{"NULL", "NULL", "NULL", "NULL"}},
		{"AND with unknown", &And{Args: []Expr{flag, nullBool}}, [4]string{"NULL", "f", "NULL", "NULL"}},
		{"OR with unknown", &Or{Args: []Expr{flag, nullBool}}, [4]string{"t", "NULL", "NULL", "t"}},
		{"AND of three", &And{Args: []Expr{flag, nullBool, flag}}, [4]string{"NULL", "f", "NULL", "NULL"}},
		{"NOT", &Not{flag}, [4]string{"f", "t", "NULL", "f"}},
		{"IS NULL", &IsNull{X: n}, [4]string{"f", "f", "t", "f"}},
		{"IS NOT NULL of a call", &IsNull{X: eq(n, n), Negate: true}, [4]string{"t", "t", "f", "t"}},
		{"IS NOT TRUE", &IsBool{X: flag, Want: trueVal, Negate: true}, [4]string{"f", "t", "t", "f"}},
		{"IS UNKNOWN", &IsBool{X: flag}, [4]string{"f", "f", "t", "f"}},
		{"IS DISTINCT FROM", &IsDistinct{L: n, R: intConst(2), Eq: int4eq}, [4]string{"t", "f", "t", "t"}},
		{"IN", &In{X: n, List: list(1, 2), Eq: int4eq}, [4]string{"t", "t", "NULL", "f"}},
		{"IN by hash", &In{X: n, List: long, Eq: int4eq}, [4]string{"f", "t", "NULL", "f"}},
		{"IN with a NULL", &In{X: n, List: append(list(2), &Const{Typ: value.Of(value.Int4)}), Eq: int4eq}, [4]string{"NULL", "t", "NULL", "NULL"}},
		{"NOT IN by hash with a NULL", &In{X: n, List: append(long[:len(long):len(long)], &Const{Typ: value.Of(value.Int4)}), Eq: int4eq, Negate: true}, [4]string{"NULL", "f", "NULL", "NULL"}},
		{"IN over columns", &In{X: n, List: []Expr{n, intConst(9)}, Eq: int4eq}, [4]string{"t", "t", "NULL", "t"}},
		{"CASE", &Case{Whens: []When{{eq(n, intConst(1)), textConst("a")}, {flag, textConst("b")}}, Typ: value.Of(value.Text)}, [4]string{"a", "NULL", "NULL", "b"}},
		{"COALESCE", &Coalesce{Args: []Expr{s, textConst("-")}, Typ: value.Of(value.Text)}, [4]string{"one", "two", "-", ""}},
		{"GREATEST ignores NULL", &MinMax{Greatest: true, Args: []Expr{n, intConst(0)}, Typ: value.Of(value.Int4)}, [4]string{"1", "2", "0", "0"}},
		{"LEAST", &MinMax{Args: []Expr{n, intConst(0)}, Typ: value.Of(value.Int4)}, [4]string{"0", "0", "0", "-7"}},
		{"LIKE", operator(t, "~~", s, textConst("%o%")), [4]string{"t", "t", "NULL", "f"}},
		{"NOT LIKE", operator(t, "!~~", s, textConst("_ne")), [4]string{"f", "t", "NULL", "t"}},
		{"regular expression", operator(t, "~", s, textConst("^t")), [4]string{"f", "t", "NULL", "f"}},
		{"arithmetic", operator(t, "+", n, operator(t, "*", wide, intConst(2))), [4]string{"3", "4", "NULL", "11"}},
		{"cast", &Cast{X: n, To: value.Of(value.Text)}, [4]string{"1", "2", "NULL", "-7"}},
		{"a row with names", &Call{Func: 3155, Args: []Expr{&RowCtor{Fields: []Expr{n, s}, Names: []string{"n", "word"}}}, Typ: value.Of(value.JSON)},
			[4]string{`{"n":1,"word":"one"}`, `{"n":2,"word":"two"}`, `{"n":null,"word":null}`, `{"n":-7,"word":""}`}},
		{"ANY of an array", &Quantified{X: n, Op: int4eq, Array: &ArrayCtor{Elems: []Expr{n, intConst(3)}, Typ: sigType("int4[]")}}, [4]string{"t", "t", "NULL", "t"}},
		{"concatenation", operator(t, "||", s, n), [4]string{"one1", "two2", "NULL", "-7"}},
	}
	b := testBatch()
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			f := mustCompile(t, tt.e)
			// The expression gives the same results after encoding and decoding.
			again, rest, err := Decode(Append(nil, tt.e))
			if err != nil || len(rest) != 0 {
				t.Fatalf("decode: %v, %d bytes left", err, len(rest))
			}
			g := mustCompile(t, again)
			for row, want := range tt.want {
				v, err := f(&Ctx{}, b, row)
				if err != nil {
					t.Fatalf("row %d: %v", row, err)
				}
				if show(v) != want {
					t.Errorf("row %d: got %s, want %s", row, show(v), want)
				}
				if w, err := g(&Ctx{}, b, row); err != nil || show(w) != want {
					t.Errorf("row %d after encoding: got %s, %v, want %s", row, show(w), err, want)
				}
			}
		})
	}
}

// Deep and long expressions neither crash nor slow down the compiler.
func TestDeepExpressions(t *testing.T) {
	deep := func(n int) Expr {
		var e Expr = intConst(0)
		for range n {
			e = &Call{Func: 177, Args: []Expr{e, intConst(1)}, Typ: value.Of(value.Int4)}
		}
		return e
	}
	v, err := mustCompile(t, deep(MaxDepth-1))(&Ctx{}, nil, 0)
	if err != nil || v.Int() != MaxDepth-1 {
		t.Errorf("got %v, %v", v.Int(), err)
	}
	if _, err := Compile(deep(MaxDepth + 1)); err == nil {
		t.Error("too deep an expression compiled")
	}
	if _, _, err := Decode(Append(nil, deep(2*MaxDepth))); err == nil {
		t.Error("too deep an expression was decoded")
	}
	var args []Expr
	for i := range 50_000 {
		args = append(args, operator(t, "=", column(0, "int4"), intConst(int64(i))))
	}
	f := mustCompile(t, &Or{Args: args})
	if v, err := f(&Ctx{}, testBatch(), 1); err != nil || !v.IsTrue() {
		t.Errorf("long OR: got %s, %v", show(v), err)
	}
}

// Many goroutines can run one compiled expression, each with its own Ctx. They share the caches of
// patterns and paths.
func TestConcurrentUse(t *testing.T) {
	s := column(1, "text")
	e := &And{Args: []Expr{
		operator(t, "~", s, textConst("^[a-z]*$")),
		operator(t, "~~", operator(t, "||", s, s), operator(t, "||", s, textConst("%"))),
		operator(t, "@?", unknownJSON(`{"a":[1,2]}`), unknownConst("$.a[*] ? (@ > 1)")),
	}}
	f := mustCompile(t, e)
	b := testBatch()
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			c := &Ctx{}
			for i := range 200 {
				row := []int{0, 1, 3}[i%3]
				if v, err := f(c, b, row); err != nil || !v.IsTrue() {
					t.Errorf("row %d: got %s, %v", row, show(v), err)
					return
				}
			}
		})
	}
	wg.Wait()
}

func unknownJSON(s string) Expr {
	v, err := value.ParseJSON(s)
	if err != nil {
		panic(err)
	}
	return &Const{Value: v, Typ: value.Of(value.JSONB)}
}

func TestFold(t *testing.T) {
	one := operator(t, "+", intConst(1), intConst(2))
	bad := &Call{Func: 154, Args: []Expr{intConst(1), intConst(0)}, Typ: value.Of(value.Int4)}
	col := column(0, "int4")
	now := &Call{Func: 1299, Typ: value.Of(value.Timestamptz)}
	tests := []struct {
		name string
		e    Expr
		want string
	}{
		{"a constant call", one, "3"},
		{"under a column", operator(t, "=", col, one), "(#0 = 3)"},
		{"an error stays", bad, "(1 / 0)"},
		{"unreachable branches are dropped", &Case{Whens: []When{{&Const{Value: falseVal, Typ: value.Of(value.Bool)}, bad}}, Else: col, Typ: col.Typ}, "#0"},
		{"true drops out of AND", &And{Args: []Expr{&Const{Value: trueVal, Typ: value.Of(value.Bool)}, &IsNull{X: col}}}, "(#0 IS NULL)"},
		{"false decides AND", &And{Args: []Expr{&IsNull{X: col}, &Const{Value: falseVal, Typ: value.Of(value.Bool)}}}, "false"},
		{"stable functions are not folded", now, "now()"},
		{"parameters are not folded", operator(t, "+", &Param{Index: 0, Typ: value.Of(value.Int4)}, one), "($1 + 3)"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			e, err := Fold(tt.e)
			if err != nil {
				t.Fatal(err)
			}
			if got := Format(e); got != tt.want {
				t.Errorf("got %s, want %s", got, tt.want)
			}
		})
	}
	c := &Ctx{Params: []value.Value{value.NewInt(value.Int4, 4)}}
	e, err := FoldStable(c, tests[7].e)
	if err != nil || Format(e) != "7" {
		t.Errorf("with its parameter: got %s, %v, want 7", Format(e), err)
	}
}

// Folding cannot be canceled, so it must leave long work to the execution.
func TestFoldGivesUpLongWork(t *testing.T) {
	chain, err := value.Parse(value.Of(value.TSQuery), strings.Repeat("!a <9> ", 5000)+"a", nil)
	if err != nil {
		t.Fatal(err)
	}
	vector, _ := value.Parse(value.Of(value.TSVector), "a:1", nil)
	e, err := Fold(operator(t, "@@", &Const{Value: vector, Typ: vector.Type()}, &Const{Value: chain, Typ: chain.Type()}))
	if _, folded := e.(*Const); folded || err != nil {
		t.Errorf("the match was folded: %t, with the error %v", folded, err)
	}
}

func BenchmarkColumnConst(b *testing.B) {
	batch := value.NewBatch(sigTypes("int4 text numeric"), 1024)
	for i := range 1024 {
		n := value.NumericFromInt64(int64(i))
		batch.AppendRow([]value.Value{value.NewInt(value.Int4, int64(i)), value.NewText("value"), n})
	}
	tests := []struct {
		name string
		e    Expr
	}{
		{"int", operator(b, "<", column(0, "int4"), intConst(500))},
		{"text", operator(b, "=", column(1, "text"), textConst("value"))},
		{"numeric", operator(b, "<", column(2, "numeric"), &Const{Value: value.NumericFromInt64(500), Typ: value.Of(value.Numeric)})},
		{"like", operator(b, "~~", column(1, "text"), textConst("val%"))},
		{"and", &And{Args: []Expr{operator(b, ">", column(0, "int4"), intConst(10)), operator(b, "<", column(0, "int4"), intConst(500))}}},
		{"arithmetic", operator(b, "+", column(0, "int4"), intConst(500))},
	}
	for _, tt := range tests {
		b.Run(tt.name, func(b *testing.B) {
			f := mustCompile(b, tt.e)
			c := &Ctx{}
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				if _, err := f(c, batch, i&1023); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func BenchmarkDecode(b *testing.B) {
	encoded := Append(nil, &And{Args: []Expr{
		operator(b, ">", column(0, "int4"), intConst(10)), operator(b, "=", column(1, "text"), textConst("value")),
	}})
	b.ReportAllocs()
	for b.Loop() {
		if _, _, err := Decode(encoded); err != nil {
			b.Fatal(err)
		}
	}
}

func FuzzDecode(f *testing.F) {
	col := column(0, "int4")
	f.Add(Append(nil, operator(f, "=", col, intConst(1))))
	f.Add(Append(nil, &In{X: col, List: []Expr{intConst(1), intConst(2)}, Eq: 65, Negate: true}))
	f.Add(Append(nil, &Case{Whens: []When{{&IsNull{X: col}, textConst("x")}}, Else: textConst("y"), Typ: value.Of(value.Text)}))
	f.Add(Append(nil, &Subscript{X: &ArrayCtor{Elems: []Expr{col}, Typ: sigType("int4[]")}, Index: []SubscriptIndex{{Upper: intConst(1)}}, Typ: value.Of(value.Int4)}))
	f.Fuzz(func(t *testing.T, b []byte) {
		e, rest, err := Decode(b)
		if err != nil {
			return
		}
		used := b[:len(b)-len(rest)]
		again, _, err := Decode(Append(nil, e))
		if err != nil {
			t.Fatalf("decoded but not again (%x): %v", used, err)
		}
		if Format(again) != Format(e) {
			t.Errorf("got %s, want %s", Format(again), Format(e))
		}
		// A decoded expression may fail to compile or evaluate, but must not panic.
		fn, err := Compile(e)
		if err != nil || IsVolatile(e) {
			return
		}
		columns := false
		Columns(e, func(*Column) { columns = true })
		if !columns {
			fn(&Ctx{}, nil, 0)
		}
	})
}
