package format

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/testkit/corpus"
)

// strip clears every position in a tree, so that trees from different texts can be compared.
func strip(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if !v.IsNil() {
			strip(v.Elem())
		}
	case reflect.Slice:
		for i := range v.Len() {
			strip(v.Index(i))
		}
	case reflect.Struct:
		for i := range v.NumField() {
			switch name := v.Type().Field(i).Name; {
			case strings.HasSuffix(name, "At"):
				v.Field(i).SetInt(0)
			case name == "Word":
				v.Field(i).SetBool(false)
			default:
				strip(v.Field(i))
			}
		}
	}
}

// The formatter's output must parse to the same tree.
func TestFormatRoundTrip(t *testing.T) {
	texts := append([]string{}, formatTexts...)
	if testing.Short() {
		t.Skip()
	}
	var regress []string
	t.Run("regress", func(t *testing.T) {
		corpus.Read(t, "pg-regress.json", &regress)
	})
	texts = append(texts, regress...)
	for _, text := range texts {
		all, err := sql.Parse(text)
		if err != nil || len(all) != 1 {
			continue
		}
		switch all[0].Stmt.(type) {
		case *ast.Select, *ast.Insert, *ast.Update, *ast.Delete, *ast.CreateSequence, *ast.AlterSequence:
		default:
			continue
		}
		if strings.Contains(strings.ToLower(text), "xml") || strings.Contains(text, "IS DOCUMENT") {
			continue // the parser does not keep all parts of XML expressions
		}
		var f formatter
		switch s := all[0].Stmt.(type) {
		case *ast.CreateSequence:
			f.createSequence(s)
		case *ast.AlterSequence:
			f.alterSequence(s)
		default:
			f.writeStatement(s)
		}
		again, err := sql.Parse(f.String())
		if err != nil || len(again) != 1 {
			t.Errorf("%v\nof   %s\nfrom %s", err, f.String(), text)
			continue
		}
		strip(reflect.ValueOf(all[0].Stmt))
		strip(reflect.ValueOf(again[0].Stmt))
		if !reflect.DeepEqual(all[0].Stmt, again[0].Stmt) {
			t.Errorf("another tree\nof   %s\nfrom %s", f.String(), text)
		}
	}
}

var formatTexts = []string{
	"SELECT a + b * c - (d - e), -x, - 5 ^ 2, NOT a AND b OR c, a IS NOT NULL, (a).b, (a).*, a[1][2:3], $1.x",
	"SELECT CASE a WHEN 1 THEN 2 ELSE 3 END, interval '1' hour to second(3), timestamp(3) with time zone 'now'",
	"SELECT x::int[], CAST(x AS varchar(10)), substring(a from 1 for 2), trim(both 'x' from y), extract(year from z)",
	`SELECT "select", "a b".c, 'it''s', E'a\\b', sum(x) FILTER (WHERE y) OVER (PARTITION BY z ORDER BY w DESC NULLS LAST)`,
	"INSERT INTO t { name: 'Bob', tags: ['a', 'b'], \"Key\": { x: 1 } } RETURNING *",
	"INSERT INTO t (id) OVERRIDING SYSTEM VALUE VALUES (nextval('s'))", "INSERT INTO t OVERRIDING USER VALUE SELECT 1",
	`CREATE TEMP SEQUENCE IF NOT EXISTS "S".s AS smallint INCREMENT BY -2 MINVALUE -9223372036854775808 MAXVALUE +7
		START WITH 3 CACHE 20 CYCLE OWNED BY s.t.c`,
	"CREATE UNLOGGED SEQUENCE s NO MINVALUE NO MAXVALUE NO CYCLE OWNED BY NONE AS int4",
	"ALTER SEQUENCE IF EXISTS s RESTART", "ALTER SEQUENCE s RESTART WITH -1 OWNED BY t.c",
}

func TestFormatExpr(t *testing.T) {
	for _, c := range [...][2]string{
		{"now()", "now()"},
		{"total>0", "total > 0"},
		{"(a+1)*2 > b and c", "(((a + 1) * 2) > b) AND c"},
		{"a = 'x'::text or b is null", "(a = 'x'::text) OR (b IS NULL)"},
		{"profile->>'city'", "profile ->> 'city'"},
		{"-1", "-1"},
		{"-(-2147483648)", "2147483648"},
		{"\"A\".b", `"A".b`},
		{"nextval('s')", "nextval('s')"},
		{"current_timestamp(3)", "CURRENT_TIMESTAMP(3)"},
		{"1::numeric(10,2)", "(1)::numeric(10, 2)"},
		{"x at time zone 'UTC'", "x AT TIME ZONE 'UTC'"},
		{"a like 'b' escape 'c'", "a LIKE 'b' ESCAPE 'c'"},
		{"left(a, 1)", "left(a, 1)"},
	} {
		x, err := sql.ParseExpr(c[0])
		if err != nil {
			t.Errorf("%s: %v", c[0], err)
			continue
		}
		if got := Expr(x); got != c[1] {
			t.Errorf("Format(%s) = %s, want %s", c[0], got, c[1])
		}
	}
}

// Whatever the formatter writes for a statement that parsed must parse too.
func FuzzFormat(f *testing.F) {
	for _, text := range formatTexts {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		all, err := sql.Parse(text)
		if err != nil {
			return
		}
		for _, s := range all {
			var w formatter
			switch s.Stmt.(type) {
			case *ast.Select, *ast.Insert, *ast.Update, *ast.Delete:
				w.writeStatement(s.Stmt)
				if _, err := sql.Parse(w.String()); err != nil && !strings.Contains(strings.ToLower(text), "xml") &&
					!errors.Is(err, dberr.StatementTooComplex) {
					t.Fatalf("%v\nof   %s\nfrom %s", err, w.String(), text)
				}
			}
		}
	})
}
