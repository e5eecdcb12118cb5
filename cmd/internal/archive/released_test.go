package archive

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"nodedb.internal/services/schema/backup"
)

// testdata holds backups written by released versions, each in a directory named after the version.
func TestReleasedBackupsAreRestored(t *testing.T) {
	versions, err := filepath.Glob("testdata/*")
	if err != nil || len(versions) == 0 {
		t.Fatalf("no released backups: %v", err)
	}
	for _, version := range versions {
		t.Run(filepath.Base(version), func(t *testing.T) {
			dir := t.TempDir() // Work on a copy, because a store may remove files.
			if err := os.CopyFS(dir, os.DirFS(version)); err != nil {
				t.Fatal(err)
			}
			d := start(t)
			if err := d.restore(directory(dir), ""); err != nil {
				t.Fatal(err)
			}
			for sql, want := range map[string]string{
				`SELECT count(*), sum(id) FROM person`:                    "1820 1824819",
				`SELECT a, b FROM no_key`:                                 "1 after truncate",
				`SELECT id FROM notes WHERE doc->>'title' = 'second'`:     "b",
				`SELECT value FROM sessions WHERE key = 's42'`:            "v42",
				`SELECT rolcanlogin FROM pg_roles WHERE rolname='reader'`: "true",
			} {
				if got := d.rows(sql); got != want {
					t.Errorf("%s: got %s, want %s", sql, got, want)
				}
			}
		})
	}
}

// An older program would silently omit unknown descriptor fields from a backup, so it is refused.
func TestProgramsOfOtherVersionsAreRefused(t *testing.T) {
	d := start(t)
	for format, want := range map[string]string{"": "an older version", "99": "a newer version"} {
		s := d.server().Another()
		t.Cleanup(s.Close)
		if s.config.RuntimeParams[backup.FormatSetting] = format; format == "" {
			delete(s.config.RuntimeParams, backup.FormatSetting)
		}
		if _, err := s.readCatalog(t.Context()); codeOf(err) != "0A000" || !strings.Contains(err.Error(), want) {
			t.Errorf("format %q: got %v, want that it is of %s", format, err, want)
		}
	}
}
