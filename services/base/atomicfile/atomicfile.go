// Package atomicfile writes small files so that a crash leaves the old content or
// the new one, never a part, and so that what Write has returned for is on disk.
package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Write replaces path by a file with this content and mode, by way of path.new,
// which a crash may leave and the next Write removes. The directory must exist. An
// error leaves the old file, or no file. One Write at a time for a path.
func Write(path string, content []byte, mode os.FileMode) error {
	dir, fresh := filepath.Dir(path), path+".new"
	if err := os.Remove(fresh); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f, err := os.OpenFile(fresh, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer os.Remove(fresh) // gone by then, unless something failed
	_, err = f.Write(content)
	if err = errors.Join(err, f.Chmod(mode), f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(fresh, path); err != nil {
		return err
	}
	return SyncDir(dir)
}

// SyncDir makes the names in a directory durable.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
