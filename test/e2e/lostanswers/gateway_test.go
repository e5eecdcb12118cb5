package lostanswers

import (
	"context"
	"strings"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/idempotency"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/sql/value"
)

// rows is a sink that collects the rows that a frontend would receive.
type rows struct{ got []string }

func (r *rows) Columns([]rpcclient.Column) error { return nil }
func (r *rows) CopyOut(int, bool) error          { return nil }
func (r *rows) CopyOutData([]byte) error         { return nil }
func (r *rows) Batch(b *value.Batch) error {
	for i := range b.N {
		var line []string
		for _, v := range b.Row(nil, i) {
			line = append(line, value.TextOf(v, nil))
		}
		r.got = append(r.got, strings.Join(line, "|"))
	}
	return nil
}

// frontend is a fake frontend that calls the gateway directly.
type frontend struct {
	t     *testing.T
	g     rpcclient.Gateway
	lanes *idempotency.Pool
	s     *rpcclient.Session
}

func newFrontend(t *testing.T, n *net, session byte) *frontend {
	return &frontend{t, rpcclient.NewGateway(*n.conn.Load()), idempotency.New(), &rpcclient.Session{
		ID: rpcclient.SessionID{session}, User: "nodedb", Database: "nodedb",
	}}
}

// ask executes a statement. It returns the command tag or the name of the error, and the rows.
func (f *frontend) ask(k wire.Idempotency, sql string) (string, []string) {
	f.t.Helper()
	var r rows
	res, err := f.g.Execute(context.Background(), &rpcclient.GatewayRequest{Session: f.s, SQL: sql, Idempotency: k}, &r)
	if err == nil {
		err = res.Err
	}
	if err != nil {
		return dberr.CodeOf(err).String(), r.got
	}
	return res.Tag, r.got
}

func (f *frontend) must(sql, tag string) []string {
	f.t.Helper()
	got, rows := f.ask(wire.Idempotency{}, sql)
	if got != tag {
		f.t.Fatalf("%s: %s, want %s", sql, got, tag)
	}
	return rows
}

// A retry with a statement's idempotency key returns the original result if the statement was
// executed, and executes it otherwise.
func TestAFrontendAsksAgain(t *testing.T) {
	n, _ := start(t)
	f := newFrontend(t, n, 1)
	f.must("CREATE TABLE c (id int PRIMARY KEY, v int)", "CREATE TABLE")
	f.must("CREATE TABLE heap (id uuid DEFAULT gen_random_uuid(), v int)", "CREATE TABLE")
	f.must("INSERT INTO c SELECT i, 0 FROM generate_series(1, 20) i", "INSERT 0 20")
	f.must("CREATE TABLE u (id int PRIMARY KEY, mail text UNIQUE, n int)", "CREATE TABLE")
	f.must("INSERT INTO u VALUES (1, 'x', 1)", "INSERT 0 1")
	for _, c := range []struct {
		sql, tag string
		rows     bool
		lost     bool // the returned rows cannot be replayed
	}{
		{"UPDATE c SET v = v + 1 WHERE id = 1", "UPDATE 1", false, false},
		{"UPDATE c SET v = v + 1 WHERE id = 1 RETURNING id, v + 1", "UPDATE 1", true, false},
		{"UPDATE c SET v = v + 1", "UPDATE 20", false, false},
		{"UPDATE c SET v = v + 1 WHERE v < 0", "UPDATE 0", false, false},
		{"INSERT INTO c VALUES (100, 1)", "INSERT 0 1", false, false},
		{"INSERT INTO c SELECT i, 0 FROM generate_series(101, 120) i", "INSERT 0 20", false, false},
		{"INSERT INTO c VALUES (200, 1) ON CONFLICT (id) DO NOTHING", "INSERT 0 1", false, false},
		{"INSERT INTO heap (v) VALUES (1)", "INSERT 0 1", false, false},
		{"INSERT INTO heap (v) VALUES (1) RETURNING id", "", true, true},
		{"DELETE FROM c WHERE id = 5", "DELETE 1", false, false},
		{"DELETE FROM c WHERE id > 10 AND id < 20", "DELETE 9", false, false},
		{"UPDATE c SET v = v + 1 RETURNING id", "", true, true},
		{"INSERT INTO u VALUES (2, 'x', 1) ON CONFLICT (mail) DO UPDATE SET n = u.n + 1", "INSERT 0 1", false, false},
		{"INSERT INTO u VALUES (2, 'x', 1) ON CONFLICT (mail) DO UPDATE SET n = u.n + 1 RETURNING id, n", "", true, true},
		{"INSERT INTO u VALUES (2, 'x', 1), (3, 'y', 1) ON CONFLICT (mail) DO UPDATE SET n = u.n + 1 RETURNING mail", "", true, true},
		{"INSERT INTO u VALUES (10, 'a', 1)", "INSERT 0 1", false, false},
		{"INSERT INTO u VALUES (11, 'b', 1), (12, 'c', 1), (13, 'd', 1)", "INSERT 0 3", false, false},
		{"UPDATE u SET mail = mail || 'x' RETURNING mail", "", true, true},
	} {
		before := f.must("SELECT count(*), sum(v) FROM c", "SELECT 1")
		k := f.lanes.Take()
		tag, first := f.ask(k, c.sql)
		if !c.lost && tag != c.tag || (len(first) > 0) != c.rows {
			t.Fatalf("%s: %s, %v", c.sql, tag, first)
		}
		after := f.must("SELECT count(*), sum(v) FROM c", "SELECT 1")
		for range 2 {
			k = k.Try()
			again, rows := f.ask(k, c.sql)
			switch {
			case c.lost:
				if again != "statement_completion_unknown" {
					t.Errorf("%s: %s, %v", c.sql, again, rows)
				}
			case again != tag || strings.Join(rows, ",") != strings.Join(first, ","):
				t.Errorf("%s: at first %s %v, again %s %v", c.sql, tag, first, again, rows)
			}
		}
		if now := f.must("SELECT count(*), sum(v) FROM c", "SELECT 1"); now[0] != after[0] {
			t.Errorf("%s: the table was %s, then %s, and after another try %s", c.sql, before[0], after[0], now[0])
		}
		f.lanes.Free(k)
	}
	if got := f.must("SELECT count(*) FROM heap", "SELECT 1"); got[0] != "2" {
		t.Errorf("%s rows without a key, want 2", got[0])
	}
	// A first attempt that arrives after the second is rejected.
	k := f.lanes.Take()
	if tag, _ := f.ask(k.Try(), "UPDATE c SET v = 1000 WHERE id = 2"); tag != "UPDATE 1" {
		t.Fatal(tag)
	}
	for _, sql := range []string{"UPDATE c SET v = 0 WHERE id = 2", "UPDATE c SET v = 0", "UPDATE c SET v = 0 WHERE id IN (2, 3, 4)"} {
		if tag, _ := f.ask(k, sql); tag != "request_too_old" && tag != "serialization_failure" {
			t.Errorf("%s, late: %s", sql, tag)
		}
	}
	if got := f.must("SELECT v FROM c WHERE id = 2", "SELECT 1"); got[0] != "1000" {
		t.Errorf("the row is %s", got[0])
	}
}

// A retried COMMIT reports whether the transaction committed before its gateway died.
func TestACommitIsAskedForAgain(t *testing.T) {
	n, _ := start(t)
	f := newFrontend(t, n, 1)
	f.must("CREATE TABLE c (id int PRIMARY KEY, v int)", "CREATE TABLE")
	f.must("INSERT INTO c SELECT i, 0 FROM generate_series(1, 20) i", "INSERT 0 20")
	for _, write := range []string{"UPDATE c SET v = v + 1 WHERE id = 1", "UPDATE c SET v = v + 1"} {
		for _, committed := range []bool{true, false} {
			f := newFrontend(t, n, 2)
			f.must("BEGIN", "BEGIN")
			f.must(write, map[bool]string{true: "UPDATE 1", false: "UPDATE 20"}[strings.Contains(write, "WHERE")])
			sum := "0"
			k := f.lanes.Take()
			if committed {
				if tag, _ := f.ask(k, "COMMIT"); tag != "COMMIT" {
					t.Fatal(tag)
				}
				sum = f.must("SELECT sum(v) FROM c", "SELECT 1")[0]
			} else if err := f.g.Close(context.Background(), f.s.ID); err != nil { // as if the gateway had died
				t.Fatal(err)
			} else {
				sum = f.must("SELECT sum(v) FROM c", "SELECT 1")[0]
			}
			other := newFrontend(t, n, 3)
			s := *other.s
			s.Block = rpcclient.ExplicitBlock
			other.s = &s
			want := map[bool]string{true: "COMMIT", false: "serialization_failure"}[committed]
			if tag, _ := other.ask(k.Try(), "COMMIT"); tag != want {
				t.Errorf("%s, committed %v: %s", write, committed, tag)
			}
			other.s = newFrontend(t, n, 3).s
			if now := other.must("SELECT sum(v) FROM c", "SELECT 1")[0]; now != sum {
				t.Errorf("the sum was %s and is %s", sum, now)
			}
		}
	}
}
