package metagroup

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strconv"

	"nodedb.internal/services/schema/catalog"
)

// These are the group's own record kinds, which other services do not see.
var (
	Jobs     = catalog.NewKind("job", func(j *Job) string { return jobKey(j.ID) })
	IDs      = catalog.NewKind("ids", func(*Counters) string { return "next" })
	Identity = catalog.NewKind("cluster", func(*Cluster) string { return "this" })
)

// EndJob returns the record that removes a finished job.
func EndJob(id uint64) Record { return Jobs.Drop(jobKey(id)) }

func jobKey(id uint64) string {
	if id == 0 {
		return ""
	}
	return strconv.FormatUint(id, 10)
}

// own defines how each of the group's own kinds is decoded and added to a State under construction.
// That State must have a private copy of the Jobs map.
var own = map[string]ownKind{
	Jobs.Name(): ownKindOf(Jobs, func(s *State, key string, j *Job) {
		if j != nil {
			s.Jobs[j.ID] = j
			return
		}
		maps.DeleteFunc(s.Jobs, func(id uint64, _ *Job) bool { return jobKey(id) == key })
	}),
	IDs.Name(): ownKindOf(IDs, func(s *State, _ string, c *Counters) {
		if c != nil {
			s.Counters.NextID = max(s.Counters.NextID, c.NextID)
			s.Counters.NextJob = max(s.Counters.NextJob, c.NextJob)
		}
	}),
	Identity.Name(): ownKindOf(Identity, func(s *State, _ string, c *Cluster) { s.Cluster = c }),

	AuditEntries.Name(): keptKind(AuditEntries),
	AuditExtents.Name(): keptKind(AuditExtents),
	Quarantine.Name():   keptKind(Quarantine),
}

type ownKind struct {
	decode func(key string, value []byte) (any, error)
	enter  func(s *State, key string, value any) // nil for kinds stored in State.Kept
}

func (k ownKind) put(s *State, kept *catalog.Builder, r Record) {
	if k.enter == nil {
		kept.Put(r)
	} else {
		k.enter(s, r.Key, r.Value)
	}
}

func keptKind[V any](k *catalog.Kind[V]) ownKind { return ownKind{decode: ownKindOf(k, nil).decode} }

func ownKindOf[V any](k *catalog.Kind[V], enter func(s *State, key string, v *V)) ownKind {
	return ownKind{
		func(key string, value []byte) (any, error) { return k.Decode(key, value) },
		func(s *State, key string, value any) {
			v, _ := value.(*V)
			enter(s, key, v)
		},
	}
}

// decodeOwnRecords decodes the values of the group's own kinds, which package catalog leaves as raw JSON.
func decodeOwnRecords(records []Record) error {
	for i := range records {
		r := &records[i]
		if raw, ok := r.Value.(json.RawMessage); ok {
			if k, ok := own[r.Kind]; ok {
				v, err := k.decode(r.Key, raw)
				if err != nil {
					return err
				}
				r.Value = v
			}
		}
	}
	return nil
}

// ownRecords returns the state's records of the group's own kinds, except those in Kept.
func (s *State) ownRecords() []Record {
	all := []Record{IDs.Put(&s.Counters)}
	if s.Cluster != nil {
		all = append(all, Identity.Put(s.Cluster))
	}
	for _, j := range s.JobList() {
		all = append(all, Jobs.Put(j))
	}
	return all
}

// diffStates returns the records that turn one state into another. If from is nil, it returns all
// records.
func diffStates(from, to *State) []Record {
	if from == nil {
		return slices.Concat(catalog.Changes(nil, to.Catalog), catalog.Changes(nil, to.Kept), to.ownRecords())
	}
	all := append(catalog.Changes(from.Catalog, to.Catalog), catalog.Changes(from.Kept, to.Kept)...)
	type place struct{ kind, key string }
	old := map[place]any{}
	for _, r := range from.ownRecords() {
		old[place{r.Kind, r.Key}] = r.Value
	}
	for _, r := range to.ownRecords() {
		at := place{r.Kind, r.Key}
		if !reflect.DeepEqual(old[at], r.Value) {
			all = append(all, r)
		}
		delete(old, at)
	}
	for at := range old {
		all = append(all, Record{Kind: at.kind, Key: at.key})
	}
	return all
}
