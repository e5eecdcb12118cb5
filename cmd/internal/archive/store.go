package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"nodedb.internal/services/base/atomicfile"
)

// Store holds files with slash-separated names. Put is atomic, and the file is durable when Put
// returns. A Store is safe for concurrent use.
type Store interface {
	// Get returns a file's content, or fs.ErrNotExist.
	Get(ctx context.Context, name string) ([]byte, error)
	// Size returns a file's size in bytes, or 0 if it does not exist.
	Size(ctx context.Context, name string) (int64, error)
	Put(ctx context.Context, name string, content []byte) error
	Remove(ctx context.Context, name string) error
	// List returns the names of the files in a directory, in order.
	List(ctx context.Context, dir string) ([]string, error)
}

// Open returns the store at place, which is a directory or s3://bucket/prefix. The endpoint is the
// URL of the S3 service. If it is empty, the endpoint comes from the environment or defaults to
// Amazon S3.
func Open(place, endpoint string) (Store, error) {
	if rest, ok := strings.CutPrefix(place, "s3://"); ok {
		return openS3(rest, endpoint)
	}
	if scheme, _, ok := strings.Cut(place, "://"); ok {
		return nil, fmt.Errorf("backups are kept in a directory or in s3://bucket/prefix, not in %s://", scheme)
	}
	return directory(place), nil
}

// directory is a Store in a local directory, which the first Put creates. Only the owner can access
// its files, because they contain rows and password verifiers.
type directory string

func (d directory) path(name string) string {
	return filepath.Join(string(d), filepath.FromSlash(name))
}

func (d directory) Get(_ context.Context, name string) ([]byte, error) {
	return os.ReadFile(d.path(name))
}

func (d directory) Size(_ context.Context, name string) (int64, error) {
	info, err := os.Stat(d.path(name))
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

func (d directory) Put(_ context.Context, name string, content []byte) error {
	path, fresh := d.path(name), d.path(unnamed)
	if err := errors.Join(makeDirectory(fresh), makeDirectory(filepath.Dir(path))); err != nil {
		return err
	}
	d.removeTempFiles()
	f, err := os.CreateTemp(fresh, "*") // Backups of several clusters may write the same name.
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) // This has an effect only if the rename did not happen.
	_, err = f.Write(content)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(path))
}

const (
	// unnamed is the subdirectory for files that are being written.
	unnamed = "new"
	// abandoned is the age at which such a file is assumed to belong to a backup that was killed.
	abandoned = 24 * time.Hour
)

// removeTempFiles removes the temporary files of backups that were killed.
func (d directory) removeTempFiles() {
	files, _ := os.ReadDir(d.path(unnamed)) // Cleanup is best effort.
	for _, f := range files {
		if info, err := f.Info(); err == nil && time.Since(info.ModTime()) > abandoned {
			os.Remove(filepath.Join(d.path(unnamed), f.Name()))
		}
	}
}

// makeDirectory is like os.MkdirAll, but syncs the new directory entries to disk.
func makeDirectory(path string) error {
	err := os.Mkdir(path, 0o700)
	switch parent := filepath.Dir(path); {
	case errors.Is(err, fs.ErrExist):
		return nil
	case errors.Is(err, fs.ErrNotExist) && parent != path:
		if err := makeDirectory(parent); err != nil {
			return err
		}
		return makeDirectory(path)
	case err != nil:
		return err
	default:
		return atomicfile.SyncDir(parent)
	}
}

func (d directory) Remove(_ context.Context, name string) error {
	if err := os.Remove(d.path(name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (d directory) List(_ context.Context, dir string) ([]string, error) {
	files, err := os.ReadDir(d.path(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var names []string
	for _, f := range files {
		if !f.IsDir() {
			names = append(names, f.Name())
		}
	}
	slices.Sort(names)
	return names, err
}
