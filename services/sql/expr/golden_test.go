package expr

import (
	"bufio"
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/session"
	"nodedb.internal/services/sql/value"
)

// The golden files hold PostgreSQL 15's results. Regenerate them with
//
//	go test -run TestGolden -psql 'host=/path user=postgres'
//
// against a server with TimeZone UTC and locale C.
var psqlConn = flag.String("psql", "", "connection string of a PostgreSQL 15 to make the golden files with")

// samples holds literals by type. Functions are called with combinations of them.
var samples = map[string][]string{
	"bool":        {"true", "false"},
	"int2":        {"0", "1", "-1", "7", "32767", "-32768"},
	"int4":        {"0", "1", "-1", "2", "5", "100", "2147483647", "-2147483648"},
	"int8":        {"0", "1", "-1", "3", "1000000", "9223372036854775807", "-9223372036854775808"},
	"float4":      {"0", "1.5", "-2.25", "3.4e38", "1e-40", "NaN", "Infinity"},
	"float8":      {"0", "1", "-1", "0.5", "2.5", "-3.7", "1e300", "1e-300", "NaN", "Infinity", "-Infinity", "45"},
	"numeric":     {"0", "1", "-1", "1.50", "-2.5", "123456789012345678901234567890.123", "0.000001", "NaN", "Infinity", "10"},
	"text":        {"", "a", "abc", "Hello World", "äöü€", "a%c", "a_c", "  pad ", "b+", "12", "x\\y", "a,b,,c"},
	"varchar":     {"", "abc", "xyz "},
	"bpchar":      {"", "abc", "abc  "},
	"name":        {"", "abc", "Name"},
	"char":        {"a", "b"},
	"bytea":       {"", "\\x00ff10", "abc", "\\x616263"},
	"date":        {"2000-01-01", "2024-02-29", "1999-12-31", "infinity", "0044-03-15 BC"},
	"time":        {"00:00:00", "12:34:56.789", "24:00:00"},
	"timetz":      {"00:00:00+00", "12:34:56.789-05"},
	"timestamp":   {"2000-01-01 00:00:00", "2024-02-29 13:14:15.678901", "1999-12-31 23:59:59", "-infinity"},
	"timestamptz": {"2000-01-01 00:00:00+00", "2024-02-29 13:14:15.678901+02", "infinity"},
	"bit":         {"101", "001", "111", "010"},
	"varbit":      {"101", "", "1111", "0"},
	"interval":    {"0", "1 day", "1 month -2 days 03:04:05.678", "-1 year", "36 hours", "10 minutes"},
	"uuid":        {"00000000-0000-0000-0000-000000000000", "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"},
	"json":        {"null", "1", "\"s\"", "[1, 2,3]", "{\"a\":1, \"b\":{\"c\":[true,null]}}", "[]"},
	"jsonb":       {"null", "1.50", "\"s\"", "[1, 2,3]", "{\"a\":1, \"b\":{\"c\":[true,null]}}", "[\"a\",\"b\"]", "{}"},
	"oid":         {"0", "16", "4294967295"},
	"text[]":      {"{}", "{a}", "{a,b,NULL}", "{b,c}", "{0,1}"},
	"int4[]":      {"{}", "{1,2,3}", "{1,NULL}", "{{1,2},{3,4}}", "[0:1]={5,6}"},
	"anyelement":  {"1", "2", "NULL"},
	"any":         {"1", "NULL"},
	"anyarray":    {"{}", "{1,2,3}", "{3,NULL}", "{{1,2},{3,4}}", "[0:1]={5,6}"},
	"xid":         {"1", "2"},
	"cid":         {"1", "2"},
}

// sampleType returns the key in samples and the actual type to use for a declared type.
func sampleType(t value.Type) (name string, actual value.Type) {
	switch t.Kind {
	case value.AnyElement, value.AnyNonArray, value.AnyCompatible, value.Any:
		return "anyelement", value.Of(value.Int4)
	case value.AnyArray, value.AnyCompatibleArray:
		return "anyarray", value.ArrayOf(value.Int4)
	case value.Array:
		return t.Elem.String() + "[]", t
	}
	return t.Kind.String(), t
}

// goldenCase is one call and PostgreSQL's result. The result is the value's text, "-" for NULL, or
// "!SQLSTATE message" for an error.
type goldenCase struct {
	id     FuncID
	args   []string // literals, or "NULL"
	answer string
}

func (g *goldenCase) line() string {
	out := strconv.Itoa(int(g.id))
	for _, a := range g.args {
		out += "\t" + strconv.Quote(a)
	}
	return out + "\t" + g.answer
}

func parseGolden(line string) (g goldenCase, err error) {
	parts := strings.Split(line, "\t")
	id, err := strconv.Atoi(parts[0])
	if err != nil {
		return g, err
	}
	g.id = FuncID(id)
	for _, p := range parts[1 : len(parts)-1] {
		a, err := strconv.Unquote(p)
		if err != nil {
			return g, err
		}
		g.args = append(g.args, a)
	}
	g.answer = parts[len(parts)-1]
	return g, nil
}

// notGolden reports whether f is left out of the golden files, for example because its result
// depends on the server, on randomness or on the clock.
func notGolden(f *Overload) bool {
	if f.Kind != KindFunction || f.RetSet || f.Volatility == Volatile || f.ID >= 20000 {
		return true
	}
	for _, d := range slices.Concat(session.Functions, objectTable) {
		if d.ID == f.ID {
			return true
		}
	}
	switch f.Name {
	case "now", "transaction_timestamp", "statement_timestamp", "clock_timestamp", "convert_from", "convert_to":
		return true
	case "age":
		return len(f.Args) == 1
	}
	return false
}

// knownDifference reports whether a call is known to differ from PostgreSQL 15, for example on
// overflows that PostgreSQL does not detect and time zones given as bare numbers.
func knownDifference(f *Overload, args []string) bool {
	has := func(lits ...string) bool {
		for _, l := range lits {
			if slices.Contains(args, l) {
				return true
			}
		}
		return false
	}
	switch f.ID {
	case 668, 669, 1200, 1703, 1961, 1967, 1968, 1969: // casts that apply a typmod
		return true
	}
	switch f.Name {
	case "make_interval":
		return has("2147483647", "-2147483648")
	case "age":
		return has("infinity", "-infinity")
	case "timezone":
		return has("12", "infinity", "-infinity")
	case "right":
		return has("-2147483648")
	case "regclass":
		return true
	case "to_char":
		return f.Args[0].Kind == value.Interval && has("IYY IY I YYY YY Y IDDD", "J") || has("99V99") && has("-2147483648")
	case "jsonb_set", "jsonb_set_lax", "jsonb_insert", "jsonb_delete_path":
		return has("{a,b,NULL}") // path traversal never reaches the NULL
	case "round", "trunc":
		return has("2147483647")
	}
	return false
}

func goldenCalls() []goldenCase {
	var out []goldenCase
	for _, f := range Functions() {
		if notGolden(f) {
			continue
		}
		args := f.Args
		if f.Variadic && args[len(args)-1].Kind == value.Any {
			args = append(args[:len(args):len(args)], value.Of(value.Any))
		}
		lists := make([][]string, len(args))
		total := 1
		for i, t := range args {
			name, _ := sampleType(t)
			lists[i] = literalsOf(f, min(i, len(f.Args)-1), name)
			total *= len(lists[i])
		}
		if total == 0 {
			continue
		}
		rnd := rand.New(rand.NewPCG(uint64(f.ID), 1))
		most := 24
		if argSamples[f.Name] != nil {
			most = 150
		}
		for n := range min(total, most) {
			if total > most {
				n = rnd.IntN(total)
			}
			g := goldenCase{id: f.ID}
			for _, l := range lists {
				g.args = append(g.args, l[n%len(l)])
				n /= len(l)
			}
			if !knownDifference(f, g.args) {
				out = append(out, g)
			}
		}
	}
	return out
}

// sql returns the call as an SQL statement.
func (g *goldenCase) sql() string {
	f := Lookup(g.id)
	var args []string
	for i, a := range g.args {
		t := f.Args[min(i, len(f.Args)-1)]
		_, actual := sampleType(t)
		lit := "NULL"
		if a != "NULL" {
			lit = "E'" + strings.NewReplacer(`\`, `\\`, `'`, `''`).Replace(a) + "'"
		}
		name := value.FormatType(actual)
		if actual.Kind == value.Char {
			name = `"char"`
		}
		if actual.Kind == value.Bpchar {
			name = "bpchar"
		}
		if actual.Kind == value.Bit { // bit alone is bit(1)
			name = `"bit"`
		}
		args = append(args, lit+"::"+name)
		if f.Variadic && i == len(f.Args)-1 && t.Kind != value.Any {
			args[i] = "VARIADIC " + args[i]
		}
	}
	return fmt.Sprintf("select pg_catalog.%q(%s)::text", f.Name, strings.Join(args, ", "))
}

// eval returns NodeDB's result in the format of the golden files.
func (g *goldenCase) eval() string {
	f := Lookup(g.id)
	types := make([]value.Type, len(g.args))
	args := make([]Expr, len(g.args))
	for i, a := range g.args {
		_, types[i] = sampleType(f.Args[min(i, len(f.Args)-1)])
		c := &Const{Typ: types[i]}
		if a != "NULL" {
			v, err := value.Parse(types[i], a, nil)
			if err != nil {
				return "parse " + goldenError(err)
			}
			c.Value = v
		}
		args[i] = c
	}
	b, err := unifyPolymorphic(declared(f, len(args)), types)
	if err != nil {
		return goldenError(err)
	}
	ret, err := b.resolveType(f.Ret)
	if err != nil {
		return goldenError(err)
	}
	return evalGolden(&Call{Func: f.ID, Args: args, Typ: ret})
}

func declared(f *Overload, n int) []value.Type {
	ts := append([]value.Type(nil), f.Args...)
	for len(ts) < n {
		ts = append(ts, ts[len(ts)-1])
	}
	return ts
}

func evalGolden(e Expr) string {
	fn, err := Compile(&Cast{X: e, To: value.Of(value.Text), Explicit: true})
	if err != nil {
		return goldenError(err)
	}
	v, err := fn(&Ctx{}, nil, 0)
	if err != nil {
		return goldenError(err)
	}
	if v.IsNull() {
		return "-"
	}
	return goldenText(v.Str())
}

// goldenText quotes as PostgreSQL's to_json does.
func goldenText(s string) string {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	e.Encode(s)
	return strings.TrimSuffix(b.String(), "\n")
}

func goldenError(err error) string {
	e := dberr.From(err)
	return "!" + e.Code.SQLState() + " " + strings.ReplaceAll(e.Message, "\n", " ")
}

// askPSQL runs statements that each return one value, and returns the results in the format of the
// golden files.
func askPSQL(t *testing.T, stmts []string) []string {
	t.Helper()
	var in bytes.Buffer
	in.WriteString(`\set QUIET on
set client_min_messages = error;
set timezone = 'UTC';
create or replace function pg_temp.ev(s text) returns text language plpgsql as $f$
declare r text;
begin
  execute s into r;
  return coalesce(to_json(r)::text, '-');
exception when others then
  return '!' || sqlstate || ' ' || replace(sqlerrm, E'\n', ' ');
end $f$;
`)
	for _, s := range stmts {
		fmt.Fprintf(&in, "select pg_temp.ev($qq$%s$qq$);\n", s)
	}
	cmd := exec.Command("psql", "-XAtq", *psqlConn)
	cmd.Stdin = &in
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSuffix(string(out), "\n"), "\n")
	if len(lines) != len(stmts) {
		t.Fatalf("%d answers to %d statements", len(lines), len(stmts))
	}
	return lines
}

func goldenPath(name string) string { return filepath.Join("testdata", name) }

func writeGolden(t *testing.T, name string, lines []string) {
	t.Helper()
	if err := os.WriteFile(goldenPath(name), []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
}

func readGolden(t *testing.T, name string) []string {
	t.Helper()
	b, err := os.ReadFile(goldenPath(name))
	if err != nil {
		t.Fatal(err)
	}
	var lines []string
	sc := bufio.NewScanner(bytes.NewReader(b))
	sc.Buffer(nil, 1<<20)
	for sc.Scan() {
		lines = append(lines, sc.Text())
	}
	return lines
}

// sameAnswer compares two results. It tolerates differences in the last digit of floats and in the
// wording of errors, but error codes must match.
func sameAnswer(f *Overload, got, want string) bool {
	if got == want {
		return true
	}
	if strings.HasPrefix(want, "!") {
		return strings.HasPrefix(got, "!") && len(got) > 6 && got[:6] == want[:6]
	}
	if f == nil || f.Ret.Kind != value.Float8 {
		return false
	}
	a, err1 := strconv.ParseFloat(strings.Trim(got, `"`), 64)
	b, err2 := strconv.ParseFloat(strings.Trim(want, `"`), 64)
	if err1 != nil || err2 != nil {
		return false
	}
	d := a - b
	if d < 0 {
		d = -d
	}
	return d <= 4e-15*max(a, -a, 1e-300)
}

func TestGoldenFunctions(t *testing.T) {
	if *psqlConn != "" {
		cases := goldenCalls()
		stmts := make([]string, len(cases))
		for i := range cases {
			stmts[i] = cases[i].sql()
		}
		var lines []string
		for i, a := range askPSQL(t, stmts) {
			cases[i].answer = a
			lines = append(lines, cases[i].line())
		}
		writeGolden(t, "functions.txt", lines)
	}
	for _, line := range readGolden(t, "functions.txt") {
		g, err := parseGolden(line)
		if err != nil {
			t.Fatal(err)
		}
		f := Lookup(g.id)
		if f == nil {
			t.Errorf("function %d is gone", g.id)
			continue
		}
		if got := g.eval(); !sameAnswer(f, got, g.answer) {
			t.Errorf("%s: got %s, want %s", g.sql(), got, g.answer)
		}
	}
}
