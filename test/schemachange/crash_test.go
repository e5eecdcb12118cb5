package schemachange_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"nodedb.internal/embedded"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/process"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// crashPoint is the first request of a kind to a shard, or the response to it.
type crashPoint struct {
	name     string
	kind     plan.Kind
	answered bool
}

// crashableDatabase is a database whose shards become unreachable at a crash point, so that nothing is cleaned
// up before it restarts.
type crashableDatabase struct {
	database
	catalog *catalog.Follower
	point   atomic.Pointer[crashPoint]
	mute    atomic.Bool // drops the gateway's lease renewals
	alive   context.Context
	die     func()
	stop    func()
}

type crashableConn struct {
	*crashableDatabase
	next rpcclient.Conn
}

var errCrashed = dberr.New(dberr.AdminShutdown, "the process has crashed")

func (c crashableConn) Call(ctx context.Context, m wire.Method, body []byte, part func([]byte) error) ([]byte, error) {
	if m != wire.StorageExecute && m != wire.StorageReserved {
		return c.next.Call(ctx, m, body, part)
	}
	req, err := wire.DecodeExecuteRequest(append([]byte(nil), body...))
	if err != nil {
		return nil, err
	}
	if c.alive.Err() != nil || c.mute.Load() && req.Op.Kind() == plan.KindRenew {
		return nil, errCrashed
	}
	if p := c.point.Load(); p != nil && p.kind == req.Op.Kind() {
		if c.die(); !p.answered {
			return nil, errCrashed
		}
	}
	reply, err := c.next.Call(ctx, m, body, part)
	if c.alive.Err() != nil {
		return nil, errCrashed
	}
	return reply, err
}

func startCrashable(t *testing.T, dir string) *crashableDatabase {
	t.Helper()
	d, pr := &crashableDatabase{}, probe{make(chan *process.Env, 1)}
	d.alive, d.die = context.WithCancel(t.Context())
	s := embedded.New(embedded.Config{Listen: "127.0.0.1:0", Password: "x", Shards: 2})
	p, err := process.Start(process.Options{
		Name: "nodedb", DataDir: dir, Intercept: func(next rpcclient.Conn) rpcclient.Conn { return crashableConn{d, next} },
	}, append(s.All, pr)...)
	if err != nil {
		t.Fatal(err)
	}
	d.stop = sync.OnceFunc(func() { _ = p.Stop(context.Background()) }) // the error may list services that hung
	t.Cleanup(d.stop)
	if err := p.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	d.dsn, d.catalog = embedded.DSN(s.Frontend.PGAddr().String(), "x"), (<-pr.to).Catalog()
	return d
}

const (
	unmigrated = `CREATE TABLE log (id int PRIMARY KEY); CREATE TABLE old (id serial PRIMARY KEY); INSERT INTO old VALUES (1);
		CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t SELECT g, 0 FROM generate_series(1, 20) g`
	migration = `INSERT INTO log VALUES (1); UPDATE t SET v = id; DROP TABLE old; CREATE UNIQUE INDEX ON t (v);
		ALTER TABLE t ALTER id TYPE bigint; CREATE TABLE new (t bigint REFERENCES t); INSERT INTO new SELECT id FROM t`
)

// awaitCleanup waits until all uncommitted DDL has been cleaned up.
func (d *crashableDatabase) awaitCleanup(t *testing.T) {
	t.Helper()
	for c := d.catalog.Current(); len(c.AllCollections()) > len(c.Collections()) || len(catalog.RecordLocks.All(c)) > 0; {
		var err error
		if c, err = d.catalog.Newer(t.Context(), c.Version); err != nil {
			t.Fatal(err)
		}
	}
}

// check verifies that the migration was applied completely or not at all, and waits until its
// leftovers are removed.
func (d *crashableDatabase) check(t *testing.T, committed bool) {
	t.Helper()
	s := d.session(t)
	want, other := "20 0 0 0 1", "old"
	if committed {
		want, other = "20 210 1 1 20", "new"
	}
	rows := s.number("SELECT count(*) FROM " + other)
	got := fmt.Sprint(s.number("SELECT count(*) FROM t"), s.number("SELECT sum(v) FROM t"), s.number("SELECT count(*) FROM log"),
		s.number("SELECT count(*) FROM t WHERE v = 7 AND pg_typeof(id) = 'bigint'::regtype"), rows)
	if got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	for c := d.catalog.Current(); len(c.AllCollections()) > len(c.Collections()) || len(catalog.RecordLocks.All(c)) > 0; {
		var err error
		if c, err = d.catalog.Newer(t.Context(), c.Version); err != nil {
			t.Fatal(err)
		}
	}
	if !committed {
		s.must(migration)
		d.check(t, true)
	}
}

func TestMigrationAcrossACrash(t *testing.T) {
	var all sync.WaitGroup // each subtest mostly waits for the primary shard to abort its transaction
	defer all.Wait()
	for _, p := range []crashPoint{
		{"at the first floor", plan.KindFloor, true},
		{"in a backfill", plan.KindBackfillIndex, true},
		{"in a copy", plan.KindTruncate, true},
		{"half prepared", plan.KindPrepare, true},
		{"before the record", plan.KindDecide, false},
		{"behind the record", plan.KindDecide, true},
	} {
		all.Go(func() {
			t.Run(p.name, func(t *testing.T) {
				dir := t.TempDir()
				d := startCrashable(t, dir)
				s := d.session(t)
				s.must(unmigrated)
				d.point.Store(&p)
				if _, err := s.Exec(d.alive, migration); d.alive.Err() == nil {
					t.Fatalf("it has ended before the crash: %v", err)
				}
				d.stop()
				startCrashable(t, dir).check(t, p.kind == plan.KindDecide && p.answered)
			})
		})
	}
	t.Run("of the gateway alone", func(t *testing.T) {
		d := startCrashable(t, t.TempDir())
		s := d.session(t)
		s.must(unmigrated, "BEGIN", migration)
		d.mute.Store(true)
		d.awaitCleanup(t)
		d.mute.Store(false)
		if got := s.try("COMMIT"); !strings.HasPrefix(got, "40001") {
			t.Errorf("COMMIT: got %q, want 40001", got)
		}
		d.check(t, false)
	})
}
