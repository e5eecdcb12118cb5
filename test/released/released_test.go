package released

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"nodedb.internal/embedded"
	"nodedb.internal/test/cluster"
)

// Every data directory of a released version opens twice and returns the expected results both
// times.
func TestReleasedDataIsReadable(t *testing.T) {
	forEachArchive(t, func(name string) bool { return name != backups && name != processes }, func(t *testing.T, dir, questions, want string) {
		if found := corruptFiles(t, dir); len(found) > 0 {
			t.Errorf("the check reports %q as corrupt", found)
		}
		for _, start := range []string{"first", "second"} {
			got, err := queryDirectory(t, dir, questions)
			if err != nil {
				t.Fatalf("%s start: %v", start, err)
			}
			if got != want {
				t.Fatalf("%s start: got\n%s\nwant\n%s", start, got, want)
			}
		}
	})
}

// Every backup of a released version can be restored completely.
func TestReleasedBackupsAreRestored(t *testing.T) {
	forEachArchive(t, func(name string) bool { return name == backups }, func(t *testing.T, dir, questions, want string) {
		bin, err := cluster.Binary()
		if err != nil {
			t.Fatal(err)
		}
		db, err := embedded.Start(embedded.Config{Dir: t.TempDir(), StartTimeout: time.Minute})
		if err != nil {
			t.Fatal(err)
		}
		defer db.Stop(context.Background())
		if out, err := exec.Command(bin, "restore", dir, "--url", db.DSN()).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		if got := runScript(t, db.SQLAddr(), questions); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	})
}

// The processes of a cluster that a released version created can start again at different
// addresses.
func TestReleasedClustersStart(t *testing.T) {
	forEachArchive(t, func(name string) bool { return name == processes }, func(t *testing.T, dir, questions, want string) {
		c := cluster.Start(t, cluster.Config{Members: 3, Storage: 3, Direct: true, Data: dir})
		if got := runScript(t, c.Of(cluster.Frontend)[0].SQL(), questions); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	})
}

// The archives that are not the data directory of a single process.
const (
	backups   = "backups"
	processes = "cluster"
)

// forEachArchive runs a subtest for each archive whose name satisfies kind. It passes the unpacked directory,
// the queries and their expected output.
func forEachArchive(t *testing.T, kind func(name string) bool, f func(t *testing.T, dir, questions, want string)) {
	archives, err := filepath.Glob("testdata/*/*.tgz")
	if err != nil {
		t.Fatal(err)
	}
	found := false
	for _, archive := range archives {
		version, name := filepath.Dir(archive), strings.TrimSuffix(filepath.Base(archive), ".tgz")
		if !kind(name) {
			continue
		}
		found = true
		t.Run(filepath.Base(version)+"/"+name, func(t *testing.T) {
			f(t, open(t, archive), read(t, filepath.Join(version, "check.sql")), stripAlignment(read(t, filepath.Join(version, name+".txt"))))
		})
	}
	if !found {
		t.Fatal("there is no released data of this kind")
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// queryDirectory starts a database on dir, runs the queries and stops it. It returns an error if the
// database fails to start.
func queryDirectory(t *testing.T, dir, questions string) (string, error) {
	t.Helper()
	db, err := embedded.Start(embedded.Config{Dir: dir, StartTimeout: time.Minute})
	if err != nil {
		return "", err
	}
	defer func() {
		if err := db.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	}()
	return runScript(t, db.SQLAddr(), questions), nil
}
