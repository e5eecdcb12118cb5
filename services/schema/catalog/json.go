package catalog

import (
	"encoding/json"
	"fmt"
	"slices"
	"sort"

	"nodedb.internal/services/base/dberr"
)

// Format is the version of descriptors and changes as JSON, which are kept and sent by
// other packages, too. JSON's readers skip fields that they do not know: a release whose
// descriptors have new ones raises it, so that older ones refuse its catalog and its backups.
const Format = 6

// documentFormat is the version of the documents that this package writes. In the first one
// each kind had a field, and all of them were whole (see old.go).
const documentFormat = 2

// document is a snapshot as JSON, or what makes it of the one before.
type document struct {
	Format  int    `json:"format"`
	Version uint64 `json:"version"`
	Schema  uint64 `json:"schema,omitempty"`
	// After is the version whose snapshot Records change; 0 is none, and they are all.
	After   uint64   `json:"after,omitempty"`
	Records []Record `json:"records"`
}

// Append appends the snapshot as one JSON document. Equal snapshots yield equal
// bytes.
func (s *Snapshot) Append(dst []byte) ([]byte, error) { return new(Sender).Append(dst, s) }

// Decode reads what Append wrote. A document of a newer format is refused; one
// that contradicts itself is DataCorrupted.
func Decode(b []byte) (*Snapshot, error) { return new(Receiver).Decode(b) }

// Sender writes snapshots for one Receiver, which gets all documents in order: the first
// one is whole, the others say what has changed since the one before. Its zero value is
// ready. It keeps the last snapshot, and no more however slow the Receiver is.
type Sender struct {
	// Public: the Receiver gets no secrets.
	Public bool

	last *Snapshot
}

// Append appends the document that has s.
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

// Receiver reads what a Sender wrote. Its zero value is ready.
type Receiver struct{ last *Snapshot }

// Decode returns the snapshot that a document has, which shares with the one before what
// has not changed. Changes of any other snapshot are a ProtocolViolation: whoever gets that
// begins anew, with a Sender that does, too.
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
			e.set(r)
		}
		s = e.Snapshot(d.Version)
		s.Schema = d.Schema
	}
	x.last = s
	return s, nil
}

func checkShards(shards *[]Shard) error { return CheckShards(*shards) }

// CheckShards reports a shard map that does not cover every vshard exactly once.
// An empty map is one that was not made yet.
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
