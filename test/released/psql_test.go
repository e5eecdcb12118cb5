package released

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/embedded"
)

// psql runs scripts as the program of that name does, so that the tests need nothing but Go. It knows
// the meta-commands that the files check.sql use. Its output is not aligned.
type psql struct {
	t              *testing.T
	addr           string
	user, password string
	conn           *pgconn.PgConn // nil until the first statement of a user
	variables      map[string]string
	out            strings.Builder
}

// runScript runs a script at an address and returns its output. The script starts as the role reader.
func runScript(t *testing.T, addr, script string) string {
	t.Helper()
	p := &psql{t: t, addr: addr, user: "reader", password: "reader", variables: map[string]string{}}
	defer p.disconnect()
	for line := range strings.Lines(script) {
		if strings.HasPrefix(line, `\`) {
			p.runMetaCommand(strings.Fields(line))
		} else if query, ok := strings.CutSuffix(strings.TrimSpace(line), `\gset`); ok {
			p.storeRow(query)
		} else {
			p.runStatement(line)
		}
	}
	return stripAlignment(p.out.String())
}

// loginOf returns the lines at the start of a script that choose its role.
func loginOf(script string) string { return loginLines.FindString(script) }

var loginLines = regexp.MustCompile(`^\\setenv PGPASSWORD .*\n\\connect .*\n`)

func (p *psql) connection() *pgconn.PgConn {
	if p.conn == nil {
		dsn := url.URL{Scheme: "postgres", User: url.UserPassword(p.user, p.password), Host: p.addr, Path: embedded.Database}
		var err error
		if p.conn, err = pgconn.Connect(p.t.Context(), dsn.String()); err != nil {
			p.t.Fatal(err)
		}
	}
	return p.conn
}

func (p *psql) disconnect() {
	if p.conn != nil {
		p.conn.Close(context.Background())
		p.conn = nil
	}
}

func (p *psql) runMetaCommand(words []string) {
	for i, word := range words {
		if name, ok := strings.CutPrefix(word, ":"); ok {
			words[i] = p.variables[name]
		}
	}
	switch command, args := words[0], words[1:]; {
	case command == `\d`:
		describe(p.t, &p.out, p.connection(), args[0])
	case command == `\echo`:
		fmt.Fprintln(&p.out, strings.Join(args, " "))
	case command == `\set`:
		p.variables[args[0]] = args[1]
	case command == `\setenv` && args[0] == "PGPASSWORD":
		p.password = args[1]
	case command == `\connect`:
		p.disconnect()
		p.user = args[1]
	default:
		p.t.Fatalf("unknown meta-command %q", words)
	}
}

// storeRow stores the columns of a query's only row in variables.
func (p *psql) storeRow(query string) {
	r := p.connection().ExecParams(p.t.Context(), query, nil, nil, nil, nil).Read()
	if r.Err != nil || len(r.Rows) != 1 {
		p.t.Fatalf("%s: got %d rows, %v, want one row", query, len(r.Rows), r.Err)
	}
	for i, f := range r.FieldDescriptions {
		p.variables[f.Name] = string(r.Rows[0][i])
	}
}

func (p *psql) runStatement(statement string) {
	results := p.connection().Exec(p.t.Context(), statement)
	for results.NextResult() {
		r := results.ResultReader()
		columns := r.FieldDescriptions()
		if got := r.Read(); got.Err == nil {
			if len(columns) > 0 {
				got.FieldDescriptions = columns
				rows(&p.out, got)
				fmt.Fprintf(&p.out, "(%d row%s)\n", len(got.Rows), map[bool]string{false: "s"}[len(got.Rows) == 1])
			}
			if !got.CommandTag.Select() && p.variables["QUIET"] != "on" {
				fmt.Fprintln(&p.out, got.CommandTag)
			}
		}
	}
	p.variables["SQLSTATE"] = "00000"
	err := results.Close()
	if failed, ok := errors.AsType[*pgconn.PgError](err); ok {
		p.printError(failed)
	} else if err != nil {
		p.t.Fatalf("%s: %v", statement, err)
	}
}

func (p *psql) printError(e *pgconn.PgError) {
	p.variables["SQLSTATE"] = e.Code
	if p.variables["VERBOSITY"] == "sqlstate" {
		fmt.Fprintf(&p.out, "ERROR: %s\n", e.Code)
		return
	}
	fmt.Fprintf(&p.out, "ERROR: %s\n", e.Message)
	if e.Detail != "" {
		fmt.Fprintf(&p.out, "DETAIL: %s\n", e.Detail)
	}
}

func rows(out *strings.Builder, r *pgconn.Result) {
	names := make([]string, len(r.FieldDescriptions))
	for i, f := range r.FieldDescriptions {
		names[i] = f.Name
	}
	fmt.Fprintln(out, strings.Join(names, " | "))
	for _, row := range r.Rows {
		cells := make([]string, len(row))
		for i, c := range row {
			cells[i] = string(c)
		}
		fmt.Fprintln(out, strings.Join(cells, " | "))
	}
}

// describe prints a table as psql's \d does.
func describe(t *testing.T, out *strings.Builder, conn *pgconn.PgConn, table string) {
	t.Helper()
	oid := "'" + table + "'::regclass"
	fmt.Fprintf(out, "Table \"public.%s\"\n", table)
	for _, part := range []struct{ title, query string }{
		{"", `SELECT a.attname AS "Column", format_type(a.atttypid, a.atttypmod) AS "Type", '' AS "Collation",
			CASE WHEN a.attnotnull THEN 'not null' END AS "Nullable", CASE WHEN a.attgenerated = 's'
			THEN 'generated always as (' || pg_get_expr(d.adbin, d.adrelid) || ') stored' ELSE pg_get_expr(d.adbin, d.adrelid) END AS "Default"
			FROM pg_attribute a LEFT JOIN pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum
			WHERE a.attrelid = ` + oid + ` AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum`},
		{"Indexes:", `SELECT '"' || c.relname || '"' || CASE WHEN i.indisprimary THEN ' PRIMARY KEY,' ELSE '' END ||
			substr(pg_get_indexdef(i.indexrelid, 0, true), strpos(pg_get_indexdef(i.indexrelid, 0, true), ' USING ') + 6)
			FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid
			WHERE i.indrelid = ` + oid + ` ORDER BY i.indisprimary DESC, c.relname`},
		{"Check constraints:", `SELECT '"' || conname || '" ' || pg_get_constraintdef(oid, true)
			FROM pg_constraint WHERE conrelid = ` + oid + ` AND contype = 'c' ORDER BY conname`},
	} {
		r := conn.ExecParams(t.Context(), part.query, nil, nil, nil, nil).Read()
		switch {
		case r.Err != nil:
			t.Fatalf("%s of %s: %v", part.title, table, r.Err)
		case part.title == "":
			rows(out, r)
		case len(r.Rows) > 0:
			fmt.Fprintln(out, part.title)
			for _, row := range r.Rows {
				fmt.Fprintln(out, string(row[0]))
			}
		}
	}
}

var (
	place = regexp.MustCompile(`^psql:[^ ]*: `) // the location of an error in its file
	ruler = regexp.MustCompile(`^[-+]+$`)       // the line below the column names
)

// stripAlignment removes the alignment from psql's output.
func stripAlignment(s string) string {
	var out []string
	for line := range strings.Lines(s) {
		line = strings.Join(strings.Fields(place.ReplaceAllString(line, "")), " ")
		if line != "" && !ruler.MatchString(line) {
			out = append(out, line)
		}
	}
	return strings.Join(out, "\n")
}
