package routines

import (
	"context"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"nodedb.internal/embedded"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/process"
	"nodedb.internal/services/rpc/idempotency"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/testkit/length"
)

// steeredServer is a database in which a test can fail or delay one request to storage.
type steeredServer struct {
	dsn     string
	conn    rpcclient.Conn // without the steering
	pending atomic.Pointer[steering]
}

// steering runs instead of the next request for a table. If it returns nil, the request is then sent.
type steering struct {
	table catalog.ID
	run   func() error
}

type steeredConn struct {
	s    *steeredServer
	next rpcclient.Conn
}

func (c steeredConn) Call(ctx context.Context, m wire.Method, body []byte, part func([]byte) error) ([]byte, error) {
	if st := c.s.pending.Load(); st != nil && m.Executes() {
		req, err := wire.DecodeExecuteRequest(body)
		if err == nil && req.By.User != "" && req.Op.About().Table.ID == st.table && c.s.pending.CompareAndSwap(st, nil) {
			err = st.run()
		}
		if err != nil {
			return nil, err
		}
	}
	return c.next.Call(ctx, m, body, part)
}

func startSteered(t *testing.T) *steeredServer {
	t.Helper()
	const password = "sesame"
	s, services := &steeredServer{}, embedded.New(embedded.Config{Listen: "127.0.0.1:0", Password: password, Shards: 4})
	intercept := func(next rpcclient.Conn) rpcclient.Conn {
		s.conn = next
		return steeredConn{s, next}
	}
	p, err := process.Start(process.Options{Name: "nodedb", DataDir: filepath.Join(t.TempDir(), "data"), Intercept: intercept}, services.All...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if p.Shutdown(); p.Wait() != nil {
			t.Error(p.Wait())
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	if err := p.Ready(ctx); err != nil {
		t.Fatal(err)
	}
	s.dsn = embedded.DSN(services.Frontend.PGAddr().String(), password)
	return s
}

// steer makes run handle the next request for a table, and checks at the end of the test that there was one.
func (s *steeredServer) steer(c *client, table string, run func() error) {
	c.t.Helper()
	oid, err := value.Parse(value.Of(value.OID), c.ask("SELECT '"+table+"'::regclass::oid"), nil)
	if err != nil {
		c.t.Fatal(err)
	}
	st := &steering{catalog.ID(oid.Int()), run}
	if s.pending.Swap(st) != nil {
		c.t.Error("the previous statement sent no request for its table")
	}
	c.t.Cleanup(func() {
		if s.pending.CompareAndSwap(st, nil) {
			c.t.Errorf("no request for %s was sent", table)
		}
	})
}

func (s *steeredServer) failOnce(c *client, table string, code dberr.Code) {
	c.t.Helper()
	s.steer(c, table, func() error { return dberr.New(code, "injected") })
}

func TestRoutinesUnderFaults(t *testing.T) {
	length.Long(t)
	s := startSteered(t)
	for name, test := range map[string]func(s *steeredServer, c *client){
		"whole_statement_is_retried":  wholeStatementIsRetried,
		"lost_leader_is_not_caught":   lostLeaderIsNotCaught,
		"commit_ends_the_retries":     commitEndsTheRetries,
		"storage_checks_the_definer":  storageChecksTheDefiner,
		"key_covers_nested_statement": keyCoversNestedStatements,
		"server_runs_no_routine":      serverRunsNoRoutine,
	} {
		t.Run(name, func(t *testing.T) { test(s, connectToSchema(t, s.dsn)) })
	}
}

func wholeStatementIsRetried(s *steeredServer, c *client) {
	c.do(`CREATE TABLE first (n int); CREATE TABLE second (n int); CREATE SEQUENCE counter; SELECT nextval('counter'); LISTEN retried;
		CREATE FUNCTION work(n int, jump bool) RETURNS int LANGUAGE plpgsql AS $$
		BEGIN
			INSERT INTO first VALUES (n);
			PERFORM pg_notify('retried', n || '.' || (SELECT count(*) FROM first) || '.' || gen_random_uuid());
			PERFORM set_config('app.runs', current_setting('app.runs') || '+', false);
			IF jump THEN PERFORM setval('counter', currval('counter') + 100); END IF;
			INSERT INTO second VALUES (n);
			RETURN n;
		END $$; SET app.runs = ''`)
	const state = "SELECT (SELECT count(*) FROM first), (SELECT count(*) FROM second), current_setting('app.runs'), currval('counter')"
	s.failOnce(c, "second", dberr.SchemaChanged)
	c.want("SELECT work(1, false)", "1")
	s.failOnce(c, "second", dberr.ShardMoved)
	c.do("DO 'BEGIN PERFORM work(2, false); END'")
	c.want(state, "2 2 ++ 1")

	// After setval, and in a transaction block, the client must decide.
	s.failOnce(c, "second", dberr.SchemaChanged)
	c.want("SELECT work(3, true)", "40001")
	s.failOnce(c, "second", dberr.SchemaChanged)
	c.do("BEGIN")
	c.want("SELECT work(4, false)", "40001")
	c.want("ROLLBACK; "+state, "2 2 ++ 101")

	c.do("NOTIFY retried, 'end'")
	if c.awaitNotification("retried:end"); len(c.notifications) != 3 ||
		!strings.HasPrefix(c.notifications[0], "retried:1.1.") || !strings.HasPrefix(c.notifications[1], "retried:2.2.") {
		c.t.Errorf("got the notifications %q, want one for each statement that succeeded", c.notifications)
	}
}

func lostLeaderIsNotCaught(s *steeredServer, c *client) {
	c.do("CREATE TABLE t (id int PRIMARY KEY)")
	c.do("BEGIN; INSERT INTO t VALUES (1)")
	s.failOnce(c, "t", dberr.NotLeader)
	c.want("DO 'BEGIN DELETE FROM t WHERE id = 1; EXCEPTION WHEN OTHERS OR serialization_failure THEN NULL; END'", "40001")
	c.want("COMMIT; SELECT count(*) FROM t", "0")
}

func commitEndsTheRetries(s *steeredServer, c *client) {
	c.do(`CREATE TABLE first (n int); CREATE TABLE second (n int);
		CREATE PROCEDURE steps() LANGUAGE plpgsql AS 'BEGIN INSERT INTO first VALUES (1); COMMIT; INSERT INTO second VALUES (1); END'`)
	const counts = "SELECT (SELECT count(*) FROM first), (SELECT count(*) FROM second)"
	s.failOnce(c, "first", dberr.SerializationFailure)
	c.do("CALL steps()")
	c.want(counts, "1 1")
	s.failOnce(c, "second", dberr.SerializationFailure)
	c.want("CALL steps()", "40001")
	c.want(counts, "2 1")
}

// The request is held back while the catalog changes, which is what storage sees of a paused gateway.
// The statement runs in a transaction block, so that it is not retried.
func storageChecksTheDefiner(s *steeredServer, admin *client) {
	admin.do(`CREATE ROLE old_owner; CREATE ROLE new_owner; CREATE ROLE late_caller;
		CREATE TABLE t (id int PRIMARY KEY); GRANT ALL ON t TO old_owner;
		CREATE FUNCTION add(n int) RETURNS void LANGUAGE sql SECURITY DEFINER AS 'INSERT INTO t VALUES (n)'`)
	c := connectToSchema(admin.t, s.dsn)
	c.do("SET ROLE late_caller")
	for change, want := range map[string]string{
		"COMMENT ON FUNCTION add IS 'harmless'":      "",
		"REVOKE EXECUTE ON FUNCTION add FROM PUBLIC": "42501",
		"ALTER FUNCTION add OWNER TO new_owner":      "40001",
		"ALTER FUNCTION add SECURITY INVOKER":        "40001",
	} {
		admin.do("ALTER FUNCTION add OWNER TO old_owner; ALTER FUNCTION add SECURITY DEFINER; GRANT EXECUTE ON FUNCTION add TO PUBLIC")
		s.steer(admin, "t", func() error {
			_, err := admin.query(change)
			return err
		})
		c.do("BEGIN")
		if got := c.ask("SELECT add(1)"); got != want {
			c.t.Errorf("after %s: got %q, want %q", change, got, want)
		}
		c.do("ROLLBACK")
	}
}

// noRows is the sink of a statement without rows.
type noRows struct{ rpcclient.Sink }

// The test acts as the frontend of a cluster, which sends a write again if it loses the response.
func keyCoversNestedStatements(s *steeredServer, c *client) {
	c.do(`CREATE TABLE t (n int); CREATE TABLE log (n int); CREATE SEQUENCE counter;
		CREATE FUNCTION logged(n int) RETURNS int LANGUAGE plpgsql AS $$
		BEGIN
			INSERT INTO log VALUES (n);
			IF n < 0 THEN PERFORM setval('counter', 50); END IF;
			RETURN n;
		EXCEPTION WHEN OTHERS THEN RETURN 0; END $$;
		CREATE FUNCTION only_notify() RETURNS bool LANGUAGE plpgsql AS 'BEGIN NOTIFY keyed; RETURN false; END'`)
	gateway, keys := rpcclient.NewGateway(s.conn), idempotency.New()
	session := &rpcclient.Session{
		ID: rpcclient.SessionID{1}, User: embedded.User, Database: "nodedb", Settings: map[string]string{"search_path": c.ask("SELECT current_schema")},
	}
	send := func(sql string, expected wire.Effect, key wire.Idempotency, want string) {
		c.t.Helper()
		res, err := gateway.Execute(c.t.Context(), &rpcclient.GatewayRequest{Session: session, SQL: sql, Expected: expected, Idempotency: key}, noRows{})
		if err != nil || res.Err != nil {
			c.t.Fatalf("%s: %v, %+v", sql, err, res)
		}
		if res.Unexpected != (want == "") || res.Tag != want {
			c.t.Errorf("%s: got the tag %q and Unexpected %v, want the tag %q", sql, res.Tag, res.Unexpected, want)
		}
	}
	key := keys.Take()
	send("INSERT INTO t VALUES (logged(1)), (logged(2))", wire.KeyedEffect, key, "INSERT 0 2")
	send("INSERT INTO t VALUES (logged(1)), (logged(2))", wire.KeyedEffect, key.Try(), "INSERT 0 2")
	// A key cannot cover these, so the gateway declines them and leaves nothing behind.
	send("INSERT INTO t VALUES (logged(-1))", wire.KeyedEffect, keys.Take(), "")
	send("INSERT INTO t SELECT 1 WHERE only_notify()", wire.KeyedEffect, keys.Take(), "")
	send("SELECT logged(3)", wire.NoEffect, wire.Idempotency{}, "")
	c.want("SELECT (SELECT count(*) FROM t), (SELECT count(*) FROM log), nextval('counter')", "2 2 1")
}

// The server's own statements run as a superuser, so they must not run code that another role has
// attached to their tables.
func serverRunsNoRoutine(s *steeredServer, c *client) {
	c.do(`CREATE TABLE log (n int); CREATE TABLE plain (n int); CREATE TABLE triggered (n int);
		CREATE FUNCTION inlined() RETURNS int LANGUAGE sql RETURN 1;
		CREATE FUNCTION logged() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO log VALUES (1); RETURN NULL; END';
		CREATE TABLE defaulted (n int DEFAULT inlined());
		CREATE TRIGGER logged AFTER INSERT ON triggered EXECUTE FUNCTION logged()`)
	session := &rpcclient.Session{
		ID: rpcclient.SessionID{2}, User: embedded.User, Database: "nodedb", Settings: map[string]string{"search_path": c.ask("SELECT current_schema")},
	}
	for table, refused := range map[string]bool{"plain": false, "triggered": true, "defaulted": true} {
		req := &rpcclient.GatewayRequest{Session: session, SQL: "INSERT INTO " + table + " DEFAULT VALUES", Expected: wire.AnyEffect, Own: true}
		res, err := rpcclient.NewGateway(s.conn).Execute(c.t.Context(), req, noRows{})
		if err != nil || refused && dberr.CodeOf(res.Err) != dberr.InsufficientPrivilege || !refused && res.Err != nil {
			c.t.Errorf("%s: %v, %+v", req.SQL, err, res)
		}
	}
	c.want("SELECT count(*) FROM log", "0")
}
