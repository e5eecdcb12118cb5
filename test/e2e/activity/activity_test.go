package activity

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"nodedb.internal/embedded"
	"nodedb.internal/test/cluster"
)

// users returns sessions for a superuser and two ordinary users.
func users(t *testing.T) (admin, ada, bob *client) {
	db := cluster.Open(t, embedded.Config{})
	admin = connect(t, db.DSN())
	as := func(name string) *client {
		admin.do("CREATE USER " + name + " PASSWORD 'sesame'")
		return connect(t, "postgres://"+name+":sesame@"+db.SQLAddr()+"/nodedb?application_name=shop")
	}
	return admin, as("ada"), as("bob")
}

func TestSessionsAreShownCanceledAndEnded(t *testing.T) {
	t.Parallel()
	admin, ada, bob := users(t)
	admin.want(ada.withPID("SELECT usename, application_name, client_addr, protocol FROM pg_stat_activity JOIN nodedb_sessions USING (pid) WHERE pid = PID"),
		"ada shop 127.0.0.1 pgwire")
	state := ada.withPID("SELECT state, xact_start <= query_start, query FROM pg_stat_activity WHERE pid = PID")
	admin.want(state, "idle")
	ada.ask("ALTER USER ada PASSWORD 'sesame'")
	admin.want(state, "idle  ALTER USER ada PASSWORD $1")
	ada.do("BEGIN")
	admin.want(state, "idle in transaction t BEGIN")
	bob.want(state, "<insufficient privilege>")

	slept := make(chan string, 1)
	go func() { slept <- ada.ask("SELECT pg_sleep(600)") }()
	admin.await(state, "active t SELECT pg_sleep(600)")
	bob.want(ada.withPID("SELECT pg_cancel_backend(PID)"), "42501")
	bob.want(admin.withPID("SELECT pg_terminate_backend(PID)"), "42501")
	admin.do("GRANT pg_monitor, pg_signal_backend TO bob")
	bob.want(admin.withPID("SELECT pg_cancel_backend(PID)"), "42501")
	bob.await(ada.withPID("SELECT pg_cancel_backend(PID); ")+state, "idle in transaction (aborted) t SELECT pg_sleep(600)")
	if got := <-slept; got != "57014" {
		t.Errorf("the canceled statement: got %q, want 57014", got)
	}

	admin.do("CREATE TABLE t (k int PRIMARY KEY); GRANT INSERT ON t TO ada")
	ada.do("ROLLBACK; BEGIN; INSERT INTO t VALUES (1)")
	admin.want("SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE usename = 'ada'", "t")
	admin.want(state, "")
	ada.wantTermination("administrator command")
	admin.do("INSERT INTO t VALUES (1)")
	admin.want(ada.withPID("SELECT pg_cancel_backend(PID)"), "f")
	bob.want("SELECT pg_cancel_backend(pg_backend_pid())", "57014")
	bob.want("SELECT pg_terminate_backend(pg_backend_pid())", "57P01")
}

func TestStatementsAreCounted(t *testing.T) {
	t.Parallel()
	admin, ada, _ := users(t)
	admin.do("CREATE TABLE t (k int PRIMARY KEY, v text)")
	admin.do("INSERT INTO t VALUES (1, 'sesame'), (2, 'b'); insert into T values (-3,'c') /* more */, (4, 'd');")
	admin.want("INSERT INTO t VALUES (1, 'a'), (2, 'b')", "23505")
	const inserts = "SELECT query, calls, rows, mean_exec_time BETWEEN min_exec_time AND max_exec_time FROM pg_stat_statements WHERE query ILIKE 'insert%'"
	admin.want(inserts, "INSERT INTO t VALUES ($1, $2), ($3, $4) 2 4 t")
	admin.want("SELECT query FROM pg_stat_statements WHERE query LIKE '%sesame%'", "")
	ada.want(inserts, "")
	ada.want("SELECT pg_stat_statements_reset()", "42501")

	const creates = "SELECT count(*) FROM pg_stat_statements WHERE query LIKE 'CREATE%'"
	admin.do("SELECT pg_stat_statements_reset(userid, dbid, queryid) FROM pg_stat_statements WHERE query LIKE 'INSERT%'")
	admin.want(inserts, "")
	admin.want(creates, "3")
	admin.do("GRANT pg_read_all_stats TO ada; GRANT EXECUTE ON FUNCTION pg_stat_statements_reset TO ada")
	ada.want(creates, "3")
	ada.want("SELECT pg_stat_statements_reset(); "+creates, "0")
}

func TestSlowStatementsAreLogged(t *testing.T) {
	t.Parallel()
	file, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	db, err := embedded.Start(embedded.Config{Logger: slog.New(slog.NewTextHandler(file, &slog.HandlerOptions{Level: slog.LevelWarn}))})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Stop(t.Context())
	c := connect(t, db.DSN())
	c.want("SET log_min_duration_statement = 'soon'", "22023")
	c.do("SELECT 'unasked'; SET log_min_duration_statement = '1h'; SELECT 'quick'; SET log_min_duration_statement = 5; SELECT pg_sleep(0.01)")
	c.do("SET log_min_duration_statement = 0")
	c.do("CREATE USER ada PASSWORD 'sesame'")
	log, err := os.ReadFile(file.Name())
	for words, want := range map[string]bool{"unasked": false, "quick": false, "pg_sleep(0.01)": true, "CREATE USER ada": true, "sesame": false} {
		if strings.Contains(string(log), words) != want {
			t.Errorf("%q in the log: want %v; %v\n%s", words, want, err, log)
		}
	}
}

func TestSizes(t *testing.T) {
	t.Parallel()
	c := connect(t, cluster.Open(t, embedded.Config{}).DSN())
	c.do("CREATE TABLE t (k int PRIMARY KEY, u int UNIQUE, v text); CREATE INDEX i ON t (v)")
	c.want("SELECT pg_total_relation_size('t')", "0")
	c.do("INSERT INTO t SELECT n, n, repeat('x', 1000) FROM generate_series(1, 500) n")
	c.await("SELECT pg_relation_size('t') / 100000, pg_table_size('t') / 100000, pg_relation_size('i') / 100000", "5 5 5")
	c.want("SELECT pg_indexes_size('t') = pg_relation_size('i') + pg_relation_size('t_u_key') + pg_relation_size('t_pkey')", "t")
	c.want("SELECT pg_total_relation_size('t') = pg_table_size('t') + pg_indexes_size('t')", "t")
	c.want("SELECT pg_database_size(oid) >= pg_total_relation_size('t'), pg_database_size(datname) > 0 FROM pg_database", "t t")
	c.want("SELECT pg_table_size('pg_class'), pg_table_size(0) IS NULL", "0 t")
	c.want("SELECT pg_database_size('other')", "3D000")
}
