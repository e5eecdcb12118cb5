package expr

import (
	"fmt"
	"strings"
	"testing"

	"nodedb.internal/services/sql/value"
)

var castTypes = strings.Fields(`bool int2 int4 int8 float4 float8 numeric text varchar bpchar name char bytea
	date time timetz timestamp timestamptz interval uuid json jsonb oid int4[] text[] varchar(3) bpchar(4) numeric(5,2) timestamp(1) timestamptz(0) time(2) interval(1)`)

// castType reads a type with its modifiers.
func castType(s string) value.Type {
	name, mods, ok := strings.Cut(s, "(")
	t := sigType(name)
	if !ok {
		return t
	}
	var a, b int32
	n, _ := fmt.Sscanf(mods, "%d,%d", &a, &b)
	switch t.Kind {
	case value.Varchar, value.Bpchar:
		return t.WithMod(a + 4)
	case value.Numeric:
		return t.WithMod((a<<16 | b&0x7ff) + 4)
	case value.Interval:
		return t.WithMod(0x7fff<<16 | a)
	}
	_ = n
	return t.WithMod(a)
}

func psqlType(s string) string {
	if s == "char" {
		return `"char"`
	}
	return strings.Replace(s, "bpchar(", "char(", 1)
}

// Each line of casts.txt casts a literal of one type to another type. It records the result of the
// explicit cast and whether an assignment cast is allowed.
func TestGoldenCasts(t *testing.T) {
	type probe struct{ lit, from, to string }
	var probes []probe
	for _, from := range castTypes[:24] {
		lits := append([]string{}, samples[from]...)
		if from == "text" {
			lits = append(lits, "2024-02-29", "12:34", "1 day", "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", "{1,2}", "t", "123.456", "1e3", "[1]", "12345.678")
		}
		for _, l := range lits {
			for _, to := range castTypes {
				probes = append(probes, probe{l, from, to})
			}
		}
	}
	if *psqlConn != "" {
		var stmts, lines []string
		for _, p := range probes {
			lit := "E'" + strings.NewReplacer(`\`, `\\`, `'`, `''`).Replace(p.lit) + "'"
			stmts = append(stmts, fmt.Sprintf("select (%s::%s)::%s::text", lit, psqlType(p.from), psqlType(p.to)))
		}
		lines = append(lines, askPSQL(t, stmts)...)
		writeGolden(t, "casts.txt", lines)
	}
	want := readGolden(t, "casts.txt")
	if len(want) != len(probes) {
		t.Fatalf("%d answers for %d probes", len(want), len(probes))
	}
	for i, p := range probes {
		from, to := sigType(p.from), castType(p.to)
		v, err := value.Parse(from, p.lit, nil)
		if err != nil {
			t.Fatalf("%s %s: %v", p.from, p.lit, err)
		}
		got := ""
		if e, err := Coerce(&Const{Value: v, Typ: from}, to, Explicit, 0); err != nil {
			got = goldenError(err)
		} else {
			got = evalGolden(e)
		}
		if !sameAnswer(nil, got, want[i]) {
			t.Errorf("(%s %q)::%s: got %s, want %s", p.from, p.lit, p.to, got, want[i])
		}
	}
}

// Literals are parsed as the target type, and invalid ones fail with PostgreSQL's error code.
func TestGoldenLiterals(t *testing.T) {
	type probe struct{ lit, to string }
	var probes []probe
	for _, lit := range []string{"", " ", "1", " 12 ", "-1.5", "1e2", "0x1F", "1_000", "99999", "abc", "abcdef", "true", "YES", "off", "null", "NaN", "-Infinity", "{}", "{1,2}", "{\"a\",NULL}", "{1,{2}}", "[2:3]={a,b}", "[1,2]", "{\"a\":1}", "2024-02-29", "2023-02-29", "29.2.2024", "Feb 29 2024", "24:00", "12:00 PM", "now", "today", "epoch", "infinity", "2024-02-29 12:00+02", "2024-02-29T12:00:00.123456789Z", "1 year 2 mons", "P1Y2M", "1-2", "1:02:03", "\\x41", "\\x4", "a\\134b", "a0eebc999c0b4ef8bb6d6bb9bd380a11", "{a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11}", "int4", "123.4567", "12345.6789"} {
		for _, to := range castTypes {
			// Skip literals that depend on the clock, hexadecimal floats, and invalid times for which
			// the error code depends on which part is blamed.
			if lit == "now" || lit == "today" || lit == "0x1F" && strings.HasPrefix(to, "float") || strings.HasPrefix(lit, `\x`) && strings.HasPrefix(to, "time") {
				continue
			}
			probes = append(probes, probe{lit, to})
		}
	}
	if *psqlConn != "" {
		var stmts []string
		for _, p := range probes {
			stmts = append(stmts, fmt.Sprintf("select E'%s'::%s::text", strings.ReplaceAll(p.lit, `\`, `\\`), psqlType(p.to)))
		}
		writeGolden(t, "literals.txt", askPSQL(t, stmts))
	}
	want := readGolden(t, "literals.txt")
	if len(want) != len(probes) {
		t.Fatalf("%d answers for %d probes", len(want), len(probes))
	}
	for i, p := range probes {
		lit := &Const{Value: value.NewString(value.Unknown, p.lit), Typ: value.Of(value.Unknown)}
		got := ""
		if e, err := Coerce(lit, castType(p.to), Explicit, 0); err != nil {
			got = goldenError(err)
		} else {
			got = evalGolden(e)
		}
		if !sameAnswer(nil, got, want[i]) {
			t.Errorf("%q::%s: got %s, want %s", p.lit, p.to, got, want[i])
		}
	}
}

// TestGoldenSets compares set-returning calls, with all rows joined into one string.
func TestGoldenSets(t *testing.T) {
	type probe struct{ call, args string } // args: type:literal ...
	probes := []probe{
		{"generate_series", "int4:1|int4:5"}, {"generate_series", "int4:5|int4:1"}, {"generate_series", "int4:5|int4:1|int4:-2"}, {"generate_series", "int4:1|int4:5|int4:0"},
		{"generate_series", "int8:9223372036854775800|int8:9223372036854775807|int8:5"}, {"generate_series", "numeric:1|numeric:3.3|numeric:0.5"}, {"generate_series", "numeric:1|numeric:NaN"},
		{"generate_series", "timestamp:2024-01-31|timestamp:2024-06-01|interval:1 month"}, {"generate_series", "timestamptz:2024-01-01|timestamptz:2023-12-30|interval:-12 hours"}, {"generate_series", "timestamp:2024-01-01|timestamp:2024-01-02|interval:0"},
		{"unnest", "int4[]:{1,NULL,3}"}, {"unnest", "int4[]:{{1,2},{3,4}}"}, {"unnest", "text[]:{}"}, {"generate_subscripts", "int4[]:[0:2]={1,2,3}|int4:1"}, {"generate_subscripts", "int4[]:{1,2,3}|int4:1|bool:true"}, {"generate_subscripts", "int4[]:{1,2,3}|int4:2"},
		{"jsonb_each", `jsonb:{"b":1,"a":[1],"aa":null}`}, {"jsonb_each_text", `jsonb:{"b":1,"a":"x","aa":null}`}, {"json_each", `json:{"b":1,"a" : [1, 2],"b":2}`}, {"json_each_text", `json:{"b":1,"a":"x\n","c":null}`}, {"jsonb_each", "jsonb:[1]"}, {"json_each", "json:[1]"}, {"json_each", "json:1"},
		{"jsonb_array_elements", `jsonb:[1,"a",null,[2]]`}, {"jsonb_array_elements_text", `jsonb:[1,"a",null,[2]]`}, {"json_array_elements", `json:[1, "a" ,null,{"x" :1}]`}, {"json_array_elements_text", `json:[1,"a",null,[2]]`}, {"jsonb_array_elements", `jsonb:{}`}, {"jsonb_array_elements", `jsonb:1`}, {"json_array_elements", `json:{}`}, {"json_array_elements", `json:1`},
		{"jsonb_object_keys", `jsonb:{"b":1,"a":2}`}, {"json_object_keys", `json:{"b":1,"a":2}`}, {"jsonb_object_keys", "jsonb:[]"}, {"json_object_keys", "json:1"},
		{"regexp_matches", "text:foobarbequebaz|text:(b.)(.)"}, {"regexp_matches", "text:foobarbequebaz|text:(b.)(.)|text:g"}, {"regexp_matches", "text:abc|text:x"}, {"regexp_split_to_table", "text:the quick  fox|text:\\s+"}, {"regexp_split_to_table", "text:abc|text:"}, {"string_to_table", "text:a,b,,c|text:,"}, {"string_to_table", "text:a,b,,c|text:,|text:b"},
	}
	quote := func(s string) string { return "E'" + strings.NewReplacer(`\`, `\\`, `'`, `''`).Replace(s) + "'" }
	if *psqlConn != "" {
		var stmts []string
		for _, p := range probes {
			var args []string
			for _, a := range strings.Split(p.args, "|") {
				typ, lit, _ := strings.Cut(a, ":")
				args = append(args, quote(lit)+"::"+typ)
			}
			stmts = append(stmts, fmt.Sprintf("select string_agg(r::text, ';') from (select r from %s(%s) r) s", p.call, strings.Join(args, ", ")))
		}
		writeGolden(t, "sets.txt", askPSQL(t, stmts))
	}
	want := readGolden(t, "sets.txt")
	for i, p := range probes {
		got := evalSet(t, p.call, p.args)
		if !sameAnswer(nil, got, want[i]) {
			t.Errorf("%s(%s): got %s, want %s", p.call, p.args, got, want[i])
		}
	}
}

func evalSet(t *testing.T, name, list string) string {
	var args []Expr
	var types []value.Type
	for _, a := range strings.Split(list, "|") {
		typ, lit, _ := strings.Cut(a, ":")
		v, err := value.Parse(sigType(typ), lit, nil)
		if err != nil {
			t.Fatal(err)
		}
		args = append(args, &Const{Value: v, Typ: sigType(typ)})
		types = append(types, sigType(typ))
	}
	r, err := ResolveFunc(name, types, CallShape{})
	if err != nil {
		t.Fatal(err)
	}
	e, err := r.Build(args, 0)
	if err != nil {
		t.Fatal(err)
	}
	call := e.(*Call)
	start, err := CompileSet(call)
	if err != nil {
		return goldenError(err)
	}
	c := &Ctx{}
	rows, err := start(c, nil, 0)
	if err != nil {
		return goldenError(err)
	}
	cols := SetColumns(call)
	colTypes := make([]value.Type, len(cols))
	for i := range cols {
		colTypes[i] = cols[i].Type
	}
	var out []string
	for {
		row := make([]value.Value, len(cols))
		ok, err := rows.Next(c, row)
		if err != nil {
			return goldenError(err)
		}
		if !ok {
			break
		}
		v := row[0]
		if len(cols) > 1 {
			v = value.NewRecord(colTypes, row)
		}
		if !v.IsNull() {
			out = append(out, c.Text(v))
		}
	}
	if out == nil {
		return "-"
	}
	return goldenText(strings.Join(out, ";"))
}
