package catalog

import (
	"cmp"
	"encoding/json"
	"slices"

	"nodedb.internal/services/base/dberr"
)

// Record says what is in the catalog under a key. Records are made by Kinds.
type Record struct {
	Kind string `json:"kind"`
	Key  string `json:"key"`
	// Value is a pointer to what Kind has, or nil: there is nothing. Of a kind that this
	// version does not know it is a json.RawMessage, and kept as it is.
	Value any `json:"value,omitempty"`
}

// UnmarshalJSON reads a record, and refuses one that cannot be in a catalog.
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

// ID returns the ID of what the record has, 0 if it has none.
func (r *Record) ID() ID {
	if k := kinds[r.Kind]; k != nil {
		return k.idOf(r.Value)
	}
	return 0
}

// Places tells that the record says where things are, not what there is: it belongs to this
// cluster, and statements mean the same without it.
func (r *Record) Places() bool {
	k := kinds[r.Kind]
	return k != nil && k.places()
}

// Changes returns the records that make one snapshot of another: those that are gone have
// no value. Out of nil they are all that there are. They are in order of kind and key.
func Changes(from, to *Snapshot) []Record {
	if from == nil {
		from = empty
	}
	var all []Record
	changes := func(name string) {
		differences(from.tables[name], to.tables[name], func(key string, old, new any) {
			if !same(old, new) {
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

// same tells that a value is still the one that it was.
func same(old, new any) bool {
	a, raw := old.(json.RawMessage)
	b, both := new.(json.RawMessage)
	if raw || both {
		return raw && both && string(a) == string(b)
	}
	return old == new
}

// Restore makes the snapshot of that version, and version of the schema, that has these
// records. Records that cannot be in one catalog are DataCorrupted.
func Restore(version, schema uint64, records []Record) (*Snapshot, error) {
	b := Edit(nil)
	for _, r := range records {
		if r.Key == "" || r.Value == nil || b.set(r) != nil {
			return nil, dberr.New(dberr.DataCorrupted, "catalog record %s %q has no key or no value, or is there twice", r.Kind, r.Key)
		}
	}
	s := b.Snapshot(version)
	s.Schema = schema
	if err := s.check(); err != nil {
		return nil, err
	}
	return s, nil
}
