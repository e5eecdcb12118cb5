package archive

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"
)

// Concurrent backups write the same files, and each of them reads back complete files.
func TestWritersOfOneDirectory(t *testing.T) {
	d := directory(filepath.Join(t.TempDir(), "backups"))
	left := filepath.Join(string(d), unnamed, "killed")
	if err := d.Put(t.Context(), unnamed+"/killed", nil); err != nil {
		t.Fatal(err)
	}
	old := time.Now().Add(-2 * abandoned)
	if err := os.Chtimes(left, old, old); err != nil {
		t.Fatal(err)
	}
	var writers sync.WaitGroup
	for range 8 {
		writers.Go(func() {
			for i := range 10 {
				name, content := fmt.Sprintf("chunks/%d/x", i), bytes.Repeat([]byte{byte(i)}, 1<<16)
				if err := d.Put(t.Context(), name, content); err != nil {
					t.Error(err)
				}
				if got, err := d.Get(t.Context(), name); err != nil || !bytes.Equal(got, content) {
					t.Errorf("%s has %d bytes, %v", name, len(got), err)
				}
			}
		})
	}
	writers.Wait()
	if files, err := d.List(t.Context(), unnamed); err != nil || len(files) != 0 {
		t.Errorf("%v stay, %v", files, err)
	}
}
