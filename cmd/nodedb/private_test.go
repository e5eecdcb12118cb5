package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// Other users cannot read the data, regardless of the umask and of who created the directory.
func TestDataIsTheOwnersAlone(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	was := syscall.Umask(0)
	in := start(t, dir)
	syscall.Umask(was)
	in.stop(t)
	err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := os.Stat(path)
		if err == nil && info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s: %v", path, info.Mode())
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}

	// A directory with unrelated files is left unchanged.
	foreign := t.TempDir()
	if err := os.WriteFile(filepath.Join(foreign, "thesis.txt"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(foreign, 0o755); err != nil {
		t.Fatal(err)
	}
	if _, errs, code := run(t, "start", "--data", foreign); code != 1 || !strings.Contains(errs, "thesis.txt") {
		t.Errorf("start in a directory with other files: exit code %d, %s", code, errs)
	}
	if info, err := os.Stat(foreign); err != nil || info.Mode().Perm() != 0o755 {
		t.Errorf("its mode has become %v, %v", info.Mode(), err)
	}

	// A directory that other users can write to is refused, because they may have planted files.
	if err := os.Chmod(dir, 0o777); err != nil {
		t.Fatal(err)
	}
	_, errs, code := run(t, "start", "--data", dir, "--listen", "127.0.0.1:0", "--metrics", "")
	if code != 1 || !strings.Contains(errs, "users other than its owner can write to it") || !strings.Contains(errs, "chmod 700 "+dir) {
		t.Errorf("start in a directory of everybody: exit code %d, %s", code, errs)
	}
}
