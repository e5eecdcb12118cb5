package storage

import (
	"errors"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/storage-svc/internal/state"
)

// missing is the reason where something is gone.
const missing = "it is gone, or lacks its files"

// Check reads what the service keeps in a data directory beside its log, and changes
// nothing. found is told of each damage; offset is -1 where there is none. applied is up to
// which entry of its log the state of each shard has come, nil if that is not known.
//
// member says that the process is one of a cluster, closed that the log was closed in
// order. Nobody may have the directory open.
func Check(dataDir string, member, closed bool, found func(file string, offset int64, reason string)) (applied map[uint64]uint64, err error) {
	m := markerIn(dataDir)
	lost, err := m.Lost()
	if err != nil {
		return nil, err
	}
	if lost != "" {
		found(lost, -1, missing)
	}
	if dir := filepath.Join(dataDir, certificates); member {
		if err := m.CheckCertificate(dir); errors.Is(err, dberr.DataCorrupted) {
			found(dir, -1, missing)
		} else if err != nil {
			found(dir, -1, err.Error())
		}
	}
	if there, err := state.Exists(m.State); err != nil || !there {
		return nil, err
	}
	shards, damage, err := state.Check(vfs.Default, m.State, closed)
	for _, d := range damage {
		found(d.File, d.Offset, d.Reason)
	}
	if err != nil || len(damage) > 0 {
		return nil, err
	}
	applied = make(map[uint64]uint64, len(shards))
	for id, a := range shards {
		applied[uint64(id)] = a.Index
	}
	return applied, nil
}
