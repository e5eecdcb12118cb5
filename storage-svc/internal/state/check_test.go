package state

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// filled returns a directory with a closed store that has several tables.
func filled(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	s, err := Open(dir, Options{CacheBytes: 1 << 20, MemTable: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	for table := range 3 {
		b := s.NewBatch()
		for i := range 200 {
			key := mvcc.AppendBare(nil, append(mvcc.AppendSystem(nil, 1, mvcc.SysApplied), fmt.Sprintf("%d%03d", table, i)...))
			if err := b.Set(key, []byte(strings.Repeat(fmt.Sprint(i), 100)), nil); err != nil {
				t.Fatal(err)
			}
		}
		a := Applied{Index: 7, Term: 1}
		if err := errors.Join(
			b.Set(mvcc.AppendBare(nil, mvcc.AppendSystem(nil, 1, mvcc.SysApplied)), a.Append(nil), nil),
			b.Commit(pebble.NoSync), s.Flush(),
		); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestCheckReadsASoundStore(t *testing.T) {
	dir := filled(t)
	applied, damage, err := Check(vfs.Default, dir, true)
	if err != nil || len(damage) > 0 || applied[1].Index != 7 {
		t.Errorf("got %v, %v, %v", applied, damage, err)
	}
}

// Check detects a flipped byte anywhere in the files that a start reads, and names the corrupt
// file.
func TestCheckFindsEachFlippedByte(t *testing.T) {
	dir := filled(t)
	desc, err := pebble.Peek(dir, vfs.Default)
	if err != nil {
		t.Fatal(err)
	}
	tables, err := filepath.Glob(filepath.Join(dir, "*.sst"))
	if err != nil || len(tables) == 0 {
		t.Fatalf("no tables: %v", err)
	}
	for _, path := range append(tables, desc.ManifestFilename) {
		whole, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		step := max(1, len(whole)/150)
		for at := 0; at < len(whole); at += step {
			spoiled := append([]byte(nil), whole...)
			spoiled[at] ^= 4
			if err := os.WriteFile(path, spoiled, 0o600); err != nil {
				t.Fatal(err)
			}
			_, damage, err := Check(vfs.Default, dir, true)
			if err != nil || len(damage) == 0 || damage[0].File != path || damage[0].Offset < 0 {
				t.Errorf("%s: byte %d of %d: got %v, %v", filepath.Base(path), at, len(whole), damage, err)
			}
			if path != desc.ManifestFilename || at >= len(whole)/2 {
				continue
			}
			// Corruption before the last record must make Open fail, because Pebble would delete
			// tables.
			if s, err := Open(dir, Options{}); !errors.Is(err, dberr.DataCorrupted) || s != nil {
				t.Fatalf("with byte %d of %d of the list of tables flipped it opens: %v", at, len(whole), err)
			}
		}
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		if _, damage, err := Check(vfs.Default, dir, true); err != nil || len(damage) != 1 || damage[0].File != path {
			t.Errorf("without %s: got %v, %v", filepath.Base(path), damage, err)
		}
		if s, err := Open(dir, Options{}); !errors.Is(err, dberr.DataCorrupted) || s != nil {
			t.Errorf("without %s it opens: %v", filepath.Base(path), err)
		}
		if err := os.WriteFile(path, whole[:len(whole)/2], 0o600); err != nil {
			t.Fatal(err)
		}
		if s, err := Open(dir, Options{}); !errors.Is(err, dberr.DataCorrupted) || s != nil {
			t.Errorf("with half of %s it opens: %v", filepath.Base(path), err)
		}
		if err := os.WriteFile(path, whole, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if s, err := Open(dir, Options{}); err != nil || s.Close() != nil {
		t.Errorf("whole again: %v", err)
	}
}

func TestCheckChangesNothing(t *testing.T) {
	dir := filled(t)
	list := func() (names string) {
		err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			info, err := d.Info()
			names += fmt.Sprintln(path, info.Size(), info.ModTime())
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		return names
	}
	if err := os.Remove(filepath.Join(dir, "LOCK")); err != nil {
		t.Fatal(err)
	}
	before := list()
	if _, damage, err := Check(vfs.Default, dir, true); err != nil || len(damage) > 0 {
		t.Errorf("got %v, %v", damage, err)
	}
	if after := list(); after != before {
		t.Errorf("before\n%safter\n%s", before, after)
	}
}
