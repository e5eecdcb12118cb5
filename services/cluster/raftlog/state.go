package raftlog

import (
	"bytes"
	"io"

	"github.com/cockroachdb/errors/oserror"
	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	stateName    = "state"
	stateTemp    = "state.tmp"
	stateMagic   = "nodedbst"
	stateVersion = 1
	stateSize    = 48
)

// state is the content of the state file.
type state struct {
	clean  bool
	active uint64 // ID of a segment that has been active; 0 until the first one exists
	end    int64  // set only if clean
	next   uint64 // set only if clean
}

func (s *state) encode() []byte {
	b := make([]byte, stateSize)
	copy(b, stateMagic)
	le.PutUint32(b[8:], stateVersion)
	if s.clean {
		le.PutUint32(b[12:], 1)
	}
	le.PutUint64(b[16:], s.active)
	le.PutUint64(b[24:], uint64(s.end))
	le.PutUint64(b[32:], s.next)
	le.PutUint32(b[44:], checksum(b[:44]))
	return b
}

// readState reads the state file. It returns nil if the file does not exist.
func readState(fs vfs.FS, dir string) (*state, error) {
	path := fs.PathJoin(dir, stateName)
	f, err := fs.Open(path)
	if oserror.IsNotExist(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := io.ReadAll(f)
	if err != nil {
		return nil, err
	}
	damage := func(reason string) (*state, error) {
		return nil, &CorruptionError{File: path, Offset: 0, Reason: reason}
	}
	switch {
	case len(b) != stateSize:
		return damage("the state file has the wrong size")
	case !bytes.Equal(b[:8], []byte(stateMagic)):
		return damage("the file is not a raft log state file")
	case checksum(b[:44]) != le.Uint32(b[44:]):
		return damage("the checksum of the state file is wrong")
	}
	if v := le.Uint32(b[8:]); v > stateVersion {
		return nil, newerFormat(path, v, stateVersion)
	}
	return &state{
		clean: le.Uint32(b[12:]) == 1, active: le.Uint64(b[16:]),
		end: int64(le.Uint64(b[24:])), next: le.Uint64(b[32:]),
	}, nil
}

// stageState writes the next state file under a temporary name. It needs disk space only if no
// staged file exists yet. The rename in commitState needs none.
func stageState(fs vfs.FS, dir string, s state) error {
	f, err := fs.OpenReadWrite(fs.PathJoin(dir, stateTemp), vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(s.encode(), 0)
	if err == nil {
		err = f.Sync()
	}
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	return err
}

// commitState atomically replaces the state file with the staged one.
func commitState(fs vfs.FS, dir string) error {
	if err := fs.Rename(fs.PathJoin(dir, stateTemp), fs.PathJoin(dir, stateName)); err != nil {
		return err
	}
	return syncDir(fs, dir)
}

func writeState(fs vfs.FS, dir string, s state) error {
	if err := stageState(fs, dir, s); err != nil {
		return err
	}
	return commitState(fs, dir)
}

func syncDir(fs vfs.FS, dir string) error {
	d, err := fs.OpenDir(dir)
	if err != nil {
		return err
	}
	err = d.Sync()
	if cerr := d.Close(); err == nil {
		err = cerr
	}
	return err
}

// makeDir durably creates dir and any missing parent directories.
func makeDir(fs vfs.FS, dir string) error {
	parents := []string{fs.PathDir(dir)}
	for {
		p := parents[len(parents)-1]
		if _, err := fs.Stat(p); err == nil || fs.PathDir(p) == p {
			break
		}
		parents = append(parents, fs.PathDir(p))
	}
	if err := fs.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for _, p := range parents {
		if err := syncDir(fs, p); err != nil {
			return err
		}
	}
	return nil
}
