package membership

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/membership-svc/internal/recovery"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/process"
	"nodedb.internal/services/rpc/pki"
)

// Check verifies the service's files in a data directory, except the contents of the Raft log, and
// changes nothing. It calls found for each corruption. applied is the index of the last log entry
// in the catalog file, and known is false if that cannot be determined.
//
// id is the identity of the process, or nil if the identity file is corrupt. No process may have
// the directory open.
func Check(dataDir string, id *process.Identity, found func(file string, offset int64, reason string)) (applied uint64, known bool, err error) {
	files := filesIn(dataDir)
	lost, err := files.Lost()
	if err != nil {
		return 0, false, err
	}
	if lost != "" {
		found(lost, -1, "it is missing or incomplete")
	}
	state, applied, err := readCatalog(files.Catalog)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if _, err := os.Stat(files.Marker); err == nil && lost == "" {
			found(files.Catalog, -1, "the file is missing; the next start rebuilds it if its log was never truncated")
		}
		return 0, true, nil
	case errors.Is(err, dberr.DataCorrupted):
		if e, ok := dberr.As(err); ok && e.Cause != nil {
			err = e.Cause // The outer message names the temporary copy.
		}
		found(files.Catalog, pageIn(err.Error()), err.Error())
		return 0, false, nil
	case err != nil:
		return 0, false, err
	}
	for _, f := range recovery.Check(state).Fatal {
		found(files.Catalog, -1, f)
	}
	if id == nil {
		return applied, true, nil
	}
	if reason := recovery.CheckNode(state, id.Node, id.Epoch); reason != "" {
		found(filepath.Join(dataDir, "identity"), -1, reason)
	}
	if n := state.Catalog.Node(id.Node); n != nil && n.Key != "" {
		own, err := pki.Own{Dir: files.Certificates}.Load()
		if err != nil || own == nil {
			found(files.Certificates, -1, fmt.Sprintf("the node's certificate is missing or cannot be read (%v)", err))
		} else if err := files.CheckKey(n.Key, pki.KeyID(own.Leaf.PublicKey)); err != nil {
			found(files.Certificates, -1, err.Error())
		}
	}
	return applied, true, nil
}

// pageSize is the page size of the catalog file.
const pageSize = 4096

// pageOf matches the page number in an error about a corrupt catalog file.
var pageOf = regexp.MustCompile(`page (\d+)`)

// pageIn returns the file offset of the first page that a message mentions, or -1 if it mentions
// none.
func pageIn(message string) int64 {
	m := pageOf.FindStringSubmatch(message)
	if m == nil {
		return -1
	}
	n, err := strconv.ParseInt(m[1], 10, 32)
	if err != nil {
		return -1
	}
	return n * pageSize
}

// readCatalog reads a temporary copy of a catalog file, because opening the file writes to it.
func readCatalog(path string) (state *metagroup.State, applied uint64, err error) {
	from, err := os.Open(path)
	if err != nil {
		return nil, 0, err
	}
	defer from.Close()
	dir, err := os.MkdirTemp("", "nodedb-check-")
	if err != nil {
		return nil, 0, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	to, err := os.Create(filepath.Join(dir, metagroup.FileName))
	if err != nil {
		return nil, 0, err
	}
	_, err = io.Copy(to, from)
	if err = errors.Join(err, to.Close()); err != nil {
		return nil, 0, err
	}
	fsm, err := metagroup.Open(dir, func(error) {})
	if err != nil {
		return nil, 0, err
	}
	applied, _, err = fsm.Persisted(context.Background())
	return fsm.State(), applied, errors.Join(err, fsm.Close())
}
