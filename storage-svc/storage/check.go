package storage

import (
	"errors"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/storage-svc/internal/state"
)

// missing is the reason reported for a missing directory.
const missing = "it is missing or incomplete"

// Check verifies the service's files in a data directory, except the log, without modifying them.
// It calls found for each corruption, with an offset of -1 if there is none to report. applied maps
// each shard to the last log index in its stored state, and is nil if that is unknown.
//
// member says that the process belongs to a cluster, and closed that the log was shut down cleanly.
// No process may have the directory open.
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
