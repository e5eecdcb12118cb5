package expr

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/extension"
	"nodedb.internal/services/sql/value"
)

var resolveTypes = strings.Fields(`unknown bool int2 int4 int8 float4 float8 numeric text varchar bpchar name char bytea
	date time timetz timestamp timestamptz interval uuid json jsonb oid regclass int4[] text[] numeric[] int2vector`)

// psqlNull returns an SQL expression for a NULL of the type.
func psqlNull(t string) string {
	if t == "unknown" {
		return "NULL"
	}
	if t == "char" {
		return `NULL::"char"`
	}
	return "NULL::" + t
}

// resolveAnswer summarizes a resolution as the result type, "?" if the call is ambiguous, or "!" if
// nothing matches.
func resolveAnswer(r Resolution, err error) string {
	switch {
	case err == nil:
		t := r.Ret
		if t.Kind == value.Bpchar {
			return "character"
		}
		return value.FormatType(t)
	case dberr.CodeOf(err) == dberr.AmbiguousFunction:
		return "?"
	}
	return "!"
}

// psqlAnswer converts a golden result of pg_typeof to the format of resolveAnswer.
func psqlAnswer(a string) string {
	switch {
	case strings.HasPrefix(a, `"`):
		var s string
		json.Unmarshal([]byte(a), &s)
		return s
	case strings.HasPrefix(a, "!42725"):
		return "?"
	}
	return "!"
}

func operatorNames() []string {
	var names []string
	for _, o := range Operators() {
		if o.ID < 20000 && !slices.Contains(names, o.Name) {
			names = append(names, o.Name)
		}
	}
	return names
}

// Each line of operators.txt lists an operator and its result type for all pairs of resolveTypes.
// Pairs that cause an error are omitted.
func TestGoldenOperatorTypes(t *testing.T) {
	type pair struct{ l, r string }
	var pairs []pair
	for _, r := range resolveTypes {
		pairs = append(pairs, pair{"", r})
		for _, l := range resolveTypes {
			pairs = append(pairs, pair{l, r})
		}
	}
	if *psqlConn != "" {
		var lines []string
		for _, op := range operatorNames() {
			var stmts []string
			for _, p := range pairs {
				l := ""
				if p.l != "" {
					l = psqlNull(p.l)
				}
				stmts = append(stmts, fmt.Sprintf("select pg_typeof(%s %s %s)", l, op, psqlNull(p.r)))
			}
			line := op
			for i, a := range askPSQL(t, stmts) {
				if op == "@@" && pairs[i].l != "jsonb" {
					continue // skip the text search operator
				}
				if a = psqlAnswer(a); a != "!" {
					line += "\t" + pairs[i].l + "," + pairs[i].r + "=" + a
				}
			}
			lines = append(lines, line)
		}
		writeGolden(t, "operators.txt", lines)
	}
	for _, line := range readGolden(t, "operators.txt") {
		parts := strings.Split(line, "\t")
		want := map[pair]string{}
		for _, p := range parts[1:] {
			types, ret, _ := strings.Cut(p, "=")
			l, r, _ := strings.Cut(types, ",")
			want[pair{l, r}] = ret
		}
		for _, p := range pairs {
			var l value.Type
			if p.l != "" {
				l = sigType(p.l)
			}
			res, err := ResolveOperator(parts[0], l, sigType(p.r))
			got := resolveAnswer(res, err)
			if err == nil && extension.Of(res.Func.Name) != nil {
				got = "!" // PostgreSQL was asked without extensions, and the binder checks for them.
			}
			w := want[p]
			if w == "" {
				w = "!"
			}
			// PostgreSQL reports more ambiguous operators, because it has more types.
			if got != w && w != "?" && !(parts[0] == "@@" && p.l != "jsonb") {
				t.Errorf("%s %s %s: got %s, want %s", p.l, parts[0], p.r, got, w)
			}
		}
	}
}

// Each line of calls.txt is a call with NULLs of certain types, and the type of
// its result.
func TestGoldenCallTypes(t *testing.T) {
	if *psqlConn != "" {
		var calls, stmts []string
		seen := map[string]bool{}
		for _, f := range Functions() {
			if notGolden(f) || strings.HasSuffix(f.Name, "_build_object") || len(f.Args) == 0 || len(f.Args) > 3 || seen[fmt.Sprint(f.Name, len(f.Args))] {
				continue
			}
			seen[fmt.Sprint(f.Name, len(f.Args))] = true
			rnd := rand.New(rand.NewPCG(uint64(f.ID), 2))
			for range 12 {
				types := make([]string, len(f.Args))
				nulls := make([]string, len(f.Args))
				for i := range types {
					types[i] = resolveTypes[rnd.IntN(len(resolveTypes))]
					// Half of the time, use the type that the function declares.
					if k := f.Args[i].Kind.String(); rnd.IntN(2) == 0 && slices.Contains(resolveTypes, k) {
						types[i] = k
					}
					nulls[i] = psqlNull(types[i])
				}
				calls = append(calls, f.Name+"\t"+strings.Join(types, " "))
				stmts = append(stmts, fmt.Sprintf("select pg_typeof(pg_catalog.%q(%s))", f.Name, strings.Join(nulls, ", ")))
			}
		}
		for i, a := range askPSQL(t, stmts) {
			calls[i] += "\t" + psqlAnswer(a)
		}
		writeGolden(t, "calls.txt", calls)
	}
	for _, line := range readGolden(t, "calls.txt") {
		parts := strings.Split(line, "\t")
		got := resolveAnswer(ResolveFunc(parts[0], sigTypes(parts[1]), CallShape{}))
		if got != parts[2] && parts[2] != "?" {
			t.Errorf("%s(%s): got %s, want %s", parts[0], parts[1], got, parts[2])
		}
	}
}
