package state

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/cockroachdb/errors/oserror"
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/snapshot"
)

// tableBytes is the approximate size of the table files that are built from a received snapshot.
const tableBytes = 32 << 20

// Verify reads a snapshot to its end and returns its applied position. size is the length that the
// sender announced, or negative if it is unknown.
func Verify(r io.Reader, shard uint32, size int64) (Applied, error) {
	d, err := snapshot.NewReader(r, shard, size)
	if err != nil {
		return Applied{}, err
	}
	return readSnapshotKeys(d, shard, func(key, val []byte) error { return nil })
}

// readSnapshotKeys passes the keys of a snapshot to put, and checks that the stored applied position matches
// the header.
func readSnapshotKeys(d *snapshot.Reader, shard uint32, put func(key, val []byte) error) (a Applied, err error) {
	applied := mvcc.AppendBare(nil, mvcc.AppendSystem(nil, shard, mvcc.SysApplied))
	behind := behindKey(shard)
	for {
		key, val, err := d.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return a, err
		}
		if string(key) == string(applied) {
			if a, err = DecodeApplied(val); err != nil {
				return a, err
			}
		}
		if string(key) == string(behind) {
			return a, dberr.New(dberr.DataCorrupted, "the snapshot lacks keys that its sender had not flushed")
		}
		if err := put(key, val); err != nil {
			return a, err
		}
	}
	if h := d.Header(); a.Index != h.Index || a.Term != h.Term {
		return a, dberr.New(dberr.DataCorrupted, "the snapshot claims position %d of term %d, but holds %d of term %d", h.Index, h.Term, a.Index, a.Term)
	}
	return a, nil
}

// Import replaces the state of a shard with a snapshot from another replica, and returns its
// applied position. It is atomic: a crash leaves either the old state or exactly the snapshot. The
// snapshot is durable when Import returns. Only one shard is imported at a time.
func (s *Store) Import(ctx context.Context, shard uint32, r io.Reader) (a Applied, err error) {
	s.imports.Lock()
	defer s.imports.Unlock()
	d, err := snapshot.NewReader(r, shard, -1)
	if err != nil {
		return a, err
	}
	if err := s.fs.MkdirAll(s.spoolDir, 0o755); err != nil {
		return a, err
	}
	if err := s.checkFreeSpace(uint64(d.Header().Size)); err != nil {
		return a, err
	}
	w := &tables{s: s, shard: shard}
	defer func() { err = errors.Join(err, w.removeFiles()) }()
	if a, err = readSnapshotKeys(d, shard, w.put); err != nil {
		return a, err
	}
	if err := w.finish(); err != nil {
		return a, err
	}
	return a, s.replaceShardData(ctx, shard, w.paths, a)
}

// replaceShardData replaces all data of a shard with the given tables. It flushes the store, because an
// ingested table is durable only once the earlier memtables are flushed.
func (s *Store) replaceShardData(ctx context.Context, shard uint32, paths []string, a Applied) error {
	lower, upper := mvcc.ShardSpan(shard)
	if _, err := s.IngestAndExcise(ctx, paths, nil, nil, pebble.KeyRange{Start: lower, End: upper}); err != nil {
		return fmt.Errorf("ingest the received tables of shard %d: %w", shard, err)
	}
	if err := s.Flush(); err != nil {
		return fmt.Errorf("flush state: %w", err)
	}
	switch d, err := s.Durable(shard); {
	case err != nil:
		return err
	case d != a:
		return dberr.New(dberr.Internal, "the received state of shard %d is durable as %+v, not as %+v", shard, d, a)
	}
	return nil
}

// Drop durably removes a shard that is no longer hosted here.
func (s *Store) Drop(ctx context.Context, shard uint32) error {
	s.imports.Lock()
	defer s.imports.Unlock()
	return s.replaceShardData(ctx, shard, nil, Applied{})
}

// tables writes ascending keys into table files of limited size.
type tables struct {
	s     *Store
	shard uint32
	w     *sstable.Writer
	n     int // bytes in w
	paths []string
}

func (t *tables) put(key, val []byte) error {
	if t.w == nil {
		path := t.s.fs.PathJoin(t.s.spoolDir, fmt.Sprintf("%d-%d.sst", t.shard, t.s.spools.Add(1)))
		f, err := t.s.fs.Create(path, vfs.WriteCategoryUnspecified)
		if err != nil {
			return err
		}
		t.paths = append(t.paths, path)
		t.w = sstable.NewWriter(objstorageprovider.NewFileWritable(f), t.s.opts.MakeWriterOptions(len(t.s.opts.Levels)-1, t.s.TableFormat()))
	}
	if err := t.w.Set(key, val); err != nil {
		return err
	}
	if t.n += len(key) + len(val); t.n >= tableBytes {
		return t.finish()
	}
	return nil
}

// finish completes the current table and makes it durable.
func (t *tables) finish() error {
	if t.w == nil {
		return nil
	}
	w := t.w
	t.w, t.n = nil, 0
	return w.Close()
}

// removeFiles deletes the files. Pebble has its own hard links to the ingested ones.
func (t *tables) removeFiles() (err error) {
	if t.w != nil {
		_ = t.w.Close() // The import has already failed.
	}
	for _, p := range t.paths {
		if e := t.s.fs.Remove(p); !oserror.IsNotExist(e) {
			err = errors.Join(err, e)
		}
	}
	return err
}
