package planner

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/testkit/peer"
)

// TestAgainstPostgres runs the statements in testdata/compare through the planner and on a
// PostgreSQL 15 server. The rows, command tags, column names and errors must be the same. A
// statement below a line that begins with "-- differs:" runs on both, but is known to have a
// different result.
func TestAgainstPostgres(t *testing.T) {
	dsn := peer.StartPostgres(t, "lc_messages=C", "fsync=off").DSN()
	ctx := context.Background()
	conn, err := pgx.Connect(ctx, dsn)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(ctx)
	if _, err := conn.Exec(ctx, "DROP SCHEMA IF EXISTS public CASCADE; CREATE SCHEMA public; SET timezone = 'UTC'; SET extra_float_digits = 1"); err != nil {
		t.Fatal(err)
	}
	files, err := os.ReadDir("testdata/compare")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		t.Run(f.Name(), func(t *testing.T) {
			text, err := os.ReadFile("testdata/compare/" + f.Name())
			if err != nil {
				t.Fatal(err)
			}
			s := newServer()
			if _, err := conn.Exec(ctx, "DROP SCHEMA public CASCADE; CREATE SCHEMA public"); err != nil {
				t.Fatal(err)
			}
			same, total := 0, 0
			for _, stmt := range statements(string(text)) {
				total++
				got := s.outcome(stmt.text)
				want := postgres(ctx, conn.PgConn(), stmt.text)
				if got == want {
					same++
				}
				if (got == want) == stmt.differs {
					t.Errorf("%s\n--- got\n%s--- want\n%s", stmt.text, got, want)
				}
			}
			t.Logf("%d of %d statements agree", same, total)
		})
	}
}

// comparison is one statement of a test file.
type comparison struct {
	text    string
	differs bool
}

// statements splits a test file into statements. Each statement ends with a line that ends in a
// semicolon.
func statements(text string) []comparison {
	var out []comparison
	var cur []string
	differs := false
	for _, l := range strings.Split(text, "\n") {
		if len(cur) == 0 && strings.HasPrefix(l, "-- differs:") {
			differs = true
			continue
		}
		if len(cur) == 0 && (strings.HasPrefix(l, "--") || strings.TrimSpace(l) == "") {
			continue
		}
		cur = append(cur, l)
		if strings.HasSuffix(l, ";") {
			out = append(out, comparison{strings.TrimSuffix(strings.Join(cur, "\n"), ";"), differs})
			cur, differs = nil, false
		}
	}
	return out
}

// unordered reports whether the rows of a statement may come in any order.
func unordered(stmt string) bool { return !strings.Contains(strings.ToUpper(stmt), "ORDER BY") }

func (s *server) outcome(stmt string) string {
	var out strings.Builder
	p, err := s.plan(stmt)
	if err != nil {
		return failure(err) + "\n"
	}
	rows, tag, err := s.execute(p, nil)
	if err != nil {
		return failure(err) + "\n"
	}
	rows = slices.DeleteFunc(rows, func(r string) bool { return strings.HasPrefix(r, "NOTICE: ") })
	for _, c := range p.Columns {
		if len(rows) > 0 {
			fmt.Fprintf(&out, "%s:%d ", c.Name, c.Type.OID())
		}
	}
	if unordered(stmt) {
		slices.Sort(rows)
	}
	out.WriteString("\n")
	for _, r := range rows {
		out.WriteString(r + "\n")
	}
	return out.String() + tag + "\n"
}

func postgres(ctx context.Context, c *pgconn.PgConn, stmt string) string {
	res, err := c.Exec(ctx, stmt).ReadAll()
	if err != nil {
		var pe *pgconn.PgError
		if !errors.As(err, &pe) {
			return err.Error() + "\n"
		}
		e := &dberr.Error{Code: codeOf(pe.Code), Message: pe.Message, Detail: pe.Detail, Hint: pe.Hint, Position: int(pe.Position)}
		if e.Code.SQLState() != pe.Code {
			return "unknown SQLSTATE " + pe.Code + ": " + pe.Message + "\n"
		}
		if strings.HasPrefix(e.Hint, "Perhaps you meant to reference the column") {
			e.Hint = ""
		}
		return failure(e) + "\n"
	}
	var out strings.Builder
	r := res[0]
	for _, f := range r.FieldDescriptions { // pgconn provides these only if there are rows
		fmt.Fprintf(&out, "%s:%d ", f.Name, f.DataTypeOID)
	}
	var rows []string
	for _, row := range r.Rows {
		var cells []string
		for _, c := range row {
			if c == nil {
				cells = append(cells, "NULL")
			} else {
				cells = append(cells, string(c))
			}
		}
		rows = append(rows, strings.Join(cells, "|"))
	}
	if unordered(stmt) {
		slices.Sort(rows)
	}
	out.WriteString("\n")
	for _, row := range rows {
		out.WriteString(row + "\n")
	}
	return out.String() + r.CommandTag.String() + "\n"
}

func codeOf(state string) dberr.Code {
	for _, c := range dberr.Codes() {
		if c.SQLState() == state && c != dberr.StatementTimeout && c != dberr.Draining {
			return c
		}
	}
	return dberr.Internal
}
