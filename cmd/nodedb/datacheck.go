package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"nodedb.internal/membership-svc/membership"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/cluster/raftlog"
	"nodedb.internal/services/process"
	"nodedb.internal/services/rpc/pki"
	"nodedb.internal/storage-svc/storage"
)

// damage is a corrupt or missing file, other than a log, that would make startup fail.
type damage struct {
	File   string
	Offset int64 // -1 if the file is missing or the offset is unknown
	Reason string
}

// String formats the location and the reason.
func (d damage) String() string {
	if d.Offset < 0 {
		return fmt.Sprintf("%s: %s", d.File, d.Reason)
	}
	return fmt.Sprintf("%s, offset %d: %s", d.File, d.Offset, d.Reason)
}

// checkData checks everything in a data directory except its logs. The logs map holds the reports
// of the logs, keyed by directory.
func checkData(dir string, logs map[string]*raftlog.Report) (all []damage, err error) {
	found := func(file string, offset int64, reason string) { all = append(all, damage{file, offset, reason}) }
	id, err := checkIdentity(dir, found)
	if err != nil {
		return nil, err
	}
	if hostsService(dir, id, pki.Membership, membership.Directory) {
		log := logs[filepath.Join(dir, membership.Directory, membership.LogDirectory)]
		applied, known, err := membership.Check(dir, id, found)
		if err != nil {
			return nil, err
		}
		if known {
			file := filepath.Join(dir, membership.Directory)
			checkAppliedIndex(log, membership.LogGroup, applied, func(reason string) { found(file, -1, "the catalog and its log are inconsistent: "+reason) })
		}
	}
	if hostsService(dir, id, pki.Storage, storage.Directory) {
		log := logs[filepath.Join(dir, storage.Directory, storage.LogDirectory)]
		applied, err := storage.Check(dir, id != nil && id.Role != "", log != nil && log.Clean, found)
		if err != nil {
			return nil, err
		}
		if log != nil && applied != nil {
			for _, g := range log.Groups {
				file := filepath.Join(dir, storage.Directory)
				checkAppliedIndex(log, g.ID, applied[g.ID], func(reason string) {
					found(file, -1, fmt.Sprintf("the state of shard %d and its log are inconsistent: %s", g.ID, reason))
				})
			}
		}
	}
	return all, nil
}

// checkIdentity returns the identity in a data directory, or nil if it is missing or unreadable. A
// directory written by a later release causes an error but is not reported as corrupt.
func checkIdentity(dir string, found func(string, int64, string)) (*process.Identity, error) {
	path := filepath.Join(dir, "identity")
	id, err := process.ReadIdentity(dir)
	switch {
	case err == nil:
		return &id, nil
	case errors.Is(err, dberr.FeatureNotSupported):
		return nil, err
	case !errors.Is(err, fs.ErrNotExist):
		found(path, 0, err.Error())
	case lostIdentity(dir) == path: // The file may be absent until the first start completes.
		found(path, -1, "the file is missing")
	}
	return nil, nil
}

// hostsService reports whether the data directory should hold data of a service. It decides by the
// identity or, if there is none, by the files that exist.
func hostsService(dir string, id *process.Identity, service pki.Role, name string) bool {
	if id != nil {
		return id.Role == "" || id.Role.Hosts(service)
	}
	there, err := filepath.Glob(filepath.Join(globEscape(dir), name+"*"))
	return err == nil && len(there) > 0
}

// checkAppliedIndex checks that a state machine's applied index is consistent with its Raft log, as raftgroup
// does at startup. It skips corrupt logs.
func checkAppliedIndex(log *raftlog.Report, group, applied uint64, found func(reason string)) {
	if log == nil || len(log.Damage) > 0 {
		return
	}
	g := &raftlog.GroupReport{}
	for i := range log.Groups {
		if log.Groups[i].ID == group {
			g = &log.Groups[i]
		}
	}
	// This is the metadata of raftgroup's newest snapshot: the log index that it covers, and the
	// index of the state that it is based on. If that state was received but not installed yet, it
	// is in the file Spool.
	var snapshot struct {
		Index, FSMIndex uint64
		Spool           string
	}
	if b := g.Stable("snapshot"); len(b) > 0 {
		if err := json.Unmarshal(b, &snapshot); err != nil {
			found("the snapshot's metadata cannot be read: " + err.Error())
			return
		}
	}
	if snapshot.Spool != "" {
		applied = max(applied, snapshot.FSMIndex)
	}
	switch last := max(g.Last, snapshot.Index); {
	case applied < snapshot.FSMIndex:
		found(fmt.Sprintf("entry %d is applied, and the log was truncated up to %d", applied, snapshot.FSMIndex))
	case g.First > max(applied, snapshot.Index)+1:
		found(fmt.Sprintf("entry %d is applied, and the log begins at %d", applied, g.First))
	case last < applied:
		found(fmt.Sprintf("entry %d is applied, and the log ends at %d", applied, last))
	}
}

// printDamage prints the corrupt files, or nothing if there are none.
func printDamage(w io.Writer, dir string, all []damage, asJSON bool) error {
	if len(all) == 0 {
		return nil
	}
	if asJSON {
		return json.NewEncoder(w).Encode(struct {
			Dir    string
			Damage []damage
		}{dir, all})
	}
	p := &printer{w: w}
	p.printLine("%s:", dir)
	for _, d := range all {
		p.printLine("  DAMAGED: %v", d)
	}
	return p.err
}

// lockUnchanged prevents a server from starting on a data directory while it is being read, and
// fails if the directory or log is in use. It writes nothing, because a copy may be on a read-only
// disk.
func lockUnchanged(dir string) (unlock func(), err error) {
	f, err := os.Open(filepath.Join(dir, "LOCK"))
	if errors.Is(err, fs.ErrNotExist) {
		return func() {}, nil
	}
	if err != nil {
		return nil, err
	}
	// A server locks its data directory with flock, and its logs with fcntl.
	other := syscall.Flock_t{Type: syscall.F_WRLCK}
	err = syscall.Flock(int(f.Fd()), syscall.LOCK_SH|syscall.LOCK_NB)
	if err == nil {
		err = syscall.FcntlFlock(f.Fd(), syscall.F_GETLK, &other)
	}
	if err == nil && other.Type == syscall.F_UNLCK {
		return func() { f.Close() }, nil
	}
	defer f.Close()
	if err != nil && !errors.Is(err, syscall.EWOULDBLOCK) {
		return nil, fmt.Errorf("lock %s: %w", dir, err)
	}
	owner := fmt.Sprint(other.Pid)
	if err != nil {
		b, err := io.ReadAll(io.LimitReader(f, 20))
		if err != nil {
			return nil, err
		}
		owner = strings.TrimSpace(string(b))
	}
	return nil, fmt.Errorf("data directory %s: %w (process %s); stop it, or check a copy", dir, process.ErrLocked, owner)
}
