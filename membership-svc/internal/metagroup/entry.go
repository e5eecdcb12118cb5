package metagroup

import (
	"bytes"
	"encoding/json"
	"fmt"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// MaxEntry is the size of the largest entry in bytes.
const MaxEntry = 4 << 20

// entryFormat is the encoding version of entries and Raft snapshots. Format 1 encoded records
// differently (see old.go).
const entryFormat = 2

// Entry is one entry of the group's log.
type Entry struct {
	Format int `json:"format"`
	// Expect is the revision of the state from which Records were computed. The entry has no effect
	// on any other state. Expect is ignored if there are no Records.
	Expect uint64 `json:"expect,omitempty"`
	// Time is when the leader created the entry, in microseconds since 1970. It is informational
	// only.
	Time    int64    `json:"time,omitempty"`
	Records []Record `json:"records,omitempty"`
	// Bound raises the timestamp oracle's upper bound. A value below the current bound has no
	// effect.
	Bound uint64 `json:"bound,omitempty"`
}

// Record writes or removes one object, either of the catalog or of one of the group's own kinds.
type Record = catalog.Record

// Counters holds the next IDs to allocate. An ID is never reused.
type Counters struct {
	NextID  catalog.ID `json:"next_id"`
	NextJob uint64     `json:"next_job"`
}

// Cluster is the record that describes the cluster. It is written at bootstrap, and afterwards only
// its tokens change.
type Cluster struct {
	ID      string `json:"id"`
	Created int64  `json:"created"` // microseconds since 1970
	// These fields hold the settings of the first start. They are 0 in a cluster created by a
	// release that supported only one process.
	Shards       int `json:"shards,omitempty"`
	Replication  int `json:"replication,omitempty"`
	StorageNodes int `json:"storage_nodes,omitempty"`
	// HasPrivileges is true if the cluster was created by a release with privileges, or if its existing
	// users have since been granted theirs.
	HasPrivileges bool `json:"rights,omitempty"`
	// Tokens holds join tokens, in addition to those in the members' certificate directories.
	Tokens []Token `json:"tokens,omitempty"`
}

// Token is the stored form of a join token.
type Token struct {
	Hash []byte `json:"hash"` // see pki.Token
	// Created and Expires are in microseconds since 1970.
	Created int64 `json:"created"`
	Expires int64 `json:"expires"`
	// Roles lists the process roles that the token admits, or is empty for all roles. It is stored
	// for display, because the hash also covers the roles.
	Roles []string `json:"roles,omitempty"`
	// Once is true if the token admits only one process. Node and Key identify that process after
	// the token has been used.
	Once bool   `json:"once,omitempty"`
	Node string `json:"node,omitempty"`
	Key  string `json:"key,omitempty"`
}

// Append appends the entry's encoding.
func (e *Entry) Append(dst []byte) ([]byte, error) {
	e.Format = entryFormat
	b, err := json.Marshal(e)
	if err != nil {
		return dst, dberr.Wrap(err, dberr.Internal, "encode catalog entry")
	}
	if len(b) > MaxEntry {
		return dst, dberr.New(dberr.ProgramLimitExceeded, "catalog change of %d bytes exceeds the limit of %d", len(b), MaxEntry)
	}
	return append(dst, b...), nil
}

// currentPrefix is how the output of Append begins for any entry that is not empty.
var currentPrefix = fmt.Appendf(nil, `{"format":%d,`, entryFormat)

// DecodeEntry decodes the output of Append. It rejects an entry that could not be applied.
func DecodeEntry(b []byte) (*Entry, error) {
	if len(b) > MaxEntry {
		return nil, dberr.New(dberr.DataCorrupted, "catalog entry has %d bytes, at most %d are allowed", len(b), MaxEntry)
	}
	var f struct {
		Format int `json:"format"`
	}
	if bytes.HasPrefix(b, currentPrefix) { // This saves a pass over the whole entry.
		f.Format = entryFormat
	} else if err := json.Unmarshal(b, &f); err != nil {
		return nil, dberr.Wrap(err, dberr.DataCorrupted, "catalog entry cannot be read")
	}
	var e Entry
	var err error
	switch {
	case f.Format > entryFormat:
		return nil, errNewerFormat("entry", f.Format)
	case f.Format < 1:
		return nil, dberr.New(dberr.DataCorrupted, "catalog entry has no format")
	case f.Format == 1:
		err = e.readOld(b)
	default:
		err = json.Unmarshal(b, &e)
	}
	if err == nil {
		err = decodeOwnRecords(e.Records)
	}
	if err != nil {
		return nil, dberr.Wrap(err, dberr.DataCorrupted, "catalog entry cannot be read")
	}
	return &e, nil
}

func errNewerFormat(what string, format int) error {
	return dberr.New(dberr.FeatureNotSupported, "catalog %s has format %d; this version knows %d and older", what, format, entryFormat).
		WithHint("Start the version that wrote it, or a newer one.")
}
