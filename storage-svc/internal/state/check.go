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

// Exists tells whether there is a store in dir, whole or not. Where there is none Open
// makes one.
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

// Damage is a place in a store's files that is not as it was written.
type Damage struct {
	File   string
	Offset int64 // -1 if the file is missing, or nobody knows
	Reason string
}

// String names the place and the reason.
func (d Damage) String() string {
	if d.Offset < 0 {
		return fmt.Sprintf("%s: %s", d.File, d.Reason)
	}
	return fmt.Sprintf("%s, offset %d: %s", d.File, d.Offset, d.Reason)
}

// Check reads all of the store in dir, which must not be open, and changes nothing. It
// returns how far the shards have come, as far as nothing is damaged. A crash may have cut
// off the end of the list of tables; closed says that there was none.
func Check(files vfs.FS, dir string, closed bool) (map[uint32]Applied, []Damage, error) {
	desc, err := pebble.Peek(dir, files)
	switch {
	case errors.Is(err, fs.ErrNotExist), err == nil && !desc.Exists:
		return nil, []Damage{{dir, -1, "there is no state of shards"}}, nil
	case err != nil:
		return nil, nil, fmt.Errorf("look at state store %s: %w", dir, err)
	}
	if d, err := checkManifest(files, desc.ManifestFilename, closed); d != nil || err != nil {
		return nil, found(d), err
	}
	db, err := pebble.Open(dir, readOnly(files, nil))
	if err != nil {
		// Those that are missing are named at once; with them in the listing the rest is read.
		db, err = pebble.Open(dir, readOnly(files, tableOf.FindAllStringSubmatch(err.Error(), -1)))
	}
	if err != nil {
		return nil, []Damage{{dir, -1, err.Error()}}, nil
	}
	defer db.Close()
	damage, err := checkTables(db, files, dir)
	if err != nil || len(damage) > 0 {
		return nil, damage, err
	}
	if err := db.CheckLevels(nil); err != nil {
		return nil, []Damage{{dir, -1, err.Error()}}, nil
	}
	s := &Store{DB: db}
	ids, err := s.Shards()
	if err != nil {
		return nil, []Damage{{dir, -1, err.Error()}}, nil
	}
	applied := map[uint32]Applied{}
	for _, id := range ids {
		if applied[id], err = s.Applied(id); err != nil {
			damage = append(damage, Damage{dir, -1, fmt.Sprintf("shard %d: %v", id, err)})
		}
	}
	return applied, damage, nil
}

// tableOf is how Pebble names a table that is not as its list says.
var tableOf = regexp.MustCompile(`(?m)^L\d+: (\d+): `)

// readOnly are the options of a store that is only looked at. Its tables need not be what
// the list says; missing ones are those that tableOf has found.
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

func found(d *Damage) []Damage {
	if d == nil {
		return nil
	}
	return []Damage{*d}
}

// checkManifest reads the list of tables. Pebble takes what it cannot read for its end, and
// removes the tables that it does not find in it.
func checkManifest(files vfs.FS, path string, closed bool) (*Damage, error) {
	f, err := files.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return &Damage{path, -1, "the file is missing"}, nil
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
			if !closed && list.Offset() >= int64(len(content)) && !follows(content[at:]) {
				return nil, nil // a crash cut the last one off
			}
			return &Damage{path, at, "a record of the list of tables is damaged"}, nil
		}
	}
}

// follows tells whether a whole record lies behind the beginning of b.
func follows(b []byte) bool {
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

// checkList refuses a store whose list of tables is damaged, before Pebble acts on it.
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

// openError is the error of a store that Pebble does not open: that of damage, also where
// Pebble does not call it so.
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

// checkTables compares every block of every table with its checksum.
func checkTables(db *pebble.DB, files vfs.FS, dir string) (damage []Damage, err error) {
	levels, err := db.SSTables()
	if err != nil {
		return nil, err
	}
	seen := map[string]bool{} // several tables may share a file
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
			damage = append(damage, found(d)...)
		}
	}
	return damage, nil
}

// blockOf is how Pebble names a block: offset and length.
var blockOf = regexp.MustCompile(`block (\d+)/\d+`)

// checkTable reads one table; size is that of its file, -1 if that is not known.
func checkTable(files vfs.FS, path string, size int64) (*Damage, error) {
	f, err := files.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return &Damage{path, -1, "the file is missing"}, nil
	}
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	if size >= 0 && info.Size() != size {
		return &Damage{path, min(size, info.Size()), fmt.Sprintf("the file has %d bytes instead of %d", info.Size(), size)}, f.Close()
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
	// The reader was told no number.
	d := &Damage{path, max(0, info.Size()-footer), strings.TrimPrefix(err.Error(), "pebble: file 000000: ")}
	if m := blockOf.FindStringSubmatch(d.Reason); m != nil {
		if d.Offset, err = strconv.ParseInt(m[1], 10, 64); err != nil {
			return nil, err
		}
	}
	return d, nil
}

// footer is the most that the end of a table has, which says where its blocks are.
const footer = 61

// unchanged is a filesystem that is only read, so that a copy on a disk that cannot be
// written to can be checked as well.
type unchanged struct {
	vfs.FS
	missing []string // files that are listed nevertheless
}

// List names the missing files, too.
func (u unchanged) List(dir string) ([]string, error) {
	names, err := u.FS.List(dir)
	return append(names, u.missing...), err
}

// Lock does nothing: who checks has seen to it that nobody has the store open.
func (unchanged) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }

var errUnchanged = errors.New("a check writes nothing")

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

// silent is for who hears of damage by errors.
type silent struct{}

func (silent) Infof(string, ...any)  {}
func (silent) Errorf(string, ...any) {}

// Fatalf must not return: Pebble relies on it.
func (silent) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }
