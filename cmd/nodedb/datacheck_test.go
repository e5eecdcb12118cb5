package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"nodedb.internal/embedded"
	"nodedb.internal/services/testkit/length"
)

// makeData returns a data directory with a few rows, after a clean shutdown or a kill.
func makeData(t *testing.T, killed bool) string {
	t.Helper()
	dir := t.TempDir()
	in := start(t, dir)
	password, err := embedded.Password(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, sql := range []string{
		"CREATE TABLE t (id int PRIMARY KEY, s text)",
		"INSERT INTO t SELECT i, repeat('x', 500) || i FROM generate_series(1, 500) i",
	} {
		if _, err := query(t, embedded.DSN(in.addr, password), sql); err != nil {
			t.Fatal(err)
		}
	}
	if killed {
		in.cmd.Process.Kill()
		in.cmd.Wait()
	} else {
		in.stop(t)
	}
	return dir
}

func TestLogCheckFindsNothingInSoundData(t *testing.T) {
	for _, killed := range []bool{false, true} {
		dir := makeData(t, killed)
		before := listing(t, dir)
		out, errs, code := run(t, "log", "check", dir)
		if code != 0 || errs != "" || strings.Count(out, "no damage") != 2 || strings.Contains(out, "DAMAGED") {
			t.Errorf("killed %t: exit code %d, %s%s", killed, code, out, errs)
		}
		if after := listing(t, dir); after != before {
			t.Errorf("killed %t: it has changed\n%sto\n%s", killed, before, after)
		}
	}
}

// Data from a later release must not be reported as corrupt. The operator would restore a copy and
// lose the newer writes.
func TestLogCheckTakesNewerDataForNoDamage(t *testing.T) {
	dir := makeData(t, false)
	if err := os.WriteFile(filepath.Join(dir, "identity"), []byte(`{"version":99}`), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, errs, code := run(t, "log", "check", dir); code != 1 || !strings.Contains(errs, "later release") || strings.Contains(out, "DAMAGED") {
		t.Errorf("exit code %d, %s%s", code, out, errs)
	}
}

// listing lists the files below dir with their modification times and modes.
func listing(t *testing.T, dir string) string {
	t.Helper()
	var b strings.Builder
	if err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err == nil {
			b.WriteString(path + " " + info.ModTime().String() + " " + info.Mode().String() + "\n")
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

// For each kind of file, the check names the file when one byte is flipped or the file is removed.
func TestLogCheckNamesWhatIsDamaged(t *testing.T) {
	length.Long(t)
	dir := makeData(t, false)
	// with returns the newest file that matches pattern and contains text.
	with := func(pattern, text string) string {
		paths, err := filepath.Glob(filepath.Join(dir, pattern))
		if err != nil {
			t.Fatal(err)
		}
		for _, path := range slices.Backward(paths) {
			content, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			if name, err := filepath.Rel(dir, path); err == nil && strings.Contains(string(content), text) {
				return name
			}
		}
		t.Fatalf("of %q none has %q", paths, text)
		return ""
	}
	for _, c := range []struct {
		name string
		at   string // the text whose first byte is flipped; "" for a directory
	}{
		{"identity", "n1"},
		{"meta/catalog.db", `"name":"t"`},
		{"meta/log/state", "nodedbst"},
		{with("meta/log/*.seg", `"name":"t"`), `"name":"t"`},
		{with("storage/log/*.seg", "xxxxxx"), "xxxxxx"},
		{with("storage/state/*.sst", "xxxxxx"), "xxxxxx"},
		{with("storage/state/MANIFEST-*", "nodedb"), "nodedb"},
		{"meta", ""},
		{"meta/log", ""},
		{"storage", ""},
		{"storage/log", ""},
		{"storage/state", ""},
	} {
		path := filepath.Join(dir, c.name)
		check := func(how string) {
			t.Helper()
			out, errs, code := run(t, "log", "check", dir)
			if code != 3 || !strings.Contains(errs, "corrupt in") || !namesDamage(out, path) {
				t.Errorf("%s %s: exit code %d, %s%s", how, c.name, code, out, errs)
			}
		}
		if c.at != "" {
			content, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			at := strings.LastIndex(string(content), c.at)
			if at < 0 {
				t.Fatalf("%s has no %q", c.name, c.at)
			}
			flip(t, path, int64(at))
			check("flipped")
			flip(t, path, int64(at))
		}
		kept := filepath.Join(t.TempDir(), "kept")
		if err := os.Rename(path, kept); err != nil {
			t.Fatal(err)
		}
		check("without")
		if err := os.Rename(kept, path); err != nil {
			t.Fatal(err)
		}
	}
	if out, errs, code := run(t, "log", "check", dir); code != 0 {
		t.Errorf("whole again: exit code %d, %s%s", code, out, errs)
	}
}

// namesDamage reports whether a DAMAGED line mentions path.
func namesDamage(out, path string) bool {
	for line := range strings.Lines(out) {
		if strings.Contains(line, "DAMAGED") && strings.Contains(line, path) {
			return true
		}
	}
	return false
}

func TestACheckOpensNoPipe(t *testing.T) {
	dir := t.TempDir()
	pipe := filepath.Join(dir, "00000000000000000001.seg")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := command(t, "log", "check", dir)
	var errs strings.Builder
	cmd.Stderr = &errs
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer time.AfterFunc(time.Minute, func() { cmd.Process.Kill() }).Stop()
	cmd.Wait()
	if code := cmd.ProcessState.ExitCode(); code != 3 || !strings.Contains(errs.String(), pipe+" is not a regular file") {
		t.Errorf("exit code %d, %s", code, &errs)
	}
}
