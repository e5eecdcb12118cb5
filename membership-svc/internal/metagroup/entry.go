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

// entryFormat is the version of an entry's encoding, and of an image's. In the first one
// records were of other forms (see old.go).
const entryFormat = 2

// Entry is one entry of the group's log.
type Entry struct {
	Format int `json:"format"`
	// Expect is the revision of the state that Records were made over. Applied to
	// any other state the entry does nothing. Without Records it is not looked at.
	Expect uint64 `json:"expect,omitempty"`
	// Time is when the leader made it, in microseconds since 1970: for people.
	Time    int64    `json:"time,omitempty"`
	Records []Record `json:"records,omitempty"`
	// Bound raises the oracle's bound; a lower one does nothing.
	Bound uint64 `json:"bound,omitempty"`
}

// Record puts or removes one thing: of the catalog, or of the group's own kinds.
type Record = catalog.Record

// Counters hand out IDs; what they have passed is never handed out again.
type Counters struct {
	NextID  catalog.ID `json:"next_id"`
	NextJob uint64     `json:"next_job"`
}

// Cluster is written at bootstrap; afterwards only its tokens change.
type Cluster struct {
	ID      string `json:"id"`
	Created int64  `json:"created"` // microseconds since 1970
	// What the first start was asked for; 0 is a cluster of a version that had one
	// process only.
	Shards       int `json:"shards,omitempty"`
	Replication  int `json:"replication,omitempty"`
	StorageNodes int `json:"storage_nodes,omitempty"`
	// Rights: it was made by a version that has them, or its users of before have got theirs.
	Rights bool `json:"rights,omitempty"`
	// Tokens are join tokens, beside those in the members' directories of certificates.
	Tokens []Token `json:"tokens,omitempty"`
}

// Token is what is kept of a join token.
type Token struct {
	Hash []byte `json:"hash"` // see pki.Token
	// When it was made and ends, in microseconds since 1970.
	Created int64 `json:"created"`
	Expires int64 `json:"expires"`
	// Roles are those that it admits, for who lists it: the hash is over them, too. None: all.
	Roles []string `json:"roles,omitempty"`
	// Once: it admits one process, which is that of Node and Key once these are set.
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

// currentPrefix is how Append begins an entry that has more than its format.
var currentPrefix = fmt.Appendf(nil, `{"format":%d,`, entryFormat)

// DecodeEntry reads what Append wrote, and refuses what apply could not carry
// out.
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
		return nil, newer("entry", f.Format)
	case f.Format < 1:
		return nil, dberr.New(dberr.DataCorrupted, "catalog entry has no format")
	case f.Format == 1:
		err = e.readOld(b)
	default:
		err = json.Unmarshal(b, &e)
	}
	if err == nil {
		err = resolve(e.Records)
	}
	if err != nil {
		return nil, dberr.Wrap(err, dberr.DataCorrupted, "catalog entry cannot be read")
	}
	return &e, nil
}

func newer(what string, format int) error {
	return dberr.New(dberr.FeatureNotSupported, "catalog %s has format %d; this version knows %d and older", what, format, entryFormat).
		WithHint("Start the version that wrote it, or a newer one.")
}
