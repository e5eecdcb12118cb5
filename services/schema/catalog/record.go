package catalog

import (
	"cmp"
	"encoding/json"
	"slices"

	"nodedb.internal/services/base/dberr"
)

// Record is the catalog's value for one kind and key. Use the methods of Kind to create records.
type Record struct {
	Kind string `json:"kind"`
	Key  string `json:"key"`
	// Value is a pointer to the kind's type, or nil if the key is removed. For a kind that this
	// release does not know, it is a json.RawMessage that is preserved unchanged.
	Value any `json:"value,omitempty"`
}

// UnmarshalJSON decodes a record. It rejects a record that is not valid in a catalog.
func (r *Record) UnmarshalJSON(b []byte) error {
	if acl := parseACLRecord(b); acl != nil {
		*r = ACLs.Put(acl)
		return nil
	}
	var in struct {
		Kind  string          `json:"kind"`
		Key   string          `json:"key"`
		Value json.RawMessage `json:"value"`
	}
	if err := json.Unmarshal(b, &in); err != nil {
		return err
	}
	if in.Kind == "" || in.Key == "" {
		return dberr.New(dberr.DataCorrupted, "catalog record without kind or key")
	}
	*r = Record{Kind: in.Kind, Key: in.Key}
	if len(in.Value) == 0 || string(in.Value) == "null" {
		return nil
	}
	r.Value = in.Value
	var err error
	if k := kinds[in.Kind]; k != nil {
		r.Value, err = k.decode(in.Key, in.Value)
	}
	return err
}

// ID returns the ID of the record's value, or 0 if it has none.
func (r *Record) ID() ID {
	if k := kinds[r.Kind]; k != nil {
		return k.idOf(r.Value)
	}
	return 0
}

// Places reports whether the record describes placement and not the schema. Such a record is
// specific to this cluster and does not affect the meaning of statements.
func (r *Record) Places() bool {
	k := kinds[r.Kind]
	return k != nil && k.affectsPlacement()
}

// Changes returns the records that turn one snapshot into another, sorted by kind and key. Removed
// records have no value. If from is nil, it returns all records.
func Changes(from, to *Snapshot) []Record {
	if from == nil {
		from = empty
	}
	var all []Record
	changes := func(name string) {
		forEachDifference(from.tables[name], to.tables[name], func(key string, old, new any) {
			if !isSameValue(old, new) {
				all = append(all, Record{Kind: name, Key: key, Value: new})
			}
		})
	}
	for name := range to.tables {
		changes(name)
	}
	for name := range from.tables {
		if to.tables[name] == nil {
			changes(name)
		}
	}
	slices.SortFunc(all, compareRecords)
	return all
}

func compareRecords(a, b Record) int {
	return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Key, b.Key))
}

// isSameValue reports whether two values are the same pointer, or equal raw JSON.
func isSameValue(old, new any) bool {
	a, raw := old.(json.RawMessage)
	b, both := new.(json.RawMessage)
	if raw || both {
		return raw && both && string(a) == string(b)
	}
	return old == new
}

// Restore builds a snapshot from its records, version and schema version. It fails with
// DataCorrupted if the records contradict each other.
func Restore(version, schema uint64, records []Record) (*Snapshot, error) {
	b := Edit(nil)
	for _, r := range records {
		if r.Key == "" || r.Value == nil || b.setRecord(r) != nil {
			return nil, dberr.New(dberr.DataCorrupted, "catalog record %s %q has no key, has no value or is duplicated", r.Kind, r.Key)
		}
	}
	s := b.Snapshot(version)
	s.Schema = schema
	if err := s.checkConsistency(); err != nil {
		return nil, err
	}
	return s, nil
}
