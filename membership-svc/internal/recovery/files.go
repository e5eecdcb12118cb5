package recovery

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"nodedb.internal/services/base/atomicfile"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/cluster/raftlog"
)

// MarkerSuffix ends the name of each marker file. The markers of all services of a process are in
// its data directory, and none is written until all logs exist.
const MarkerSuffix = ".exists"

// Files holds the paths of a member's catalog files. A lost catalog file can be rebuilt from a log
// that was never truncated. A lost log must be detected, because a start would otherwise create a
// new catalog on top of the old one's rows.
type Files struct {
	Marker  string // a file outside Log's directory that records that a log exists
	Log     string // the directory of the log
	Catalog string // in the same directory as Log
	// Certificates is the directory that holds the process's key. It matters only in a cluster.
	Certificates string
}

// Check returns an error if the member's log has been lost.
func (f Files) Check() error {
	path, err := f.Lost()
	if path == "" {
		return err
	}
	return dberr.New(dberr.DataCorrupted, "%s is missing or incomplete, but this node has used it before", path).
		WithHint("Restore the whole data directory from a copy.")
}

// Lost returns the path of what has been lost. It returns "" if nothing is missing that cannot be
// rebuilt from the log.
func (f Files) Lost() (string, error) {
	if there, err := raftlog.Exists(f.Log); err != nil || there {
		return "", err
	}
	catalog, err := os.Stat(f.Catalog)
	if err == nil && catalog.Size() > 0 {
		return f.Log, nil
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	if marked, err := f.hasMarker(); err != nil || !marked {
		return "", err
	}
	return filepath.Dir(f.Log), nil
}

// CheckKey compares the key registered in the catalog with the member's own key, which a start
// generates again if it is missing. A standalone server has an empty key.
func (f Files) CheckKey(registered, own string) error {
	if registered == "" || own == "" || registered == own {
		return nil
	}
	return dberr.New(dberr.DataCorrupted, "the key of this node is missing from %s: the cluster has a different key registered for it", f.Certificates).
		WithHint("Restore the directory from a copy.")
}

// hasMarker reports whether any service has written a marker.
func (f Files) hasMarker() (bool, error) {
	entries, err := os.ReadDir(filepath.Dir(f.Marker))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return strings.HasSuffix(e.Name(), MarkerSuffix) }), err
}

// Mark durably records that a log exists.
func (f Files) Mark() error {
	if _, err := os.Stat(f.Marker); err == nil {
		return nil
	}
	return atomicfile.Write(f.Marker, []byte("The catalog's directory beside this file must not be removed alone.\n"), 0o600)
}
