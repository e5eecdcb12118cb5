package state

import (
	"strings"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/base/dberr"
)

// retryDelay is how long Pebble waits before it retries a write to a full disk.
const retryDelay = time.Second

// patientFS makes Pebble wait for free space on a full disk. Without it, Pebble retries a failed
// flush or compaction in a tight loop, and ends the process if a write to its manifest fails. While
// it waits here, Pebble holds no lock that readers need.
type patientFS struct {
	vfs.FS
	full atomic.Pointer[time.Time] // when a flush or compaction last ran out of space
}

// recordDiskFull records that a flush or compaction ran out of space. It must not block.
func (f *patientFS) recordDiskFull() {
	now := time.Now()
	f.full.Store(&now)
}

// Create implements vfs.FS. Every flush and compaction starts by calling it.
func (f *patientFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if at := f.full.Load(); at != nil {
		time.Sleep(retryDelay - time.Since(*at))
	}
	file, err := f.FS.Create(name, c)
	if err == nil && strings.HasPrefix(f.PathBase(name), "MANIFEST") {
		file = patientFile{file}
	}
	return file, err
}

// Unwrap implements vfs.FS.
func (f *patientFS) Unwrap() vfs.FS { return f.FS }

// patientFile is a file whose writes wait for free space instead of failing.
type patientFile struct{ vfs.File }

// Write implements vfs.File.
func (f patientFile) Write(p []byte) (n int, err error) {
	for {
		m, err := f.File.Write(p[n:])
		if n += m; !dberr.NoSpace(err) {
			return n, err
		}
		time.Sleep(retryDelay)
	}
}
