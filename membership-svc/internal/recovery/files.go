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

// MarkerSuffix is what the names of markers end with. Those of all services of a process
// lie beside each other in its data directory, and none is set before all logs are there.
const MarkerSuffix = ".exists"

// Files are where a member keeps its catalog. A log that was not cut makes the catalog
// again; without the log a start would make a new one, over the rows of the old one.
type Files struct {
	Marker  string // a file outside of Log's directory, which says that there is a log
	Log     string // a directory
	Catalog string // beside Log
	// Certificates is the directory of the process's own key; it matters in a cluster.
	Certificates string
}

// Check refuses a member whose log is gone.
func (f Files) Check() error {
	path, err := f.Lost()
	if path == "" {
		return err
	}
	return dberr.New(dberr.DataCorrupted, "%s is gone, or lacks its files, but this node had it", path).
		WithHint("Restore the whole data directory from a copy.")
}

// Lost returns the path of what has vanished, "" if nothing has that the log does not make
// again.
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
	if marked, err := f.marked(); err != nil || !marked {
		return "", err
	}
	return filepath.Dir(f.Log), nil
}

// CheckKey compares the key that the catalog knows the member by with its own one, which
// a start makes anew where it is gone. Empty is that of a process alone.
func (f Files) CheckKey(registered, own string) error {
	if registered == "" || own == "" || registered == own {
		return nil
	}
	return dberr.New(dberr.DataCorrupted, "the key of this node is gone from %s: the cluster knows it by another one", f.Certificates).
		WithHint("Restore the directory from a copy.")
}

// marked tells whether there is a marker, of whichever service.
func (f Files) marked() (bool, error) {
	entries, err := os.ReadDir(filepath.Dir(f.Marker))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return strings.HasSuffix(e.Name(), MarkerSuffix) }), err
}

// Mark notes that there is a log, durably.
func (f Files) Mark() error {
	if _, err := os.Stat(f.Marker); err == nil {
		return nil
	}
	return atomicfile.Write(f.Marker, []byte("The catalog's directory beside this file must not be removed alone.\n"), 0o600)
}
