package metagroup

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// FileName is the catalog's file in the group's directory.
const FileName = "catalog.db"

// recordFormat is the encoding version of a stored record, which is the version of the descriptors
// in it. Every write replaces the totals, so they carry the newest version in the file.
const recordFormat = catalog.Format

var (
	metaBucket   = []byte("meta")
	recordBucket = []byte("records")

	totalsKey = []byte("totals")

	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

// store is the catalog file. One goroutine writes at a time, and others may read concurrently.
type store struct {
	db   *bbolt.DB
	path string
	file fs.FileInfo // identifies the open file
	sum  uint64      // totals.Sum of the stored values
}

// openStore opens the file, creating it if necessary. It verifies bbolt's page structure and the
// checksum of every record, and fails with DataCorrupted if either is wrong.
func openStore(dir string) (s *store, state *State, err error) {
	path := filepath.Join(dir, FileName)
	// bbolt reads through a memory map, so a disk error causes a fault.
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			if s != nil && s.db != nil {
				closeCorruptFile(s.db)
			}
			s, state, err = nil, nil, corruptFileError(path, fmt.Errorf("%v", p))
		}
	}()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, nil, dberr.Wrap(err, dberr.IOError, "create the catalog's directory")
	}
	switch content, err := os.ReadFile(path); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, nil, dberr.Wrap(err, dberr.IOError, "read catalog file %s", path)
	case len(content) == 0: // A crash interrupted the file's creation.
	default:
		if err := checkPages(content); err != nil {
			return nil, nil, corruptFileError(path, err)
		}
	}
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{
		Timeout:      time.Second, // how long to wait for another process's file lock
		FreelistType: bbolt.FreelistMapType,
		PageSize:     pageSize,
	})
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return nil, nil, dberr.Wrap(err, dberr.ObjectInUse, "catalog file %s is in use by another process", path)
	case errors.Is(err, bolterrors.ErrInvalid), errors.Is(err, bolterrors.ErrChecksum), errors.Is(err, bolterrors.ErrVersionMismatch):
		return nil, nil, corruptFileError(path, err)
	case err != nil:
		if _, ok := err.(*os.PathError); ok {
			return nil, nil, dberr.Wrap(err, dberr.IOError, "open catalog file %s", path)
		}
		return nil, nil, corruptFileError(path, err)
	}
	s = &store{db: db, path: path}
	if s.file, err = os.Stat(path); err == nil {
		state, err = s.load()
	}
	if err != nil {
		closeCorruptFile(db)
		return nil, nil, err
	}
	return s, state, nil
}

// closeCorruptFile closes a file that may be too corrupt to close cleanly.
func closeCorruptFile(db *bbolt.DB) {
	defer func() { _ = recover() }()
	_ = db.Close()
}

func corruptFileError(path string, cause error) error {
	return dberr.Wrap(cause, dberr.DataCorrupted, "catalog file %s is corrupt", path)
}

// load initializes a new file, or verifies and reads an existing one. It rewrites a file that is in
// format 1.
func (s *store) load() (*State, error) {
	var buckets [][]byte
	err := s.db.View(func(tx *bbolt.Tx) error {
		return tx.ForEach(func(name []byte, _ *bbolt.Bucket) error {
			buckets = append(buckets, bytes.Clone(name))
			return nil
		})
	})
	if err != nil {
		return nil, corruptFileError(s.path, err)
	}
	if len(buckets) == 0 {
		state := emptyState()
		if err := s.replaceState(0, 0, state); err != nil {
			return nil, dberr.Wrap(err, dberr.IOError, "create catalog file %s", s.path)
		}
		return state, nil
	}
	state, t, err := s.readState()
	s.sum = t.Sum
	if err == nil && !slices.ContainsFunc(buckets, func(b []byte) bool { return bytes.Equal(b, recordBucket) }) {
		if err := s.replaceState(t.Index, t.Term, state); err != nil {
			return nil, dberr.Wrap(err, dberr.IOError, "rewrite catalog file %s", s.path)
		}
	}
	return state, err
}

// readTotals returns the totals stored in the file.
func readTotals(tx *bbolt.Tx) (t totals, err error) {
	payload, err := unsealValue(metaBucket, totalsKey, tx.Bucket(metaBucket).Get(totalsKey))
	if err == nil {
		err = json.Unmarshal(payload, &t)
	}
	return t, err
}

func readRecords(tx *bbolt.Tx) (t totals, records []Record, err error) {
	stored := tx.Bucket(recordBucket)
	switch {
	case tx.Bucket(metaBucket) == nil:
		return t, nil, errors.New("its bucket meta is missing")
	case stored == nil:
		return readOldFile(tx)
	}
	if t, err = readTotals(tx); err != nil {
		return t, nil, err
	}
	var sum uint64
	err = stored.ForEach(func(k, v []byte) error {
		sum += checksumOf(v)
		payload, err := unsealValue(recordBucket, k, v)
		if err != nil {
			return err
		}
		var r Record
		if err := json.Unmarshal(payload, &r); err != nil {
			return fmt.Errorf("record %s: %w", k, err)
		}
		records = append(records, r)
		return nil
	})
	if err == nil && len(records) == t.Count && t.Sum != 0 && t.Sum != sum {
		err = errors.New("its records differ from those that were written")
	}
	t.Sum = sum
	return t, records, err
}

// checksumOf returns the amount that a stored value contributes to totals.Sum.
func checksumOf(v []byte) uint64 {
	if len(v) < 4 {
		return 0
	}
	return uint64(binary.LittleEndian.Uint32(v))
}

// sealValue prefixes payload with its checksum and format.
func sealValue(bucket, key, payload []byte) []byte {
	v := make([]byte, 5, 5+len(payload))
	v[4] = recordFormat
	v = append(v, payload...)
	binary.LittleEndian.PutUint32(v, computeChecksum(bucket, key, v[4:]))
	return v
}

// unsealValue verifies the checksum of a stored value and returns its payload.
func unsealValue(bucket, key, v []byte) ([]byte, error) {
	if len(v) < 5 || binary.LittleEndian.Uint32(v) != computeChecksum(bucket, key, v[4:]) {
		return nil, fmt.Errorf("record %s/%x: its checksum does not match", bucket, key)
	}
	if v[4] > recordFormat {
		return nil, dberr.New(dberr.FeatureNotSupported, "catalog record %s/%x has format %d; this version knows %d and older", bucket, key, v[4], recordFormat).
			WithHint("Start the version that wrote it, or a newer one.")
	}
	return v[5:], nil
}

func computeChecksum(bucket, key, rest []byte) uint32 {
	c := crc32.Update(0, castagnoli, bucket)
	c = crc32.Update(c, castagnoli, key)
	return crc32.Update(c, castagnoli, rest)
}

// readState returns the state and totals that are currently stored in the file.
func (s *store) readState() (state *State, t totals, err error) {
	err = s.db.View(func(tx *bbolt.Tx) error {
		state, t, err = s.readIn(tx)
		return err
	})
	if _, typed := dberr.As(err); err != nil && !typed {
		err = dberr.Wrap(err, dberr.IOError, "read catalog file %s", s.path)
	}
	return state, t, err
}

func (s *store) readIn(tx *bbolt.Tx) (state *State, t totals, err error) {
	t, records, err := readRecords(tx)
	if err == nil {
		state, err = restoreState(t, records)
	}
	if e, ok := dberr.As(err); err != nil && !(ok && e.Code == dberr.FeatureNotSupported) {
		err = corruptFileError(s.path, err)
	}
	return state, t, err
}

// position returns the index and term of the last entry that is in the file.
func (s *store) position(context.Context) (index, term uint64, err error) {
	err = s.db.View(func(tx *bbolt.Tx) error {
		t, err := readTotals(tx)
		if err != nil {
			return corruptFileError(s.path, err)
		}
		index, term = t.Index, t.Term
		return nil
	})
	return index, term, err
}

// writeChanges durably stores the differences between two states, together with the log index and term.
func (s *store) writeChanges(index, term uint64, from, to *State) error {
	return s.update(func(tx *bbolt.Tx, sum *uint64) error { return putChanges(tx, sum, index, term, from, to) })
}

// update runs f in a write transaction, and adopts the new checksum sum if it commits.
func (s *store) update(f func(tx *bbolt.Tx, sum *uint64) error) error {
	sum := s.sum
	err := s.db.Update(func(tx *bbolt.Tx) error { return f(tx, &sum) })
	if err == nil {
		s.sum = sum
	}
	return err
}

// isDiskFull reports whether a write failed because the disk is full, which leaves the file's contents
// unchanged. A failed sync does not qualify, because its effect is unknown. bbolt returns the error
// of a sync unwrapped.
func isDiskFull(err error) bool {
	op, ok := errors.AsType[*fs.PathError](err)
	return ok && op.Op == "write" && dberr.NoSpace(err)
}

// replaceState replaces the contents of the file with a complete state.
func (s *store) replaceState(index, term uint64, state *State) error {
	return s.update(func(tx *bbolt.Tx, sum *uint64) error {
		*sum = 0
		var old [][]byte
		if err := tx.ForEach(func(name []byte, _ *bbolt.Bucket) error { old = append(old, bytes.Clone(name)); return nil }); err != nil {
			return err
		}
		for _, name := range old {
			if err := tx.DeleteBucket(name); err != nil {
				return err
			}
		}
		for _, name := range [][]byte{metaBucket, recordBucket} {
			if _, err := tx.CreateBucket(name); err != nil {
				return err
			}
		}
		if err := markAsNewer(tx); err != nil {
			return err
		}
		return putChanges(tx, sum, index, term, nil, state)
	})
}

func putChanges(tx *bbolt.Tx, sum *uint64, index, term uint64, from, to *State) error {
	stored := tx.Bucket(recordBucket)
	for _, r := range diffStates(from, to) {
		key := []byte(r.Kind + "/" + r.Key)
		*sum -= checksumOf(stored.Get(key))
		if r.Value == nil {
			if err := stored.Delete(key); err != nil {
				return err
			}
			continue
		}
		payload, err := json.Marshal(&r)
		if err != nil {
			return err
		}
		sealed := sealValue(recordBucket, key, payload)
		*sum += checksumOf(sealed)
		if err := stored.Put(key, sealed); err != nil {
			return err
		}
	}
	t := to.totals(index, term)
	t.Sum = *sum
	payload, err := json.Marshal(t)
	if err != nil {
		return err
	}
	return tx.Bucket(metaBucket).Put(totalsKey, sealValue(metaBucket, totalsKey, payload))
}

func (s *store) close() error { return s.db.Close() }
