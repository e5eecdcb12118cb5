package metagroup

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"strconv"

	"go.etcd.io/bbolt"

	"nodedb.internal/services/schema/catalog"
)

// This file reads format 1 of entries, Raft snapshots and the catalog file. In that format, each
// kind of record had its own field or bucket.

// readOld decodes an entry in format 1.
func (e *Entry) readOld(b []byte) error {
	var old struct {
		Expect  uint64      `json:"expect"`
		Time    int64       `json:"time"`
		Bound   uint64      `json:"bound"`
		Records []oldRecord `json:"records"`
	}
	if err := json.Unmarshal(b, &old); err != nil {
		return err
	}
	*e = Entry{Format: 1, Expect: old.Expect, Time: old.Time, Bound: old.Bound}
	for i := range old.Records {
		r, err := old.Records[i].toRecord()
		if err != nil {
			return err
		}
		e.Records = append(e.Records, r)
	}
	return nil
}

// oldRecord is a record in format 1. Exactly one field is set.
type oldRecord struct {
	Collection     *catalog.Collection `json:"collection"`
	DropCollection catalog.ID          `json:"drop_collection"`
	User           *catalog.User       `json:"user"`
	DropUser       string              `json:"drop_user"`
	Setting        *catalog.Setting    `json:"setting"`
	Shards         []catalog.Shard     `json:"shards"`
	Node           *catalog.Node       `json:"node"`
	DropNode       string              `json:"drop_node"`
	Job            *Job                `json:"job"`
	EndJob         uint64              `json:"end_job"`
	Counters       *Counters           `json:"counters"`
	Cluster        *Cluster            `json:"cluster"`
}

func (o *oldRecord) toRecord() (r Record, err error) {
	switch {
	case o.Collection != nil:
		r = catalog.Collections.Put(o.Collection)
	case o.DropCollection != 0:
		r = catalog.Collections.Drop(o.DropCollection.Key())
	case o.User != nil:
		r = catalog.Users.Put(o.User)
	case o.DropUser != "":
		r = catalog.Users.Drop(o.DropUser)
	case o.Setting != nil:
		r = catalog.Settings.Put(o.Setting)
	case len(o.Shards) > 0:
		r, err = catalog.ShardMap.Put(&o.Shards), catalog.CheckShards(o.Shards)
	case o.Node != nil:
		r = catalog.Nodes.Put(o.Node)
	case o.DropNode != "":
		r = catalog.Nodes.Drop(o.DropNode)
	case o.Job != nil:
		r = Jobs.Put(o.Job)
	case o.EndJob != 0:
		r = EndJob(o.EndJob)
	case o.Counters != nil:
		r = IDs.Put(o.Counters)
	case o.Cluster != nil:
		r = Identity.Put(o.Cluster)
	}
	if err == nil && r.Key == "" {
		err = fmt.Errorf("a record is empty or has no key")
	}
	return r, err
}

// oldImage decodes a Raft snapshot in format 1.
func oldImage(b []byte) (*image, error) {
	var old struct {
		Index, Term, Revision, Bound uint64
		Catalog                      json.RawMessage
		Jobs                         []Job
		Counters                     Counters
		Cluster                      *Cluster
	}
	if err := json.Unmarshal(b, &old); err != nil {
		return nil, err
	}
	snap, err := catalog.Decode(old.Catalog)
	if err != nil {
		return nil, err
	}
	s := &State{Revision: old.Revision, Bound: old.Bound, Catalog: snap, Kept: new(catalog.Snapshot), Counters: old.Counters, Cluster: old.Cluster, Jobs: map[uint64]*Job{}}
	for i := range old.Jobs {
		s.Jobs[old.Jobs[i].ID] = &old.Jobs[i]
	}
	return &image{1, s.totals(old.Index, old.Term), diffStates(nil, s)}, nil
}

// oldBuckets maps the buckets of a format 1 file to their record kinds.
var oldBuckets = map[string]string{
	"collections": catalog.Collections.Name(), "previous": catalog.Previous.Name(), "users": catalog.Users.Name(),
	"settings": catalog.Settings.Name(), "shards": catalog.ShardMap.Name(), "nodes": catalog.Nodes.Name(), "jobs": Jobs.Name(),
}

// markAsNewer marks the file so that releases which know only format 1 report it as too new. If its
// buckets were missing, they would report corruption, and users might restore a backup.
func markAsNewer(tx *bbolt.Tx) error {
	for name := range oldBuckets {
		if _, err := tx.CreateBucket([]byte(name)); err != nil {
			return err
		}
	}
	key := []byte("counters")
	return tx.Bucket(metaBucket).Put(key, sealValue(metaBucket, key, nil))
}

// readOldFile reads a file in format 1. That format stored IDs as big-endian keys and counted
// records per bucket, with each shard counted separately.
func readOldFile(tx *bbolt.Tx) (totals, []Record, error) {
	var t struct {
		totals
		Counters
		Records map[string]int `json:"records"`
	}
	var records []Record
	found := map[string]int{"cluster": 0}
	meta := tx.Bucket(metaBucket)
	if v := meta.Get([]byte("counters")); v != nil {
		payload, err := unsealValue(metaBucket, []byte("counters"), v)
		if err != nil {
			return t.totals, nil, err
		}
		if err := json.Unmarshal(payload, &t); err != nil {
			return t.totals, nil, err
		}
		records = append(records, IDs.Put(&t.Counters))
		at, err := unsealValue(metaBucket, []byte("applied"), meta.Get([]byte("applied")))
		if err != nil || len(at) != 16 {
			return t.totals, nil, fmt.Errorf("the applied index is missing, or has %d bytes: %w", len(at), err)
		}
		t.Index, t.Term = binary.BigEndian.Uint64(at), binary.BigEndian.Uint64(at[8:])
	} else if meta.Get([]byte("applied")) != nil {
		return t.totals, nil, fmt.Errorf("its counters are missing")
	}
	add := func(bucket, k, v []byte, kind, key string) error {
		payload, err := unsealValue(bucket, k, v)
		if err != nil {
			return err
		}
		b, err := json.Marshal(Record{Kind: kind, Key: key, Value: json.RawMessage(payload)})
		if err != nil {
			return err
		}
		var r Record
		if err := json.Unmarshal(b, &r); err != nil {
			return err
		}
		records = append(records, r)
		if shards, ok := r.Value.(*[]catalog.Shard); ok {
			found["shards"] = len(*shards)
		}
		return nil
	}
	if v := meta.Get([]byte("cluster")); v != nil {
		found["cluster"] = 1
		if err := add(metaBucket, []byte("cluster"), v, Identity.Name(), "this"); err != nil {
			return t.totals, nil, err
		}
	}
	for name, kind := range oldBuckets {
		b := tx.Bucket([]byte(name))
		if b == nil {
			return t.totals, nil, fmt.Errorf("its bucket %s is missing", name)
		}
		found[name] = 0
		err := b.ForEach(func(k, v []byte) error {
			found[name]++ // For the shard map, add overwrites this count.
			key := string(k)
			switch {
			case name == "jobs" && len(k) == 8:
				key = strconv.FormatUint(binary.BigEndian.Uint64(k), 10)
			case (name == "collections" || name == "previous") && len(k) == 4:
				key = strconv.FormatUint(uint64(binary.BigEndian.Uint32(k)), 10)
			}
			return add([]byte(name), k, v, kind, key)
		})
		if err != nil {
			return t.totals, nil, err
		}
	}
	if t.Records != nil && !maps.Equal(found, t.Records) {
		return t.totals, nil, fmt.Errorf("it holds %v, and should hold %v", found, t.Records)
	}
	t.Count = len(records)
	return t.totals, records, nil
}
