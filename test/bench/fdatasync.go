package main

import (
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// roundTime is how long one side of a round is measured.
const roundTime = 400 * time.Millisecond

// rawSync measures the reference for all durable writes: sequential 4 KiB writes to one
// preallocated, zero-filled file, each followed by an fdatasync.
type rawSync struct {
	f   *os.File
	off int64
	buf []byte
	// slow is added to each sync.
	slow time.Duration
}

const rawSize = 64 << 20

func newRawSync(dir string) (*rawSync, error) {
	f, err := os.OpenFile(filepath.Join(dir, "raw"), os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return nil, err
	}
	r := &rawSync{f: f, buf: make([]byte, 4096)}
	zero := make([]byte, 1<<20)
	for off := int64(0); off < rawSize; off += int64(len(zero)) {
		if _, err := f.WriteAt(zero, off); err != nil {
			return nil, err
		}
	}
	for i := range r.buf {
		r.buf[i] = byte(i)
	}
	return r, f.Sync()
}

// meanRateAround returns the mean of the sync rates measured before and after f, and the error of f.
func (r *rawSync) meanRateAround(f func() error) (float64, error) {
	before, err := r.measureSyncRate()
	if err != nil {
		return 0, err
	}
	if err := f(); err != nil {
		return 0, err
	}
	after, err := r.measureSyncRate()
	return (before + after) / 2, err
}

// measureSyncRate returns syncs per second.
func (r *rawSync) measureSyncRate() (float64, error) {
	n := 0
	began := time.Now()
	for time.Since(began) < roundTime/2 {
		if _, err := r.f.WriteAt(r.buf, r.off); err != nil {
			return 0, err
		}
		if r.slow > 0 {
			time.Sleep(r.slow)
		}
		if err := unix.Fdatasync(int(r.f.Fd())); err != nil {
			return 0, err
		}
		r.off = (r.off + 4096) % rawSize
		n++
	}
	return float64(n) / time.Since(began).Seconds(), nil
}
