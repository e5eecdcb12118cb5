package backup

import (
	"context"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"nodedb.internal/embedded"
	"nodedb.internal/test/cluster"
)

func start(t *testing.T) (dsn string, conn *pgx.Conn) {
	t.Helper()
	db, err := embedded.Start(embedded.Config{Dir: t.TempDir(), Password: "sesame"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Stop(context.Background()) })
	if conn, err = pgx.Connect(t.Context(), db.DSN()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close(context.Background()) })
	return db.DSN(), conn
}

// Backups can be written to and restored from a bucket, and problems with the bucket are reported
// clearly.
func TestBackupsInABucket(t *testing.T) {
	bin, err := cluster.Binary()
	if err != nil {
		t.Fatal(err)
	}
	service := s3mem.New()
	if err := service.CreateBucket("backups"); err != nil {
		t.Fatal(err)
	}
	s3 := httptest.NewServer(gofakes3.New(service).Server())
	defer s3.Close()
	credentials := []string{"AWS_ACCESS_KEY_ID=who", "AWS_SECRET_ACCESS_KEY=secret"}
	nodedb := func(env []string, args ...string) (string, error) {
		cmd := exec.Command(bin, append(args, "--endpoint", s3.URL)...)
		for _, v := range os.Environ() {
			if !strings.HasPrefix(v, "AWS_") {
				cmd.Env = append(cmd.Env, v)
			}
		}
		cmd.Env = append(cmd.Env, env...)
		out, err := cmd.CombinedOutput()
		return string(out), err
	}

	from, conn := start(t)
	if _, err := conn.Exec(t.Context(), `CREATE TABLE t (id int PRIMARY KEY, s text);
		INSERT INTO t SELECT i, md5(i::text) FROM generate_series(1, 5000) i`); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if out, err := nodedb(credentials, "backup", "s3://backups/prod/db", "--url", from); err != nil || !strings.Contains(out, "5000 rows") {
			t.Fatalf("%v: %s", err, out)
		}
	}
	names, err := nodedb(credentials, "backup", "list", "s3://backups/prod/db/")
	if err != nil || strings.Count(names, "\n") != 2 {
		t.Errorf("%v: %s", err, names)
	}
	first, _, _ := strings.Cut(names, "\n")
	to, restored := start(t)
	if out, err := nodedb(credentials, "restore", "s3://backups/prod/db", "--name", first, "--url", to); err != nil || !strings.Contains(out, first) {
		t.Fatalf("%v: %s", err, out)
	}
	var rows int
	if err := restored.QueryRow(t.Context(), `SELECT count(*) FROM t WHERE s = md5(id::text)`).Scan(&rows); err != nil || rows != 5000 {
		t.Errorf("%d rows: %v", rows, err)
	}

	for _, c := range []struct {
		place string
		env   []string
		want  string
	}{
		{"s3://nowhere/x", credentials, "bucket does not exist"},
		{"s3://backups/x", nil, "set AWS_ACCESS_KEY_ID"},
		{"s3:///x", credentials, "needs a bucket"},
		{"gs://backups/x", credentials, "not in gs://"},
	} {
		if out, err := nodedb(c.env, "backup", c.place, "--url", from); err == nil || !strings.Contains(out, c.want) {
			t.Errorf("%s: %v: %s", c.place, err, out)
		}
	}
	if out, err := nodedb(credentials, "restore", "s3://backups/empty", "--url", to); err == nil || !strings.Contains(out, "there is no backup") {
		t.Errorf("%v: %s", err, out)
	}
}
