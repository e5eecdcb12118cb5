package sql

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/testkit/corpus"
	"nodedb.internal/services/testkit/peer"
)

// tail appends a deliberate syntax error to a text. PostgreSQL parses a whole text before it runs
// any of it, so it never runs the statement under test.
const tail = "\n;\n%%%% ours"

// TestAgainstPostgres compares acceptance, messages and positions with a real
// server.
func TestAgainstPostgres(t *testing.T) {
	dsn := peer.StartPostgres(t, "lc_messages=C", "fsync=off").DSN()
	ctx := context.Background()
	conn, err := pgconn.Connect(ctx, dsn)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(ctx)
	texts := append([]string{}, errorTexts...)
	var regress []string
	if os.Getenv("NODEDB_TEST_DATA") != "" {
		corpus.Read(t, "pg-regress.json", &regress)
	}
	texts = append(texts, mutations(regress)...)
	differ := 0
	for _, text := range texts {
		if strings.IndexByte(text, 0) >= 0 || strings.HasPrefix(strings.TrimSpace(text), "\\") {
			continue
		}
		whole := text + tail
		_, err := conn.Exec(ctx, whole).ReadAll()
		var want *pgconn.PgError
		if !errors.As(err, &want) {
			t.Fatalf("%v\n%s", err, text)
		}
		_, err = Parse(whole)
		got := dberr.From(err)
		if got.Code.SQLState() == want.Code && got.Message == want.Message && got.Position == int(want.Position) {
			continue
		}
		if isSyntaxExtension(want.Message) || isUnsupported(text) {
			continue
		}
		if differ++; differ <= 20 {
			t.Logf("got  %s %d %s\nwant %s %d %s\n%s\n", got.Code.SQLState(), got.Position, got.Message,
				want.Code, want.Position, want.Message, text)
		}
	}
	// The known differences are places where PostgreSQL looks one token further ahead, statements
	// that NodeDB does not execute, and syntax from later PostgreSQL versions.
	t.Logf("%d of %d texts differ", differ, len(texts))
	if differ > len(texts)/100 {
		t.Errorf("%d of %d texts differ", differ, len(texts))
	}
}

// isSyntaxExtension reports whether PostgreSQL 15's error is about syntax that NodeDB's parser
// accepts: a subquery in FROM without an alias (allowed since version 16), or a document literal.
func isSyntaxExtension(want string) bool {
	return strings.HasSuffix(want, "in FROM must have an alias") || strings.Contains(want, `near "{"`)
}

// isUnsupported reports whether a text contains a statement that the parser only recognizes by name and
// then skips.
func isUnsupported(text string) bool {
	all, err := Parse(text)
	if err != nil {
		return false
	}
	for _, s := range all {
		if _, ok := s.Stmt.(*ast.Unsupported); ok {
			return true
		}
	}
	return false
}

// mutations returns the texts and three variants of each: truncated at a token, with that token
// removed, and with it doubled. The choice of token is deterministic.
func mutations(texts []string) []string {
	var all []string
	for i, text := range texts {
		all = append(all, text)
		var toks []token
		l := lexer{text: text}
		if toks, _ = l.scanStatement(nil, nil); len(toks) < 3 || toks[len(toks)-1].kind == tError {
			continue
		}
		t := toks[(i*7+3)%(len(toks)-1)]
		all = append(all, text[:t.start], text[:t.start]+text[t.end:], text[:t.end]+" "+text[t.start:])
	}
	return all
}

var errorTexts = []string{
	"SELEC 1", "SELECT 1 +", "SELECT (1", "SELECT 1)", "SELECT * FROM", "SELECT 'abc", `SELECT "abc`, `SELECT ""`,
	"SELECT 1 /* abc", "SELECT $$abc", "SELECT $a$ $b$", "SELECT 123abc", "SELECT 1e+", "SELECT $1x", "SELECT 1..2",
	"SELECT a < b < c", "SELECT a = b = c", "SELECT a IS NULL IS NULL", "SELECT a BETWEEN 1 AND 2 BETWEEN 3 AND 4",
	"SELECT 'é' 'x'", "SELECT é FROM FROM", "SELECT E'\\u12'", "SELECT E'\\ud800'", "SELECT E'\\400'", "SELECT E'\\xff'",
	"SELECT U&'\\12'", "SELECT U&'\\+110000'", "SELECT U&'a' UESCAPE 'bb'", "SELECT U&'a' UESCAPE 3",
	"SELECT 1 UNION SELECT 2 ORDER BY 1 UNION SELECT 3", "(SELECT 1 LIMIT 1) LIMIT 2", "(SELECT 1 ORDER BY 1) ORDER BY 1",
	"SELECT 1 LIMIT 1, 2", "SELECT 1 FETCH FIRST ROW WITH TIES", "INSERT INTO t (a, b VALUES (1)", "INSERT INTO t VALUES",
	"UPDATE t SET", "UPDATE t a = 1", "DELETE t", "CREATE TABLE t (a)", "CREATE TABLE t (a int,)", "CREATE TABLE t (a int b)",
	"SELECT count(*", "SELECT f(a b)", "SELECT CASE END", "SELECT CASE WHEN 1 END", "SELECT ROW(1) OVERLAPS ROW(2, 3)",
	"SELECT CAST(1 AS)", "SELECT x::", "SELECT interval '1' foo bar", "SELECT date '1' '2'", "SELECT a.b.c.d.e.f",
	"SELECT * FROM a.b.c.d", "SELECT 1 FROM t JOIN u", "SELECT 1 FROM (t)", "SELECT 1 FROM (SELECT 1) JOIN",
	"SELECT # FROM t", "SELECT {", "SELECT a ? b ??", "SELECT 1 AS select", "SELECT 1 from", "SELECT 1 year",
	"SELECT (SELECT 1", "SELECT ((SELECT 1) + 2", "SELECT ((SELECT 1) UNION SELECT 2) + 1", "SELECT (1, 2) = (3",
	"BEGIN FOO", "SET x", "SET TIME ZONE", "SHOW", "EXPLAIN", "EXPLAIN FOO", "COPY t FROM", "COPY t (a FROM stdin",
	"SELECT a NOT b", "SELECT NOT", "SELECT a IS b", "SELECT a NOT NULL", "SELECT a AT TIME", "SELECT a COLLATE",
	"SELECT 1 WHERE", "SELECT 1 GROUP 1", "SELECT 1 ORDER 1", "SELECT sum(a) OVER (ROWS 1 FOLLOWING)",
	"SELECT sum(a) OVER (ROWS BETWEEN UNBOUNDED FOLLOWING AND CURRENT ROW)", "SELECT sum(a) FILTER (a)",
	"SELECT EXTRACT(a)", "SELECT SUBSTRING(a FROM)", "SELECT TRIM(BOTH)", "SELECT POSITION(a, b)", "SELECT OVERLAY(a b)",
	"DROP TABLE", "DROP FOO x", "DROP TABLE IF t", "ALTER TABLE t", "ALTER TABLE t FOO", "ALTER TABLE t ADD",
	"CREATE FOO", "CREATE INDEX ON t", "CREATE INDEX i ON t ()", "GRANT", "GRANT SELECT", "GRANT SELECT ON t",
	"PREPARE p AS", "EXECUTE", "DECLARE c CURSOR", "FETCH", "", ";", ";;", "SELECT 1; SELEC 2", "VALUES (1", "TABLE",
	"WITH a AS SELECT 1", "WITH a AS (SELECT 1)", "WITH a AS (SELECT 1) FOO", "WITH a AS (SELECT 1) (WITH b AS (SELECT 2) SELECT 1)",
	"SELECT 1 FOR", "SELECT 1 FOR UPDATE OF", "SELECT ANY(1)", "SELECT 1 = ANY(1, 2)", "SELECT a[1", "SELECT a[1:2:3]",
	"SELECT ARRAY[1, [2]]", "SELECT ARRAY[[1], 2]", "SELECT ARRAY(1)", "SELECT EXISTS (1)", "SELECT EXISTS 1",
	"SELECT operator(+) 1", "SELECT 1 operator(pg_catalog.+) 2 operator(", "SELECT f(a => )", "SELECT f(VARIADIC a, b)",
	"SELECT f(DISTINCT)", "SELECT 1 <> ALL 2", "SELECT left FROM t", "SELECT inner.x FROM t", "SELECT float(99) '1'",
	"SELECT 1::float(0)", "SELECT int(3)", "SELECT 1 a b", "SELECT * a", "SELECT a.* b", "SELECT *, FROM t",
	"CREATE SEQUENCE", "CREATE SEQUENCE s NO", "CREATE SEQUENCE s NO CACHE", "CREATE SEQUENCE s START 'a'",
	"CREATE SEQUENCE s OWNED t", "CREATE SEQUENCE s INCREMENT BY BY 1", "CREATE SEQUENCE s RESTART WITH",
	"CREATE OR REPLACE SEQUENCE s", "CREATE SEQUENCE s START = 1", "CREATE SEQUENCE s CACHE 1, CYCLE",
	"ALTER SEQUENCE s", "ALTER SEQUENCE ONLY s RESTART", "ALTER SEQUENCE s SET INCREMENT 2", "ALTER SEQUENCE s RENAME a TO b",
	"ALTER SEQUENCE s RESTART RENAME TO b", "ALTER SEQUENCE IF s RESTART", "DROP SEQUENCE", "DROP SEQUENCE s CASCADE RESTRICT",
	"CREATE TABLE t (a int GENERATED ALWAYS AS IDENTITY ())", "CREATE TABLE t (a int GENERATED AS IDENTITY)",
	"CREATE TABLE t (a int GENERATED BY DEFAULT AS (1) STORED)", "CREATE TABLE t (a int GENERATED ALWAYS AS IDENTITY (1))",
	"ALTER TABLE t ALTER a ADD IDENTITY", "ALTER TABLE t ALTER a ADD GENERATED ALWAYS AS (1) STORED",
	"ALTER TABLE t ALTER a SET GENERATED", "ALTER TABLE t ALTER a SET GENERATED ALWAYS AS IDENTITY", "ALTER TABLE t ALTER a SET AS int",
	"ALTER TABLE t ALTER a SET RESTART 1", "ALTER TABLE t ALTER a SET OWNED BY NONE", "ALTER TABLE t ALTER a RESTART SET",
	"ALTER TABLE t ALTER a RESTART 1 CACHE 2", "ALTER TABLE t ALTER a SET CACHE 2 CYCLE", "ALTER TABLE t ALTER a DROP IDENTITY IF",
	"INSERT INTO t OVERRIDING VALUE VALUES (1)", "INSERT INTO t OVERRIDING SYSTEM VALUE DEFAULT VALUES", "TRUNCATE t RESTART",
	"TRUNCATE t CASCADE RESTART IDENTITY", "COMMENT ON SEQUENCE s 'x'", "COMMENT ON SEQUENCE s IS 1",
}
