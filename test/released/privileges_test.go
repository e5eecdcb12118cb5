package released

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"nodedb.internal/embedded"
)

// Users from a version without privileges keep full access until it is revoked, and a later restart
// does not undo the revocation.
func TestOldUsersKeepTheirRightsUntilRevoked(t *testing.T) {
	dir := open(t, "testdata/fafca88/stopped.tgz")
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	for _, step := range []struct{ script, want string }{
		{"REVOKE pg_own_all_objects FROM reader; CREATE USER newcomer", "REVOKE ROLE\nCREATE ROLE"},
		{"SET ROLE ada; ALTER TABLE person ADD n int\nSET ROLE reader; DROP TABLE person\nSET ROLE newcomer; CREATE TABLE mine ()",
			"SET\nALTER TABLE\nSET\nERROR: must be owner of table person\nSET\nERROR: permission denied for schema public"},
	} {
		db, err := embedded.Start(embedded.Config{Dir: dir, Password: "secret", StartTimeout: time.Minute, Logger: slog.New(slog.NewTextHandler(log, nil))})
		if err != nil {
			t.Fatal(err)
		}
		got := runScript(t, db.SQLAddr(), fmt.Sprintf("\\setenv PGPASSWORD %s\n\\connect nodedb %s\n%s", db.Password(), db.User(), step.script))
		if err := db.Stop(context.Background()); err != nil {
			t.Fatal(err)
		}
		if got != step.want {
			t.Errorf("got\n%s\nwant\n%s", got, step.want)
		}
	}
	if logged := read(t, log.Name()); strings.Count(logged, `role=pg_own_all_objects users="ada, reader"`) != 1 {
		t.Errorf("the log does not name the role and its members once:\n%s", logged)
	}
}
