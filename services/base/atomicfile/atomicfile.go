// Package atomicfile writes small files atomically and durably. A crash leaves either the old or
// the new content, and the content is on disk when Write returns.
package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Write replaces path with a file that has the given content and mode. It writes to path.new first,
// which a crash may leave behind and the next Write removes. The directory must exist. A failed
// Write never leaves a partial file at path. Calls for the same path must not run concurrently.
func Write(path string, content []byte, mode os.FileMode) error {
	dir, fresh := filepath.Dir(path), path+".new"
	if err := os.Remove(fresh); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f, err := os.OpenFile(fresh, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer os.Remove(fresh) // This has an effect only if the rename did not happen.
	_, err = f.Write(content)
	if err = errors.Join(err, f.Chmod(mode), f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(fresh, path); err != nil {
		return err
	}
	return SyncDir(dir)
}

// SyncDir syncs a directory, so that the creation, renaming and removal of its files are durable.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
