package state

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"strconv"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/record"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// Exists reports whether dir contains a store, even a corrupt one. If it does not, Open creates
// one.
func Exists(dir string) (bool, error) {
	desc, err := pebble.Peek(dir, vfs.Default)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("look at state store %s: %w", dir, err)
	}
	return desc.Exists, nil
}

// Corruption describes a corrupt place in a store's files.
type Corruption struct {
	File   string
	Offset int64 // -1 if the file is missing or the offset is unknown
	Reason string
}

// String describes the location and the cause of the corruption.
func (d Corruption) String() string {
	if d.Offset < 0 {
		return fmt.Sprintf("%s: %s", d.File, d.Reason)
	}
	return fmt.Sprintf("%s, offset %d: %s", d.File, d.Offset, d.Reason)
}

// Check reads the whole store in dir without modifying it. The store must not be open. If nothing
// is corrupt, Check returns the applied position of each shard. A crash may truncate the end of the
// manifest, so that is tolerated unless closed says that the store was shut down cleanly.
func Check(files vfs.FS, dir string, closed bool) (map[uint32]Applied, []Corruption, error) {
	desc, err := pebble.Peek(dir, files)
	switch {
	case errors.Is(err, fs.ErrNotExist), err == nil && !desc.Exists:
		return nil, []Corruption{{dir, -1, "the directory contains no state store"}}, nil
	case err != nil:
		return nil, nil, fmt.Errorf("look at state store %s: %w", dir, err)
	}
	if d, err := checkManifest(files, desc.ManifestFilename, closed); d != nil || err != nil {
		return nil, corruptionList(d), err
	}
	db, err := pebble.Open(dir, readOnly(files, nil))
	if err != nil {
		// Pebble's error names all missing tables. Add them to the directory listing, so that the
		// rest can be read.
		db, err = pebble.Open(dir, readOnly(files, tableOf.FindAllStringSubmatch(err.Error(), -1)))
	}
	if err != nil {
		return nil, []Corruption{{dir, -1, err.Error()}}, nil
	}
	defer db.Close()
	damage, err := checkTables(db, files, dir)
	if err != nil || len(damage) > 0 {
		return nil, damage, err
	}
	if err := db.CheckLevels(nil); err != nil {
		return nil, []Corruption{{dir, -1, err.Error()}}, nil
	}
	s := &Store{DB: db}
	ids, err := s.Shards()
	if err != nil {
		return nil, []Corruption{{dir, -1, err.Error()}}, nil
	}
	applied := map[uint32]Applied{}
	for _, id := range ids {
		if applied[id], err = s.Applied(id); err != nil {
			damage = append(damage, Corruption{dir, -1, fmt.Sprintf("shard %d: %v", id, err)})
		}
	}
	return applied, damage, nil
}

// tableOf matches the number of a table that, according to Pebble's error, does not match the
// manifest.
var tableOf = regexp.MustCompile(`(?m)^L\d+: (\d+): `)

// readOnly returns the options for inspecting a store. missing holds the matches of tableOf. If
// there are any, the tables need not match the manifest.
func readOnly(files vfs.FS, missing [][]string) *pebble.Options {
	u := unchanged{FS: files}
	for _, m := range missing {
		u.missing = append(u.missing, m[1]+tableSuffix)
	}
	o := &pebble.Options{
		FS: u, ReadOnly: true, DisableConsistencyCheck: missing != nil, Comparer: mvcc.Comparer, Logger: silent{},
	}
	o.EnsureDefaults()
	return o
}

const tableSuffix = ".sst"

func corruptionList(d *Corruption) []Corruption {
	if d == nil {
		return nil
	}
	return []Corruption{*d}
}

// checkManifest verifies the manifest, which is Pebble's list of tables. Pebble itself would treat
// an unreadable record as the end of the manifest, and delete the tables listed after it.
func checkManifest(files vfs.FS, path string, closed bool) (*Corruption, error) {
	f, err := files.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return &Corruption{path, -1, "the file is missing"}, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	content, err := io.ReadAll(f)
	if err != nil {
		return nil, err
	}
	list := record.NewReader(bytes.NewReader(content), 0)
	for {
		at := list.Offset()
		r, err := list.Next()
		if err == io.EOF {
			return nil, nil
		}
		if err == nil {
			_, err = io.Copy(io.Discard, r)
		}
		if err != nil {
			if !closed && list.Offset() >= int64(len(content)) && !hasLaterRecord(content[at:]) {
				return nil, nil // A crash truncated the last record.
			}
			return &Corruption{path, at, "a record of the manifest is corrupt"}, nil
		}
	}
}

// hasLaterRecord reports whether b contains a complete record after its first byte.
func hasLaterRecord(b []byte) bool {
	for i := 1; i < len(b); i++ {
		r, err := record.NewReader(bytes.NewReader(b[i:]), 0).Next()
		if err != nil {
			continue
		}
		if n, err := io.Copy(io.Discard, r); err == nil && n > 0 {
			return true
		}
	}
	return false
}

// checkList rejects a store with a corrupt manifest before Pebble acts on it.
func checkList(files vfs.FS, dir string) error {
	desc, err := pebble.Peek(dir, files)
	if errors.Is(err, fs.ErrNotExist) || err == nil && !desc.Exists {
		return nil
	}
	if err != nil {
		return fmt.Errorf("look at state store %s: %w", dir, err)
	}
	d, err := checkManifest(files, desc.ManifestFilename, false)
	if d != nil {
		return dberr.New(dberr.DataCorrupted, "open state store %s: %v", dir, d)
	}
	return err
}

// openError converts an error from pebble.Open. It reports corruption as such even if Pebble does
// not.
func openError(files vfs.FS, dir string, err error) error {
	var system syscall.Errno
	switch {
	case pebble.IsCorruptionError(err), errors.Is(err, fs.ErrNotExist), errors.Is(err, pebble.ErrDBNotPristine):
		return dberr.Wrap(err, dberr.DataCorrupted, "open state store %s", dir)
	case !errors.As(err, &system):
		if _, damage, checkErr := Check(files, dir, true); checkErr == nil && len(damage) > 0 {
			return dberr.Wrap(err, dberr.DataCorrupted, "open state store %s: %v", dir, damage[0])
		}
	}
	return fmt.Errorf("open state store %s: %w", dir, err)
}

// checkTables verifies the checksum of every block in every SSTable.
func checkTables(db *pebble.DB, files vfs.FS, dir string) (damage []Corruption, err error) {
	levels, err := db.SSTables()
	if err != nil {
		return nil, err
	}
	seen := map[string]bool{} // Several tables may share a file.
	for _, level := range levels {
		for _, t := range level {
			path := files.PathJoin(dir, t.BackingSSTNum.String()+tableSuffix)
			if seen[path] {
				continue
			}
			seen[path] = true
			size := int64(t.Size)
			if t.Virtual {
				size = -1
			}
			d, err := checkTable(files, path, size)
			if err != nil {
				return damage, err
			}
			damage = append(damage, corruptionList(d)...)
		}
	}
	return damage, nil
}

// blockOf matches the offset and length of a block in Pebble's errors.
var blockOf = regexp.MustCompile(`block (\d+)/\d+`)

// checkTable verifies one table. size is the expected file size, or -1 if it is unknown.
func checkTable(files vfs.FS, path string, size int64) (*Corruption, error) {
	f, err := files.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return &Corruption{path, -1, "the file is missing"}, nil
	}
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	if size >= 0 && info.Size() != size {
		return &Corruption{path, min(size, info.Size()), fmt.Sprintf("the file has %d bytes instead of %d", info.Size(), size)}, f.Close()
	}
	source, err := sstable.NewSimpleReadable(f)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	r, err := sstable.NewReader(context.Background(), source, readOnly(files, nil).MakeReaderOptions())
	if err == nil {
		err = errors.Join(r.ValidateBlockChecksums(), r.Close())
	} else {
		err = errors.Join(err, source.Close())
	}
	if err == nil {
		return nil, nil
	}
	if !pebble.IsCorruptionError(err) {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	// The reader was not given a file number, so its errors name file 000000.
	d := &Corruption{path, max(0, info.Size()-footer), strings.TrimPrefix(err.Error(), "pebble: file 000000: ")}
	if m := blockOf.FindStringSubmatch(d.Reason); m != nil {
		if d.Offset, err = strconv.ParseInt(m[1], 10, 64); err != nil {
			return nil, err
		}
	}
	return d, nil
}

// footer is the maximum size of a table's footer, which locates its blocks.
const footer = 61

// unchanged is a read-only filesystem, so that a copy on a read-only disk can be checked too.
type unchanged struct {
	vfs.FS
	missing []string // missing files that List includes anyway
}

// List includes the missing files in the result.
func (u unchanged) List(dir string) ([]string, error) {
	names, err := u.FS.List(dir)
	return append(names, u.missing...), err
}

// Lock does nothing. The caller of Check has ensured that the store is not open.
func (unchanged) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }

var errUnchanged = errors.New("the store is read-only during a check")

func (unchanged) Create(string, vfs.DiskWriteCategory) (vfs.File, error) { return nil, errUnchanged }
func (unchanged) Link(string, string) error                              { return errUnchanged }
func (unchanged) MkdirAll(string, fs.FileMode) error                     { return errUnchanged }
func (unchanged) Remove(string) error                                    { return errUnchanged }
func (unchanged) RemoveAll(string) error                                 { return errUnchanged }
func (unchanged) Rename(string, string) error                            { return errUnchanged }
func (unchanged) OpenReadWrite(string, vfs.DiskWriteCategory, ...vfs.OpenOption) (vfs.File, error) {
	return nil, errUnchanged
}
func (unchanged) ReuseForWrite(string, string, vfs.DiskWriteCategory) (vfs.File, error) {
	return nil, errUnchanged
}

// silent discards Pebble's log, because Check learns of corruption from errors.
type silent struct{}

func (silent) Infof(string, ...any)  {}
func (silent) Errorf(string, ...any) {}

// Fatalf must not return: Pebble relies on it.
func (silent) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }
