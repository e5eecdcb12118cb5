package released

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"nodedb.internal/services/process"
)

// Whichever part of a data directory is missing, the server either starts with all of its data or
// reports corruption. The test uses one directory that the current version has already opened and
// one that it has not.
func TestMissingFilesAreNoticed(t *testing.T) {
	const version = "testdata/a58c164"
	questions, want := read(t, version+"/check.sql"), stripAlignment(read(t, version+"/stopped.txt"))
	for _, from := range []string{"this version", "the released one"} {
		dir := open(t, version+"/stopped.tgz")
		if from == "this version" {
			if _, err := queryDirectory(t, dir, ""); err != nil {
				t.Fatal(err)
			}
		}
		check := func(what, name string, spoil func(path string) error) {
			t.Run(from+"/"+what+" "+name, func(t *testing.T) {
				spoiled := t.TempDir()
				if err := os.CopyFS(spoiled, os.DirFS(dir)); err != nil {
					t.Fatal(err)
				}
				if err := spoil(filepath.Join(spoiled, name)); err != nil {
					t.Fatal(err)
				}
				got, err := queryDirectory(t, spoiled, questions)
				if err != nil {
					if _, again := queryDirectory(t, spoiled, questions); again == nil {
						t.Errorf("the second start succeeded although the first failed: %v", err)
					}
				}
				switch {
				case name == "identity" && errors.Is(err, process.ErrForeign): // the nodedb command gives a more specific error
				case err != nil && process.ExitCode(err) != process.ExitCorrupted:
					t.Errorf("got exit code %d: %v", process.ExitCode(err), err)
				case err != nil && !strings.Contains(err.Error(), spoiled):
					t.Errorf("it does not say what is missing: %v", err)
				case err == nil && got != want:
					t.Errorf("ready, with\n%s", got)
				}
			})
		}
		err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
			if err != nil || path == dir {
				return err
			}
			name, err := filepath.Rel(dir, path)
			if from == "this version" || d.IsDir() {
				check("without", name, os.RemoveAll)
			}
			if d.IsDir() {
				check("nothing in", name, func(path string) error {
					if err := os.RemoveAll(path); err != nil {
						return err
					}
					return os.Mkdir(path, 0o700)
				})
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}
