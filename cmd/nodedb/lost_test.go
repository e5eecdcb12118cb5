package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"nodedb.internal/services/testkit/length"
)

// If a required file is missing, startup names it, gives advice, and exits with the code for
// corrupt data.
func TestLostFilesAreNamed(t *testing.T) {
	dir := t.TempDir()
	in := start(t, dir)
	in.stop(t)
	for _, name := range []string{"identity", "meta", "storage", "storage/log"} {
		kept := filepath.Join(t.TempDir(), "kept")
		if err := os.Rename(filepath.Join(dir, name), kept); err != nil {
			t.Fatal(err)
		}
		_, errs, code := run(t, "start", "--data", dir, "--listen", "127.0.0.1:0", "--metrics", "")
		if code != 3 || !strings.Contains(errs, filepath.Join(dir, name)+" is ") || !strings.Contains(errs, "restore the directory from a copy") {
			t.Errorf("without %s: exit code %d, %q", name, code, errs)
		}
		if err := os.Rename(kept, filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	start(t, dir).stop(t)
}

// If the first start is killed right after it creates any of these files, the next start still
// succeeds.
func TestAKilledFirstStartIsRepeated(t *testing.T) {
	length.Long(t)
	for _, name := range []string{
		"LOCK", "identity", "meta", "meta/log/state", "storage/log/state", "meta/catalog.db", "meta.exists",
		"storage/state", "storage/state/LOCK", "storage.exists", "password",
	} {
		dir := t.TempDir()
		first := command(t, "start", "--data", dir, "--listen", "127.0.0.1:0", "--metrics", "")
		if err := first.Start(); err != nil {
			t.Fatal(err)
		}
		ended := make(chan struct{})
		go func() {
			first.Wait()
			close(ended)
		}()
		for there := false; !there; {
			select {
			case <-ended:
				t.Fatalf("it ended without %s", name)
			default:
				_, err := os.Stat(filepath.Join(dir, name))
				there = err == nil
			}
		}
		first.Process.Kill()
		<-ended
		start(t, dir).stop(t)
	}
}
