package catalog

import (
	"encoding/json"
	"fmt"
	"slices"
	"sort"

	"nodedb.internal/services/base/dberr"
)

// Format is the version of the JSON form of descriptors and changes, which other packages also
// store and send. JSON decoders skip unknown fields, so a release that adds fields must increment
// it. Older releases then reject its catalog and its backups.
const Format = 7

// documentFormat is the version of the documents that this package writes. In format 1, each kind
// had its own field and every document was a full snapshot (see old.go).
const documentFormat = 2

// document is the JSON form of a snapshot, or of its difference from the previous one.
type document struct {
	Format  int    `json:"format"`
	Version uint64 `json:"version"`
	Schema  uint64 `json:"schema,omitempty"`
	// After is the version to which Records apply. It is 0 for a full snapshot.
	After   uint64   `json:"after,omitempty"`
	Records []Record `json:"records"`
}

// Append appends the snapshot as one JSON document. Equal snapshots yield equal
// bytes.
func (s *Snapshot) Append(dst []byte) ([]byte, error) { return new(Sender).Append(dst, s) }

// Decode decodes the output of Append. It rejects a document of a newer format, and fails with
// DataCorrupted if the document is inconsistent.
func Decode(b []byte) (*Snapshot, error) { return new(Receiver).Decode(b) }

// Sender encodes snapshots for one Receiver, which must get all documents in order. The first
// document is a full snapshot, and each later one holds the changes since the previous one. The
// zero value is ready to use. A Sender keeps only the last snapshot, however slow the Receiver is.
type Sender struct {
	// Public is true if secrets are withheld from the Receiver.
	Public bool

	last *Snapshot
}

// Append appends the document for snapshot s.
func (x *Sender) Append(dst []byte, s *Snapshot) ([]byte, error) {
	d := document{Format: documentFormat, Version: s.Version, Schema: s.Schema, Records: Changes(x.last, s)}
	if x.last != nil {
		d.After = x.last.Version
	}
	for i := 0; x.Public && i < len(d.Records); i++ {
		d.Records[i] = d.Records[i].Public()
	}
	b, err := json.Marshal(&d)
	if err != nil {
		return dst, fmt.Errorf("encode catalog snapshot: %w", err)
	}
	x.last = s
	return append(dst, b...), nil
}

// Receiver decodes the snapshots that a Sender encoded. The zero value is ready to use.
type Receiver struct{ last *Snapshot }

// Decode returns the snapshot in a document. It shares unchanged data with the previous snapshot. A
// document that is based on any other version is a ProtocolViolation, after which the caller must
// start over with a new Sender.
func (x *Receiver) Decode(b []byte) (*Snapshot, error) {
	var f struct {
		Format int `json:"format"`
	}
	var d document
	err := json.Unmarshal(b, &f)
	switch {
	case err != nil:
	case f.Format > documentFormat:
		return nil, dberr.New(dberr.FeatureNotSupported, "catalog document has format %d; this version knows %d and older", f.Format, documentFormat).
			WithHint("Start the version that wrote it, or a newer one.")
	case f.Format < 1:
		return nil, dberr.New(dberr.DataCorrupted, "catalog document has no format")
	case f.Format == 1:
		err = d.readOld(b)
	default:
		err = json.Unmarshal(b, &d)
	}
	if err != nil {
		return nil, dberr.Wrap(err, dberr.DataCorrupted, "catalog snapshot cannot be read")
	}
	var s *Snapshot
	switch {
	case d.After == 0:
		if s, err = Restore(d.Version, d.Schema, d.Records); err != nil {
			return nil, err
		}
	case x.last == nil || x.last.Version != d.After || d.Version <= d.After:
		return nil, dberr.New(dberr.ProtocolViolation, "changes of catalog version %d do not follow what was sent before", d.After)
	default:
		e := Edit(x.last)
		for _, r := range d.Records {
			e.setRecord(r)
		}
		s = e.Snapshot(d.Version)
		s.Schema = d.Schema
	}
	x.last = s
	return s, nil
}

func checkShards(shards *[]Shard) error { return CheckShards(*shards) }

// CheckShards returns an error unless a shard map covers every vshard exactly once. An empty map is
// valid, and means that the shards have not been created yet.
func CheckShards(shards []Shard) error {
	if len(shards) == 0 {
		return nil
	}
	sorted := slices.Clone(shards)
	sort.Slice(sorted, func(i, j int) bool { return sorted[i].First < sorted[j].First })
	next, ids := 0, map[uint32]bool{}
	for _, sh := range sorted {
		if int(sh.First) != next || sh.Last < sh.First || ids[sh.ID] {
			return dberr.New(dberr.DataCorrupted, "shard map: shard %d owns vshards %d to %d, expected the next to begin at %d", sh.ID, sh.First, sh.Last, next)
		}
		if s := sh.Split; s != nil && (s.At <= sh.First || s.At > sh.Last || s.Lower == s.Upper || ids[s.Lower] || ids[s.Upper]) {
			return dberr.New(dberr.DataCorrupted, "shard map: shard %d cannot be split into %d and %d at vshard %d", sh.ID, s.Lower, s.Upper, s.At)
		}
		ids[sh.ID] = true
		next = int(sh.Last) + 1
	}
	if next != VShards {
		return dberr.New(dberr.DataCorrupted, "shard map ends at vshard %d of %d", next, VShards)
	}
	return nil
}
