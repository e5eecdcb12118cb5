package state

import (
	"strings"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/base/dberr"
)

// patience is how long a full disk is left alone before Pebble tries again.
const patience = time.Second

// patientFS has Pebble wait for room on a full disk. By itself it begins a flush or a
// compaction that failed anew at once, and again, and ends the process where a write to
// its manifest is refused. Pebble holds no lock that readers need while it waits here.
type patientFS struct {
	vfs.FS
	full atomic.Pointer[time.Time] // when a flush or compaction last found no room
}

// refused is told that a flush or compaction found no room. It may not block.
func (f *patientFS) refused() {
	now := time.Now()
	f.full.Store(&now)
}

// Create implements vfs.FS. Every flush and compaction begins with it.
func (f *patientFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if at := f.full.Load(); at != nil {
		time.Sleep(patience - time.Since(*at))
	}
	file, err := f.FS.Create(name, c)
	if err == nil && strings.HasPrefix(f.PathBase(name), "MANIFEST") {
		file = patientFile{file}
	}
	return file, err
}

// Unwrap implements vfs.FS.
func (f *patientFS) Unwrap() vfs.FS { return f.FS }

// patientFile is a file whose writes are not refused for want of room: they wait for it.
type patientFile struct{ vfs.File }

// Write implements vfs.File.
func (f patientFile) Write(p []byte) (n int, err error) {
	for {
		m, err := f.File.Write(p[n:])
		if n += m; !dberr.NoSpace(err) {
			return n, err
		}
		time.Sleep(patience)
	}
}
