// Package isolation runs the same interleavings of several sessions on PostgreSQL and on NodeDB.
// The rows, the errors and the blocked statements must be the same.
//
// PostgreSQL runs first, which shows which statements block and which statement of another session
// unblocks them. NodeDB then receives the statements in the same order. Interleavings are generated
// from seeds, so that a failure can be reproduced.
package isolation

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/embedded"
	"nodedb.internal/services/testkit/peer"
	"nodedb.internal/services/testkit/seed"
)

var seeds = flag.Int("seeds", 12, "interleavings for each level")

// statementTimeout is the timeout for a statement that PostgreSQL completes immediately.
const statementTimeout = 20 * time.Second

// generateScript generates a session's statements. A script either deletes or inserts, because PostgreSQL
// treats a row that is deleted and inserted again as a different row, whereas NodeDB treats it as
// the same row.
func generateScript(r *rand.Rand, level string, deletes bool) []string {
	key, n := func() int { return 1 + r.IntN(4) }, func() int { return 1 + r.IntN(9) }
	statement := func() string {
		switch r.IntN(12) {
		case 0:
			return "SELECT sum(v), count(*) FROM t"
		case 1:
			return fmt.Sprintf("SELECT id, v FROM t WHERE id = %d FOR UPDATE", key())
		case 2:
			return fmt.Sprintf("UPDATE t SET v = v * 2 WHERE v >= %d", 10+n())
		case 3:
			return fmt.Sprintf("SELECT id FROM t WHERE v > %d FOR UPDATE SKIP LOCKED", 30+n())
		case 4:
			if deletes {
				return fmt.Sprintf("DELETE FROM t WHERE id = %d", key())
			}
			return fmt.Sprintf("INSERT INTO t VALUES (%d, %d)", key(), n())
		case 5:
			if deletes {
				return fmt.Sprintf("DELETE FROM t WHERE v < %d RETURNING id", 10+n())
			}
			return fmt.Sprintf("INSERT INTO t VALUES (%d, %d) ON CONFLICT (id) DO UPDATE SET v = t.v + excluded.v RETURNING v", key(), n())
		case 6:
			if deletes {
				return "SELECT id, v FROM t ORDER BY id"
			}
			return fmt.Sprintf("INSERT INTO t VALUES (%d, %d) ON CONFLICT DO NOTHING", key(), n())
		case 7:
			return fmt.Sprintf("SELECT v FROM t WHERE id = %d FOR SHARE", key())
		case 8:
			return fmt.Sprintf("UPDATE t SET v = v + 1 WHERE id = %d AND v > %d", key(), 10+n())
		default:
			return fmt.Sprintf("UPDATE t SET v = v + %d WHERE id = %d RETURNING v", n(), key())
		}
	}
	if r.IntN(4) == 0 {
		return []string{statement()}
	}
	steps := []string{"BEGIN ISOLATION LEVEL " + level}
	saved := false
	for range 1 + r.IntN(3) {
		switch {
		case !saved && r.IntN(5) == 0:
			saved = true
			steps = append(steps, "SAVEPOINT s")
		case saved && r.IntN(3) == 0:
			steps = append(steps, "ROLLBACK TO s")
		}
		steps = append(steps, statement())
	}
	if r.IntN(5) == 0 {
		return append(steps, "ROLLBACK")
	}
	return append(steps, "COMMIT")
}

// server is a system under test with its sessions.
type server struct {
	admin    *pgx.Conn
	sessions []*session
	metrics  string // the address of NodeDB's metrics
}

type session struct {
	c    *pgx.Conn
	pid  uint32
	done chan string // receives the result of the running statement
	busy bool
}

func dial(t *testing.T, dsn string, n int) *server {
	t.Helper()
	open := func() *pgx.Conn {
		c, err := pgx.Connect(t.Context(), dsn)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close(context.Background()) })
		return c
	}
	s := &server{admin: open()}
	for range n {
		c := open()
		s.sessions = append(s.sessions, &session{c: c, pid: c.PgConn().PID(), done: make(chan string, 1)})
	}
	return s
}

func (s *server) reset(t *testing.T) {
	t.Helper()
	for _, sql := range []string{"DROP TABLE IF EXISTS t", "CREATE TABLE t (id int PRIMARY KEY, v int)",
		"INSERT INTO t VALUES (1, 10), (2, 20), (3, 30)"} {
		if _, err := s.admin.Exec(t.Context(), sql); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
	}
}

// start sends a statement.
func (x *session) start(ctx context.Context, sql string) {
	x.busy = true
	go func() { x.done <- show(x.c.PgConn().Exec(ctx, sql).ReadAll()) }()
}

// show formats a result as its rows in order, its command tag, or its error code.
func show(rs []*pgconn.Result, err error) string {
	var e *pgconn.PgError
	if errors.As(err, &e) {
		return "error " + e.Code
	}
	if err != nil {
		return err.Error()
	}
	var b strings.Builder
	for _, r := range rs {
		var rows []string
		for _, row := range r.Rows {
			rows = append(rows, string(slices.Concat(addSeparators(row)...)))
		}
		slices.Sort(rows)
		fmt.Fprintf(&b, "%s%s", strings.Join(rows, ""), r.CommandTag)
	}
	return b.String()
}

func addSeparators(row [][]byte) [][]byte {
	var out [][]byte
	for _, v := range row {
		if v == nil {
			v = []byte("NULL")
		}
		out = append(out, v, []byte(" "))
	}
	return append(out, []byte("; "))
}

// event is a statement that was sent. ended holds, by session, the results of the statements that
// finished before every session was idle or blocked.
type event struct {
	session int
	sql     string
	ended   map[int]string
	waits   bool // the statement waits for a lock
}

// record runs the scripts on PostgreSQL in a random interleaving.
func (s *server) record(t *testing.T, r *rand.Rand, scripts [][]string) []event {
	t.Helper()
	var events []event
	next := make([]int, len(scripts))
	for {
		var ready []int
		for i, x := range s.sessions[:len(scripts)] {
			if !x.busy && next[i] < len(scripts[i]) {
				ready = append(ready, i)
			}
		}
		if len(ready) == 0 {
			// Either all sessions are deadlocked or all are done.
			if !slices.ContainsFunc(s.sessions, func(x *session) bool { return x.busy }) {
				return events
			}
			last := &events[len(events)-1]
			s.awaitQuiescence(t, last.ended, true)
			continue
		}
		i := ready[r.IntN(len(ready))]
		e := event{session: i, sql: scripts[i][next[i]], ended: map[int]string{}}
		next[i]++
		s.sessions[i].start(t.Context(), e.sql)
		s.awaitQuiescence(t, e.ended, false)
		e.waits = s.sessions[i].busy
		events = append(events, e)
	}
}

// awaitQuiescence waits until every statement has finished or is waiting for a lock. If some is set, it also
// waits until at least one has finished.
func (s *server) awaitQuiescence(t *testing.T, ended map[int]string, some bool) {
	t.Helper()
	for {
		rows, err := s.admin.Query(t.Context(), "SELECT pid FROM pg_stat_activity WHERE cardinality(pg_blocking_pids(pid)) > 0")
		if err != nil {
			t.Fatal(err)
		}
		waiting, err := pgx.CollectRows(rows, pgx.RowTo[int32])
		if err != nil {
			t.Fatal(err)
		}
		still, news := false, false
		for i, x := range s.sessions {
			if !x.busy {
				continue
			}
			select {
			case ended[i] = <-x.done:
				x.busy, news = false, true // it may have unblocked other sessions
			default:
				still = still || !slices.Contains(waiting, int32(x.pid))
			}
		}
		if !still && !news && (!some || len(ended) > 0) {
			return
		}
	}
}

// play replays events on NodeDB and returns the differences.
func (s *server) play(t *testing.T, events []event) (differences []string) {
	t.Helper()
	say := func(format string, args ...any) { differences = append(differences, fmt.Sprintf(format, args...)) }
	for n, e := range events {
		for i, x := range s.sessions {
			if x.busy && len(x.done) > 0 {
				x.busy = false
				say("before step %d: session %d goes on with %q where PostgreSQL waits", n, i, <-x.done)
			}
		}
		if s.sessions[e.session].busy {
			return append(differences, fmt.Sprintf("step %d: session %d still waits", n, e.session))
		}
		before := s.waits(t)
		s.sessions[e.session].start(t.Context(), e.sql)
		for deadline := time.Now().Add(statementTimeout); e.waits && s.waits(t) == before; {
			if len(s.sessions[e.session].done) > 0 || time.Now().After(deadline) {
				break // it did not block, which is reported below
			}
		}
		for i := range s.sessions {
			want, ended := e.ended[i]
			if !ended || !s.sessions[i].busy {
				continue
			}
			select {
			case got := <-s.sessions[i].done:
				s.sessions[i].busy = false
				if got != want {
					say("step %d: session %d answers %q, PostgreSQL %q", n, i, got, want)
				}
			case <-time.After(statementTimeout):
				return append(differences, fmt.Sprintf("step %d: session %d waits, PostgreSQL answers %q", n, i, want))
			}
		}
	}
	return differences
}

// waits returns the number of lock waits so far.
func (s *server) waits(t *testing.T) string {
	t.Helper()
	resp, err := http.Get("http://" + s.metrics + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(body)) {
		if n, ok := strings.CutPrefix(line, "nodedb_shard_lock_waits_total "); ok {
			return n
		}
	}
	t.Fatal("there is no count of waits for locks")
	return ""
}

// abortAll cancels running statements and rolls back every open transaction.
func (s *server) abortAll(t *testing.T) {
	t.Helper()
	for _, x := range s.sessions {
		if x.busy {
			x.c.PgConn().CancelRequest(t.Context())
			<-x.done
			x.busy = false
		}
		x.c.PgConn().Exec(t.Context(), "ROLLBACK").ReadAll()
	}
}

func (s *server) rows(t *testing.T) string {
	t.Helper()
	return show(s.admin.PgConn().Exec(t.Context(), "SELECT id, v FROM t").ReadAll())
}

// deadlocked reports whether a run had a deadlock. The two servers may choose different victims.
func deadlocked(events []event) bool {
	for _, e := range events {
		for _, r := range e.ended {
			if r == "error 40P01" {
				return true
			}
		}
	}
	return false
}

// overtaken reports whether a later waiter was unblocked before an earlier one, which PostgreSQL
// allows.
func overtaken(events []event) bool {
	var waiting []int
	for _, e := range events {
		if e.waits {
			waiting = append(waiting, e.session)
		}
		for n, s := range waiting {
			if _, ended := e.ended[s]; ended && n > 0 {
				return true
			}
		}
		waiting = slices.DeleteFunc(waiting, func(s int) bool { _, ended := e.ended[s]; return ended })
	}
	return false
}

// excused reports whether the differences are known ones. NodeDB locks the rows of a scan on all
// shards in parallel, which may cause a deadlock, or a serialization_failure (40001) before the
// scan blocks. NodeDB serves lock waiters in order. After a serialization failure, NodeDB cannot
// roll back to a savepoint.
func excused(events []event, differences []string) bool {
	first := differences[0]
	switch {
	case strings.Contains(first, `"error 40P01"`), strings.Contains(first, `goes on with "error 40001" where`):
		return true
	case overtaken(events):
		return true
	case strings.Contains(first, "waits, PostgreSQL answers"):
		// A scan that waits for one row already holds locks on others.
		return slices.ContainsFunc(events, func(e event) bool { return e.waits && strings.Contains(e.sql, " WHERE v ") })
	}
	failed := false
	for _, e := range events {
		for _, r := range e.ended {
			failed = failed || r == "error 40001"
		}
		if failed && e.sql == "ROLLBACK TO s" && strings.Contains(differences[0], `answers "error 25P02", PostgreSQL "ROLLBACK"`) {
			return true
		}
	}
	return false
}

func TestInterleavings(t *testing.T) {
	const sessions = 3
	postgres := peer.StartPostgres(t, "deadlock_timeout=20ms", "fsync=off")
	pg := dial(t, "postgres://"+postgres.User+"@"+postgres.Addr+"/"+postgres.Database, sessions)
	db, err := embedded.Start(embedded.Config{Dir: t.TempDir(), Metrics: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Stop(context.Background()) })
	nodedb := dial(t, db.DSN(), sessions)
	nodedb.metrics = db.MetricsAddr()
	first, set := seed.Given(t)
	if !set {
		first = 1
	}
	for _, level := range []string{"READ COMMITTED", "REPEATABLE READ"} {
		t.Run(level, func(t *testing.T) {
			compared := 0
			for s := first; s < first+uint64(*seeds); s++ {
				r := rand.New(rand.NewPCG(s, uint64(len(level))))
				scripts := make([][]string, sessions)
				for i := range scripts {
					scripts[i] = generateScript(r, level, s%2 == 0)
				}
				pg.reset(t)
				events := pg.record(t, r, scripts)
				want := pg.rows(t)
				if deadlocked(events) {
					continue
				}
				compared++
				nodedb.reset(t)
				differences := nodedb.play(t, events)
				if got := nodedb.rows(t); len(differences) == 0 && got != want {
					differences = append(differences, fmt.Sprintf("in the end %q, PostgreSQL %q", got, want))
				}
				nodedb.abortAll(t)
				if len(differences) > 0 && !excused(events, differences) {
					var b strings.Builder
					for n, e := range events {
						fmt.Fprintf(&b, "%d: session %d: %s -> %v\n", n, e.session, e.sql, e.ended)
					}
					t.Errorf("seed %d:\n%s\n%s%s", s, strings.Join(differences, "\n"), b.String(), seed.Repeat(t, s))
				}
			}
			t.Logf("%d interleavings compared", compared)
			if compared == 0 {
				t.Error("nothing was compared")
			}
		})
	}
}
