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

// MarkerSuffix is what the names of markers end with. Those of all services of a process
// lie beside each other in its data directory, and none is set before all logs are there.
const MarkerSuffix = ".exists"

// Marker is a file outside the storage directory that says that there is one.
type Marker struct {
	Path      string // of the marker
	Directory string // that it speaks of
	// Log and State are directories in it: of the log that all shards share, and of
	// their state. Empty: not looked for.
	Log, State string
}

// Check refuses a node whose storage directory has vanished, or a part of it: under its
// old name it would vote again where it has voted already, and serve shards without
// their rows.
func (m Marker) Check() error {
	path, err := m.Lost()
	if path != "" {
		return gone(path)
	}
	return err
}

// Lost returns the path of what has vanished, "" if nothing has.
func (m Marker) Lost() (string, error) {
	own, others, err := m.marked()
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

// CheckCertificate refuses a node of a cluster whose own certificate is gone from dir. It
// had one before it had a storage directory; another one would be for another key, to which
// its name does not belong.
func (m Marker) CheckCertificate(dir string) error {
	if own, _, err := m.marked(); err != nil || !own {
		return err
	}
	if c, err := (pki.Own{Dir: dir}).Load(); err != nil || c != nil {
		return err
	}
	return gone(dir)
}

// marked tells whether the marker is there, and whether one of another service is.
func (m Marker) marked() (own, others bool, err error) {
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

func gone(path string) error {
	return dberr.New(dberr.DataCorrupted, "%s is gone, or lacks its files, but this node had it", path).
		WithHint("Restore it, or remove the node's whole data directory and let it join under a new name.")
}

// Set notes that the directory is there, durably. It comes before the first vote.
func (m Marker) Set() error {
	if _, err := os.Stat(m.Path); err == nil {
		return nil
	}
	return atomicfile.Write(m.Path, []byte("The storage directory beside this file must not be removed alone.\n"), 0o600)
}
