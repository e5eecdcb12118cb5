package metagroup

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"

	"go.etcd.io/bbolt"

	"nodedb.internal/services/base/atomicfile"
	"nodedb.internal/services/base/dberr"
)

// errMemory means that the file is intact and the state in memory differs from it.
var errMemory = errors.New("memory differs from it")

// Verify compares the state in memory with the file and fails with DataCorrupted if they differ. It
// may run concurrently with ApplyBatch.
func (f *FSM) Verify() error {
	f.mu.Lock()
	_, err := f.compareWithFile(f.mu.Unlock)
	return err
}

// compareWithFile reads the state from the file and returns an error if it differs from the state in
// memory. The caller must hold mu until begun is called.
func (f *FSM) compareWithFile(begun func()) (file *State, err error) {
	s, stored, sum, memory := f.store, f.stored, f.store.sum, f.State()
	if f.stored != f.applied { // The file lags because the disk is full.
		memory = stored.state
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			file, err = nil, corruptFileError(s.path, fmt.Errorf("%v", p))
		}
	}()
	tx, err := func() (*bbolt.Tx, error) {
		defer begun()
		return s.db.Begin(false)
	}()
	if err != nil {
		return nil, dberr.Wrap(err, dberr.IOError, "read catalog file %s", s.path)
	}
	file, t, err := func() (*State, totals, error) {
		defer tx.Rollback()
		return s.readIn(tx)
	}()
	switch now, gone := os.Stat(s.path); {
	case gone != nil || !os.SameFile(now, s.file):
		return nil, corruptFileError(s.path, errors.New("it was removed or replaced"))
	case err != nil:
		return nil, err
	case t.Index != stored.index || t.Term != stored.term:
		return nil, corruptFileError(s.path, fmt.Errorf("it has entry %d as its last, but %d is applied", t.Index, stored.index))
	case t.Sum != sum:
		return nil, corruptFileError(s.path, errors.New("its records differ from those that were written"))
	}
	want, unfit := memory.Append(nil)
	got, err := file.Append(nil)
	if err == nil && (unfit != nil || !bytes.Equal(got, want)) {
		err = corruptFileError(s.path, errMemory)
	}
	return file, err
}

// Repair makes the file and memory consistent and describes what it did. It returns "" if they
// already were. An intact file takes precedence. A corrupt file is rewritten from memory, unless
// distrust returns an error for the state in memory.
func (f *FSM) Repair(distrust func(*State) error) (done string, err error) {
	if err := f.Verify(); !errors.Is(err, dberr.DataCorrupted) {
		return "", err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	file, damage := f.compareWithFile(func() {})
	switch {
	case !errors.Is(damage, dberr.DataCorrupted):
		return "", damage
	case errors.Is(damage, errMemory) && f.stored != f.applied:
		return "", damage // The unsaved changes are based on the corrupt state in memory.
	case errors.Is(damage, errMemory):
		f.applied.state = file
		f.stored = f.applied
		f.publishState(file)
		return "the catalog in memory differed from its file, and was read again", nil
	}
	if err := distrust(f.applied.state); err != nil {
		return "", errors.Join(damage, err)
	}
	if err := f.rewriteFile(); err != nil {
		return "", errors.Join(damage, err)
	}
	return damage.Error() + "; it was rewritten from memory", nil
}

// rewriteFile replaces the store's file, which may be arbitrarily corrupt, with a new one. The caller
// holds mu.
func (f *FSM) rewriteFile() error {
	path := f.store.path
	dir := path + ".new"
	if err := os.RemoveAll(dir); err != nil { // A crash may have left it behind.
		return err
	}
	defer os.RemoveAll(dir)
	s, _, err := openStore(dir)
	if err != nil {
		return err
	}
	if err = s.replaceState(f.applied.index, f.applied.term, f.applied.state); err == nil {
		err = os.Rename(s.path, path)
	}
	if err != nil {
		closeCorruptFile(s.db)
		return err
	}
	closeCorruptFile(f.store.db)
	s.path = path
	f.store, f.stored = s, f.applied
	return atomicfile.SyncDir(filepath.Dir(path))
}
