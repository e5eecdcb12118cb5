package sql

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
)

// The expected messages and positions are those of PostgreSQL 15. TestAgainstPostgres checks more
// cases against a real server.
func TestErrors(t *testing.T) {
	for _, c := range [...]struct {
		text, message string
		position      int
	}{
		{"SELEC 1", `syntax error at or near "SELEC"`, 1},
		{"SELECT 1 +", `syntax error at end of input`, 11},
		{"SELECT 'é' é é", `syntax error at or near "é"`, 14},
		{"SELECT 'abc", `unterminated quoted string at or near "'abc"`, 8},
		{"SELEC 'abc", `syntax error at or near "SELEC"`, 1},
		{"SELECT 123abc", `trailing junk after numeric literal at or near "123abc"`, 8},
		{"SELECT /* a", `unterminated /* comment at or near "/* a"`, 8},
		{`SELECT ""`, `zero-length delimited identifier at or near """"`, 8},
		{"SELECT a < b < c", `syntax error at or near "<"`, 14},
		{"SELECT 1 LIMIT 1, 2", `LIMIT #,# syntax is not supported`, 10},
		{"SELECT a FROM t WHERE", `syntax error at end of input`, 22},
		{"INSERT INTO t (a, b VALUES (1)", `syntax error at or near "VALUES"`, 21},
		{"SELECT 1; SELEC", `syntax error at or near "SELEC"`, 11},
		{"CREATE TABLE t (a int,)", `syntax error at or near ")"`, 23},
		{"INSERT INTO t {a: 1, a: 2}", `duplicate field "a" in a document`, 22},
		{"SELECT U&'\\12'", "invalid Unicode escape", 11},
	} {
		_, err := Parse(c.text)
		e, ok := dberr.As(err)
		if !ok {
			t.Errorf("%s: no error, want %s", c.text, c.message)
			continue
		}
		if e.Message != c.message || e.Position != c.position {
			t.Errorf("%s:\ngot  %s at %d\nwant %s at %d", c.text, e.Message, e.Position, c.message, c.position)
		}
	}
}

// Nesting beyond the limit must produce an error, never a stack overflow.
func TestDepth(t *testing.T) {
	const n = 10_000
	for name, text := range map[string]string{
		"parentheses":  "SELECT " + strings.Repeat("(", n) + "1" + strings.Repeat(")", n),
		"unclosed":     "SELECT " + strings.Repeat("(", n),
		"chain":        "SELECT 1" + strings.Repeat(" + 1", n),
		"not":          "SELECT " + strings.Repeat("NOT ", n) + "true",
		"minus":        "SELECT " + strings.Repeat("- ", n) + "a",
		"casts":        "SELECT 1" + strings.Repeat("::int", n),
		"calls":        "SELECT " + strings.Repeat("f(", n) + strings.Repeat(")", n),
		"arrays":       "SELECT ARRAY" + strings.Repeat("[", n) + strings.Repeat("]", n),
		"queries":      strings.Repeat("SELECT (", n) + "1" + strings.Repeat(")", n),
		"from":         strings.Repeat("SELECT * FROM (", n) + "t" + strings.Repeat(")", n),
		"from parens":  "SELECT * FROM " + strings.Repeat("(", n) + "t" + strings.Repeat(")", n),
		"joins":        "SELECT * FROM t" + strings.Repeat(" CROSS JOIN t", n),
		"join ons":     "SELECT * FROM t" + strings.Repeat(" JOIN t", n) + strings.Repeat(" ON true", n),
		"unions":       "SELECT 1" + strings.Repeat(" UNION SELECT 1", n),
		"query parens": strings.Repeat("(", n) + "SELECT 1" + strings.Repeat(")", n),
		"documents":    "INSERT INTO t " + strings.Repeat("{a: ", n) + "1" + strings.Repeat("}", n),
		"doc arrays":   "INSERT INTO t {a: " + strings.Repeat("[", n) + strings.Repeat("]", n) + "}",
		"case":         "SELECT " + strings.Repeat("CASE WHEN ", n) + "1",
		"ctes":         strings.Repeat("WITH a AS (", n) + "SELECT 1",
		"sets":         "SELECT 1 GROUP BY " + strings.Repeat("GROUPING SETS (", n) + "1" + strings.Repeat(")", n),
		"fields":       "SELECT (a)" + strings.Repeat(".b", n),
		"subscripts":   "SELECT a" + strings.Repeat("[1].b", n) + " FROM (SELECT 1) t",
		"explain":      strings.Repeat("EXPLAIN ", n) + "SELECT 1",
		"schema":       strings.Repeat("CREATE SCHEMA a ", n),
	} {
		_, err := Parse(text)
		if !errors.Is(err, dberr.StatementTooComplex) && !errors.Is(err, dberr.SyntaxError) {
			t.Errorf("%s: %v, want statement_too_complex", name, err)
		}
		if errors.Is(err, dberr.SyntaxError) && name != "explain" && name != "subscripts" {
			t.Errorf("%s: %v, want statement_too_complex", name, err)
		}
	}
	// A long chain of AND becomes one node and does not count as nesting.
	if _, err := Parse("SELECT 1 WHERE a" + strings.Repeat(" AND a", 5*n)); err != nil {
		t.Error(err)
	}
}

func TestSpans(t *testing.T) {
	text := "  SELECT 1 ; ;-- nothing\n/* before */ SELECT 2 -- after\n; PREPARE p AS SELECT 3"
	all, err := Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, s := range all {
		got = append(got, text[s.Start:s.End])
	}
	if want := []string{"SELECT 1", "SELECT 2", "PREPARE p AS SELECT 3"}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	p := all[2].Stmt.(*ast.Prepare)
	if got := text[p.Start:p.End]; got != "SELECT 3" {
		t.Errorf("prepared statement is %q", got)
	}
}

// The words of NodeDB-specific statements remain valid as names.
func TestExtensionWordsAreNames(t *testing.T) {
	for _, text := range []string{
		"SELECT match, depth, search, graph, collection, upsert, describe, live, topic FROM search match",
		"CREATE TABLE collection (describe int, upsert text)", "SELECT search(1), match(2)",
		"INSERT INTO upsert VALUES (1)", "DROP TABLE collection", "SHOW collections.x", "ALTER TABLE collection RENAME TO graph",
	} {
		if _, err := Parse(text); err != nil {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestStatementKinds(t *testing.T) {
	for text, want := range map[string]string{
		"UPSERT INTO t {a: 1}":    "*ast.Insert",
		"CREATE COLLECTION users": "*ast.CreateTable",
		"CREATE COLLECTION s TYPE KEY_VALUE (key text PRIMARY KEY) WITH (ttl = '1h')":                      "*ast.CreateTable",
		"CREATE COLLECTION o TYPE DOCUMENT STRICT (c text, id text, PRIMARY KEY (c, id)) PARTITION BY (c)": "*ast.CreateTable",
		"DESCRIBE users":                                "*ast.Describe",
		"SHOW INDEXES ON users":                         "*ast.ShowObjects",
		"SHOW search_path":                              "*ast.Show",
		"SHOW TRANSACTION ISOLATION LEVEL":              "*ast.Show",
		"CREATE INDEX ON users ((profile->>'city'))":    "*ast.CreateIndex",
		"GRAPH TRAVERSE IN people FROM 'alice' DEPTH 3": "*ast.Unsupported",
		"CREATE TRIGGER t AFTER INSERT ON o FOR EACH ROW AS BEGIN INSERT INTO a VALUES (CASE WHEN true THEN 1 END); DELETE FROM b; END": "*ast.Unsupported",
		"CREATE FUNCTION f() RETURNS int AS 'x' LANGUAGE sql":                                                                           "*ast.CreateRoutine",
		"SELECT * FROM t AS OF SYSTEM TIME now() - interval '1h'":                                                                       "*ast.Select",
		"BEGIN AS OF SYSTEM TIME '2024-01-01'":                                                                                          "*ast.Transaction",
		"CREATE TABLE a AS SELECT 1":                                                                                                    "*ast.CreateTableAs",
		"SET SESSION CHARACTERISTICS AS TRANSACTION READ ONLY":                                                                          "*ast.SetTransaction",
		"SET TIME ZONE INTERVAL '+00:00' HOUR TO MINUTE":                                                                                "*ast.SetVar",
		"CREATE USER alice PASSWORD 'x'":                                                                                                "*ast.CreateRole",
	} {
		all, err := Parse(text)
		if err != nil || len(all) != 1 {
			t.Errorf("%s: %v", text, err)
			continue
		}
		if got := fmt.Sprintf("%T", all[0].Stmt); got != want {
			t.Errorf("%s is %s, want %s", text, got, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, text := range errorTexts {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		all, err := Parse(text)
		if err != nil {
			if e, ok := dberr.As(err); !ok || e.Position < 0 || e.Position > len(text)+1 {
				t.Fatalf("%#v", err)
			}
			return
		}
		end := 0
		for _, s := range all {
			if s.Stmt == nil || s.Start < end || s.End <= s.Start || s.End > len(text) {
				t.Fatalf("span [%d,%d) of %q", s.Start, s.End, text)
			}
			end = s.End
		}
	})
}
