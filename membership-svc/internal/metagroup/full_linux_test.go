package metagroup

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	hraft "github.com/hashicorp/raft"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// On a full disk, entries are applied but not reported as persisted. The file stays intact and
// catches up later.
func TestTheFileCatchesUpWhenThereIsRoom(t *testing.T) {
	const size = 4 << 20
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprintf("size=%d", size)); err != nil {
		t.Skipf("a small disk cannot be mounted here (%v): skipped", err)
	}
	defer syscall.Unmount(dir, 0)
	f := mustOpen(t, dir)
	defer func() { f.Close() }()
	reopen := func() {
		f.Close()
		f = mustOpen(t, dir)
	}
	filler := filepath.Join(dir, "filler")
	if err := os.WriteFile(filler, make([]byte, size), 0o600); !dberr.NoSpace(err) {
		t.Fatalf("the disk is not full: %v", err)
	}
	const entries = 3
	for range 2 { // The second round simulates a replay of the log.
		reopen()
		for i := range uint64(entries) {
			r := catalog.Settings.Put(&catalog.Setting{Name: fmt.Sprint("s", i), Value: strings.Repeat("v", 50_000)})
			if a := f.ApplyBatch([]*hraft.Log{logOf(t, i+1, &Entry{Expect: f.State().Revision, Records: []Record{r}})}); a[0] != f.State() {
				t.Fatalf("entry %d: %v", i+1, a[0])
			}
		}
		if _, _, err := f.Persisted(t.Context()); !errors.Is(err, dberr.DiskFull) {
			t.Fatalf("Persisted: %v, want a full disk", err)
		}
		_, err := f.Stream(t.Context(), entries)
		if err := errors.Join(err, f.Verify()); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	if index, _, err := f.Persisted(t.Context()); index != entries || err != nil {
		t.Fatalf("after freeing space: durable to %d, %v", index, err)
	}
	want := bytesOf(t, f.State())
	if reopen(); !bytes.Equal(bytesOf(t, f.State()), want) {
		t.Error("the file lacks what was applied")
	}
}
