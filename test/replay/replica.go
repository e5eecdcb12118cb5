// Package replay checks that a change stream reproduces its tables. A Workload writes random transactions.
// A Replica applies the stream's events, and compares itself with the tables AS OF every frontier that it
// reaches. Tests run both against a single process, and against a cluster that is failing.
//
// A Workload is safe for concurrent use, and a Replica is not.
package replay

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"nodedb.internal/services/base/tso"
)

// Event is a row of CHANGES. Its JSON values are text, and NULL is the empty string.
type Event struct{ Position, Table, Op, Key, Before, After string }

// timestamp returns the timestamp with which a position begins.
func timestamp(position string) uint64 {
	ts, _ := strconv.ParseUint(position[:16], 16, 64) // Positions are hexadecimal.
	return ts
}

// Replica is a copy of the tables of Schema.
type Replica struct {
	Pool *pgxpool.Pool
	// Snapshot makes the replica start with a snapshot. Otherwise it starts with the oldest event.
	Snapshot bool
	// Tamper, unless it is nil, changes each batch of events. Tests use it to plant faults.
	Tamper func([]Event) []Event

	// Events counts the applied events by operation, and Checks the comparisons with the tables.
	Events map[string]int
	Checks int

	position *string
	applied  string                       // the position of the last applied event
	pending  []Event                      // received, but later than the last comparison
	rows     map[string]map[string]string // by table and key
}

// Mismatch is the error for a stream that does not reproduce its tables.
type Mismatch string

func (m Mismatch) Error() string { return string(m) }

func mismatchf(format string, args ...any) error { return Mismatch(fmt.Sprintf(format, args...)) }

func sqlState(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}
	return ""
}

// IsTransient reports whether an error can be caused by a conflict or by a failing process.
func IsTransient(err error) bool {
	state := sqlState(err)
	return len(state) == 5 && slices.Contains([]string{"08", "40", "57"}, state[:2])
}

// Step reads up to limit events. If that reaches the frontier, it compares the replica with the tables and
// returns true. A step that has failed with a transient error can be repeated.
func (r *Replica) Step(ctx context.Context, limit int) (caughtUp bool, _ error) {
	rows, _ := r.Pool.Query(ctx, `SELECT position, coalesce("table", ''), op, coalesce(key::text, ''), coalesce(before::text, ''), coalesce(after::text, '')
		FROM CHANGES('replay_stream', after => $1, snapshot => $2, max_events => $3, progress => true) WAIT '50 ms'`, r.position, r.Snapshot, limit)
	events, err := pgx.CollectRows(rows, pgx.RowToStructByPos[Event]) // It returns the error of Query too.
	if err != nil {
		return false, err
	}
	position, events := events[len(events)-1].Position, events[:len(events)-1]
	r.position, caughtUp = &position, len(events) < limit
	if r.Tamper != nil {
		events = r.Tamper(events)
	}
	if r.pending = append(r.pending, events...); !caughtUp {
		return false, nil
	}
	// AS OF takes whole microseconds, so the comparison is up to a microsecond before the frontier.
	at := timestamp(position) / tso.Step * tso.Step
	for ; len(r.pending) > 0 && timestamp(r.pending[0].Position) <= at; r.pending = r.pending[1:] {
		if err := r.apply(r.pending[0]); err != nil {
			return false, err
		}
	}
	if len(r.pending) > 0 && r.pending[0].Op == "read" {
		return false, nil
	}
	for _, table := range tables {
		if err := r.compare(ctx, table, tso.Time(at)); err != nil {
			return false, err
		}
	}
	return true, nil
}

// apply applies one event, after checking that it continues from what the replica has.
func (r *Replica) apply(e Event) error {
	if r.rows == nil {
		r.rows, r.Events = map[string]map[string]string{}, map[string]int{}
	}
	if r.rows[e.Table] == nil {
		r.rows[e.Table] = map[string]string{}
	}
	rows := r.rows[e.Table]
	if e.Position <= r.applied {
		return mismatchf("event %+v follows position %s", e, r.applied)
	}
	r.applied = e.Position
	r.Events[e.Op]++
	switch {
	case e.Op == "truncate":
		clear(rows)
	case e.Key == "": // The other markers change no rows.
	case rows[e.Key] != e.Before:
		return mismatchf("event %+v meets the row %q", e, rows[e.Key])
	case e.Op == "delete":
		delete(rows, e.Key)
	default:
		rows[e.Key] = e.After
	}
	return nil
}

func (r *Replica) compare(ctx context.Context, table string, at time.Time) error {
	rows, _ := r.Pool.Query(ctx, fmt.Sprintf("SELECT to_jsonb(t)::text FROM %s t AS OF SYSTEM TIME '%s'", table, at.UTC().Format("2006-01-02 15:04:05.000000Z07")))
	want, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if state := sqlState(err); state == "72000" || state == "22023" {
		return nil // The table has been truncated since, or the gateway's clock is behind the oracle.
	} else if err != nil {
		return err
	}
	r.Checks++
	got := slices.Sorted(maps.Values(r.rows[table]))
	if slices.Sort(want); !slices.Equal(got, want) {
		return mismatchf("at %v, the replica of %s has\n%v\nbut the table has\n%v", at, table, got, want)
	}
	return nil
}
