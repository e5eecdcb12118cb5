package graphs

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/embedded"
)

const (
	// timeout ends the wait for a request that hangs.
	timeout = 2 * time.Minute
	// password is the password of every user.
	password = "sesame"
)

func bounded(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	t.Cleanup(cancel)
	return ctx
}

// node is a database that belongs to one test.
type node struct{ *embedded.DB }

// start starts an empty database with three shards.
func start(t *testing.T) node {
	t.Helper()
	return startWith(t, embedded.Config{Dir: t.TempDir()})
}

// startWith starts a database with the given limits, and lets the test run in parallel with the others.
func startWith(t *testing.T, cfg embedded.Config) node {
	t.Helper()
	t.Parallel()
	cfg.Password, cfg.Shards, cfg.Metrics = password, 3, "127.0.0.1:0"
	db, err := embedded.Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Stop(context.Background()) })
	return node{db}
}

// session is a SQL connection.
type session struct {
	t    *testing.T
	conn *pgconn.PgConn
}

// sql connects as the superuser.
func (n node) sql(t *testing.T) session {
	t.Helper()
	return n.sqlAs(t, n.User())
}

// sqlAs connects as a user that was created with password.
func (n node) sqlAs(t *testing.T, user string) session {
	t.Helper()
	return connect(t, n.DSN(), user)
}

func connect(t *testing.T, dsn, user string) session {
	t.Helper()
	config, err := pgconn.ParseConfig(dsn)
	if err != nil {
		t.Fatal(err)
	}
	config.User = user
	conn, err := pgconn.ConnectConfig(bounded(t), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close(context.Background()) })
	return session{t, conn}
}

// ask runs statements and formats the result of the last one, as formatResult does.
func (s session) ask(text string) (answer string, failed *pgconn.PgError) {
	ctx, cancel := context.WithTimeout(s.t.Context(), timeout)
	defer cancel()
	results, err := s.conn.Exec(ctx, text).ReadAll()
	if err != nil {
		return formatResult(&pgconn.Result{Err: err})
	}
	return formatResult(results[len(results)-1])
}

// formatResult returns rows as "a|b; c|d", the tag of a statement without rows, or the SQLSTATE of an error.
func formatResult(r *pgconn.Result) (answer string, failed *pgconn.PgError) {
	switch {
	case errors.As(r.Err, &failed):
		return failed.Code, failed
	case r.Err != nil:
		return r.Err.Error(), &pgconn.PgError{Message: r.Err.Error()}
	case len(r.Rows) == 0 && !r.CommandTag.Select():
		return r.CommandTag.String(), nil
	}
	var rows []string
	for _, row := range r.Rows {
		var cells []string
		for _, c := range row {
			cells = append(cells, string(c))
		}
		rows = append(rows, strings.Join(cells, "|"))
	}
	return strings.Join(rows, "; "), nil
}

// do runs statements that must succeed, and returns the answer to the last one.
func (s session) do(statements ...string) (answer string) {
	s.t.Helper()
	for _, text := range statements {
		var failed *pgconn.PgError
		if answer, failed = s.ask(text); failed != nil {
			s.t.Fatalf("%.200s: %v", text, failed)
		}
	}
	return answer
}

// want compares the answer to a statement with want.
func (s session) want(text, want string) {
	s.t.Helper()
	if got, failed := s.ask(text); got != want {
		s.t.Errorf("%.300s\ngot  %.1000s (%v)\nwant %.1000s", text, got, failed, want)
	}
}

// rows returns the rows of a query that must succeed, each as "a|b".
func (s session) rows(text string) []string {
	s.t.Helper()
	if answer := s.do(text); answer != "" {
		return strings.Split(answer, "; ")
	}
	return nil
}

// wantPlan checks that the plan of a statement contains each of the parts. A part that begins with "!"
// must not occur.
func (s session) wantPlan(explain string, parts ...string) {
	s.t.Helper()
	plan := strings.ReplaceAll(s.do(explain), "; ", "\n")
	for _, part := range parts {
		if text, absent := strings.CutPrefix(part, "!"); strings.Contains(plan, text) == absent {
			s.t.Errorf("%.300s: want %q in\n%s", explain, part, plan)
		}
	}
}

// social creates a small graph. Dan knows person 9, who does not exist.
//
//	ann -> bob -> cy -> dan      ann and bob live in Oslo
//	 ^------------'              eve knows herself
var social = []string{
	`CREATE TABLE people (id int PRIMARY KEY, name text)`,
	`CREATE TABLE cities (country text, code int, name text, PRIMARY KEY (country, code))`,
	`CREATE TABLE knows (a int, b int, since int, PRIMARY KEY (a, b))`,
	`CREATE INDEX ON knows (b)`,
	`CREATE TABLE lives (person int PRIMARY KEY REFERENCES people, country text, code int, FOREIGN KEY (code, country) REFERENCES cities (code, country))`,
	`INSERT INTO people VALUES (1, 'ann'), (2, 'bob'), (3, 'cy'), (4, 'dan'), (5, 'eve')`,
	`INSERT INTO cities VALUES ('no', 1, 'Oslo')`,
	`INSERT INTO knows VALUES (1, 2, 10), (2, 3, 20), (3, 1, 30), (3, 4, 40), (4, 9, 50), (5, 5, 60)`,
	`INSERT INTO lives VALUES (1, 'no', 1), (2, 'no', 1)`,
	`CREATE PROPERTY GRAPH social VERTEX TABLES (people LABEL person, cities LABEL city) EDGE TABLES (
		knows SOURCE KEY (a) REFERENCES people (id) DESTINATION KEY (b) REFERENCES people (id),
		lives SOURCE people DESTINATION cities NO PROPERTIES)`,
}

// matches returns a query for the sorted rows of a pattern over the graph social.
func matches(pattern, columns string) string {
	return "SELECT * FROM GRAPH_TABLE (social MATCH " + pattern + " COLUMNS (" + columns + ")) g ORDER BY g"
}
