package expr

import (
	"fmt"
	"strings"
	"testing"

	"nodedb.internal/services/sql/value"
)

var pathDocs = []string{
	`{"a": 1, "b": [1, 2, {"c": "x"}], "d": {"e": null, "f": true}}`,
	`[1, "two", null, [3, 4], {"a": 5}]`,
	`{"track": {"segments": [{"hr": 73, "at": "10:05"}, {"hr": 135, "at": "10:39"}]}}`,
	`"text"`, `12.5`, `null`, `[]`,
}

var jsonPaths = []string{
	`$`, `$.a`, `$.b`, `$.b[*]`, `$.b[0]`, `$.b[last]`, `$.b[1 to last]`, `$.b[0, 2].c`, `$.*`, `$.d.*`, `$.**`, `$.**{1}`, `$.**{1 to 2}`, `$.**{last}`,
	`strict $.a`, `strict $.nope`, `strict $[*]`, `strict $[9]`, `lax $[9]`, `$[*]`, `$[0]`, `$[-1]`, `$[1.9]`, `$["a"]`, `$."a"`,
	`$.b[*] ? (@ > 1)`, `$[*] ? (@ > 1)`, `$[*] ? (@ == null)`, `$[*] ? (@ != 1)`, `$[*] ? (@ starts with "t")`, `$[*] ? (@ like_regex "^T" flag "i")`,
	`$ ? (exists(@.a))`, `$ ? (@.a == 1 && exists(@.b))`, `$ ? (@.a == 2 || @.d.f == true)`, `$ ? (!(@.a == 2))`, `$[*] ? ((@ > 1) is unknown)`,
	`$.track.segments[*] ? (@.hr > 100)."at"`, `$.track.segments.hr`, `strict $.track.segments.hr`, `$.track.segments[*].hr ? (@ > $limit)`,
	`$.a + 2`, `-$.b[0]`, `$.b + 1`, `$.a / 0`, `$.a * 2.5 - 1`, `7 % 4`, `$.a.type()`, `$[*].type()`, `$.b.size()`, `$.size()`, `$.a.double()`, `$.double()`, `$.abs()`, `(-12.7).abs()`, `(-12.7).floor()`, `12.3.ceiling()`,
	`$.a == 1`, `$.a > "x"`, `$.nope > 1`, `$.d.e == null`, `$.d.f == true`, `$[3][*]`, `"lit"`, `1.5e2`, `true`, `null`, `$var`, `$limit`,
	`$.b[*].c like_regex "x"`, `$[`, `$.`, `@`, `last`, `$ ? (@`, `$ ?? `, `exists($.a)`, `strict exists($.a.b.c)`, `$.b[0 to 1] ? (@ < 2)`, ``, `$.a.foo()`, `(1 + 2) * 3`, `1 + 2 * 3`, `- 1 + 2`, `$ ? (@.b[*] == 2)`, `strict $ ? (@.b[*] == 2)`, `$."b"[0]`, `$ . a`, `$.a /* note */`,
}

func TestGoldenJSONPath(t *testing.T) {
	type probe struct {
		fn        string
		doc, path string
	}
	var probes []probe
	for _, fn := range []string{"jsonb_path_query_array", "jsonb_path_exists", "jsonb_path_match"} {
		for _, d := range pathDocs {
			for _, p := range jsonPaths {
				probes = append(probes, probe{fn, d, p})
			}
		}
	}
	const vars = `{"limit": 100}`
	if *psqlConn != "" {
		var stmts []string
		for _, p := range probes {
			quote := func(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" }
			stmts = append(stmts, fmt.Sprintf("select %s(%s, %s, %s)::text", p.fn, quote(p.doc), quote(p.path), quote(vars)))
		}
		writeGolden(t, "jsonpath.txt", askPSQL(t, stmts))
	}
	want := readGolden(t, "jsonpath.txt")
	if len(want) != len(probes) {
		t.Fatalf("%d answers for %d probes", len(want), len(probes))
	}
	for i, p := range probes {
		lit := func(s string) Expr {
			return &Const{Value: value.NewString(value.Unknown, s), Typ: value.Of(value.Unknown)}
		}
		r, err := ResolveFunc(p.fn, []value.Type{value.Of(value.Unknown), value.Of(value.Unknown), value.Of(value.Unknown)}, CallShape{})
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		if e, err := r.Build([]Expr{lit(p.doc), lit(p.path), lit(vars)}, 0); err != nil {
			got = goldenError(err)
		} else {
			got = evalGolden(e)
		}
		if !sameAnswer(nil, got, want[i]) {
			t.Errorf("%s(%s, %s): got %s, want %s", p.fn, p.doc, p.path, got, want[i])
		}
	}
}
