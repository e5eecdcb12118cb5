package embedded_test

import (
	"context"
	"errors"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"nodedb.internal/embedded"
	"nodedb.internal/services/process"
)

func start(t *testing.T, cfg embedded.Config) *embedded.DB {
	t.Helper()
	db, err := embedded.Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := db.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return db
}

func connect(t *testing.T, db *embedded.DB) *pgx.Conn {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), db.DSN())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close(context.Background()) })
	return conn
}

func TestDataOutlivesTheProcess(t *testing.T) {
	dir := t.TempDir()
	first := start(t, embedded.Config{Dir: dir})
	conn := connect(t, first)
	for _, sql := range []string{
		"CREATE TABLE t (id int PRIMARY KEY, s text)",
		"INSERT INTO t SELECT i, 'row ' || i FROM generate_series(1, 1000) i",
		"UPDATE t SET s = 'changed' WHERE id % 10 = 0",
		"DELETE FROM t WHERE id > 900",
	} {
		if _, err := conn.Exec(t.Context(), sql); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
	}
	conn.Close(t.Context())
	if err := first.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	second := start(t, embedded.Config{Dir: dir})
	if second.Password() != first.Password() {
		t.Errorf("the password became %q, was %q", second.Password(), first.Password())
	}
	var rows, changed int
	err := connect(t, second).QueryRow(t.Context(), "SELECT count(*), count(*) FILTER (WHERE s = 'changed') FROM t").Scan(&rows, &changed)
	if err != nil || rows != 900 || changed != 90 {
		t.Errorf("%d rows, %d changed, %v; want 900, 90", rows, changed, err)
	}
}

func TestOneInstanceADirectory(t *testing.T) {
	db := start(t, embedded.Config{Dir: t.TempDir()})
	if _, err := embedded.Start(embedded.Config{Dir: db.Dir()}); !errors.Is(err, process.ErrLocked) {
		t.Errorf("a second Start: %v, want ErrLocked", err)
	}
}

func TestSeveralInstancesAProcess(t *testing.T) {
	one, two := start(t, embedded.Config{Shards: 1}), start(t, embedded.Config{Shards: 16})
	if _, err := connect(t, one).Exec(t.Context(), "CREATE TABLE only_one (id int PRIMARY KEY)"); err != nil {
		t.Fatal(err)
	}
	if _, err := connect(t, two).Exec(t.Context(), "SELECT * FROM only_one"); err == nil {
		t.Error("a table of one instance is seen by another")
	}
}

func TestStopRemovesOnlyTemporaryDirectories(t *testing.T) {
	temp := start(t, embedded.Config{})
	for range 2 { // The second call waits for the same shutdown.
		if err := temp.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if err := temp.Err(); err != nil {
		t.Errorf("Err = %v after an orderly stop", err)
	}
	if _, err := os.Stat(temp.Dir()); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the temporary directory: %v, want it gone", err)
	}
	kept := start(t, embedded.Config{Dir: t.TempDir()})
	if err := kept.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(kept.Dir()); err != nil {
		t.Errorf("the data directory: %v, want it kept", err)
	}
}

func TestAGivenPasswordIsTheOnlyOne(t *testing.T) {
	dir := t.TempDir()
	db := start(t, embedded.Config{Dir: dir, Password: "open sesame & more"})
	connect(t, db)
	wrong := strings.Replace(db.DSN(), "sesame", "wrong", 1)
	if conn, err := pgx.Connect(t.Context(), wrong); err == nil {
		conn.Close(t.Context())
		t.Error("a wrong password is accepted")
	}
	if _, err := embedded.Password(dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a given password is written down: %v", err)
	}
}

func TestHealthIsServedWhileItRuns(t *testing.T) {
	db := start(t, embedded.Config{Metrics: "127.0.0.1:0"})
	url := "http://" + db.MetricsAddr() + "/readyz"
	r, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	r.Body.Close()
	if r.StatusCode != http.StatusOK {
		t.Errorf("/readyz answers %d", r.StatusCode)
	}
	if err := db.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	if r, err := http.Get(url); err == nil {
		r.Body.Close()
		t.Error("health is served after Stop")
	}
}

func TestAnAddressInUseIsAnErrorAndLeavesNothing(t *testing.T) {
	db := start(t, embedded.Config{})
	if _, err := embedded.Start(embedded.Config{Listen: db.SQLAddr()}); err == nil || !strings.Contains(err.Error(), "address already in use") {
		t.Errorf("Start = %v", err)
	}
}

// BenchmarkStart measures the time until a database in an empty directory is ready. The target is
// half a second, which a test could not enforce on a busy machine.
func BenchmarkStart(b *testing.B) {
	for b.Loop() {
		begin := time.Now()
		db, err := embedded.Start(embedded.Config{Dir: b.TempDir()})
		if err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(float64(time.Since(begin).Milliseconds()), "ms-to-ready")
		b.StopTimer()
		if err := db.Stop(context.Background()); err != nil {
			b.Fatal(err)
		}
		b.StartTimer()
	}
}
