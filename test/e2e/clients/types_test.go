package clients

import (
	"errors"
	"reflect"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

func connectPgx(t *testing.T, dsn, setup string) *pgx.Conn {
	t.Helper()
	c, err := pgx.Connect(t.Context(), dsn)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close(t.Context()) })
	if _, err := c.Exec(t.Context(), setup); err != nil {
		t.Fatal(err)
	}
	return c
}

// pgx loads user-defined types from the catalogs, and then sends and reads them in binary.
func TestTypesOfUsersInBinary(t *testing.T) {
	ctx := t.Context()
	c := connectPgx(t, start(t).DSN(), `CREATE TYPE mood AS ENUM ('sad', 'ok'); CREATE DOMAIN positive AS int CHECK (VALUE > 0);
		CREATE TYPE day AS (n positive, m mood, ms mood[]); CREATE TABLE diary (m mood, days day[])`)
	types, err := c.LoadTypes(ctx, []string{"mood", "_mood", "positive", "day", "_day"})
	if err != nil {
		t.Fatal(err)
	}
	c.TypeMap().RegisterTypes(types)
	type day struct {
		N  int
		M  string
		Ms []string
	}
	want := []day{{1, "ok", []string{"sad", "ok"}}, {2, "sad", []string{}}}
	load := func(days []day) error {
		_, err := c.CopyFrom(ctx, pgx.Identifier{"diary"}, []string{"m", "days"}, pgx.CopyFromRows([][]any{{"ok", days}}))
		return err
	}
	if err := load(want); err != nil {
		t.Fatal(err)
	}
	var got []day
	if err := c.QueryRow(ctx, `SELECT days FROM diary WHERE m = $1 AND days = $2`, "ok", want).Scan(&got); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
	for message, d := range map[string]day{
		`value for domain positive violates check constraint "positive_check"`: {M: "ok"},
		`invalid input value for enum mood: "bored"`:                           {N: 1, M: "bored"},
	} {
		var e *pgconn.PgError
		if err := load([]day{d}); !errors.As(err, &e) || e.Message != message {
			t.Errorf("got %v, want %s", err, message)
		}
	}
}

// A new domain constraint and a concurrent value that violates it cannot both commit, whichever
// comes first.
func TestADomainChangesBesideWriters(t *testing.T) {
	const (
		alter  = `ALTER DOMAIN d ADD CHECK (VALUE > 0)`
		insert = `INSERT INTO t VALUES (0)`
		create = `CREATE TABLE u (n d); INSERT INTO u VALUES (0)`
	)
	dsn := start(t).DSN()
	for _, pair := range [][2]string{{alter, insert}, {insert, alter}, {alter, create}, {create, alter}} {
		second := connectPgx(t, dsn, `DROP TABLE IF EXISTS t, u; DROP DOMAIN IF EXISTS d; CREATE DOMAIN d AS int; CREATE TABLE t (n d)`)
		first := connectPgx(t, dsn, "BEGIN; "+pair[0])
		_, waited := second.Exec(t.Context(), "SET LOCAL statement_timeout = 200; "+pair[1])
		if _, err := first.Exec(t.Context(), "COMMIT"); err != nil || waited == nil {
			t.Fatalf("%q: the first commits with %v, the second ended with %v", pair, err, waited)
		}
		var e *pgconn.PgError
		if _, err := second.Exec(t.Context(), pair[1]); !errors.As(err, &e) || e.Code != "23514" {
			t.Errorf("%q: got %v, want 23514", pair, err)
		}
	}
}
