package host

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"nodedb.internal/services/base/atomicfile"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/cluster/raftlog"
	"nodedb.internal/services/rpc/pki"
	"nodedb.internal/storage-svc/internal/state"
)

// MarkerSuffix is the suffix of marker file names. The markers of all services of a process are
// stored in its data directory, and none is created before all logs exist.
const MarkerSuffix = ".exists"

// Marker is a file outside the storage directory that records that the directory exists.
type Marker struct {
	Path      string // path of the marker file
	Directory string // the directory that it refers to
	// Log and State are the subdirectories for the shared Raft log and the store. An empty one is
	// not checked.
	Log, State string
}

// Check fails if the storage directory, or a part of it, has disappeared. Under its old name, the
// node could vote twice in the same term and serve shards without their rows.
func (m Marker) Check() error {
	path, err := m.Lost()
	if path != "" {
		return errMissingData(path)
	}
	return err
}

// Lost returns the path that has disappeared, or "" if nothing has.
func (m Marker) Lost() (string, error) {
	own, others, err := m.findMarkers()
	if err != nil || !own && !others {
		return "", err
	}
	entries, err := os.ReadDir(m.Directory)
	if len(entries) == 0 && (err == nil || errors.Is(err, fs.ErrNotExist)) {
		return m.Directory, nil
	}
	if err != nil {
		return "", err
	}
	if m.Log != "" {
		if there, err := raftlog.Exists(m.Log); err != nil {
			return "", err
		} else if !there {
			return m.Log, nil
		}
	}
	if m.State != "" && own {
		if there, err := state.Exists(m.State); err != nil {
			return "", err
		} else if !there {
			return m.State, nil
		}
	}
	return "", nil
}

// CheckCertificate fails if a cluster node's own certificate is missing from dir. The node got its
// certificate before it created its storage directory. A new one would be for a different key, and
// the node's name is bound to the old key.
func (m Marker) CheckCertificate(dir string) error {
	if own, _, err := m.findMarkers(); err != nil || !own {
		return err
	}
	if c, err := (pki.Own{Dir: dir}).Load(); err != nil || c != nil {
		return err
	}
	return errMissingData(dir)
}

// findMarkers reports whether this marker exists, and whether another service's marker does.
func (m Marker) findMarkers() (own, others bool, err error) {
	entries, err := os.ReadDir(filepath.Dir(m.Path))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, false, err
	}
	for _, e := range entries {
		switch {
		case e.Name() == filepath.Base(m.Path):
			own = true
		case strings.HasSuffix(e.Name(), MarkerSuffix):
			others = true
		}
	}
	return own, others, nil
}

func errMissingData(path string) error {
	return dberr.New(dberr.DataCorrupted, "%s is missing or incomplete, but this node has used it before", path).
		WithHint("Restore it, or remove the node's whole data directory and let it join under a new name.")
}

// Set durably creates the marker. It must be called before the node's first vote.
func (m Marker) Set() error {
	if _, err := os.Stat(m.Path); err == nil {
		return nil
	}
	return atomicfile.Write(m.Path, []byte("The storage directory beside this file must not be removed alone.\n"), 0o600)
}
