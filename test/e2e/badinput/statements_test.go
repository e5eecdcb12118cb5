package badinput

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/services/testkit/length"
)

// list joins n strings that f generates.
func list(n int, sep string, f func(i int) string) string {
	var b strings.Builder
	for i := range n {
		if i > 0 {
			b.WriteString(sep)
		}
		b.WriteString(f(i))
	}
	return b.String()
}

func repeat(s string, n int) string { return strings.Repeat(s, n) }

// deep nests x in n pairs of open and end.
func deep(open string, n int, x, end string) string {
	return repeat(open, n) + x + repeat(end, n)
}

// immense lists statements that are enormous or need enormous resources. If ok is set the statement
// may succeed, and otherwise it must fail. If want is empty, any SQLSTATE except XX000 is
// acceptable.
var immense = []struct {
	name, text string
	ok         bool
	want       string
}{
	{"parentheses", "SELECT " + deep("(", 10_000, "1", ")"), true, "54001"},
	{"a million parentheses", "SELECT " + deep("(", 1_000_000, "1", ")"), false, "54001"},
	{"open parentheses", "SELECT " + repeat("(", 1_000_000), false, "54001 42601"},
	{"sums", "SELECT 1" + repeat("+1", 10_000), true, "54001"},
	{"a million sums", "SELECT 1" + repeat("+1", 1_000_000), true, "54001"},
	{"sums of columns", "SELECT g" + repeat("+g", 100_000) + " FROM generate_series(1,2) g", true, "54001"},
	{"minus signs", "SELECT " + repeat("- ", 10_000) + "1", true, "54001"},
	{"NOT", "SELECT " + repeat("NOT ", 100_000) + "true", true, "54001"},
	{"OR", "SELECT g FROM generate_series(1,2) g WHERE g=1" + repeat(" OR g=2", 100_000), true, "54001"},
	{"AND", "SELECT g FROM generate_series(1,2) g WHERE g=1" + repeat(" AND g=1", 100_000), true, "54001"},
	{"CASE", "SELECT " + deep("CASE WHEN true THEN ", 10_000, "1", " END"), true, "54001"},
	{"casts", "SELECT 1" + repeat("::int", 10_000), true, "54001"},
	{"CAST", "SELECT " + deep("CAST(", 10_000, "1", " AS int)"), true, "54001"},
	{"functions", "SELECT " + deep("abs(", 10_000, "1", ")"), true, "54001"},
	{"functions of columns", "SELECT " + deep("abs(", 10_000, "g", ")") + " FROM generate_series(1,2) g", true, "54001"},
	{"arrays", "SELECT " + deep("ARRAY[", 10_000, "1", "]"), false, "54001 54000"},
	{"rows", "SELECT " + deep("ROW(", 10_000, "1", ")"), true, "54001 0A000"},
	{"subscripts", "SELECT ('{1}'::int[])" + repeat("[1]", 10_000), true, ""},
	{"subqueries", "SELECT * FROM " + deep("(SELECT * FROM ", 10_000, "generate_series(1,1)", " x) y"), false, ""},
	{"scalar subqueries", "SELECT " + deep("(SELECT ", 10_000, "1", ")"), true, "54001"},
	{"EXISTS", "SELECT " + deep("EXISTS(SELECT 1 WHERE ", 5_000, "true", ")"), true, "54001"},
	{"UNION ALL", "SELECT 1" + repeat(" UNION ALL SELECT 1", 10_000), true, "54001"},
	{"UNION ALL in parentheses", deep("(SELECT 1 UNION ALL ", 10_000, "SELECT 1", ")"), true, "54001"},
	{"WITH", deep("WITH a AS (", 5_000, "SELECT 1", ") SELECT * FROM a"), true, "54001"},
	{"many CTEs", "WITH a0 AS (SELECT 1 x)" + list(5_000, "", func(i int) string { return fmt.Sprintf(", a%d AS (SELECT * FROM a%d)", i+1, i) }) + " SELECT * FROM a5000", true, "54001"},
	{"CTEs that double", "WITH a0 AS (SELECT 1 x)" + list(40, "", func(i int) string {
		return fmt.Sprintf(", a%d AS (SELECT a.x FROM a%d a, a%d b)", i+1, i, i)
	}) + " SELECT count(*) FROM a40", true, "54001 54000"},
	{"joins", "SELECT count(*) FROM generate_series(1,1) t0" + list(500, "", func(i int) string { return fmt.Sprintf(" JOIN generate_series(1,1) t%d ON true", i+1) }), true, "54001 54000"},
	{"joins in parentheses", "SELECT count(*) FROM " + repeat("(", 10_000) + "wide" + repeat(" CROSS JOIN wide)", 10_000), false, ""},
	{"EXPLAIN", repeat("EXPLAIN ", 10_000) + "SELECT 1", false, "42601"},
	{"comments", "SELECT 1 " + deep("/*", 1_000_000, "", "*/"), true, "54001"},
	{"open comments", "SELECT 1 " + repeat("/*", 1_000_000), false, "42601"},
	{"semicolons", repeat(";", 1_000_000), true, ""},
	{"statements", repeat("SELECT 1;", 20_000), true, "54000"},

	{"numbers IN", "SELECT g FROM generate_series(1,2) g WHERE g IN (" + list(100_000, ",", func(i int) string { return fmt.Sprint(i) }) + ")", true, "54001"},
	{"texts IN", "SELECT 1 WHERE 'x' IN (" + list(100_000, ",", func(i int) string { return fmt.Sprintf("'%d'", i) }) + ")", true, "54001"},
	{"keys IN", "SELECT id FROM wide WHERE id IN (" + list(100_000, ",", func(i int) string { return fmt.Sprint(i) }) + ")", true, "54001 57014"},
	{"NOT IN columns", "SELECT g FROM generate_series(1,2) g WHERE 0 NOT IN (" + list(50_000, ",", func(i int) string { return "g" }) + ")", true, "54001"},
	{"ANY", "SELECT 1 WHERE 5 = ANY ('{" + list(200_000, ",", func(i int) string { return fmt.Sprint(i) }) + "}')", true, ""},
	{"VALUES", "SELECT count(*) FROM (VALUES " + list(50_000, ",", func(i int) string { return fmt.Sprintf("(%d,'x')", i) }) + ") v", true, ""},
	{"ragged VALUES", "VALUES " + list(1000, ",", func(i int) string { return "(" + list(i+1, ",", func(int) string { return "1" }) + ")" }), false, "42601"},
	{"arguments", "SELECT concat(" + list(100_000, ",", func(int) string { return "1" }) + ")", true, "54023 54001"},
	{"elements", "SELECT cardinality(ARRAY[" + list(100_000, ",", func(int) string { return "1" }) + "])", true, "54001"},

	{"1,600 columns", "CREATE TABLE c1600 (" + list(1600, ",", func(i int) string { return fmt.Sprintf("c%d int", i) }) + ")", true, ""},
	{"a row of 1,600", "INSERT INTO c1600 VALUES (" + list(1600, ",", func(i int) string { return fmt.Sprint(i) }) + ")", true, ""},
	{"reading 1,600", "SELECT * FROM c1600", true, ""},
	{"an update of 1,600", "UPDATE c1600 SET " + list(1600, ",", func(i int) string { return fmt.Sprintf("c%d = c%d + 1", i, i) }), true, ""},
	{"1,601 columns", "CREATE TABLE c1601 (" + list(1601, ",", func(i int) string { return fmt.Sprintf("c%d int", i) }) + ")", false, "54011"},
	{"a column more", "ALTER TABLE c1600 ADD COLUMN one_more int", false, "54011"},
	{"100,000 columns", "CREATE TABLE c100000 (" + list(100_000, ",", func(i int) string { return fmt.Sprintf("c%d int", i) }) + ")", false, "54011"},
	{"a list of 2,000", "SELECT " + list(2000, ",", func(i int) string { return fmt.Sprint(i) }), false, "54011"},
	{"three times 1,600", "SELECT * FROM c1600 a, c1600 b, c1600 c", false, "54011"},
	{"too many values", "INSERT INTO wide VALUES (" + list(5000, ",", func(int) string { return "1" }) + ")", false, "42601"},
	{"a key of 100 columns", "CREATE TABLE k100 (" + list(100, ",", func(i int) string { return fmt.Sprintf("c%d int", i) }) + ", PRIMARY KEY (" + list(100, ",", func(i int) string { return fmt.Sprintf("c%d", i) }) + "))", false, "54011"},
	{"an index of 100 columns", "CREATE INDEX ON wide (" + list(100, ",", func(i int) string { return "id" }) + ")", false, "54011"},
	{"GROUP BY", "SELECT 1 FROM generate_series(1,2) g GROUP BY " + list(5000, ",", func(i int) string { return fmt.Sprintf("g+%d", i) }), true, "54011 54001"},
	{"ORDER BY", "SELECT g FROM generate_series(1,2) g ORDER BY " + list(5000, ",", func(i int) string { return fmt.Sprintf("g+%d", i) }), true, "54011 54001"},

	{"a name of 1 MB", "SELECT 1 AS " + repeat("n", 1<<20), true, ""},
	{"a quoted name of 1 MB", `SELECT 1 AS "` + repeat("ü", 1<<19) + `"`, true, ""},
	{"a table of 1 MB", "SELECT * FROM " + repeat("n", 1<<20), false, "42P01"},
	{"a function of 1 MB", "SELECT " + repeat("f", 1<<20) + "()", false, "42883"},
	{"a setting of 1 MB", "SET " + repeat("s", 1<<20) + " = 1", false, ""},
	{"a name of many parts", "SELECT " + repeat("a.", 100_000) + "b", false, ""},
	{"an operator of 1 MB", "SELECT 1 " + repeat("+-*", 1<<18) + " 1", false, ""},
	{"digits", "SELECT " + repeat("9", 1<<20), true, "22003"},
	{"digits behind a point", "SELECT 0." + repeat("9", 1<<20), true, "22003"},
	{"an exponent", "SELECT 1e1000000000", false, "22003"},
	{"a small exponent", "SELECT 1e-1000000000", true, "22003"},
	{"a bit of everything", "SELECT $$" + repeat("x", 8<<20) + "$$ <> ''", true, "54000"},
	{"open dollars", "SELECT $x$" + repeat("x", 1<<20), false, "42601"},
	{"parameter 100000", "SELECT $100000", false, ""},
	{"parameter 2^31", "SELECT $2147483648", false, ""},
	{"parameter 10^30", "SELECT $1" + repeat("0", 30), false, ""},
	{"100,000 parameters", "SELECT " + list(100_000, "+", func(i int) string { return fmt.Sprintf("$%d", i+1) }), false, ""},

	{"a text of 1 GB", "SELECT length(repeat('x', 1000000000))", true, "54000 53200"},
	{"a text of 8 EB", "SELECT repeat('x', 2147483647) || repeat('x', 2147483647)", false, "54000 53200"},
	{"a text that doubles", "SELECT length(" + deep("repeat(", 8, "'x'", ", 1000)") + ")", false, "54000 53200"},
	{"padding", "SELECT length(lpad('x', 2000000000))", true, "54000 53200"},
	{"format", "SELECT length(format('%2000000000s', 'x'))", true, "54000 53200"},
	{"replace", "SELECT length(replace(repeat('x', 1000000), 'x', repeat('y', 1000000)))", false, "54000 53200"},
	{"string_agg", "SELECT length(string_agg(repeat('x', 1000000), '')) FROM generate_series(1, 3000)", false, "54000 53200"},
	{"array_agg", "SELECT cardinality(array_agg(repeat('x', 100000) || g)) FROM generate_series(1, 30000) g", false, "54000 53200"},
	{"sort", "SELECT g FROM generate_series(1, 100000000) g ORDER BY -g LIMIT 1 OFFSET 99999999", false, "54000 53200 57014"},
	{"groups", "SELECT count(*) FROM (SELECT g FROM generate_series(1, 100000000) g GROUP BY g) x", false, "54000 53200 57014"},
	{"distinct", "SELECT count(DISTINCT g) FROM generate_series(1, 100000000) g", false, "54000 53200 57014"},
	{"cross joins", "SELECT count(*) FROM generate_series(1,100000) a, generate_series(1,100000) b, generate_series(1,100000) c", false, "53200 57014"},
	{"hash of everything", "SELECT count(*) FROM generate_series(1,100000000) a JOIN generate_series(1,100000000) b ON a = b", false, "53200 57014"},
	{"a power", "SELECT 10::numeric ^ 1000000000", false, "22003"},
	{"a power of a power", "SELECT 9.999999999::numeric ^ 99999.99999", true, "22003 57014"},
	{"a factorial", "SELECT factorial(10000000)", false, "22003 42883 57014"},
	{"a product", "SELECT length((" + list(8, "*", func(int) string { return "(10::numeric ^ 100000)" }) + ")::text)", false, "22003"},
	{"a logarithm", "SELECT ln(10::numeric ^ 100000 + 1)", true, "57014"},
	{"a rounded number", "SELECT round(1.5, 2000000000)", true, "22003"},
	{"a pattern", "SELECT 'x' ~ '" + repeat("(x{1000}){1000}", 3) + "'", true, "2201B"},
	{"a deep pattern", "SELECT 'x' ~ '" + deep("(", 10_000, "x", ")") + "'", true, "2201B 54001"},
	{"a slow pattern", "SELECT repeat('a', 100000) ~ '(a*)*(a*)*(a*)*b'", true, "2201B 57014"},
	{"LIKE", "SELECT repeat('a', 20000) LIKE '" + repeat("%a", 2000) + "b'", true, "57014"},
	{"deep json", "SELECT '" + deep("[", 10_000, "1", "]") + "'::json IS NULL", true, "54001"},
	{"deep jsonb", "SELECT '" + deep("[", 10_000, "1", "]") + "'::jsonb IS NULL", true, "54001"},
	{"a million deep jsonb", "SELECT '" + repeat("[", 1_000_000) + "'::jsonb", false, "54001 22P02"},
	{"deep objects", "SELECT '" + deep(`{"a":`, 10_000, "1", "}") + "'::jsonb IS NULL", true, "54001"},
	{"a jsonb number", "SELECT '1e1000000000'::jsonb", false, "22003 22P02"},
	{"json broken by bytes", `SELECT '"\ud800"'::jsonb`, false, "22P02 22P05"},
	{"a deep path", "SELECT '{}'::jsonb #> '{" + list(100_000, ",", func(int) string { return "a" }) + "}'", true, ""},
	{"a deep array", "SELECT '" + deep("{", 10_000, "1", "}") + "'::int[]", false, "54000 22P02"},
	{"a deep document", "INSERT INTO docs " + deep("{ a: ", 10_000, "1", "}"), false, "54001 54000"},
	{"a document of 10 MB", "INSERT INTO docs { id: 'big', a: '" + repeat("x", 10<<20) + "' }", true, "54000"},
	{"a key of 1 MB", "INSERT INTO texts VALUES ('" + repeat("k", 1<<20) + "', 1)", true, "54000"},
	{"a default of 1 MB", "CREATE TABLE d1 (a text DEFAULT '" + repeat("x", 1<<20) + "')", true, "54000"},
	{"a default of 10 MB", "CREATE TABLE d10 (a text DEFAULT '" + repeat("x", 10<<20) + "')", true, "54000"},
	{"a comment of 10 MB", "COMMENT ON TABLE wide IS '" + repeat("x", 10<<20) + "'", true, "54000 0A000"},
	{"an array of dimensions", "SELECT array_fill(1, ARRAY[100000,100000])", false, "54000 53200"},
	{"unnest", "SELECT count(*) FROM unnest(ARRAY(SELECT g FROM generate_series(1, 100000000) g))", false, "54000 53200 57014"},
	{"a date far away", "SELECT '999999999-01-01'::timestamp", false, "22008"},
	{"an interval", "SELECT '99999999999999 years'::interval", false, "22015 22008"},
	{"interval times", "SELECT interval '1 year' * 1e300", false, "22008 22015"},
	{"series of dates", "SELECT count(*) FROM generate_series(timestamp '0001-01-01', timestamp '9999-01-01', interval '1 microsecond')", false, "57014"},
	{"series of nothing", "SELECT * FROM generate_series(1, 10, 0)", false, "22023"},
	{"recursion without end", "WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r) SELECT count(*) FROM r", false, "57014 53200 0A000"},
	{"LIMIT", "SELECT 1 LIMIT 9223372036854775807 OFFSET 9223372036854775807", true, ""},
	{"LIMIT below 0", "SELECT 1 LIMIT -1", false, "2201W"},
	{"NUL in an escape", `SELECT E'\000'`, false, "22021"},
	{"a rune beyond", `SELECT U&'\+110000'`, false, "42601 22021"},
	{"bytes in an escape", `SELECT E'\xff\xfe'`, false, "22021"},
	{"chr", "SELECT chr(1114112)", false, "54000"},
	{"chr 0", "SELECT chr(0)", false, "54000"},
	{"convert_from", `SELECT convert_from('\xff'::bytea, 'UTF8')`, false, "22021 42883"},
}

func TestStatementsWithoutMeasure(t *testing.T) {
	s := start(t)
	c := s.connect()
	exec := func(text string) error {
		ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
		defer cancel()
		r := c.PgConn().Exec(ctx, text)
		for r.NextResult() {
			// Read the rows one at a time, because the test measures the server's memory and not the
			// client's.
			for rr := r.ResultReader(); rr.NextRow(); {
			}
		}
		return r.Close()
	}
	prepare := []string{
		"CREATE TABLE wide (id int PRIMARY KEY, s text)",
		"INSERT INTO wide SELECT g, 'x' FROM generate_series(1, 100) g",
		"CREATE TABLE texts (k text PRIMARY KEY, n int)",
		"CREATE COLLECTION docs",
	}
	for _, text := range prepare {
		if err := exec(text); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
	}
	for _, q := range immense {
		t.Run(q.name, func(t *testing.T) {
			if c.IsClosed() {
				c = s.connect()
			}
			limit := "0" // no timeout unless one is needed, because a busy machine may be slow
			if q.want == "" && !q.ok || strings.Contains(q.want, "57014") {
				limit = length.Of("1s", "5s", "5s")
			}
			if err := exec("SET statement_timeout = '" + limit + "'"); err != nil {
				t.Fatal(err)
			}
			before := s.peak()
			err := exec(q.text)
			if grew := max(s.peak(), before) - before; grew > 512<<20 {
				t.Errorf("took %d MiB more", grew>>20)
			}
			got := state(err)
			switch {
			case err == nil:
				if !q.ok {
					t.Error("succeeds")
				}
			case got == "":
				t.Errorf("got no SQLSTATE: %.300v", err)
			case got == "XX000", q.want != "" && !strings.Contains(q.want, got):
				t.Errorf("got %s %.200s, want %s", got, err.(*pgconn.PgError).Message, q.want)
			case q.want == "" && q.ok:
				t.Errorf("got %s %.200s", got, err.(*pgconn.PgError).Message)
			}
			if testing.Verbose() {
				t.Logf("%.150v", err)
			}
		})
	}
	s.alive()
}
